import { afterAll, afterEach, describe, vi } from 'vitest';
import { describeUnless } from '../left-out.ts';
import { labAvailable } from './available.ts';
import { keepDiagnosis } from './evidence.ts';
import { isReal, patience } from './real-images.ts';

vi.setConfig({ testTimeout: patience(300_000), hookTimeout: patience(300_000) });

const availability = await labAvailable();

/** Declares a suite that needs real hosts. */
export const describeInLab = (name: string, tests: () => unknown): void =>
  describeUnless(availability.ok ? null : availability.why, name, async () => {
    let hasRunTest = false;
    afterEach(async ({ task }) => {
      hasRunTest = true;
      if (task.result?.state === 'fail') await keepDiagnosis();
    });
    await tests();
    // A failed `beforeAll` skips all tests. The last `afterAll` runs first, while the machines still exist.
    afterAll(() => (hasRunTest ? undefined : keepDiagnosis()));
  });

/**
 * Declares a suite that runs beside others of its kind, with its own tests in order. `concurrent: false` alone would
 * wait for the suite before it. Real clusters need the machine for themselves, so they run one after the other.
 */
export function describeSideBySide(name: string, tests: () => void): void {
  (isReal ? describe : describe.concurrent)(
    name,
    () => void describe('in order', { concurrent: false }, tests),
  );
}
