import { expect, it } from 'vitest';
import { checkRefusedStops } from '../../../worlds/refused-stops.ts';

const WORLDS = 6000;
/** Together, these draw the worlds in which the patches of test/mutations show. */
const SEEDS = [1, 5];

it.each(['hidden fact', 'further fault'] as const)(
  'a %s never permits a stop that was refused',
  async property => {
    for (const seed of SEEDS) {
      const { worlds, failure } = await checkRefusedStops(property, seed, WORLDS);
      expect(failure, failure ?? '').toBeNull();
      expect(worlds).toBeGreaterThanOrEqual(WORLDS);
    }
  },
);
