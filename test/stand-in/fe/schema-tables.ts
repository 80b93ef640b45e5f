import type { ClusterState } from './cluster-state.ts';
import { seesTable } from './privileges.ts';
import { definedTables, STATISTICS } from './replicas.ts';
import { size, type Table } from './rows.ts';
import { SqlError } from './sql-error.ts';

/**
 * BEs answer queries, also those of information_schema, and compute nodes do if no BE is alive
 * (FeConstants.BACKEND_NODE_NOT_FOUND_ERROR).
 */
export function needsBackend({ backends }: ClusterState): void {
  if (!backends.some(({ alive }) => alive)) {
    throw new SqlError('Backend node not found. Check if any backend node is down.');
  }
}

/**
 * Rows of information_schema.tables_config that show one or two replicas, of the tables that the user may see. A table
 * whose definition names no count shows the FE's current default, whatever its partitions have.
 */
export function thinTableRows(
  state: ClusterState,
  user: string,
  limit: number,
  byDefault: number,
): Table {
  needsBackend(state);
  const rows = definedTables(state)
    .map(one =>
      state.databases?.[one.database]?.[one.table]?.names_replicas === false
        ? { ...one, replicas: byDefault }
        : one,
    )
    .filter(one => one.replicas < 3 && one.database !== STATISTICS && seesTable(state, user, one))
    .map(({ database, table, replicas }) => [database, table, String(replicas)]);
  return { columns: ['TABLE_SCHEMA', 'TABLE_NAME', 'REPLICAS'], rows: rows.slice(0, limit) };
}

/** The `write_quorum` in information_schema.tables_config of each table that the user may see. */
export function writeQuorumRows(state: ClusterState, user: string): Table {
  needsBackend(state);
  const rows = definedTables(state)
    .filter(one => seesTable(state, user, one))
    .map(({ database, table }) => {
      const quorum = state.databases?.[database]?.[table]?.properties?.['write_quorum'];
      return [database, table, quorum ?? 'MAJORITY'];
    });
  return { columns: ['TABLE_SCHEMA', 'TABLE_NAME', 'QUORUM'], rows };
}

/** The output of a script that lists the tables without the default quorum. No privilege on a table limits a script. */
export function quorumScriptRows(state: ClusterState): Table {
  const entries = definedTables(state).flatMap(({ database, table }) => {
    const quorum = state.databases?.[database]?.[table]?.properties?.['write_quorum'] ?? 'MAJORITY';
    return quorum === 'MAJORITY' ? [] : [[`${database}.${table}`, quorum]];
  });
  return { columns: ['result'], rows: [[JSON.stringify(Object.fromEntries(entries))]] };
}

/** Rows of information_schema.be_configs whose value is not the default. */
export function beSettingRows(state: ClusterState, limit: number): Table {
  needsBackend(state);
  const rows = state.backends
    .filter(({ kind, alive }) => kind === 'backend' && alive)
    .flatMap(be =>
      be.settings.map(({ name, value, default: byDefault }) => [
        String(be.id),
        name,
        value,
        byDefault,
      ]),
    );
  return { columns: ['BE_ID', 'NAME', 'VALUE', 'DEFAULT'], rows: rows.slice(0, limit) };
}

/** An FE stores only the paths of disks. It shows these values until the BE has reported to it. */
const UNREPORTED = { medium: 'HDD', free: 2 ** 40, total: 2 ** 40 } as const;

/** Rows of SHOW PROC '/backends/ID' (BackendProcNode.java). @param asked the process of the FE that answers */
export function diskRows({ backends }: ClusterState, id: string, asked: string): Table {
  const be = backends.find(one => one.kind === 'backend' && String(one.id) === id);
  if (be === undefined) throw new SqlError(`Backend[${id}] does not exist.`);
  const columns =
    'RootPath DataUsedCapacity OtherUsedCapacity AvailCapacity TotalCapacity TotalUsedPct State PathHash StorageMedium TabletNum DataTotalCapacity DataUsedPct';
  const isKnown = be.reported_to === asked;
  const disks = be.disks.map(disk => (isKnown ? disk : { ...disk, ...UNREPORTED }));
  return {
    columns: columns.split(' '),
    rows: disks.map(({ path, medium, free, total }, at) => [
      path,
      '0.000 B',
      size(total - free, ' '),
      size(free, ' '),
      size(total, ' '),
      `${((100 * (total - free)) / total).toFixed(2)} %`,
      'ONLINE',
      String(isKnown ? 1_000_000 + at : 0),
      medium,
      String(isKnown ? Math.floor(be.tablets / be.disks.length) : 0),
      size(free, ' '),
      '0.00 %',
    ]),
  };
}
