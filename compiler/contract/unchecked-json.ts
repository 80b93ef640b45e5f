/** Reads JSON whose form is not checked, such as the cluster.json of another release. */

/** Returns the value of a key, or undefined if `value` is not an object or lacks the key. */
export function jsonField(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null && Object.hasOwn(value, name)
    ? (value as Record<string, unknown>)[name]
    : undefined;
}

/** Returns the entries of the list under a key; none if there is no such list. */
export function jsonList(value: unknown, name: string): readonly unknown[] {
  const list = jsonField(value, name);
  return Array.isArray(list) ? list : [];
}
