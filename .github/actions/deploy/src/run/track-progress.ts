import type { ProgressView } from '../report/progress.ts';
import type { ProgressCallback } from './converge-types.ts';

/**
 * Returns a progress callback that adds to each event the time at which its activity began. A run waits for only one
 * thing at a time, so a wait ends when the next one begins, or when the cluster is observed again.
 */
export function trackProgress(view: ProgressView): ProgressCallback {
  const since = new Map<string, { activity: string; startedAtMs: number }>();
  const end = (name: string, service: string | null): void => {
    since.delete(name);
    view.show({ host: name, service, activity: '', startedAtMs: performance.now() });
  };
  return ({ host, service, activity }) => {
    const name = host ?? 'cluster';
    if (activity?.startsWith(WAITING_PREFIX) === true || (host === null && activity === null)) {
      for (const [other, { activity: was }] of [...since])
        if (other !== name && was !== activity && was.startsWith(WAITING_PREFIX)) end(other, null);
    }
    if (activity === null) return end(name, service);
    const before = since.get(name);
    const at = before?.activity === activity ? before.startedAtMs : performance.now();
    since.set(name, { activity, startedAtMs: at });
    view.show({ host: name, service, activity, startedAtMs: at });
  };
}

/** The progress text of every wait begins with this. */
export const WAITING_PREFIX = 'waiting ';
