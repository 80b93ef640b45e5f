import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { DeployError } from '../../base/error.ts';
import { parseStarRocksByteSize } from '../../planner/world/byte-sizes.ts';
import { loadRecordOf } from '../../planner/world/load-record.ts';
import { ROOT_USER } from '../../planner/world/placement.ts';
import type { ClusterStatusRows } from '../../planner/world/status-rows.ts';
import type { World } from '../../planner/world/world.ts';
import { readRestoreRecords } from '../../remote/machine/history.ts';
import { ClusterSql } from '../../remote/starrocks/cluster-sql.ts';
import { checkStorage } from '../../remote/starrocks/storage-check.ts';
import { type VolumeSettings, volumeSettings } from '../../remote/starrocks/storage-volume.ts';
import type { AuditRecord } from '../../report/run-report.ts';
import { releaseLocksAndDisconnect } from '../../run/cancellation.ts';
import { ClusterMachines, initialObservedState } from '../../run/cluster-machines.ts';
import { lockHosts } from '../../run/locks.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { keepTaskRecord } from '../../run/task-records.ts';
import { unreachedMachineProblems } from '../../run/unreached-problems.ts';
import { openBackupBucket } from './backup-status.ts';
import type { BackupBucket } from './bucket/backup-bucket.ts';
import { FeMetadataCopier } from './bucket/fe-metadata.ts';
import { type ClusterIdentity, clusterIdentity } from './decide/manifest.ts';
import { type LoadOutcome, pauseLoadsDuring } from './paused-loads.ts';
import { refuseIfReleaseLogsBucketKeys, uploadByFrontend } from './starrocks/backup-repository.ts';
import type { BackupSql } from './starrocks/backup-sql.ts';

/** The facts about a cluster that a backup or a restore needs. */
interface ObservedCluster {
  readonly identity: ClusterIdentity;
  /** The release of the leader. */
  readonly release: string;
  /** The number of living BEs that can hold replicas, and the free bytes of the fullest. */
  readonly liveBackendCount: number;
  readonly freeBytes: number;
  /** The number of replicas for a table whose own is not known. StarRocks would ask for three, even of one BE. */
  readonly defaultReplicaCount: number;
}

/** All that a backup or a restore can see and change. */
export type BackupAccess = Omit<Pick<BackupConnections, keyof BackupConnections>, 'machines' | 'hosts'>;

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
  readonly sql: BackupSql;
  readonly metadataCopier: Pick<FeMetadataCopier, 'beginUpload' | 'prepareDownload'>;
  /** The state of each machine when this run last read it. */
  hosts: World['hosts'] = {};
  readonly #options: RunOptions;
  #statusRows: ClusterStatusRows | null = null;

  /** @throws DeployError if cluster.yaml names no place for backups */
  constructor(options: RunOptions, gap = GAP) {
    const { cluster } = options.desired;
    const { user = ROOT_USER, fe_ports, timeouts } = cluster;
    this.#options = options;
    this.machines = new ClusterMachines(options);
    const { liveCluster } = this.machines;
    const { settings, bucket } = openBackupLocation(options, this.machines);
    this.settings = settings;
    this.bucket = bucket;
    this.sql = new ClusterSql({
      user,
      password: options.password,
      query_port: fe_ports.query_port,
      timeoutMs: timeouts.query * 1000,
      // A restore compares the times of partitions with those of SHOW RESTORE, which 4.1 prints in UTC+8 in any session.
      session: { time_zone: "'+08:00'" },
      retry: gap,
      frontends: () => liveCluster.frontends(),
      findLeaderAddress: async () => {
        const rows = await liveCluster.readRows({ hosts: this.hosts, cluster: unknownWithReason('not asked yet') });
        return rows.known ? rows.value.leader : null;
      },
      reconnect: async () => {
        // Do not reconnect while machines are locked: each lock ends with its SSH connection.
        if (this.machines.lockedHosts.size > 0) return false;
        await this.connect();
        return true;
      },
    });
    this.metadataCopier = new FeMetadataCopier(options, this);
  }

  /** Connects to every machine, also to those whose connection has broken. */
  async connect(): Promise<void> {
    for (const address of this.machines.connections.addresses) this.machines.connections.disconnect(address);
    this.hosts = await this.machines.observeMachines();
  }

  /**
   * Connects to the machines, and finds the leader.
   * @throws DeployError E_NO_LEADER, or the reason why no machine was reached, or E_BACKUP if StarRocks would log the
   * bucket's keys
   */
  async observe(): Promise<void> {
    const [{ liveCluster, unreached }, { mode, onProgress }] = [this.machines, this.#options];
    onProgress({ host: null, service: null, activity: 'observing' });
    this.sql.close();
    await this.connect();
    const rows = await liveCluster.readRows({ hosts: this.hosts, cluster: unknownWithReason('not asked yet') });
    if (rows.known) {
      this.#statusRows = rows.value;
      return refuseIfReleaseLogsBucketKeys(this.cluster.release, this.settings);
    }
    const [first] = liveCluster.frontends().length === 0 ? unreachedMachineProblems(unreached, null) : [];
    if (first !== undefined) throw new DeployError({ ...first, step: mode });
    throw new DeployError({
      code: 'E_NO_LEADER',
      message: `No ${mode} was begun, because ${rows.reason}.`,
      hint: `Start the FEs that are down. ${quoteCommand('diagnose')} says why they are.`,
    });
  }

  /** The cluster as `observe` has found it. After `connect` alone, only the disks of the machines tell its id. */
  get cluster(): ObservedCluster {
    const { version, default_replication_num } = this.#options.desired.cluster;
    const { frontends = null, backends = [] } = this.#statusRows ?? {};
    const storing = backends.filter(be => be.alive && be.is_compute_node !== true);
    return {
      identity: clusterIdentity(frontends, this.hosts),
      release: frontends?.find(({ role }) => role === 'LEADER')?.version ?? version,
      liveBackendCount: storing.length,
      freeBytes: Math.min(
        ...storing.map(({ raw_columns }) => parseStarRocksByteSize(raw_columns['AvailCapacity'] ?? '') ?? 0),
      ),
      defaultReplicaCount: Math.max(1, Math.min(default_replication_num, storing.length)),
    };
  }

  get unreached(): ClusterMachines['unreached'] {
    return this.machines.unreached;
  }

  /** Tests that the machine of an FE can write to the bucket. @throws DeployError E_STORAGE if it cannot */
  async tryBucket(): Promise<void> {
    const { desired, onProgress } = this.#options;
    onProgress({ host: null, service: null, activity: 'trying the bucket' });
    const [ask] = this.machines.liveCluster.frontends();
    const timeoutMs = desired.cluster.timeouts.query * 1000;
    if (ask !== undefined)
      await checkStorage(ask, this.settings, { key: 'backup', timeoutMs }, uploadByFrontend(this.sql, this.settings));
  }

  /**
   * Runs `work` while holding the cluster's lock, so that no deploy runs meanwhile. A StarRocks job that `work` starts
   * may outlast the lock, but a later deploy waits for such a job.
   * @param touched the addresses of the machines that `work` changes
   */
  async underLock<T>(work: () => Promise<T>, touched: readonly string[] = []): Promise<T> {
    const lock = () =>
      lockHosts(this.#options, this.machines, initialObservedState(this.hosts, this.#statusRows), touched);
    try {
      await lock().catch(async error => {
        if (!(error instanceof DeployError) || /^E_(LOCKED|NO_MAJORITY)$/.test(error.problem.code)) throw error;
        // Reconnect before locking: an SSH connection may have broken during the hours of work.
        await this.connect();
        await lock();
      });
      if (this.#options.signal.aborted) throw new DeployError(BEFORE_LOCK);
      return await work();
    } finally {
      await this.machines.releaseAll();
    }
  }

  /** Pauses the routine loads of these databases during `work`. The run must hold the lock. */
  async withLoadsPaused(
    databases: readonly string[],
    work: () => Promise<void>,
    report: (outcome: LoadOutcome) => void,
  ): Promise<void> {
    const known = initialObservedState(this.hosts, this.#statusRows);
    await pauseLoadsDuring(this.#options, this.machines, known, { databases, work, report });
  }

  /** Resumes the routine loads that a killed backup has left paused. */
  async resumePausedLoads(report: (outcome: LoadOutcome) => void): Promise<void> {
    const { jobs } = loadRecordOf(initialObservedState(this.hosts, this.#statusRows));
    if (!jobs.some(({ pause }) => pause?.cause === 'backup')) return;
    const resume = () => this.withLoadsPaused([], async () => undefined, report);
    await (this.#options.dryRun ? resume() : this.underLock(resume));
  }

  /** Returns the record of restores that each FE machine has. Under the lock, only the locked machines are asked. */
  async readRestores(): Promise<string[]> {
    const { lockedHosts, connections } = this.machines;
    if (lockedHosts.size > 0)
      return (await this.#onLockedHosts(host => readRestoreRecords(connections, [host]))).flat();
    const asked = this.#options.desired.cluster.hosts.filter(
      ({ address, fe }) => fe !== null && this.hosts[address]?.known === true,
    );
    return readRestoreRecords(connections, asked);
  }

  /** Writes the record of restores to the machines that `underLock` has locked: at least a majority of the FE machines. */
  async writeRestores(text: string): Promise<void> {
    await this.#onLockedHosts(async host => (await this.machines.open(host)).writeRestores(text));
  }

  /** Gives up a machine whose connection has broken, as long as the run still holds a majority of the locks. */
  async #onLockedHosts<T>(work: (host: CompiledHost) => Promise<T>): Promise<T[]> {
    const { machines } = this;
    const results: T[] = [];
    for (const host of this.#options.desired.cluster.hosts.filter(({ address }) => machines.lockedHosts.has(address))) {
      try {
        results.push(await work(host));
      } catch (error) {
        if (!(error instanceof DeployError) || error.problem.code !== 'E_CONNECTION_LOST') throw error;
        await machines.release(host.address);
        if ((await machines.lostLocksError()) !== null) throw error;
      }
    }
    return results;
  }

  writePrometheusRules(hosts: readonly CompiledHost[], text: string): Promise<void> {
    const write = async () => {
      for (const host of hosts) await (await this.machines.open(host)).writeBackups(text);
    };
    return this.underLock(
      write,
      hosts.map(({ address }) => address),
    );
  }

  /** Writes the record of this run on the FE machines that have answered. @returns those on which that has failed */
  async keepRecord(record: AuditRecord): Promise<string[]> {
    const { desired, signal } = this.#options;
    const keepers = desired.cluster.hosts.filter(({ address, fe }) => fe !== null && this.hosts[address]?.known);
    const unwritten = await keepTaskRecord(this.machines.connections, keepers, record);
    if (unwritten.length === 0 || signal.aborted) return unwritten;
    // An SSH connection may have broken during the hours of work.
    await this.connect();
    return keepTaskRecord(this.machines.connections, keepers, record);
  }

  close(): Promise<void> {
    this.sql.close();
    return releaseLocksAndDisconnect(this.machines, this.#options.signal);
  }
}

const BEFORE_LOCK = {
  code: 'E_CANCELLED',
  message: 'The run was cancelled before StarRocks began the next job.',
  hint: 'Run it again.',
} as const;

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
  { desired, externalBackups, service_secrets = {}, signal }: RunOptions,
  machines: ClusterMachines,
): { readonly settings: VolumeSettings; readonly bucket: BackupBucket } {
  const { backup, timeouts } = desired.cluster;
  const settings = externalBackups ?? (backup && volumeSettings(backup, service_secrets));
  const { cluster } = externalBackups ?? desired.cluster;
  if (settings !== undefined)
    return {
      settings,
      bucket: openBackupBucket(machines, { cluster, timeouts }, settings, { retryPausesMs: RETRY_PAUSES_MS, signal }),
    };
  throw new DeployError({
    code: 'E_BACKUP',
    message: 'cluster.yaml does not say where backups go.',
    hint: `Write \`location\`, \`properties\` and \`secrets\` under \`backup\`, and run ${quoteCommand('compile')}. .github/actions/deploy/docs/backup.md shows how.`,
  });
}
