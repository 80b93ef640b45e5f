import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import type { ExistingTables } from '../../../remote/starrocks/databases.ts';
import { type BackupManifest, type CopiedDatabase, copiedUserDatabases } from './manifest.ts';

/** A table's name in the backup, and the name that it is restored under. */
interface RestoredTable {
  readonly nameInBackup: string;
  readonly restoredName: string;
  /** The only partition to restore; if absent, the whole table is restored. */
  readonly partition?: string;
}

/** The plan for one RESTORE statement. It never overwrites a table. */
export interface RestorePlan extends Pick<CopiedDatabase, 'snapshot' | 'timestamp' | 'as_of'> {
  /** The database in the backup. */
  readonly sourceDatabase: string;
  /** The database that it is restored into. */
  readonly targetDatabase: string;
  readonly tables: readonly RestoredTable[];
  /** The whole database is restored, with its views and functions. */
  readonly isWholeDatabase: boolean;
}

/** The part of a backup that the user asks to restore. */
export type RestoreScope =
  /** `all` also restores users and other cluster-wide objects. Its `databases` is null for every database. */
  | { readonly kind: 'all'; readonly databases: readonly string[] | null }
  | { readonly kind: 'database'; readonly database: string }
  | { readonly kind: 'table'; readonly database: string; readonly table: string };

/** The argument that restores every database, with users, grants and views, onto an empty cluster. */
export const RESTORE_ALL = 'all';

/** Whether `--databases` is `all`, as `backup.databases` may be. */
export const namesAllDatabases = (names: readonly string[] | null | undefined): boolean =>
  names?.join().toLowerCase() === RESTORE_ALL;

/** The suffix of a table or database that is restored next to an existing one. */
export const RESTORED_SUFFIX = '_restored';

/**
 * Parses the argument of the `restore` command, which says what to restore.
 * @param what `all`, a database, or a table as `sales.orders`; as in SQL, names may be in backquotes
 *   and behind `default_catalog.`
 * @param databases the value of `--databases`
 * @throws DeployError E_INPUT if `databases` is given with anything but `all`
 */
export function parseRestoreScope(what: string, databases: readonly string[] | null = null): RestoreScope {
  if (what === RESTORE_ALL) return { kind: 'all', databases: namesAllDatabases(databases) ? null : databases };
  if (databases !== null) {
    const hint = `Leave out \`--databases\`, or write \`${RESTORE_ALL}\` in place of ${what}.`;
    throw new DeployError({ code: 'E_INPUT', message: `Only \`${RESTORE_ALL}\` takes a choice of databases.`, hint });
  }
  // The name of a database has no dot.
  const [first = '', ...rest] = what.replace(/^(`?)default_catalog\1\./, '').split('.');
  const database = unquoted(first);
  return rest.length === 0
    ? { kind: 'database', database }
    : { kind: 'table', database, table: unquoted(rest.join('.')) };
}

const unquoted = (name: string): string => /^`(.+)`$/s.exec(name)?.[1]?.replaceAll('``', '`') ?? name;

/** Returns `all`, `sales` or `sales.orders`. */
export const restoreScopeName = (part: RestoreScope): string =>
  part.kind === 'all' ? RESTORE_ALL : part.kind === 'database' ? part.database : `${part.database}.${part.table}`;

export const scopeHasDatabase = (part: RestoreScope, name: string): boolean =>
  part.kind === 'all' ? (part.databases?.includes(name) ?? true) : part.database === name;

/** Returns a plan for each database in `part` whose wanted data the backup has, with the original names as targets. */
export const planRestoreToOriginalNames = (part: RestoreScope, backup: BackupManifest): RestorePlan[] =>
  copiedUserDatabases(backup)
    .filter(
      ([name, { tables }]) => scopeHasDatabase(part, name) && (part.kind !== 'table' || tables.includes(part.table)),
    )
    .map(([database, { snapshot, timestamp, as_of, tables: all }]) => ({
      snapshot,
      timestamp,
      as_of,
      sourceDatabase: database,
      targetDatabase: database,
      isWholeDatabase: part.kind !== 'table',
      tables: (part.kind === 'table' ? [part.table] : all).map(table => ({ nameInBackup: table, restoredName: table })),
    }));

/** Returns the part of the backup that a plan restores: `sales` or `sales.orders`. */
export const restoredPartName = ({ sourceDatabase, targetDatabase, tables, isWholeDatabase }: RestorePlan): string =>
  isWholeDatabase || sourceDatabase !== targetDatabase
    ? sourceDatabase
    : `${sourceDatabase}.${tables[0]?.nameInBackup}`;

/** Returns the part with its new name, if it gets one: `sales` or `sales.orders as sales.orders_restored`. */
export function restorePlanText(plan: RestorePlan): string {
  const target =
    plan.sourceDatabase === plan.targetDatabase
      ? `${plan.targetDatabase}.${plan.tables[0]?.restoredName}`
      : plan.targetDatabase;
  return `${restoredPartName(plan)}${restoresUnderDifferentName(plan) ? ` as ${target}` : ''}`;
}

/** Returns the plan with `_restored` appended to its target names, for use when the original names are taken. */
export const withRestoredSuffix = (plan: RestorePlan): RestorePlan =>
  plan.isWholeDatabase
    ? { ...plan, targetDatabase: `${plan.targetDatabase}${RESTORED_SUFFIX}`, isWholeDatabase: false }
    : {
        ...plan,
        tables: plan.tables.map(({ nameInBackup }) => ({
          nameInBackup,
          restoredName: `${nameInBackup}${RESTORED_SUFFIX}`,
        })),
      };

export const restoresUnderDifferentName = ({ sourceDatabase, targetDatabase, tables }: RestorePlan): boolean =>
  sourceDatabase !== targetDatabase || tables.some(table => table.nameInBackup !== table.restoredName);

/**
 * Decides where data is restored: under its original name if that is free, otherwise as a copy with a suffix.
 * @param plans from `planRestoreToOriginalNames`, without those that an earlier run has begun
 * @throws DeployError E_RESTORE if no name is free
 */
export function resolveRestoreNameConflicts(
  part: RestoreScope,
  plans: readonly RestorePlan[],
  present: ExistingTables,
): RestorePlan[] {
  const takenIn = ({ targetDatabase, tables }: RestorePlan): string | undefined => {
    const there = [...(present.get(targetDatabase)?.keys() ?? [])];
    if (part.kind !== 'table') return there.length > 0 ? targetDatabase : undefined;
    return tables
      .filter(table => there.includes(table.restoredName))
      .map(table => `${targetDatabase}.${table.restoredName}`)[0];
  };
  const taken = plans.flatMap(plan => takenIn(plan) ?? []);
  if (taken.length === 0) return [...plans];
  if (part.kind === 'all') {
    throw restoreError(
      `The cluster has tables in ${taken.join(', ')}, which \`${RESTORE_ALL}\` would overwrite.`,
      'Choose the other databases with `--databases`. Or restore one database or table: it comes back beside what is there.',
    );
  }
  const [also] = plans.flatMap(plan => takenIn(withRestoredSuffix(plan)) ?? []);
  if (also === undefined) return plans.map(withRestoredSuffix);
  throw restoreError(
    `${also} already exists, perhaps from an earlier restore.`,
    `Rename it, or drop it yourself (DROP ${part.kind.toUpperCase()}).`,
  );
}

/**
 * Returns advice to RECOVER a missing database or table, because StarRocks keeps dropped objects in a recycle bin for a
 * day, unless the DROP had FORCE. It does not look into the bin: only recent releases can list it, and on 4.1 the
 * listing fails once the bin holds a database. So the advice promises nothing, and says how to undo its RENAME.
 * @returns the sentences for before and after the restore has taken the name; null if the database or table exists
 */
export function recycleBinAdvice(
  part: RestoreScope,
  present: ExistingTables,
): Record<'before' | 'after', string> | null {
  if (part.kind === 'all') return null;
  const tables = present.get(part.database);
  const isTable = part.kind === 'table' && tables !== undefined;
  if (isTable ? tables.has(part.table) : tables !== undefined) return null;
  const names = isTable ? [part.database, part.table] : [part.database];
  const name = isTable ? part.table : part.database;
  const aside = `${name}${RESTORED_SUFFIX}`;
  const object = (last: string): string =>
    isTable ? `TABLE ${sqlName(part.database, last)}` : `DATABASE ${sqlName(last)}`;
  const rename = (from: string, to: string): string => `ALTER ${object(from)} RENAME ${sqlName(to)};`;
  const recover = `RECOVER ${object(name)};`;
  const kept = `If ${names.join('.')} was dropped in the last day and without FORCE, StarRocks may still have it, with its newest rows and its grants.`;
  return {
    before: `${kept} First try this: ${recover}`,
    after: `${kept} To take that instead: ${rename(name, aside)} ${recover} If RECOVER fails: ${rename(aside, name)}`,
  };
}

export const restoreError = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_RESTORE', message, hint });
