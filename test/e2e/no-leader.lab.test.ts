import { afterAll, expect, it, onTestFinished } from 'vitest';
import {
  LEADER_SETTINGS,
  type LeaderSetting,
} from '#deploy/planner/world/settings/leader-settings.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { failsWorkflowJob } from '#deploy/report/run-result.ts';
import { hasWorkToApprove } from '#deploy/report/window-waits.ts';
import { encodeApproval } from '#deploy/run/inputs/approval.ts';
import { query } from '../faults/ask.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { BackupCommands, PATIENT_PLANNER } from './backup-commands.ts';
import { becomes, codesOf, column, problemsOf, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { killedProgramAt } from './killed-runner.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();
const PASSWORD = 'of root and of deploys';
const ANY_CASE = { enable_table_name_case_insensitive: true };

function screenOf(report: RunReport): string {
  const screen = renderRunAsPlainText(report, 'never', {
    terminalWidth: Infinity,
    showsAllColumns: false,
  });
  // A run on real StarRocks is too long to repeat for a look at its output.
  if (isReal) process.stdout.write(`\n${screen}`);
  return screen;
}

/** The setting then stands for one that a later release of StarRocks brings. */
function forgetLeaderSettings(): void {
  const settings = LEADER_SETTINGS as LeaderSetting[];
  const known = settings.splice(0);
  onTestFinished(() => void settings.push(...known));
}

describeInLab('a deploy user, and a setting with which no FE can lead', () => {
  let cluster: LabCluster;
  let s3: BackupBucket;
  let failedScreen = '';

  inOwnLab({ machines: 3, version }, async (made, lab) => {
    [cluster, s3] = [made, await startBackupBucket(lab)];
    cluster.project.env = { ...s3.env, STARROCKS_PASSWORD: PASSWORD };
  });

  afterAll(() => s3?.stop());

  const declare = (fe_conf: object = {}): void =>
    cluster.declare({
      defaults: { fe_conf },
      more: { starrocks: { version, user: 'starrocks_ha' }, backup: s3.backup },
    });
  const asRoot = (statement: string) =>
    query(cluster.host(0).address, statement, { password: PASSWORD, limitMs: patience(30_000) });

  /** Returns the screen of the deploy. */
  async function expectFallback(report: RunReport): Promise<string> {
    const screen = screenOf(report);
    expect([report.outcome, codesOf(report)], screen).toEqual(['failed', ['E_CANNOT_LEAD']]);
    expect(titlesOf(report).filter(title => title.startsWith('put back'))).toHaveLength(3);
    expect(column(report.frontends, 'Role').sort()).toEqual(['FOLLOWER', 'FOLLOWER', 'LEADER']);
    expect(screen).toContain('Revert that change');
    expect(screen).not.toMatch(/to finish it|deploy again/i);
    await cluster.expectAllRows();
    return screen;
  }

  async function expectQuietRevert(): Promise<void> {
    const before = await cluster.containers();
    declare();

    await cluster.deploy();

    expect(await cluster.touchedSince(before)).toEqual([]);
    expect((await cluster.run('status')).assessment?.unfinished ?? []).toEqual([]);
  }

  it('the first deploy creates the deploy user', async () => {
    declare();
    expect((await cluster.deploy()).outcome).toBe('changed');
    await asRoot(PATIENT_PLANNER);
  });

  it('the setting is refused before any node stops', async () => {
    const before = await cluster.containers();
    declare(ANY_CASE);

    const report = await cluster.run('deploy');

    expect([report.outcome, codesOf(report)], screenOf(report)).toEqual([
      'refused',
      ['E_CANNOT_LEAD'],
    ]);
    expect(await cluster.touchedSince(before)).toEqual([]);
  });

  it('a deploy that does not know the setting ends with a leader, and asks for the revert', async () => {
    forgetLeaderSettings();

    failedScreen = await expectFallback(await cluster.run('deploy'));
  });

  it('the next deploy of that commit does not cause the outage again', async () => {
    forgetLeaderSettings();
    const before = await cluster.containers();

    expect(codesOf(await cluster.run('deploy'))).toEqual(['E_CANNOT_LEAD']);

    expect(await cluster.touchedSince(before)).toEqual([]);
    expect(screenOf(await cluster.run('status'))).toContain(
      'No FE could lead with its change, so revert',
    );
  });

  it('the revert restarts no node, and leaves nothing unfinished', expectQuietRevert);

  it('a deploy that is killed during the handover leaves no leader, and status asks for the revert', async () => {
    const { frontends } = await cluster.run('status');
    const leader = cluster.hosts.find(({ address }) =>
      frontends.some(row => row['IP'] === address && row['Role'] === 'LEADER'),
    );
    const containerId = async () =>
      (await leader?.run("docker inspect --format '{{.Id}}' starrocks-fe"))?.stdout;
    const idBefore = await containerId();
    declare(ANY_CASE);

    await killedProgramAt(
      ['compiler/run.mjs', 'test/e2e/without-leader-settings.ts', 'deploy'],
      cluster.project,
      new RegExp(`^restart starrocks-fe on ${leader?.address}\\b`, 'm'),
      () => becomes(async () => (await containerId()) === idBefore, false),
    );

    const adviceOfStatus = async () =>
      (await cluster.run('status')).assessment?.unfinished[0]?.hint;
    await becomes(adviceOfStatus, 'Revert that change, and deploy.');
  });

  it('the next deploy brings a leader back with the definition that last led, and asks for the revert', async () => {
    forgetLeaderSettings();

    // A workflow deploys only after a plan that passes and has work, and only what that plan has shown.
    const plan = await cluster.run('plan');
    expect([failsWorkflowJob(plan), hasWorkToApprove(plan), plan.headline], screenOf(plan)).toEqual(
      [false, true, expect.stringContaining('earlier definition')],
    );

    const encodedApproval = plan.approval === null ? 'lost' : encodeApproval(plan.approval);
    await expectFallback(await cluster.run('deploy', { encodedApproval }));

    expect(codesOf(await cluster.run('deploy'))).toEqual(['E_CANNOT_LEAD']);
  });

  it('the revert after the killed deploy restarts no node either', expectQuietRevert);

  it('the deploy user makes a whole backup and a test restore, with the roles that the deploy gave it', async () => {
    await asRoot("CREATE USER ann IDENTIFIED BY 'hidden'");

    const report = await cluster.run('backup');

    expect([report.outcome, problemsOf(report)], screenOf(report)).toEqual(['changed', []]);
    expect(await new BackupCommands(cluster.project).list()).toMatchObject([{ proven: true }]);
  });

  it('without its roles, a deploy and a dry run name all of them, and the printed statements help', async () => {
    await asRoot("SET DEFAULT ROLE cluster_admin, starrocks_ha TO 'starrocks_ha'");

    const { outcome, findings } = await cluster.run('deploy');
    const { problems } = await cluster.run('backup', { dryRun: true });

    const { hint = '' } = findings.find(({ kind }) => kind === 'backup-roles-missing') ?? {};
    expect([outcome, hint]).toEqual([
      'differs',
      expect.stringContaining('GRANT db_admin, user_admin TO'),
    ]);
    expect(problems).toMatchObject([{ code: 'E_SQL_PRIVILEGE', hint }]);

    for (const [statement] of hint.matchAll(/(GRANT|SET) [^;]+/g)) await asRoot(statement);
    expect((await cluster.deploy()).outcome).toBe('unchanged');
  });

  it('no BE restarts beside `write_quorum` ALL in a table that the deploy user cannot see', async () => {
    await asRoot("SET DEFAULT ROLE cluster_admin, starrocks_ha TO 'starrocks_ha'");
    await asRoot('CREATE DATABASE hidden');
    await asRoot(
      'CREATE TABLE hidden.ledger (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 1 PROPERTIES ("write_quorum" = "ALL")',
    );
    await asRoot('INSERT INTO hidden.ledger VALUES (1)');

    const { problems } = await cluster.run('restart', {
      service: 'starrocks-be',
      reason: 'a test',
      dryRun: true,
    });

    await asRoot('DROP DATABASE IF EXISTS hidden FORCE');
    await asRoot("SET DEFAULT ROLE ALL TO 'starrocks_ha'");
    expect(problems[0]).toMatchObject({
      code: 'E_OUTAGE',
      message: expect.stringContaining('all their replicas: hidden.ledger.'),
    });
  });

  it('the failed deploy has quoted why the FEs exited', () => {
    expect(failedScreen).toContain('does not support modification');
  });

  epilogue(() => cluster);
});
