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
export function swapTableNames(what: string): { database: string; tableNames: readonly [string, string, string] } {
  const scope = parseRestoreScope(what);
  if (scope.kind !== 'table') throw noSuchTableError(what);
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
  asked: string,
  tables: ReadonlyMap<string, LiveTable>,
  restores: readonly RecordedRestore[],
): SwapDecision {
  const { database, tableNames } = swapTableNames(asked);
  const [name, restored, kept] = tableNames;
  const what = `${database}.${name}`;
  const original = tables.get(name);
  if (original === undefined) throw noSuchTableError(what);
  if (tables.has(restored) && tables.has(kept))
    throw notSwappedError(what, `${database}.${kept} is there already`, 'Rename it, or drop it yourself (DROP TABLE).');
  const record = restores.find(one => one.what === what && one.isCopy);
  const isAsRestored = (table: LiveTable): boolean => tableDigest(table) === record?.digests?.[restored];
  // A swap that was killed halfway has already given the copy the name for the original.
  const copy = tables.get(restored) ?? [...tables.values()].find(one => one.name === kept && isAsRestored(one));
  const again = `\`${restoreCommand({}, [what])}\``;
  if (copy === undefined)
    throw notSwappedError(what, `there is no ${database}.${restored}`, `${again} brings it back.`);
  if (record?.isVerified === true && isAsRestored(copy))
    return {
      database,
      original,
      copy,
      newNameOfOriginal: kept,
      backupName: record.backup,
      savedLoads: record.loads ?? [],
    };
  const why = record?.isVerified === true ? 'has changed since it came back' : 'was not found equal to a backup';
  const next = record?.todo.includes('rows') === true ? `${again} compares it` : `Drop it, and run ${again} again`;
  const byHand = `ALTER TABLE ${sqlName(database, name)} SWAP WITH ${sqlName(copy.name)};`;
  const hint = `${next}. If you trust it as it is, give it the grants of ${name} and run: ${byHand}`;
  throw notSwappedError(what, `${database}.${copy.name} ${why}`, hint);
}

const noSuchTableError = (what: string): DeployError =>
  notSwappedError(what, 'the cluster has no such table', 'Write a table as DATABASE.TABLE.');

export const notSwappedError = (what: string, why: string, hint = 'Fix that, and run this again.'): DeployError =>
  restoreError(`${what} was not replaced: ${why}.`, hint);
