import { afterAll, beforeAll, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { becomes, column, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { expectWhole } from './first.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

describeInLab('the machine that bootstrapped the cluster boots with another address', () => {
  let lab: Lab;
  let cluster: LabCluster;

  beforeAll(async () => {
    lab = await startLab({ hosts: 3, docker: true });
    await importStarRocks(lab, version);
    cluster = new LabCluster(lab, { version });
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  it('its BE keeps its id and its tablets, and its FE rejoins', async () => {
    const [moves, second] = [cluster.host(0), cluster.host(1)];
    const { address: old } = moves;
    cluster.declare();
    await cluster.deploy();
    await cluster.sql(second, 'CREATE DATABASE sales');
    await cluster.sql(second, 'CREATE TABLE sales.orders (id BIGINT)');
    const oldRow = async () =>
      (await cluster.sql(second, 'SHOW BACKENDS')).find(row => row['IP'] === old) ?? {};
    await becomes(async () => Number((await oldRow())['TabletNum']) > 0, true);
    const before = await oldRow();

    // Docker starts its containers again, with the files of the old address.
    await moves.kill();
    moves.readdress(lab.freeAddress);
    await moves.boot();
    await becomes(async () => (await oldRow())['Alive'], 'false');

    cluster.declare();
    const report = await cluster.deploy();
    expectWhole(report, 3);
    const places = cluster.hosts.map(({ address }) => address).toSorted();
    for (const rows of [report.frontends, report.backends])
      expect(column(rows, 'IP').toSorted()).toEqual(places);
    const after = report.backends.find(row => row['IP'] === lab.freeAddress);
    expect(after?.['BackendId']).toBe(String(before['BackendId']));
    // StarRocks may have created some of its own tables meanwhile.
    expect(Number(after?.['TabletNum'])).toBeGreaterThanOrEqual(Number(before['TabletNum']));
    expect(titlesOf(report)).toContain(
      `register starrocks-be with its new address ${lab.freeAddress}`,
    );
    expect((await cluster.run('deploy')).outcome).toBe('unchanged');
  });

  epilogue(() => cluster);
});
