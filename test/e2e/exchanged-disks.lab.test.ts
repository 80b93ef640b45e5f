import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { storyRelease } from '../lab/real-images.ts';
import { becomes, codesOf, titlesOf } from './cluster.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';

const BACKENDS = ['starrocks-be', 'starrocks-be-1'];

describeInLab('two BEs on one machine, each with a disk of its own', () => {
  let cluster: LabCluster;
  let host: LabHost;

  const mount = (first: string, second: string) => `mount --bind ${first} /data1 && mount --bind ${second} /data2`;
  /** As a boot does: the containers stop, the disks are mounted, and Docker starts the containers again. */
  const bootWith = (first: string, second: string) =>
    must(
      host,
      `docker stop ${BACKENDS.join(' ')} && umount /data1 /data2 && ${mount(first, second)} && docker start ${BACKENDS.join(' ')}`,
    );
  const tablets = () => must(host, 'find /disk1/be/data /disk2/be/data -mindepth 2 -maxdepth 2 | sort');
  const rowCount = async () => Number((await cluster.sql(host, 'SELECT COUNT(*) AS n FROM shop.orders'))[0]?.['n']);

  inOwnLab({ machines: 1, version: storyRelease('4.1.8') }, async made => {
    cluster = made;
    host = cluster.host(0);
    await must(host, `mkdir /disk1 /disk2 /data1 /data2 && ${mount('/disk1', '/disk2')}`);
    cluster.declare({
      host: () => ({
        be: { instances: ['/data1/be', '/data2/be'].map(path => ({ storage: [{ path }], mem_limit: '30%' })) },
      }),
    });
    await cluster.deploy();
    await cluster.sql(host, 'CREATE DATABASE shop');
    await cluster.sql(
      host,
      'CREATE TABLE shop.orders (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 4 PROPERTIES ("replication_num" = "1")',
    );
    for (const id of [1, 2, 3, 4]) await cluster.sql(host, `INSERT INTO shop.orders VALUES (${id})`);
  });

  it('get their ids from a deploy, without a restart, if an older start script has started them', async () => {
    await must(host, `rm /data[12]/be/starrocks-ha.owner ${host.deployDir}/state/be*/starrocks-ha.owner`);
    const before = await cluster.containers();
    expect(titlesOf(await cluster.deploy())).toEqual(
      BACKENDS.map(name => `mark the data folders of ${name} on ${host.address}`),
    );
    expect(await cluster.containers()).toEqual(before);
  });

  it('do not start with each other’s disks, and a deploy gives nothing up', async () => {
    const before = await tablets();
    await bootWith('/disk2', '/disk1');
    for (const name of BACKENDS)
      await becomes(async () => (await host.run(`docker logs ${name} 2>&1`)).stdout.includes('NOT STARTED'), true);
    const report = await cluster.run('deploy');
    expect([codesOf(report), titlesOf(report)]).toEqual([['E_MISPLACED', 'E_MISPLACED'], []]);
    const { diagnoses } = await cluster.run('diagnose');
    expect(diagnoses.map(({ code }) => code)).toEqual(['D_HEALTH', 'D_MISPLACED', 'D_MISPLACED']);
    expect(await tablets()).toEqual(before);
  });

  it('work again once the disks are back', async () => {
    await bootWith('/disk1', '/disk2');
    await cluster.settles();
    await becomes(rowCount, 4);
    expect(titlesOf(await cluster.deploy())).toEqual([]);
  });
});
