import { createHash } from 'node:crypto';
import { now } from '../process/clock.ts';
import { scaled } from '../process/pace.ts';
import { isAtLeast } from '../process/release.ts';
import type { ClusterState } from './cluster-state.ts';
import { definedTables } from './replicas.ts';
import type { Table } from './rows.ts';
import type { SnapshotTable } from './snapshot-files.ts';

interface Place {
  readonly database: string;
  readonly table: string;
}

const rowsOf = ({ databases }: ClusterState, { database, table }: Place): readonly unknown[] =>
  databases?.[database]?.[table]?.rows ?? [];

/** A table has one partition, and each load makes a new version. The tables that a stand-in begins with have an id by their name. */
export const partitionOf = (state: ClusterState, of: Place): SnapshotTable['partition'] => ({
  name: of.table,
  id:
    state.databases?.[of.database]?.[of.table]?.partition_id ??
    100_000 + 10 * createHash('md5').update(`${of.database}.${of.table}`).digest().readUIntBE(0, 3),
  version: rowsOf(state, of).length + 1,
});

/** Rows of information_schema.partitions_meta. DATA_SIZE counts all replicas, and has a unit before 4.1. */
export const partitionRows = (state: ClusterState, database: string, release = '4.1.0'): Table => ({
  columns: 'TABLE_NAME PARTITION_NAME PARTITION_ID VISIBLE_VERSION DATA_SIZE REPLICATION_NUM IS_TEMP'.split(' '),
  rows: definedTables(state)
    .filter(one => one.database === database)
    .map(one => {
      const { name, id, version } = partitionOf(state, one);
      const size = `${8 * one.replicas * rowsOf(state, one).length}${isAtLeast(release, '4.1.0') ? '' : 'B'}`;
      return [one.table, name, id, version, size, one.replicas, 0].map(String);
    }),
});

/** How often an FE renews its numbers of rows (TabletStatMgr.java). */
const renewMs = scaled(300_000);

/**
 * Returns what an FE answers to COUNT(*) from its stored numbers, which are 0 for a table that has just come back; null if
 * these numbers are right.
 */
export function storedCounts(
  { restores = [] }: ClusterState,
  parts: readonly (Place & { readonly part: string })[],
): Table | null {
  const recent = restores.filter(({ state, finished }) => state === 'FINISHED' && now() - (finished ?? 0) < renewMs);
  const isNew = ({ database, table }: Place): boolean =>
    recent.some(one => one.database === database && one.made.includes(table));
  return parts.every(isNew) ? { columns: ['part', 'found'], rows: parts.map(({ part }) => [part, '0']) } : null;
}
