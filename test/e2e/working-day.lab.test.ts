import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Advice } from '#compiler/base/way-out.ts';
import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '#compiler/releases/release-table.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { importReleases } from '../lab/starrocks-images.ts';
import { importProxies, PROXY_PROGRAMS } from '../lab/tool-images.ts';
import { BackupCommands, PATIENT_PLANNER } from './backup-commands.ts';
import { becomes, column, laterOf, problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { KafkaShop } from './kafka-shop.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { describeWith } from './with-programs.ts';
import { type JobName, type Round, WorkingJobs } from './working-jobs.ts';

const [version, next] = storyReleases();

/**
 * These jobs may have to repeat a round when the leader stops. The Flink loaders go past the proxies, a run waits for no DDL
 * of dbt, and a leader without a graceful exit cuts its own sessions off.
 */
const BROKEN_BY_THE_LEADER: readonly JobName[] = [
  'flink_a',
  'flink_b',
  'dbt',
  ...(isAtLeast(version, FIRST_RELEASE_BY_FEATURE.leaderDrains) ? [] : ['inserts' as const]),
];

/** The first three machines have an FE and a BE, the first two a proxy, and the fourth gets a BE. */
function story(): void {
  let lab: Lab;
  let cluster: LabCluster;
  let s3: BackupBucket;
  let shop: KafkaShop;
  let jobs: WorkingJobs;
  const declared = {
    version,
    machines: 3,
    loadMemoryPercent: 30,
    accepted: [] as readonly string[],
    hasDrainedThird: false,
  };
  /** From the leader's signal until it is back, in milliseconds since the epoch. */
  const leaderTurns: { readonly fromMs: number; readonly toMs: number }[] = [];

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const addresses = (...indexes: number[]) => indexes.map(at => cluster.host(at).address);

  beforeAll(async () => {
    lab = await startLab({ hosts: 4, docker: true });
    // An FE prepares its exit for 5 s, of which a proxy needs one.
    await importReleases(lab, [version, next], { STANDIN_SPEED: '3', STANDIN_TABLES: 'none' });
    await importProxies(lab);
    cluster = new LabCluster(lab, { version, limits: { lock: 600 } });
    s3 = await startBackupBucket(lab);
    cluster.project.env = s3.env;
    shop = await KafkaShop.start(lab.subnet.replace('.0/24', '.1'), sql);
    jobs = new WorkingJobs({ proxies: addresses(0, 1), frontends: addresses(0, 1, 2) });
  });

  afterAll(async () => {
    await jobs?.stop();
    await shop?.stop();
    await s3?.stop();
    cluster?.remove();
    await lab?.stop();
  });

  function declare(change: Partial<typeof declared>): void {
    const now = Object.assign(declared, change);
    cluster.declare({
      version: now.version,
      hosts: cluster.hosts.slice(0, now.machines),
      host: (_, at) => ({
        ...(at === 3 && { fe: false }),
        ...(at === 2 && now.hasDrainedThird && { be: false }),
      }),
      // A BE reads this setting only when it starts.
      defaults: { be_conf: { load_process_max_memory_limit_percent: `${now.loadMemoryPercent}` } },
      more: {
        clients: { hosts: addresses(0, 1) },
        backup: { ...s3.backup, databases: ['shop', 'live'] },
        ...(now.accepted.length > 0 && { accept_warnings: now.accepted }),
        timeouts: { drain: patience(300_000) / 1000 },
      },
    });
    expect(readFileSync(join(cluster.project.folder, 'cluster.yaml'), 'utf8')).not.toMatch(
      /allow_outage|interrupt_jobs|jobs:/,
    );
  }

  /** The change must finish in one run, and every job must work afterwards. */
  async function change(run: () => Promise<RunReport>): Promise<RunReport> {
    const leader = await cluster.leader();
    const report = await run();
    expect([report.outcome, problemsOf(report), laterOf(report)]).toEqual(['changed', [], []]);

    const turn = report.steps.filter(
      ({ host, title }) =>
        host === leader.address && /^((upgrade|stop|start) starrocks-fe|reboot) /.test(title),
    );
    if (turn.length > 0)
      leaderTurns.push({
        fromMs: Math.min(...turn.map(({ started }) => Date.parse(started ?? ''))),
        toMs: Math.max(...turn.map(({ ended }) => Date.parse(ended ?? ''))),
      });

    await everyJobSucceeds();
    await shop.expectEachMessageOnce();
    await cluster.expectAllRows();
    return report;
  }

  async function everyJobSucceeds(): Promise<void> {
    const sinceMs = Date.now();
    const succeeded = async () => {
      const good = jobs.rounds.filter(
        ({ beganMs, endedMs, error }) => beganMs >= sinceMs && endedMs !== null && error === null,
      );
      return [...new Set(good.map(({ job }) => job))].sort();
    };
    await becomes(succeeded, [
      'dbt',
      'flink_a',
      'flink_b',
      'inserts',
      'long_query',
      'stream_loads',
    ]);
  }

  const nodesOfSteps = ({ steps }: RunReport, verb: string): number =>
    steps.filter(({ title }) => title.startsWith(`${verb} starrocks-`)).length;

  describe('beside all its jobs', { timeout: patience(900_000) }, () => {
    it('setup: loaders, Kafka, dbt and long queries run, and two tables have one replica', async () => {
      declare({});
      await cluster.deploy();
      await sql(PATIENT_PLANNER);
      await shop.create(3);
      await cluster.createSingleReplica(cluster.host(0));
      await sql(
        'CREATE TABLE scratch.unused (id BIGINT) DISTRIBUTED BY HASH (id) BUCKETS 1 PROPERTIES ("replication_num" = "1")',
      );

      await jobs.start();
      await everyJobSucceeds();
    });

    // It comes first, because dbt can create no table while only two BEs run.
    it('takes a new machine', async () => {
      declare({ machines: 4 });
      const { backends } = await change(() => cluster.run('deploy'));
      expect(column(backends, 'IP').sort()).toEqual(addresses(0, 1, 2, 3).sort());
    });

    it('asks for the consent to one table before a restart, and not to the empty one', async () => {
      declare({ loadMemoryPercent: 25 });
      const { waiting = [] } = await cluster.run('deploy');

      const [firstWay] = (waiting[0] as Partial<Advice> | undefined)?.ways_out ?? [];
      const entry = 'few-replicas/scratch.single';
      expect(firstWay).toEqual([{ edit: 'set', key: 'accept_warnings', value: entry }]);
      declare({ accepted: [entry] });
    });

    it('takes a setting with a restart, while the nightly backup and a long load run', async () => {
      const deploy = async (): Promise<void> => {
        const report = await change(() => {
          jobs.startLongLoad();
          return cluster.run('deploy');
        });
        expect(nodesOfSteps(report, 'restart')).toBe(4);
      };
      const backups = new BackupCommands(cluster.project);
      const { code, screen } = await backups.run('backup', [/beginning with/, deploy]);
      expect(code, screen).toBe(0);
    });

    it('takes a patch upgrade', async () => {
      declare({ version: next });
      expect(nodesOfSteps(await change(() => cluster.run('deploy')), 'upgrade')).toBe(7);
    });

    it("takes a reboot of the leader's machine", async () => {
      const hosts = [(await cluster.leader()).address];
      await change(() => cluster.run('reboot', { hosts, reason: 'a new kernel' }));
    });

    it('takes the drain of a BE', async () => {
      declare({ hasDrainedThird: true });
      const { backends } = await change(() => cluster.run('deploy'));
      expect(column(backends, 'IP').sort()).toEqual(addresses(0, 1, 3).sort());
    });

    it('has every row exactly once', async () => {
      await jobs.stop();
      shop.isSending = false;

      expect(await jobs.wrongRows()).toEqual([]);
      await shop.expectEachMessageOnce();
      expect(await shop.states()).toEqual({ events: 'RUNNING', totals: 'RUNNING' });
      expect(await (await cluster.client()).wrongRows()).toEqual({
        lost: [],
        doubled: [],
        neverSent: [],
      });
    });

    it('has failed no job, and only the two stops of the leader have made one repeat a round', () => {
      const failed = jobs.rounds.filter(({ error }) => error !== null);
      const isInTurn = ({ job, beganMs, endedMs }: Round): boolean =>
        BROKEN_BY_THE_LEADER.includes(job) &&
        leaderTurns.some(({ fromMs, toMs }) => beganMs <= toMs && (endedMs ?? 0) >= fromMs);
      const lineOf = ({ job, beganMs, error }: Round): string =>
        `${new Date(beganMs).toISOString()} ${job}: ${error}`;

      process.stdout.write(
        `${failed.length} of ${jobs.rounds.length} rounds have failed.\n${failed.map(lineOf).join('\n')}\n`,
      );
      expect(leaderTurns).toHaveLength(2);
      expect(failed.filter(round => !isInTurn(round)).map(lineOf)).toEqual([]);
    });
  });

  epilogue(() => cluster);
}

describeInLab('a working day', () => describeWith(PROXY_PROGRAMS, 'on four machines', story));
