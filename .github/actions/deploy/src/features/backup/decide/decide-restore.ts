import { abbreviateList } from '#compiler/base/message-text.ts';
import { nearestMatch } from '#compiler/diagnostics/nearest.ts';
import { splitList } from '../../../base/split-list.ts';
import type { ExistingTables } from '../../../remote/starrocks/databases.ts';
import type { ItemResult } from '../../../report/item-result.ts';
import {
  type BackupCatalog,
  type BackupWish,
  backupHolds,
  chooseBackup,
  isOfSameCluster,
  newerSoundBackups,
  otherBackupAdvice,
} from './choose-backup.ts';
import {
  type Backup,
  copiedUserDatabases,
  damagedBackupText,
  selectionIncludesDatabases,
  tableNamesOf,
} from './manifest.ts';
import {
  planRestoreToOriginalNames,
  RESTORE_ALL,
  type RestorePlan,
  type RestoreScope,
  resolveRestoreNameConflicts,
  restoredPartName,
  restoreError,
  restoreScopeName,
  scopeHasDatabase,
  withRestoredSuffix,
} from './restore-plan.ts';
import { jobOfRecordedRestore, type RecordedRestore, type RestoreJob } from './restore-record.ts';

/** Everything that a restore observes before it decides. */
export interface RestoreWorld extends BackupCatalog {
  readonly tables: ExistingTables;
  /** The recorded restores of this cluster, the newest first. */
  readonly restores: readonly RecordedRestore[];
  /** By database, the last restore job. */
  readonly lastJobByDatabase: ReadonlyMap<string, RestoreJob>;
}

export interface RestoreIntent extends BackupWish {
  readonly scope: RestoreScope;
}

/** The restore of one database's data. */
export interface RestoreStep {
  readonly plan: RestorePlan;
  /** The record of an unfinished restore that this step goes on with; null if the step sends a RESTORE. */
  readonly restoreToResume: RecordedRestore | null;
}

export interface RestoreDecision {
  readonly backup: Backup;
  readonly steps: readonly RestoreStep[];
  /** False if an earlier run has restored users and grants. They may have been revoked on purpose since. */
  readonly restoresDefinitions: boolean;
  /** The results that are known before anything runs: damage, and the parts that the backup lacks. */
  readonly results: readonly ItemResult[];
  readonly notes: readonly string[];
}

/**
 * Decides which backup a restore reads, under which names the data comes back, and which unfinished restores go on.
 * @throws DeployError E_RESTORE if a person has to choose, if the backup lacks the part, or if no name is free
 */
export function decideRestore(intent: RestoreIntent, world: RestoreWorld): RestoreDecision {
  const { scope } = intent;
  const unfinished = world.backups.filter(
    backup => resumableSteps(scope, backup, world).length > 0,
  );
  const backup = chooseBackup(world, intent, { restores: world.restores, unfinished });
  refuseIfBackupLacksScope(scope, backup, world);

  const resumedSteps = resumableSteps(scope, backup, world);
  const otherPlans = planRestoreToOriginalNames(scope, backup).filter(
    plan => !resumedSteps.some(isStepOf(plan)),
  );
  const newPlans = resolveRestoreNameConflicts(scope, otherPlans, world.tables);
  const newSteps = newPlans.map(plan => ({ plan, restoreToResume: null }));

  return {
    backup,
    // Unfinished restores come first, because StarRocks may be deleting the old partitions of their tables.
    steps: [...resumedSteps, ...newSteps],
    restoresDefinitions:
      resumedSteps.length === 0 || newSteps.length > 0 || resumedSteps.some(owesDefinitions),
    results: [...damageResults(backup), ...leftOutResults(intent, backup, world)],
    notes: [
      ...foreignBackupNotes(scope, backup, world),
      ...newerBackupNotes(intent, backup, world),
      ...olderTableNotes(scope, backup, world),
    ],
  };
}

const isStepOf = (plan: RestorePlan) => (step: RestoreStep) =>
  step.plan.sourceDatabase === plan.sourceDatabase;
const owesDefinitions = ({ restoreToResume }: RestoreStep): boolean =>
  restoreToResume?.todo.includes('definitions') === true;

/** Returns the restores from this backup that the record calls unfinished, and whose tables are there or on the way. */
function resumableSteps(
  scope: RestoreScope,
  backup: Backup,
  { restores, lastJobByDatabase, tables }: RestoreWorld,
): RestoreStep[] {
  return planRestoreToOriginalNames(scope, backup).flatMap(original => {
    const restoreToResume = restores.find(({ what }) => what === restoredPartName(original));
    if (restoreToResume?.backup !== backup.name || restoreToResume.todo.length === 0) return [];
    if (restoreToResume.isCopy && scope.kind === 'all') return [];

    const plan = restoreToResume.isCopy ? withRestoredSuffix(original) : original;
    const job = jobOfRecordedRestore(
      restoreToResume,
      plan.snapshot,
      lastJobByDatabase.get(plan.targetDatabase),
    );
    const hasJobEnded = restoreToResume.digests !== undefined || job?.state === 'finished';
    const hasTables = plan.tables.some(({ restoredName }) =>
      tables.get(plan.targetDatabase)?.has(restoredName),
    );

    const isResumable = hasJobEnded ? hasTables : job !== undefined;
    return isResumable ? { plan, restoreToResume } : [];
  });
}

function refuseIfBackupLacksScope(scope: RestoreScope, backup: Backup, world: RestoreWorld): void {
  const databases = [
    ...copiedUserDatabases(backup).map(([name]) => name),
    ...(backup.without_tables ?? []),
  ];
  const tables = tableNamesOf(backup);
  const savedNames = scope.kind === 'table' ? tables : databases;
  const wantedNames = scope.kind === 'all' ? (scope.databases ?? []) : [restoreScopeName(scope)];
  const absentName = wantedNames.find(name => !savedNames.includes(name));
  if (absentName === undefined) return;

  const advice = otherBackupAdvice(world, backup, absentName);
  const omitted = backup.missing.find(
    ({ what }) => what === absentName || what === absentName.split('.')[0],
  );
  if (omitted !== undefined) {
    const message = `The backup ${backup.name} could not copy ${absentName}: ${omitted.why.replace(/\.$/, '')}.`;
    throw restoreError(message, advice ?? 'No other backup has it.');
  }

  const message = `The backup ${backup.name} has no database and no table ${absentName}.`;
  throw restoreError(message, advice ?? unknownNameHint(absentName, scope, databases, tables));
}

/** Guesses what a person meant by a name that is none of the backup's databases and tables. */
function unknownNameHint(
  name: string,
  scope: RestoreScope,
  databases: readonly string[],
  tables: readonly string[],
): string {
  if (splitList(name).length > 1) return 'Restore one table or database at a time.';

  const tablesOfThatName = tables.filter(table => table.endsWith(`.${name}`));
  const validNames = [...databases, ...tables, ...(scope.kind === 'all' ? [] : [RESTORE_ALL])];
  const suggestion = abbreviateList(tablesOfThatName, 5) || nearestMatch(name, validNames);
  if (suggestion !== undefined) return `Did you mean ${suggestion}?`;

  return `It has the databases ${databases.join(', ') || 'of an empty cluster'}. Write a table as DATABASE.TABLE.`;
}

function damageResults({ name, damaged }: Backup): ItemResult[] {
  if (damaged === undefined) return [];
  return [{ item: 'backup', name, kind: 'damaged', message: damagedBackupText(name, damaged.why) }];
}

function leftOutResults(
  { scope, databases }: RestoreIntent,
  backup: Backup,
  world: RestoreWorld,
): ItemResult[] {
  const { name, chosen, missing } = backup;
  const isWanted = (what: string): boolean => scope.kind !== 'table' && isInScope(scope, what);
  const results = missing
    .filter(({ what }) => isWanted(what))
    .map(({ what }): ItemResult => {
      const advice = otherBackupAdvice(world, backup, what) ?? 'So do all others.';
      const message = `The backup ${name} lacks ${what}. ${advice}`;
      return {
        item: what.includes('.') ? 'table' : 'database',
        name: what,
        kind: 'left-out',
        message,
      };
    });

  if (scope.kind !== 'all' || selectionIncludesDatabases(chosen, databases)) return results;

  const message = `The backup ${name} was made of ${abbreviateList(chosen ?? [], 5)} only.`;
  return [...results, { item: 'backup', name, kind: 'left-out', message }];
}

const isInScope = (scope: RestoreScope, what: string): boolean =>
  scopeHasDatabase(scope, what.split('.')[0] ?? '');

function foreignBackupNotes(
  scope: RestoreScope,
  { name, foreign }: Backup,
  world: RestoreWorld,
): string[] {
  if (world.externalSource !== undefined) return [];

  const opening =
    'Another cluster of this name, or an earlier one on these machines, has made the backup';
  if (foreign === true) return [`${opening} ${name}.`];

  // The tables that came from a lost cluster may have been dropped since, and others created under their names.
  const earlier = world.backups.find(
    other =>
      other.foreign === true &&
      other.name < name &&
      planRestoreToOriginalNames(scope, other).length > 0,
  );
  return earlier === undefined ? [] : [`${opening} ${earlier.name}. \`--from\` takes that one.`];
}

/** Names the newer backups that `chooseBackup` does not ask about, such as those of a drill beside production. */
function newerBackupNotes(
  { scope, backupName }: RestoreIntent,
  backup: Backup,
  { backups }: RestoreWorld,
): string[] {
  if (backupName !== '') return [];

  return newerSoundBackups(backups, backup, scope).map(
    ({ name }) =>
      `Another cluster of this name has made the newer backup ${name}. \`--from\` takes that one.`,
  );
}

/** Names the tables that only older backups have. Somebody may have dropped them by mistake before this backup. */
function olderTableNotes(scope: RestoreScope, backup: Backup, world: RestoreWorld): string[] {
  if (scope.kind === 'table') return [];

  const olderBackups = world.backups
    .filter(isOfSameCluster(backup))
    .filter(other => other.name < backup.name && !other.damaged);
  const knownNames = new Set([...tableNamesOf(backup), ...backup.missing.map(({ what }) => what)]);
  const goneTables = [...new Set(olderBackups.flatMap(tableNamesOf))].filter(
    table =>
      isInScope(scope, table) &&
      !knownNames.has(table) &&
      !knownNames.has(table.split('.')[0] ?? ''),
  );
  if (goneTables.length === 0) return [];

  const tablesWithBackups = goneTables.map(table => {
    const lastBackup = olderBackups.find(older => backupHolds(older, table));
    return `${table} (${lastBackup?.name})`;
  });
  return [`Only older backups have ${abbreviateList(tablesWithBackups, 5)}. \`--from\` takes one.`];
}
