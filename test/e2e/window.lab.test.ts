import { afterEach, expect, it, vi } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import { findScheduledWork } from '#deploy/run/windows/scheduled-deploy.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { becomes, codesOf, problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const HOUR_MS = 3_600_000;
const realNow = Date.now;
/** The story's noon is the real time, and its window opens 12 hours later. */
const WINDOW = `${[12, 15].map(hours => new Date(realNow() + hours * HOUR_MS).toISOString().slice(11, 16)).join('-')} UTC`;

describeInLab('a change waits for the restart window', () => {
  let cluster: LabCluster;

  function declare(key: 'one' | 'two', fe_conf: object = {}, be_conf: object = {}): void {
    cluster.project.env = { S3_SECRET: `secret-${key}-7Kq2x` };
    const be = {
      be_env: { AWS_ACCESS_KEY_ID: key },
      be_secrets: { AWS_SECRET_ACCESS_KEY: 'S3_SECRET' },
      be_conf,
    };
    cluster.declare({
      defaults: { fe_env: { KEY_ID: key }, fe_conf, ...be },
      more: { allow_outage: true, restart_window: WINDOW },
    });
  }

  inOwnLab({ machines: 1, version: storyRelease() }, async made => {
    cluster = made;
    declare('one');
    expect(problemsOf(await cluster.run('deploy'))).toEqual([]);
  });

  afterEach(() => void vi.restoreAllMocks());

  async function liveValues(): Promise<unknown[]> {
    const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
    const [fe] = await sql("ADMIN SHOW FRONTEND CONFIG LIKE 'qe_slow_log_ms'");
    const [be] = await sql(
      "SELECT NAME, VALUE FROM information_schema.be_configs WHERE NAME IN ('tablet_max_versions')",
    );
    return [fe?.['Value'], be?.['VALUE']];
  }

  async function keysOfBackend(): Promise<string[]> {
    // Process 1 may be an init of the image, which never gets the secrets.
    const ofAllProcesses =
      "docker exec starrocks-be sh -c 'cat /proc/[0-9]*/environ 2>/dev/null; true' | tr '\\0' '\\n'";
    const environment = await must(cluster.host(0), ofAllProcesses);
    return [
      ...new Set(environment.match(/(?<=^AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY)=).*/gm)),
    ].toSorted();
  }

  /** Does at night what `deploy --only-waiting` does. Returns the message of an idle run. */
  async function scheduledRun(
    onProgress?: ProgressCallback,
    signal?: AbortSignal,
  ): Promise<RunReport | string> {
    vi.spyOn(Date, 'now').mockImplementation(() => realNow() + 12 * HOUR_MS + 60_000);
    const work = await findScheduledWork(cluster.project.input('deploy'), {});
    if (work.kind === 'idle') return work.message;
    return cluster.project.run(
      'deploy',
      { ...work.input, windowUse: 'only-waiting' },
      onProgress,
      signal,
    );
  }

  it('live settings reach the nodes at once, while their restarts wait', async () => {
    const before = await cluster.containers();
    declare('two', { qe_slow_log_ms: 3000 }, { tablet_max_versions: 900 });

    const report = await cluster.run('deploy');

    expect([report.outcome, problemsOf(report), report.window?.approval]).toEqual([
      'differs',
      [],
      'approved',
    ]);
    expect([await liveValues(), await cluster.touchedSince(before)]).toEqual([['3000', '900'], []]);
    expect((await cluster.run('plan')).steps).toEqual([]);
  });

  it('their revert sets them back', async () => {
    declare('two');
    expect(problemsOf(await cluster.run('deploy'))).toEqual([]);
    expect(await liveValues()).toEqual(['5000', '1000']);
  });

  it('a restart by hand keeps the old secret beside the old key id', async () => {
    const report = await cluster.run('restart', { reason: 'a test', service: 'starrocks-be' });

    expect([problemsOf(report), report.waiting?.map(({ code }) => code)]).toEqual([
      [],
      ['E_SECRET_WAITS'],
    ]);
    expect(await keysOfBackend()).toEqual(['one', 'secret-one-7Kq2x']);
  });

  it('after the rollout is cancelled at its first node, the next scheduled run does nothing', async () => {
    const cancel = new AbortController();
    const cancelled = await scheduledRun(
      ({ activity }) => void (activity?.includes('leader shows') && cancel.abort()),
      cancel.signal,
    );
    expect(typeof cancelled === 'string' ? cancelled : codesOf(cancelled)).toContain('E_CANCELLED');

    await becomes(
      async () =>
        /No scheduled run changes a node until a person/.test(String(await scheduledRun())),
      true,
    );

    vi.restoreAllMocks();
    await becomes(async () => (await cluster.run('status')).window?.approval, 'not approved');
  });

  it("after a person's deploy, the window finishes it", async () => {
    expect((await cluster.run('deploy')).window?.approval).toBe('approved');
    const before = await cluster.containers();

    expect(await scheduledRun()).toMatchObject({ outcome: 'changed', problems: [] });

    expect(await cluster.touchedSince(before)).toEqual([`${cluster.host(0).address} starrocks-fe`]);
    expect(await keysOfBackend()).toEqual(['secret-two-7Kq2x', 'two']);
  });

  epilogue(() => cluster);
});
