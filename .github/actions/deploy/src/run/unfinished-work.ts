import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { joinWithAnd } from '#compiler/diagnostics/message-text.ts';
import { groupBy } from '../base/group-by.ts';
import type { Diagnosis } from '../diagnose/diagnosis.ts';
import { isBalancingSuspended } from '../planner/rules/upgrade.ts';
import { blacklistEntriesForBackend } from '../planner/world/blacklists.ts';
import { type ClusterNode, readOnlyView } from '../planner/world/cluster-view.ts';
import { isRunningOrRestarting } from '../planner/world/node-state.ts';
import { stoppedNodes } from '../planner/world/step.ts';
import { findNodeContainer, type World } from '../planner/world/world.ts';
import { addressRangeText } from '../report/addresses.ts';
import type { StepRecord } from './converge-types.ts';
import type { RunOptions, RunState } from './run-state.ts';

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
  const left = describeUnfinishedWork(options, state, lockedHosts);
  const lost = problems.find(({ code }) => code === 'E_LOCK_LOST');
  if (lost === undefined) return { problems, notes: [...left, ...notes] };
  const message = [lost.message, ...left].join(' ');
  return { notes, problems: problems.map(one => (one === lost ? { ...lost, message } : one)) };
}

/** Names this run as the cause of a stopped node that it has stopped itself. */
export function withOwnStopAsCause(found: Diagnosis, { worldBefore, records }: RunState): Diagnosis {
  const isOwn =
    found.code === 'D_STOPPED' && worldBefore !== null && lastStopOf(found.node, { worldBefore, records }) !== null;
  return isOwn ? { ...found, cause: 'This run stopped it, and ended without starting it again.' } : found;
}

function describeUnfinishedWork(
  { desired, request }: Pick<RunOptions, 'desired' | 'request'>,
  { worldBefore, world, records, problems }: RunState,
  lockedHosts: ReadonlySet<string>,
): string[] {
  // A reboot ends without a verification, which would find a BE on the blacklist of an FE that it could not reach.
  const mayBeUnfinished =
    (problems.length > 0 || request.intent === 'reboot') && records.some(({ outcome }) => outcome !== 'not-begun');
  // These two stop nodes on purpose, and no deploy finishes their work.
  const leavesNodesStopped = request.intent === 'stop' || request.intent === 'recover';
  if (!mayBeUnfinished || leavesNodesStopped || worldBefore === null || world === null) return [];
  const run = { worldBefore, records, lockedHosts };
  const v = readOnlyView(desired.cluster, world);
  const byState = groupBy<ClusterNode, NodeLeft>([...v.frontends, ...v.backends], node => howNodeIsLeft(node, run));
  const blacklisted = v.backends.filter(node =>
    blacklistEntriesForBackend(world, node).some(({ addedBy }) => addedBy === 'run'),
  );
  const left = [
    ...listNodes('Stopped', byState.get('stopped') ?? []),
    ...listNodes('Possibly stopped', byState.get('unknown') ?? []),
    ...listNodes('On the blacklist', blacklisted),
    ...(isBalancingSuspended(v) ? ['Tablet repair and balancing may be off.'] : []),
  ];
  if (left.length === 0) return [];
  return [`This run leaves work undone. ${left.join(' ')} The next ${quoteCommand('deploy')} continues from there.`];
}

type NodeLeft = 'stopped' | 'unknown' | 'not-stopped';

/** Returns the step that may have left this node stopped; null if it was down before, or was started again. */
function lastStopOf(key: string, { worldBefore, records }: Omit<EndedRun, 'lockedHosts'>): StepRecord | null {
  const last = records.findLast(
    ({ step, outcome }) => outcome !== 'not-begun' && stoppedNodes(step.operations).has(key),
  );
  if (last === undefined || findNodeContainer(worldBefore.hosts, key)?.state !== 'running') return null;
  const lastOperation = last.step.operations.findLast(operation => stoppedNodes([operation]).has(key));
  return last.outcome === 'done' && lastOperation?.kind !== 'stop' ? null : last;
}

function howNodeIsLeft(node: ClusterNode, { lockedHosts, ...run }: EndedRun): NodeLeft {
  const last = lastStopOf(node.key, run);
  if (last === null) return 'not-stopped';
  if (node.machine === null || last.outcome === 'running' || !lockedHosts.has(node.host.address)) return 'unknown';
  return isRunningOrRestarting(node) ? 'not-stopped' : 'stopped';
}

function listNodes(label: string, nodes: readonly ClusterNode[]): string[] {
  const places = [...groupBy(nodes, ({ service }) => service.name)].map(
    ([name, alike]) => `${name} on ${addressRangeText(alike.map(({ host }) => host.address))}`,
  );
  return places.length === 0 ? [] : [`${label}: ${joinWithAnd(places)}.`];
}
