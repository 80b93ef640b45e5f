import { expect, it } from 'vitest';
import { checkRefusedStops } from '../../../worlds/refused-stops.ts';

const WORLDS = 5000;

it.each(['hidden fact', 'further fault'] as const)('a %s never permits a stop that was refused', property => {
  const { worlds, failure } = checkRefusedStops(property, 1, WORLDS);
  expect(failure, failure ?? '').toBeNull();
  expect(worlds).toBeGreaterThanOrEqual(WORLDS);
});
