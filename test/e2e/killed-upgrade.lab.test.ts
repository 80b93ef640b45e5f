import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readClusterHistory } from '#deploy/features/history/cluster-history.ts';
import { outcomeOfRun } from '#deploy/report/audit-record.ts';
import { waitForOwnTables } from '../bench/waits.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import type { LabHost } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { becomes } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { killedAt } from './killed-runner.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { expectRelease } from './release.ts';

const [older, newer] = storyReleases();

/** After it has stopped an FE, a machine asks for the time, to name the copy of the metadata. This `date` holds it there. */
const WAITING_DATE = `#!/bin/sh
case "$*" in *T%H%M%SZ) while [ -e "$0" ]; do sleep 0.2; done ;; esac
exec /bin/date "$@"
`;
const dateOf = (host: LabHost): string => join(host.root, 'usr/local/bin/date');

describeInLab('an upgrade is killed while it has an FE stopped', () => {
  let cluster: LabCluster;
  let whileAlive: string[] = [];

  inOwnLab({ machines: 3, version: older, next: newer }, async made => {
    cluster = made;
    cluster.declare();
    await cluster.deploy();
    if (isReal) await waitForOwnTables(cluster);
  });

  async function history(): Promise<{ readonly runs: string[]; readonly events: string[] }> {
    const { runs, events } = await readClusterHistory(await cluster.project.prepare('status'));
    return { runs: runs.map(outcomeOfRun), events: events.map(({ text }) => text) };
  }

  async function stoppedFrontends(): Promise<string[]> {
    const command = "docker inspect --format '{{.State.Status}}' starrocks-fe";
    const states = await Promise.all(
      cluster.hosts.map(async host => (await host.run(command)).stdout.trim()),
    );
    return cluster.hosts.flatMap(({ address }, index) =>
      states[index] === 'running' ? [] : address,
    );
  }

  it('is in progress while its run lives', async () => {
    cluster.declare({ version: newer });
    for (const host of cluster.hosts) writeFileSync(dateOf(host), WAITING_DATE, { mode: 0o755 });
    await killedAt(cluster.project, /^upgrade starrocks-fe on /m, async () => {
      await becomes(async () => (await stoppedFrontends()).length, 1);
      whileAlive = (await history()).runs;
    });
    for (const host of cluster.hosts) rmSync(dateOf(host));

    expect(whileAlive).toEqual(['in progress, at node 4 of 6', 'changed']);
  });

  it('then is a run in the history, which explains its settings, its restarts and the stopped FE', () =>
    becomes(history, { runs: ['stopped at node 4 of 6', 'changed'], events: [] }));

  it('is the cause that diagnose gives for the stopped FE', async () => {
    const [address] = await stoppedFrontends();
    const causes = async () =>
      (await cluster.run('diagnose')).diagnoses.filter(({ code }) => code === 'D_STOPPED');
    await becomes(
      async () => (await causes()).map(({ node, cause, todo }) => [node, cause, todo]),
      [
        [
          `${address}/starrocks-fe`,
          expect.stringContaining('unfinished run'),
          'Deploy to finish it, or revert.',
        ],
      ],
    );
  });

  it('is finished by the next deploy, and stays in the history', async () => {
    await cluster.deploy();
    await expectRelease(cluster, newer, cluster.hosts);

    expect(await history()).toEqual({
      runs: ['changed', 'stopped at node 4 of 6', 'changed'],
      events: [],
    });
    const lists = await Promise.all(
      cluster.hosts.map(host => host.run(`cat ${host.deployDir}/state/history/open-runs`)),
    );
    expect(lists.map(({ stdout }) => JSON.parse(stdout).runs)).toEqual([[], [], []]);
  });

  epilogue(() => cluster);
});
