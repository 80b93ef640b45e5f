import { createHash } from 'node:crypto';
import { now, timeIn } from '../process/clock.ts';
import { scaled } from '../process/pace.ts';
import { isAtLeast } from '../process/release.ts';
import type { ClusterState } from './cluster-state.ts';
import { dataBytesOf, definedTables } from './replicas.ts';
import type { Table } from './rows.ts';
import { analyzing } from './sql-error.ts';
import type { Partition } from './written-tables.ts';

interface Place {
  readonly database: string;
  readonly table: string;
}

/** The tables that a stand-in begins with are empty, and their partitions have ids by their names. */
export const partitionOf = (state: ClusterState, of: Place): Partition =>
  state.databases?.[of.database]?.[of.table]?.partition ?? {
    id:
      100_000 +
      10 * createHash('md5').update(`${of.database}.${of.table}`).digest().readUIntBE(0, 3),
    version: 1,
    time: Date.UTC(2026, 0),
  };

/** Rows of information_schema.partitions_meta. DATA_SIZE counts all replicas, and has a unit before 4.1. */
export function partitionRows(
  state: ClusterState,
  { database, columns }: { readonly database: string; readonly columns: readonly string[] },
  { release, zone }: { readonly release: string; readonly zone: string },
): Table {
  const rows = definedTables(state)
    .filter(one => one.database === database)
    .map(one => {
      const { id, version, time } = partitionOf(state, one);
      const values: Readonly<Record<string, string | number>> = {
        TABLE_NAME: one.table,
        PARTITION_NAME: one.table,
        PARTITION_ID: id,
        VISIBLE_VERSION: version,
        VISIBLE_VERSION_TIME: timeIn(zone, time),
        NEXT_VERSION: version + 1,
        DATA_SIZE: `${dataBytesOf(state, one)}${isAtLeast(release, '4.1.0') ? '' : 'B'}`,
        REPLICATION_NUM: one.replicas,
        IS_TEMP: 0,
      };
      return columns.map(column => {
        if (values[column] === undefined) throw analyzing(`Column '${column}' cannot be resolved`);
        return String(values[column]);
      });
    });
  return { columns, rows };
}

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
  const recent = restores.filter(
    ({ state, finished }) => state === 'FINISHED' && now() - (finished ?? 0) < renewMs,
  );
  const isNew = ({ database, table }: Place): boolean =>
    recent.some(one => one.database === database && one.made.includes(table));
  return parts.every(isNew)
    ? { columns: ['part', 'found'], rows: parts.map(({ part }) => [part, '0']) }
    : null;
}
