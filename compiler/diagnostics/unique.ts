/** Keeps the first of all that have the same key. A mistake in `defaults` is one on every host, and people want to read it once. */
export function uniqueBy<T>(all: readonly T[], keyOf: (one: T) => unknown): T[] {
  const seen = new Set<unknown>();
  return all.filter(one => seen.size < seen.add(keyOf(one)).size);
}
