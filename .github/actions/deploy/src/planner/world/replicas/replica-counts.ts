/** Changes of the number of replicas: in cluster.yaml, and in the tables that exist. */

import { quoteCommand } from '#compiler/base/command-text.ts';
import { NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { isTableAccepted } from '#compiler/health/accepted-tables.ts';
import { FEW_REPLICAS } from '#compiler/health/cluster-checks.ts';
import { escapeControlCharacters } from '../../../base/safe-text/visible.ts';
import { newestOpenRuns } from '../runs/succession.ts';
import type { MachineFileReader } from '../settings/live-changes.ts';
import { parseCompiledConf } from '../settings/parse-conf.ts';
import type { World } from '../world.ts';
import { qualifiedTableName, type TableReplication, tableNameForSql } from './replica-map.ts';

/** Returns `default_replication_num` of the FE on this machine; undefined if its env file does not tell. */
export function defaultReplicasOn(address: string, texts: MachineFileReader): number | undefined {
  const value = parseCompiledConf(texts(address, 'starrocks-fe.env') ?? '', {}).get(
    'DEFAULT_REPLICATION_NUM',
  );
  return /^\d+$/.test(value ?? '') ? Number(value) : undefined;
}

export const tablesToRaiseOnRecord = (
  { cluster }: ClusterJson,
  { hosts }: World,
): readonly string[] => newestOpenRuns(cluster, hosts)?.tables_to_raise ?? [];

export const isReplicaRaiseOnRecord = (desired: ClusterJson, world: World): boolean =>
  tablesToRaiseOnRecord(desired, world).length > 0;

type ReplicaRaise = Pick<World, 'replica_raise' | 'tables_left_to_raise'>;

/** Returns the tables that the raise of this run covers, and that lack replicas; null if they are unread. */
export function tablesToRaise(
  desired: ClusterJson,
  { table_replication, tables_left_to_raise }: World,
): TableReplication[] | null {
  if (!table_replication.known) return null;

  const left = tables_left_to_raise && new Set(tables_left_to_raise);
  return tablesBelowDefaultReplicas(desired, table_replication.value).filter(
    table => left?.has(qualifiedTableName(table)) ?? true,
  );
}

/**
 * Returns the raise that a deploy owes; null if there is none. After the deploy that grows the cluster, it covers only
 * the tables that were left: a later table has few replicas on purpose. While the tables are unread, it may be owed.
 */
export function dueReplicaRaise(
  desired: ClusterJson,
  world: World,
  deployedText: MachineFileReader,
): ReplicaRaise | null {
  if (growsToMoreReplicas(desired, world, deployedText)) return { replica_raise: 'due' };
  if (keepsTablesAsTheyAre(desired) || !isReplicaRaiseOnRecord(desired, world)) return null;

  const raise: ReplicaRaise = {
    replica_raise: 'due',
    tables_left_to_raise: tablesToRaiseOnRecord(desired, world),
  };
  return tablesToRaise(desired, { ...world, ...raise })?.length === 0 ? null : raise;
}

const keepsTablesAsTheyAre = ({ shared_data, accept_warnings = [] }: ClusterJson): boolean =>
  shared_data !== undefined || accept_warnings.includes(FEW_REPLICAS.name);

/**
 * Whether an existing cluster grows to more replicas: cluster.yaml asks for more than some FE has given to new tables so
 * far, or than its BEs and any of its tables have.
 * Accepting the warning `few-replicas` keeps the tables as they are.
 * While the tables are unread, this says whether it may grow.
 */
export function growsToMoreReplicas(
  desired: ClusterJson,
  world: World,
  deployedText: MachineFileReader,
): boolean {
  const { default_replication_num: replicas } = desired;
  const { cluster, table_replication } = world;
  if (keepsTablesAsTheyAre(desired)) return false;
  if (
    desired.hosts.some(
      ({ address }) => (defaultReplicasOn(address, deployedText) ?? Number.NaN) < replicas,
    )
  )
    return true;

  // The FEs may have got the new default in a run that could not add the BEs.
  const rows = cluster.known
    ? cluster.value.backends.filter(row => row.is_compute_node !== true)
    : [];
  const machineCount = new Set(rows.map(({ host }) => host)).size;
  const declaredCount = desired.hosts.filter(({ be }) =>
    be.some(({ index }) => index !== 'cn'),
  ).length;
  if (machineCount === 0 || machineCount >= replicas || declaredCount < replicas) return false;
  if (!table_replication.known) return table_replication === NOT_READ;

  // A table with more replicas shows that the cluster has only lost a BE.
  const tables = table_replication.value;
  return tables.length > 0 && tables.every(({ most_replicas }) => most_replicas <= machineCount);
}

/**
 * Returns the tables that have a partition with fewer replicas than cluster.yaml gives to new tables. A cluster on object
 * storage needs no replicas.
 */
export const allTablesBelowDefault = (
  { shared_data, default_replication_num }: ClusterJson,
  tables: readonly TableReplication[],
): TableReplication[] =>
  shared_data === undefined
    ? tables.filter(({ fewest_replicas }) => fewest_replicas < default_replication_num)
    : [];

/** The same without the tables that `accept_warnings` names: these have few replicas on purpose. */
export const tablesBelowDefaultReplicas = (
  desired: ClusterJson,
  tables: readonly TableReplication[],
): TableReplication[] =>
  allTablesBelowDefault(desired, tables).filter(
    table => !isTableAccepted(desired.accept_warnings ?? [], table),
  );

/** Returns the lines of a script that raises these tables. A table is raised to its highest count, if that is higher. */
export const statementsToRaiseReplicas = (
  tables: readonly TableReplication[],
  replicas: number,
): string[] =>
  replicaScript(tables, ({ most_replicas }) => Math.max(replicas, most_replicas), [
    `-- Wait until ${quoteCommand('status')} no longer reports missing-replicas. Then colocate the tables again:`,
  ]);

/** Returns the lines of a script that gives all partitions of these tables this many replicas. */
export const statementsToLowerReplicas = (
  tables: readonly TableReplication[],
  replicas: number,
): string[] => replicaScript(tables, () => replicas, []);

type ReplicasOfTable = (table: TableReplication) => number;

/**
 * StarRocks changes the replicas of no colocated table, and a group keeps its count while it has any table. So all
 * tables leave their groups first. A table can join again only when its tablets have all their replicas
 * (ColocateTableIndex.modifyTableColocate).
 */
function replicaScript(
  tables: readonly TableReplication[],
  replicasOf: ReplicasOfTable,
  waitLines: readonly string[],
): string[] {
  const colocated = tables.filter(({ colocation_group }) => colocation_group !== null);
  const groups = [
    ...Map.groupBy(colocated, ({ colocation_group }) => colocation_group?.name).values(),
  ];

  return [
    ...colocated.map(table => colocateStatement(table, '')),
    ...tables.flatMap(table => replicaCountStatements(table, replicasOf(table))),
    ...(groups.length === 0 ? [] : waitLines),
    ...groups.flatMap(members => regroupStatements(members, replicasOf(members[0]))),
  ];
}

/** Returns the statements that set the table's replica count, also for its future partitions. */
export function replicaCountStatements(table: TableReplication, replicas: number): string[] {
  const setClause = (property: string): string => `SET ("${property}" = "${replicas}");`;
  if (table.kind === 'view')
    return [
      comment(
        `Drop the materialized view ${tableNameForSql(table)}, and create it again with "replication_num" = "${replicas}".`,
      ),
    ];

  return [
    `ALTER TABLE ${tableNameForSql(table)} MODIFY PARTITION (*) ${setClause('replication_num')}`,
    ...(table.kind === 'partitioned'
      ? [`ALTER TABLE ${tableNameForSql(table)} ${setClause('default.replication_num')}`]
      : []),
  ];
}

function regroupStatements(
  members: readonly [TableReplication, ...TableReplication[]],
  replicas: number,
): string[] {
  const { name = '', table_count = 0 } = members[0].colocation_group ?? {};
  if (members.length >= table_count) return members.map(table => colocateStatement(table, name));

  return [
    comment(
      `Other tables, such as dropped or empty ones, keep the group ${name} as it is. These get a new group.`,
    ),
    ...members.map(table => colocateStatement(table, `${name}_${replicas}`)),
  ];
}

const colocateStatement = (table: TableReplication, group: string): string =>
  `ALTER TABLE ${tableNameForSql(table)} SET ("colocate_with" = "${group.replace(/["\\]/g, '\\$&')}");`;

/** A line break in a name would end the comment. */
const comment = (text: string): string => `-- ${escapeControlCharacters(text)}`;
