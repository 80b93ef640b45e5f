import { abbreviateList } from '#compiler/base/message-text.ts';
import { makeProblem } from '../../base/error.ts';
import { listUserDatabases } from '../../remote/starrocks/databases.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import type { DatabaseWithTables } from './decide/decide-backup.ts';
import type { Backup, OmittedTableOrDatabase } from './decide/manifest.ts';
import { isScratchTable } from './decide/scratch-tables.ts';
import { LOOKS_FOR_ABSENT_TABLE } from './decide/snapshot-selection.ts';
import type { ClusterDefinitions } from './definitions/definitions.ts';
import type { TableName } from './definitions/tables-and-views.ts';
import { BACKUP_INTERRUPTED_PROBLEM, waitForNextPoll } from './starrocks/copy-database.ts';
import {
  backupFailureHint,
  REBUILT_MESSAGE,
  readDataTableNames,
} from './starrocks/snapshot-job.ts';

/**
 * Returns the tables of a database that a backup must hold or name. One look may fall between a table's DROP and its
 * CREATE, so the tables of the saved definitions and of the last backup count too.
 * @param backups the newest first
 */
export function tablesOwedBy(
  { name, tables }: DatabaseWithTables,
  definitions: ClusterDefinitions,
  backups: readonly Backup[],
): string[] {
  const namesInDatabase = (objects: readonly TableName[]) =>
    objects.filter(({ database }) => database === name).map(({ table }) => table);

  const lastBackup = backups.find(
    backup => backup.foreign !== true && Object.hasOwn(backup.databases, name),
  );
  const copiedTables = lastBackup?.databases[name]?.tables ?? [];
  const missedTables = (lastBackup?.missing ?? []).flatMap(({ what }) =>
    what.startsWith(`${name}.`) ? what.slice(name.length + 1) : [],
  );

  const views = new Set(namesInDatabase(definitions.views));
  const earlierTables = [...copiedTables, ...missedTables].filter(table => !views.has(table));
  return [...new Set([...tables, ...namesInDatabase(definitions.tables), ...earlierTables])];
}

/**
 * Reports the tables that a backup owes, and that its snapshots lack. A table that is gone by now is no flaw of the
 * backup. Neither is a scratch table that was absent at the moment of the snapshot, even if its job has made it again.
 * @returns the others, which are missing
 */
export async function reportMissingTables(
  run: BackupOrRestoreRun,
  omittedTables: readonly OmittedTableOrDatabase[],
): Promise<OmittedTableOrDatabase[]> {
  const scratchPatterns = run.options.desired.cluster.backup?.scratch_tables;
  const scratchTables = omittedTables.filter(
    ({ what, why }) => why === REBUILT_MESSAGE && isScratchTable(what, scratchPatterns),
  );
  if (scratchTables.length > 0)
    run.advice.push(
      `These scratch tables are not in the backup: ${abbreviateList(namesOf(scratchTables), 20)}.`,
    );

  const neededTables = omittedTables.filter(table => !scratchTables.includes(table));
  const droppedNames = await findDroppedTables(run, namesOf(neededTables));
  if (droppedNames.size > 0)
    run.advice.push(
      `These tables were dropped or renamed, and are not in the backup: ${abbreviateList([...droppedNames], 20)}.`,
    );

  const missing = neededTables.filter(({ what }) => !droppedNames.has(what));
  for (const { what: name, why } of missing) {
    const message = `The table ${name} is not in the backup: ${why}.`;
    const problem = makeProblem({
      code: 'E_BACKUP',
      step: 'backup',
      message,
      hint: backupFailureHint(why),
    });
    run.addResults([{ item: 'table', name, kind: 'failed', problem }]);
  }
  return missing;
}

const namesOf = (tables: readonly OmittedTableOrDatabase[]): string[] =>
  tables.map(({ what }) => what);

async function findDroppedTables(
  { access: { sql }, polling, options }: BackupOrRestoreRun,
  tableNames: readonly string[],
): Promise<ReadonlySet<string>> {
  const unseenTables = new Set(tableNames);
  const hasSoughtTable = (database: string) =>
    tableNames.some(table => table.startsWith(`${database}.`));

  for (let look = 0; look < LOOKS_FOR_ABSENT_TABLE && unseenTables.size > 0; look++) {
    if (look > 0) await waitForNextPoll(polling, options.signal, BACKUP_INTERRUPTED_PROBLEM);

    const databases = await listUserDatabases(sql);
    for (const database of databases.filter(({ name }) => hasSoughtTable(name)))
      for (const table of await readDataTableNames(sql, database))
        unseenTables.delete(`${database.name}.${table}`);
  }

  return unseenTables;
}
