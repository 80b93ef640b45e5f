import { localCommand, quoteCommand, spellCommand } from '#compiler/diagnostics/command-text.ts';
import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { wrapText } from '../../report/terminal-text.ts';
import { prepareRunWithoutSql, type RunInput } from '../../run/prepare-run.ts';
import { BackupConnections } from './backup-connections.ts';
import { backupsNamedBy } from './decide/choose-backup.ts';
import {
  type Backup,
  backupContentsSummary,
  backupGaps,
  backupStartTime,
  copiedUserDatabases,
  isManifestLost,
  markBackupsOfOtherClusters,
  utcMinuteText,
} from './decide/manifest.ts';

/** Returns the backups in the bucket, the newest first. One machine must be reachable, but StarRocks need not run. */
export async function listBackups(input: RunInput, env: ProcessEnvironment): Promise<Backup[]> {
  const options = await prepareRunWithoutSql(input, env);
  const connected = new BackupConnections(options);
  try {
    await connected.connect();
    const all = await connected.bucket.backups();
    // Mark backups that another cluster made, unless the user has explicitly asked for another cluster's backups.
    return options.externalBackups === undefined ? markBackupsOfOtherClusters(all, connected.cluster.identity) : all;
  } finally {
    await connected.close();
  }
}

/** Returns a line for each backup with its start time, name and contents, followed by remarks such as damage. */
export function backupListText(backups: readonly Backup[]): string {
  if (backups.length === 0) return `The bucket has no backup of this cluster. ${quoteCommand('backup')} makes one.`;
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
  const [named] = backupsNamedBy(from.replace(/.*\//, ''), backups);
  const chosen = named ?? (/^$|\//.test(from) ? newest : undefined);
  if (chosen === undefined) return backupListText(backups);
  const databases = copiedUserDatabases(chosen);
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
    escapeControlCharacters(
      `To restore a table:     ${spellCommand('restore', `${database}.${tables[0] ?? 'orders'}`)}`,
    ),
    escapeControlCharacters(`A database:             ${spellCommand('restore', database)}`),
    `Everything, on an empty cluster:  ${spellCommand('restore all')}`,
    ...(from === ''
      ? []
      : [escapeControlCharacters(`Each with:  ${localCommand('--from', from.includes('/') ? from : chosen.name)}`)]),
  ].join('\n');
}

function backupLine(backup: Backup): string {
  const { name, proven, damaged, cluster_snapshot: path } = backup;
  const holds = `${name}  ${backupContentsSummary(backup)}${proven && damaged === undefined ? ', tested' : ''}`;
  const text = path === undefined ? holds : `the whole cluster, in ${path}`;
  return escapeControlCharacters(`${utcMinuteText(backupStartTime(backup))}  ${text}`);
}

function remarks(backup: Backup): string[] {
  const { damaged, missing, chosen, foreign, cluster_id: id } = backup;
  const lacking = [...missing, ...(isManifestLost(backup) ? [] : backupGaps(backup))].map(({ what }) => what);
  return [
    ...(damaged === undefined ? [] : [`DAMAGED: ${damaged.why}`]),
    ...(lacking.length === 0 ? [] : [`WITHOUT ${lacking.join(', ')}`]),
    ...(chosen === undefined ? [] : [`only of ${chosen.join(', ')}`]),
    ...(foreign === true ? [`of another cluster of this name${id === undefined ? '' : `, with the id ${id}`}`] : []),
  ];
}
