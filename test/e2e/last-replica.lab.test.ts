import { expect, it } from 'vitest';
import { waitForOwnTables } from '../bench/waits.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { becomes, column } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

describeInLab('tablets that are down to their last replica', () => {
  let cluster: LabCluster;
  let hosts: readonly LabHost[];

  const declare = (drainSeconds: number, emptied?: LabHost): void =>
    cluster.declare({
      hosts,
      host: (host, at) => ({
        [at === 0 ? 'be' : 'fe']: 'none',
        ...(host === emptied && { disks_lost: true }),
      }),
      defaults: { fe_conf: QUICK_TABLET_REPAIR, be_conf: { report_tablet_interval_seconds: '10' } },
      more: { timeouts: { drain: drainSeconds } },
    });

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const deadBackends = async () =>
    (await sql('SHOW BACKENDS')).filter(row => row['Alive'] === 'false').length;

  inOwnLab({ machines: 5, version: storyRelease(), limits: { ssh: 8 } }, async made => {
    cluster = made;
    hosts = cluster.hosts;
    declare(1);
    await cluster.deploy();
    if (isReal) await waitForOwnTables(cluster);
  });

  it('a deploy that drains a dead BE names the table that no other BE has, and the restore', async () => {
    const holder = await cluster.createSingleReplica(cluster.host(0));
    await holder.kill();
    await becomes(deadBackends, 1);
    hosts = hosts.filter(host => host !== holder);
    declare(1);
    for (const _run of ['begins the drain', 'only waits for it']) {
      const { outcome, findings } = await cluster.run('deploy');
      expect([outcome, findings.filter(({ severity }) => severity === 'error')]).toMatchObject([
        'failed',
        [
          {
            kind: 'unreadable-tablets',
            found: expect.stringContaining('scratch.single'),
            hint: expect.stringContaining('restore'),
          },
        ],
      ]);
    }
  });

  it('the BE leaves once that table is dropped', async () => {
    await sql('DROP TABLE IF EXISTS `scratch`.`single` FORCE');
    declare(patience(120_000) / 1000);
    const { backends } = await cluster.deploy();
    expect(column(backends, 'IP').sort()).toEqual(
      hosts
        .slice(1)
        .map(({ address }) => address)
        .sort(),
    );
  });

  it('one BE loses its disk and another its container, and one deploy brings back every row on all three', async () => {
    const [emptied, removed] = hosts.slice(1) as [LabHost, LabHost];
    await must(emptied, 'docker kill starrocks-be && rm -r /opt/starrocks-ha/data/be/storage/*');
    await must(removed, 'docker rm -f starrocks-be');
    await becomes(deadBackends, 2);
    declare(1, emptied);
    expect(column((await cluster.deploy()).backends, 'Alive')).toEqual(['true', 'true', 'true']);
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });

  epilogue(() => cluster);
});
