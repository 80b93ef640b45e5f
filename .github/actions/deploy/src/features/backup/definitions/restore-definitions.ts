import { abbreviateList } from '#compiler/base/message-text.ts';
import { grantStatement } from '../../../remote/starrocks/accounts/grants.ts';
import { readExistingTables } from '../../../remote/starrocks/databases.ts';
import type { ItemResult } from '../../../report/item-result.ts';
import { openResult } from '../decide/item-results.ts';
import { BACKUP_FILE_NAMES, type BackupManifest } from '../decide/manifest.ts';
import {
  type RestorePlan,
  type RestoreScope,
  restoreScopeName,
  restoresUnderDifferentName,
  scopeHasDatabase,
} from '../decide/restore-plan.ts';
import { applyDefinitions, describeGains } from './apply-definitions.ts';
import {
  type ClusterDefinitions,
  definitionsOfCluster,
  definitionsOfDatabase,
  definitionsOfTable,
  NO_DEFINITIONS,
} from './definitions.ts';
import type { Session } from './sql-changes.ts';
import type { TableSettings } from './tables-and-views.ts';
import { namesakesOfBareNames, viewLabel } from './views.ts';

/** The users, grants, views and settings that a backup keeps beside its data snapshots. */
export interface SavedDefinitions {
  /** The content of definitions.json; empty if the backup has a script instead. */
  readonly definitions: ClusterDefinitions;
  /** The content of definitions.sql, which comes back only as a whole. `limits` says in sentences what it cannot hold. */
  readonly script: { readonly definitions: ClusterDefinitions; readonly limits: string } | null;
}

/** Gives each routine load the offsets that the backup has read around the snapshot of its database. */
export function withSnapshotOffsets(
  saved: SavedDefinitions,
  { databases }: BackupManifest,
): SavedDefinitions {
  const loads = saved.definitions.loads.map(load => {
    const boundsByJob = new Map(Object.entries(databases[load.database]?.offsets ?? {}));
    return { ...load, bounds: boundsByJob.get(load.name) };
  });
  return { ...saved, definitions: { ...saved.definitions, loads } };
}

/** Returns the databases that had tables when the backup was made, but whose data is not in the backup. */
export function databasesWithoutSnapshot(
  { databases }: BackupManifest,
  { definitions }: SavedDefinitions,
): string[] {
  const databasesWithTables = new Set(definitions.tables.map(({ database }) => database));
  return [...databasesWithTables].filter(name => !Object.hasOwn(databases, name));
}

/** Returns the saved settings of the tables that a plan restores, with the names that the restored tables get. */
export function restoredTableSettings(
  { definitions }: SavedDefinitions,
  { sourceDatabase, targetDatabase, tables }: RestorePlan,
): TableSettings[] {
  const restoredNames = new Map(tables.map(table => [table.nameInBackup, table.restoredName]));

  return definitions.tables.flatMap(settings => {
    const table =
      settings.database === sourceDatabase ? restoredNames.get(settings.table) : undefined;
    return table === undefined ? [] : { ...settings, database: targetDatabase, table };
  });
}

/** The data whose definitions are to be restored. */
export interface DefinitionsTarget {
  readonly scope: RestoreScope;
  readonly plans: readonly RestorePlan[];
  /** The databases whose data did not come back. They get no views, or the next restore would find them in use. */
  readonly failedDatabases: readonly string[];
  /** True if a killed run may have restored some of the definitions already. */
  readonly isResumedRestore: boolean;
  /** How many BEs can hold a replica. */
  readonly backendCount: number;
  /** The release that the leader runs. */
  readonly release?: string;
}

/** Returns the sentences about the users and roles that `restoreDefinitions` would create, and the rights it would give. */
export async function describeRightsToRestore(
  sql: Session,
  saved: SavedDefinitions,
  target: DefinitionsTarget,
): Promise<string[]> {
  if (saved.script !== null && target.scope.kind !== 'all') return [];

  const wanted = await definitionsToRestore(sql, saved, target);
  return describeGains(wanted, { ...target, sql });
}

/**
 * Restores the users, grants, views and settings that belong to the restored data, and returns a result for each. The
 * messages name every new user, role and right. Closes the session of `sql`, so nothing else may use it meanwhile.
 */
export async function restoreDefinitions(
  sql: Session,
  saved: SavedDefinitions,
  target: DefinitionsTarget,
  reportActivity: (activity: string) => void,
): Promise<ItemResult[]> {
  const wanted = await definitionsToRestore(sql, saved, target);
  const cluster = { ...target, sql, backendCount: Math.max(1, target.backendCount) };
  if (saved.script === null)
    return withDoubtfulViews(
      await applyDefinitions(wanted, cluster, reportActivity),
      saved.definitions,
    );

  const name = BACKUP_FILE_NAMES.definitions;
  const limitsOfScript: ItemResult = {
    item: 'definition',
    kind: 'present',
    name,
    message: saved.script.limits,
  };
  if (target.scope.kind !== 'all') return [...onlyInScript(wanted, target.scope), limitsOfScript];

  const results = await applyDefinitions(wanted, cluster, reportActivity);
  const hasGuessedRoles = results.some(
    result => /^SET DEFAULT ROLE /.test(result.name) && result.kind === 'verified',
  );
  const roleResults = hasGuessedRoles
    ? [openResult('differs', 'the default roles', ALL_ROLES)]
    : [];
  return [...results, ...roleResults, limitsOfScript];
}

/** Does not call a new view verified if it may read another table than it did before. */
function withDoubtfulViews(
  results: readonly ItemResult[],
  { tables, views }: ClusterDefinitions,
): ItemResult[] {
  const viewsByLabel = new Map(views.map(view => [viewLabel(view), view]));
  const allTables = [...tables, ...views];

  return results.map(result => {
    const view = result.kind === 'verified' ? viewsByLabel.get(result.name) : undefined;
    const namesakes = view === undefined ? [] : namesakesOfBareNames(view, allTables);
    if (view === undefined || namesakes.length === 0) return result;

    const message = `The query of ${result.name} names tables without their database, and now reads those of ${view.database}. If it has read ${abbreviateList(namesakes, 3)} before, create it again.`;
    return openResult('not-compared', result.name, message);
  });
}

const ALL_ROLES =
  'This backup does not know default roles, so all roles of a user are in force at each login. SET DEFAULT ROLE chooses fewer.';

/** Names the definitions of a database or table in a script, which come back only with `all`. */
function onlyInScript(
  { accounts, views, loads }: ClusterDefinitions,
  scope: RestoreScope,
): ItemResult[] {
  const names = [
    ...accounts.grants.map(grantStatement),
    ...views.filter(({ type }) => type !== 'VIEW').map(viewLabel),
    ...loads.map(({ database, name }) => `the routine load ${database}.${name}`),
  ];

  const reason = `This backup has it only in ${BACKUP_FILE_NAMES.definitions}`;
  return names.map(name =>
    openResult(
      'left-out',
      name,
      `${reason}, so it did not come back with ${restoreScopeName(scope)}: ${name}.`,
    ),
  );
}

async function definitionsToRestore(
  sql: Session,
  saved: SavedDefinitions,
  { scope, plans, failedDatabases }: DefinitionsTarget,
): Promise<ClusterDefinitions> {
  const definitions = saved.script?.definitions ?? saved.definitions;
  if (scope.kind === 'all')
    return definitionsOfCluster(
      definitions,
      name => scopeHasDatabase(scope, name) && !failedDatabases.includes(name),
    );
  if (failedDatabases.includes(scope.database)) return NO_DEFINITIONS;

  // Data that is restored as a copy under another name gets only its table settings, and no grants or views.
  if (plans.some(restoresUnderDifferentName))
    return { ...NO_DEFINITIONS, tables: plans.flatMap(plan => restoredTableSettings(saved, plan)) };
  if (scope.kind === 'database') return definitionsOfDatabase(definitions, scope.database);

  const tablesByDatabase = await readExistingTables(sql, scope.database);
  const existingTables = [...(tablesByDatabase.get(scope.database)?.keys() ?? [])];
  return definitionsOfTable(definitions, scope, existingTables);
}
