import { localCommand, quoteCommand, spellCommand } from '#compiler/base/command-text.ts';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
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
  await using connections = new BackupConnections(options);

  await connections.connect();
  const backups = await connections.bucket.backups();

  // Mark backups that another cluster made, unless the user has explicitly asked for another cluster's backups.
  if (options.externalBackups !== undefined) return backups;
  return markBackupsOfOtherClusters(backups, connections.cluster.identity);
}

/** Returns a line for each backup with its start time, name and contents, followed by remarks such as damage. */
export function backupListText(backups: readonly Backup[]): string {
  if (backups.length === 0)
    return `The bucket has no backup of this cluster. ${quoteCommand('backup')} makes one.`;

  const lines = backups.flatMap(backup => [
    backupLine(backup),
    ...backupRemarks(backup).flatMap(remark => wrapText(escapeControlCharacters(remark), 2)),
  ]);
  return lines.join('\n');
}

const MAX_LISTED_DATABASES = 8;

/**
 * Returns the list of backups, the contents of one of them, and the commands that restore it.
 * @param from the value of `--from`; '' for the newest
 */
export function backupContentsText(backups: readonly Backup[], from: string): string {
  const newest = backups.find(backup => backup.foreign !== true) ?? backups[0];
  const [named] = backupsNamedBy(from.replace(/.*\//, ''), backups);
  const isEmptyOrLocation = /^$|\//.test(from);
  const chosen = named ?? (isEmptyOrLocation ? newest : undefined);
  if (chosen === undefined) return backupListText(backups);

  const databases = copiedUserDatabases(chosen);
  const lines = [backupListText(backups), '', `${chosen.name} holds:`];
  for (const [name, { tables }] of databases.slice(0, MAX_LISTED_DATABASES))
    lines.push(escapeControlCharacters(`  ${name}: ${abbreviateList(tables, 5)}`));
  if (databases.length > MAX_LISTED_DATABASES)
    lines.push(`  and ${plural(databases.length - MAX_LISTED_DATABASES, 'more database')}`);

  const [exampleDatabase = 'sales', exampleCopy] = databases[0] ?? [];
  const exampleTable = `${exampleDatabase}.${exampleCopy?.tables[0] ?? 'orders'}`;
  lines.push(
    '',
    escapeControlCharacters(`To restore a table:     ${spellCommand('restore', exampleTable)}`),
    escapeControlCharacters(`A database:             ${spellCommand('restore', exampleDatabase)}`),
    `Everything, on an empty cluster:  ${spellCommand('restore all')}`,
  );
  if (from !== '') {
    const source = from.includes('/') ? from : chosen.name;
    lines.push(escapeControlCharacters(`Each with:  ${localCommand('--from', source)}`));
  }

  return lines.join('\n');
}

function backupLine(backup: Backup): string {
  const { name, proven, damaged, cluster_snapshot: snapshotPath } = backup;
  const isTested = proven && damaged === undefined;
  const summary = `${name}  ${backupContentsSummary(backup)}${isTested ? ', tested' : ''}`;
  const text = snapshotPath === undefined ? summary : `the whole cluster, in ${snapshotPath}`;
  return escapeControlCharacters(`${utcMinuteText(backupStartTime(backup))}  ${text}`);
}

function backupRemarks(backup: Backup): string[] {
  const { damaged, missing, chosen, foreign, cluster_id: clusterId } = backup;
  const gaps = isManifestLost(backup) ? [] : backupGaps(backup);
  const lackingNames = [...missing, ...gaps].map(({ what }) => what);

  const remarks: string[] = [];
  if (damaged !== undefined) remarks.push(`DAMAGED: ${damaged.why}`);
  if (lackingNames.length > 0) remarks.push(`WITHOUT ${lackingNames.join(', ')}`);
  if (chosen !== undefined) remarks.push(`only of ${chosen.join(', ')}`);
  if (foreign === true)
    remarks.push(
      `of another cluster of this name${clusterId === undefined ? '' : `, with the id ${clusterId}`}`,
    );
  return remarks;
}
