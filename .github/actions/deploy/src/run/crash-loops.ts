import { exitMayBeTransient } from '../diagnose/excerpt.ts';
import type { Problem } from '../error.ts';
import type { ClusterNode } from '../world/situation.ts';
import type { Fleet } from './contract.ts';
import { DIAGNOSE_HINT } from './explained.ts';

/** Restarts of a container after which its node may count as crashing. */
const MIN_RESTARTS = 3;
/**
 * The node must also have crashed for this share of the wait's timeout. Docker retries after 0.1 s, 0.2 s, 0.4 s and so
 * on, so three restarts may take less than a second, while an old process still holds the port.
 */
const MIN_SHARE_OF_TIMEOUT = 0.1;

interface Seen {
  readonly restarts: number;
  readonly at: number;
}

/** Detects nodes that exit after every start, so that a run does not wait for them until the timeout. */
export class CrashLoopDetector {
  readonly #first = new Map<string, Seen>();

  /** Returns the first of these nodes that keeps crashing for a permanent reason; null if there is none. */
  async findCrashingNode(
    fleet: Fleet,
    nodes: readonly ClusterNode[],
    limitSeconds: number,
  ): Promise<{ readonly node: ClusterNode; readonly problem: Problem } | null> {
    for (const node of nodes) {
      const ends = this.#ends(node, limitSeconds);
      if (ends === 0) continue;
      const log = await fleet.logs(node.host.address, node.service.name).catch(() => null);
      // An FE that cannot reach the other FEs also exits, and recovers with them: restart its count.
      if (log === null || exitMayBeTransient(log)) this.#first.delete(node.key);
      else return { node, problem: crashLoopProblem(node, ends) };
    }
    return null;
  }

  /** Returns how often the node has exited during this wait; 0 while that may still be a slow start. */
  #ends({ key, container }: ClusterNode, limitSeconds: number): number {
    if (container === null) return 0;
    const now = performance.now();
    const first = this.#first.get(key);
    // A container that is new, or that a person started, counts from 0.
    if (first === undefined || container.restarts < first.restarts) {
      this.#first.set(key, { restarts: container.restarts, at: now });
      return 0;
    }
    const ends = container.restarts - first.restarts;
    return ends >= MIN_RESTARTS && now - first.at >= limitSeconds * 1000 * MIN_SHARE_OF_TIMEOUT ? ends : 0;
  }
}

const crashLoopProblem = ({ key, host, container }: ClusterNode, ends: number): Problem => ({
  code: 'E_NOT_READY',
  host: host.address,
  step: 'wait',
  message: `${key} stops soon after each start: ${ends} times while this run waited for it${container?.exit === undefined ? '' : `, the last time with exit code ${container.exit.code}`}.`,
  hint: DIAGNOSE_HINT,
});
