import { expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { waitForOwnTables } from '../bench/waits.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import type { LabHost } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { becomes, column, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { expectRelease, releaseOf } from './release.ts';

const [older, newer] = storyReleases();

/** Every table has three replicas, so no further BE may restart until a new machine has those of the dead one. */
describeInLab('one of three machines dies for good in an upgrade', () => {
  let cluster: LabCluster;
  let hosts: readonly LabHost[];

  const declare = (version: string): void =>
    cluster.declare({
      version,
      hosts,
      defaults: { fe_conf: QUICK_TABLET_REPAIR },
      more: { master_host: hosts.at(-1)?.address, timeouts: { drain: patience(120_000) / 1000 } },
    });

  inOwnLab({ machines: 5, version: older, next: newer, limits: { ssh: 10 } }, async made => {
    cluster = made;
    hosts = cluster.hosts.slice(0, 3);
    declare(older);
    await cluster.deploy();
    if (isReal) await waitForOwnTables(cluster);
  });

  /** Begins the upgrade, and switches the machine off when its BE, the second one, is next. */
  async function upgradeUntilDeathOf(victim: LabHost): Promise<void> {
    declare(newer);
    const step = new RegExp(`^upgrade starrocks-be on ${victim.address}$`);
    expect((await cluster.deployWith(step, host => host.kill())).outcome).toBe('failed');

    const livingReleases = async () => {
      const { frontends, backends } = await cluster.run('status');
      return [frontends, backends].map(rows =>
        rows.flatMap(row => (row['Alive'] === 'true' ? releaseOf(row) : [])).sort(),
      );
    };
    await becomes(livingReleases, [[older, older], [older, newer].sort()]);

    const { problems } = await cluster.run('plan');
    expect(problems.find(({ host }) => host === victim.address)?.hint).toContain(
      'replace its address in cluster.yaml',
    );
  }

  /** Follows the hint: one edit of cluster.yaml, and one deploy. */
  async function replace(dead: LabHost, successor: LabHost, version: string): Promise<RunReport> {
    hosts = [...hosts.filter(host => host !== dead), successor];
    declare(version);
    const report = await cluster.deploy();
    const addresses = hosts.map(({ address }) => address).sort();
    expect([report.outcome, report.waiting ?? []]).toEqual(['changed', []]);
    for (const rows of [report.frontends, report.backends])
      expect(column(rows, 'IP').sort()).toEqual(addresses);
    await expectRelease(cluster, version, hosts);

    const client = await cluster.client();
    const before = client.written;
    await becomes(async () => client.written > before + 1, true);
    return report;
  }

  const stepsLike = (report: RunReport, pattern: RegExp): string[] =>
    titlesOf(report).filter(title => pattern.test(title));

  it('the upgrade stops after the first BE, and the plan advises replacing the machine', () =>
    upgradeUntilDeathOf(cluster.host(1)));

  it('one deploy replaces the machine, and then rolls that BE back', async () => {
    const [first, dead, successor] = [cluster.host(0), cluster.host(1), cluster.host(3)];
    expect(
      stepsLike(
        await replace(dead, successor, older),
        /^(add|remove) starrocks-be|^(up|down)grade/,
      ),
    ).toEqual([
      `add starrocks-be on ${successor.address}`,
      `remove starrocks-be on ${dead.address}`,
      `downgrade starrocks-be on ${first.address}`,
    ]);
  });

  it('the second attempt stops when the machine of the leader dies', async () => {
    expect((await cluster.leader()).address).toBe(cluster.host(2).address);
    await upgradeUntilDeathOf(cluster.host(2));
  });

  it('one deploy replaces that machine and finishes the upgrade, with no new FE before the last BE', async () => {
    const [dead, last, successor] = [cluster.host(2), cluster.host(3), cluster.host(4)];
    expect(stepsLike(await replace(dead, successor, newer), /^(add|join|remove|upgrade) /)).toEqual(
      [
        `add starrocks-be on ${successor.address}`,
        `remove starrocks-be on ${dead.address}`,
        `upgrade starrocks-be on ${last.address}`,
        `join starrocks-fe on ${successor.address}`,
        `remove starrocks-fe on ${dead.address}`,
        expect.stringMatching(/^upgrade starrocks-fe/),
        expect.stringMatching(/^upgrade starrocks-fe/),
      ],
    );
  });

  it('every acknowledged row is on all replicas', async () => {
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });

  epilogue(() => cluster);
});
