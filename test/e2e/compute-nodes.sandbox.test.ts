import { describe, expect, it } from 'vitest';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { column, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';
import { NEXT_PATCH } from './played-releases.ts';

/** Three machines with FEs and BEs; compute nodes run beside the last of them and on two more. */
const cluster = await clusterInSandbox({ hosts: 5 });

const CONF = { be_service_threads: '65' };

const address = (index: number): string => cluster.host(index).address;

const declare = (
  conf: Readonly<Record<string, string>>,
  hosts = [0, 1, 2, 3, 4],
  version = RECOMMENDED_RELEASE,
): void =>
  cluster.declare({
    version,
    hosts: hosts.map(index => cluster.host(index)),
    host: (_, index) => {
      if (index < 2) return {};
      return index === 2
        ? { cn: { be_conf: conf } }
        : { fe: 'none', be: 'none', cn: { be_conf: conf } };
    },
  });

/** Returns the titles of the steps about a service, so without uploads and notes. */
const nodes = (report: RunReport): string[] =>
  titlesOf(report).filter(title => title.includes('starrocks-'));

describe('compute nodes', () => {
  it('join with the first deploy, beside a BE and on machines of their own', async () => {
    declare({});
    const report = await cluster.deploy();
    expect(column(report.compute_nodes ?? [], 'IP').sort()).toEqual([2, 3, 4].map(address));
    expect(column(report.compute_nodes ?? [], 'Alive')).toEqual(['true', 'true', 'true']);
    expect(column(report.backends, 'IP').sort()).toEqual([0, 1, 2].map(address));
    expect((await cluster.deploy()).outcome).toBe('unchanged');
  });

  it('restart one after the other when their settings change, and no other node restarts', async () => {
    declare(CONF);
    expect(nodes(await cluster.deploy())).toEqual(
      [2, 3, 4].map(index => `restart starrocks-cn on ${address(index)}`),
    );
  });

  it('are started again when they are down', async () => {
    await cluster.host(3).run('docker stop starrocks-cn');
    expect(nodes(await cluster.deploy())).toEqual([`start starrocks-cn on ${address(3)}`]);
  });

  it('are removed without being decommissioned first', async () => {
    declare(CONF, [0, 1, 2, 3]);
    const report = await cluster.deploy();
    expect(nodes(report)).toEqual([`remove starrocks-cn on ${address(4)}`]);
    expect(column(report.compute_nodes ?? [], 'IP').sort()).toEqual([2, 3].map(address));
    expect(cluster.host(4).engine.containers).toEqual([]);
  });

  it('are upgraded after the BEs and before the FEs', async () => {
    declare(CONF, [0, 1, 2, 3], NEXT_PATCH);
    const upgrades = nodes(await cluster.deploy()).filter(title => title.startsWith('upgrade'));
    expect(upgrades.map(title => title.split(' ')[1])).toEqual([
      'starrocks-be',
      'starrocks-be',
      'starrocks-be',
      'starrocks-cn',
      'starrocks-cn',
      'starrocks-fe',
      'starrocks-fe',
      'starrocks-fe',
    ]);
  });
});

epilogue(() => cluster);
