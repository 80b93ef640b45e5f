import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../../base/error.ts';
import type { World } from '../../../planner/world/world.ts';
import {
  readMetadataImage,
  restoredMetadataFolder,
  writeMetadataImage,
} from '../../../remote/machine/releases/metadata-image.ts';
import { storageKeysOf } from '../../../remote/starrocks/object-storage/object-storage.ts';
import type { VolumeSettings } from '../../../remote/starrocks/object-storage/storage-volume.ts';
import {
  bareStarRocksErrorText,
  SqlFailure,
} from '../../../remote/starrocks/session/sql-failure.ts';
import type { ClusterMachines } from '../../../run/machines/cluster-machines.ts';
import type { RunOptions } from '../../../run/run-state.ts';
import { BACKUP_FILE_NAMES, type Backup, type SavedFeMetadata } from '../decide/manifest.ts';
import { restoreError } from '../decide/restore-plan.ts';
import { type BackupSql, resultOrSqlFailure } from '../starrocks/backup-sql.ts';
import {
  BACKUP_INTERRUPTED_PROBLEM,
  type JobPollingSettings,
  waitForNextPoll,
} from '../starrocks/copy-database.ts';
import type { BackupBucket } from './backup-bucket.ts';
import { type ArchiveLocation, downloadDecrypted, uploadEncrypted } from './encrypted-archive.ts';

interface Connections {
  readonly settings: VolumeSettings;
  readonly machines: ClusterMachines;
  readonly bucket: BackupBucket;
  readonly sql: BackupSql;
  readonly hosts: World['hosts'];
  connect(): Promise<void>;
}

/** Returns the number of the image that a machine's FE has; -1 if it has none, or the machine has not answered. */
const imageOn = (machine: World['hosts'][string] | undefined): number =>
  (machine?.known === true ? machine.value.fe.image_journal_id : null) ?? -1;

/** Copies an image (checkpoint) of the FE metadata between a machine and the bucket. */
export class FeMetadataCopier {
  readonly #options: RunOptions;
  readonly #connections: Connections;
  readonly #frontends: readonly CompiledHost[];

  constructor(options: RunOptions, connections: Connections) {
    this.#options = options;
    this.#connections = connections;
    this.#frontends = options.desired.cluster.hosts.filter(({ fe }) => fe !== null);
  }

  /**
   * Asks StarRocks to write a new image. Does not wait, because StarRocks starts up to a minute later and the backup
   * can copy data meanwhile.
   * @returns a function that waits for the image and uploads it; it throws DeployError E_METADATA or E_STORAGE
   */
  async beginUpload(
    backupName: string,
    polling: JobPollingSettings,
  ): Promise<() => Promise<SavedFeMetadata>> {
    const { sql, hosts, machines } = this.#connections;

    // Remember the highest image number of all FEs; only a higher one counts as new. An FE that was down may fetch the
    // others' old image, which would look new if that FE were compared with itself.
    const oldImageNumber = Math.max(
      ...this.#frontends.map(({ address }) => imageOn(hosts[address])),
    );
    const answer = await resultOrSqlFailure(sql.query('ALTER SYSTEM CREATE IMAGE'));

    return async () => {
      if (answer instanceof SqlFailure)
        throw metadataNotSavedError(bareStarRocksErrorText(answer.message));
      const { host, imageNumber } = await this.#waitForNewImage(oldImageNumber, polling);

      this.#options.onProgress({
        host: null,
        service: null,
        activity: 'copying the metadata of the FEs',
      });
      const image = readMetadataImage(
        { host, connection: machines.connections.reached(host.address) },
        imageNumber,
      );
      const archive = await uploadEncrypted(image, this.#location(backupName));
      return { host: host.address, image: imageNumber, ...archive };
    };
  }

  async #waitForNewImage(
    oldImageNumber: number,
    polling: JobPollingSettings,
  ): Promise<{ host: CompiledHost; imageNumber: number }> {
    const { desired, signal, onProgress } = this.#options;
    const { image: timeoutSeconds } = desired.cluster.timeouts;
    const deadline = performance.now() + timeoutSeconds * 1000;

    for (;;) {
      let hasAnyAnswer = false;
      for (const host of this.#frontends) {
        const machine = await this.#connections.machines.connections.observe(host);
        const imageNumber = imageOn(machine);
        if (imageNumber > oldImageNumber) return { host, imageNumber };
        hasAnyAnswer ||= machine.known;
      }

      if (performance.now() >= deadline)
        throw metadataNotSavedError(
          `no FE has written a new image within ${timeoutSeconds} s`,
          CHECKPOINT_HINT,
        );

      // Reconnect if no machine answered: SSH connections may have broken during the hours of the copy.
      if (!hasAnyAnswer) await this.#connections.connect();
      onProgress({ host: null, service: null, activity: 'waiting for an image of the metadata' });
      await waitForNextPoll(polling, signal, BACKUP_INTERRUPTED_PROBLEM);
    }
  }

  /**
   * Chooses a folder next to an FE's own metadata for the image of a backup.
   * @throws DeployError E_RESTORE if the backup has no image, or no machine can take it
   */
  prepareDownload({ name, metadata }: Backup): {
    destinationText: string;
    imageNumber: number;
    download: () => Promise<void>;
  } {
    const { hosts, machines } = this.#connections;
    if (metadata === undefined)
      throw restoreError(
        `The backup ${name} has no metadata of the FEs.`,
        'Name another with `--from`.',
      );

    const reachedHosts = this.#frontends.filter(({ address }) => hosts[address]?.known === true);
    // Prefer the machine from which the image was taken, because the metadata has the identity of that machine's FE.
    const host = reachedHosts.find(({ address }) => address === metadata.host) ?? reachedHosts[0];
    if (host === undefined)
      throw restoreError(
        'No machine with an FE can be reached.',
        'Start one, or check its SSH server.',
      );

    const folder = restoredMetadataFolder(host, name);
    const download = async () => {
      // Download the archive once only to verify it. Its checksum is known only after the last byte, and tar, which
      // runs as root on the machine, must not get unverified data.
      for await (const _chunk of downloadDecrypted(metadata, this.#location(name)));

      const machine = { host, connection: machines.connections.reached(host.address) };
      await writeMetadataImage(machine, folder, downloadDecrypted(metadata, this.#location(name)));
    };
    return {
      destinationText: `${folder} on ${host.address}`,
      imageNumber: metadata.image,
      download,
    };
  }

  /**
   * Returns where the image goes in the bucket, and its encryption key. The metadata holds password hashes and the keys
   * of catalogs, which other readers of the bucket must not see.
   */
  #location(backupName: string): ArchiveLocation {
    const { bucket, settings } = this.#connections;
    const encryptionKey = storageKeysOf(settings)?.secretAccessKey;
    if (encryptionKey === undefined)
      throw metadataNotSavedError('this run has no secret key of the bucket to encrypt it with');

    return {
      bucket,
      objectNamePrefix: `${backupName}/${BACKUP_FILE_NAMES.metadata}`,
      encryptionKey,
    };
  }
}

const CHECKPOINT_HINT =
  'Search fe.log of the FEs for "checkpoint". `timeouts.image` sets the limit.';

const metadataNotSavedError = (
  why: string,
  hint = 'Fix that, and run the backup again.',
): DeployError =>
  new DeployError({
    code: 'E_METADATA',
    message: `The metadata of the FEs is not in the backup: ${why}.`,
    hint,
  });
