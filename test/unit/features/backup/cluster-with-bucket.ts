import { afterAll, afterEach, aroundEach, beforeAll, beforeEach, expect, vi } from 'vitest';
import { runBackup } from '#deploy/features/backup/back-up.ts';
import { BackupConnections } from '#deploy/features/backup/backup-connections.ts';
import { BackupBucket } from '#deploy/features/backup/bucket/backup-bucket.ts';
import { BucketClient } from '#deploy/features/backup/bucket/bucket-client.ts';
import type { Backup } from '#deploy/features/backup/decide/manifest.ts';
import { type RestoreRequest, runRestore } from '#deploy/features/backup/restore.ts';
import { MachineConnections } from '#deploy/remote/machine/session/connections.ts';
import type { MachineSession } from '#deploy/remote/machine/session/session.ts';
import type { MachineRoute } from '#deploy/remote/starrocks/cluster-state.ts';
import { LiveCluster } from '#deploy/remote/starrocks/live-cluster.ts';
import { volumeSettings } from '#deploy/remote/starrocks/object-storage/storage-volume.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { Bucket, type BucketObject, md5 } from '../../../backup-model/bucket.ts';
import { Clock } from '../../../backup-model/clock.ts';
import { StagedStarRocks } from '../../../backup-model/staged-starrocks.ts';
import { Refusal } from '../../../backup-model/starrocks/catalog.ts';
import { type S3Server, startS3 } from '../../../sandbox/s3.ts';
import { parseStatement } from '../../../stand-in/fe/statement.ts';
import { cluster, deployed, emptyMachine } from '../../planner/plan/worlds.ts';
import { type Answer, dial, type FakeFe, fakeFe } from '../../remote/starrocks/fake-fe.ts';
import { transcript } from '../../remote/starrocks/transcript.ts';
import { runOptions } from '../../run/run-options.ts';
import { FeDisks } from './fe-disks.ts';

export let s3: S3Server;
export let fe: FakeFe;
export let starrocks: StagedStarRocks;
/** The only time that the program sees. Its pauses move this clock, and take no real time. */
export let clock: Clock;
export let disks: FeDisks;
export const locked = new Set<string>();
/** state/restores.json by machine. */
export const restoreRecords = new Map<string, string>();
/** When jobs were begun, and how many machines were locked then. */
export const locks: number[] = [];

/** When the FEs were added, in ms. */
const FOUNDED = Date.parse('2025-06-01T00:00:00Z');
const rows = transcript('4.1/show-frontends.tsv').map(row =>
  Object.fromEntries(
    Object.entries(row).map(([name, value]) => [
      name,
      value.replaceAll('10.88.0.1', '10.0.0.').replace(/_\d{13}$/, `_${FOUNDED}`),
    ]),
  ),
);
const frontendsOf = (version: string) =>
  rows.map(row => ({ ...row, Version: version, ClusterId: play.id }));
/** `deploys`: another run holds the lock of every machine. `id` and `snapshots`: of the cluster. */
export const play = {
  release: '',
  deploys: false,
  keep: 14,
  id: '',
  folder: '',
  snapshots: [] as SqlRow[],
  snapshotJobs: [] as SqlRow[],
  showBackends: (recorded: readonly SqlRow[]) => [...recorded],
};

/** The stand-in must know what the program says, or a sandbox would test something else. */
const unknown = new Set<string>();
const isKnown = (sql: string): boolean => {
  try {
    return parseStatement(sql, '4.1.8') !== null;
  } catch {
    return false;
  }
};

/** The test's folder in the real bucket, for the jobs of the model. */
class ServedBucket extends Bucket {
  override get(key: string): BucketObject | undefined {
    const body = s3.read(`${play.folder}/${key}`);
    return body && { body, etag: md5(body) };
  }

  override put(key: string, body: string | Buffer): void {
    super.put(key, body);
    s3.write(`${play.folder}/${key}`, body);
  }
}

/** Answers the statements about nodes and their storage, and leaves the others to the model. */
function answer(sql: string): Answer {
  clock.pass(5);
  starrocks.work();
  const refusal = starrocks.refuse(sql);
  if (refusal !== undefined) return { error: refusal };
  if (sql.startsWith('BACKUP ')) locks.push(locked.size);
  if (sql === 'SHOW FRONTENDS') return frontendsOf(play.release);
  if (sql === 'SHOW BACKENDS') return play.showBackends(transcript('4.1/show-backends.tsv'));
  if (sql === 'SHOW COMPUTE NODES' || sql === "SHOW PROC '/statistic'") return [];
  if (sql.endsWith('information_schema.cluster_snapshots')) return play.snapshots;
  if (sql.endsWith('information_schema.cluster_snapshot_jobs')) return play.snapshotJobs;
  if (sql === 'ALTER SYSTEM CREATE IMAGE') disks.checkpoint();
  if (/^(ALTER SYSTEM CREATE IMAGE|(CREATE|ALTER) STORAGE VOLUME|ADMIN SET AUTOMATED)/.test(sql))
    return 'ok';
  try {
    return starrocks.answer(sql);
  } catch (error) {
    if (!(error instanceof Refusal)) unknown.add(`${error}`);
    return { error: error instanceof Error ? error.message : `${error}` };
  }
}

/** Before each test: three machines with a StarRocks of two databases, and an empty folder in a real bucket. */
export function clusterWithBucket(): void {
  beforeAll(async () => {
    unknown.clear();
    s3 = await startS3({
      address: '127.0.0.1',
      port: 0,
      keys: { access_key: 'open', secret_key: 'sesame-street' },
    });
  });
  afterAll(async () => {
    await s3.stop();
    expect(
      [...unknown].toSorted(),
      'statements that the stand-in or the model does not know',
    ).toEqual([]);
  });

  aroundEach(test => {
    clock = new Clock('2026-12-24T01:00:00Z');
    return clock.rule(test);
  });

  beforeEach(async () => {
    starrocks = new StagedStarRocks(new ServedBucket(), clock);
    starrocks.load('sales', { orders: 3, items: 0 });
    starrocks.load('hr', { people: 7 });
    s3.fault = () => undefined;
    disks = new FeDisks(deployed(desired).hosts);
    Object.assign(play, {
      release: '4.1.8-70d1c24',
      deploys: false,
      keep: 14,
      id: '1234586577',
      snapshots: [],
      snapshotJobs: [],
    });
    play.folder = `test-${++folder}`;
    fe = await fakeFe(answer);
    const port = Number(new URL(s3.endpoint).port);
    const asks = ['10.0.0.1', '10.0.0.2', '10.0.0.3'].map(
      (address): MachineRoute => ({
        address,
        clock_skew_ms: 0,
        forward: host => dial(host === address ? fe.port : port),
      }),
    );
    vi.spyOn(ClusterMachines.prototype, 'observeMachines').mockImplementation(async () =>
      disks.hosts(),
    );
    vi.spyOn(MachineConnections.prototype, 'observe').mockImplementation(async ({ address }) =>
      disks.seen(address),
    );
    restoreRecords.clear();
    vi.spyOn(MachineConnections.prototype, 'exec').mockImplementation(async ({ address }) => ({
      exitCode: 0,
      stdout: `Welcome\nstarrocks-ha restores\n${restoreRecords.get(address) ?? ''}`,
      stderr: '',
    }));
    vi.spyOn(MachineConnections.prototype, 'reached').mockImplementation(address =>
      disks.connection(address),
    );
    vi.spyOn(LiveCluster.prototype, 'frontends').mockReturnValue(asks);
    vi.spyOn(MachineConnections.prototype, 'addresses', 'get').mockReturnValue(
      asks.map(({ address }) => address),
    );
    vi.spyOn(MachineConnections.prototype, 'findRoute').mockImplementation(address =>
      asks.find(one => one.address === address),
    );
    vi.spyOn(ClusterMachines.prototype, 'lockedHosts', 'get').mockImplementation(() => locked);
    vi.spyOn(BackupConnections.prototype, 'keepRecord').mockResolvedValue([]);
    vi.spyOn(ClusterMachines.prototype, 'holdCluster').mockReturnValue();
    vi.spyOn(ClusterMachines.prototype, 'open').mockImplementation(async ({ address }) => {
      locked.add(address);
      const answer = play.deploys
        ? { locked: false, owner }
        : { locked: true, machine: emptyMachine() };
      const writeRestores = async (text: string) => void restoreRecords.set(address, text);
      return { lock: async () => answer, writeRestores } as unknown as MachineSession;
    });
    vi.spyOn(ClusterMachines.prototype, 'release').mockImplementation(
      async address => void locked.delete(address),
    );
  });

  afterEach(async () => {
    vi.restoreAllMocks();
    for (const sql of fe.statements) if (!isKnown(sql)) unknown.add(sql);
    await fe.close();
    disks.remove();
    locks.length = 0;
  });
}

const owner = { run: 'deploy 7', actor: 'bob', commit: 'c0ffee', since: '2026-12-24T01:00:00Z' };
export const secrets = { BACKUP_ID: 'open', BACKUP_KEY: 'sesame-street' };
const { timeouts, ...others } = cluster([{}, {}, {}]);
export const desired = { ...others, timeouts: { ...timeouts, lock: 0, image: 0 } };

/** Each test has a folder of its own. */
let folder = 0;
export function optionsOf(
  signal: AbortSignal,
  dryRun: boolean,
  onProgress: ProgressCallback,
): RunOptions {
  const backup = {
    location: `s3://starrocks/${play.folder}`,
    properties: { 'aws.s3.endpoint': s3.endpoint },
    secrets: { 'aws.s3.access_key': 'BACKUP_ID', 'aws.s3.secret_key': 'BACKUP_KEY' },
    every: '1d',
    prove: '7d',
    keep: play.keep,
  } as const;
  const keys = { service_secrets: secrets, secrets: Object.values(secrets) };
  return runOptions(
    { ...desired, backup },
    { mode: 'backup', dryRun, onProgress, signal, ...keys },
  );
}

export const quick = { pollMs: 3000, stallLimitMs: 30_000 };
export const gap = { limitMs: 1000, pauseMs: 20 };

export const nobody: ProgressCallback = () => undefined;

export async function run(more: Partial<RunOptions> = {}) {
  const options = { ...optionsOf(new AbortController().signal, false, nobody), ...more };
  return runBackup(options, { polling: quick, access: new BackupConnections(options, gap) });
}

export function restored(
  wanted: Partial<RestoreRequest>,
  { dryRun = false, ...more }: Partial<RunOptions> = {},
) {
  const options = {
    ...optionsOf(new AbortController().signal, dryRun, nobody),
    mode: 'restore' as const,
    ...more,
  };
  return runRestore(
    options,
    { scopeText: '', backupName: '', ...wanted },
    { polling: quick, access: new BackupConnections(options, gap) },
  );
}

export const bucketFor = (cluster: string) => {
  const { desired: of, service_secrets = {} } = optionsOf(
    new AbortController().signal,
    false,
    nobody,
  );
  const { backup } = of.cluster;
  if (backup === undefined) throw new Error('no bucket');
  const machineRoutes = () =>
    ['10.0.0.1'].flatMap(address => MachineConnections.prototype.findRoute(address) ?? []);
  return new BackupBucket(
    new BucketClient(volumeSettings(backup, service_secrets), { machineRoutes, timeoutMs: 5000 }),
    cluster,
  );
};

export const manifests = (): Promise<Backup[]> => {
  const options = optionsOf(new AbortController().signal, false, nobody);
  return new BackupConnections(options, gap).bucket.backups();
};

export const own = () => s3.objects().filter(name => name.startsWith(`${play.folder}/`));
