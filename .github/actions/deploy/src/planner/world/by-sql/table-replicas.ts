/** Gives the existing tables the replicas that cluster.yaml has begun to ask for. */
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { backendDataBytes } from '../byte-sizes.ts';
import { type BeNode, type ClusterView, isComputeNode } from '../cluster-view.ts';
import { isServing } from '../nodes/node-state.ts';
import { dataPathsOf } from '../nodes/placement.ts';
import { tablesToRaise } from '../replicas/replica-counts.ts';
import { qualifiedTableName, type TableReplication } from '../replicas/replica-map.ts';
import { quorumOfTable, replicasForWrite, UNSEEN_WRITE_RULES } from '../replicas/write-rules.ts';
import type { World } from '../world.ts';
import type { SqlConfigReconciler } from './reconciler-types.ts';

export interface RaiseReplicasStatement {
  readonly kind: 'raiseReplicas';
  readonly tables: readonly TableReplication[];
  readonly replicas: number;
  /** Names the tables whose loads the raise would fail. Each is skipped if it has got rows since the plan. */
  readonly only_if_empty: readonly string[];
}

/** The copies leave this much of each disk free, which is more than StarRocks needs to take loads and to keep an FE up. */
const RESERVE = { share: 0.1, bytes: 10 * 2 ** 30 };

/** Returns the bytes of tablets that the BEs of one machine can hold: those that they have, and the room beside them. */
function capacityOf(backends: readonly BeNode[]): number {
  const disks = backends.flatMap(
    node => node.machine?.disks.filter(({ path }) => dataPathsOf(node).includes(path)) ?? [],
  );
  // Several folders may be on one disk, which counts once.
  const distinctDisks = [...new Map(disks.map(disk => [disk.mount_point ?? '/', disk])).values()];

  const room = distinctDisks.map(({ free_bytes, total_bytes }) =>
    Math.max(0, free_bytes - Math.max(RESERVE.bytes, RESERVE.share * total_bytes)),
  );
  return sum(room) + storedBytes(backends);
}

const sum = (numbers: readonly number[]): number =>
  numbers.reduce((total, number) => total + number, 0);

const storedBytes = (backends: readonly BeNode[]): number =>
  sum(backends.map(({ row }) => (row === null ? 0 : (backendDataBytes(row) ?? 0))));

/** Why a deploy does not raise a table. StarRocks raises no materialized view, and a colocated table only outside its group. */
export type RaiseObstacle = 'view' | 'colocated' | 'machines' | 'outage' | 'room';

/** A write needs its quorum of the new count at once, so loads may fail until the copies are there. */
function needsConsent(
  { desired, world }: Pick<ClusterView, 'desired' | 'world'>,
  table: TableReplication,
): boolean {
  const rules = world.write_rules ?? UNSEEN_WRITE_RULES;
  const quorum = quorumOfTable(rules, qualifiedTableName(table));
  const keepsWriteQuorum =
    rules.are_quorums_unread !== true &&
    replicasForWrite(quorum, desired.default_replication_num) <= table.fewest_replicas;
  return !desired.allow_outage && !keepsWriteQuorum;
}

/** Returns each table that lacks replicas, the smallest first, with its obstacle; null if a statement can raise it now. */
export function obstaclesToRaise({
  desired,
  world,
  backends,
  request,
}: ClusterView): (readonly [TableReplication, RaiseObstacle | null])[] {
  const coversCluster = request.hosts === null && request.service === null;
  if (world.replica_raise === undefined || !coversCluster || !world.table_replication.known)
    return [];

  const replicas = desired.default_replication_num;
  const serving = backends.filter(node => !isComputeNode(node) && isServing(node));
  const machines = [...Map.groupBy(serving, ({ host }) => host.address).values()];

  // StarRocks spreads the tablets evenly, so the smallest machine decides.
  let roomLeft = Math.max(
    0,
    Math.min(...machines.map(capacityOf)) * machines.length - storedBytes(serving),
  );

  const obstacleOf = (table: TableReplication): RaiseObstacle | null => {
    const { kind, colocation_group, is_empty, bytes = 0, fewest_replicas, most_replicas } = table;
    if (kind === 'view') return 'view';
    if (colocation_group !== null) return 'colocated';
    if (machines.length < replicas) return 'machines';
    if (is_empty !== true && needsConsent({ desired, world }, table)) return 'outage';

    roomLeft -= bytes * (Math.max(replicas, most_replicas) - fewest_replicas);
    return roomLeft >= 0 ? null : 'room';
  };

  return (tablesToRaise(desired, world) ?? [])
    .toSorted((a, b) => (a.bytes ?? 0) - (b.bytes ?? 0))
    .map(table => [table, obstacleOf(table)]);
}

function withRaisedTables(
  world: World,
  { tables, replicas }: RaiseReplicasStatement,
): World['table_replication'] {
  if (!world.table_replication.known) return world.table_replication;

  const names = new Set(tables.map(qualifiedTableName));
  const value = world.table_replication.value.map(table => {
    const count = Math.max(replicas, table.most_replicas);
    return names.has(qualifiedTableName(table))
      ? { ...table, fewest_replicas: count, most_replicas: count }
      : table;
  });
  return { known: true, value };
}

/** Acts from the deploy that raises the default until no table is left. A table with fewer replicas after that has them on purpose. */
export const tableReplicasReconciler: SqlConfigReconciler<RaiseReplicasStatement> = {
  kind: 'raiseReplicas',
  stepTitle: 'raise the replicas of tables',
  nameInErrors: 'raising the replicas of tables',
  headline: ({ reasonsText }) => `raises the replicas (${reasonsText})`,
  differences(view) {
    if (view.world.replica_raise !== 'due') return [];

    const tables = obstaclesToRaise(view).flatMap(([table, obstacle]) =>
      obstacle === null ? table : [],
    );
    if (tables.length === 0) return [];

    const replicas = view.desired.default_replication_num;
    const names = abbreviateList(tables.map(qualifiedTableName), 3);
    const only_if_empty = tables.filter(table => needsConsent(view, table)).map(qualifiedTableName);
    return [
      {
        waveTitle: tableReplicasReconciler.stepTitle,
        nodeOrHost: null,
        reason: `${plural(replicas, 'replica')} for ${names}`,
        statement: { kind: 'raiseReplicas', tables, replicas, only_if_empty },
      },
    ];
  },
  worldAfter: (world, statement) => ({
    ...world,
    replica_raise: 'sent',
    table_replication: withRaisedTables(world, statement),
  }),
  proofKey: ({ replica_raise = '' }) => replica_raise,
};
