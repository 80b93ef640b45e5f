import { sqlName } from '../../../base/sql-name.ts';
import type { BackendRow } from '../../../planner/world/nodes/status-rows.ts';
import type { Database } from '../databases.ts';
import {
  type DataTable,
  type ListedDataTable,
  parseTablePartitions,
  quotedTableName,
  sanitizeNumericId,
  type TablePartition,
} from '../replicas/replicas.ts';
import type { SqlConnection } from '../session/client.ts';
import { type SqlRow, SqlRowReader } from '../session/rows.ts';
import { emptyRowsOnNotFoundError, SqlFailure } from '../session/sql-failure.ts';
import { REPLICAS_PER_STATEMENT } from './each-table.ts';
import type { TabletStatistic } from './statistic.ts';

/** `missing` stands for a replica that the tablet should have and lacks, or whose BE was dropped. */
type ReplicaFlaw = 'bad' | 'error-state' | 'lagging' | 'cloning' | 'missing';

export interface TabletReplica {
  readonly tabletId: string;
  readonly backendId: string;
  /** null if the replica is complete. Its BE may be down. */
  readonly flaw: ReplicaFlaw | null;
  /** How many writes it lacks. */
  readonly versionsBehind: number;
}

export interface TabletWithReplicas {
  readonly wantedReplicas: number;
  readonly replicas: readonly TabletReplica[];
}

/** Facts of the whole cluster that the rows of one table do not show. */
export interface SweepContext {
  readonly registeredBackendIds: ReadonlySet<string>;
  /** By the `procPath` of their table, and then by id: the path under '/dbs' of each tablet in error state. */
  readonly errorStatePaths: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** Chooses the tablets of materialized views that get a statement of their own. */
  readonly mayHaveBadReplica: (tabletId: string) => boolean;
}

/** For a sweep that only asks where replicas are, and looks for no hidden flaw. */
export const plainSweepContext = (backends: readonly Pick<BackendRow, 'id'>[]): SweepContext => ({
  registeredBackendIds: new Set(backends.map(row => row.id)),
  errorStatePaths: new Map(),
  mayHaveBadReplica: () => false,
});

/** Returns the statement that lists the replicas of a table. @param partitions null for all */
export function showReplicaStatusStatement(
  table: DataTable,
  partitions: readonly string[] | null,
): string {
  const clause =
    partitions === null ? '' : ` PARTITION (${partitions.map(name => sqlName(name)).join(', ')})`;
  return `ADMIN SHOW REPLICA STATUS FROM ${quotedTableName(table)}${clause}`;
}

/** Lists the replicas that are bad, lag or are missing, and those on dead and on decommissioned BEs. */
export const showOddReplicasStatement = (
  table: DataTable,
  partitions: readonly string[] | null,
): string => `${showReplicaStatusStatement(table, partitions)} WHERE STATUS != "OK"`;

const isNotFoundError = (error: unknown): boolean =>
  error instanceof SqlFailure && error.kind === 'does-not-exist';

/** Reads the replicas of one table or materialized view, with statements that share no state with other callers. */
export class TableTablets {
  readonly #sql: SqlConnection;
  readonly #table: ListedDataTable;
  readonly #context: SweepContext;
  #partitions: readonly TablePartition[] | null = null;

  constructor(sql: SqlConnection, table: ListedDataTable, context: SweepContext) {
    this.#sql = sql;
    this.#table = table;
    this.#context = context;
  }

  /** Returns [] if the table was dropped. */
  async partitions(): Promise<readonly TablePartition[]> {
    this.#partitions ??= parseTablePartitions(
      await this.#showProc(`${this.#table.procPath}/partitions`),
    );
    return this.#partitions;
  }

  /**
   * Returns the replicas that StarRocks does not call OK: for a healthy table one statement, and no row. Returns null
   * if that would not tell all, so that the caller has to read `all`.
   */
  async oddReplicas(): Promise<TabletReplica[] | null> {
    const table = this.#table;
    if (table.isMaterializedView || this.#context.errorStatePaths.has(table.procPath)) return null;

    const batches =
      table.replicaCount <= REPLICAS_PER_STATEMENT
        ? [{ names: null }]
        : await this.#partitionBatches();
    const replicas: TabletReplica[] = [];
    try {
      for (const { names } of batches)
        for (const replica of await this.#replicaStatus(showOddReplicasStatement(table, names)))
          replicas.push(replica);
    } catch (error) {
      if (isNotFoundError(error)) return null;
      throw error;
    }
    return replicas;
  }

  /** Returns every tablet; [] if the table was dropped. */
  async all(): Promise<TabletWithReplicas[]> {
    // ADMIN SHOW REPLICA STATUS refuses materialized views.
    if (this.#table.isMaterializedView) return this.#allById(this.#context.mayHaveBadReplica);

    try {
      return await this.#allByName();
    } catch (error) {
      if (!isNotFoundError(error)) throw error;
      // The table may only have been renamed, or have lost one partition.
      this.#partitions = null;
      return this.#allById(() => true);
    }
  }

  /** Returns the replicas of `all`. Those of a small table include the hidden partition, which `all` leaves out. */
  async everyReplica(): Promise<TabletReplica[]> {
    const table = this.#table;
    if (!table.isMaterializedView && table.replicaCount <= REPLICAS_PER_STATEMENT) {
      const listed = await this.#replicaStatus(showReplicaStatusStatement(table, null)).catch(
        emptyRowsOnNotFoundError,
      );
      if (listed.length > 0) return listed;
    }
    return (await this.all()).flatMap(({ replicas }) => replicas);
  }

  async #allByName(): Promise<TabletWithReplicas[]> {
    const tablets: TabletWithReplicas[] = [];
    for (const { names, wantedReplicas } of await this.#partitionBatches()) {
      const rows = await this.#replicaStatus(showReplicaStatusStatement(this.#table, names));
      for (const [id, listed] of Map.groupBy(rows, replica => replica.tabletId))
        tablets.push({
          wantedReplicas,
          replicas: await this.#withHiddenFlaws(listed, this.#errorStatePath(id)),
        });
    }
    return tablets;
  }

  /** @param mayBeBad chooses the tablets that get a statement of their own, because an index does not show IsBad */
  async #allById(mayBeBad: (tabletId: string) => boolean): Promise<TabletWithReplicas[]> {
    const tablets: TabletWithReplicas[] = [];
    for (const { id: partitionId, wantedReplicas, visibleVersion } of await this.partitions()) {
      const partition = `${this.#table.procPath}/partitions/${partitionId}`;
      for (const { IndexId: indexId = '', State: state } of await this.#showProc(partition)) {
        // A schema change is still building such an index.
        if (state === 'SHADOW') continue;

        const index = `${partition}/${sanitizeNumericId(indexId)}`;
        const rows = (await this.#showProc(index)).map(row => {
          const columns = new SqlRowReader("SHOW PROC '/dbs/…/partitions/…'", row);
          return this.#replicaOf(columns, visibleVersion, columns.number('LstFailedVersion'));
        });

        for (const [id, listed] of Map.groupBy(rows, replica => replica.tabletId)) {
          const path = mayBeBad(id)
            ? `${index}/${sanitizeNumericId(id)}`
            : this.#errorStatePath(id);
          tablets.push({ wantedReplicas, replicas: await this.#withHiddenFlaws(listed, path) });
        }
      }
    }
    return tablets;
  }

  /**
   * Divides the partitions into batches of a limited size, each with one number of replicas. Naming them leaves out the
   * hidden, empty partition of a table that is partitioned by an expression, whose number nothing shows.
   */
  async #partitionBatches(): Promise<
    { readonly names: string[]; readonly wantedReplicas: number }[]
  > {
    const batches: { names: string[]; wantedReplicas: number; size: number }[] = [];
    for (const [wantedReplicas, alike] of Map.groupBy(
      await this.partitions(),
      partition => partition.wantedReplicas,
    )) {
      for (const [name, physical] of Map.groupBy(alike, partition => partition.name)) {
        const size = physical.reduce((sum, { buckets }) => sum + buckets * wantedReplicas, 0);
        const last = batches.at(-1);
        if (last?.wantedReplicas === wantedReplicas && last.size + size <= REPLICAS_PER_STATEMENT) {
          last.names.push(name);
          last.size += size;
        } else {
          batches.push({ names: [name], wantedReplicas, size });
        }
      }
    }
    return batches;
  }

  /** The column Status does not tell a bad replica from one on a dead or decommissioned BE: all three are DEAD. */
  async #replicaStatus(statement: string): Promise<TabletReplica[]> {
    return (await this.#sql.query(statement)).map(row => {
      const columns = new SqlRowReader('ADMIN SHOW REPLICA STATUS', row);
      const replica = this.#replicaOf(
        columns,
        columns.number('CommittedVersion'),
        columns.number('LastFailedVersion'),
      );
      const isBad =
        replica.flaw !== 'missing' &&
        (columns.flag('IsBad') || columns.text('Status') === 'SCHEMA_ERROR');
      return isBad ? { ...replica, flaw: 'bad' } : replica;
    });
  }

  #replicaOf(columns: SqlRowReader, visibleVersion: number, failedVersion: number): TabletReplica {
    const tabletId = columns.text('TabletId');
    const backendId = columns.text('BackendId');
    if (!this.#context.registeredBackendIds.has(backendId))
      return { tabletId, backendId, flaw: 'missing', versionsBehind: 0 };
    if (columns.text('State') === 'CLONE')
      return { tabletId, backendId, flaw: 'cloning', versionsBehind: 0 };

    // A replica that has missed a write does not count for later ones (OlapTableTxnStateListener.preCommit).
    const versionsBehind = Math.max(
      visibleVersion - columns.number('Version'),
      failedVersion > 0 ? 1 : 0,
    );
    return { tabletId, backendId, flaw: versionsBehind > 0 ? 'lagging' : null, versionsBehind };
  }

  #errorStatePath(tabletId: string): string | undefined {
    return this.#context.errorStatePaths.get(this.#table.procPath)?.get(tabletId);
  }

  /** Adds the flaws that only the tablet's own rows show, if it has a `path` at which to ask for them. */
  async #withHiddenFlaws(
    replicas: readonly TabletReplica[],
    path: string | undefined,
  ): Promise<readonly TabletReplica[]> {
    if (path === undefined) return replicas;

    const flaws = new Map<string, ReplicaFlaw>();
    for (const row of await this.#showProc(path)) {
      const columns = new SqlRowReader("SHOW PROC '/dbs/…/partitions/…/TabletId'", row);
      if (columns.flag('IsBad')) flaws.set(columns.text('BackendId'), 'bad');
      else if (columns.flag('IsErrorState')) flaws.set(columns.text('BackendId'), 'error-state');
    }
    return replicas.map(replica => ({
      ...replica,
      flaw: flaws.get(replica.backendId) ?? replica.flaw,
    }));
  }

  /** A path consists of ids, so one that does not exist belongs to something that was dropped. */
  #showProc(path: string): Promise<SqlRow[]> {
    return this.#sql.query(`SHOW PROC '/dbs/${path}'`).catch(emptyRowsOnNotFoundError);
  }
}

interface TabletPlace {
  readonly database: Database;
  readonly tableId: string;
  /** The tablet's path under SHOW PROC '/dbs'. */
  readonly path: string;
}

/** Returns null if the tablet is in no table any more: it is gone, or in the recycle bin. */
export async function findTablet(
  sql: SqlConnection,
  tabletId: string,
): Promise<TabletPlace | null> {
  const id = sanitizeNumericId(tabletId);
  const [row = {}] = await sql.query(`SHOW TABLET ${id}`);
  const place = new SqlRowReader('SHOW TABLET', row);
  if (place.number('IndexId') === -1 || place.textOrNull('PartitionName') === null) return null;

  const databaseId = place.number('DbId');
  const tableId = place.number('TableId');
  return {
    database: { id: String(databaseId), name: place.text('DbName') },
    tableId: String(tableId),
    path: `${databaseId}/${tableId}/partitions/${place.number('PartitionId')}/${place.number('IndexId')}/${id}`,
  };
}

/** Finds the tables of the tablets in error state, with one statement for each. */
export async function readSweepContext(
  sql: SqlConnection,
  backends: readonly Pick<BackendRow, 'id'>[],
  {
    errorStateTabletIds,
    unhealthyTabletIds,
  }: Pick<TabletStatistic, 'errorStateTabletIds' | 'unhealthyTabletIds'>,
): Promise<SweepContext> {
  const errorStatePaths = new Map<string, Map<string, string>>();
  for (const id of errorStateTabletIds) {
    const tablet = await findTablet(sql, id);
    if (tablet === null) continue;
    const table = `${tablet.database.id}/${tablet.tableId}`;
    errorStatePaths.set(table, (errorStatePaths.get(table) ?? new Map()).set(id, tablet.path));
  }

  return {
    registeredBackendIds: new Set(backends.map(row => row.id)),
    errorStatePaths,
    mayHaveBadReplica: id => unhealthyTabletIds.has(id),
  };
}
