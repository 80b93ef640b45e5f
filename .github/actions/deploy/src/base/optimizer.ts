import { setFlagsFromString } from 'node:v8';

/**
 * Does work that runs much code once, and little code often, without V8's optimizing compiler. That would take as much
 * processor time as the work itself. It pays only for longer work, such as the review of a thousand machines.
 */
export async function withoutOptimizer<T>(work: () => Promise<T>): Promise<T> {
  setFlagsFromString('--no-opt');
  try {
    return await work();
  } finally {
    setFlagsFromString('--opt');
  }
}
