import { ClusterMachines } from '../run/fleet.ts';
import type { RunOptions } from '../run/run-state.ts';
import type { BackupBucket } from '../starrocks/backup/backup-bucket.ts';
import { ClusterSql } from '../starrocks/backup/cluster-sql.ts';
import type { VolumeSettings } from '../starrocks/storage-volume.ts';
import { ROOT_USER } from '../world/place.ts';
import { unknown, type World } from '../world/world.ts';
import { openBackupLocation } from './backup-place.ts';

/** An election takes up to 50 s, and an FE that restarts about as long. */
const GAP = { limitMs: 120_000, pauseMs: 1000 };

/** The machines, the SQL session and the bucket of a backup or restore. It reconnects, because the work takes hours. */
export class BackupConnections {
  readonly settings: VolumeSettings;
  readonly machines: ClusterMachines;
  readonly bucket: BackupBucket;
  readonly sql: ClusterSql;
  /** The machines as they were seen last. */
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
        const rows = await live.readRows({ hosts: this.hosts, cluster: unknown('not asked yet') });
        return rows.known ? rows.value.leader : null;
      },
      reconnect: async () => {
        // Reconnecting would release the locks, which end with their connections.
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
