import type { RunnerTask } from 'vitest';

declare module 'vitest' {
  interface TaskMeta {
    /** `TEST_SHARE` has left this test out, so its skip is no failure. */
    isOutsideShare?: boolean;
  }
}

const [share = 1, shares = 1] = (process.env['TEST_SHARE'] ?? '1/1').split('/').map(Number);
if (!(Number.isInteger(share) && Number.isInteger(shares) && share >= 1 && share <= shares))
  throw new Error('TEST_SHARE must name a share, such as 3/8.');

const testCountsByFile = new WeakMap<RunnerTask, number>();

/**
 * With `TEST_SHARE=3/8`, only the third of every eight tests in a file runs. Vitest's `--shard` divides whole files, of
 * which a single one can take minutes. Call this once for each test, while Vitest collects it.
 */
export function skipIfOutsideShare(test: RunnerTask): void {
  const position = testCountsByFile.get(test.file) ?? 0;
  testCountsByFile.set(test.file, position + 1);
  if (position % shares === share - 1) return;

  test.mode = 'skip';
  test.meta.isOutsideShare = true;
}
