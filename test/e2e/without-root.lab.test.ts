import { afterAll, beforeAll, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

describeInLab('StarRocks as a non-root user (`run_as`)', () => {
  let lab: Lab;
  let cluster: LabCluster;

  beforeAll(async () => {
    lab = await startLab({ hosts: 1, docker: true });
    await importStarRocks(lab, version);
    cluster = new LabCluster(lab, { version });
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  /** Deploys, and returns the users of both processes and the owners of their newest files. */
  const usersWith = async (defaults: Readonly<Record<string, unknown>>): Promise<string[]> => {
    const resources = { memory: '2G', fe_heap: '512M', memory_nodes: '0' };
    cluster.declare({ defaults: { resources, ...defaults }, more: { allow_outage: true } });
    const { outcome } = await cluster.deploy();
    const host = lab.host(0);
    const { stdout } = await host.run(`
      for one in fe be; do docker exec starrocks-$one sh -c 'stat -c %u /proc/[0-9]*' | sort -un | tr '\\n' ' '; done
      docker inspect --format '{{.HostConfig.CpusetMems}}' starrocks-be
      stat -c %u ${host.deployDir}/data/fe/meta ${host.deployDir}/data/be/storage`);
    return [outcome, ...stdout.trim().split(/\s+/)];
  };

  it('takes over the data that a node wrote as root, and can switch back to root', async () => {
    expect(await usersWith({})).toEqual(['changed', '0', '0', '0', '0', '0']);
    expect(await usersWith({ run_as: '1000' })).toEqual([
      'changed',
      '0',
      '1000',
      '0',
      '1000',
      '0',
      '1000',
      '1000',
    ]);
    expect(await usersWith({})).toEqual(['changed', '0', '0', '0', '1000', '1000']);
  });

  it('starts with an inline file and a file mounted from the machine, whose owner and mode stay unchanged', async () => {
    const [host, keystore] = [lab.host(0), '/etc/keystore.p12'];
    await must(host, `install -m 600 /dev/null ${keystore}`);
    const be_files = { 'hdfs-site.xml': '<configuration/>\n', 'keystore.p12': keystore };
    expect((await usersWith({ run_as: '1000', be_files })).slice(3, 5)).toEqual(['0', '1000']);
    expect(await must(host, `stat -c '%u %a' ${keystore}`)).toBe('0 600');
  });

  epilogue(() => cluster);
});
