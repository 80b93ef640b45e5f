import type { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { restoreCommand } from './choose-backup.ts';
import { type LiveTable, tableDigest } from './compare-table.ts';
import { parseRestoreScope, RESTORED_SUFFIX, restoreError } from './restore-plan.ts';
import type { RecordedRestore } from './restore-record.ts';

export interface SwapDecision {
  readonly database: string;
  readonly original: LiveTable;
  readonly copy: LiveTable;
  /** The name that the original gets. */
  readonly newNameOfOriginal: string;
  /** The name of the backup that the copy came from. */
  readonly backupName: string;
  readonly savedLoads: NonNullable<RecordedRestore['loads']>;
}

/** Returns the tables that a swap looks at: the original, its copy, and the name under which the original stays. */
export function swapTableNames(scopeText: string): {
  database: string;
  tableNames: readonly [string, string, string];
} {
  const scope = parseRestoreScope(scopeText);
  if (scope.kind !== 'table') throw noSuchTableError(scopeText);

  const { database, table } = scope;
  return { database, tableNames: [table, `${table}${RESTORED_SUFFIX}`, `${table}_replaced`] };
}

/**
 * Finds the copy that may replace a table: one that a restore has compared with its backup, and that nobody has changed
 * since.
 * @param tables those of `swapTableNames` that exist
 * @throws DeployError E_RESTORE if there is no such copy
 */
export function decideSwap(
  scopeText: string,
  tables: ReadonlyMap<string, LiveTable>,
  restores: readonly RecordedRestore[],
): SwapDecision {
  const { database, tableNames } = swapTableNames(scopeText);
  const [name, restoredName, replacedName] = tableNames;
  const fullName = `${database}.${name}`;

  const original = tables.get(name);
  if (original === undefined) throw noSuchTableError(fullName);
  if (tables.has(restoredName) && tables.has(replacedName)) {
    const hint = 'Rename it, or drop it yourself (DROP TABLE).';
    throw notSwappedError(fullName, `${database}.${replacedName} is there already`, hint);
  }

  const record = restores.find(restore => restore.what === fullName && restore.isCopy);
  const isAsRestored = (table: LiveTable): boolean =>
    tableDigest(table) === record?.digests?.[restoredName];
  const quotedRestoreCommand = `\`${restoreCommand({}, [fullName])}\``;

  // A swap that was killed halfway has already given the copy the name for the original.
  const copy =
    tables.get(restoredName) ??
    [...tables.values()].find(table => table.name === replacedName && isAsRestored(table));
  if (copy === undefined)
    throw notSwappedError(
      fullName,
      `there is no ${database}.${restoredName}`,
      `${quotedRestoreCommand} brings it back.`,
    );

  if (record?.isVerified === true && isAsRestored(copy))
    return {
      database,
      original,
      copy,
      newNameOfOriginal: replacedName,
      backupName: record.backup,
      savedLoads: record.loads ?? [],
    };

  const why =
    record?.isVerified === true
      ? 'has changed since it came back'
      : 'was not found equal to a backup';
  const awaitsComparison = record?.todo.includes('rows') === true;
  const nextStep = awaitsComparison
    ? `${quotedRestoreCommand} compares it`
    : `Drop it, and run ${quotedRestoreCommand} again`;
  const swapStatement = `ALTER TABLE ${sqlName(database, name)} SWAP WITH ${sqlName(copy.name)};`;
  const hint = `${nextStep}. If you trust it as it is, give it the grants of ${name} and run: ${swapStatement}`;
  throw notSwappedError(fullName, `${database}.${copy.name} ${why}`, hint);
}

const noSuchTableError = (table: string): DeployError =>
  notSwappedError(table, 'the cluster has no such table', 'Write a table as DATABASE.TABLE.');

export const notSwappedError = (
  table: string,
  why: string,
  hint = 'Fix that, and run this again.',
): DeployError => restoreError(`${table} was not replaced: ${why}.`, hint);
