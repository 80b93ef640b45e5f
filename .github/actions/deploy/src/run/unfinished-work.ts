import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { joinWithAnd } from '#compiler/diagnostics/message-text.ts';
import { groupBy } from '../base/group-by.ts';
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

/** Returns a warning that lists what a failed run leaves stopped or switched off; [] if there is nothing. */
export function unfinishedWorkWarnings(
  { desired, request }: Pick<RunOptions, 'desired' | 'request'>,
  { worldBefore, world, records, problems }: Pick<RunState, 'worldBefore' | 'world' | 'records' | 'problems'>,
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

function howNodeIsLeft(node: ClusterNode, { worldBefore, records, lockedHosts }: EndedRun): NodeLeft {
  const wasRunning = findNodeContainer(worldBefore.hosts, node.key)?.state === 'running';
  const last = records.findLast(
    ({ step, outcome }) => outcome !== 'not-begun' && stoppedNodes(step.operations).has(node.key),
  );
  if (last === undefined || !wasRunning) return 'not-stopped';
  const lastOperation = last.step.operations.findLast(operation => stoppedNodes([operation]).has(node.key));
  if (last.outcome === 'done' && lastOperation?.kind !== 'stop') return 'not-stopped';
  if (node.machine === null || last.outcome === 'running' || !lockedHosts.has(node.host.address)) return 'unknown';
  return isRunningOrRestarting(node) ? 'not-stopped' : 'stopped';
}

function listNodes(label: string, nodes: readonly ClusterNode[]): string[] {
  const places = [...groupBy(nodes, ({ service }) => service.name)].map(
    ([name, alike]) => `${name} on ${addressRangeText(alike.map(({ host }) => host.address))}`,
  );
  return places.length === 0 ? [] : [`${label}: ${joinWithAnd(places)}.`];
}
