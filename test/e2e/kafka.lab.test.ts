import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { isAtLeast } from '#compiler/releases/release-table.ts';
import { waitForOwnTables } from '../bench/waits.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importReleases, QUICK } from '../lab/starrocks-images.ts';
import { independentTests } from '../story-runner.ts';
import { BackupCommands, PATIENT_PLANNER } from './backup-commands.ts';
import { becomes, codesOf, column, problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { KafkaShop } from './kafka-shop.ts';
import { LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { advisedRecoveryOf, RECOVERY_DEFAULTS, repairIn } from './recovery-commands.ts';

const [version, next] = storyReleases();

independentTests();

let lab: Lab;
let cluster: LabCluster;
let shop: KafkaShop;
let askedHost = 0;

const sql = (statement: string) => cluster.sql(cluster.host(askedHost), statement);

function withMachinesAndKafka(hosts: number): void {
  beforeAll(async () => {
    lab = await startLab({ hosts, docker: true });
    await importReleases(lab, [version, next], { ...QUICK, STANDIN_TABLES: 'none' });
    cluster = new LabCluster(lab, { version });
    shop = await KafkaShop.start(lab.subnet.replace('.0/24', '.1'), sql);
  });

  afterAll(async () => {
    await shop?.stop();
    cluster?.remove();
    await lab?.stop();
  });
}

async function succeeds(mode: 'deploy' | 'stop' | 'start'): Promise<void> {
  const report = await cluster.run(mode, { reason: 'the story' });
  expect(
    [report.outcome, problemsOf(report)],
    JSON.stringify([report.problems, report.findings]),
  ).toEqual(['changed', []]);
}

/** Returns what `status` would say of the jobs in ten minutes, if StarRocks still showed what it shows now. */
async function warningsInTenMinutes(): Promise<string[]> {
  const now = Date.now;
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 600_000);
  const { findings } = await cluster.run('status').finally(() => clock.mockRestore());
  return findings.flatMap(({ kind, found }) => (kind === 'routine-load-paused' ? found : []));
}

async function bootstrap(): Promise<void> {
  await succeeds('deploy');
  await sql(PATIENT_PLANNER);
}

describeInLab('loads from Kafka into one machine', () => {
  let s3: BackupBucket;
  let commands: BackupCommands;
  withMachinesAndKafka(1);

  beforeAll(async () => {
    s3 = await startBackupBucket(lab);
    cluster.project.env = s3.env;
    commands = new BackupCommands(cluster.project);
  });

  afterAll(() => s3?.stop());

  /** Runs a command, and then only the statements that it has printed. */
  async function runAndFollow(line: string, exitCode: number): Promise<string> {
    const { code, screen } = await commands.run(line);
    expect(code, screen).toBe(exitCode);
    await shop.follow(screen);
    await shop.expectEachMessageOnce();
    return screen;
  }

  it('setup: two jobs load all the time', async () => {
    cluster.declare({ more: { backup: { ...s3.backup, pause_loads: false } } });
    await bootstrap();
    await shop.create(1);
    await shop.expectEachMessageOnce();
  });

  it('`start` resumes the job that `stop` has halted, and `status` names the one that a person has paused', async () => {
    await sql('PAUSE ROUTINE LOAD FOR shop.totals');
    await succeeds('stop');
    const { steps } = await cluster.run('start', { reason: 'the story', dryRun: true });
    expect(steps).toContainEqual(
      expect.objectContaining({ title: 'resume routine loads', outcome: 'planned' }),
    );
    await succeeds('start');
    expect(await shop.states()).toEqual({ events: 'RUNNING', totals: 'PAUSED' });
    const { findings } = await cluster.run('status');
    expect(findings.filter(({ kind }) => kind === 'routine-load-paused')).toMatchObject([
      { found: expect.stringContaining('shop.totals is paused') },
    ]);
    await sql('RESUME ROUTINE LOAD FOR shop.totals');
    await shop.expectEachMessageOnce();
  });

  it('`status` names the jobs that were idle once, and then fall behind', async () => {
    const jobs = () => sql('SHOW ROUTINE LOAD FROM shop');
    const sayIdle = async () =>
      column(await jobs(), 'OtherMsg').every(text => text?.includes('no new data'));
    const limitTasks = (bytes: number) =>
      sql(`ADMIN SET FRONTEND CONFIG ("max_routine_load_batch_size" = "${bytes}")`);
    shop.isSending = false;
    await shop.expectEachMessageOnce();
    await becomes(sayIdle, true);
    expect(await warningsInTenMinutes()).toEqual([]);
    await limitTasks(1);
    shop.send(1500);
    await becomes(
      async () => column(await jobs(), 'OffsetLag').every(lag => /\d{3}/.test(lag ?? '')),
      true,
    );
    const behind = expect.stringMatching(/does not keep up: [\d,]+ messages wait/);
    expect([await warningsInTenMinutes(), await sayIdle()]).toEqual([[behind, behind], true]);
    await limitTasks(2 ** 32);
    shop.isSending = true;
    await shop.expectEachMessageOnce();
  });

  it('a backup of these tables passes its test restore', async () => {
    await runAndFollow('backup', 0);
    expect(await commands.list()).toMatchObject([{ proven: true }]);
  });

  it('after a swap, the printed job goes on where the restored rows end', async () => {
    const restored = await runAndFollow('restore shop.totals', 0);
    expect(restored).toMatch(/shop\.totals .* The rows end /);
    expect(restored).not.toContain('0 partitions');
    const [release = ''] = column(await sql('SHOW FRONTENDS'), 'Version');
    expect(await runAndFollow('restore shop.totals --swap', 2)).toMatch(
      /^\d/.test(release) && isAtLeast(release, '4.1.3')
        ? /CREATE .*kafka_partition_discovery/
        : /never reads other partitions/,
    );
  });

  it('both jobs run after an upgrade, and the new one still computes the same', async () => {
    cluster.declare({
      version: next,
      more: { allow_outage: true, backup: s3.backup },
    });
    await succeeds('deploy');
    await shop.expectEachMessageOnce();
  });

  it('the dry run of a backup shows its pause, and pauses nothing', async () => {
    const { steps } = await cluster.run('backup', { dryRun: true });
    expect(steps.slice(1, 4)).toMatchObject([
      { title: 'pause routine loads' },
      {},
      { title: 'resume routine loads' },
    ]);
    expect(await shop.states()).toEqual({ events: 'RUNNING', totals: 'RUNNING' });
  });

  it('the next backup resumes the jobs that a killed one has paused', async () => {
    await commands.kill('backup', /beginning with shop/);
    expect(await shop.states()).toEqual({ events: 'PAUSED', totals: 'PAUSED' });
    await runAndFollow('backup', 0);
  });

  it('the offsets of that backup are exact, so the jobs of `restore all` double no further row', async () => {
    const [{ name } = expect.unreachable()] = await commands.list();
    await cluster.wipe();
    await bootstrap();
    const { code, screen } = await commands.run(`restore all --from ${name}`);
    expect([code, screen.match(/The rows end exactly/g)?.length], screen).toEqual([2, 2]);
    await shop.follow(screen);
    shop.isSending = false;
    await shop.expectEachMessageOnce();
  });

  epilogue(() => cluster);
});

describeInLab('loads from Kafka while a dead machine is replaced', () => {
  withMachinesAndKafka(4);

  const declare = (...indexes: number[]) =>
    cluster.declare({
      hosts: indexes.map(at => cluster.host(at)),
      host: (_, at) => (at === 0 ? {} : { fe: false }),
      defaults: { fe_conf: QUICK_TABLET_REPAIR },
      more: { timeouts: { drain: 600 } },
    });

  it('setup: two jobs load into three replicas', async () => {
    declare(0, 1, 2);
    await bootstrap();
    await shop.create(3);
    if (isReal) await waitForOwnTables(lab);
    await shop.expectEachMessageOnce();
  });

  it('a job that a person pauses while a BE is down stays paused, although a new leader does not know why', async () => {
    const one = { reason: 'the story', hosts: [cluster.host(2).address] };
    expect(problemsOf(await cluster.run('stop', one))).toEqual([]);
    await sql('PAUSE ROUTINE LOAD FOR shop.totals');
    await must(cluster.host(0), 'docker restart starrocks-fe');
    const reasons = async () =>
      column(await sql('SHOW ROUTINE LOAD FROM shop'), 'ReasonOfStateChanged').join();
    await becomes(async () => (await reasons().catch(() => 'pauses')).includes('pauses'), false);
    const report = await cluster.run('start', one);
    expect([codesOf(report), report.statements]).toEqual([
      ['E_LOADS'],
      ['RESUME ROUTINE LOAD FOR `shop`.`totals`;'],
    ]);
    expect(await shop.states()).toEqual({ events: 'RUNNING', totals: 'PAUSED' });
    await shop.follow(report.statements?.join('\n') ?? '');
    await shop.expectEachMessageOnce();
  });

  it('one deploy drops the dead BE, and each message is loaded once', async () => {
    await cluster.host(2).kill();
    await becomes(async () => column(await sql('SHOW BACKENDS'), 'Alive').includes('false'), true);
    declare(0, 1, 3);
    await succeeds('deploy');
    expect(column(await sql('SHOW BACKENDS'), 'IP').sort()).toEqual(
      [0, 1, 3].map(at => cluster.host(at).address),
    );
    await becomes(
      async () => (await sql("SHOW PROC '/statistic'")).at(-1)?.['UnhealthyTabletNum'],
      '0',
    );
    await shop.expectEachMessageOnce();
  });
});

describeInLab('loads from Kafka after `recover` from an FE that has lagged', () => {
  withMachinesAndKafka(3);

  it('setup: the survivor misses loads, and then the other FEs are lost', async () => {
    cluster.declare({
      defaults: RECOVERY_DEFAULTS,
      more: { default_replication_num: 1 },
      host: (_, at) => (at === 0 ? {} : { be: false }),
    });
    await bootstrap();
    await shop.create(1);
    await shop.expectEachMessageOnce();
    await must(cluster.host(0), 'docker kill starrocks-fe');
    await cluster.elects(cluster.host(0));
    askedHost = 1;
    // A write that is under way when the FEs go could reach only some tablets.
    shop.isSending = false;
    await shop.expectEachMessageOnce();
    await shop.expectOffsetsInKafka();
    await Promise.all([1, 2].map(at => cluster.host(at).kill()));
    [askedHost, shop.isSending] = [0, true];
  });

  it('names both jobs, and the offsets that it points to load each message once', async () => {
    const command = await advisedRecoveryOf(cluster);
    const first = await repairIn(cluster, command);
    // StarRocks creates tables of its own in its first minutes.
    const report = codesOf(first).includes('E_RECOVERY_LOSS')
      ? await repairIn(cluster, `${command} --accept-loss`)
      : first;
    const told = report.dangers.join('\n');
    expect(
      [problemsOf(report), report.statements, told.match(/Do not resume/g)?.length],
      told,
    ).toEqual([[], undefined, 2]);
    await shop.follow(told);
    await shop.expectEachMessageOnce();
  });
});
