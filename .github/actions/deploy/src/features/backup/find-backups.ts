import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { DeployError } from '../../base/error.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { wrapText } from '../../report/terminal-text.ts';
import { prepareRunWithoutSql, type RunInput } from '../../run/prepare-run.ts';
import { BackupConnections } from './backup-connections.ts';
import { type BackupOrRestoreRun, utcMinuteText } from './backup-or-restore-run.ts';
import {
  type Backup,
  backupStartTime,
  clusterIdentity,
  isManifestLost,
  markBackupsOfOtherClusters,
  selectionIncludesDatabases,
} from './decide/manifest.ts';

/** Returns the backups in the bucket, the newest first. One machine must be reachable, but StarRocks need not run. */
export async function listBackups(input: RunInput, env: ProcessEnvironment): Promise<Backup[]> {
  const options = await prepareRunWithoutSql(input, env);
  const connected = new BackupConnections(options);
  try {
    await connected.connect();
    const all = await connected.bucket.backups();
    // Mark backups that another cluster made, unless the user has explicitly asked for another cluster's backups.
    return options.source === undefined ? markBackupsOfOtherClusters(all, clusterIdentity(null, connected.hosts)) : all;
  } finally {
    await connected.machines.close();
  }
}

/** Returns a line for each backup with its start time, name and contents, followed by remarks such as damage. */
export function backupListText(backups: readonly Backup[]): string {
  if (backups.length === 0) return 'The bucket has no backup of this cluster. `npm run backup` makes one.';
  return backups
    .flatMap(one => [backupLine(one), ...remarks(one).flatMap(text => wrapText(escapeControlCharacters(text), 2))])
    .join('\n');
}

const MAX_LISTED_DATABASES = 8;

/**
 * Returns the list of backups, the contents of one of them, and the commands that restore it.
 * @param from the value of `--from`; '' for the newest
 */
export function backupContentsText(backups: readonly Backup[], from: string): string {
  const newest = backups.find(one => one.foreign !== true) ?? backups[0];
  const chosen = backups.find(({ name }) => from.includes(name)) ?? (/^$|\//.test(from) ? newest : undefined);
  if (chosen === undefined) return backupListText(backups);
  const databases = Object.entries(chosen.databases);
  const [database = 'sales', { tables = [] } = {}] = databases[0] ?? [];
  return [
    backupListText(backups),
    '',
    `${chosen.name} holds:`,
    ...databases
      .slice(0, MAX_LISTED_DATABASES)
      .map(([name, { tables: all }]) => escapeControlCharacters(`  ${name}: ${abbreviateList(all, 5)}`)),
    ...(databases.length > MAX_LISTED_DATABASES
      ? [`  and ${plural(databases.length - MAX_LISTED_DATABASES, 'more database')}`]
      : []),
    '',
    escapeControlCharacters(`To bring a table back:  npm run restore -- ${database}.${tables[0] ?? 'orders'}`),
    escapeControlCharacters(`A database:             npm run restore -- ${database}`),
    'Everything, on an empty cluster:  npm run restore -- all',
    ...(from === '' ? [] : [escapeControlCharacters(`Each with:  --from ${from}`)]),
  ].join('\n');
}

function backupLine({ name, databases, proven, damaged, cluster_snapshot: path }: Backup): string {
  const time = utcMinuteText(backupStartTime({ name }).toISOString());
  if (path !== undefined) return escapeControlCharacters(`${time}  the whole cluster, in ${path}`);
  const tables = Object.values(databases).flatMap(one => one.tables);
  const holds = `${plural(Object.keys(databases).length, 'database')}, ${plural(tables.length, 'table')}`;
  return escapeControlCharacters(`${time}  ${name}  ${holds}${proven && damaged === undefined ? ', proven' : ''}`);
}

const remarks = ({ damaged, missing, chosen, foreign, cluster_id: id }: Backup): string[] => [
  ...(damaged === undefined ? [] : [`DAMAGED: ${damaged.why}`]),
  ...(missing.length === 0 ? [] : [`WITHOUT ${missing.map(({ what }) => what).join(', ')}`]),
  ...(chosen === undefined ? [] : [`only of ${chosen.join(', ')}`]),
  ...(foreign === true ? [`of another cluster of this name${id === undefined ? '' : `, with the id ${id}`}`] : []),
];

/**
 * Returns the backup to restore from: the one named `from`, or else this cluster's newest. A cluster that was rebuilt
 * after the loss of all machines has no backups of its own. If exactly one other cluster of the same name has backups
 * in the bucket, its newest is then chosen, and the report says so.
 * @param from the backup's name; '' for the newest
 * @param among selects suitable backups; by default those that cover all databases that cluster.yaml wants backed up
 * @throws DeployError E_RESTORE if there is no such backup, or if several other clusters have backups in the bucket
 */
export async function chooseBackup(
  run: BackupOrRestoreRun,
  from: string,
  among?: (one: Backup) => boolean,
): Promise<Backup> {
  const { source, desired, databases } = run.options;
  const all = await run.backups();
  const whole = all.find(({ cluster_snapshot: path }) => path !== undefined);
  if (whole !== undefined) throw onlyClusterSnapshotError(whole);
  const name = source?.name ?? from;
  const wanted = databases ?? (source === undefined ? desired.cluster.backup?.databases : undefined);
  // Ignore backups without data: after a cluster was lost and rebuilt, a scheduled run may have backed up the new,
  // still empty cluster.
  const withData = all.filter(one => Object.keys(one.databases).length > 0);
  const fitting =
    among === undefined ? withData.filter(one => selectionIncludesDatabases(one.chosen, wanted)) : all.filter(among);
  const found =
    name === '' ? newestBackup(fitting.length > 0 ? fitting : withData) : all.find(one => one.name === name);
  if (found === undefined) throw noSuchBackupError(run, name);
  const lost = all.slice(0, all.indexOf(found)).find(isManifestLost);
  if (lost !== undefined && name === '') run.undone.push(`The newer backup ${lost.name} has lost its manifest.`);
  if (found.foreign === true && source === undefined)
    run.notes.push(
      `Another cluster of this name, or an earlier one on these machines, has made the backup ${found.name}.`,
    );
  if (among === undefined && !selectionIncludesDatabases(found.chosen, wanted))
    run.undone.push(`The backup ${found.name} was made of ${abbreviateList(found.chosen ?? [], 5)} only.`);
  return found;
}

function newestBackup(all: readonly Backup[]): Backup | undefined {
  const own = all.find(one => one.foreign !== true);
  if (own !== undefined) return own;
  const ids = [...new Set(all.flatMap(({ cluster_id: id }) => id ?? []))];
  if (ids.length <= 1) return all[0];
  const each = ids.map(id => `${all.find(one => one.cluster_id === id)?.name} of the cluster with the id ${id}`);
  throw new DeployError({
    code: 'E_RESTORE',
    message: `${ids.length} other clusters of this name have backups there. The newest are ${each.join(', and ')}.`,
    hint: 'Name the one that you mean with `--from`. SHOW FRONTENDS tells the id of a cluster.',
  });
}

function noSuchBackupError({ options: { source } }: BackupOrRestoreRun, name: string): DeployError {
  const of = source === undefined ? 'this cluster' : source.cluster;
  return new DeployError({
    code: 'E_RESTORE',
    message: name === '' ? `The bucket has no backup of ${of}.` : `The bucket has no backup ${name}.`,
    hint:
      source === undefined
        ? '`npm run backup -- --list` shows the backups. Check `backup.location` in cluster.yaml, and the name of the cluster.'
        : 'Write `backup.location` of the other cluster, a slash and its name. `npm run restore` with only `--from` shows its backups.',
  });
}

const onlyClusterSnapshotError = ({ cluster_snapshot: path }: Backup): DeployError =>
  new DeployError({
    code: 'E_RESTORE',
    message: `The data of this cluster is on object storage, so there is only a snapshot of the whole cluster, in ${path}.`,
    hint: 'For a table dropped since yesterday, try RECOVER TABLE. For a lost cluster, follow "Restore the cluster" on StarRocks\' page "Cluster Snapshot".',
  });
