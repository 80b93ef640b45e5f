import * as fc from 'fast-check';

/** Draws values without a bias towards small ones. The same seed gives the same values, and a higher count only adds some. */
export const drawValues = <T>(values: fc.Arbitrary<T>, seed: number, count: number): Promise<T[]> =>
  fc.sample(fc.noBias(values), { seed, numRuns: count });
