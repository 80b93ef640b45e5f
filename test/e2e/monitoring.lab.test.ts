import { afterAll, beforeAll, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { importTools } from '../lab/tool-images.ts';
import { column, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

/** A real Docker Engine runs the containers here. The sandbox tells the whole story. */
describeInLab('the monitoring, deployed beside a node', () => {
  let lab: Lab;
  let cluster: LabCluster;

  beforeAll(async () => {
    lab = await startLab({ hosts: 1, docker: true });
    await importStarRocks(lab, version);
    await importTools(lab);
    cluster = new LabCluster(lab, { version });
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  it('starts, writes its data into folders that Docker created, and runs Grafana with minimal capabilities', async () => {
    const host = cluster.host(0);
    cluster.declare({ more: { monitoring: { host: host.address } } });
    expect(column((await cluster.deploy()).tools ?? [], 'State')).toEqual([
      'answers',
      'answers',
      'answers',
    ]);
    const written = await host.run(`cd ${host.deployDir}/data && ls -d */started`);
    expect(written.stdout).toBe('alertmanager/started\ngrafana/started\nprometheus/started\n');
    const rights = await host.run(
      `docker exec starrocks-grafana grep -E '^(CapEff|NoNewPrivs):' /proc/1/status`,
    );
    // The second bit is DAC_OVERRIDE.
    expect(rights.stdout).toBe('CapEff:\t0000000000000002\nNoNewPrivs:\t1\n');
  });

  it('answers no other computer, until `open` lists a service', async () => {
    const { address } = cluster.host(0);
    const answers = (port: number): Promise<boolean> =>
      fetch(`http://${address}:${port}/`).then(
        () => true,
        () => false,
      );
    const openPorts = () => Promise.all([9090, 9093, 3000].map(answers));
    expect(await openPorts()).toEqual([false, false, false]);

    const before = await cluster.containers();
    cluster.declare({ more: { monitoring: { host: address, open: ['grafana'] } } });
    expect(column((await cluster.deploy()).tools ?? [], 'URL')).toEqual([
      `http://127.0.0.1:9090 on ${address}`,
      `http://127.0.0.1:9093 on ${address}`,
      `http://${address}:3000`,
    ]);
    expect(await openPorts()).toEqual([false, false, true]);
    expect(await cluster.touchedSince(before)).toEqual([`${address} starrocks-grafana`]);
  });

  it('is recreated when its settings change, removed when no longer declared, and keeps its data', async () => {
    const host = cluster.host(0);
    const before = await cluster.containers();
    cluster.declare({
      more: { monitoring: { host: host.address, open: ['grafana'], retention: '90d' } },
    });
    await cluster.deploy();
    expect(await cluster.touchedSince(before)).toEqual([`${host.address} starrocks-prometheus`]);

    cluster.declare();
    expect(
      titlesOf(await cluster.deploy()).filter(title => title.startsWith('remove')),
    ).toHaveLength(3);
    const { stdout } = await host.run(
      `docker ps -a --format '{{.Names}}'; ls ${host.deployDir}/data/prometheus`,
    );
    expect(stdout.split('\n').sort()).toEqual(['', 'starrocks-be', 'starrocks-fe', 'started']);
  });

  epilogue(() => cluster);
});
