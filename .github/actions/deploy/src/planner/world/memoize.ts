/**
 * Returns `make` with a cache per object. A plan for hundreds of machines asks the same questions in every wave, and
 * most answers stay the same. Neither the object nor the result may ever change.
 */
export function memoize<K extends object, V>(make: (of: K) => V): (of: K) => V {
  const made = new WeakMap<K, V>();
  return of => {
    const there = made.get(of);
    if (there !== undefined) return there;
    const value = make(of);
    made.set(of, value);
    return value;
  };
}
