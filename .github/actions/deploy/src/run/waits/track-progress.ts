import type { ProgressView } from '../../report/progress.ts';
import type { ProgressCallback } from '../converge-types.ts';

/**
 * Returns a progress callback that adds to each event the time at which its activity began. A run waits for only one
 * thing at a time, so a wait ends when the next one begins, or when the cluster is observed again.
 */
export function trackProgress(view: ProgressView): ProgressCallback {
  const activitiesByName = new Map<string, { activity: string; startedAtMs: number }>();
  const endActivity = (name: string, service: string | null): void => {
    activitiesByName.delete(name);
    view.show({ host: name, service, activity: '', startedAtMs: performance.now() });
  };

  return ({ host, service, activity }) => {
    const name = host ?? 'cluster';
    const endsOtherWaits =
      activity?.startsWith(WAITING_PREFIX) === true || (host === null && activity === null);
    if (endsOtherWaits) {
      for (const [otherName, { activity: otherActivity }] of [...activitiesByName]) {
        const isOtherWait =
          otherName !== name &&
          otherActivity !== activity &&
          otherActivity.startsWith(WAITING_PREFIX);
        if (isOtherWait) endActivity(otherName, null);
      }
    }

    if (activity === null) return endActivity(name, service);

    const previous = activitiesByName.get(name);
    const startedAtMs = previous?.activity === activity ? previous.startedAtMs : performance.now();
    activitiesByName.set(name, { activity, startedAtMs });
    view.show({ host: name, service, activity, startedAtMs });
  };
}

/** The progress text of every wait begins with this. */
export const WAITING_PREFIX = 'waiting ';
