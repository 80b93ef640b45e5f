import { sqlName } from '../../../base/sql-name.ts';
import type {
  LaggingPartition,
  MetadataGap,
  UnknownTablets,
} from '../../../planner/world/recovery/recovery-types.ts';
import { qualifiedTableName } from '../../../planner/world/replicas/replica-map.ts';
import { readIdCounters } from '../recovery/id-counters.ts';
import {
  type ListedDataTable,
  parseTablePartitions,
  sanitizeNumericId,
} from '../replicas/replicas.ts';
import type { SqlConnection } from '../session/client.ts';
import { type SqlRow, SqlRowReader } from '../session/rows.ts';
import { emptyRowsOnNotFoundError } from '../session/sql-failure.ts';
import {
  isTableOfUser,
  type LeaderConnections,
  listDataTables,
  queryEachTable,
} from './each-table.ts';

/*
 * Compares recovered metadata with the BEs. An FE takes the version of each replica from the reports of the BEs, but
 * keeps its own for the partition. SHOW PROC shows both, also of tables on which the user has no right.
 */

/** So many unknown tablets are looked up on the BEs, with one query each. The rest is only counted. */
const MOST_DESCRIBED_TABLETS = 500;

const showProc = (sql: SqlConnection, path: string): Promise<SqlRow[]> =>
  sql.query(`SHOW PROC '/dbs/${path}'`).catch(emptyRowsOnNotFoundError);

/** The BEs that have reported to the recovered FE, and the tablets in the storage folders of those that SSH reaches. */
export interface BackendHoldings {
  readonly reportingBackendIds: ReadonlySet<string>;
  readonly storedTabletIds: ReadonlySet<string>;
}

/** @throws DeployError if any statement fails, because a part of the gap must not pass for all of it */
export async function readMetadataGap(
  leader: LeaderConnections,
  holdings: BackendHoldings,
): Promise<MetadataGap> {
  const tables = await listDataTables(leader.sql);
  // These come first: a write that is published in the meantime must not count as missed.
  const committedVersions = await readCommittedVersions(leader.sql);

  const sweep: GapSweep = {
    holdings,
    committedVersions,
    unlistedTabletIds: new Set(holdings.storedTabletIds),
    withoutReplica: new Set(),
    withHiddenRows: new Set(),
  };
  const lagging = await queryEachTable(leader, tables, (sql, table) =>
    readLaggingPartitions(sql, table, sweep),
  );
  const { unlistedTabletIds, withoutReplica, withHiddenRows } = sweep;

  const partitions = lagging.flat().sort((a, b) => Number(a.id) - Number(b.id));
  const showsAllRows = partitions.every(({ state }) => state === 'torn');
  return {
    partitions,
    tables_without_replica: [...withoutReplica].sort(),
    tables_with_hidden_rows: [...withHiddenRows].sort(),
    ...(await readIdCounters(leader, showsAllRows ? tables : [], withHiddenRows)),
    unknown_tablets: await describeUnknownTablets(
      leader.sql,
      [...unlistedTabletIds].sort(),
      tables,
    ),
  };
}

/** The inputs of the visit to all tables, and the sets that each table adds to or takes from. */
interface GapSweep {
  readonly holdings: BackendHoldings;
  readonly committedVersions: ReadonlyMap<string, number>;
  /** The stored tablets that no table has listed so far. */
  readonly unlistedTabletIds: Set<string>;
  readonly withoutReplica: Set<string>;
  readonly withHiddenRows: Set<string>;
}

/** Returns the partitions of one table of which the BEs have a newer version than the FE, and updates `sweep`. */
async function readLaggingPartitions(
  sql: SqlConnection,
  listed: ListedDataTable,
  sweep: GapSweep,
): Promise<LaggingPartition[]> {
  const { database, table, procPath } = listed;
  const name = qualifiedTableName(listed);
  const lagging: LaggingPartition[] = [];

  for (const folder of [`${procPath}/partitions`, `${procPath}/temp_partitions`]) {
    const rows = await showProc(sql, folder);
    if (isTableOfUser(listed) && rows.some(hidesItsRows)) sweep.withHiddenRows.add(name);

    for (const { id, visibleVersion: fe_version } of parseTablePartitions(rows)) {
      const tablets = await readTabletVersions(sql, `${folder}/${id}`, sweep.holdings);
      for (const tabletId of tablets.keys()) sweep.unlistedTabletIds.delete(tabletId);
      if (isTableOfUser(listed) && [...tablets.values()].includes(NO_REPLICA))
        sweep.withoutReplica.add(name);

      const versions = [...new Set(tablets.values())].filter(version => version > 0);
      const be_version = Math.max(0, ...versions);
      const committedVersion = sweep.committedVersions.get(id) ?? 0;
      if (be_version <= Math.max(fe_version, committedVersion)) continue;

      const stateOnBes = versions.length > 1 ? 'torn' : 'whole';
      const state = committedVersion > fe_version ? 'publishing' : stateOnBes;
      lagging.push({ database, table, id, fe_version, be_version, state });
    }
  }

  return lagging;
}

/** Releases without the column DataVersion do not have this fault. */
const hidesItsRows = (partition: SqlRow): boolean =>
  partition['DataVersion'] === '1' && partition['VisibleVersion'] !== '1';

const NO_REPLICA = -1;

/** Returns the highest version that a reporting BE has of each tablet of a partition, or else `NO_REPLICA`. */
async function readTabletVersions(
  sql: SqlConnection,
  partitionPath: string,
  { reportingBackendIds }: BackendHoldings,
): Promise<Map<string, number>> {
  const versions = new Map<string, number>();
  for (const { IndexId: index = '', State: state } of await showProc(sql, partitionPath)) {
    // A schema change is still building such an index.
    if (state === 'SHADOW') continue;

    for (const row of await showProc(sql, `${partitionPath}/${sanitizeNumericId(index)}`)) {
      const columns = new SqlRowReader("SHOW PROC '/dbs/…/partitions/…'", row);
      // The FE keeps the last replica of a tablet on a lost disk, and marks it as bad.
      const isThere = reportingBackendIds.has(columns.text('BackendId')) && row['IsBad'] !== 'true';
      const tablet = columns.text('TabletId');
      const version = isThere ? columns.number('Version') : NO_REPLICA;
      versions.set(tablet, Math.max(version, versions.get(tablet) ?? NO_REPLICA));
    }
  }
  return versions;
}

/** Returns, by partition, the highest version of the writes that the FE has committed and not yet published. */
async function readCommittedVersions(sql: SqlConnection): Promise<Map<string, number>> {
  const list = (path: string) => sql.query(`SHOW PROC '/transactions/${path}'`);
  const versions = new Map<string, number>();

  for (const { DbId: database = '' } of await sql.query("SHOW PROC '/transactions'")) {
    const running = `${sanitizeNumericId(database)}/running`;
    const transactions = await list(running).catch(emptyRowsOnNotFoundError);
    for (const { TransactionId: id = '', TransactionStatus: status } of transactions) {
      if (status !== 'COMMITTED') continue;

      const transaction = `${running}/${sanitizeNumericId(id)}`;
      for (const { TableId: table = '' } of await list(transaction)) {
        for (const row of await list(`${transaction}/${sanitizeNumericId(table)}`)) {
          const columns = new SqlRowReader("SHOW PROC '/transactions/…'", row);
          const partition = columns.text('PartitionId');
          versions.set(
            partition,
            Math.max(columns.number('CommittedVersion'), versions.get(partition) ?? 0),
          );
        }
      }
    }
  }
  return versions;
}

/** Without the id, a BE lists only tablets of tables that the FE knows (TabletManager::get_tablets_basic_infos). */
export const storedTabletStatement = (id: string): string =>
  `SELECT TABLE_ID, NUM_ROW, STATE FROM information_schema.be_tablets WHERE TABLET_ID = ${sanitizeNumericId(id)}`;

async function describeUnknownTablets(
  sql: SqlConnection,
  ids: readonly string[],
  tables: readonly ListedDataTable[],
): Promise<UnknownTablets[]> {
  const namesById = new Map(
    tables.map(({ procPath, database, table }) => [procPath.split('/')[1], `${database}.${table}`]),
  );
  const unknown: { id: string; owner: string; rows: number | null }[] = [];

  for (const id of ids) {
    // The FE also knows tablets that no table lists, such as those in its recycle bin.
    const [place = {}] = await sql.query(`SHOW TABLET ${sanitizeNumericId(id)}`);
    if (new SqlRowReader('SHOW TABLET', place).number('IndexId') !== -1) continue;

    const replicas =
      unknown.length < MOST_DESCRIBED_TABLETS ? await sql.query(storedTabletStatement(id)) : [];
    // The folder of a dropped tablet stays for some minutes.
    if (replicas.length > 0 && replicas.every(row => row['STATE'] === 'SHUTDOWN')) continue;

    const tableId = replicas[0]?.['TABLE_ID'];
    if (tableId === undefined) {
      unknown.push({ id, owner: 'unknown tables', rows: null });
    } else {
      const owner = namesById.get(tableId) ?? `the unknown table ${tableId}`;
      unknown.push({ id, owner, rows: Math.max(...replicas.map(row => Number(row['NUM_ROW']))) });
    }
  }

  return [...Map.groupBy(unknown, tablet => tablet.owner)].map(([owner, tablets]) => ({
    owner,
    tablet_ids: tablets.map(({ id }) => id),
    row_count:
      tablets[0]?.rows === null ? null : tablets.reduce((sum, { rows }) => sum + (rows ?? 0), 0),
  }));
}

/** Returns the statement that sets a partition's visible version. The next load then gets the version after it. */
export const setVersionStatement = (
  {
    database,
    table,
    id,
  }: { readonly database: string; readonly table: string; readonly id: string | number },
  version: number,
): string =>
  `ADMIN SET TABLE ${sqlName(database, table)} PARTITION (${sanitizeNumericId(String(id))}) VERSION TO ${version}`;
