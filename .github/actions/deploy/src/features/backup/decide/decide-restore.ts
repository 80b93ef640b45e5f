import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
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
  const unfinished = world.backups.filter(one => resumableSteps(scope, one, world).length > 0);
  const backup = chooseBackup(world, intent, { restores: world.restores, unfinished });
  refuseIfBackupLacksScope(scope, backup, world);
  const resumed = resumableSteps(scope, backup, world);
  const others = planRestoreToOriginalNames(scope, backup).filter(plan => !resumed.some(isStepOf(plan)));
  const fresh = resolveRestoreNameConflicts(scope, others, world.tables).map(plan => ({ plan, restoreToResume: null }));
  return {
    backup,
    // Unfinished restores come first, because StarRocks may be deleting the old partitions of their tables.
    steps: [...resumed, ...fresh],
    restoresDefinitions: resumed.length === 0 || fresh.length > 0 || resumed.some(owesDefinitions),
    results: [...damageResults(backup), ...leftOutResults(intent, backup, world)],
    notes: [
      ...foreignBackupNotes(scope, backup, world),
      ...newerBackupNotes(intent, backup, world),
      ...olderTableNotes(scope, backup, world),
    ],
  };
}

const isStepOf = (plan: RestorePlan) => (step: RestoreStep) => step.plan.sourceDatabase === plan.sourceDatabase;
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
    const job = jobOfRecordedRestore(restoreToResume, plan.snapshot, lastJobByDatabase.get(plan.targetDatabase));
    const hasEnded = restoreToResume.digests !== undefined || job?.state === 'finished';
    const isThere = plan.tables.some(({ restoredName }) => tables.get(plan.targetDatabase)?.has(restoredName));
    return (hasEnded ? isThere : job !== undefined) ? { plan, restoreToResume } : [];
  });
}

function refuseIfBackupLacksScope(scope: RestoreScope, backup: Backup, world: RestoreWorld): void {
  const known = [...copiedUserDatabases(backup).map(([name]) => name), ...(backup.without_tables ?? [])];
  const names = scope.kind === 'table' ? tableNamesOf(backup) : known;
  const wanted = scope.kind === 'all' ? (scope.databases ?? []) : [restoreScopeName(scope)];
  const absent = wanted.find(name => !names.includes(name));
  if (absent === undefined) return;
  const omitted = backup.missing.find(({ what }) => what === absent || what === absent.split('.')[0]);
  const tables = tableNamesOf(backup);
  const sameTables = abbreviateList(
    tables.filter(name => name.endsWith(`.${absent}`)),
    5,
  );
  const meant =
    sameTables || nearestMatch(absent, [...known, ...tables, ...(scope.kind === 'all' ? [] : [RESTORE_ALL])]);
  const listing = `It has the databases ${known.join(', ') || 'of an empty cluster'}. Write a table as DATABASE.TABLE.`;
  const single = meant === undefined ? listing : `Did you mean ${meant}?`;
  const guess = splitList(absent).length > 1 ? 'Restore one table or database at a time.' : single;
  const advice = otherBackupAdvice(world, backup, absent);
  if (omitted === undefined)
    throw restoreError(`The backup ${backup.name} has no database and no table ${absent}.`, advice ?? guess);
  const message = `The backup ${backup.name} could not copy ${absent}: ${omitted.why.replace(/\.$/, '')}.`;
  throw restoreError(message, advice ?? 'No other backup has it.');
}

const damageResults = ({ name, damaged }: Backup): ItemResult[] =>
  damaged === undefined
    ? []
    : [{ item: 'backup', name, kind: 'damaged', message: damagedBackupText(name, damaged.why) }];

function leftOutResults({ scope, databases }: RestoreIntent, backup: Backup, world: RestoreWorld): ItemResult[] {
  const { name, chosen, missing } = backup;
  const isWanted = (what: string): boolean => scope.kind !== 'table' && isInScope(scope, what);
  const results = missing
    .filter(({ what }) => isWanted(what))
    .map(({ what }): ItemResult => {
      const message = `The backup ${name} lacks ${what}. ${otherBackupAdvice(world, backup, what) ?? 'So do all others.'}`;
      return { item: what.includes('.') ? 'table' : 'database', name: what, kind: 'left-out', message };
    });
  if (scope.kind !== 'all' || selectionIncludesDatabases(chosen, databases)) return results;
  const message = `The backup ${name} was made of ${abbreviateList(chosen ?? [], 5)} only.`;
  return [...results, { item: 'backup', name, kind: 'left-out', message }];
}

const isInScope = (scope: RestoreScope, what: string): boolean => scopeHasDatabase(scope, what.split('.')[0] ?? '');

function foreignBackupNotes(scope: RestoreScope, { name, foreign }: Backup, world: RestoreWorld): string[] {
  const another = 'Another cluster of this name, or an earlier one on these machines, has made the backup';
  if (world.externalSource !== undefined) return [];
  if (foreign === true) return [`${another} ${name}.`];
  // The tables that came from a lost cluster may have been dropped since, and others created under their names.
  const earlier = world.backups.find(
    one => one.foreign === true && one.name < name && planRestoreToOriginalNames(scope, one).length > 0,
  );
  return earlier === undefined ? [] : [`${another} ${earlier.name}. \`--from\` takes that one.`];
}

/** Names the newer backups that `chooseBackup` does not ask about, such as those of a drill beside production. */
const newerBackupNotes = ({ scope, backupName }: RestoreIntent, backup: Backup, { backups }: RestoreWorld): string[] =>
  (backupName === '' ? newerSoundBackups(backups, backup, scope) : []).map(
    ({ name }) => `Another cluster of this name has made the newer backup ${name}. \`--from\` takes that one.`,
  );

/** Names the tables that only older backups have. Somebody may have dropped them by mistake before this backup. */
function olderTableNotes(scope: RestoreScope, backup: Backup, world: RestoreWorld): string[] {
  if (scope.kind === 'table') return [];
  const older = world.backups.filter(isOfSameCluster(backup)).filter(one => one.name < backup.name && !one.damaged);
  const known = new Set([...tableNamesOf(backup), ...backup.missing.map(({ what }) => what)]);
  const gone = [...new Set(older.flatMap(tableNamesOf))].filter(
    name => isInScope(scope, name) && !known.has(name) && !known.has(name.split('.')[0] ?? ''),
  );
  const named = gone.map(name => `${name} (${older.find(one => backupHolds(one, name))?.name})`);
  return gone.length === 0 ? [] : [`Only older backups have ${abbreviateList(named, 5)}. \`--from\` takes one.`];
}
