import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { becomes, codesOf, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const BACKENDS = ['starrocks-be', 'starrocks-be-1'];

describeInLab('two BEs on one machine, each with a disk of its own', () => {
  let cluster: LabCluster;
  let host: LabHost;

  /** As at a boot: the containers stop, the disks change places, and Docker starts the containers again. */
  const exchangeDisks = () =>
    must(
      host,
      `docker stop ${BACKENDS.join(' ')} && mv /data1 /data0 && mv /data2 /data1 && mv /data0 /data2 && docker start ${BACKENDS.join(' ')}`,
    );
  const tablets = () =>
    must(host, "find /data[12]/be/data -mindepth 2 -maxdepth 2 -printf '%f\\n' | sort");

  inOwnLab({ machines: 1, version: storyRelease() }, async made => {
    cluster = made;
    host = cluster.host(0);
    await must(host, 'mkdir /data1 /data2');
    cluster.declare({
      host: () => ({
        root_disk: true,
        be: {
          instances: ['/data1/be', '/data2/be'].map(path => ({
            storage: [{ path }],
            mem_limit: '30%',
          })),
        },
      }),
    });
    await cluster.deploy();
  });

  it('get their ids from a deploy, without a restart, if an older start script has started them', async () => {
    await must(
      host,
      `rm /data[12]/be/starrocks-ha.owner ${host.deployDir}/state/be*/starrocks-ha.owner`,
    );
    const before = await cluster.containers();
    expect(titlesOf(await cluster.deploy())).toEqual(
      BACKENDS.map(
        name => `write an owner file into the storage folders of ${name} on ${host.address}`,
      ),
    );
    expect(await cluster.containers()).toEqual(before);
  });

  it('do not start with each other’s disks, and a deploy gives nothing up', async () => {
    await exchangeDisks();
    const before = await tablets();
    for (const name of BACKENDS)
      await becomes(
        async () => (await host.run(`docker logs ${name} 2>&1`)).stdout.includes('NOT STARTED'),
        true,
      );
    const report = await cluster.run('deploy');
    expect([codesOf(report), titlesOf(report)]).toEqual([['E_MISPLACED', 'E_MISPLACED'], []]);
    const { diagnoses } = await cluster.run('diagnose');
    expect(diagnoses.map(({ code }) => code)).toEqual(['D_HEALTH', 'D_MISPLACED', 'D_MISPLACED']);
    expect(await tablets()).toEqual(before);
  });

  it('work again once the disks are back', async () => {
    await exchangeDisks();
    await cluster.settles();
    await cluster.expectAllRows();
    expect(titlesOf(await cluster.deploy())).toEqual([]);
  });

  epilogue(() => cluster);
});
