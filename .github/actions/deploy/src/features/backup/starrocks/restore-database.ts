import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import { DeployError, makeProblem, type Problem } from '../../../base/error.ts';
import { roughDuration } from '../../../planner/verify/time-span.ts';
import type { ClusterSql } from '../../../remote/starrocks/cluster-sql.ts';
import { type ExistingTables, readExistingTables } from '../../../remote/starrocks/databases.ts';
import { propertyList, sqlName } from '../../../remote/starrocks/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../../remote/starrocks/sql-failure.ts';
import { type RestorePlan, type RestoreScope, withRestoredSuffix } from '../decide/restore-plan.ts';
import { executeSqlChanges, type RejectedSqlChange } from '../definitions/sql-changes.ts';
import {
  changesToDisablePartitionExpiry,
  type PartitionExpiry,
  readPartitionExpiry,
} from '../definitions/tables-and-views.ts';
import { type BackupOrRestoreJobContext, waitForNextPoll } from './copy-database.ts';
import {
  compareRowCountsWithBackup,
  countPartitionRows,
  type RowCountComparison,
  type RowCounts,
  readPartitions,
} from './partitions.ts';
import {
  BACKUP_JOB_TIMEOUT_SECONDS,
  jobProgress,
  progressFingerprint,
  taskErrors,
  unfinishedTasks,
} from './snapshot-job.ts';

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
    const there = [...((await readExistingTables(sql, plan.to)).get(plan.to)?.keys() ?? [])];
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
    const refused = await executeSqlChanges(sql, changesToDisablePartitionExpiry(name, expiry));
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

/** The reason why a restore job failed. The kind `lost` means that the bucket lacks a file of the snapshot. */
interface RestoreFailure {
  readonly kind: 'lost' | 'failed';
  readonly why: string;
}

/**
 * Matches the errors that a BE reports when the snapshot lacks a data file, a tablet, a header, or a file of changed
 * columns. The restore is cancelled on such an error, because the BE would retry for ever.
 */
const MISSING_FILE_ERROR =
  /No such file or directory|get nothing from remote path|fail to find header or meta file|file: \S+ does not exist/;

/**
 * How long a restore job may stay in PENDING, as a multiple of `JobPollingSettings.stillMs`. It needs extra time there,
 * because StarRocks creates all tablets in that state.
 */
const PENDING_FACTOR = 6;

/**
 * Returns the SHOW RESTORE row of a database's last restore job; undefined if there was none. Asks the leader FE,
 * because only the leader knows the job's subtasks.
 */
const lastRestoreJob = async (sql: ClusterSql, database: string): Promise<SqlRow | undefined> =>
  (await sql.ofLeader(`SHOW RESTORE FROM ${sqlName(database)}`))[0];

/**
 * Waits for the restore of a snapshot into a database, and cancels it if it cannot succeed.
 * @returns null if StarRocks has finished it
 * @throws DeployError E_CANCELLED if the run is cancelled; StarRocks goes on
 */
export async function waitForRestore(
  { database, snapshot }: { readonly database: string; readonly snapshot: string },
  { sql, pace, signal, doing }: Pick<BackupOrRestoreJobContext, 'sql' | 'pace' | 'signal' | 'doing'>,
): Promise<RestoreFailure | null> {
  let [sign, since, tasks] = ['', 0, 0];
  for (;;) {
    const row = await lastRestoreJob(sql, database);
    if (row?.['Label'] !== snapshot) return { kind: 'failed', why: 'StarRocks shows no such job' };
    if (progressFingerprint(row) !== sign) [sign, since] = [progressFingerprint(row), performance.now()];
    const stillMs = performance.now() - since;
    const now = jobProgress(row, stillMs >= pace.stillMs);
    if (now.kind === 'finished') return null;
    const lost = taskErrors(row).find(error => MISSING_FILE_ERROR.test(error));
    const state = row['State'] ?? '';
    const limitMs = state === 'PENDING' ? PENDING_FACTOR * pace.stillMs : 1000 * BACKUP_JOB_TIMEOUT_SECONDS;
    if (now.kind !== 'running' || lost !== undefined || stillMs >= limitMs) {
      if (now.kind !== 'cancelled') await sql.query(`CANCEL RESTORE FROM ${sqlName(database)}`);
      if (lost !== undefined) return { kind: 'lost', why: lost };
      return {
        kind: 'failed',
        why: now.kind === 'running' ? `it stayed in ${state} for ${roughDuration(limitMs / 1000)}` : now.why,
      };
    }
    const left = state === 'DOWNLOADING' ? unfinishedTasks(row).length : 0;
    tasks = Math.max(tasks, left);
    const share = left === 0 || left === tasks ? '' : `, ${Math.floor(100 * (1 - left / tasks))}%`;
    doing(
      `restoring ${database}: ${now.error === null ? `${state.toLowerCase()}${share}` : `trying again: ${now.error}`}`,
    );
    await waitForNextPoll(pace, signal, RESTORE_INTERRUPTED_PROBLEM);
  }
}

export const RESTORE_INTERRUPTED_PROBLEM = {
  code: 'E_CANCELLED',
  step: 'restore',
  message: 'The run was interrupted, but StarRocks goes on with the restore that had begun.',
  hint: 'SHOW RESTORE tells when it has ended. CANCEL RESTORE FROM with the name of the database stops it.',
} as const;

interface RestoreSituation {
  readonly sql: ClusterSql;
  readonly part: RestoreScope;
  readonly present: ExistingTables;
  /** The row counts that the backup recorded for this database. */
  readonly counts: RowCounts;
  /** True if another cluster made the backup. Its partition ids then cannot be compared with this cluster's. */
  readonly isForeign: boolean;
}

/**
 * Looks for a RESTORE that an earlier run sent. That run may have been killed before it checked the tables and restored
 * their grants.
 * @param plan the plan with the original names
 * @returns the plan with the names that the earlier run used; null if this run must start the restore
 */
export async function findEarlierRestore(plan: RestorePlan, seen: RestoreSituation): Promise<RestorePlan | null> {
  for (const one of seen.part.kind === 'all' ? [plan] : [withRestoredSuffix(plan), plan])
    if (await isBegun(one, seen)) return one;
  return null;
}

async function isBegun(
  plan: RestorePlan,
  { sql, part, present, counts, isForeign }: RestoreSituation,
): Promise<boolean> {
  const there = present.get(plan.to);
  if (there === undefined) return false;
  const { Label: label, State: state } = (await lastRestoreJob(sql, plan.to)) ?? {};
  if (label !== plan.snapshot || state === 'CANCELLED') return false;
  // A restore job that has just started has created no table yet, so there are no tables to compare.
  if (state === 'PENDING' && there.size === 0) return part.kind !== 'table';
  if (!plan.tables.every(({ to }) => there.has(to))) return false;
  const partitions = await readPartitions(sql, plan.to);
  const compared = plan.tables.flatMap(({ from, to }) =>
    Object.entries(counts[from] ?? {}).map(([name, [version, , ids]]) => {
      // An unpartitioned table has one partition, named after the table.
      const now = partitions.get(to)?.get(name) ?? (name === from ? partitions.get(to)?.get(to) : undefined);
      return { isOriginal: !isForeign && now !== undefined && now.ids === ids, isUntouched: now?.version === version };
    }),
  );
  // If a partition still has the id that the backup recorded, it is the original, because a restore assigns new ids.
  // The earlier job must then have restored something else: another table, or a copy under another name.
  if (compared.some(({ isOriginal }) => isOriginal)) return false;
  if (part.kind === 'all' || state !== 'FINISHED') return isForeign || compared.length > 0;
  // Reuse the finished restore only if nothing was written to its tables since. Such a write may be the very mistake
  // that the user now wants to undo by restoring again.
  return compared.length > 0 && compared.every(({ isUntouched }) => isUntouched);
}
