import { expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { type Cluster, titlesOf, watched } from './cluster.ts';

export const releaseOf = (row: RunReport['frontends'][number] | undefined): string =>
  row?.['Version']?.split('-')[0] ?? '';

/** Returns a switch of the FE on each machine, because each FE has its own in memory. */
export const switches = (
  cluster: Cluster,
  name: string,
  hosts = cluster.hosts,
): Promise<string[]> =>
  Promise.all(
    hosts.map(async host => {
      const [row] = await cluster.sql(
        host,
        `ADMIN SHOW FRONTEND CONFIG LIKE 'tablet_sched_${name}'`,
      );
      return row?.['Value'] ?? '';
    }),
  );

/** Checks that all nodes run this release, and that the change of release left nothing behind. */
export async function expectRelease(
  cluster: Cluster,
  version: string,
  hosts = cluster.hosts,
): Promise<void> {
  const { frontends, backends } = await cluster.run('status');
  expect([...frontends, ...backends].map(releaseOf)).toEqual(
    Array.from({ length: 6 }, () => version),
  );
  expect(await switches(cluster, 'disable_balance', hosts)).toEqual(['false', 'false', 'false']);
  const left = await Promise.all(hosts.map(host => host.run(`ls ${host.deployDir}/state/fe`)));
  expect(left.map(({ stdout }) => stdout.includes('switches'))).toEqual([false, false, false]);
  expect(await cluster.clusterIds(hosts)).toHaveLength(1);
}

/** A cluster of three machines goes back to the release that it ran before. */
export function goesBack(cluster: () => Cluster, older: string): void {
  it('a downgrade goes in reverse order: followers, then the leader, then BEs', async () => {
    const leader = await cluster().leader();
    cluster().declare({ version: older });
    const [report, fewest] = await watched(cluster().hosts, () => cluster().deploy());
    const order = titlesOf(report).filter(title => title.startsWith('downgrade'));
    expect(order.slice(0, 3).every(title => title.includes('-fe '))).toBe(true);
    expect(order[2]).toBe(`downgrade starrocks-fe on ${leader.address}`);
    expect(order.slice(3).every(title => title.includes('-be '))).toBe(true);
    expect(fewest).toEqual({ frontends: 2, backends: 2 });
    await expectRelease(cluster(), older);
  });
}
