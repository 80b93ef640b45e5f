import { describe, expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { describeInLab, describeSideBySide } from '../lab/describe-in-lab.ts';
import type { LabHost } from '../lab/lab.ts';
import { independentTests } from '../story-runner.ts';
import {
  BE_PORT,
  opens,
  outcomesOf,
  problemsOf,
  QUERY_PORT,
  titlesOf,
  watched,
} from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { expectRelease, releaseOf, switches } from './release.ts';

const [older, newer] = storyReleases('3.4.10', '3.5.12');

const ports = { 'starrocks-fe': QUERY_PORT, 'starrocks-be': BE_PORT } as const;
const leads = async (cluster: LabCluster): Promise<string> =>
  releaseOf((await cluster.run('status')).frontends.find(row => row['Role'] === 'LEADER'));

/** Gives a suite three machines of its own, with a cluster of the older release. */
function olderCluster(): () => LabCluster {
  let cluster: LabCluster;
  // Nine machines on two processors may need more than 5 s to start a command.
  inOwnLab({ machines: 3, version: older, next: newer, limits: { ssh: 20, query: 30 } }, made => {
    cluster = made;
    cluster.declare();
    return cluster.deploy();
  });
  return () => cluster;
}

/** Three clusters side by side, because a cut connection is noticed late. */
describeInLab('a StarRocks upgrade on real machines', () => {
  /**
   * Deploys and cuts off a machine when its node stops; without `at`, the first one. All others must stay up and
   * balance.
   */
  async function cutAt(
    cluster: LabCluster,
    service: keyof typeof ports,
    at?: LabHost,
  ): Promise<[LabHost, RunReport]> {
    const title = new RegExp(`^upgrade ${service} on ${at?.address ?? '.*'}$`);
    const [report, fewest] = await watched(cluster.hosts, () =>
      cluster.deployWith(title, host => host.partition(ports[service])),
    );
    expect(report.outcome).toBe('failed');
    const cut = at ?? cluster.at(report.problems[0]?.host ?? '');
    expect(report.problems[0]).toMatchObject({
      code: 'E_CONNECTION_LOST',
      host: cut.address,
      step: `upgrade ${service} on ${cut.address}`,
    });
    expect(fewest).toEqual({ frontends: 2, backends: 2 });
    const others = cluster.hosts.filter(other => other !== cut);
    expect(await switches(cluster, 'disable_balance', others)).toEqual(['false', 'false']);
    return [cut, report];
  }

  /** Returns the machines whose node this run upgraded, in order. */
  const upgraded = (report: RunReport, service: keyof typeof ports): (string | null)[] =>
    report.steps
      .filter(step => step.title.startsWith(`upgrade ${service} on`) && step.outcome === 'done')
      .map(step => step.host);

  describe('to the next minor version', () => {
    independentTests();

    describeSideBySide('whose BEs are cut off from the network', () => {
      const own = olderCluster();

      it('stops at the machine of its first BE when that is cut off, and tablet balancing resumes on the others', async () => {
        const cluster = own();
        cluster.declare({ version: newer });
        const before = await cluster.containers(cluster.hosts.slice(1));
        const [host, report] = await cutAt(cluster, 'starrocks-be');
        expect(host).toBe(cluster.host(0));
        expect(outcomesOf(report)).toEqual(['failed', 'not-reached', 'not-reached']);
        expect(await cluster.containers(cluster.hosts.slice(1))).toEqual(before);
        await host.heal();
      });

      it('downgrades the already upgraded BE when the version change is reverted midway', async () => {
        const cluster = own();
        cluster.declare({ version: older });
        const report = await cluster.deploy();
        expect(titlesOf(report)).toContain(`downgrade starrocks-be on ${cluster.host(0).address}`);
        await expectRelease(cluster, older);
      });

      it('stops when the machine of its second BE is cut off', async () => {
        const cluster = own();
        cluster.declare({ version: newer });
        const [host, report] = await cutAt(cluster, 'starrocks-be', cluster.host(1));
        expect(upgraded(report, 'starrocks-be')).toEqual([cluster.host(0).address]);
        await host.heal();
      });

      it("is completed by the next run although the leader dies during an FE's upgrade", async () => {
        const cluster = own();
        const leader = await cluster.leader();
        const report = await cluster.deployWith(/^upgrade starrocks-fe on/, () =>
          leader.run("pkill -KILL -f 'starrocks-fe[.]cjs|com[.]starrocks[.]StarRocksFE'"),
        );
        expect([report.outcome, problemsOf(report)]).toEqual(['changed', []]);
        await expectRelease(cluster, newer);
      });

      epilogue(own);
    });

    describeSideBySide('whose followers are cut off', () => {
      const own = olderCluster();

      let first: LabHost;

      it("stops at the first follower's machine, and the leader still runs the old version", async () => {
        const cluster = own();
        cluster.declare({ version: newer });
        const [host, report] = await cutAt(cluster, 'starrocks-fe');
        expect(upgraded(report, 'starrocks-be')).toHaveLength(3);
        expect(await leads(cluster)).toBe(older);
        await host.heal();
        first = host;
      });

      it("stops at the second follower's machine, and the leader still runs the old version", async () => {
        const cluster = own();
        const leader = await cluster.leader();
        const second = cluster.hosts.find(host => host !== leader && host !== first);
        const [host] = await cutAt(cluster, 'starrocks-fe', second);
        expect(await leads(cluster)).toBe(older);
        await host.heal();
      });

      it('is completed by the next run', async () => {
        const cluster = own();
        const [, fewest] = await watched(cluster.hosts, () => cluster.deploy());
        expect([fewest.frontends, fewest.backends >= 2]).toEqual([2, true]);
        await expectRelease(cluster, newer);
      });

      epilogue(own);
    });

    describeSideBySide('whose machines are cut off or reboot late in the run', () => {
      const own = olderCluster();

      it('stops when the machine of its third BE is cut off', async () => {
        const cluster = own();
        cluster.declare({ version: newer });
        const [host, report] = await cutAt(cluster, 'starrocks-be', cluster.host(2));
        expect(upgraded(report, 'starrocks-be')).toEqual([
          cluster.host(0).address,
          cluster.host(1).address,
        ]);
        await host.heal();
      });

      it('stops when the machine of its leader is cut off at the last step of all', async () => {
        const cluster = own();
        const leader = await cluster.leader();
        await cutAt(cluster, 'starrocks-fe', leader);
        // A follower with the new release leads now.
        expect(await leads(cluster)).toBe(newer);
        await leader.heal();
      });

      it('is completed by the next run once the leader is reachable again', async () => {
        await own().deploy();
        await expectRelease(own(), newer);
      });

      it('stops when the machine of its leader reboots at the moment of an FE step, and the next run finishes', async () => {
        const cluster = own();
        cluster.declare({ version: newer, defaults: { fe_conf: { qe_max_connection: '4000' } } });
        const leader = await cluster.leader();
        let backAtMs = Number.POSITIVE_INFINITY;
        const report = await cluster.deployWith(/^restart starrocks-fe on/, async () => {
          await leader.kill();
          await leader.boot();
          await opens(leader, QUERY_PORT);
          backAtMs = Date.now();
        });
        expect(report.outcome).toBe('failed');
        expect(report.hosts.find(one => one.address === leader.address)?.outcome).not.toBe(
          'applied',
        );
        // The run still holds two locks, and may go on. But no other FE may stop until the FE of that machine is back.
        const restarts = report.steps.filter(({ title }) =>
          title.startsWith('restart starrocks-fe'),
        );
        const early = restarts.filter(
          ({ started }) => started !== null && Date.parse(started) < backAtMs,
        );
        expect(early.map(step => step.outcome)).toEqual(['done']);
        expect(restarts.find(({ host }) => host === leader.address)?.outcome).toMatch(
          /^(failed|not-begun)$/,
        );
        await cluster.answers();
        await cluster.deploy();
        expect((await cluster.deploy()).outcome).toBe('unchanged');
        expect(await cluster.clusterIds()).toHaveLength(1);
      });

      epilogue(own);
    });
  });
});
