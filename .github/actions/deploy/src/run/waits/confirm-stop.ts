/** A step may wait many minutes for loads, an image or another node. Its gates were checked before that. */
import { setTimeout as sleep } from 'node:timers/promises';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { RUN_AGAIN, way } from '#compiler/base/way-out.ts';
import type { Problem } from '../../base/error.ts';
import { outageOfTables } from '../../planner/rules/restarts/outage.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  buildView,
  type ClusterView,
  type FeNode,
} from '../../planner/world/cluster-view.ts';
import { tabletsThatNeedBackend } from '../../planner/world/gates/needed-replicas.ts';
import { reportedStartTime } from '../../planner/world/nodes/member-rows.ts';
import { planProblem } from '../../planner/world/refusal.ts';
import {
  countTabletsIn,
  type TabletGroup,
  tablesOfGroups,
} from '../../planner/world/replicas/replica-map.ts';
import { type Step, stoppedNodes } from '../../planner/world/step.ts';
import { type FleetOperations, FRESH_MS, type ObservationScope } from '../converge-types.ts';
import { backendsAtReplicaGate, type RunningJobWaiter } from './job-waits.ts';
import type { StopInStep } from './stops-to-confirm.ts';

/** A replica may publish a write later than the others. Its BE tells the leader with its next report, within a minute. */
const LATE_REPLICA = { limitMs: 90_000, pollMs: 2000 };
/** An election takes seconds. Only the next leader's heartbeats show which BEs are alive. */
const NEXT_LEADER = { limitMs: 60_000, pollMs: 1000 };

interface Means {
  readonly fleet: Pick<FleetOperations, 'observe'>;
  readonly jobWaiter: Pick<RunningJobWaiter, 'waitInStep'>;
  readonly signal: AbortSignal;
}

const ROWS: ObservationScope = { machines: [], probedHosts: [], poll: ['rows'] };

/**
 * Waits for the jobs that have begun meanwhile, and checks that the other nodes are still there. Returns null if so, and
 * after a cancellation, because the step then starts no further operation.
 */
export const confirmStop = (
  steps: readonly Step[],
  view: ClusterView,
  stop: StopInStep,
  means: Means,
): Promise<Problem | null> =>
  (stop === 'first' ? confirmFirstStop : confirmStopAfterFrontend)(steps, view, means);

async function confirmFirstStop(
  steps: readonly Step[],
  view: ClusterView,
  { fleet, jobWaiter, signal }: Means,
): Promise<Problem | null> {
  const needsReplicas = backendsAtReplicaGate(steps, view).length > 0;
  let lagsSinceMs: number | undefined;

  while (!signal.aborted) {
    const waited = await jobWaiter.waitInStep(steps, view);
    if (waited === true) continue;
    if (waited !== false) return waited;
    const jobsReadAtMs = performance.now();

    const world = await fleet.observe(view.world, {
      ...ROWS,
      ...(needsReplicas && { replicas: 'read' }),
    });
    const now = buildView({ ...view, world });
    const failedNodes = describeFailedNodes(steps, view, now);
    if (failedNodes !== null) return changedClusterProblem(failedNodes);

    const lostReplicas = needsReplicas ? describeLostReplicas(steps, view, now) : null;
    if (lostReplicas === null) {
      // A job may have begun while a large catalog was read.
      const areJobsOld = performance.now() - jobsReadAtMs > FRESH_MS;
      const waitedAgain = areJobsOld && (await jobWaiter.waitInStep(steps, view));
      if (waitedAgain === true) continue;
      return waitedAgain || (needsReplicas ? refuseNewOutage(view, now) : null);
    }

    lagsSinceMs ??= performance.now();
    if (performance.now() - lagsSinceMs >= LATE_REPLICA.limitMs)
      return changedClusterProblem(lostReplicas);
    await sleep(Math.max(LATE_REPLICA.pollMs, (performance.now() - lagsSinceMs) / 2));
  }
  return null;
}

/** The stopped FE may have led, so the rows come first: they name the FE that knows the jobs. */
async function confirmStopAfterFrontend(
  steps: readonly Step[],
  view: ClusterView,
  { fleet, jobWaiter, signal }: Means,
): Promise<Problem | null> {
  let { world } = view;
  let failsSinceMs: number | undefined;

  while (!signal.aborted) {
    world = await fleet.observe(world, ROWS);
    const now = buildView({ ...view, world });
    const failure = describeDeadBackends(steps, view, now);
    if (failure === null) {
      const waited = await jobWaiter.waitInStep(steps, now);
      if (waited !== true) return waited || null;
      failsSinceMs = undefined;
      continue;
    }

    failsSinceMs ??= performance.now();
    if (performance.now() - failsSinceMs >= NEXT_LEADER.limitMs)
      return changedClusterProblem(failure);
    await sleep(NEXT_LEADER.pollMs);
  }
  return null;
}

const changedClusterProblem = (change: string): Problem =>
  planProblem(
    'E_GATE',
    null,
    `The node was not stopped, because ${change} while its step waited.`,
    way`The cluster changed during this run. ${RUN_AGAIN}.`,
  );

/** A table that was empty at the gate may have got its first rows from one of the awaited loads. */
function refuseNewOutage(before: ClusterView, now: ClusterView): Problem | null {
  const outage = outageOfTables(now);
  if (outage === null || now.desired.allow_outage || outageOfTables(before) !== null) return null;

  const message = `The node was not stopped, because that would now cause an outage of ${outage.of}.`;
  return planProblem('E_OUTAGE', null, message, outage.advice);
}

/** The gate itself would fail now, because each write since the blacklisting has outdated a replica of the stopping BEs. */
function describeLostReplicas(
  steps: readonly Step[],
  before: ClusterView,
  now: ClusterView,
): string | null {
  const { replicas } = now.world;
  if (!replicas.known) return `the state of the replicas became unknown (${replicas.reason})`;

  const endangered = endangeredTablets(steps, now);
  if (countTabletsIn(endangered) <= countTabletsIn(endangeredTablets(steps, before))) return null;
  return `tablets of ${abbreviateList(tablesOfGroups(endangered), 3)} lost a healthy replica on another BE`;
}

function endangeredTablets(steps: readonly Step[], view: ClusterView): TabletGroup[] {
  const { replicas } = view.world;
  const unhealthy = replicas.known ? replicas.value.unhealthy : [];
  const stopping = backendsAtReplicaGate(steps, view);
  return [
    ...new Set(stopping.flatMap(node => tabletsThatNeedBackend(view, unhealthy, node, stopping))),
  ];
}

function describeDeadBackends(
  steps: readonly Step[],
  before: ClusterView,
  now: ClusterView,
): string | null {
  if (now.rows?.leader == null) return 'the other FEs showed no leader';

  const livingKeys = (view: ClusterView) =>
    new Set(allBackends(view).flatMap(({ key, row }) => (row?.alive === true ? key : [])));
  const deadKeys = livingKeys(before)
    .difference(livingKeys(now))
    .difference(stoppedNodes(steps.flatMap(step => step.operations)));
  return deadKeys.size === 0 ? null : `${abbreviateList([...deadKeys], 3)} failed`;
}

function describeFailedNodes(
  steps: readonly Step[],
  before: ClusterView,
  now: ClusterView,
): string | null {
  if (now.rows === null) return 'the leader stopped answering';

  const stoppedKeys = stoppedNodes(steps.flatMap(step => step.operations));
  const stopsFrontend = allFrontends(before).some(({ key }) => stoppedKeys.has(key));
  const startsOfLivingNodes = (view: ClusterView) => {
    const nodes: (FeNode | BeNode)[] = [
      ...allBackends(view),
      ...(stopsFrontend ? allFrontends(view) : []),
    ];
    return new Map(
      nodes.flatMap(({ key, row }) =>
        row?.alive === true && !stoppedKeys.has(key)
          ? [[key, reportedStartTime(row)] as const]
          : [],
      ),
    );
  };

  const startsNow = startsOfLivingNodes(now);
  const failedKeys = [...startsOfLivingNodes(before)].flatMap(([key, start]) =>
    startsNow.get(key) === start ? [] : key,
  );
  return failedKeys.length === 0 ? null : `${abbreviateList(failedKeys, 3)} failed or restarted`;
}
