import { NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { isBlacklistUseless } from '../rules/restarts/blacklist.ts';
import { pendingCanaryChanges } from '../world/canary/canary.ts';
import { type ClusterView, isComputeNode } from '../world/cluster-view.ts';
import { type TableReplication, tablesWithAtMostReplicas } from '../world/replicas/replica-map.ts';
import { spreadingProperty, unspreadTableAdvice } from '../world/replicas/unspread-tables.ts';
import {
  tablesWithUnseenQuorum,
  tablesWritingEveryReplica,
} from '../world/replicas/write-rules.ts';
import type { Step } from '../world/step.ts';

/** Warns of tables that suffer from these steps, or slow them down. */
export function replicaDangers(view: ClusterView, steps: readonly Step[]): string[] {
  const stopsBackends = steps.some(({ gates }) =>
    gates.some(({ kind }) => kind === 'replicas-without'),
  );
  return [
    ...(stopsBackends
      ? [
          ...unreadReplicas(view),
          ...singleReplicas(view),
          ...twoReplicas(view),
          ...failingWrites(view),
          ...unseenQuorums(view),
          ...narrowedWaves(view),
        ]
      : []),
    ...(stopsBackends ? majorityOnCanary(view) : []),
    ...newLabels(view, steps),
    ...loadsDuringCopies(view, steps),
    ...spreadSingleReplicas(view, steps),
  ];
}

const unreadReplicas = ({ world: { replicas } }: ClusterView): string[] =>
  replicas.known || replicas === NOT_READ
    ? []
    : [
        `The state of the replicas is unknown (${replicas.reason}). No BE stops until the leader shows it.`,
      ];

/** No client misses an empty table. */
const tablesWithRows = ({ world: { table_replication } }: ClusterView): TableReplication[] =>
  table_replication.known
    ? table_replication.value.filter(({ is_empty }) => is_empty !== true)
    : [];

function singleReplicas(view: ClusterView): string[] {
  const tables = tablesWithAtMostReplicas(tablesWithRows(view), 1);
  return tables.length === 0
    ? []
    : [
        `A table with one replica is unavailable while its BE is down: ${abbreviateList(tables, 3)}.`,
      ];
}

/** The compiler knows only `default_replication_num`, and a table may have fewer replicas. */
function majorityOnCanary(view: ClusterView): string[] {
  const { desired, world, backends } = view;
  const isStarting = pendingCanaryChanges(view).some(({ kind }) => kind === 'start');
  if (!isStarting || !world.table_replication.known) return [];

  const machines = (desired.canary?.hosts ?? []).filter(address =>
    backends.some(node => node.host.address === address && !isComputeNode(node)),
  );
  const tables = tablesWithAtMostReplicas(world.table_replication.value, 2 * machines.length - 1);
  return tables.length === 0
    ? []
    : [
        `The canary may hold the majority of the replicas of ${abbreviateList(tables, 3)}. If its release fails, loads there fail too.`,
      ];
}

function twoReplicas(view: ClusterView): string[] {
  const pairs = tablesWithRows(view).filter(({ fewest_replicas }) => fewest_replicas === 2);
  const tables = tablesWritingEveryReplica(pairs, view.world.write_rules);
  // Without a blacklist, the plan names these tables as the reason for that.
  return tables.length === 0 || isBlacklistUseless(view)
    ? []
    : [
        `A table with two replicas takes no writes while one of its BEs is down: ${abbreviateList(tables, 3)}.`,
      ];
}

function failingWrites(view: ClusterView): string[] {
  const wideTables = tablesWithRows(view).filter(({ fewest_replicas }) => fewest_replicas > 2);
  const tables = tablesWritingEveryReplica(wideTables, view.world.write_rules);
  return tables.length === 0
    ? []
    : [
        `A table with \`write_quorum\` ALL takes no writes while one of its BEs is down: ${abbreviateList(tables, 3)}.`,
      ];
}

function unseenQuorums({ world: { table_replication, write_rules } }: ClusterView): string[] {
  if (!table_replication.known || write_rules === undefined) return [];

  const tables = tablesWithUnseenQuorum(table_replication.value, write_rules);
  return tables.length === 0
    ? []
    : [
        `StarRocks did not show the \`write_quorum\` of ${abbreviateList(tables, 3)}. With ALL, writes fail while a BE is down.`,
      ];
}

function narrowedWaves(view: ClusterView): string[] {
  const advice = (view.desired.max_unavailable ?? 1) > 1 ? unspreadTableAdvice(view) : [];
  return advice.length === 0
    ? []
    : [['Fewer BEs may stop together than `max_unavailable` allows.', ...advice].join(' ')];
}

const loadsDuringCopies = ({ desired }: ClusterView, steps: readonly Step[]): string[] =>
  desired.allow_outage && steps.some(({ action }) => action === 'replicate')
    ? ['Loads into a raised table fail until StarRocks has copied a majority of its replicas.']
    : [];

/** The line that a cluster of one machine needs is easily left in the file when the cluster grows. */
function spreadSingleReplicas(
  { desired, rows, backends }: ClusterView,
  steps: readonly Step[],
): string[] {
  const storing = backends.filter(node => !isComputeNode(node));
  const oldMachines = new Set(
    storing.flatMap(({ host, row }) => (row === null ? [] : host.address)),
  );
  const addsMachine = steps.some(
    ({ action, host, service }) =>
      action === 'add' &&
      service?.startsWith('starrocks-be') === true &&
      !oldMachines.has(host ?? ''),
  );
  if (
    rows === null ||
    desired.default_replication_num > 1 ||
    oldMachines.size !== 1 ||
    !addsMachine
  )
    return [];

  return [
    'StarRocks spreads the single replicas over all machines, so the loss of any one then loses rows. Raise `default_replication_num`.',
  ];
}

/** A table follows labels only if a BE had one when it was created (PropertyAnalyzer.analyzeLocation). */
function newLabels({ rows, backends }: ClusterView, steps: readonly Step[]): string[] {
  const locations = backends.flatMap(({ host }) => host.location ?? []);
  const hadNone =
    rows !== null && rows.backends.length > 0 && rows.backends.every(row => row.location === '');
  if (!hadNone || locations.length === 0 || steps.every(({ action }) => action !== 'label'))
    return [];

  return [
    `Existing tables ignore the new labels. Spread each with \`ALTER TABLE … SET ${spreadingProperty(locations)}\`. Colocated tables cannot be spread.`,
  ];
}
