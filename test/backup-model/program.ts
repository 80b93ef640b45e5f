import type { BackupSettings } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { runBackup } from '#deploy/features/backup/back-up.ts';
import type { BackupAccess } from '#deploy/features/backup/backup-connections.ts';
import { BackupBucket } from '#deploy/features/backup/bucket/backup-bucket.ts';
import { runRestore } from '#deploy/features/backup/restore.ts';
import { runTestRestore } from '#deploy/features/backup/test-restore.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { cluster } from '../unit/planner/plan/worlds.ts';
import { runOptions } from '../unit/run/run-options.ts';
import { objectStore, sqlSession } from './connections.ts';
import type { Ending } from './judge/evidence.ts';
import type { Ledger } from './ledger.ts';
import type { StarRocks } from './starrocks/starrocks.ts';
import type { Command } from './steps.ts';
import { Killed, type Wire } from './wire.ts';

const CLUSTER = cluster([{}]);
const PLACE = {
  location: 's3://backups/model',
  properties: { 'aws.s3.region': 'eu-central-1' },
  secrets: {},
};
/** A job that hangs is given up after ten looks at it. */
const PACE = { pollMs: 3000, stallLimitMs: 30_000 };

/** Runs the real engine against the model, and returns what a person would see. It opens no socket and no file. */
export class Program {
  readonly #starrocks: StarRocks;
  readonly #ledger: Ledger;
  readonly #declared: Pick<BackupSettings, 'keep' | 'scratch_tables'>;
  /** The record of restores on the machines. It outlives the cluster, as it does if only the metadata is lost. */
  #record = '';

  constructor(
    starrocks: StarRocks,
    ledger: Ledger,
    declared: Pick<BackupSettings, 'keep' | 'scratch_tables'>,
  ) {
    this.#starrocks = starrocks;
    this.#ledger = ledger;
    this.#declared = declared;
  }

  /** @param from the name of a backup, or '' @returns null if the run was killed */
  async run(command: Command, from: string, wire: Wire): Promise<Ending | null> {
    try {
      const report = await this.report(command, from, wire);
      return wire.isKilled ? null : endingOf(report);
    } catch (error) {
      if (error instanceof Killed) return null;
      throw error;
    }
  }

  report(command: Command, from: string, wire: Wire): Promise<RunReport> {
    const { kind, what = '' } = command;
    const [options, means] = [
      this.#options(command),
      { polling: PACE, access: this.#access(wire) },
    ];
    if (kind === 'backup') return runBackup(options, means);
    if (kind === 'prove') return runTestRestore(options, means);
    return runRestore(
      options,
      { scopeText: what, backupName: from, task: kind === 'swap' ? 'swap' : 'data' },
      means,
    );
  }

  #options({ kind, dryRun, databases }: Command): RunOptions {
    const backup = { ...PLACE, every: '1d', prove: '7d', ...this.#declared } as const;
    const mode = kind === 'backup' || kind === 'prove' ? 'backup' : 'restore';
    return runOptions(
      { ...CLUSTER, backup },
      { mode, dryRun: dryRun === true, ...(databases && { databases }) },
    );
  }

  #access(wire: Wire): BackupAccess {
    const { catalog, bucket: objects } = this.#starrocks;
    const onWrite = (key: string) => this.#ledger.seeWritten(key, wire.refused);
    const bucket = new BackupBucket(objectStore(objects, wire, onWrite), CLUSTER.cluster);
    const identity = { id: catalog.id, frontends: [] };
    return {
      settings: PLACE,
      bucket,
      sql: sqlSession(this.#starrocks, wire),
      metadataCopier: {
        beginUpload: async name => () => saveImage(bucket, name, wire),
        prepareDownload: notPlayed,
      },
      cluster: {
        identity,
        release: '4.1.8',
        liveBackendCount: 1,
        defaultReplicaCount: 1,
      },
      unreached: new Map(),
      connect: async () => wire.pass('connect', 'reads'),
      observe: async () => wire.pass('observe', 'reads'),
      tryBucket: async () => wire.pass('try the bucket', 'reads'),
      underLock: work => work(),
      readRestores: async () => {
        wire.pass('read the record', 'reads');
        return [this.#record];
      },
      writeRestores: async text => {
        wire.pass('write the record', 'changes');
        this.#record = text;
      },
      withLoadsPaused: notPlayed,
      resumePausedLoads: async () => undefined,
      writePrometheusRules: notPlayed,
      keepRecord: async () => [],
      close: async () => undefined,
      [Symbol.asyncDispose]: async () => undefined,
    };
  }
}

function notPlayed(): never {
  throw new Error('The model has no Prometheus, no folder for metadata, and no record of loads.');
}

async function saveImage(bucket: BackupBucket, backup: string, wire: Wire) {
  if (wire.refuses('image')) {
    const message = 'The metadata of the FEs is not in the backup: no FE has written a new image.';
    throw new DeployError({ code: 'E_METADATA', message, hint: 'Run the backup again.' });
  }
  const image = `the image of ${backup}`;
  await bucket.write(`${backup}/metadata.tar.gz.enc.00000`, image);
  return { host: '10.0.0.1', image: 1, parts: 1, bytes: image.length, sha256: '' };
}

const endingOf = (report: RunReport): Ending => ({
  code: exitCodeOfReport(report),
  isRefusal: report.outcome === 'refused',
  headline: report.headline ?? '',
  text: renderRunAsPlainText(report, 'never', {
    terminalWidth: Number.POSITIVE_INFINITY,
    showsAllColumns: false,
  }),
  beside: report.beside,
});
