import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { codesOf, column, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';
import { expectWhole } from './first.ts';

/** A new cluster in StarRocks' FQDN mode; the lab adopts and upgrades one. Each test continues from the one before. */
const cluster = await clusterInSandbox({ hosts: 4, named: true });
const three = cluster.hosts.slice(0, 3);
const names = cluster.hosts.map(({ address }) => address);

it('a cluster is created on machines with host names, and every node is registered by its name', async () => {
  expect(names[0]).toBe('db-1.sandbox');
  cluster.declare({ hosts: three });
  const report = await cluster.deploy();
  expectWhole(report, 3);
  for (const rows of [report.frontends, report.backends])
    expect(column(rows, 'IP').toSorted()).toEqual(names.slice(0, 3));
  const again = await cluster.run('deploy');
  expect([again.outcome, again.counters['exchanges']]).toEqual(['unchanged', 3]);
});

it('a fourth machine joins the cluster when its host name is added to cluster.yaml', async () => {
  cluster.declare();
  const report = await cluster.deploy();
  expect(titlesOf(report)).toContain('join starrocks-fe on db-4.sandbox');
  expectWhole(report, 4);
  expect(column(report.frontends, 'IP').toSorted()).toEqual(names);
});

epilogue(() => cluster);

it('a deploy is refused if a machine cannot resolve the other host names, and the error lists them', async () => {
  const [before, last] = [await cluster.containers(), cluster.host(3)];
  writeFileSync(join(last.folder, 'etc/hosts'), `${last.ip} ${last.address}\n`);
  cluster.declare({ host: (_, at) => (at === 3 ? { be_conf: { be_service_threads: '70' } } : {}) });
  const report = await cluster.run('deploy');
  expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_NAMES']]);
  expect(report.problems[0]?.message).toContain(
    'db-4.sandbox knows no address of db-1.sandbox, db-2.sandbox',
  );
  expect(await cluster.containers()).toEqual(before);
});
