import { setFlagsFromString } from 'node:v8';

/**
 * Does work that runs much code once, and little code often, without V8's optimizing compiler. That would take as much
 * processor time as the work itself, which ends before it gains from it.
 */
export async function withoutOptimizer<T>(work: () => Promise<T>): Promise<T> {
  setFlagsFromString('--no-opt');
  try {
    return await work();
  } finally {
    setFlagsFromString('--opt');
  }
}
