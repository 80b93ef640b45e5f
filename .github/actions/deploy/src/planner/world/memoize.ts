/**
 * Caches the result of `compute` for each argument object, because planning for hundreds of machines repeats the same
 * computations. Neither the argument nor the result may be mutated afterwards.
 */
export function memoize<K extends object, V>(compute: (argument: K) => V): (argument: K) => V {
  const results = new WeakMap<K, V>();

  return argument => {
    const cached = results.get(argument);
    if (cached !== undefined) return cached;

    const result = compute(argument);
    results.set(argument, result);
    return result;
  };
}
