/** A fact, or the reason why it is unknown. An unknown fact never permits stopping a node. */
export type KnownOrUnknown<T> =
  | { readonly known: true; readonly value: T }
  | { readonly known: false; readonly reason: string };

export const knownValue = <T>(value: T): KnownOrUnknown<T> => ({ known: true, value });
export const unknownWithReason = (reason: string): KnownOrUnknown<never> => ({
  known: false,
  reason,
});
