import type { Database } from '../../../remote/starrocks/databases.ts';
import { showRunningTransactionsStatement } from '../../../remote/starrocks/loads/open-transactions.ts';
import { parseJobColumn } from '../../../remote/starrocks/loads/routine-load-rows.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import { SqlFailure } from '../../../remote/starrocks/session/sql-failure.ts';
import type { SnapshotOffsets } from '../decide/decide-backup.ts';
import type { LoadOffsets, OffsetBounds } from '../decide/manifest.ts';
import { showRoutineLoadsStatement } from '../definitions/routine-loads.ts';
import { type BackupSql, resultOrSqlFailure } from './backup-sql.ts';

type OffsetsByJob = Readonly<Record<string, LoadOffsets>>;

/** A backup job gets its id right before it picks the versions of the partitions (BackupJob.java). */
export const isBeforeSnapshot = (job: SqlRow | undefined): boolean =>
  job?.['State'] === 'PENDING' && job['JobId'] === '-1';

/**
 * Reads the offsets of a database's routine loads as closely as possible around its snapshot. StarRocks shows no offsets
 * for a transaction or a version, so they are exact only if no task commits between the two readings.
 */
export class OffsetReader {
  readonly #sql: BackupSql;
  readonly #database: Database;
  /** A reading, and the transactions that it may count although their rows were not visible yet. */
  #unpublished: {
    readonly offsets: OffsetsByJob;
    readonly transactionIds: readonly string[];
  } | null = null;

  constructor(sql: BackupSql, database: Database) {
    this.#sql = sql;
    this.#database = database;
  }

  /** Returns offsets beyond which no table has rows; null if StarRocks does not show them. */
  async committed(): Promise<OffsetsByJob | null> {
    const rows = await resultOrSqlFailure(
      this.#sql.query(showRoutineLoadsStatement(this.#database.name)),
    );
    if (rows instanceof SqlFailure) return null;
    return Object.fromEntries(
      rows.map(row => [row['Name'] ?? '', parseJobColumn(row['Progress'])]),
    );
  }

  /**
   * Returns offsets up to which a snapshot would have all rows now; null if this call has found none. A job's offsets
   * move at the commit, but a snapshot has the rows only once the transaction is published.
   */
  async published(): Promise<OffsetsByJob | null> {
    const offsets = await this.committed();
    const running = await resultOrSqlFailure(
      this.#sql.ofLeader(showRunningTransactionsStatement(this.#database)),
    );
    if (offsets === null || running instanceof SqlFailure) return null;

    const transactionIds = running
      .filter(
        row =>
          row['TransactionStatus'] === 'COMMITTED' &&
          row['LoadJobSourceType'] === 'ROUTINE_LOAD_TASK',
      )
      .map(row => row['TransactionId'] ?? '');
    const earlier = this.#unpublished;
    const isEarlierStillUnpublished = earlier?.transactionIds.some(id =>
      transactionIds.includes(id),
    );
    if (isEarlierStillUnpublished) return null;

    this.#unpublished = { offsets, transactionIds };
    return transactionIds.length === 0 ? offsets : (earlier?.offsets ?? null);
  }
}

/** Returns the bounds of the jobs that both readings have. */
export function offsetBoundsByJob({
  before = {},
  after = {},
}: SnapshotOffsets): Record<string, OffsetBounds> {
  const laterOffsetsByJob = new Map(Object.entries(after));
  return Object.fromEntries(
    Object.entries(before).flatMap(([job, earlierOffsets]) => {
      const laterOffsets = laterOffsetsByJob.get(job);
      return laterOffsets === undefined
        ? []
        : [[job, { before: earlierOffsets, after: laterOffsets }]];
    }),
  );
}
