/** The bundle has these instead of the global `Date` and `performance`, and `timers` instead of `node:timers/promises`. */
import { pause } from './scene.ts';

export { Date, performance } from '../words/clock.ts';

export const timers = {
  setTimeout: async (ms: number): Promise<void> => pause(ms),
  setImmediate: async (): Promise<void> => undefined,
};
