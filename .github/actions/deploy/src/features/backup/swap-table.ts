import { joinWithAnd, plural } from '#compiler/diagnostics/message-text.ts';
import { sqlName } from '../../base/sql-name.ts';
import { listDatabases, readExistingTables } from '../../remote/starrocks/databases.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../remote/starrocks/sql-failure.ts';
import type { ItemResult } from '../../report/item-result.ts';
import type { BackupOrRestoreRun, RunConclusion } from './backup-or-restore-run.ts';
import { decideSwap, notSwappedError, type SwapDecision, swapTableNames } from './decide/decide-swap.ts';
import type { RoutineLoad } from './decide/routine-load.ts';
import { openResult } from './decide/verdict.ts';
import { readAccounts } from './definitions/accounts.ts';
import { grantStatement, isGrantOnTable } from './definitions/grants.ts';
import { routineLoadResult } from './definitions/recreate-load.ts';
import { readRoutineLoads } from './definitions/routine-loads.ts';
import { executeSqlChanges, rejectedSqlChangeMessage } from './definitions/sql-changes.ts';
import {
  readTableSettings,
  reenablePartitionExpiryHints,
  type TableSettings,
  tableSettingChanges,
} from './definitions/tables-and-views.ts';
import { readRestoreRecord } from './restore-data.ts';
import { type BackupSql, resultOrSqlFailure, scan } from './starrocks/backup-sql.ts';
import { readColumnTypes, readLiveTables } from './starrocks/partitions.ts';
import { countRowsStatement } from './starrocks/row-counts.ts';
import { resultsOfVersionGaps } from './version-gaps.ts';

/**
 * Replaces a table with its restored copy, which gets the same grants. Deletes nothing.
 * @param what the table, as `sales.orders`
 * @throws DeployError E_RESTORE
 */
export async function swapRestoredTable(run: BackupOrRestoreRun, what: string): Promise<RunConclusion> {
  const { access } = run;
  const { sql } = access;
  await access.observe();
  const decision = await observeAndDecide(run, what);
  const { database, original, copy, newNameOfOriginal, backupName } = decision;
  const name = `${database}.${original.name}`;
  await refuseVersionGap(run, decision);
  // StarRocks learns the size of a restored table minutes later.
  const bytes = [original, copy].flatMap(one => [...one.partitions.values()]).reduce((sum, one) => sum + one.bytes, 0);
  const [now, then] = [
    await rowCountText(sql, database, original.name, bytes),
    await rowCountText(sql, database, copy.name, bytes),
  ];
  run.plan([{ title: `swap ${name} with ${database}.${copy.name}`, reason: `${now} now, ${then} in the copy` }]);
  const losses = await lostColumnWarnings(sql, decision);
  const loads = await readLoadsOfTable(sql, decision);
  run.notes.push(...losses);
  for (const { name: job } of run.options.dryRun ? loads : [])
    run.notes.push(`The routine load ${job} keeps writing into the old table. The swap prints how to replace it.`);
  const question = [
    `${name} has ${now}, and the restored table has ${then}.`,
    ...losses,
    `The old one stays as ${newNameOfOriginal}. Replace ${name}?`,
  ].join(' ');
  if (run.options.dryRun)
    return { headline: `a swap would put ${database}.${copy.name} in the place of ${name}`, question };
  const isSwapped = await run.step([{ item: 'table', name }], () =>
    // Decide again under the lock, because counting may have taken minutes.
    access
      .underLock(async () => exchangeTables(run, await observeAndDecide(run, what)))
      .catch(error => {
        throw error instanceof SqlFailure ? notSwappedError(name, bareStarRocksErrorText(error.message)) : error;
      }),
  );
  if (isSwapped) run.addResults(routineLoadResults(loads, decision.savedLoads, run.access.cluster.release));
  return {
    headline: isSwapped ? `${name} has the data of the backup ${backupName}` : `${name} was not replaced`,
    question,
  };
}

/** A person can close a gap after the restore, so the record of that restore cannot tell. */
async function refuseVersionGap(run: BackupOrRestoreRun, { database, original, copy }: SwapDecision): Promise<void> {
  const gaps = await resultsOfVersionGaps(
    { targetDatabase: database, tables: [{ restoredName: copy.name }] },
    { sql: run.access.sql, polling: run.polling, signal: run.options.signal },
  );
  if (gaps.length === 0) return;

  run.addResults(gaps);
  throw notSwappedError(
    `${database}.${original.name}`,
    'its copy may take no loads',
    'Follow the warning, and run this again.',
  );
}

async function observeAndDecide({ access }: BackupOrRestoreRun, what: string): Promise<SwapDecision> {
  const { database, tableNames } = swapTableNames(what);
  const { restores } = await readRestoreRecord(access);
  return decideSwap(what, await readLiveTables(access.sql, database, tableNames), restores);
}

/**
 * Swaps a table with its restored copy. It copies the grants before the swap, so that clients never find the table
 * without their privileges.
 * @returns the result in a clause
 */
async function exchangeTables(
  run: BackupOrRestoreRun,
  { database, original, copy, newNameOfOriginal }: SwapDecision,
): Promise<string> {
  const { sql } = run.access;
  // Copy the old table's grants and colocation to the restored table. They belong to a table's id and not to its name,
  // so the swap would not transfer them.
  const { grants: all } = await readAccounts(sql);
  const grants = all.filter(grant => isGrantOnTable(grant, database, original.name));
  for (const grant of grants) await sql.query(grantStatement({ ...grant, on: { ...grant.on, name: copy.name } }));
  // The copy has grants of its own if a swap was killed and somebody has revoked them on the old table since.
  const given = new Set(grants.map(grantStatement));
  const gained = all
    .filter(grant => isGrantOnTable(grant, database, copy.name))
    .map(grant => grantStatement({ ...grant, on: { ...grant.on, name: original.name } }))
    .filter(statement => !given.has(statement));
  const databaseId = (await listDatabases(sql)).find(({ name }) => name === database)?.id;
  const settingsOf = ({ name: table, id }: SwapDecision['copy']): Promise<TableSettings> =>
    readTableSettings(sql, { database, table, procPath: `${databaseId}/${id}`, isMaterializedView: false });
  const [{ colocation, expiry }, now] = [await settingsOf(original), await settingsOf(copy)];
  const refused = await executeSqlChanges(sql, tableSettingChanges({ ...now, colocation }, now));
  const give = (name: string, statement: string): Promise<unknown> =>
    // Send the statement without a retry, because a second swap would undo the first. After an error, the answer may
    // only have been lost, so check whether the restored table has the new name.
    sql.once(statement).catch(async error => {
      if ((await readExistingTables(sql, database)).get(database)?.get(name) !== copy.id) throw error;
    });
  if (copy.name !== newNameOfOriginal)
    await give(newNameOfOriginal, `ALTER TABLE ${sqlName(database, copy.name)} RENAME ${sqlName(newNameOfOriginal)}`);
  await give(original.name, `ALTER TABLE ${sqlName(database, original.name)} SWAP WITH ${sqlName(newNameOfOriginal)}`);
  const message = `${database}.${newNameOfOriginal} has the old rows, and keeps its grants. Drop it when you no longer need it.`;
  run.addResults([
    ...refused.map(one => openResult('differs', one.what, rejectedSqlChangeMessage(one))),
    ...gained.map(
      name => ({ item: 'definition', name, kind: 'present', message: `${ONLY_OF_COPY}: ${name}.` }) as const,
    ),
    { item: 'table', name: `${database}.${original.name}`, kind: 'verified', message },
  ]);
  run.notes.push(...reenablePartitionExpiryHints({ database, table: original.name }, expiry));
  return `${plural(grants.length, 'grant')} given again`;
}

const ONLY_OF_COPY = 'Only the copy had this right, and the table has it now';

async function rowCountText(sql: BackupSql, database: string, name: string, bytes: number): Promise<string> {
  const rows = await resultOrSqlFailure(scan(sql, countRowsStatement(database, name, [null]), bytes));
  return rows instanceof SqlFailure ? 'rows that could not be counted' : plural(Number(rows[0]?.['found']), 'row');
}

async function lostColumnWarnings(sql: BackupSql, { database, original, copy }: SwapDecision): Promise<string[]> {
  const kept = await readColumnTypes(sql, database, copy.name);
  const lost = [...(await readColumnTypes(sql, database, original.name)).keys()].filter(name => !kept.has(name));
  if (lost.length === 0) return [];
  return [
    `${database}.${original.name} loses ${plural(lost.length, 'column')} that the backup lacks: ${joinWithAnd(lost)}.`,
  ];
}

/** Reads the routine loads into the table. @throws SqlFailure */
async function readLoadsOfTable(sql: BackupSql, { database, original }: SwapDecision): Promise<RoutineLoad[]> {
  const all = await readRoutineLoads(sql, database, (_about, _fallback, read) => read());
  return all.filter(({ table }) => table === original.name);
}

/**
 * A routine load refers to its table by id, so it keeps writing into the old table after a swap. Its successor gets
 * today's definition, which somebody may have corrected, and the offsets of the backup. Today's would skip messages.
 */
function routineLoadResults(
  live: readonly RoutineLoad[],
  saved: readonly RoutineLoad[],
  release: string,
): ItemResult[] {
  const topicOf = ({ job }: RoutineLoad) => job?.kafka['kafka_topic'];
  const isSame = (one: RoutineLoad, other: RoutineLoad) => one.name === other.name && topicOf(one) === topicOf(other);
  return [
    ...live.map(load => {
      const then = saved.find(one => isSame(one, load));
      const start = then === undefined ? { progress: {}, job: null } : { progress: then.progress, bounds: then.bounds };
      return routineLoadResult({ ...load, ...start }, 'replaced', release);
    }),
    ...saved.filter(one => !live.some(load => isSame(one, load))).map(load => routineLoadResult(load, 'lost', release)),
  ];
}
