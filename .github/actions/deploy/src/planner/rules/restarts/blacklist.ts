import { abbreviateList } from '#compiler/base/message-text.ts';
import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterView,
  isComputeNode,
  isSelectedAndReachable,
} from '../../world/cluster-view.ts';
import {
  blacklistEntriesForBackend,
  blacklistOfFrontend,
  frontendsAskedToBlacklist,
} from '../../world/nodes/blacklists.ts';
import { isServing } from '../../world/nodes/node-state.ts';
import { backendsNounOf, nodeHostAndPort } from '../../world/nodes/placement.ts';
import { type Operation, runsReleaseAtLeast, writesRecord } from '../../world/operation.ts';
import { tablesWithAtMostReplicas } from '../../world/replicas/replica-map.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { nodeKey } from '../../world/world.ts';
import { runStepsDecisionOrNull } from '../rule.ts';
import { nodeStep } from '../step-builders.ts';

/*
 * Writes fail if their BE stops, and an FE keeps choosing a BE until the leader has missed its heartbeats. So before a
 * planned stop, each FE blacklists the BE, and the run waits for the running loads. The BE is readmitted when it works
 * again. With `shared_data`, the blacklist keeps only queries away.
 */

/** Returns why the BE must stop without being blacklisted first, as one clause; null if no reason is known. */
export function whyCannotBlacklist(view: ClusterView, node: BeNode): string | null {
  const { lacks_blacklist_privilege, table_replication } = view.world;
  if (lacks_blacklist_privilege === true)
    return `\`GRANT BLACKLIST ON SYSTEM TO USER '${view.desired.user}'\` is missing`;

  if (isComputeNode(node)) {
    const firstRelease = FIRST_RELEASE_BY_FEATURE.computeNodeBlacklist;
    const hasOlderFrontend = allFrontends(view).some(
      frontend => isServing(frontend) && !runsReleaseAtLeast(frontend, firstRelease),
    );
    return hasOlderFrontend
      ? `StarRocks before ${firstRelease} has no blacklist for compute nodes`
      : null;
  }

  if (!table_replication.known)
    return `it is unknown whether any table has three replicas (${table_replication.reason})`;
  if (!isBlacklistUseless(view)) return null;

  const tables = tablesWithAtMostReplicas(table_replication.value, 2);
  return `all tables have fewer than three replicas (${abbreviateList(tables, 3)})`;
}

/**
 * Whether every table needs each of its BEs. A blacklist would then protect no write, and make the tables fail for longer
 * than the restart takes. A single table with three replicas is reason enough for it.
 */
export const isBlacklistUseless = ({ world: { table_replication } }: ClusterView): boolean =>
  table_replication.known &&
  table_replication.value.some(({ is_empty }) => is_empty !== true) &&
  table_replication.value.every(({ most_replicas }) => most_replicas < 3);

/** Returns the FEs that should blacklist the BE before it stops, except those where a person has done so already. */
function frontendsThatShouldBlacklist(view: ClusterView, node: BeNode): readonly string[] {
  const { world } = view;
  if (world.blacklists_by_fe === undefined || !isServing(node)) return [];
  if (whyCannotBlacklist(view, node) !== null) return [];

  const manualEntries = blacklistEntriesForBackend(world, node).filter(
    ({ addedBy }) => addedBy === 'person',
  );
  const hasManualEntry = (address: string) =>
    manualEntries.some(({ frontendAddress }) => frontendAddress === address);

  return allFrontends(view)
    .map(({ host }) => host.address)
    .filter(address => blacklistOfFrontend(world, address) !== null && !hasManualEntry(address));
}

/** Returns the operations that take the BE out of queries and writes; [] if it is not up, or cannot be blacklisted. */
export function blacklistOperations(view: ClusterView, node: BeNode): readonly Operation[] {
  const frontends = frontendsThatShouldBlacklist(view, node);
  if (frontends.length === 0) return [];

  const frontendsOnRecord = [...new Set([...frontendsAskedToBlacklist(node), ...frontends])];
  return [
    recordBlacklisting(node, frontendsOnRecord),
    { kind: 'sql', statement: { kind: 'addToBlacklist', ...nodeHostAndPort(node), frontends } },
    { kind: 'sql', statement: { kind: 'awaitLoads' } },
  ];
}

/** Returns the step `stop`, preceded by the operations that blacklist the BE. */
export const prependBlacklistOperations = (view: ClusterView, node: BeNode, stop: Step): Step => ({
  ...stop,
  operations: [...blacklistOperations(view, node), ...stop.operations],
});

/**
 * Surrounds the stop of a node that stays down, or leaves. Its entries go at once: only its row has its id, and a
 * person may start it without this program.
 */
export function whileBlacklisted(
  view: ClusterView,
  node: BeNode,
  stop: readonly Operation[],
): readonly Operation[] {
  const frontends = node.machine === null ? [] : frontendsThatShouldBlacklist(view, node);
  if (frontends.length === 0) return stop;

  return [
    ...blacklistOperations(view, node),
    ...stop,
    removeFromBlacklists(node, frontends),
    recordBlacklisting(node, []),
  ];
}

const AWAIT_LOADS_AFTER_RETURN: Operation = {
  kind: 'sql',
  statement: { kind: 'awaitLoads', is_node_back: true },
};

const recordBlacklisting = (
  { host, service }: BeNode,
  frontends: readonly string[],
): Operation => ({
  kind: 'writeRecord',
  name: 'blacklisted',
  host: host.address,
  service: service.name,
  value: frontends,
});

const removeFromBlacklists = (node: BeNode, frontends: readonly string[]): Operation => ({
  kind: 'sql',
  statement: { kind: 'removeFromBlacklist', ...nodeHostAndPort(node), frontends },
});

/**
 * Returns the step that removes a run's blacklist entries. A load that began without the BE leaves that BE's replicas
 * outdated, so the step waits for these loads: only then do the tablets show whether the next BE may stop.
 * @param unreadFrontends FEs that may still have an entry, and that the run cannot ask
 */
function readmitStep(
  node: BeNode,
  frontends: readonly string[],
  unreadFrontends: readonly string[] = [],
): Step {
  const removal = frontends.length === 0 ? [] : [removeFromBlacklists(node, frontends)];
  const operations = [
    ...removal,
    AWAIT_LOADS_AFTER_RETURN,
    recordBlacklisting(node, unreadFrontends),
  ];
  return nodeStep(node, 'readmit', 'it was taken out for a stop', operations);
}

const readmitWave = (steps: readonly Step[]): PlannerDecision | null =>
  runStepsDecisionOrNull(`take ${backendsNounOf(steps)} off the blacklist`, steps);

/**
 * Returns the steps that take BEs off the blacklists again after `steps` have put them there; null if there are none.
 */
export function unblacklistWaveAfterSteps(
  steps: readonly Step[],
  nodes: readonly BeNode[],
): PlannerDecision | null {
  const frontendsByNodeKey = new Map<string, readonly string[]>();
  for (const operation of steps.flatMap(step => step.operations)) {
    if (!writesRecord(operation, 'blacklisted')) continue;
    frontendsByNodeKey.set(nodeKey(operation.host, operation.service), operation.value);
  }

  const readmitSteps = nodes.flatMap(node => {
    const frontends = frontendsByNodeKey.get(node.key);
    return frontends === undefined ? [] : readmitStep(node, frontends.toSorted());
  });
  return readmitWave(readmitSteps);
}

/** Takes BEs that work again off the blacklists, if this run or a killed one put them there. */
export const unblacklistHealthyBackendsRule = (view: ClusterView): PlannerDecision | null =>
  readmitBackends(view, isServing);

/** After a failure, takes BEs off the blacklists at once: a BE that Docker starts later must not stay on them. */
export const unblacklistAfterFailureRule = (view: ClusterView): PlannerDecision | null =>
  readmitBackends(view, () => true);

function readmitBackends(
  view: ClusterView,
  isDue: (node: BeNode) => boolean,
): PlannerDecision | null {
  if (view.rows === null) return null;

  const steps = allBackends(view).flatMap(node => {
    const frontendsOnRecord = frontendsAskedToBlacklist(node);
    if (frontendsOnRecord.length === 0 || !isSelectedAndReachable(node) || !isDue(node)) return [];

    const frontendsWithOurEntry = blacklistEntriesForBackend(view.world, node)
      .filter(({ addedBy }) => addedBy === 'run')
      .map(({ frontendAddress }) => frontendAddress);
    const unreadFrontends = frontendsWithOurEntry.filter(
      address => blacklistOfFrontend(view.world, address) === null,
    );
    const readFrontends = frontendsWithOurEntry.filter(
      address => !unreadFrontends.includes(address),
    );

    const isNoFrontendRead = unreadFrontends.length === frontendsOnRecord.length;
    return isNoFrontendRead ? [] : [readmitStep(node, readFrontends.toSorted(), unreadFrontends)];
  });
  return readmitWave(steps);
}
