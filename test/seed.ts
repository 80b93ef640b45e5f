import * as fc from 'fast-check';

/**
 * Random tests try the same inputs in each run, so that a change is red for its own reasons alone. `.ci/run --all` sets
 * TEST_SEED to a new number, and prints it.
 */
export const SEED = Number(process.env['TEST_SEED'] ?? 20261224);

fc.configureGlobal({ seed: SEED });
