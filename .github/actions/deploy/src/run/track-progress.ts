import type { ProgressView } from '../report/progress.ts';
import type { ProgressCallback } from './converge-types.ts';

/**
 * Returns a progress callback that adds to each event the time at which its activity began. A run waits for only one
 * thing at a time, so a wait ends when the next one begins, or when the cluster is observed again.
 */
export function trackProgress(view: ProgressView): ProgressCallback {
  const since = new Map<string, { doing: string; at: number }>();
  const end = (name: string, service: string | null): void => {
    since.delete(name);
    view.show({ host: name, service, doing: '', since: performance.now() });
  };
  return ({ host, service, doing }) => {
    const name = host ?? 'cluster';
    if (doing?.startsWith(WAITING_PREFIX) === true || (host === null && doing === null)) {
      for (const [other, { doing: was }] of [...since])
        if (other !== name && was !== doing && was.startsWith(WAITING_PREFIX)) end(other, null);
    }
    if (doing === null) return end(name, service);
    const before = since.get(name);
    const at = before?.doing === doing ? before.at : performance.now();
    since.set(name, { doing, at });
    view.show({ host: name, service, doing, since: at });
  };
}

/** The progress text of every wait begins with this. */
export const WAITING_PREFIX = 'waiting ';
