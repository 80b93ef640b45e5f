/** The bundle has these instead of the global `Date` and `performance`, and `timers` instead of `node:timers/promises`. */
import { afterHeartbeats } from './site.ts';
import { currentStage, siteTimeMs } from './stage.ts';

class SiteDate extends globalThis.Date {
  constructor(time: number | string = siteTimeMs()) {
    super(time);
  }

  static override now = siteTimeMs;
}

export { SiteDate as Date };

export const performance = { now: siteTimeMs };

/** Each pause takes this long, so that a wait in vain reaches its limit after a few rounds. */
const PAUSE_MS = 60_000;

/** Meanwhile, the heartbeats arrive. */
async function pause(): Promise<void> {
  const stage = currentStage();
  stage.site = afterHeartbeats(stage.site, PAUSE_MS);
}

export const timers = { setTimeout: pause, setImmediate: async (): Promise<void> => undefined };
