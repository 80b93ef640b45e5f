import { expect, it } from 'vitest';
import { waitForOwnTables } from '../bench/waits.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { becomes, codesOf, titlesOf } from './cluster.ts';
import { LAB_DEFAULTS } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const TWO_DISKS = { be: { storage: [{ path: '/data/disk1' }, { path: '/data/disk2' }] } };

/** People act on what they read at such a moment, so a false alarm harms as much as a false all-clear. */
describeInLab('in an emergency', () => {
  let cluster: LabCluster;
  inOwnLab({ machines: 3, version: storyRelease() }, async made => {
    cluster = made;
    cluster.declare({ defaults: TWO_DISKS });
    await cluster.deploy();
    // For its first minutes, StarRocks' own tables have too few replicas, and a deploy rightly gives up no disk.
    if (isReal) await waitForOwnTables(cluster);
  });

  const hasAllReplicas = async (leader: LabHost): Promise<boolean> => {
    const rows = await cluster.sql(leader, "SHOW PROC '/statistic'");
    const total = rows.find(row => row['DbId'] === 'Total');
    return Number(total?.['TabletNum']) > 0 && rows.every(row => row['UnhealthyTabletNum'] === '0');
  };
  const isWell = () => becomes(async () => (await cluster.run('diagnose')).diagnoses, []);

  it('a BE that cannot start fails the deploy with the line that says why, and keeps its earlier log', async () => {
    const host = cluster.host(1);
    // The compiler would refuse this number, but cannot see it in a variable of the run.
    cluster.project.env = { LEAST_FILES: '8192' };
    const { be_conf, ...defaults } = { ...LAB_DEFAULTS, ...TWO_DISKS };
    const hidden = { be_secrets: { min_file_descriptor_number: 'LEAST_FILES' } };
    cluster.declare({ more: { defaults }, host: one => (one === host ? hidden : { be_conf }) });
    const report = await cluster.run('deploy');
    expect(codesOf(report)).toEqual(['E_NOT_READY']);
    expect(report.problems[0]?.detail?.join('\n')).toMatch(
      /File descriptor number is less than \S+ Please use/,
    );
    expect(report.diagnoses[0]).toMatchObject({
      node: `${host.address}/starrocks-be`,
      code: 'D_OPEN_FILES',
    });

    cluster.declare({ defaults: TWO_DISKS });
    await cluster.deploy();
    const starts = await must(
      host,
      `cat ${host.deployDir}/log/be/be.INFO* | grep -c 'BE exited successfully'`,
    );
    expect(Number(starts)).toBeGreaterThan(0);
  });

  it('a running BE with an emptied disk is reported as unhealthy, and a deploy stops it first', async () => {
    const host = cluster.host(2);
    const leader = await cluster.leader();
    await becomes(() => hasAllReplicas(leader), true);
    await must(host, 'find /data/disk2 -mindepth 1 -delete');
    expect((await cluster.run('status')).outcome).toBe('failed');
    const { diagnoses } = await cluster.run('diagnose');
    expect(diagnoses).toMatchObject([
      { node: `${host.address}/starrocks-be`, code: 'D_DATA_LOST' },
    ]);
    const report = await cluster.deploy();
    expect(titlesOf(report)[0]).toBe(`stop starrocks-be on ${host.address}`);
    await isWell();
  });

  it('status shows no live FE as down while another machine is off', async () => {
    const leader = await cluster.leader();
    const [off = leader] = cluster.hosts.filter(host => host !== leader);
    await off.kill();
    const calledDown = new Set<string>();
    const knowsOfTheLoss = async (): Promise<boolean> => {
      const { machines = [], backends } = await cluster.run('status');
      for (const { address, fe } of machines) if (fe === 'down') calledDown.add(address);
      return backends.some(row => row['IP'] === off.address && row['Alive'] === 'false');
    };
    await becomes(knowsOfTheLoss, true);
    calledDown.delete(off.address);
    expect([...calledDown]).toEqual([]);
    await off.boot();
    await isWell();
    await cluster.expectAllRows();
  });

  it('after `stop`, status diagnoses every node as stopped, and `start` brings back all rows', async () => {
    expect(codesOf(await cluster.run('stop', { reason: 'the power goes off' }))).toEqual([]);
    const { diagnoses } = await cluster.run('status');
    expect(diagnoses.map(({ code }) => code)).toEqual(Array(6).fill('D_STOPPED'));
    expect(codesOf(await cluster.run('start', { reason: 'the power is back' }))).toEqual([]);
    await cluster.expectAllRows();
  });

  epilogue(() => cluster);
});
