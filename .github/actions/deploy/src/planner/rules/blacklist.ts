import { mapKnown } from '#compiler/contract/known-or-unknown.ts';
import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import { blacklistEntriesForBackend, blacklistOfFrontend, frontendsAskedToBlacklist } from '../world/blacklists.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterView,
  isComputeNode,
  isSelectedAndReachable,
} from '../world/cluster-view.ts';
import { isServing } from '../world/node-state.ts';
import { type Operation, runsReleaseAtLeast } from '../world/operation.ts';
import { backendsNounOf, nodeHostAndPort } from '../world/placement.ts';
import { tablesWithAtMostReplicas } from '../world/replica-map.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { nodeKey } from '../world/world.ts';
import { runStepsDecisionOrNull } from './rule.ts';
import { nodeStep } from './step-builders.ts';

/*
 * Writes fail if their BE stops, and an FE keeps choosing a BE until the leader has missed its heartbeats. So before a
 * planned stop, each FE blacklists the BE, and the run waits for the running loads. The BE is readmitted when it works
 * again. With `shared_data`, the blacklist keeps only queries away.
 */

/** Returns why the BE must stop without being blacklisted first, as one clause; null if no reason is known. */
export function whyCannotBlacklist(v: ClusterView, node: BeNode): string | null {
  const { lacks_blacklist_privilege, table_replication } = v.world;
  if (lacks_blacklist_privilege === true) return `\`GRANT BLACKLIST ON SYSTEM TO USER '${v.desired.user}'\` is missing`;
  if (isComputeNode(node)) {
    const isOld = allFrontends(v).some(
      fe => isServing(fe) && !runsReleaseAtLeast(fe, FIRST_RELEASE_BY_FEATURE.computeNodeBlacklist),
    );
    return isOld
      ? `StarRocks before ${FIRST_RELEASE_BY_FEATURE.computeNodeBlacklist} has no blacklist for compute nodes`
      : null;
  }
  // Tables with one or two replicas need this BE. Blacklisting it would make them fail for longer than the restart
  // takes; if the run is killed, until the next run.
  const tables = mapKnown(table_replication, all => tablesWithAtMostReplicas(all, 2));
  if (!tables.known) return `it is unknown whether each table has three replicas (${tables.reason})`;
  return tables.value.length === 0
    ? null
    : `tables have fewer than three replicas (${abbreviateList(tables.value, 3)})`;
}

/** Returns the FEs that should blacklist the BE before it stops, except those where a person has done so already. */
function frontendsThatShouldBlacklist(v: ClusterView, node: BeNode): readonly string[] {
  const { world } = v;
  if (world.blacklists_by_fe === undefined || !isServing(node) || whyCannotBlacklist(v, node) !== null) return [];
  const theirs = blacklistEntriesForBackend(world, node).filter(({ addedBy }) => addedBy === 'person');
  return allFrontends(v)
    .map(({ host }) => host.address)
    .filter(
      address =>
        blacklistOfFrontend(world, address) !== null &&
        theirs.every(({ frontendAddress }) => frontendAddress !== address),
    );
}

/** Returns the operations that take the BE out of queries and writes; [] if it is not up, or cannot be blacklisted. */
export function blacklistOperations(v: ClusterView, node: BeNode): readonly Operation[] {
  const frontends = frontendsThatShouldBlacklist(v, node);
  if (frontends.length === 0) return [];
  return [
    recordBlacklisting(node, [...new Set([...frontendsAskedToBlacklist(node), ...frontends])]),
    { kind: 'sql', statement: { kind: 'addToBlacklist', ...nodeHostAndPort(node), frontends } },
    AWAIT_LOADS,
  ];
}

/** Returns the step `stop`, preceded by the operations that blacklist the BE. */
export const prependBlacklistOperations = (v: ClusterView, node: BeNode, stop: Step): Step => ({
  ...stop,
  operations: [...blacklistOperations(v, node), ...stop.operations],
});

/** Surrounds the stop of a node that leaves. Its entries go before its row does, because only the row has its id. */
export function whileBlacklisted(v: ClusterView, node: BeNode, stop: readonly Operation[]): readonly Operation[] {
  const frontends = node.machine === null ? [] : frontendsThatShouldBlacklist(v, node);
  if (frontends.length === 0) return stop;

  const removal: Operation = {
    kind: 'sql',
    statement: { kind: 'removeFromBlacklist', ...nodeHostAndPort(node), frontends },
  };
  return [...blacklistOperations(v, node), ...stop, removal, recordBlacklisting(node, [])];
}

const AWAIT_LOADS: Operation = { kind: 'sql', statement: { kind: 'awaitLoads' } };

const recordBlacklisting = ({ host, service }: BeNode, frontends: readonly string[]): Operation => ({
  kind: 'writeBlacklisted',
  host: host.address,
  service: service.name,
  frontends,
});

/**
 * Returns the step that removes a run's blacklist entries. A load that began without the BE leaves that BE's replicas
 * outdated, so the step waits for these loads: only then do the tablets show whether the next BE may stop.
 * @param unread FEs that may still have an entry, and that the run cannot ask
 */
function readmitStep(node: BeNode, frontends: readonly string[], unread: readonly string[] = []): Step {
  const removal: Operation = {
    kind: 'sql',
    statement: { kind: 'removeFromBlacklist', ...nodeHostAndPort(node), frontends },
  };
  const operations = [...(frontends.length === 0 ? [] : [removal]), AWAIT_LOADS, recordBlacklisting(node, unread)];
  return nodeStep(node, 'readmit', 'it was taken out for a stop', operations);
}

const readmitWave = (steps: readonly Step[]): PlannerDecision | null =>
  runStepsDecisionOrNull(`take ${backendsNounOf(steps)} off the blacklist`, steps);

/**
 * Returns the steps that take BEs off the blacklists again after `steps` have put them there; null if there are none.
 */
export function unblacklistWaveAfterSteps(steps: readonly Step[], nodes: readonly BeNode[]): PlannerDecision | null {
  const noted = new Map(
    steps
      .flatMap(({ operations }) => operations)
      .flatMap(one =>
        one.kind === 'writeBlacklisted' ? [[nodeKey(one.host, one.service), one.frontends] as const] : [],
      ),
  );
  return readmitWave(
    nodes.flatMap(node => {
      const frontends = noted.get(node.key);
      return frontends === undefined ? [] : readmitStep(node, frontends.toSorted());
    }),
  );
}

/** Takes BEs that work again off the blacklists, if this run or a killed one put them there. */
export const unblacklistHealthyBackendsRule = (v: ClusterView): PlannerDecision | null => readmit(v, isServing);

/** After a failure, takes BEs off the blacklists at once: a BE that Docker starts later must not stay on them. */
export const unblacklistAfterFailureRule = (v: ClusterView): PlannerDecision | null => readmit(v, () => true);

function readmit(v: ClusterView, isDue: (node: BeNode) => boolean): PlannerDecision | null {
  if (v.rows === null) return null;
  const steps = allBackends(v).flatMap(node => {
    const noted = frontendsAskedToBlacklist(node);
    if (noted.length === 0 || !isSelectedAndReachable(node) || !isDue(node)) return [];
    const ours = blacklistEntriesForBackend(v.world, node).flatMap(({ frontendAddress, addedBy }) =>
      addedBy === 'run' ? frontendAddress : [],
    );
    const unread = ours.filter(frontend => blacklistOfFrontend(v.world, frontend) === null);
    const read = ours.filter(frontend => !unread.includes(frontend));
    return unread.length === noted.length ? [] : [readmitStep(node, read.toSorted(), unread)];
  });
  return readmitWave(steps);
}
