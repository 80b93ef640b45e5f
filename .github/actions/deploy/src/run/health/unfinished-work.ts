import { quoteCommand } from '#compiler/base/command-text.ts';
import { joinWithAnd } from '#compiler/base/message-text.ts';
import type { Diagnosis } from '../../diagnose/diagnosis.ts';
import { isBalancingSuspended } from '../../planner/rules/releases/upgrade.ts';
import { type ClusterNode, readOnlyView } from '../../planner/world/cluster-view.ts';
import { blacklistEntriesForBackend } from '../../planner/world/nodes/blacklists.ts';
import { isRunningOrRestarting } from '../../planner/world/nodes/node-state.ts';
import { stoppedNodes } from '../../planner/world/step.ts';
import { findNodeContainer, type World } from '../../planner/world/world.ts';
import { addressRangeText } from '../../report/addresses.ts';
import type { StepRecord } from '../converge-types.ts';
import type { RunOptions, RunState } from '../run-state.ts';

interface EndedRun {
  readonly worldBefore: World;
  readonly records: readonly StepRecord[];
  /** The last observation is current only for these machines. */
  readonly lockedHosts: ReadonlySet<string>;
}

/** Lists what a failed run leaves stopped or switched off: in its E_LOCK_LOST, or else in its first warning. */
export function withUnfinishedWork(
  options: Pick<RunOptions, 'desired' | 'request'>,
  state: RunState,
  lockedHosts: ReadonlySet<string>,
): Pick<RunState, 'problems' | 'notes'> {
  const { problems, notes } = state;
  const unfinishedWork = describeUnfinishedWork(options, state, lockedHosts);
  const lostLock = problems.find(({ code }) => code === 'E_LOCK_LOST');
  if (lostLock === undefined) return { problems, notes: [...unfinishedWork, ...notes] };

  const message = [lostLock.message, ...unfinishedWork].join(' ');
  return {
    notes,
    problems: problems.map(problem => (problem === lostLock ? { ...lostLock, message } : problem)),
  };
}

/** Names this run as the cause of a stopped node that it has stopped itself. */
export function withOwnStopAsCause(
  diagnosis: Diagnosis,
  { worldBefore, records }: RunState,
): Diagnosis {
  const isOwnStop =
    diagnosis.code === 'D_STOPPED' &&
    worldBefore !== null &&
    lastStopOf(diagnosis.node, { worldBefore, records }) !== null;
  return isOwnStop
    ? { ...diagnosis, cause: 'This run stopped it, and ended without starting it again.' }
    : diagnosis;
}

function describeUnfinishedWork(
  { desired, request }: Pick<RunOptions, 'desired' | 'request'>,
  { worldBefore, world, records, problems }: RunState,
  lockedHosts: ReadonlySet<string>,
): string[] {
  // A reboot ends without a verification, which would find a BE on the blacklist of an FE that it could not reach.
  const mayBeUnfinished =
    (problems.length > 0 || request.intent === 'reboot') &&
    records.some(({ outcome }) => outcome !== 'not-begun');
  // These two stop nodes on purpose, and no deploy finishes their work.
  const leavesNodesStopped = request.intent === 'stop' || request.intent === 'recover';
  if (!mayBeUnfinished || leavesNodesStopped || worldBefore === null || world === null) return [];

  const run = { worldBefore, records, lockedHosts };
  const view = readOnlyView(desired.cluster, world);
  const nodesByState = Map.groupBy<NodeLeft, ClusterNode>(
    [...view.frontends, ...view.backends],
    node => howNodeIsLeft(node, run),
  );
  const blacklisted = view.backends.filter(node =>
    blacklistEntriesForBackend(world, node).some(({ addedBy }) => addedBy === 'run'),
  );

  const sentences = [
    ...listNodes('Stopped', nodesByState.get('stopped') ?? []),
    ...listNodes('Possibly stopped', nodesByState.get('unknown') ?? []),
    ...listNodes('On the blacklist', blacklisted),
    ...(isBalancingSuspended(view) ? ['Tablet repair and balancing may be off.'] : []),
  ];
  if (sentences.length === 0) return [];
  return [
    `This run leaves work undone. ${sentences.join(' ')} The next ${quoteCommand('deploy')} continues from there.`,
  ];
}

type NodeLeft = 'stopped' | 'unknown' | 'not-stopped';

/** Returns the step that may have left this node stopped; null if it was down before, or was started again. */
function lastStopOf(
  key: string,
  { worldBefore, records }: Omit<EndedRun, 'lockedHosts'>,
): StepRecord | null {
  const lastStop = records.findLast(
    ({ step, outcome }) => outcome !== 'not-begun' && stoppedNodes(step.operations).has(key),
  );
  if (lastStop === undefined || findNodeContainer(worldBefore.hosts, key)?.state !== 'running')
    return null;

  const lastOperation = lastStop.step.operations.findLast(operation =>
    stoppedNodes([operation]).has(key),
  );
  return lastStop.outcome === 'done' && lastOperation?.kind !== 'stop' ? null : lastStop;
}

function howNodeIsLeft(node: ClusterNode, { lockedHosts, ...run }: EndedRun): NodeLeft {
  const lastStop = lastStopOf(node.key, run);
  if (lastStop === null) return 'not-stopped';

  if (
    node.machine === null ||
    lastStop.outcome === 'running' ||
    !lockedHosts.has(node.host.address)
  )
    return 'unknown';
  return isRunningOrRestarting(node) ? 'not-stopped' : 'stopped';
}

function listNodes(label: string, nodes: readonly ClusterNode[]): string[] {
  const places = [...Map.groupBy(nodes, ({ service }) => service.name)].map(
    ([name, nodesOfService]) =>
      `${name} on ${addressRangeText(nodesOfService.map(({ host }) => host.address))}`,
  );
  return places.length === 0 ? [] : [`${label}: ${joinWithAnd(places)}.`];
}
