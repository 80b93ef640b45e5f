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
 * @param scopeText `all`, a database, or a table as `sales.orders`; as in SQL, names may be in backquotes
 *   and behind `default_catalog.`
 * @param databases the value of `--databases`
 * @throws DeployError E_INPUT if `databases` is given with anything but `all`
 */
export function parseRestoreScope(
  scopeText: string,
  databases: readonly string[] | null = null,
): RestoreScope {
  if (scopeText === RESTORE_ALL)
    return { kind: 'all', databases: namesAllDatabases(databases) ? null : databases };
  if (databases !== null) {
    const hint = `Leave out \`--databases\`, or write \`${RESTORE_ALL}\` in place of ${scopeText}.`;
    throw new DeployError({
      code: 'E_INPUT',
      message: `Only \`${RESTORE_ALL}\` takes a choice of databases.`,
      hint,
    });
  }

  // The name of a database has no dot.
  const [databasePart = '', ...tableParts] = scopeText
    .replace(/^(`?)default_catalog\1\./, '')
    .split('.');
  const database = unquoted(databasePart);
  if (tableParts.length === 0) return { kind: 'database', database };
  return { kind: 'table', database, table: unquoted(tableParts.join('.')) };
}

const unquoted = (name: string): string =>
  /^`(.+)`$/s.exec(name)?.[1]?.replaceAll('``', '`') ?? name;

/** Returns `all`, `sales` or `sales.orders`. */
export function restoreScopeName(scope: RestoreScope): string {
  if (scope.kind === 'all') return RESTORE_ALL;
  if (scope.kind === 'database') return scope.database;
  return `${scope.database}.${scope.table}`;
}

export const scopeHasDatabase = (scope: RestoreScope, name: string): boolean =>
  scope.kind === 'all' ? (scope.databases?.includes(name) ?? true) : scope.database === name;

/** Returns a plan for each database in `scope` whose wanted data the backup has, with the original names as targets. */
export function planRestoreToOriginalNames(
  scope: RestoreScope,
  backup: BackupManifest,
): RestorePlan[] {
  const wantedDatabases = copiedUserDatabases(backup).filter(
    ([name, { tables }]) =>
      scopeHasDatabase(scope, name) && (scope.kind !== 'table' || tables.includes(scope.table)),
  );

  return wantedDatabases.map(([database, { snapshot, timestamp, as_of, tables }]) => {
    const wantedTables = scope.kind === 'table' ? [scope.table] : tables;
    return {
      snapshot,
      timestamp,
      as_of,
      sourceDatabase: database,
      targetDatabase: database,
      isWholeDatabase: scope.kind !== 'table',
      tables: wantedTables.map(table => ({ nameInBackup: table, restoredName: table })),
    };
  });
}

/** Returns the part of the backup that a plan restores: `sales` or `sales.orders`. */
export const restoredPartName = ({
  sourceDatabase,
  targetDatabase,
  tables,
  isWholeDatabase,
}: RestorePlan): string =>
  isWholeDatabase || sourceDatabase !== targetDatabase
    ? sourceDatabase
    : `${sourceDatabase}.${tables[0]?.nameInBackup}`;

/** Returns the part with its new name, if it gets one: `sales` or `sales.orders as sales.orders_restored`. */
export function restorePlanText(plan: RestorePlan): string {
  const partName = restoredPartName(plan);
  if (!restoresUnderDifferentName(plan)) return partName;

  const { sourceDatabase, targetDatabase, tables } = plan;
  const newName =
    sourceDatabase === targetDatabase
      ? `${targetDatabase}.${tables[0]?.restoredName}`
      : targetDatabase;
  return `${partName} as ${newName}`;
}

/** Returns the plan with `_restored` appended to its target names, for use when the original names are taken. */
export function withRestoredSuffix(plan: RestorePlan): RestorePlan {
  if (plan.isWholeDatabase)
    return {
      ...plan,
      targetDatabase: `${plan.targetDatabase}${RESTORED_SUFFIX}`,
      isWholeDatabase: false,
    };

  const tables = plan.tables.map(({ nameInBackup }) => ({
    nameInBackup,
    restoredName: `${nameInBackup}${RESTORED_SUFFIX}`,
  }));
  return { ...plan, tables };
}

export const restoresUnderDifferentName = ({
  sourceDatabase,
  targetDatabase,
  tables,
}: RestorePlan): boolean =>
  sourceDatabase !== targetDatabase ||
  tables.some(table => table.nameInBackup !== table.restoredName);

/**
 * Decides where data is restored: under its original name if that is free, otherwise as a copy with a suffix.
 * @param plans from `planRestoreToOriginalNames`, without those that an earlier run has begun
 * @throws DeployError E_RESTORE if no name is free
 */
export function resolveRestoreNameConflicts(
  scope: RestoreScope,
  plans: readonly RestorePlan[],
  existingTables: ExistingTables,
): RestorePlan[] {
  const takenNameOf = ({ targetDatabase, tables }: RestorePlan): string | undefined => {
    const existingNames = [...(existingTables.get(targetDatabase)?.keys() ?? [])];
    if (scope.kind !== 'table') return existingNames.length > 0 ? targetDatabase : undefined;

    const takenTable = tables.find(table => existingNames.includes(table.restoredName));
    return takenTable && `${targetDatabase}.${takenTable.restoredName}`;
  };

  const takenNames = plans.flatMap(plan => takenNameOf(plan) ?? []);
  if (takenNames.length === 0) return [...plans];
  if (scope.kind === 'all') {
    throw restoreError(
      `The cluster has tables in ${takenNames.join(', ')}, which \`${RESTORE_ALL}\` would overwrite.`,
      'Choose the other databases with `--databases`. Or restore one database or table: it comes back beside what is there. For staging, see .github/actions/deploy/docs/several-clusters.md#refresh-stagings-data.',
    );
  }

  const plansOfCopies = plans.map(withRestoredSuffix);
  const [takenNameOfCopy] = plansOfCopies.flatMap(plan => takenNameOf(plan) ?? []);
  if (takenNameOfCopy === undefined) return plansOfCopies;
  throw restoreError(
    `${takenNameOfCopy} already exists, perhaps from an earlier restore.`,
    `Rename it, or drop it yourself (DROP ${scope.kind.toUpperCase()}).`,
  );
}

/**
 * Returns advice to RECOVER a missing database or table, because StarRocks keeps dropped objects in a recycle bin for a
 * day, unless the DROP had FORCE. It does not look into the bin: only recent releases can list it, and on 4.1 the
 * listing fails once the bin holds a database. So the advice promises nothing, and says how to undo its RENAME.
 * @returns the sentences for before and after the restore has taken the name; null if the database or table exists
 */
export function recycleBinAdvice(
  scope: RestoreScope,
  existingTables: ExistingTables,
): Record<'before' | 'after', string> | null {
  if (scope.kind === 'all') return null;

  // If the database of a wanted table is gone too, the advice is about the database.
  const tables = existingTables.get(scope.database);
  const isAboutTable = scope.kind === 'table' && tables !== undefined;
  const exists = isAboutTable ? tables.has(scope.table) : tables !== undefined;
  if (exists) return null;

  const name = isAboutTable ? scope.table : scope.database;
  const fullName = isAboutTable ? `${scope.database}.${name}` : name;
  const nameOfCopy = `${name}${RESTORED_SUFFIX}`;
  const sqlObject = (objectName: string): string =>
    isAboutTable
      ? `TABLE ${sqlName(scope.database, objectName)}`
      : `DATABASE ${sqlName(objectName)}`;
  const rename = (from: string, to: string): string =>
    `ALTER ${sqlObject(from)} RENAME ${sqlName(to)};`;
  const recover = `RECOVER ${sqlObject(name)};`;

  const opening = `If ${fullName} was dropped in the last day and without FORCE, StarRocks may still have it, with its newest rows and its grants.`;
  return {
    before: `${opening} First try this: ${recover}`,
    after: `${opening} To take that instead: ${rename(name, nameOfCopy)} ${recover} If RECOVER fails: ${rename(nameOfCopy, name)}`,
  };
}

export const restoreError = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_RESTORE', message, hint });
