import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { column } from './cluster.ts';
import type { Named } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

/** Root has a password, so no new FE can register itself. Each test continues from the one before. */
describeInLab('FEs that move to other machines', () => {
  let cluster: LabCluster;
  let clusterId: string | undefined;
  const hostsAt = (...indexes: number[]): LabHost[] => indexes.map(index => cluster.host(index));
  const addressesOf = (hosts: readonly Named[]): string[] =>
    hosts.map(({ address }) => address).sort();

  /** Deploys once, and expects these members and no work left. The FEs are on the first lines of `hosts`. */
  async function deploy(
    frontends: readonly Named[],
    backends: readonly Named[],
    more = {},
  ): Promise<void> {
    cluster.declare({
      hosts: [...new Set([...frontends, ...backends])],
      password: true,
      host: host => ({
        ...(!frontends.includes(host) && { fe: 'none' }),
        ...(!backends.includes(host) && { be: 'none' }),
      }),
      defaults: { fe_conf: QUICK_TABLET_REPAIR },
      more: { timeouts: { drain: patience(120_000) / 1000 }, ...more },
    });
    const report = await cluster.deploy();
    clusterId ??= report.frontends[0]?.['ClusterId'];
    expect(new Set(column(report.frontends, 'ClusterId'))).toEqual(new Set([clusterId]));
    expect([column(report.frontends, 'IP').sort(), column(report.backends, 'IP').sort()]).toEqual(
      [frontends, backends].map(addressesOf),
    );
    const { steps, waiting = [] } = await cluster.run('plan');
    expect([steps, waiting]).toEqual([[], []]);
  }

  inOwnLab({ machines: 7, version: storyRelease() }, made => {
    cluster = made;
    cluster.project.env = { STARROCKS_PASSWORD: 'password of a move' };
    return deploy(hostsAt(0, 1, 2), hostsAt(0, 1, 2));
  });

  it("the leader's machine is replaced on its line", async () => {
    expect(await cluster.leader()).toBe(cluster.host(0));
    await deploy(hostsAt(3, 1, 2), hostsAt(3, 1, 2));
  });

  it('three FEs move to machines of their own', () => deploy(hostsAt(4, 5, 6), hostsAt(1, 2, 3)));

  it('one FE stays of three, and it is not the leader', async () => {
    const leader = await cluster.leader();
    const followers = hostsAt(4, 5, 6).filter(host => host !== leader);
    await deploy(followers.slice(0, 1), hostsAt(1, 2, 3));
  });

  it('the only FE moves, and its machine leaves cluster.yaml', () =>
    deploy(hostsAt(0), hostsAt(1, 2, 3), { allow_outage: true }));

  epilogue(() => cluster);
});
