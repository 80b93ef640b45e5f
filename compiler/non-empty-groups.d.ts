/** `Map.groupBy` creates a group for its first member, so none is empty. TypeScript's own declaration does not say so. */
interface MapConstructor {
  groupBy<Key, T>(
    items: Iterable<T>,
    keyOf: (item: T, index: number) => Key,
  ): Map<Key, [T, ...T[]]>;
}
