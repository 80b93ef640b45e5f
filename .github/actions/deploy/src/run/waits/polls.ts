import { WAIT_FOR_LOADS } from '../../planner/rules/loads/loads.ts';
import type { ClusterView } from '../../planner/world/cluster-view.ts';
import { type Operation, writesRecord } from '../../planner/world/operation.ts';
import { type PlannerDecision, type Step, stoppedNodes } from '../../planner/world/step.ts';
import type { ObservationScope } from '../converge-types.ts';
import { nodesBeingWaitedFor } from './waits.ts';

type Wait = Extract<PlannerDecision, { kind: 'wait' }>;

/** The pause before a poll is a share of the time that the wait has lasted, and at most a share of its limit. */
const PAUSE = { leastMs: 200, mostMs: 2000, shareOfWait: 1 / 2, shareOfLimit: 1 / 10 };
/** Each observation of a machine costs an SSH command. */
const MACHINE_POLL_MS = 2000;
/** A wait asks for everything this often, because it may end for a reason that its polls do not see. */
const EVERYTHING_MS = 30_000;

/** Decides when a waiting run asks again, and for what. Times are milliseconds of a monotonic clock. */
export class PollSchedule {
  #wait: { readonly reason: string; readonly beganAtMs: number } | null = null;
  #askedEverythingAtMs = 0;
  #askedMachinesAtMs = Number.NEGATIVE_INFINITY;

  /** Returns the pause before the next poll of this wait. */
  pauseMs({ reason, limit_seconds }: Wait, nowMs: number): number {
    if (this.#wait === null) this.#askedEverythingAtMs = nowMs;
    if (this.#wait?.reason !== reason) this.#wait = { reason, beganAtMs: nowMs };

    const mostMs = Math.min(PAUSE.mostMs, PAUSE.shareOfLimit * limit_seconds * 1000);
    return Math.max(
      PAUSE.leastMs,
      Math.min(mostMs, PAUSE.shareOfWait * (nowMs - this.#wait.beganAtMs)),
    );
  }

  /** Returns what the next poll of this wait asks for. */
  nextScope(wait: Wait, view: ClusterView, nowMs: number): ObservationScope {
    // Such a wait is for an answer that only a whole observation asks for.
    const needsEverything = wait.limit_key === 'query';
    if (needsEverything || nowMs - this.#askedEverythingAtMs >= EVERYTHING_MS)
      return this.everything(wait, view, nowMs);

    return {
      machines: this.#machinesDue(wait, view, nowMs),
      // A BE that was silent once would keep the run from listing the loads.
      probedHosts: wait === WAIT_FOR_LOADS ? 'all' : wait.hosts_to_observe,
      replicas: 'poll',
      poll: needsRows(wait, view) ? ['rows'] : [],
    };
  }

  /** Returns the scope of an observation during this wait that asks every node. */
  everything(wait: Wait, view: ClusterView, nowMs: number): ObservationScope {
    this.#askedEverythingAtMs = nowMs;
    return { machines: this.#machinesDue(wait, view, nowMs), probedHosts: 'all', replicas: 'poll' };
  }

  /** Call this when the run no longer waits. */
  end(): void {
    this.#wait = null;
  }

  #machinesDue(
    { hosts_to_observe }: Wait,
    { world }: ClusterView,
    nowMs: number,
  ): ObservationScope['machines'] {
    if (nowMs - this.#askedMachinesAtMs < MACHINE_POLL_MS) return [];

    this.#askedMachinesAtMs = nowMs;
    return world.cluster.known ? hosts_to_observe : 'all';
  }
}

/**
 * Whether the decision only switches tablet repair on or off. Under writes, tablets may fall behind repeatedly while a
 * run waits for them, so these steps count as part of that wait: they fall under its timeout, and follow from its polls.
 */
export const onlyTogglesRepair = (decision: PlannerDecision): boolean =>
  decision.kind === 'wave' && decision.steps.every(({ action }) => action === 'hold');

const onlyReadmits = (steps: readonly Step[]): boolean =>
  steps.every(({ action }) => action === 'readmit');

/** Whether a poll is reason enough for the decision. The poll that ends the wait for a BE has asked that BE and the leader. */
export const mayFollowFromPoll = (decision: PlannerDecision): boolean =>
  onlyTogglesRepair(decision) || (decision.kind === 'wave' && onlyReadmits(decision.steps));

const hostsOf = (steps: readonly Step[]): string[] =>
  steps.flatMap(
    ({ host, operations }) =>
      host ?? operations.flatMap(operation => (operation.kind === 'sql' ? [] : operation.host)),
  );

/** Returns the scope of a whole observation after these steps. */
export const everythingAfter = (steps: readonly Step[]): ObservationScope => ({
  machines: hostsOf(steps),
  probedHosts: 'all',
});

/** These operations change the FEs' settings for a release change, or their copies on the machines, and nothing else. */
const changesOnlySettings = (operation: Operation): boolean =>
  operation.kind === 'sql'
    ? ['setSwitches', 'setImageWriter'].includes(operation.statement.kind)
    : writesRecord(operation, 'switches') || writesRecord(operation, 'image-guard');

/** Returns what to ask for after these steps have succeeded. After a stop, a wait usually follows. */
export function scopeAfterSteps(steps: readonly Step[]): ObservationScope {
  const operations = steps.flatMap(step => step.operations);
  if (operations.every(changesOnlySettings))
    return { machines: hostsOf(steps), probedHosts: [], replicas: 'keep', poll: ['settings'] };

  // The next gate asks for everything, together with the replicas.
  if (onlyReadmits(steps)) return { ...everythingAfter(steps), poll: [] };

  if (steps.some(({ action }) => action === 'replicate'))
    return { ...everythingAfter(steps), replicas: 'read', hasRaisedReplicas: true };

  return {
    ...everythingAfter(steps),
    ...(stoppedNodes(operations).size > 0 && { poll: ['rows'] }),
  };
}

/**
 * Whether new rows of SHOW FRONTENDS and SHOW BACKENDS can end the wait. An image appears on the machines, a repair in
 * the replicas, and the leader cannot show a node as ready before that node answers.
 */
function needsRows(wait: Wait, view: ClusterView): boolean {
  if (view.rows === null) return true;
  if (wait.limit_key === 'image' || wait.replica_obstacle !== undefined) return false;

  const nodes = nodesBeingWaitedFor(wait, view);
  return nodes.length === 0 || nodes.some(node => node.answersRequests !== false);
}
