/**
 * Caches the result of `make` for each argument object, because planning for hundreds of machines repeats the same
 * computations. Neither the argument nor the result may be mutated afterwards.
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
