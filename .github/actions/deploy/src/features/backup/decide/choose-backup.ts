import { quoteCommand, spellCommand } from '#compiler/diagnostics/command-text.ts';
import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import { backupNamePrefix } from '../../../base/backup-reference.ts';
import { DeployError } from '../../../base/error.ts';
import type { ExternalBackupSource } from '../../../remote/repository/external-backups.ts';
import {
  type Backup,
  backupContentsSummary,
  backupStartTime,
  copiedUserDatabases,
  isManifestLost,
  type SelectedDatabases,
  selectionIncludesDatabases,
  tableNamesOf,
} from './manifest.ts';
import { planRestoreToOriginalNames, type RestoreScope, restoreError, restoreScopeName } from './restore-plan.ts';
import type { RecordedRestore } from './restore-record.ts';

/** The backups that a restore can read. */
export interface BackupCatalog {
  /** The newest first. */
  readonly backups: readonly Backup[];
  /** Set if they are in the folder of another cluster. */
  readonly externalSource?: Pick<ExternalBackupSource, 'location' | 'cluster'> | undefined;
}

export interface BackupWish {
  readonly scope: RestoreScope | { readonly kind: 'metadata' };
  /** The value of `--from`; '' to choose a backup. */
  readonly backupName: string;
  /** The databases that `all` stands for. */
  readonly databases?: SelectedDatabases;
}

interface RestoreHistory {
  /** The recorded restores of this cluster. */
  readonly restores: readonly RecordedRestore[];
  /** The backups from which a restore of the wanted part has begun, and has not finished. */
  readonly unfinished: readonly Backup[];
}

/**
 * Returns the backup to restore from: the one that is named, or else the newest, if nobody could mean another.
 * @throws DeployError E_RESTORE if there is none, or if two choices are reasonable; it then has the command for each
 */
export function chooseBackup(catalog: BackupCatalog, wish: BackupWish, history: RestoreHistory): Backup {
  const { backups } = catalog;
  refuseClusterSnapshots(backups);
  if (wish.backupName !== '') return namedBackup(catalog, wish);

  const [newest, ...ofOtherClusters] = newestOfEachCluster(backups, wish, history.restores);
  if (newest === undefined) throw noSuchBackupError(catalog, '');
  const unfinished = history.unfinished.filter(one => one !== newest);
  const ofFewerDatabases = newerSoundBackups(backups.filter(isOfSameCluster(newest)), newest, wish.scope);
  const choices = [newest, ...ofOtherClusters, ...unfinished, ...ofFewerDatabases].flatMap(one => {
    const sound = otherBackupsThatHave(backups, one, other => holdsPartOf(other, wish.scope));
    return one.damaged === undefined ? one : [one, ...sound.slice(0, 1)];
  });
  const ask = (why: string): DeployError => choiceError(why, choices, catalog, wish);

  if (newest.damaged !== undefined) throw ask(`The newest backup, ${newest.name}, is damaged: ${newest.damaged.why}.`);
  if (unfinished[0] !== undefined)
    throw ask(`A restore from ${unfinished[0].name} is unfinished, and a new one would take ${newest.name}.`);
  if (ofOtherClusters.length > 0)
    throw ask(
      `${ofOtherClusters.length + 1} clusters of this name have backups, and this run cannot know which you mean.`,
    );
  if (ofFewerDatabases.length > 0)
    throw ask(
      `Some databases have a newer backup than ${newest.name}. With \`--databases\`, each can come from its own.`,
    );
  return newest;
}

function namedBackup(catalog: BackupCatalog, wish: BackupWish): Backup {
  const named = backupsNamedBy(wish.backupName, catalog.backups).filter(one => !isManifestLost(one));
  const [only, other] = named;
  if (only === undefined) throw noSuchBackupError(catalog, wish.backupName);
  if (other === undefined) return only;
  throw choiceError(`${named.length} backups are of ${wish.backupName}.`, named, catalog, wish);
}

const wantedDatabasesIn = (backup: Backup, scope: BackupWish['scope']): string[] =>
  scope.kind === 'metadata' ? [] : planRestoreToOriginalNames(scope, backup).map(plan => plan.sourceDatabase);

const holdsPartOf = (backup: Backup, scope: BackupWish['scope']): boolean =>
  scope.kind === 'metadata' ? backup.metadata !== undefined : wantedDatabasesIn(backup, scope).length > 0;

/** Returns, for each wanted table, its newest undamaged backup if that is newer than `than`. */
export function newerSoundBackups(all: readonly Backup[], than: Backup, scope: BackupWish['scope']): Backup[] {
  if (scope.kind === 'metadata') return [];
  const newer = all.filter(one => one.name > than.name && one.damaged === undefined);
  const byTable = newer.flatMap(one =>
    planRestoreToOriginalNames(scope, one).flatMap(({ sourceDatabase, tables }) =>
      tables.map(({ nameInBackup }) => [`${sourceDatabase}.${nameInBackup}`, one] as const),
    ),
  );
  return [...new Set(new Map(byTable.toReversed()).values())];
}

/** Returns the backups that the value of `--from` may mean: the one of that name, or those of that day or minute. */
export function backupsNamedBy(from: string, backups: readonly Backup[]): Backup[] {
  const prefix = backupNamePrefix(from);
  return backups.filter(({ name }) => (prefix === undefined ? name === from : name.startsWith(prefix)));
}

function choiceError(
  message: string,
  choices: readonly Backup[],
  catalog: BackupCatalog,
  { scope }: BackupWish,
): DeployError {
  const chosen = scope.kind === 'all' && scope.databases !== null ? ['--databases', scope.databases.join()] : [];
  const words = scope.kind === 'metadata' ? ['--metadata'] : [restoreScopeName(scope), ...chosen];
  return new DeployError({
    code: 'E_RESTORE',
    message,
    detail: [...new Set(choices)]
      .filter(one => !isManifestLost(one))
      .flatMap(one => [`${choiceText(one)}:`, `  ${restoreCommand(catalog, words, one)}`]),
    hint: `Choose a backup with \`--from\`. ${quoteCommand('restore')} shows all of them.`,
  });
}

/**
 * Returns the newest backup with data, if possible one of this cluster and of all wanted databases.
 * @throws DeployError E_RESTORE if there is none
 */
export function chooseBackupToProve(backups: readonly Backup[], wanted: SelectedDatabases): Backup {
  refuseClusterSnapshots(backups);
  const rank = (one: Backup): number =>
    2 * Number(one.foreign === true) + Number(!selectionIncludesDatabases(one.chosen, wanted));
  const [best] = backups.filter(one => copiedUserDatabases(one).length > 0).toSorted((a, b) => rank(a) - rank(b));
  if (best === undefined) throw noSuchBackupError({ backups }, '');
  return best;
}

/**
 * Returns this cluster's newest backup, followed by that of each other cluster that somebody could mean instead. A
 * cluster that was founded anew backs up its scratch data, or empty tables with the names of the lost ones.
 */
function newestOfEachCluster(
  backups: readonly Backup[],
  wish: BackupWish,
  restores: readonly RecordedRestore[],
): Backup[] {
  const fitting = backupsMeantFor(wish, backups);
  const own = fitting.find(one => one.foreign !== true);
  const foreign = fitting.filter(one => one.foreign === true);
  const ids = [...new Set(foreign.flatMap(one => one.cluster_id ?? []))];
  // A backup of format 1 has no id. It counts as another cluster's only if no backup has one.
  const others = ids.length === 0 ? foreign.slice(0, 1) : ids.flatMap(id => foreign.find(isOfCluster(id)) ?? []);
  if (own === undefined) return others;
  const firstOwn = backups.findLast(one => one.foreign !== true)?.name ?? '';
  const isEarlier = ({ cluster_id: id }: Backup): boolean => (backups.findLast(isOfCluster(id))?.name ?? '') < firstOwn;
  const hasMovedIn = (database: string, from: Backup): boolean =>
    backupHolds(own, database) &&
    restores
      .filter(one => one.what === database && one.isVerified === true && !one.isCopy)
      .filter(one => one.started < backupStartTime(own).toISOString())
      .some(one => backups.filter(isOfSameCluster(from)).some(({ name }) => name === one.backup));
  const isRival = (other: Backup): boolean =>
    isEarlier(other) &&
    backups.filter(isOfSameCluster(other)).some(one => holdsPartOf(one, wish.scope)) &&
    (wish.scope.kind === 'metadata' || !wantedDatabasesIn(other, wish.scope).every(name => hasMovedIn(name, other)));
  return [own, ...others.filter(isRival)];
}

/**
 * Returns the backups that were meant to hold the wanted part, even if they lack it. If a cluster has none, all its
 * backups count, so that the run can say what they lack.
 */
function backupsMeantFor({ scope, databases }: BackupWish, backups: readonly Backup[]): Backup[] {
  if (scope.kind === 'metadata') {
    const hasAny = backups.some(one => holdsPartOf(one, scope));
    return backups.filter(one => isManifestLost(one) || holdsPartOf(one, scope) || !hasAny);
  }
  const wanted = scope.kind === 'all' ? databases : [scope.database];
  const withData = backups.filter(one => copiedUserDatabases(one).length > 0);
  const covering = withData.filter(one => selectionIncludesDatabases(one.chosen, wanted));
  const meant = withData.filter(one => covering.includes(one) || !covering.some(isOfSameCluster(one)));
  return backups.filter(one => isManifestLost(one) || meant.includes(one));
}

/** This cluster's backups of format 1 have no id, and its later ones do. */
export const isOfSameCluster =
  (backup: Backup) =>
  (one: Backup): boolean =>
    backup.foreign === true ? isOfCluster(backup.cluster_id)(one) : one.foreign !== true;

const isOfCluster =
  (id: string | undefined) =>
  (one: Backup): boolean =>
    one.foreign === true && one.cluster_id === id;

function choiceText(one: Backup): string {
  const other = `another cluster${one.cluster_id === undefined ? '' : `, with the id ${one.cluster_id}`}`;
  const only = one.chosen === undefined ? '' : ` (only ${abbreviateList(one.chosen, 5)})`;
  return `${one.damaged === undefined ? '' : 'DAMAGED, '}${backupContentsSummary(one)}${only} of ${one.foreign === true ? other : 'this cluster'}`;
}

/** Returns the undamaged backups besides `backup` that have something: first those of its cluster, the newest first. */
function otherBackupsThatHave(all: readonly Backup[], backup: Backup, has: (one: Backup) => boolean): Backup[] {
  const isKin = ({ cluster_id: id = backup.cluster_id }: Backup): number => Number(id === backup.cluster_id);
  return all
    .filter(one => one.name !== backup.name && one.damaged === undefined && has(one))
    .toSorted((a, b) => isKin(b) - isKin(a));
}

/** @param what `sales.orders` or `sales`; the name of a database has no dot */
export const backupHolds = (backup: Backup, what: string): boolean =>
  tableNamesOf(backup).some(name => name === what || name.split('.')[0] === what);

/**
 * Returns a sentence with the command that restores a table or a database from the newest other backup that has it;
 * null if none has it.
 */
export function otherBackupAdvice(catalog: BackupCatalog, backup: Backup, what: string): string | null {
  const [other] = otherBackupsThatHave(catalog.backups, backup, one => backupHolds(one, what));
  if (other === undefined) return null;
  return `The newest other backup that has ${what} is ${other.name}: \`${restoreCommand(catalog, [what], other)}\`.`;
}

/** Returns the hint for a table or a database that a backup has lost. */
export const lostDataHint = (catalog: BackupCatalog, backup: Backup, what: string): string =>
  otherBackupAdvice(catalog, backup, what) ??
  `No other backup has ${what}. Tables that have all their files come back one by one.`;

/** Returns the command line of a restore, for a person to copy. */
export function restoreCommand(
  { externalSource }: Partial<BackupCatalog>,
  words: readonly string[],
  from?: Backup,
): string {
  const folder = externalSource === undefined ? '' : `${externalSource.location}/${externalSource.cluster}/`;
  const all = [...words, ...(from === undefined ? [] : ['--from', `${folder}${from.name}`])];
  return spellCommand('restore', ...all);
}

function noSuchBackupError({ externalSource, backups }: BackupCatalog, name: string): DeployError {
  const names = backups.filter(one => !isManifestLost(one)).map(one => one.name);
  if (name !== '' && names.length > 0)
    return restoreError(
      `The bucket has no backup ${name}.`,
      `It has ${abbreviateList(names, 3)}. Their times are in UTC.`,
    );
  const of = externalSource === undefined ? 'this cluster' : externalSource.cluster;
  return restoreError(
    name === '' ? `The bucket has no backup of ${of}.` : `The bucket has no backup ${name}.`,
    externalSource === undefined
      ? `${quoteCommand('backup --list')} shows the backups. Check \`backup.location\` in cluster.yaml, and the name of the cluster.`
      : `Write \`backup.location\` of the other cluster, a slash and its name. ${quoteCommand('restore')} with only \`--from\` shows its backups.`,
  );
}

function refuseClusterSnapshots(backups: readonly Backup[]): void {
  const [path] = backups.flatMap(one => one.cluster_snapshot ?? []);
  if (path === undefined) return;
  throw restoreError(
    `The data of this cluster is on object storage, so there is only a snapshot of the whole cluster, in ${path}.`,
    'For a table dropped since yesterday, try RECOVER TABLE. For a lost cluster, follow "Lost metadata" in .github/actions/deploy/docs/object-storage.md.',
  );
}
