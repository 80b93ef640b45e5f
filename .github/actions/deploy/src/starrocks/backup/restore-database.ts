import { DeployError } from '../../error.ts';
import { propertyList, sqlName } from '../quoting.ts';
import { DATABASES, tablesStatement } from '../replicas.ts';
import { clause, SqlFailure } from '../sql-failure.ts';
import type { ClusterSql } from './cluster-sql.ts';
import { type Compared, compareRows } from './compare-rows.ts';
import type { Copying } from './copy-database.ts';
import { type Cluster, type Refused, send } from './definitions/change.ts';
import { type Expiry, holdChanges, readExpiry } from './definitions/table-settings.ts';
import { readPartitions } from './partitions.ts';
import { type RestoreFailure, restoreEnded } from './restore-job.ts';
import type { Present, Restoring } from './restore-plan.ts';
import { countRows, type RowCounts } from './row-counts.ts';
import { JOB_LIMIT_SECONDS } from './snapshot-job.ts';

export interface ToRestore extends Pick<Copying, 'sql' | 'repository' | 'underLock' | 'doing' | 'signal' | 'pace'> {
  /** Replicas of each tablet. */
  readonly replicas: number;
}

export interface Restored {
  /** By the name of the restored table. */
  readonly tables: ReadonlyMap<string, Compared>;
  /** The kinds of expiry that were switched off, by the name of the restored table. */
  readonly held: ReadonlyMap<string, Expiry>;
  /** The kinds of expiry that StarRocks refused to switch off. */
  readonly notHeld: readonly Refused[];
}

/**
 * Restores tables and compares them with the backup.
 * @param counts the row counts that the backup recorded for this database
 * @throws DeployError E_ROWS_LOST if a file is missing from the bucket, otherwise E_RESTORE
 */
export async function restoreDatabase(plan: Restoring, counts: RowCounts, to: ToRestore): Promise<Restored> {
  const { sql, underLock } = to;
  await underLock(async () => {
    await sql.query(`CREATE DATABASE IF NOT EXISTS ${sqlName(plan.to)}`);
    // Hours may have passed since planning, and RESTORE overwrites existing tables.
    const there = (await readPresent(sql)).get(plan.to) ?? [];
    const taken = plan.isWhole ? there : plan.tables.map(table => table.to).filter(name => there.includes(name));
    if (taken[0] !== undefined) throw notRestored(plan, `somebody has made ${plan.to}.${taken[0]} meanwhile`);
    await sql.query(restoreStatement(plan, to));
  }).catch(error => {
    throw error instanceof SqlFailure && error.fault === 'refused' ? notRestored(plan, clause(error.message)) : error;
  });
  return finishRestore(plan, counts, to);
}

/** Does the rest of `restoreDatabase` for a RESTORE that has begun, in this run or in an earlier one. */
export async function finishRestore(plan: Restoring, counts: RowCounts, to: ToRestore): Promise<Restored> {
  const { sql, doing } = to;
  const failure = await restoreEnded({ database: plan.to, snapshot: plan.snapshot }, to);
  if (failure !== null) throw failed(plan, failure);
  const expiry = await hold(sql, plan);
  doing(`comparing ${plan.to} with the backup`);
  const names = plan.tables.map(table => table.to);
  const partitions = await readPartitions(sql, plan.to);
  const rows = await countRows(sql, plan.to, names);
  const tables = plan.tables.map(({ from, to: name }) => {
    const now = { name, partitions: partitions.get(name), rows: rows[name] ?? {} };
    return [name, compareRows({ name: from, before: counts[from] ?? {} }, now)] as const;
  });
  return { tables: new Map(tables), ...expiry };
}

/** Returns all tables and views of all databases. RESTORE would overwrite any of them. */
export async function readPresent(sql: Cluster): Promise<Present> {
  const found = new Map<string, readonly string[]>();
  for (const { DbId: id = '', DbName: name = '' } of await sql.query(DATABASES)) {
    const rows = await sql.query(tablesStatement(id));
    found.set(
      name,
      rows.map(({ TableName: table = '' }) => table),
    );
  }
  return found;
}

function restoreStatement(plan: Restoring, { repository, replicas }: ToRestore): string {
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
    timeout: String(JOB_LIMIT_SECONDS),
  };
  return [
    `RESTORE SNAPSHOT ${sqlName(plan.to, plan.snapshot)} FROM ${sqlName(repository)}`,
    ...(plan.isWhole ? [] : [`ON (${tables.join(', ')})`]),
    `PROPERTIES (${propertyList(properties)})`,
  ].join(' ');
}

/** Without this, StarRocks would delete the partitions beyond the table's retention minutes after the restore. */
async function hold(sql: ClusterSql, plan: Restoring): Promise<Pick<Restored, 'held' | 'notHeld'>> {
  const held = new Map<string, Expiry>();
  const notHeld: Refused[] = [];
  for (const { to: table } of plan.tables) {
    const name = { database: plan.to, table };
    const expiry = await readExpiry(sql, name);
    const refused = await send(sql, holdChanges(name, expiry));
    if (refused.length === 0) held.set(table, expiry);
    notHeld.push(...refused);
  }
  return { held, notHeld };
}

const failed = (plan: Restoring, { kind, why }: RestoreFailure): DeployError =>
  kind === 'failed'
    ? notRestored(plan, why)
    : new DeployError({
        code: 'E_ROWS_LOST',
        step: `restore ${plan.from}`,
        message: `${plan.from} did not come back, because the bucket lacks a file of it.`,
        hint: 'Try an older backup with `--from`, and look for a lifecycle rule of the bucket.',
        detail: [why],
      });

const notRestored = ({ from }: Restoring, why: string): DeployError =>
  new DeployError({
    code: 'E_RESTORE',
    step: `restore ${from}`,
    message: `${from} did not come back: ${why}.`,
    hint: 'Fix that, and run the restore again.',
  });
