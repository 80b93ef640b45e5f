import { quoteCommand, spellCommand } from '#compiler/base/command-text.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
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
import {
  planRestoreToOriginalNames,
  type RestoreScope,
  restoreError,
  restoreScopeName,
} from './restore-plan.ts';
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
export function chooseBackup(
  catalog: BackupCatalog,
  wish: BackupWish,
  history: RestoreHistory,
): Backup {
  const { backups } = catalog;
  refuseClusterSnapshots(backups);
  if (wish.backupName !== '') return namedBackup(catalog, wish);

  const [newest, ...ofOtherClusters] = newestOfEachCluster(backups, wish, history.restores);
  if (newest === undefined) throw noSuchBackupError(catalog, '');

  const unfinished = history.unfinished.filter(backup => backup !== newest);
  const ofFewerDatabases = newerSoundBackups(
    backups.filter(isOfSameCluster(newest)),
    newest,
    wish.scope,
  );
  const choices = [newest, ...ofOtherClusters, ...unfinished, ...ofFewerDatabases].flatMap(
    backup => {
      const substitutes = otherBackupsThatHave(backups, backup, other =>
        holdsPartOf(other, wish.scope),
      );
      return backup.damaged === undefined ? backup : [backup, ...substitutes.slice(0, 1)];
    },
  );
  const ask = (why: string): DeployError => choiceError(why, choices, catalog, wish);

  if (newest.damaged !== undefined)
    throw ask(`The newest backup, ${newest.name}, is damaged: ${newest.damaged.why}.`);
  if (unfinished[0] !== undefined)
    throw ask(
      `A restore from ${unfinished[0].name} is unfinished, and a new one would take ${newest.name}.`,
    );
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
  const matches = backupsNamedBy(wish.backupName, catalog.backups).filter(
    backup => !isManifestLost(backup),
  );
  const [match] = matches;

  if (match === undefined) throw noSuchBackupError(catalog, wish.backupName);
  if (matches.length > 1)
    throw choiceError(
      `${matches.length} backups are of ${wish.backupName}.`,
      matches,
      catalog,
      wish,
    );
  return match;
}

const wantedDatabasesIn = (backup: Backup, scope: BackupWish['scope']): string[] =>
  scope.kind === 'metadata'
    ? []
    : planRestoreToOriginalNames(scope, backup).map(plan => plan.sourceDatabase);

const holdsPartOf = (backup: Backup, scope: BackupWish['scope']): boolean =>
  scope.kind === 'metadata'
    ? backup.metadata !== undefined
    : wantedDatabasesIn(backup, scope).length > 0;

/** Returns, for each wanted table, its newest undamaged backup if that is newer than `chosen`. */
export function newerSoundBackups(
  backups: readonly Backup[],
  chosen: Backup,
  scope: BackupWish['scope'],
): Backup[] {
  if (scope.kind === 'metadata') return [];

  const newerBackups = backups.filter(
    backup => backup.name > chosen.name && backup.damaged === undefined,
  );
  const tablesWithBackups = newerBackups.flatMap(backup =>
    planRestoreToOriginalNames(scope, backup).flatMap(({ sourceDatabase, tables }) =>
      tables.map(({ nameInBackup }) => [`${sourceDatabase}.${nameInBackup}`, backup] as const),
    ),
  );

  // The backups come newest first, and a map keeps the last entry for each table.
  const newestBackupByTable = new Map(tablesWithBackups.toReversed());
  return [...new Set(newestBackupByTable.values())];
}

/** Returns the backups that the value of `--from` may mean: the one of that name, or those of that day or minute. */
export function backupsNamedBy(from: string, backups: readonly Backup[]): Backup[] {
  const prefix = backupNamePrefix(from);
  return backups.filter(({ name }) =>
    prefix === undefined ? name === from : name.startsWith(prefix),
  );
}

function choiceError(
  message: string,
  choices: readonly Backup[],
  catalog: BackupCatalog,
  { scope }: BackupWish,
): DeployError {
  const databaseFlag =
    scope.kind === 'all' && scope.databases !== null ? ['--databases', scope.databases.join()] : [];
  const words =
    scope.kind === 'metadata' ? ['--metadata'] : [restoreScopeName(scope), ...databaseFlag];
  const readableChoices = [...new Set(choices)].filter(backup => !isManifestLost(backup));

  return new DeployError({
    code: 'E_RESTORE',
    message,
    detail: readableChoices.flatMap(backup => [
      `${choiceText(backup)}:`,
      `  ${restoreCommand(catalog, words, backup)}`,
    ]),
    hint: `Choose a backup with \`--from\`. ${quoteCommand('restore')} shows all of them.`,
  });
}

/**
 * Returns the newest backup with data, if possible one of this cluster and of all wanted databases.
 * @throws DeployError E_RESTORE if there is none
 */
export function chooseBackupToProve(backups: readonly Backup[], wanted: SelectedDatabases): Backup {
  refuseClusterSnapshots(backups);

  // The lowest rank wins. Being another cluster's weighs more than lacking a database.
  const rank = (backup: Backup): number =>
    2 * Number(backup.foreign === true) +
    Number(!selectionIncludesDatabases(backup.chosen, wanted));
  const backupsWithData = backups.filter(backup => copiedUserDatabases(backup).length > 0);
  const [best] = backupsWithData.toSorted((a, b) => rank(a) - rank(b));

  if (best === undefined) throw noSuchBackupError({ backups }, '');
  return best;
}

/**
 * Returns this cluster's newest backup, followed by that of each other cluster that somebody could mean instead. A
 * cluster that was bootstrapped again backs up its scratch data, or empty tables with the names of the lost ones.
 */
function newestOfEachCluster(
  backups: readonly Backup[],
  wish: BackupWish,
  restores: readonly RecordedRestore[],
): Backup[] {
  const candidates = backupsMeantFor(wish, backups);
  const own = candidates.find(backup => backup.foreign !== true);
  const foreignBackups = candidates.filter(backup => backup.foreign === true);
  const foreignIds = [...new Set(foreignBackups.flatMap(backup => backup.cluster_id ?? []))];

  // A backup of format 1 has no id. It counts as another cluster's only if no backup has one.
  const others =
    foreignIds.length === 0
      ? foreignBackups.slice(0, 1)
      : foreignIds.flatMap(id => foreignBackups.find(isOfCluster(id)) ?? []);
  if (own === undefined) return others;

  const oldestOwnName = backups.findLast(backup => backup.foreign !== true)?.name ?? '';
  const isOfEarlierCluster = ({ cluster_id: id }: Backup): boolean => {
    const oldestName = backups.findLast(isOfCluster(id))?.name ?? '';
    return oldestName < oldestOwnName;
  };

  // A database has moved in if it was restored from the other cluster before this cluster's backup copied it.
  const hasMovedIn = (database: string, other: Backup): boolean =>
    backupHolds(own, database) &&
    restores
      .filter(
        restore => restore.what === database && restore.isVerified === true && !restore.isCopy,
      )
      .filter(restore => restore.started < backupStartTime(own).toISOString())
      .some(restore =>
        backups.filter(isOfSameCluster(other)).some(({ name }) => name === restore.backup),
      );

  const isRival = (other: Backup): boolean => {
    if (!isOfEarlierCluster(other)) return false;

    const hasWantedPart = backups
      .filter(isOfSameCluster(other))
      .some(backup => holdsPartOf(backup, wish.scope));
    if (!hasWantedPart) return false;
    if (wish.scope.kind === 'metadata') return true;

    return !wantedDatabasesIn(other, wish.scope).every(database => hasMovedIn(database, other));
  };

  return [own, ...others.filter(isRival)];
}

/**
 * Returns the backups that were meant to hold the wanted part, even if they lack it. If a cluster has none, all its
 * backups count, so that the run can say what they lack.
 */
function backupsMeantFor({ scope, databases }: BackupWish, backups: readonly Backup[]): Backup[] {
  if (scope.kind === 'metadata') {
    const hasAnyMetadata = backups.some(backup => holdsPartOf(backup, scope));
    return backups.filter(
      backup => isManifestLost(backup) || holdsPartOf(backup, scope) || !hasAnyMetadata,
    );
  }

  const wantedDatabases = scope.kind === 'all' ? databases : [scope.database];
  const withData = backups.filter(backup => copiedUserDatabases(backup).length > 0);
  const covering = withData.filter(backup =>
    selectionIncludesDatabases(backup.chosen, wantedDatabases),
  );
  const meant = withData.filter(
    backup => covering.includes(backup) || !covering.some(isOfSameCluster(backup)),
  );
  return backups.filter(backup => isManifestLost(backup) || meant.includes(backup));
}

/** This cluster's backups of format 1 have no id, and its later ones do. */
export const isOfSameCluster =
  (backup: Backup) =>
  (other: Backup): boolean =>
    backup.foreign === true ? isOfCluster(backup.cluster_id)(other) : other.foreign !== true;

const isOfCluster =
  (id: string | undefined) =>
  (backup: Backup): boolean =>
    backup.foreign === true && backup.cluster_id === id;

function choiceText(backup: Backup): string {
  const { damaged, chosen, foreign, cluster_id: clusterId } = backup;
  const damageText = damaged === undefined ? '' : 'DAMAGED, ';
  const selectionText = chosen === undefined ? '' : ` (only ${abbreviateList(chosen, 5)})`;
  const idText = clusterId === undefined ? '' : `, with the id ${clusterId}`;
  const owner = foreign === true ? `another cluster${idText}` : 'this cluster';
  return `${damageText}${backupContentsSummary(backup)}${selectionText} of ${owner}`;
}

/** Returns the undamaged backups besides `backup` that have something: first those of its cluster, the newest first. */
function otherBackupsThatHave(
  backups: readonly Backup[],
  backup: Backup,
  hasWantedPart: (other: Backup) => boolean,
): Backup[] {
  const hasSameClusterId = ({ cluster_id: id = backup.cluster_id }: Backup): boolean =>
    id === backup.cluster_id;
  return backups
    .filter(
      other => other.name !== backup.name && other.damaged === undefined && hasWantedPart(other),
    )
    .toSorted((a, b) => Number(hasSameClusterId(b)) - Number(hasSameClusterId(a)));
}

/** @param what `sales.orders` or `sales`; the name of a database has no dot */
export const backupHolds = (backup: Backup, what: string): boolean =>
  tableNamesOf(backup).some(name => name === what || name.split('.')[0] === what);

/**
 * Returns a sentence with the command that restores a table or a database from the newest other backup that has it;
 * null if none has it.
 */
export function otherBackupAdvice(
  catalog: BackupCatalog,
  backup: Backup,
  what: string,
): string | null {
  const [other] = otherBackupsThatHave(catalog.backups, backup, candidate =>
    backupHolds(candidate, what),
  );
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
  const folder =
    externalSource === undefined ? '' : `${externalSource.location}/${externalSource.cluster}/`;
  const fromFlag = from === undefined ? [] : ['--from', `${folder}${from.name}`];
  return spellCommand('restore', ...words, ...fromFlag);
}

function noSuchBackupError({ externalSource, backups }: BackupCatalog, name: string): DeployError {
  const names = backups.filter(backup => !isManifestLost(backup)).map(backup => backup.name);
  if (name !== '' && names.length > 0)
    return restoreError(
      `The bucket has no backup ${name}.`,
      `It has ${abbreviateList(names, 3)}. Their times are in UTC.`,
    );

  const cluster = externalSource === undefined ? 'this cluster' : externalSource.cluster;
  const message =
    name === '' ? `The bucket has no backup of ${cluster}.` : `The bucket has no backup ${name}.`;
  const hint =
    externalSource === undefined
      ? `${quoteCommand('backup --list')} shows the backups. Check \`backup.location\` in cluster.yaml, and the name of the cluster.`
      : `Write \`backup.location\` of the other cluster, a slash and its name. ${quoteCommand('restore')} with only \`--from\` shows its backups.`;
  return restoreError(message, hint);
}

function refuseClusterSnapshots(backups: readonly Backup[]): void {
  const [path] = backups.flatMap(backup => backup.cluster_snapshot ?? []);
  if (path === undefined) return;

  throw restoreError(
    `The data of this cluster is on object storage, so there is only a snapshot of the whole cluster, in ${path}.`,
    'For a table dropped since yesterday, try RECOVER TABLE. For a lost cluster, follow "Lost metadata" in .github/actions/deploy/docs/object-storage.md.',
  );
}
