import { SqlFailure } from '../../remote/starrocks/session/sql-failure.ts';
import { sqlRefusalReason } from '../../remote/starrocks/session/sql-refusal.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { readSnapshotInfo, snapshotPartitionVersions } from './bucket/snapshot-info.ts';
import { checkBackupFilesAfterRestore } from './check-backups.ts';
import {
  compareTable,
  isAsRestored,
  type LiveTable,
  notCompared,
  type RestoreEvidence,
  type RowCounts,
  savedTablesOf,
  type TableComparison,
  tableDigest,
} from './decide/compare-table.ts';
import type { Backup } from './decide/manifest.ts';
import type { RestorePlan } from './decide/restore-plan.ts';
import { executeSqlChanges, type RejectedSqlChange } from './definitions/sql-changes.ts';
import {
  changesToDisablePartitionExpiry,
  type PartitionExpiry,
  readPartitionExpiry,
} from './definitions/tables-and-views.ts';
import { type BackupSql, resultOrSqlFailure } from './starrocks/backup-sql.ts';
import { readLiveTables } from './starrocks/partitions.ts';
import { countPartitionRows } from './starrocks/row-counts.ts';

/** A backup with its row counts by database; they are null if the bucket has lost them. */
export interface CountedBackup {
  readonly backup: Backup;
  readonly rowCountsByDatabase: ReadonlyMap<string, RowCounts> | null;
}

export interface ExaminedTables {
  /** By the name of the restored table. */
  readonly comparisonsByTable: ReadonlyMap<string, TableComparison>;
  /** The `tableDigest` of each table that is as StarRocks has restored it; null if the tables could not be read. */
  readonly digests: Readonly<Record<string, string>> | null;
  /** A query has failed, so another run may be able to compare more. */
  readonly mayCompareLater: boolean;
  /** By table, the partition expiry that was switched off, with its old values. */
  readonly suspendedExpiriesByTable: ReadonlyMap<string, PartitionExpiry>;
  readonly rejectedExpiryChanges: readonly RejectedSqlChange[];
}

/**
 * Compares the tables of a finished restore job with the backup, and switches off their partition expiry. A table that
 * somebody has changed since the job is neither compared nor altered.
 */
export async function examineRestoredTables(
  run: BackupOrRestoreRun,
  { backup, rowCountsByDatabase }: CountedBackup,
  plan: RestorePlan,
  evidence: RestoreEvidence,
): Promise<ExaminedTables> {
  const { sql, bucket } = run.access;
  run.doing(`comparing ${plan.targetDatabase} with the backup`);

  const info = await readSnapshotInfo(bucket, plan.snapshot);
  const savedTables = savedTablesOf(
    backup,
    plan,
    info && snapshotPartitionVersions(info),
    rowCountsByDatabase,
  );
  const names = [...savedTables.keys()];

  const liveTables = await resultOrSqlFailure(readLiveTables(sql, plan.targetDatabase, names));
  if (liveTables instanceof SqlFailure) {
    const comparison = notCompared(
      `its partitions could not be read (${sqlRefusalReason(liveTables)})`,
    );
    return {
      comparisonsByTable: new Map(names.map(name => [name, comparison])),
      digests: null,
      mayCompareLater: true,
      ...(await suspendExpiry(sql, plan.targetDatabase, names)),
    };
  }

  const intactTables = new Map<string, LiveTable>();
  for (const [name, savedTable] of savedTables) {
    const table = liveTables.get(name);
    if (table !== undefined && isAsRestored(table, savedTable, evidence))
      intactTables.set(name, table);
  }
  const expiry = await suspendExpiry(sql, plan.targetDatabase, [...intactTables.keys()]);

  const partitions = new Map([...intactTables].map(([name, table]) => [name, table.partitions]));
  const { counts, failuresByTable } = await countPartitionRows(
    sql,
    plan.targetDatabase,
    [...intactTables.keys()],
    {
      partitions,
      bytes: backup.databases[plan.sourceDatabase]?.files?.bytes,
    },
  );
  const rowCounts = new Map(Object.entries(counts));
  const countFailures = new Map(Object.entries(failuresByTable));

  const loss = await checkBackupFilesAfterRestore(run, backup, plan);
  const doubt = loss === null ? {} : { whyCountsProveNothing: loss };

  const comparisons = [...savedTables].map(([name, savedTable]): [string, TableComparison] => {
    const table = intactTables.get(name);
    if (table === undefined)
      return [name, notCompared(liveTables.has(name) ? CHANGED_SINCE : 'somebody has dropped it')];

    const counted = { counts: rowCounts.get(name) ?? {}, failure: countFailures.get(name) };
    return [name, compareTable({ ...savedTable, ...doubt }, table, counted)];
  });
  const digests = Object.fromEntries(
    [...intactTables].map(([name, table]) => [name, tableDigest(table)]),
  );
  return {
    comparisonsByTable: new Map(comparisons),
    digests,
    mayCompareLater: countFailures.size > 0,
    ...expiry,
  };
}

const CHANGED_SINCE =
  'it may have been changed since an earlier run brought it back. Another restore puts a copy beside it';

/** Otherwise StarRocks would delete the partitions beyond a table's retention minutes after the restore. */
async function suspendExpiry(
  sql: BackupSql,
  database: string,
  tables: readonly string[],
): Promise<Pick<ExaminedTables, 'suspendedExpiriesByTable' | 'rejectedExpiryChanges'>> {
  const suspendedExpiriesByTable = new Map<string, PartitionExpiry>();
  const rejectedExpiryChanges: RejectedSqlChange[] = [];

  for (const table of tables) {
    const expiry = await readPartitionExpiry(sql, { database, table });
    const rejections = await executeSqlChanges(
      sql,
      changesToDisablePartitionExpiry({ database, table }, expiry),
    );
    if (rejections.length === 0) suspendedExpiriesByTable.set(table, expiry);
    rejectedExpiryChanges.push(...rejections);
  }

  return { suspendedExpiriesByTable, rejectedExpiryChanges };
}
