import { expect, it } from 'vitest';
import { $ } from 'zx';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { becomes, column } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const NODES = 'starrocks-fe starrocks-be';
/** Outside of deploy_dir, so that the hint has to name it. */
const DISK = '/srv/disk';

describeInLab('a machine is cloned, and the clone is added to cluster.yaml', () => {
  let cluster: LabCluster;
  let originalId: unknown;

  const backends = () => cluster.sql(cluster.host(0), 'SHOW BACKENDS');
  const declare = (machines: number) =>
    cluster.declare({
      hosts: cluster.hosts.slice(0, machines),
      host: (_, index) => ({
        root_disk: true,
        be: { storage: [{ path: `${DISK}/be` }] },
        ...(index > 0 && { fe: 'none' }),
      }),
      more: { default_replication_num: 1 },
    });

  inOwnLab({ machines: 2, version: storyRelease() }, async made => {
    cluster = made;
    const [original, clone] = [cluster.host(0), cluster.host(1)];
    await must(original, `mkdir -p ${DISK}/be`);
    declare(1);
    await cluster.deploy();
    await must(original, `docker pause ${NODES}`);
    for (const path of [original.deployDir, DISK])
      await $`cp -aT ${original.root}${path} ${clone.root}${path}`;
    await must(original, `docker unpause ${NODES}`);
    // Docker starts the copied containers when a clone boots.
    await must(clone, `cd ${clone.deployDir} && docker compose up -d`);
    await cluster.createSingleReplica(original);
    originalId = (await backends())[0]?.['BackendId'];
    declare(2);
  });

  /** Deploys, expects that only the clone is refused, and returns the hint. */
  async function refusedDeploy(expected: 'failed' | 'refused'): Promise<string> {
    const { outcome, problems, waiting = [] } = await cluster.run('deploy');
    const refusals = [...problems, ...waiting];
    expect([outcome, refusals]).toMatchObject([
      expected,
      [{ code: 'E_CLONE', host: cluster.host(1).address }],
    ]);
    expect(await backends()).toMatchObject([
      { BackendId: originalId, IP: cluster.host(0).address, Alive: 'true' },
    ]);
    return refusals[0]?.hint ?? '';
  }

  it('the clone is refused while the original BE is stopped, and the deploy starts that BE', async () => {
    await must(cluster.host(0), 'docker stop starrocks-be');
    await becomes(async () => (await backends())[0]?.['Alive'], 'false');
    await refusedDeploy('failed');
    const { diagnoses } = await cluster.run('diagnose');
    expect(diagnoses.filter(({ node }) => node.startsWith(cluster.host(1).address))).toMatchObject([
      { code: 'D_CLONE' },
    ]);
  });

  it('the clone joins as a new BE after the commands of the hint, and no row is lost', async () => {
    for (const [, line = ''] of (await refusedDeploy('refused')).matchAll(/`([^`]+)`/g))
      await must(cluster.host(1), line);
    const report = await cluster.deploy();
    expect(column(report.backends, 'Alive')).toEqual(['true', 'true']);
    expect((await backends()).find(row => row['BackendId'] === originalId)?.['IP']).toBe(
      cluster.host(0).address,
    );
    const [count = {}] = await cluster.sql(
      cluster.host(0),
      'SELECT COUNT(DISTINCT id) AS found FROM scratch.single WHERE id <= 1',
    );
    expect(Number(count['found'])).toBe(1);
    expect((await cluster.run('deploy')).outcome).toBe('unchanged');
  });

  epilogue(() => cluster);
});
