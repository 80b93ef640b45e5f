/** Keeps the first item for each key. A mistake in `defaults` shows up on every host, but should be reported once. */
export function uniqueBy<T>(all: readonly T[], keyOf: (one: T) => unknown): T[] {
  const seen = new Set<unknown>();
  return all.filter(one => seen.size < seen.add(keyOf(one)).size);
}
