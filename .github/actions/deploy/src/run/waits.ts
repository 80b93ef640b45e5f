import type { Problem } from '../error.ts';
import type { PlannerDecision } from '../world/step.ts';
import type { World } from '../world/world.ts';
import { DIAGNOSE_HINT } from './explained.ts';

/** The interval at which machines are observed during a wait. */
const MACHINE_POLL_MS = 2000;

/** Measures how long a wait has made no progress. */
export class WaitTimer {
  #reason = '';
  #left = 0;
  #since = 0;
  #machinesSeen = 0;

  timeoutProblem({
    reason,
    limit_seconds,
    tablets_left: left = 0,
    hosts,
  }: Extract<PlannerDecision, { kind: 'wait' }>): Problem | null {
    const now = performance.now();
    if (reason !== this.#reason || left < this.#left) {
      this.#reason = reason;
      this.#left = left;
      this.#since = now;
    }
    if (now - this.#since < limit_seconds * 1000) return null;
    const onlyTablets = left > 0 && hosts.length === 0;
    return {
      code: 'E_NOT_READY',
      host: hosts[0] ?? null,
      step: 'wait',
      message: `Timed out after ${limit_seconds} s waiting until ${reason}${left > 0 ? `: ${left} tablets are unhealthy` : ''}.`,
      hint: onlyTablets
        ? "Their number has not fallen in that time. Find the cause with `SHOW PROC '/statistic'` and `ADMIN SHOW REPLICA STATUS`, then deploy again."
        : DIAGNOSE_HINT,
    };
  }

  end(): void {
    this.#reason = '';
  }

  /** Machines are observed less often than the cluster's rows, because each costs a command. */
  machinesDue(world: World, { hosts }: Extract<PlannerDecision, { kind: 'wait' }>): 'all' | readonly string[] {
    const now = performance.now();
    if (now - this.#machinesSeen < MACHINE_POLL_MS) return [];
    this.#machinesSeen = now;
    return world.cluster.known ? hosts : 'all';
  }
}
