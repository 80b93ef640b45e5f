import { setTimeout as sleep } from 'node:timers/promises';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import type { World } from '../../planner/world/world.ts';
import { readMetadataImage, restoredMetadataFolder, writeMetadataImage } from '../../remote/machine/metadata-image.ts';
import { storageKeysOf } from '../../remote/starrocks/object-storage.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../remote/starrocks/sql-failure.ts';
import { type BackupOrRestoreRun, utcMinuteText } from './backup-or-restore-run.ts';
import { type ArchiveLocation, downloadDecrypted, uploadEncrypted } from './bucket/encrypted-archive.ts';
import { BACKUP_FILE_NAMES, backupStartTime, type SavedFeMetadata } from './decide/manifest.ts';
import { chooseBackup } from './find-backups.ts';
import { BACKUP_INTERRUPTED_PROBLEM } from './starrocks/copy-database.ts';

/**
 * Returns where the FE metadata goes in the bucket, and its encryption key. The metadata holds password hashes and the
 * keys of catalogs, which other readers of the bucket must not see.
 */
function archiveLocation({ connected: { bucket, settings } }: BackupOrRestoreRun, backup: string): ArchiveLocation {
  const key = storageKeysOf(settings)?.secretAccessKey;
  if (key === undefined) throw metadataNotSavedError('this run has no secret key of the bucket to encrypt it with');
  return { bucket, name: `${backup}/${BACKUP_FILE_NAMES.metadata}`, key };
}

const frontendsOf = ({ options }: BackupOrRestoreRun): CompiledHost[] =>
  options.desired.cluster.hosts.filter(({ fe }) => fe !== null);

const imageOn = (machine: World['hosts'][string] | undefined): number =>
  (machine?.known === true ? machine.value.fe.image : null) ?? -1;

/**
 * Asks StarRocks to write a new image (checkpoint) of the FE metadata. Does not wait, because StarRocks starts up to a
 * minute later and the backup can copy data meanwhile.
 * @returns a function that waits for the image and uploads it; it throws DeployError E_METADATA or E_STORAGE
 */
export async function beginMetadataBackup(
  run: BackupOrRestoreRun,
  backup: string,
): Promise<() => Promise<SavedFeMetadata>> {
  const { sql, hosts, machines } = run.connected;
  // Remember the highest image number of all FEs; only a higher one counts as new. An FE that was down may fetch the
  // others' old image, which would look new if that FE were compared with itself.
  const before = Math.max(...frontendsOf(run).map(({ address }) => imageOn(hosts[address])));
  const refusal = await sql.query('ALTER SYSTEM CREATE IMAGE').then(
    () => null,
    error => {
      if (!(error instanceof SqlFailure)) throw error;
      return metadataNotSavedError(bareStarRocksErrorText(error.message));
    },
  );
  return async () => {
    if (refusal !== null) throw refusal;
    const { host, image } = await waitForNewImage(run, before);
    run.doing('copying the metadata of the FEs');
    const archive = readMetadataImage({ host, connection: machines.connections.reached(host.address) }, image);
    return { host: host.address, image, ...(await uploadEncrypted(archive, archiveLocation(run, backup))) };
  };
}

async function waitForNewImage(
  run: BackupOrRestoreRun,
  before: number,
): Promise<{ host: CompiledHost; image: number }> {
  const { connected, options, pace } = run;
  const { image: seconds } = options.desired.cluster.timeouts;
  const end = performance.now() + seconds * 1000;
  for (;;) {
    let isHeard = false;
    for (const host of frontendsOf(run)) {
      const seen = await connected.machines.connections.observe(host);
      if (imageOn(seen) > before) return { host, image: imageOn(seen) };
      isHeard ||= seen.known;
    }
    if (performance.now() >= end)
      throw metadataNotSavedError(`no FE has written a new image within ${seconds} s`, CHECKPOINT_HINT);
    // Reconnect if no machine answered: SSH connections may have broken during the hours of the copy.
    if (!isHeard) await connected.connect();
    run.doing('waiting for an image of the metadata');
    await sleep(pace.pollMs, undefined, { signal: options.signal }).catch(() => undefined);
    if (options.signal.aborted) throw new DeployError(BACKUP_INTERRUPTED_PROBLEM);
  }
}

const CHECKPOINT_HINT = 'Search fe.log of the FEs for "checkpoint". `timeouts.image` sets the limit.';

const metadataNotSavedError = (why: string, hint = 'Fix that, and run the backup again.'): DeployError =>
  new DeployError({ code: 'E_METADATA', message: `The metadata of the FEs is not in the backup: ${why}.`, hint });

/**
 * Downloads the FE metadata of a backup into a folder next to an FE's own metadata. Needs no running StarRocks, and
 * changes no file that StarRocks reads.
 * @param from name of the backup; '' for the newest with metadata
 */
export async function fetchMetadata(run: BackupOrRestoreRun, from: string): Promise<void> {
  const { connected, options } = run;
  const { connections } = connected.machines;
  run.doing('observing');
  await connected.connect();
  const { name, metadata } = await chooseBackup(run, from, one => one.metadata !== undefined);
  if (metadata === undefined)
    throw restoreError(`The backup ${name} has no metadata of the FEs.`, 'Name another with `--from`.');
  const reached = frontendsOf(run).filter(({ address }) => connected.hosts[address]?.known === true);
  // Prefer the machine from which the image was taken, because the FE metadata contains the identity of that machine's
  // FE.
  const host = reached.find(({ address }) => address === metadata.host) ?? reached[0];
  if (host === undefined)
    throw restoreError('No machine with an FE can be reached.', 'Start one, or check its SSH server.');
  const folder = restoredMetadataFolder(host, name);
  const where = `${folder} on ${host.address}`;
  run.plan([{ title: `write ${where}`, reason: `as of ${utcMinuteText(backupStartTime({ name }).toISOString())}` }]);
  run.headline = `the metadata of the backup ${name} would come back as ${where}`;
  if (options.dryRun) return;
  await run.runSteps([metadata], 'E_METADATA', async () => {
    run.doing('reading the metadata from the bucket');
    // Download the archive once only to verify it. Its checksum is known only after the last byte, and tar, which runs
    // as root on the machine, must not get unverified data.
    for await (const _chunk of downloadDecrypted(metadata, archiveLocation(run, name)));
    const machine = { host, connection: connections.reached(host.address) };
    await writeMetadataImage(machine, folder, downloadDecrypted(metadata, archiveLocation(run, name)));
    run.notes.push(OLD_METADATA_WARNING);
    return `image ${metadata.image}`;
  });
  run.headline = `the metadata of the backup ${name} is in ${where}`;
  run.doing(null);
}

const OLD_METADATA_WARNING =
  'No FE uses it, and none should lead a cluster with it. BEs delete every table and partition that is newer than the backup, and StarRocks then confirms writes that it loses. The way back is an empty cluster and `npm run restore -- all`: see .github/actions/deploy/docs/restore.md#lost-metadata.';

const restoreError = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_RESTORE', message, hint });
