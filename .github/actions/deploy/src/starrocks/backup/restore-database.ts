import { DeployError } from '../../error.ts';
import { propertyList, sqlName } from '../quoting.ts';
import { DATABASES, tablesStatement } from '../replicas.ts';
import type { SqlRow } from '../rows.ts';
import { SqlFailure } from '../sql-failure.ts';
import { clause } from '../sql-reader.ts';
import type { ClusterSql } from './cluster-sql.ts';
import { type Compared, compareRows } from './compare-rows.ts';
import { type Copying, pause } from './copy-database.ts';
import { readPartitions } from './partitions.ts';
import type { Present, Restoring } from './restore-plan.ts';
import { countRows, type RowCounts } from './row-counts.ts';
import { progressOf, signOfLife } from './snapshot-job.ts';

export interface ToRestore extends Omit<Copying, 'listed'> {
  /** Replicas of each tablet. */
  readonly replicas: number;
}

export interface Restored {
  /** By the name of the restored table. */
  readonly tables: ReadonlyMap<string, Compared>;
  /** Tables whose dynamic partitions were switched off, so that old ones stay. */
  readonly frozen: readonly string[];
}

/**
 * Brings tables back and compares them with the backup.
 * @param counts of the database in the backup
 * @throws DeployError E_RESTORE
 */
export async function restoreDatabase(plan: Restoring, counts: RowCounts, to: ToRestore): Promise<Restored> {
  const { sql, doing, underLock } = to;
  const before = await underLock(async () => {
    await sql.query(`CREATE DATABASE IF NOT EXISTS ${sqlName(plan.to)}`);
    // Hours may have passed since the plan, and a restore writes over what it finds.
    const there = (await readPresent(sql)).get(plan.to) ?? [];
    const taken = plan.isWhole ? there : plan.tables.map(table => table.to).filter(name => there.includes(name));
    if (taken[0] !== undefined) throw notRestored(plan, `somebody has made ${plan.to}.${taken[0]} meanwhile`);
    const last = (await lastRestore(sql, plan))?.['JobId'];
    await sql.query(restoreStatement(plan, to));
    return last;
  }).catch(error => {
    throw error instanceof SqlFailure && error.fault === 'refused' ? notRestored(plan, clause(error.message)) : error;
  });
  await ended(plan, before, to);
  const frozen = await freeze(sql, plan);
  doing(`comparing ${plan.to} with the backup`);
  const names = plan.tables.map(table => table.to);
  const partitions = await readPartitions(sql, plan.to);
  const rows = await countRows(sql, plan.to, names);
  const tables = plan.tables.map(({ from, to: name }) => {
    const now = { name, partitions: partitions.get(name), rows: rows[name] ?? {} };
    return [name, compareRows({ name: from, before: counts[from] ?? {} }, now)] as const;
  });
  return { tables: new Map(tables), frozen };
}

/** Returns all tables and views of all databases: a restore writes over any of them. */
export async function readPresent(sql: ClusterSql): Promise<Present> {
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

const lastRestore = async (sql: ClusterSql, { to }: Pick<Restoring, 'to'>): Promise<SqlRow | undefined> =>
  (await sql.query(`SHOW RESTORE FROM ${sqlName(to)}`))[0];

/** Returns whether an interrupted run has brought this snapshot back. Waits for one that StarRocks still works on. */
export async function isBack(
  { to, snapshot }: Pick<Restoring, 'to' | 'snapshot'>,
  { sql, pace, signal, doing }: Pick<ToRestore, 'sql' | 'pace' | 'signal' | 'doing'>,
): Promise<boolean> {
  for (;;) {
    const { Label: label, State: state = '' } = (await lastRestore(sql, { to })) ?? {};
    if (label !== snapshot || state === 'CANCELLED') return false;
    if (state === 'FINISHED') return true;
    doing(`waiting until the restore of ${to} has ended`);
    await pause(pace, signal, RESTORE_INTERRUPTED);
  }
}

function restoreStatement(plan: Restoring, { repository, replicas }: ToRestore): string {
  const tables = plan.tables.map(({ from, to, partition }) =>
    [
      sqlName(from),
      ...(partition === undefined ? [] : [`PARTITION (${sqlName(partition)})`]),
      ...(from === to ? [] : [`AS ${sqlName(to)}`]),
    ].join(' '),
  );
  const properties = { backup_timestamp: plan.timestamp, replication_num: String(replicas) };
  return [
    `RESTORE SNAPSHOT ${sqlName(plan.to, plan.snapshot)} FROM ${sqlName(repository)}`,
    ...(plan.isWhole ? [] : [`ON (${tables.join(', ')})`]),
    `PROPERTIES (${propertyList(properties)})`,
  ].join(' ');
}

/** @param before the job that was the last one until now */
async function ended(plan: Restoring, before: string | undefined, to: ToRestore): Promise<void> {
  const { sql, doing, pace, signal } = to;
  let sign = '';
  let since = performance.now();
  for (;;) {
    const row = await lastRestore(sql, plan);
    // An FE that is not the leader learns of the job a little later.
    const isMine = row !== undefined && row['JobId'] !== before;
    if (isMine && signOfLife(row) !== sign) [sign, since] = [signOfLife(row), performance.now()];
    const isStill = performance.now() - since >= pace.stillMs;
    if (!isMine && isStill) throw notRestored(plan, 'StarRocks shows no such job');
    const now = isMine ? progressOf(row, isStill) : null;
    if (now?.kind === 'finished') return;
    if (now?.kind === 'hangs') await sql.query(`CANCEL RESTORE FROM ${sqlName(plan.to)}`);
    if (now?.kind === 'hangs' || now?.kind === 'cancelled') throw notRestored(plan, now.why);
    doing(`restoring ${plan.from}: ${row?.['State']?.toLowerCase() ?? 'waiting for StarRocks to begin'}`);
    await pause(pace, signal, RESTORE_INTERRUPTED);
  }
}

/** StarRocks would delete partitions that are older than the table keeps them, minutes after they came back. */
async function freeze(sql: ClusterSql, plan: Restoring): Promise<string[]> {
  const frozen: string[] = [];
  for (const { to } of plan.tables) {
    const name = sqlName(plan.to, to);
    const [, definition = ''] = Object.values((await sql.query(`SHOW CREATE TABLE ${name}`))[0] ?? {});
    if (!/"dynamic_partition\.enable"\s*=\s*"true"/i.test(definition)) continue;
    await sql.query(`ALTER TABLE ${name} SET ("dynamic_partition.enable" = "false")`);
    frozen.push(`${plan.to}.${to}`);
  }
  return frozen;
}

export const RESTORE_INTERRUPTED = {
  code: 'E_CANCELLED',
  step: 'restore',
  message: 'The run was interrupted, but StarRocks goes on with the restore that had begun.',
  hint: 'SHOW RESTORE tells when it has ended. CANCEL RESTORE FROM with the name of the database stops it.',
} as const;

const notRestored = ({ from }: Restoring, why: string): DeployError =>
  new DeployError({
    code: 'E_RESTORE',
    step: `restore ${from}`,
    message: `${from} did not come back: ${why}.`,
    hint: 'Fix that, and run the restore again.',
  });
