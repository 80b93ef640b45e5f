import { joinWithAnd, plural } from '#compiler/base/message-text.ts';
import { sqlName } from '../../base/sql-name.ts';
import { grantStatement, isGrantOnTable } from '../../remote/starrocks/accounts/grants.ts';
import { readAccounts } from '../../remote/starrocks/accounts/users-and-roles.ts';
import { listDatabases, readExistingTables } from '../../remote/starrocks/databases.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../remote/starrocks/session/sql-failure.ts';
import type { ItemResult } from '../../report/item-result.ts';
import type { BackupOrRestoreRun, RunConclusion } from './backup-or-restore-run.ts';
import {
  decideSwap,
  notSwappedError,
  type SwapDecision,
  swapTableNames,
} from './decide/decide-swap.ts';
import { openResult } from './decide/item-results.ts';
import type { RoutineLoad } from './decide/routine-load.ts';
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
 * @param scopeText the table, as `sales.orders`
 * @throws DeployError E_RESTORE
 */
export async function swapRestoredTable(
  run: BackupOrRestoreRun,
  scopeText: string,
): Promise<RunConclusion> {
  const { access } = run;
  const { sql } = access;

  await access.observe();
  const decision = await observeAndDecide(run, scopeText);
  const { database, original, copy, newNameOfOriginal, backupName } = decision;
  const name = `${database}.${original.name}`;
  await refuseVersionGap(run, decision);

  // StarRocks learns the size of a restored table minutes later.
  const partitions = [original, copy].flatMap(table => [...table.partitions.values()]);
  const bytes = partitions.reduce((sum, partition) => sum + partition.bytes, 0);
  const rowsOfOriginal = await rowCountText(sql, database, original.name, bytes);
  const rowsOfCopy = await rowCountText(sql, database, copy.name, bytes);
  run.plan([
    {
      title: `swap ${name} with ${database}.${copy.name}`,
      reason: `${rowsOfOriginal} now, ${rowsOfCopy} in the copy`,
    },
  ]);

  const columnWarnings = await lostColumnWarnings(sql, decision);
  const loads = await readLoadsOfTable(sql, decision);
  run.notes.push(...columnWarnings);
  const question = [
    `${name} has ${rowsOfOriginal}, and the restored table has ${rowsOfCopy}.`,
    ...columnWarnings,
    `The old one stays as ${newNameOfOriginal}. Replace ${name}?`,
  ].join(' ');

  if (run.options.dryRun) {
    for (const load of loads)
      run.notes.push(
        `The routine load ${load.name} keeps writing into the old table. The swap prints how to replace it.`,
      );
    return {
      headline: `a swap would put ${database}.${copy.name} in the place of ${name}`,
      question,
    };
  }

  const isSwapped = await run.step([{ item: 'table', name }], () =>
    // Decide again under the lock, because counting may have taken minutes.
    access
      .underLock(async () => exchangeTables(run, await observeAndDecide(run, scopeText)))
      .catch(error => {
        throw error instanceof SqlFailure
          ? notSwappedError(name, bareStarRocksErrorText(error.message))
          : error;
      }),
  );

  if (isSwapped)
    run.addResults(routineLoadResults(loads, decision.savedLoads, run.access.cluster.release));
  return {
    headline: isSwapped
      ? `${name} has the data of the backup ${backupName}`
      : `${name} was not replaced`,
    question,
  };
}

/** A person can close a gap after the restore, so the record of that restore cannot tell. */
async function refuseVersionGap(
  run: BackupOrRestoreRun,
  { database, original, copy }: SwapDecision,
): Promise<void> {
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

async function observeAndDecide(
  { access }: BackupOrRestoreRun,
  scopeText: string,
): Promise<SwapDecision> {
  const { database, tableNames } = swapTableNames(scopeText);
  const { restores } = await readRestoreRecord(access);
  const liveTables = await readLiveTables(access.sql, database, tableNames);
  return decideSwap(scopeText, liveTables, restores);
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
  const { grants: allGrants } = await readAccounts(sql);
  const grants = allGrants.filter(grant => isGrantOnTable(grant, database, original.name));
  for (const grant of grants)
    await sql.query(grantStatement({ ...grant, on: { ...grant.on, name: copy.name } }));

  // The copy has grants of its own if a swap was killed and somebody has revoked them on the old table since.
  const statementsOfOriginal = new Set(grants.map(grantStatement));
  const gainedGrants = allGrants
    .filter(grant => isGrantOnTable(grant, database, copy.name))
    .map(grant => grantStatement({ ...grant, on: { ...grant.on, name: original.name } }))
    .filter(statement => !statementsOfOriginal.has(statement));

  const databaseId = (await listDatabases(sql)).find(({ name }) => name === database)?.id;
  const readSettings = ({ name: table, id }: SwapDecision['copy']): Promise<TableSettings> =>
    readTableSettings(sql, {
      database,
      table,
      procPath: `${databaseId}/${id}`,
      isMaterializedView: false,
    });
  const { colocation, expiry } = await readSettings(original);
  const settingsOfCopy = await readSettings(copy);
  const settingChanges = tableSettingChanges({ ...settingsOfCopy, colocation }, settingsOfCopy);
  const rejectedChanges = await executeSqlChanges(sql, settingChanges);

  // Send the statement without a retry, because a second swap would undo the first. After an error, the answer may
  // only have been lost, so check whether the restored table has the new name.
  const renameCopy = (newName: string, statement: string): Promise<unknown> =>
    sql.once(statement).catch(async error => {
      const tablesByDatabase = await readExistingTables(sql, database);
      const isRenamed = tablesByDatabase.get(database)?.get(newName) === copy.id;
      if (!isRenamed) throw error;
    });
  if (copy.name !== newNameOfOriginal)
    await renameCopy(
      newNameOfOriginal,
      `ALTER TABLE ${sqlName(database, copy.name)} RENAME ${sqlName(newNameOfOriginal)}`,
    );
  await renameCopy(
    original.name,
    `ALTER TABLE ${sqlName(database, original.name)} SWAP WITH ${sqlName(newNameOfOriginal)}`,
  );

  const message = `${database}.${newNameOfOriginal} has the old rows, and keeps its grants. Drop it when you no longer need it.`;
  run.addResults([
    ...rejectedChanges.map(change =>
      openResult('differs', change.what, rejectedSqlChangeMessage(change)),
    ),
    ...gainedGrants.map(
      name =>
        ({
          item: 'definition',
          name,
          kind: 'present',
          message: `${ONLY_OF_COPY}: ${name}.`,
        }) as const,
    ),
    { item: 'table', name: `${database}.${original.name}`, kind: 'verified', message },
  ]);
  run.notes.push(...reenablePartitionExpiryHints({ database, table: original.name }, expiry));
  return `${plural(grants.length, 'grant')} given again`;
}

const ONLY_OF_COPY = 'Only the copy had this right, and the table has it now';

async function rowCountText(
  sql: BackupSql,
  database: string,
  table: string,
  bytes: number,
): Promise<string> {
  const rows = await resultOrSqlFailure(
    scan(sql, countRowsStatement(database, table, [null]), bytes),
  );
  return rows instanceof SqlFailure
    ? 'rows that could not be counted'
    : plural(Number(rows[0]?.['found']), 'row');
}

async function lostColumnWarnings(
  sql: BackupSql,
  { database, original, copy }: SwapDecision,
): Promise<string[]> {
  const columnsOfCopy = await readColumnTypes(sql, database, copy.name);
  const columnsOfOriginal = await readColumnTypes(sql, database, original.name);
  const lostColumns = [...columnsOfOriginal.keys()].filter(name => !columnsOfCopy.has(name));
  if (lostColumns.length === 0) return [];

  return [
    `${database}.${original.name} loses ${plural(lostColumns.length, 'column')} that the backup lacks: ${joinWithAnd(lostColumns)}.`,
  ];
}

/** Reads the routine loads into the table. @throws SqlFailure */
async function readLoadsOfTable(
  sql: BackupSql,
  { database, original }: SwapDecision,
): Promise<RoutineLoad[]> {
  const loads = await readRoutineLoads(sql, database, (_about, _fallback, read) => read());
  return loads.filter(({ table }) => table === original.name);
}

/**
 * A routine load refers to its table by id, so it keeps writing into the old table after a swap. Its successor gets
 * today's definition, which somebody may have corrected, and the offsets of the backup. Today's would skip messages.
 */
function routineLoadResults(
  liveLoads: readonly RoutineLoad[],
  savedLoads: readonly RoutineLoad[],
  release: string,
): ItemResult[] {
  const topicOf = ({ job }: RoutineLoad) => job?.kafka['kafka_topic'];
  const isSameLoad = (saved: RoutineLoad, live: RoutineLoad) =>
    saved.name === live.name && topicOf(saved) === topicOf(live);

  const replacedResults = liveLoads.map(live => {
    const saved = savedLoads.find(candidate => isSameLoad(candidate, live));
    const start =
      saved === undefined
        ? { progress: {}, job: null }
        : { progress: saved.progress, bounds: saved.bounds };
    return routineLoadResult({ ...live, ...start }, 'replaced', release);
  });

  const lostLoads = savedLoads.filter(saved => !liveLoads.some(live => isSameLoad(saved, live)));
  return [...replacedResults, ...lostLoads.map(load => routineLoadResult(load, 'lost', release))];
}
