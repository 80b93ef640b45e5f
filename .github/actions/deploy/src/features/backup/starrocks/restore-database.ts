import { abbreviateList } from '#compiler/diagnostics/wording.ts';
import { DeployError, makeProblem, type Problem } from '../../../base/error.ts';
import { propertyList, sqlName } from '../../../remote/starrocks/quoting.ts';
import { SHOW_PROC_DBS, showTablesStatement } from '../../../remote/starrocks/replicas.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../../remote/starrocks/sql-failure.ts';
import { executeSqlChanges, type Queryable, type RejectedSqlChange } from '../definitions/send-changes.ts';
import {
  disablePartitionExpiryChanges,
  type PartitionExpiry,
  readPartitionExpiry,
} from '../definitions/table-settings.ts';
import type { ClusterSql } from './cluster-sql.ts';
import type { BackupOrRestoreJobContext } from './copy-database.ts';
import { readPartitions } from './partitions.ts';
import { type RestoreFailure, waitForRestore } from './restore-job.ts';
import type { ExistingTables, RestorePlan } from './restore-plan.ts';
import {
  compareRowCountsWithBackup,
  countPartitionRows,
  type RowCountComparison,
  type RowCounts,
} from './row-counts.ts';
import { BACKUP_JOB_TIMEOUT_SECONDS } from './snapshot-job.ts';

export interface RestoreContext
  extends Pick<BackupOrRestoreJobContext, 'sql' | 'repository' | 'underLock' | 'doing' | 'signal' | 'pace'> {
  /** The number of replicas that each restored tablet gets. */
  readonly replicas: number;
}

export interface RestoredTables {
  /** For each restored table, by name, how its row counts compare with the backup. */
  readonly tables: ReadonlyMap<string, RowCountComparison>;
  /**
   * For each restored table, by name, the partition expiry properties that were switched off, with their old values.
   */
  readonly held: ReadonlyMap<string, PartitionExpiry>;
  /** The changes that were to switch off partition expiry, but that StarRocks refused. */
  readonly notHeld: readonly RejectedSqlChange[];
}

/**
 * Restores tables and compares them with the backup.
 * @param counts the row counts that the backup recorded for this database
 * @throws DeployError E_ROWS_LOST if a file is missing from the bucket, otherwise E_RESTORE
 */
export async function restoreDatabase(
  plan: RestorePlan,
  counts: RowCounts,
  to: RestoreContext,
): Promise<RestoredTables> {
  const { sql, underLock } = to;
  await underLock(async () => {
    await sql.query(`CREATE DATABASE IF NOT EXISTS ${sqlName(plan.to)}`);
    // Check again that the target names are free: hours may have passed since planning, and RESTORE overwrites existing
    // tables.
    const there = (await readExistingTables(sql)).get(plan.to) ?? [];
    const taken = plan.isWhole ? there : plan.tables.map(table => table.to).filter(name => there.includes(name));
    if (taken[0] !== undefined) throw notRestoredError(plan, `somebody has made ${plan.to}.${taken[0]} meanwhile`);
    await sql.query(restoreStatement(plan, to));
  }).catch(error => {
    throw error instanceof SqlFailure && error.fault === 'refused'
      ? notRestoredError(plan, bareStarRocksErrorText(error.message))
      : error;
  });
  return finishRestore(plan, counts, to);
}

/**
 * Waits for a RESTORE that this run or an earlier one has sent. Then switches off partition expiry on the restored
 * tables, and compares their row counts with the backup.
 */
export async function finishRestore(plan: RestorePlan, counts: RowCounts, to: RestoreContext): Promise<RestoredTables> {
  const { sql, doing } = to;
  const failure = await waitForRestore({ database: plan.to, snapshot: plan.snapshot }, to);
  if (failure !== null) throw restoreJobError(plan, failure);
  const expiry = await suspendExpiry(sql, plan);
  doing(`comparing ${plan.to} with the backup`);
  const names = plan.tables.map(table => table.to);
  const partitions = await readPartitions(sql, plan.to);
  const rows = await countPartitionRows(sql, plan.to, names);
  const tables = plan.tables.map(({ from, to: name }) => {
    const now = { name, partitions: partitions.get(name), rows: rows[name] ?? {} };
    return [name, compareRowCountsWithBackup({ name: from, before: counts[from] ?? {} }, now)] as const;
  });
  return { tables: new Map(tables), ...expiry };
}

/** Returns all tables and views of all databases. RESTORE would overwrite any of them. */
export async function readExistingTables(sql: Queryable): Promise<ExistingTables> {
  const found = new Map<string, readonly string[]>();
  for (const { DbId: id = '', DbName: name = '' } of await sql.query(SHOW_PROC_DBS)) {
    const rows = await sql.query(showTablesStatement(id));
    found.set(
      name,
      rows.map(({ TableName: table = '' }) => table),
    );
  }
  return found;
}

function restoreStatement(plan: RestorePlan, { repository, replicas }: RestoreContext): string {
  const tables = plan.tables.map(({ from, to, partition }) =>
    [
      sqlName(from),
      ...(partition === undefined ? [] : [`PARTITION (${sqlName(partition)})`]),
      ...(from === to ? [] : [`AS ${sqlName(to)}`]),
    ].join(' '),
  );
  const properties = {
    backup_timestamp: plan.timestamp,
    replication_num: String(replicas),
    timeout: String(BACKUP_JOB_TIMEOUT_SECONDS),
  };
  return [
    `RESTORE SNAPSHOT ${sqlName(plan.to, plan.snapshot)} FROM ${sqlName(repository)}`,
    ...(plan.isWhole ? [] : [`ON (${tables.join(', ')})`]),
    `PROPERTIES (${propertyList(properties)})`,
  ].join(' ');
}

/**
 * Switches off partition expiry on the restored tables. Otherwise StarRocks would delete the partitions beyond a
 * table's retention minutes after the restore.
 */
async function suspendExpiry(sql: ClusterSql, plan: RestorePlan): Promise<Pick<RestoredTables, 'held' | 'notHeld'>> {
  const held = new Map<string, PartitionExpiry>();
  const notHeld: RejectedSqlChange[] = [];
  for (const { to: table } of plan.tables) {
    const name = { database: plan.to, table };
    const expiry = await readPartitionExpiry(sql, name);
    const refused = await executeSqlChanges(sql, disablePartitionExpiryChanges(name, expiry));
    if (refused.length === 0) held.set(table, expiry);
    notHeld.push(...refused);
  }
  return { held, notHeld };
}

const restoreJobError = (plan: RestorePlan, { kind, why }: RestoreFailure): DeployError =>
  kind === 'failed'
    ? notRestoredError(plan, why)
    : new DeployError({
        code: 'E_ROWS_LOST',
        step: `restore ${plan.from}`,
        message: `${plan.from} did not come back, because the bucket lacks a file of it.`,
        hint: 'Try an older backup with `--from`, and look for a lifecycle rule of the bucket.',
        detail: [why],
      });

const notRestoredError = ({ from }: RestorePlan, why: string): DeployError =>
  new DeployError({
    code: 'E_RESTORE',
    step: `restore ${from}`,
    message: `${from} did not come back: ${why}.`,
    hint: 'Fix that, and run the restore again.',
  });

/**
 * Returns a problem for each restored table that lacks rows.
 * @param nameOf returns the name of a table for the message
 */
export const missingRowsProblems = (nameOf: (table: string) => string, { tables }: RestoredTables): Problem[] =>
  [...tables].flatMap(([table, { lost }]) =>
    lost.length === 0
      ? []
      : makeProblem({
          code: 'E_ROWS_LOST',
          step: 'restore',
          message: `${nameOf(table)} is not whole: ${abbreviateList(lost, 3)}.`,
          hint: 'Files are missing in the bucket. Try an older backup with `--from`, and look for a lifecycle rule of the bucket.',
        }),
  );
