import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { findScheduledWork } from '#deploy/run/windows/scheduled-deploy.ts';
import type { ApprovalRecord } from '#deploy/run/windows/window-record.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { hasRelease, PREVIOUS_VERSION, unpackRelease } from '../old-release.ts';
import { type ClusterOptions, clusterYaml } from './cluster-yaml.ts';
import { outputIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();
const PROGRAM = '.github/actions/deploy/dist/index.cjs';

const HOUR_MS = 3_600_000;
const realNow = Date.now;
/** The story's noon is the real time, and its window opens 12 hours later. */
const WINDOW = `${[12, 15].map(hours => new Date(realNow() + hours * HOUR_MS).toISOString().slice(11, 16)).join('-')} UTC`;

function story(): void {
  let cluster: LabCluster;
  let before: Awaited<ReturnType<LabCluster['containers']>>;

  inOwnLab({ machines: 1, version }, (made, lab) => {
    cluster = made;
    cluster.project.env = { SSH_PRIVATE_KEY: lab.privateKey };
  });

  afterEach(() => void vi.restoreAllMocks());

  /** Runs the program that is installed in `home`, which by default is the cluster's repository. */
  async function endsWith(code: number, words: readonly string[], home = cluster.project.folder) {
    const { folder, env } = cluster.project;
    const output = await outputIn({ folder, env, bundle: join(home, PROGRAM) }, words);
    expect(output.exitCode, output.stdall).toBe(code);
    return output.stdout;
  }

  async function declare(ZONE: string, firewall: ClusterOptions['firewall'] = 'default') {
    const more = { allow_outage: true, restart_window: WINDOW };
    const text = clusterYaml(cluster, { version, firewall, defaults: { be_env: { ZONE } }, more });
    writeFileSync(join(cluster.project.folder, 'cluster.yaml'), text);
    await endsWith(0, ['compile']);
    cluster.project.commit(`Zone ${ZONE}`);
  }

  function workAtNight() {
    vi.spyOn(Date, 'now').mockImplementation(() => realNow() + 12 * HOUR_MS + 60_000);
    return findScheduledWork(cluster.project.input('deploy'), {});
  }

  it(`${PREVIOUS_VERSION} approves a restart, and leaves it for the window`, async () => {
    const source = mkdtempSync(join(tmpdir(), 'starrocks-ha-source-'));
    unpackRelease(PREVIOUS_VERSION, source);
    const init = ['init', '--name', 'lab', '--hosts', cluster.host(0).address, '--yes'];
    await endsWith(0, init, source).finally(() => rmSync(source, { recursive: true }));
    await declare('a');
    await endsWith(0, ['deploy', '--yes']);
    await cluster.client();
    before = await cluster.containers();

    await declare('b');

    expect(await endsWith(2, ['deploy', '--yes'])).toContain('E_WINDOW');
  });

  it('this version opens that approval, which does not cover the commit of the update', async () => {
    await endsWith(0, ['update', resolve('.'), '--yes']);
    await declare('b', false);

    const runs: Partial<ApprovalRecord>[] = JSON.parse(await endsWith(0, ['history', '--json']));
    expect(runs.flatMap(run => run.waiting_steps?.approval.steps ?? [])).toContainEqual(
      expect.objectContaining({ host: cluster.host(0).address, service: 'starrocks-be' }),
    );
    expect(await workAtNight()).toMatchObject({
      kind: 'idle',
      message: expect.stringContaining('approved for another commit'),
    });
  });

  it('the deploy of the update restarts no node, and the window then restarts only that BE', async () => {
    expect(await endsWith(2, ['deploy', '--yes'])).toContain('E_WINDOW');
    expect(await cluster.touchedSince(before)).toEqual([]);

    const work = await workAtNight();
    if (work.kind === 'idle') throw new Error(work.message);
    const report = await cluster.project.run('deploy', {
      ...work.input,
      windowUse: 'only-waiting',
    });

    expect([report.outcome, report.problems]).toEqual(['changed', []]);
    expect(await cluster.touchedSince(before)).toEqual([`${cluster.host(0).address} starrocks-be`]);
    await cluster.expectAllRows();
  });

  epilogue(() => cluster);
}

describeInLab('an update of starrocks-ha while a restart waits', () =>
  describe.skipIf(!hasRelease(PREVIOUS_VERSION))('from the previous version', story),
);
