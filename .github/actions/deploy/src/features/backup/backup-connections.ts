import { setTimeout as sleep } from 'node:timers/promises';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import { loadRecordOf } from '../../planner/world/loads/load-record.ts';
import { ROOT_USER } from '../../planner/world/nodes/placement.ts';
import type { ClusterStatusRows } from '../../planner/world/nodes/status-rows.ts';
import { findOlderMetadataProblem } from '../../planner/world/recovery/older-metadata.ts';
import { reachedMachines, type World } from '../../planner/world/world.ts';
import { readRestoreRecords } from '../../remote/machine/records/history.ts';
import { checkStorage } from '../../remote/starrocks/object-storage/storage-check.ts';
import {
  type VolumeSettings,
  volumeSettings,
} from '../../remote/starrocks/object-storage/storage-volume.ts';
import { ClusterSql } from '../../remote/starrocks/session/cluster-sql.ts';
import type { AuditRecord } from '../../report/run-report.ts';
import { releaseLocksAndDisconnect } from '../../run/cancellation.ts';
import { ClusterMachines, initialObservedState } from '../../run/machines/cluster-machines.ts';
import { lockHosts } from '../../run/machines/locks.ts';
import { unreachedMachineProblems } from '../../run/machines/unreached-problems.ts';
import { keepTaskRecord } from '../../run/records/task-records.ts';
import type { RunOptions } from '../../run/run-state.ts';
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
  /** The number of living BEs that can hold replicas. */
  readonly liveBackendCount: number;
  /** The number of replicas for a table whose own is not known. StarRocks would ask for three, even of one BE. */
  readonly defaultReplicaCount: number;
  /** The roles that backups need and the deploy user lacks; absent if there are none. */
  readonly missingRoles?: ClusterStatusRows['missing_backup_roles'];
}

/** All that a backup or a restore can see and change. */
export type BackupAccess = Omit<
  Pick<BackupConnections, keyof BackupConnections>,
  'machines' | 'hosts'
>;

/** How long SQL statements are retried. A leader election takes up to 50 s, and an FE's restart about as long. */
const SQL_RETRY = { limitMs: 120_000, pauseMs: 1000 };

/**
 * Nothing repeats the nightly backup, so it outwaits a rollout: by default for 5 hours, which its job on GitHub allows.
 * This is that time as a multiple of `timeouts.lock`.
 */
const BACKUP_LOCK_FACTOR = 30;
const LOCK_POLL_MS = 10_000;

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
  /** Until this value of `performance.now()`, a backup waits for other runs. */
  readonly #patientUntilMs: number;
  #statusRows: ClusterStatusRows | null = null;

  /** @throws DeployError if cluster.yaml names no place for backups */
  constructor(options: RunOptions, sqlRetry = SQL_RETRY) {
    const { cluster } = options.desired;
    const { user = ROOT_USER, fe_ports, timeouts } = cluster;
    this.#options = options;
    const isBackup = options.mode === 'backup' && !options.dryRun;
    this.#patientUntilMs =
      performance.now() + (isBackup ? BACKUP_LOCK_FACTOR * timeouts.lock * 1000 : 0);
    this.machines = new ClusterMachines(options);

    const { settings, bucket } = openBackupLocation(options, this.machines);
    this.settings = settings;
    this.bucket = bucket;

    const { liveCluster } = this.machines;
    this.sql = new ClusterSql({
      user,
      password: options.password,
      secrets: options.secrets,
      query_port: fe_ports.query_port,
      timeoutMs: timeouts.query * 1000,
      // A restore compares the times of partitions with those of SHOW RESTORE, which 4.1 prints in UTC+8 in any session.
      session: { time_zone: "'+08:00'" },
      retry: sqlRetry,
      frontends: () => liveCluster.frontends(),
      findLeaderAddress: async () => {
        const rows = await liveCluster.readRows({
          hosts: this.hosts,
          cluster: unknownWithReason('not asked yet'),
        });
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
    for (const address of this.machines.connections.addresses)
      this.machines.connections.disconnect(address);
    this.hosts = this.machines.connections.withUnseenNodesAsUnknown(
      await this.machines.observeMachines(),
    );
  }

  /**
   * Connects to the machines, and finds the leader.
   * @throws DeployError E_NO_LEADER, or the reason why no machine was reached, or E_BACKUP if StarRocks would log the
   * bucket's keys
   */
  async observe(): Promise<void> {
    const { liveCluster, unreached } = this.machines;
    const { mode, onProgress } = this.#options;

    onProgress({ host: null, service: null, activity: 'observing' });
    this.sql.close();
    await this.connect();
    await this.#awaitOtherRun();

    const rows = await liveCluster.readRows({
      hosts: this.hosts,
      cluster: unknownWithReason('not asked yet'),
    });
    if (rows.known) {
      this.#statusRows = rows.value;
      // A backup would lack the newest rows, and its retention would delete the backups that have them.
      const { tables_behind_backends: behind } =
        await liveCluster.replicas.tablesBehindBackends(rows);
      const problem = behind && findOlderMetadataProblem(behind);
      if (problem !== undefined) throw new DeployError({ ...problem, step: mode });
      return refuseIfReleaseLogsBucketKeys(this.cluster.release, this.settings);
    }

    const reachesNoFrontend = liveCluster.frontends().length === 0;
    const [connectionProblem] = reachesNoFrontend ? unreachedMachineProblems(unreached, null) : [];
    if (connectionProblem !== undefined)
      throw new DeployError({ ...connectionProblem, step: mode });
    throw new DeployError({
      code: 'E_NO_LEADER',
      message: `No ${mode} was begun, because ${rows.reason}.`,
      hint: `Start the FEs that are down. ${quoteCommand('diagnose')} says why they are.`,
    });
  }

  /** Waits while another run holds the cluster. That run may be restarting the leader, or changing the release. */
  async #awaitOtherRun(): Promise<void> {
    const { onProgress, signal } = this.#options;
    const findHolder = () =>
      [...reachedMachines(this.hosts).values()].find(({ lock }) => lock !== null)?.lock;

    for (
      let holder = findHolder();
      holder && performance.now() < this.#patientUntilMs;
      holder = findHolder()
    ) {
      onProgress({
        host: null,
        service: null,
        activity: `waiting for the lock of ${holder.run} (${holder.actor})`,
      });
      await sleep(LOCK_POLL_MS, undefined, { signal }).catch(() => undefined);
      if (signal.aborted) throw new DeployError(CANCELLED_BEFORE_JOB);

      // The other run may have rebooted a machine.
      await this.connect();
    }
  }

  /** The cluster as `observe` has found it. After `connect` alone, only the disks of the machines tell its id. */
  get cluster(): ObservedCluster {
    const { version, default_replication_num } = this.#options.desired.cluster;
    const { frontends = null, backends = [] } = this.#statusRows ?? {};
    const storingBackends = backends.filter(
      backend => backend.alive && backend.is_compute_node !== true,
    );

    return {
      identity: clusterIdentity(frontends, this.hosts),
      release: frontends?.find(({ role }) => role === 'LEADER')?.version ?? version,
      liveBackendCount: storingBackends.length,
      defaultReplicaCount: Math.max(1, Math.min(default_replication_num, storingBackends.length)),
      missingRoles: this.#statusRows?.missing_backup_roles,
    };
  }

  get unreached(): ClusterMachines['unreached'] {
    return this.machines.unreached;
  }

  /** Tests that the machine of an FE can write to the bucket. @throws DeployError E_STORAGE if it cannot */
  async tryBucket(): Promise<void> {
    const { desired, onProgress } = this.#options;
    onProgress({ host: null, service: null, activity: 'trying the bucket' });

    const [frontend] = this.machines.liveCluster.frontends();
    if (frontend === undefined) return;

    const timeoutMs = desired.cluster.timeouts.query * 1000;
    const upload = uploadByFrontend(this.sql, this.settings);
    await checkStorage(frontend, this.settings, { key: 'backup', timeoutMs }, upload);
  }

  /**
   * Runs `work` while holding the cluster's lock, so that no deploy runs meanwhile. A StarRocks job that `work` starts
   * may outlast the lock, but a later deploy waits for such a job.
   * @param changedAddresses the addresses of the machines that `work` changes
   */
  async underLock<T>(work: () => Promise<T>, changedAddresses: readonly string[] = []): Promise<T> {
    const { cluster } = this.#options.desired;
    const patientSeconds = Math.round((this.#patientUntilMs - performance.now()) / 1000);
    const timeouts = { ...cluster.timeouts, lock: Math.max(cluster.timeouts.lock, patientSeconds) };
    const options = { ...this.#options, desired: { cluster: { ...cluster, timeouts } } };
    const lock = () =>
      lockHosts(
        options,
        this.machines,
        initialObservedState(this.hosts, this.#statusRows),
        changedAddresses,
      );

    try {
      await lock().catch(async error => {
        const mayBeBrokenConnection =
          error instanceof DeployError && !/^E_(LOCKED|NO_MAJORITY)$/.test(error.problem.code);
        if (!mayBeBrokenConnection) throw error;

        // Reconnect before locking: an SSH connection may have broken during the hours of work.
        await this.connect();
        await lock();
      });

      if (this.#options.signal.aborted) throw new DeployError(CANCELLED_BEFORE_JOB);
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
    const world = initialObservedState(this.hosts, this.#statusRows);
    await pauseLoadsDuring(this.#options, this.machines, world, { databases, work, report });
  }

  /** Resumes the routine loads that a killed backup has left paused. */
  async resumePausedLoads(report: (outcome: LoadOutcome) => void): Promise<void> {
    const { jobs } = loadRecordOf(initialObservedState(this.hosts, this.#statusRows));
    const hasPausedJob = jobs.some(({ pause }) => pause?.cause === 'backup');
    if (!hasPausedJob) return;

    const resume = () => this.withLoadsPaused([], async () => undefined, report);
    if (this.#options.dryRun) await resume();
    else await this.underLock(resume);
  }

  /** Returns the record of restores that each FE machine has. Under the lock, only the locked machines are asked. */
  async readRestores(): Promise<string[]> {
    const { lockedHosts, connections } = this.machines;
    if (lockedHosts.size > 0) {
      const recordsOfEachHost = await this.#onLockedHosts(host =>
        readRestoreRecords(connections, [host]),
      );
      return recordsOfEachHost.flat();
    }

    const reachedFeHosts = this.#options.desired.cluster.hosts.filter(
      ({ address, fe }) => fe !== null && this.hosts[address]?.known === true,
    );
    return readRestoreRecords(connections, reachedFeHosts);
  }

  /** Writes the record of restores to the machines that `underLock` has locked: at least a majority of the FE machines. */
  async writeRestores(text: string): Promise<void> {
    await this.#onLockedHosts<void>(async host =>
      (await this.machines.open(host)).writeRestores(text),
    );
  }

  /** Gives up a machine whose connection has broken, as long as the run still holds a majority of the locks. */
  async #onLockedHosts<T>(work: (host: CompiledHost) => Promise<T>): Promise<T[]> {
    const { machines } = this;
    const lockedHosts = this.#options.desired.cluster.hosts.filter(({ address }) =>
      machines.lockedHosts.has(address),
    );

    const results: T[] = [];
    for (const host of lockedHosts) {
      try {
        results.push(await work(host));
      } catch (error) {
        const isConnectionLost =
          error instanceof DeployError && error.problem.code === 'E_CONNECTION_LOST';
        if (!isConnectionLost) throw error;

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
    const addresses = hosts.map(({ address }) => address);
    return this.underLock(write, addresses);
  }

  /** Writes the record of this run on the FE machines that have answered. @returns those on which that has failed */
  async keepRecord(record: AuditRecord): Promise<string[]> {
    const { desired, signal } = this.#options;
    const feHosts = desired.cluster.hosts.filter(
      ({ address, fe }) => fe !== null && this.hosts[address]?.known,
    );

    const failedAddresses = await keepTaskRecord(this.machines.connections, feHosts, record);
    if (failedAddresses.length === 0 || signal.aborted) return failedAddresses;

    // An SSH connection may have broken during the hours of work.
    await this.connect();
    return keepTaskRecord(this.machines.connections, feHosts, record);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  close(): Promise<void> {
    this.sql.close();
    return releaseLocksAndDisconnect(this.machines, this.#options.signal);
  }
}

const CANCELLED_BEFORE_JOB = {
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
  if (settings === undefined)
    throw new DeployError({
      code: 'E_BACKUP',
      message: 'cluster.yaml does not say where backups go.',
      hint: `Write \`location\`, \`properties\` and \`secrets\` under \`backup\`, and run ${quoteCommand('compile')}. .github/actions/deploy/docs/backup.md shows how.`,
    });

  const retryOptions = { retryPausesMs: RETRY_PAUSES_MS, signal };
  return {
    settings,
    bucket: openBackupBucket(machines, { cluster, timeouts }, settings, retryOptions),
  };
}
