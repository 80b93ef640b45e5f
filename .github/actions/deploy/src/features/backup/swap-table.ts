import { plural } from '#compiler/diagnostics/message-text.ts';
import { DeployError } from '../../base/error.ts';
import type { ClusterSql } from '../../remote/starrocks/cluster-sql.ts';
import { sqlName } from '../../remote/starrocks/quoting.ts';
import { SHOW_PROC_DBS, showTablesStatement } from '../../remote/starrocks/replicas.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../remote/starrocks/sql-failure.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { parseRestoreScope, RESTORED_SUFFIX } from './decide/restore-plan.ts';
import { readAccounts } from './definitions/accounts.ts';
import { grantStatement, isGrantOnTable } from './definitions/grants.ts';
import { executeSqlChanges, rejectedSqlChangeMessage } from './definitions/sql-changes.ts';
import {
  type PartitionExpiry,
  readTableSettings,
  reenablePartitionExpiryHints,
  type TableSettings,
  tableSettingChanges,
} from './definitions/tables-and-views.ts';
import { countRowsStatement } from './starrocks/partitions.ts';

/**
 * Replaces a table with its restored copy, which gets the same grants. Deletes nothing.
 * @param what the table, as `sales.orders`
 * @throws DeployError E_RESTORE
 */
export async function swapRestoredTable(run: BackupOrRestoreRun, what: string): Promise<void> {
  const { sql } = run.connected;
  await run.observe();
  const table = await findTable(sql, what);
  const { database, name } = table;
  const restored = await findRestoredCopy(sql, table);
  const kept = `${name}${REPLACED_SUFFIX}`;
  const [now, then] = [await rowCountText(sql, database, name), await rowCountText(sql, database, restored)];
  run.plan([{ title: `swap ${what} with ${database}.${restored}`, reason: `${now} now, ${then} in the backup` }]);
  run.headline = `a swap would put ${database}.${restored} in the place of ${what}`;
  run.question = `${what} has ${now}, and the restored table ${then}. The old one stays as ${kept}. Replace ${what}?`;
  run.notes.push(...(await routineLoadWarnings(sql, table)));
  if (run.options.dryRun) return;
  await run.runSteps([table], 'E_RESTORE', async () => {
    const { grants, expiry, undone } = await run
      .underLock(() => exchangeTables(sql, table, restored))
      .catch(error => {
        throw error instanceof SqlFailure ? notSwappedError(what, bareStarRocksErrorText(error.message)) : error;
      });
    run.undone.push(...undone);
    run.notes.push(...reenablePartitionExpiryHints({ database, table: name }, expiry));
    run.notes.push(`${database}.${kept} has the old rows. Drop it when you no longer need them.`);
    return `${plural(grants, 'grant')} given again`;
  });
  run.headline = `${what} has the data of the backup`;
  run.doing(null);
}

/** The suffix that is added to the old table's name when its restored copy replaces it. */
const REPLACED_SUFFIX = '_replaced';

interface Table {
  readonly database: string;
  readonly databaseId: string;
  readonly name: string;
}

interface Swapped {
  /** How many privileges the restored table got. */
  readonly grants: number;
  /** The expiry settings of the old table. Expiry is switched off on the restored one. */
  readonly expiry: PartitionExpiry;
  /** A sentence about each setting of the old table that the restored one did not get. */
  readonly undone: readonly string[];
}

/**
 * Swaps a table with its restored copy. It copies the grants before the swap, so that clients never find the table
 * without their privileges.
 */
async function exchangeTables(sql: ClusterSql, table: Table, restored: string): Promise<Swapped> {
  const { database, name } = table;
  const kept = `${name}${REPLACED_SUFFIX}`;
  const ids = await idsOf(sql, table);
  const id = ids.get(restored);
  // Copy the old table's grants and colocation to the restored table. They belong to a table's id and not to its name,
  // so the swap would not transfer them.
  const grants = (await readAccounts(sql)).grants.filter(grant => isGrantOnTable(grant, database, name));
  for (const grant of grants) await sql.query(grantStatement({ ...grant, on: { ...grant.on, name: restored } }));
  const settingsOf = (of: string): Promise<TableSettings> =>
    readTableSettings(sql, { database, table: of, path: `${table.databaseId}/${ids.get(of)}`, materialized: false });
  const [{ colocation, expiry }, now] = [await settingsOf(name), await settingsOf(restored)];
  const refused = await executeSqlChanges(sql, tableSettingChanges({ ...now, colocation }, now));
  const give = async (to: string, statement: string): Promise<void> => {
    // Send the statement without a retry, because a second swap would undo the first. After an error, the answer may
    // only have been lost, so check whether the restored table has the new name.
    const failure = await sql.once(statement).then(
      () => null,
      error => error,
    );
    if (failure !== null && (await idsOf(sql, table)).get(to) !== id) throw failure;
  };
  if (restored !== kept) await give(kept, `ALTER TABLE ${sqlName(database, restored)} RENAME ${sqlName(kept)}`);
  await give(name, `ALTER TABLE ${sqlName(database, name)} SWAP WITH ${sqlName(kept)}`);
  return { grants: grants.length, expiry, undone: refused.map(rejectedSqlChangeMessage) };
}

async function findTable(sql: ClusterSql, what: string): Promise<Table> {
  const part = parseRestoreScope(what);
  for (const { DbId: databaseId = '', DbName: database = '' } of await sql.query(SHOW_PROC_DBS)) {
    if (part.kind !== 'table' || part.database !== database) continue;
    const table = { database, databaseId, name: part.table };
    if ((await idsOf(sql, table)).has(table.name)) return table;
  }
  throw notSwappedError(what, 'the cluster has no such table', 'Write a table as DATABASE.TABLE.');
}

async function idsOf(sql: ClusterSql, { databaseId }: Table): Promise<ReadonlyMap<string, number>> {
  const rows = await sql.query(showTablesStatement(databaseId));
  return new Map(rows.map(({ TableName: name = '', TableId: id }) => [name, Number(id)]));
}

/** Returns the name that the restored table has now. */
async function findRestoredCopy(sql: ClusterSql, table: Table): Promise<string> {
  const { database, name } = table;
  const what = `${database}.${name}`;
  const ids = await idsOf(sql, table);
  const [restored, kept] = [`${name}${RESTORED_SUFFIX}`, `${name}${REPLACED_SUFFIX}`];
  if (ids.has(restored) && ids.has(kept))
    throw notSwappedError(
      what,
      `${database}.${kept} is there already`,
      'Rename it, or delete it by yourself (DROP TABLE).',
    );
  if (ids.has(restored)) return restored;
  // Detect a swap that was killed after it renamed the restored table to `…_replaced`, but before it swapped. The
  // restored table is the one with the higher id, because it was created later.
  if ((ids.get(kept) ?? 0) > (ids.get(name) ?? 0)) return kept;
  throw notSwappedError(what, `there is no ${database}.${restored}`, `\`npm run restore -- ${what}\` brings it back.`);
}

async function rowCountText(sql: ClusterSql, database: string, name: string): Promise<string> {
  const [row] = (await sql.ask(countRowsStatement(database, name, [null]))) ?? [];
  return row === undefined ? 'rows that nobody could count' : plural(Number(row['found']), 'row');
}

/**
 * Returns a warning for each routine load of the table. A load refers to its table by id, so it keeps writing into the
 * old table after a swap.
 */
async function routineLoadWarnings(sql: ClusterSql, { database, name }: Table): Promise<string[]> {
  const jobs = (await sql.ask(`SHOW ROUTINE LOAD FROM ${sqlName(database)}`)) ?? [];
  return jobs
    .filter(({ TableName: into }) => into === name)
    .map(
      ({ Name: job }) => `The routine load ${job} goes on writing into the old table: stop it, and create it again.`,
    );
}

const notSwappedError = (what: string, why: string, hint = 'Fix that, and run this again.'): DeployError =>
  new DeployError({ code: 'E_RESTORE', message: `${what} was not replaced: ${why}.`, hint });
