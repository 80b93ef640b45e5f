import { DeployError } from '../../base/error.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { type BackupBucket, summarizeDefinitions } from './bucket/backup-bucket.ts';
import { recordSnapshotFiles } from './bucket/snapshot-files.ts';
import { checkBackupFiles } from './check-backups.ts';
import type { RowCounts } from './decide/compare-table.ts';
import {
  BACKUP_FILE_NAMES,
  type Backup,
  type BackupManifest,
  backupName,
  type CopiedDatabase,
  MANIFEST_FORMAT_VERSION,
} from './decide/manifest.ts';

/**
 * Returns a name for a new backup, made from its start time. If the bucket already has a folder of that name, perhaps
 * from another cluster, the time is advanced by seconds until the name is free.
 */
export async function unusedBackupName(bucket: BackupBucket, startedAt: Date): Promise<string> {
  for (let timeMs = startedAt.getTime(); ; timeMs += 1000) {
    const name = backupName(new Date(timeMs));
    const objectNames = await bucket.names(`${name}/`);
    if (objectNames.length === 0) return name;
  }
}

type ManifestFields = Pick<
  BackupManifest,
  'name' | 'repository' | 'missing' | 'metadata' | 'chosen' | 'cluster_snapshot'
>;

/** The objects of a backup's folder that its manifest does not list, because they are written or deleted later. */
const WRITTEN_LATER: readonly string[] = [
  BACKUP_FILE_NAMES.manifest,
  BACKUP_FILE_NAMES.copy,
  BACKUP_FILE_NAMES.done,
  BACKUP_FILE_NAMES.proof,
  BACKUP_FILE_NAMES.damaged,
];

const NO_DATA_FILE = 'a partition has no data file, and changed before its rows were counted';

/**
 * Completes a backup by listing its files and writing its manifest. Then reads the backup back from the bucket, and
 * checks that all files are there. Any damage is among the run's results.
 * @throws DeployError E_STORAGE
 */
export async function finalizeBackup(
  run: BackupOrRestoreRun,
  fields: ManifestFields,
  copies: ReadonlyMap<string, CopiedDatabase & { readonly rowCounts: RowCounts }>,
): Promise<Backup> {
  const { bucket, settings, cluster } = run.access;
  const { name } = fields;

  const databases: [string, CopiedDatabase][] = [];
  for (const [database, copy] of copies) {
    const { snapshot, timestamp, as_of, tables, schemas = {}, rowCounts, offsets } = copy;
    run.doing(`listing the files of ${database}`);

    const doubtedTables = new Set<string>();
    const files = await recordSnapshotFiles(
      { bucket, backupName: name, snapshotName: snapshot },
      rowCounts,
      table => doubtedTables.add(table),
    );
    for (const table of doubtedTables) {
      const message = `The backup may lack rows of ${database}.${table}: ${NO_DATA_FILE}. Back up again.`;
      run.addResults([
        { item: 'table', name: `${database}.${table}`, kind: 'not-compared', message },
      ]);
    }

    const doubtsByTable = Object.fromEntries(
      [...doubtedTables].map(table => [table, NO_DATA_FILE]),
    );
    const uncounted = { ...doubtsByTable, ...copy.uncounted };
    databases.push([
      database,
      {
        snapshot,
        timestamp,
        as_of,
        tables,
        schemas,
        uncounted,
        files,
        ...(offsets && { offsets }),
      },
    ]);
  }

  run.doing('writing the manifest');
  const rowCountsByDatabase = Object.fromEntries(
    [...copies].map(([database, { rowCounts }]) => [database, rowCounts]),
  );
  await bucket.writeJson(`${name}/${BACKUP_FILE_NAMES.rows}`, rowCountsByDatabase);

  const written = await bucket.objectsAsWritten(`${name}/`);
  const objects = written.filter(object => !WRITTEN_LATER.includes(object.name) && object.size > 0);
  const manifest: BackupManifest = {
    format: MANIFEST_FORMAT_VERSION,
    cluster: run.options.desired.cluster.cluster,
    cluster_id: cluster.identity.id ?? '',
    release: cluster.release,
    ...fields,
    databases: Object.fromEntries(databases),
    objects,
  };
  const hasDefinitions = fields.cluster_snapshot === undefined;
  const summary =
    hasDefinitions && summarizeDefinitions(manifest, await bucket.definitionsOf(manifest));
  await bucket.writeManifest({ ...manifest, ...summary });

  const backups = await run.backups();
  const listedBackup = backups.find(
    backup => backup.name === name && backup.cluster_id === manifest.cluster_id,
  );
  if (listedBackup === undefined) {
    throw new DeployError({
      code: 'E_STORAGE',
      message: `The backup ${name} was written to ${settings.location}, but the bucket does not list it.`,
      hint: 'Do not rely on it. Check that the keys may list this folder, and that the service lists new objects at once.',
    });
  }
  return checkBackupFiles(run, listedBackup);
}
