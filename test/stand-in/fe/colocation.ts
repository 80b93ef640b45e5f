import type { ClusterState } from './cluster-state.ts';
import { databasesOf, FIRST_DATABASE } from './replicas.ts';
import type { Table } from './rows.ts';
import { SqlError } from './sql-error.ts';
import type { WrittenTable } from './written-tables.ts';

const membersOf = (
  state: ClusterState,
  database: string,
  group: string,
): [string, WrittenTable][] =>
  Object.entries(state.databases?.[database] ?? {}).filter(
    ([, one]) => one.properties?.['colocate_with'] === group,
  );

/** Rows of SHOW PROC '/colocation_group' (ColocateTableIndex.getInfos). */
export function colocationRows(state: ClusterState): Table {
  const rows = Object.entries(state.databases ?? {}).flatMap(([database, tables]) => {
    const databaseId = FIRST_DATABASE + databasesOf(state).indexOf(database);
    const groups = new Set(
      Object.values(tables).flatMap(one => one.properties?.['colocate_with'] || []),
    );
    return [...groups].map(group => {
      const members = membersOf(state, database, group);
      const first = members[0]?.[1];
      const [ids, names] = [
        members.map(([, { id }]) => id).join(', '),
        members.map(([name]) => name).join(', '),
      ];
      return [
        `${databaseId}.${first?.id}`,
        `${databaseId}_${group}`,
        ids,
        names,
        3,
        first?.replicas,
        'bigint(20)',
        true,
      ];
    });
  });
  const columns =
    'GroupId GroupName TableIds TableNames BucketsNum ReplicationNum DistCols IsStable';
  return { columns: columns.split(' '), rows: rows.map(row => row.map(String)) };
}

/** Rows of SHOW PROC '/colocation_group/…'. A group has the id and the BEs of its first table. */
export function bucketRows({ databases = {} }: ClusterState, groupId: number): Table {
  const first = Object.values(databases)
    .flatMap(tables => Object.values(tables))
    .filter(({ id }) => id === groupId);
  return {
    columns: ['BucketIndex', 'BackendIds'],
    rows: first.map(({ backends }) => ['0', backends.join(', ')]),
  };
}

/** Throws SqlError if the table cannot join this group (ColocateTableIndex.modifyTableColocate). */
export function checkJoining(
  state: ClusterState,
  { database, table }: { readonly database: string; readonly table: string },
  group: string,
): void {
  const joining = state.databases?.[database]?.[table];
  if (joining === undefined) return;
  const { backends, replicas } = joining;
  const member = membersOf(state, database, group)[0]?.[1];
  if (member !== undefined && member.replicas !== replicas)
    throw new SqlError(`Colocate tables must have same replication num: ${member.replicas}`);
  if (member === undefined && backends.length > 0 && backends.length < replicas)
    throw new SqlError(
      `Normal replica number of tablet 20001 is: ${backends.length}, which is less than expected: ${replicas}`,
    );
}
