/** A fact, or the reason why it is unknown. An unknown fact never permits stopping a node. */
export type KnownOrUnknown<T, Cause extends string = string> =
  | { readonly known: true; readonly value: T }
  | {
      readonly known: false;
      /** A clause for people. Code that tells reasons apart reads `cause`. */
      readonly reason: string;
      readonly cause?: Cause;
    };

export const knownValue = <T>(value: T): KnownOrUnknown<T, never> => ({ known: true, value });
export const unknownWithReason = (reason: string): KnownOrUnknown<never, never> => ({
  known: false,
  reason,
});

export const unknownWithCause = <Cause extends string>(
  cause: Cause,
  reason: string,
): KnownOrUnknown<never, Cause> => ({
  known: false,
  reason,
  cause,
});

/** A fact that nobody has tried to read, because nothing has depended on it so far. */
export const NOT_READ = unknownWithReason('it was not read');

/** Whether somebody has tried to read the fact, in vain. */
export const hasReadFailed = (fact: KnownOrUnknown<unknown>): boolean =>
  !fact.known && fact !== NOT_READ;

/** Derives a fact from another. It is unknown, for the same reason, if that one is. */
export const mapKnown = <T, U>(
  fact: KnownOrUnknown<T>,
  derive: (value: T) => U,
): KnownOrUnknown<U> => (fact.known ? knownValue(derive(fact.value)) : fact);
