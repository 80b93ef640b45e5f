import { describe, expect, it, vi } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { waitForOwnTables } from '../bench/waits.ts';
import { observed } from '../faults/lab-sample.ts';
import { describeInLab, describeSideBySide } from '../lab/describe-in-lab.ts';
import { setAhead } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { silentWay, slowWay } from '../lab/way.ts';
import { independentTests } from '../story-runner.ts';
import {
  becomes,
  closes,
  codesOf,
  column,
  EDIT_LOG_PORT,
  laterOf,
  outcomesOf,
  QUERY_PORT,
  titlesOf,
} from './cluster.ts';
import type { ClusterOptions, Named } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { requestsOfBeRestart } from './expected-exchanges.ts';
import { killedAt } from './killed-runner.ts';
import { inOwnLab, type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();
const there = '/opt/starrocks-ha';
/** The machines of both clusters share the processors, so a login can take longer than in other stories. */
const limits = { ssh: 20 };

/** Two clusters: one has faults, the other changes its shape. */
describeInLab('a cluster of several machines', () => {
  describe('in a test lab', () => {
    independentTests();

    describeSideBySide('with injected faults', () => {
      let faulty: LabCluster;
      inOwnLab({ machines: 3, version, limits, watch: observed }, made => {
        faulty = made;
      });

      /** Declares a change that restarts the BE of the second machine. */
      const wantsBe = (
        value: string,
        more: (host: Named) => object = () => ({}),
      ): ClusterOptions => ({
        host: host => ({
          ...(host === faulty.host(1)
            ? { be_conf: { load_process_max_memory_limit_percent: value } }
            : {}),
          ...more(host),
        }),
      });
      const only = (index: number, ssh: object) => (host: Named) =>
        host === faulty.host(index) ? { ssh } : {};

      it('is brought up', async () => {
        faulty.declare();
        await faulty.deploy();
      });

      it('is not changed by a deploy while the clocks of two machines differ by a minute', async () => {
        const relieve = await setAhead(faulty.host(1), 60);
        faulty.declare(wantsBe('20'));
        const before = await faulty.containers();
        const report = await faulty.run('deploy');
        await relieve();
        expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_CLOCK']]);
        expect(report.problems[0]).toMatchObject({
          host: faulty.host(1).address,
          message: expect.stringMatching(/ is (5[6-9]|6[01])\.\d s away from that of /),
        });
        expect(await faulty.containers()).toEqual(before);
      });

      it('is not changed by a deploy while the SSH server of one machine accepts connections but never answers', async () => {
        const way = await silentWay();
        faulty.declare(wantsBe('20', only(2, { ssh_host: '127.0.0.1', port: way.port })));
        const before = await faulty.containers();
        const report = await faulty.run('deploy');
        await way.close();
        expect([report.outcome, codesOf(report)]).toEqual(['failed', ['E_SSH_TIMEOUT']]);
        expect(laterOf(report)).toContain(`E_GATE ${faulty.host(1).address}`);
        expect(report.problems[0]?.host).toBe(faulty.host(2).address);
        expect(await faulty.containers()).toEqual(before);
      });

      it('is not changed by a deploy if a machine has no disk space for the upload', async () => {
        faulty.declare(wantsBe('20'));
        const staged = `${there}/.staged`;
        await faulty.host(1).run(`mkdir -p ${staged}`);
        await faulty.host(1).fillDisk(staged, 2 ** 20);
        const before = await faulty.containers();
        const report = await faulty.run('deploy');
        await faulty.host(1).run(`umount ${staged}`);
        expect([report.outcome, codesOf(report)]).toEqual(['failed', ['E_DISK_FULL']]);
        expect(report.problems[0]).toMatchObject({
          host: faulty.host(1).address,
          step: `prepare ${faulty.host(1).address}`,
        });
        expect(await faulty.containers()).toEqual(before);
      });

      it('restarts no FE while one FE has no disk space for its metadata, because the other two are the majority', async () => {
        faulty.declare({ defaults: { fe_conf: { qe_max_connection: '4000' } } });
        await faulty.host(2).fillDisk(`${there}/data/fe/meta`, 64 * 2 ** 20);
        const before = await faulty.containers();
        const report = await faulty.run('deploy');
        await faulty.host(2).run(`umount ${there}/data/fe/meta`);
        expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_DISK_FULL']]);
        expect(report.problems[0]?.host).toBe(faulty.host(2).address);
        expect(await faulty.touchedSince(before)).toEqual([]);
        faulty.declare();
        await faulty.deploy();
      });

      it('fails a deploy when Docker stops during a step, and the next deploy finishes the change', async () => {
        faulty.declare(wantsBe('20'));
        const untouched = [faulty.host(0), faulty.host(2)];
        const before = await faulty.containers(untouched);
        const step = `restart starrocks-be on ${faulty.host(1).address}`;
        const report = await faulty.deployWith(new RegExp(`^${step}$`), host => host.stopDocker());
        expect(report.outcome).toBe('failed');
        expect(report.problems[0]).toMatchObject({ host: faulty.host(1).address, step });
        await faulty.host(1).startDocker();
        await faulty.answers();
        await faulty.deploy();
        expect(await faulty.containers(untouched)).toEqual(before);
        expect((await faulty.deploy()).outcome).toBe('unchanged');
      });

      it('is changed over a link with 200 ms latency without extra SSH round trips', async () => {
        const way = await slowWay(faulty.host(1).address, 100);
        faulty.declare(wantsBe('30', only(1, { ssh_host: '127.0.0.1', port: way.port })));
        const report = await faulty.deploy();
        const { exchanges = 0, observe = 0 } = report.counters;
        await way.close();
        expect(report.outcome).toBe('changed');
        expect(exchanges - observe).toBe(requestsOfBeRestart(3).length);
        faulty.declare(wantsBe('30'));
      });

      it('rejoins an FE that lost its metadata, under the same cluster id', async () => {
        const lost = faulty.host(0);
        const [id] = await faulty.clusterIds();
        const meta = `${lost.deployDir}/data/fe/meta`;
        await lost.run(
          `docker stop starrocks-fe && mv ${meta} ${lost.deployDir}.lost && mkdir ${meta}`,
        );
        await faulty.elects(lost);
        const report = await faulty.deploy();
        expect(titlesOf(report)).toContain(`join starrocks-fe on ${lost.address}`);
        expect([await faulty.clusterIds(), new Set(column(report.frontends, 'ClusterId'))]).toEqual(
          [[id], new Set([id])],
        );
      });

      it('rejoins an FE that somebody dropped and added again, after moving its old metadata aside', async () => {
        const leader = await faulty.leader();
        const other = faulty.hosts.find(host => host !== leader);
        for (const verb of ['DROP', 'ADD']) {
          await faulty.sql(
            leader,
            `ALTER SYSTEM ${verb} FOLLOWER "${other?.address}:${EDIT_LOG_PORT}"`,
          );
        }
        const report = await faulty.deploy();
        expect(titlesOf(report)).toEqual([
          `move the metadata on ${other?.address} aside`,
          `join starrocks-fe on ${other?.address}`,
        ]);
        expect(column(report.frontends, 'Join')).toEqual(['true', 'true', 'true']);
        expect(await faulty.clusterIds()).toHaveLength(1);
      });

      it('is started together after a full stop: all FEs first, then BEs', async () => {
        await Promise.all(
          faulty.hosts.map(host => host.run('docker stop starrocks-fe starrocks-be')),
        );
        const starts = titlesOf(await faulty.deploy()).filter(title => title.startsWith('start '));
        const all = (service: string) =>
          faulty.hosts.map(host => `start ${service} on ${host.address}`);
        expect(starts.slice(0, faulty.hosts.length).sort()).toEqual(all('starrocks-fe'));
        expect(starts.slice(faulty.hosts.length).sort()).toEqual(all('starrocks-be'));
        expect(await faulty.clusterIds()).toHaveLength(1);
      });

      it('refuses to start a BE whose storage is gone', async () => {
        const storage = `${there}/data/be/storage`;
        await faulty
          .host(2)
          .run(`docker stop starrocks-be && mv ${storage} /opt/away && mkdir -m 750 ${storage}`);
        const report = await faulty.run('deploy');
        await faulty
          .host(2)
          .run(`rmdir ${storage} && mv /opt/away ${storage} && docker start starrocks-be`);
        expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_STORAGE_LOST']]);
        expect(report.problems[0]?.host).toBe(faulty.host(2).address);
        await faulty.settles();
      });

      /** Returns the machine of the leader and another one. */
      const majority = async (): Promise<LabHost[]> => {
        const leader = await faulty.leader();
        return [leader, ...faulty.hosts.filter(host => host !== leader).slice(0, 1)];
      };

      it('starts its stopped FEs together after losing its quorum, even if their conf has changed', async () => {
        const away = await majority();
        await Promise.all(away.map(host => host.run('docker stop starrocks-fe')));
        faulty.declare({ ...wantsBe('30'), defaults: { fe_conf: { qe_max_connection: '3000' } } });
        const report = await faulty.deploy();
        const [first, second] = report.steps.filter(step =>
          step.title.startsWith('start starrocks-fe'),
        );
        expect([first?.host, second?.host].sort()).toEqual(away.map(host => host.address).sort());
        expect(Date.parse(second?.started ?? '')).toBeLessThan(Date.parse(first?.ended ?? ''));
      });

      it('refuses a deploy with recovery steps if most FEs lost their metadata, and creates no new cluster', async () => {
        const away = await majority();
        const id = await faulty.clusterIds();
        const meta = `${there}/data/fe/meta`;
        await Promise.all(
          away.map(host =>
            host.run(`docker stop starrocks-fe && mv ${meta} /opt/kept && mkdir ${meta}`),
          ),
        );
        await faulty.loses();
        const report = await faulty.run('deploy');
        expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_MAJORITY_LOST']]);
        expect(report.problems[0]?.hint).toContain('recover --lost');
        await Promise.all(
          away.map(host =>
            host.run(`rmdir ${meta} && mv /opt/kept ${meta} && docker start starrocks-fe`),
          ),
        );
        await faulty.settles();
        expect(await faulty.clusterIds()).toEqual(id);
      });

      it('is not changed by a deploy while a majority of its machines cannot be reached', async () => {
        const away = [faulty.host(1), faulty.host(2)];
        await Promise.all(away.map(host => host.partition()));
        faulty.declare(wantsBe('20'));
        const before = await faulty.containers([faulty.host(0)]);
        const report = await faulty.run('deploy');
        await Promise.all(away.map(host => host.heal()));
        expect(report.problems.slice(0, 2).map(one => [one.code, one.host])).toEqual(
          away.map(host => ['E_SSH_TIMEOUT', host.address]),
        );
        expect(report.steps.filter(step => step.outcome === 'done')).toEqual([]);
        expect(outcomesOf(report).slice(1)).toEqual(['failed', 'failed']);
        // An FE that loses its majority may exit, and Docker restarts it.
        const ids = (all: readonly string[]) => all.map(one => one.split(' ').slice(0, 3));
        expect(ids(await faulty.containers([faulty.host(0)]))).toEqual(ids(before));
      });

      epilogue(() => faulty);
    });

    describeSideBySide('whose topology changes', () => {
      let shaped: LabCluster;
      inOwnLab({ machines: 4, version, limits, watch: observed }, made => {
        shaped = made;
      });

      const last = () => shaped.host(3);
      const rack = (host: Named) => `rack:r${host.address.split('.').at(-1)}`;
      const disks = (...names: string[]) => ({
        storage: names.map(name => ({ path: `/data/${name}` })),
      });
      const declare = (entry: object, more: object = {}, hosts = shaped.hosts) =>
        shaped.declare({
          hosts,
          defaults: {
            fe_conf: { ...QUICK_TABLET_REPAIR, tablet_sched_be_down_tolerate_time_s: '60' },
          },
          host: host => ({
            labels: { location: rack(host) },
            ...(host === last() ? { be: disks('disk1'), ...entry } : {}),
          }),
          more: { timeouts: { drain: patience(120_000) / 1000, ...more } },
        });
      const roles = (report: RunReport) =>
        report.frontends.map(row => (row['Role'] === 'LEADER' ? 'FOLLOWER' : row['Role'])).sort();

      it('is brought up with an observer and location labels, and changing a label restarts no node', async () => {
        declare({ fe: 'observer' });
        const report = await shaped.deploy();
        expect(roles(report)).toEqual(['FOLLOWER', 'FOLLOWER', 'FOLLOWER', 'OBSERVER']);
        expect(column(report.backends, 'Location').sort()).toEqual(shaped.hosts.map(rack));
        const before = await shaped.containers();
        declare({ fe: 'observer', labels: { location: 'rack:far' } });
        expect(column((await shaped.deploy()).backends, 'Location')).toContain('rack:far');
        expect(await shaped.containers()).toEqual(before);
      });

      it('turns its observer into a follower, and moves the old metadata aside', async () => {
        declare({});
        expect(roles(await shaped.deploy())).toEqual([
          'FOLLOWER',
          'FOLLOWER',
          'FOLLOWER',
          'FOLLOWER',
        ]);
        const aside = await last().run(`ls -d ${there}/data/fe/meta.aside-*`);
        expect(aside.stdout.trim().split('\n')).toHaveLength(1);
      });

      /** While it balances, StarRocks moves tablets to a new disk within half a minute. */
      const balance = async (on: boolean) =>
        shaped.sql(
          await shaped.leader(),
          `ADMIN SET FRONTEND CONFIG ("tablet_sched_disable_balance" = "${!on}")`,
        );

      it('gives one BE a second disk and restarts that one only', async () => {
        const before = await shaped.containers();
        // A new cluster creates tables of its own in its first minutes, and would put tablets of them on the new disk.
        if (isReal) await waitForOwnTables(shaped);
        await balance(false);
        declare({ be: disks('disk1', 'disk2') });
        await shaped.deploy();
        expect(await shaped.touchedSince(before)).toEqual([`${last().address} starrocks-be`]);
      });

      it("removes a BE's second disk once no tablet is on it, and keeps the folder", async () => {
        const before = await shaped.containers();
        await last().run('mkdir -p /data/disk2/data/7/10042');
        declare({ be: disks('disk1') });
        const report = await shaped.run('deploy');
        expect([report.outcome, codesOf(report)]).toEqual(['differs', []]);
        expect(laterOf(report)).toEqual([`E_DATA_MOVED ${last().address}`]);
        expect(await shaped.containers()).toEqual(before);
        await last().run('rmdir /data/disk2/data/7/10042');
        await shaped.deploy();
        expect(await shaped.touchedSince(before)).toEqual([`${last().address} starrocks-be`]);
        const left = await last().run('ls /data/disk2 && cat /data/disk2.retired');
        expect(left.stdout).toMatch(/^cluster_id\ndata\n.*"cluster":/s);
        await balance(true);
      });

      it('removes and re-adds a BE with empty disks, once the other BEs have all its tablets', async () => {
        declare({ be: disks('disk1', 'disk2') });
        await last().run(
          'docker stop starrocks-be && mkdir /opt/lost && mv /data/disk1 /data/disk2 /opt/lost',
        );
        await last().run('mkdir /data/disk1 /data/disk2');
        const seen = async () => {
          const row = (await shaped.run('status')).backends.find(
            one => one['IP'] === last().address,
          );
          return [row?.['Alive'], row?.['TabletNum']];
        };
        await becomes(seen, ['false', '0']);
        // The leader can show 0 minutes before it has copied the replicas. Until then, E_STORAGE_LOST says to wait.
        await becomes(async () => codesOf(await shaped.run('deploy', { dryRun: true })), []);
        const report = await shaped.deploy();
        expect(titlesOf(report)).toEqual([
          `remove starrocks-be on ${last().address}`,
          `add starrocks-be on ${last().address}`,
          `label starrocks-be on ${last().address}`,
          `close the data folders on ${last().address} to other accounts`,
        ]);
        expect(column(report.backends, 'Alive')).toEqual(['true', 'true', 'true', 'true']);
      });

      const isOf = (host: LabHost) => (node: string) => node.startsWith(`${host.address} `);

      it('removes a machine although the run is killed during the drain, and keeps its data marked as retired', async () => {
        const leader = await shaped.leader();
        const drains = async () =>
          expect(
            column(await shaped.sql(leader, 'SHOW BACKENDS'), 'SystemDecommissioned'),
          ).toContain('true');
        declare({}, {}, shaped.hosts.slice(0, 3));
        const report = await shaped.observed(isOf(last()), async () => {
          await killedAt(shaped.project, /drain starrocks-be on/, () =>
            vi.waitFor(drains, { timeout: patience(30_000) }),
          );
          return shaped.deploy();
        });
        expect(report.outcome).toBe('changed');
        expect([
          column(report.frontends, 'IP').length,
          column(report.backends, 'IP').length,
        ]).toEqual([3, 3]);
        expect((await last().run('docker ps -aq')).stdout).toBe('');
        const left = await last().run('ls -d /data/disk1 /data/disk1.retired /data/disk2.retired');
        expect(left.stdout.trim().split('\n')).toHaveLength(3);
      });

      it("adds a machine and removes the leader's, although the run is killed as the leader stops, and keeps its id", async () => {
        const leader = await shaped.leader();
        const id = await shaped.clusterIds();
        declare(
          {},
          {},
          shaped.hosts.filter(host => host !== leader),
        );
        const touches = (node: string) => isOf(last())(node) || isOf(leader)(node);
        const stop = new RegExp(`stop starrocks-fe on ${leader.address}`);
        const report = await shaped.observed(touches, async () => {
          await killedAt(shaped.project, stop, () => closes(leader, QUERY_PORT));
          return shaped.deploy();
        });
        // The new FE joined before the old one stopped.
        expect(titlesOf(report)).not.toContain(`join starrocks-fe on ${last().address}`);
        expect(column(report.frontends, 'IP')).not.toContain(leader.address);
        expect(column(report.frontends, 'Alive')).toEqual(['true', 'true', 'true']);
        expect(new Set(column(report.frontends, 'ClusterId')).size).toBe(1);
        expect(await shaped.clusterIds()).toEqual(id);
      });

      epilogue(() => shaped);
    });
  });
});
