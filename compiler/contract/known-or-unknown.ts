/** A fact, or the reason why it is unknown. An unknown fact never permits stopping a node. */
export type KnownOrUnknown<T> =
  | { readonly known: true; readonly value: T }
  | { readonly known: false; readonly reason: string };

export const knownValue = <T>(value: T): KnownOrUnknown<T> => ({ known: true, value });
export const unknownWithReason = (reason: string): KnownOrUnknown<never> => ({
  known: false,
  reason,
});

/** A fact that nobody has tried to read, because nothing has depended on it so far. */
export const NOT_READ = unknownWithReason('it was not read');

/** Derives a fact from another. It is unknown, for the same reason, if that one is. */
export const mapKnown = <T, U>(fact: KnownOrUnknown<T>, derive: (value: T) => U): KnownOrUnknown<U> =>
  fact.known ? knownValue(derive(fact.value)) : fact;
