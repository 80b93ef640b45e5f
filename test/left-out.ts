import { describe } from 'vitest';

/**
 * Declares a suite that not every machine can run. The reporter fails a run that has skipped it, and prints the obstacle.
 * @param obstacle such as `promtool is missing`; null if the suite can run here
 */
export function describeUnless(obstacle: string | null, name: string, tests: () => void): void {
  if (obstacle === null) describe(name, tests);
  else describe.skip(`${name} (left out: ${obstacle})`, tests);
}
