import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { observed } from '../faults/lab-sample.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, type LabHost, type LabOptions, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { uutils, withoutUutils } from '../unit/machine/uutils.ts';
import { Cluster } from './cluster.ts';
import { firstDeploy, firstPassword } from './first.ts';

const version = process.env['LAB_VERSION'] ?? '3.3.18';

describeInLab('the first cluster on real machines', () => {
  let lab: Lab;
  let cluster: Cluster<LabHost>;

  const startMachines = async (options: Partial<LabOptions> = {}): Promise<void> => {
    lab = await startLab({ hosts: 2, docker: true, ...options });
    // One of them as Ubuntu since 25.10: with uutils in place of GNU's coreutils.
    if (!withoutUutils) {
      const replaced = await lab.hosts.at(-1)?.run(`cp -d --remove-destination ${uutils}/* /usr/bin`);
      expect(replaced).toMatchObject({ code: 0, stderr: '' });
    }
    await importStarRocks(lab, version);
  };

  describe('that are new in each test', () => {
    beforeAll(() => startMachines());
    afterAll(() => lab?.stop());

    beforeEach(() => {
      cluster = new Cluster(lab, { version, watch: observed });
    });

    afterEach(async () => {
      await cluster.wipe();
      cluster.remove();
    });

    firstDeploy(() => cluster);
  });

  describe('behind a bastion', () => {
    beforeAll(async () => {
      await startMachines({ bastion: 'one' });
      cluster = new Cluster(lab, { version });
    });

    afterAll(async () => {
      cluster?.remove();
      await lab?.stop();
    });

    firstPassword(() => cluster);

    it('is not told the password', async () => {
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
