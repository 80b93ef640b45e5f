import { describe, it, vi } from 'vitest';
import { labAvailable } from './available.ts';
import { isReal, patience } from './real-images.ts';

vi.setConfig({ testTimeout: patience(300_000), hookTimeout: patience(300_000) });

const availability = await labAvailable();
// Some reporters do not show the names of skipped suites.
if (!availability.ok) console.warn(`The tests on real hosts cannot run here: ${availability.why}`);

/**
 * Declares a suite that needs real hosts. Skips it and prints the reason if no lab can run here. With `LAB=required` it
 * fails instead, so that a missing lab cannot look green.
 */
export function describeInLab(name: string, tests: () => void): void {
  if (availability.ok) return void describe(name, tests);
  if (process.env['LAB'] !== 'required') return void describe.skip(name, tests);
  const { why } = availability;
  describe(name, () => {
    it('finds the test lab available, as LAB=required demands', () => {
      throw new Error(`no lab can run here: ${why}; .ci/run installs what it needs`);
    });
  });
}

/**
 * Declares a suite that runs beside others of its kind, with its own tests in order. `describe.sequential` alone would
 * wait for the suite before it. Real clusters need the machine for themselves, so they run one after the other.
 */
export function describeSideBySide(name: string, tests: () => void): void {
  (isReal ? describe : describe.concurrent)(name, () => void describe.sequential('in order', tests));
}
