import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { observed } from '../faults/lab-sample.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, type LabHost, type LabOptions, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { independentTests } from '../story-runner.ts';
import { uutils, withoutUutils } from '../unit/remote/machine/uutils.ts';
import { Cluster, codesOf } from './cluster.ts';
import { expectWhole, startByHand } from './first.ts';
import { killedAt } from './killed-runner.ts';
import { LabCluster } from './lab-cluster.ts';
import { OLDEST_RELEASE, storyRelease } from './played-releases.ts';

const version = storyRelease(OLDEST_RELEASE);
const PASSWORD = 'a long "secret" \\ of root';

describeInLab('the first deploy of a cluster on real machines', () => {
  let lab: Lab;
  let cluster: Cluster<LabHost>;

  const startMachines = async (options: Partial<LabOptions> = {}): Promise<void> => {
    lab = await startLab({ hosts: 2, docker: true, ...options });
    // One of them as Ubuntu since 25.10: with uutils in place of GNU's coreutils.
    if (!withoutUutils) {
      const replaced = await lab.hosts
        .at(-1)
        ?.run(`cp -d --remove-destination ${uutils}/* /usr/bin`);
      expect(replaced).toMatchObject({ code: 0, stderr: '' });
    }
    await importStarRocks(lab, version);
  };

  describe('that are wiped between tests', () => {
    independentTests();

    beforeAll(() => startMachines());
    afterAll(() => lab?.stop());

    beforeEach(() => {
      cluster = new LabCluster(lab, { version, watch: observed });
    });

    afterEach(async () => {
      await cluster.wipe();
      cluster.remove();
    });

    it("is completed although runs are killed during the upload, the bootstrap and an FE's join", async () => {
      const { project, hosts } = cluster;
      cluster.declare();
      const anyone = () => true;
      const report = await cluster.observed(anyone, async () => {
        for (const line of [/prepare /, /bootstrap the cluster/, /join starrocks-fe/]) {
          await killedAt(project, line);
        }
        return cluster.deploy();
      });
      expectWhole(report, hosts.length);
      expect((await cluster.run('deploy')).outcome).toBe('unchanged');
    });

    it('restarts nothing if the nodes were already started by hand, with the bootstrap machine last', async () => {
      const { hosts } = cluster;
      cluster.declare();
      for (const host of hosts.toReversed()) await startByHand(cluster, host);
      await cluster.settles();
      const report = await cluster.deploy();
      expectWhole(report, hosts.length);
      expect(report.steps.filter(step => step.title.startsWith('restart'))).toEqual([]);
    });
  });

  describe('behind a bastion', () => {
    beforeAll(async () => {
      await startMachines({ bastion: 'one' });
      // No client reaches these machines.
      cluster = new Cluster(lab, { version });
    });

    afterAll(async () => {
      cluster?.remove();
      await lab?.stop();
    });

    it('sets the root password although the run is killed at that step, and runs two BEs on one machine', async () => {
      const { project, hosts } = cluster;
      const [first, second] = hosts;
      project.env = { STARROCKS_PASSWORD: PASSWORD };
      cluster.declare({
        password: true,
        host: host => (host === first ? { be: { count: 2 } } : {}),
      });
      await killedAt(project, /set root's password/);
      const report = await cluster.deploy();
      expectWhole(report, 2, 3);
      expect(report.backends.map(row => `${row['IP']}:${row['HeartbeatPort']}`).sort()).toEqual([
        `${first?.address}:9050`,
        `${first?.address}:9051`,
        `${second?.address}:9050`,
      ]);
      expect(JSON.stringify(report)).not.toContain('a long');
      project.env = { STARROCKS_PASSWORD: 'another' };
      expect(codesOf(await cluster.run('plan'))).toEqual(['E_PASSWORD_WRONG']);
      project.env = {};
      await expect(cluster.run('plan')).rejects.toMatchObject({
        problem: { code: 'E_PASSWORD_MISSING' },
      });
    });

    it('leaves the root password in no file, process argument or container log on the machines', async () => {
      const found = await Promise.all(
        lab.hosts.map(host =>
          host.run(
            'grep -rl "a [l]ong" /opt/starrocks-ha /tmp /proc/[0-9]*/cmdline 2>/dev/null; docker logs starrocks-fe 2>&1 | grep "a [l]ong"; docker inspect starrocks-fe | grep "a [l]ong"',
          ),
        ),
      );
      expect(found.map(one => one.stdout)).toEqual(['', '']);
    });
  });
});
