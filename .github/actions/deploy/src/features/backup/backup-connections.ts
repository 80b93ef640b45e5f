import { DeployError } from '../../base/error.ts';
import { ROOT_USER } from '../../planner/world/placement.ts';
import { unknownWithReason, type World } from '../../planner/world/world.ts';
import { ClusterSql } from '../../remote/starrocks/cluster-sql.ts';
import { type VolumeSettings, volumeSettings } from '../../remote/starrocks/storage-volume.ts';
import { ClusterMachines } from '../../run/cluster-machines.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { openBackupBucket } from './backup-status.ts';
import type { BackupBucket } from './bucket/backup-bucket.ts';

/** How long SQL statements are retried. A leader election takes up to 50 s, and an FE's restart about as long. */
const GAP = { limitMs: 120_000, pauseMs: 1000 };

/**
 * Holds the SSH connections, the SQL session and the bucket that a backup or restore uses. It can reconnect, because
 * connections may break during hours of work.
 */
export class BackupConnections {
  readonly settings: VolumeSettings;
  readonly machines: ClusterMachines;
  readonly bucket: BackupBucket;
  readonly sql: ClusterSql;
  /** The state of each machine when this run last read it. */
  hosts: World['hosts'] = {};

  /** @throws DeployError if cluster.yaml names no place for backups */
  constructor(options: RunOptions, gap = GAP) {
    const { cluster } = options.desired;
    const { user = ROOT_USER, fe_ports, timeouts } = cluster;
    this.machines = new ClusterMachines(options);
    const { live } = this.machines;
    const { settings, bucket } = openBackupLocation(options, this.machines);
    this.settings = settings;
    this.bucket = bucket;
    this.sql = new ClusterSql({
      user,
      password: options.password,
      query_port: fe_ports.query_port,
      timeoutMs: timeouts.query * 1000,
      retry: gap,
      frontends: () => live.frontends(),
      leader: async () => {
        const rows = await live.readRows({ hosts: this.hosts, cluster: unknownWithReason('not asked yet') });
        return rows.known ? rows.value.leader : null;
      },
      reconnect: async () => {
        // Do not reconnect while machines are locked: each lock ends with its SSH connection.
        if (this.machines.locked.size > 0) return false;
        await this.connect();
        return true;
      },
    });
  }

  /** Connects to every machine, also to those whose connection has broken. */
  async connect(): Promise<void> {
    for (const address of this.machines.connections.addresses) this.machines.connections.disconnect(address);
    this.hosts = await this.machines.observeMachines();
  }
}

/**
 * The pauses between retries of a failed bucket request. They add up to two minutes, which is cheaper than repeating a
 * failed backup or restore.
 */
const RETRY_PAUSES_MS = [100, 300, 900, 3000, 9000, 20_000, 30_000, 30_000, 30_000];

/**
 * Opens the bucket that holds the backups, and returns it with its settings. The location comes from cluster.yaml,
 * unless the user has named another cluster's backups as `source`.
 * @throws DeployError if cluster.yaml names no location for backups
 */
function openBackupLocation(
  { desired, source, service_secrets = {}, signal }: RunOptions,
  machines: ClusterMachines,
): { readonly settings: VolumeSettings; readonly bucket: BackupBucket } {
  const { backup, timeouts } = desired.cluster;
  const settings = source ?? (backup && volumeSettings(backup, service_secrets));
  const { cluster } = source ?? desired.cluster;
  if (settings !== undefined)
    return {
      settings,
      bucket: openBackupBucket(machines, { cluster, timeouts }, settings, { pausesMs: RETRY_PAUSES_MS, signal }),
    };
  throw new DeployError({
    code: 'E_BACKUP',
    message: 'cluster.yaml does not say where backups go.',
    hint: 'Write `location`, `properties` and `secrets` under `backup`, and run `npm run compile`. .github/actions/deploy/docs/backup.md shows how.',
  });
}
