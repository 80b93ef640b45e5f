import { once } from 'node:events';
import { createServer } from 'node:http';
import { describe, expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { SandboxHost } from '../sandbox/sandbox.ts';
import { codesOf, column, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

/** Three machines with FEs and BEs, one more BE, and a machine that only watches them. Each test continues from the last. */
const cluster = await clusterInSandbox({ hosts: 5 });
const watcher = cluster.host(4);

interface Declared {
  /** Indexes of the machines that belong to the cluster. */
  readonly hosts?: readonly number[];
  readonly monitoring?: Readonly<Record<string, unknown>>;
  readonly more?: Readonly<Record<string, unknown>>;
  readonly be_conf?: Readonly<Record<string, string>>;
}

const declare = ({
  hosts = [0, 1, 2, 4],
  monitoring = {},
  more = {},
  be_conf = {},
}: Declared = {}): void =>
  cluster.declare({
    hosts: hosts.map(index => cluster.host(index)),
    host: host =>
      host === watcher
        ? { fe: 'none', be: 'none' }
        : host === cluster.host(3)
          ? { fe: 'none' }
          : {},
    defaults: { be_conf },
    more: { monitoring: { host: watcher.address, ...monitoring }, ...more },
  });

const each = (verb: string, host = watcher): string[] =>
  ['prometheus', 'alertmanager', 'grafana'].map(
    tool => `${verb} starrocks-${tool} on ${host.address}`,
  );

/** Returns the titles of the steps about a service, so without uploads and notes. */
const services = (report: RunReport): string[] =>
  titlesOf(report).filter(title => title.includes('starrocks-'));

const states = (report: RunReport): string[] => column(report.tools ?? [], 'State');
const running = ({ engine }: SandboxHost): string[] =>
  engine.containers.filter(({ status }) => status === 'running').map(({ service }) => service.name);

describe('deploying the monitoring tools (Prometheus, Alertmanager, Grafana)', () => {
  it('starts them after the cluster and reports their URLs', async () => {
    declare();
    const report = await cluster.deploy();
    expect(services(report).slice(-3)).toEqual(each('start'));
    expect(report.tools).toEqual([
      { Monitoring: 'prometheus', URL: `http://${watcher.address}:9090`, State: 'answers' },
      { Monitoring: 'alertmanager', URL: `http://${watcher.address}:9093`, State: 'answers' },
      { Monitoring: 'grafana', URL: `http://${watcher.address}:3000`, State: 'answers' },
    ]);
    expect((await cluster.deploy()).outcome).toBe('unchanged');
    expect((await cluster.run('drift')).outcome).toBe('converged');
  });

  it('adds a new BE to the Prometheus targets without a restart', async () => {
    const before = await cluster.containers([watcher]);
    declare({ hosts: [0, 1, 2, 3, 4] });
    expect(titlesOf(await cluster.deploy())).toContain(`refresh files on ${watcher.address}`);
    expect(await cluster.containers([watcher])).toEqual(before);
    const { stdout } = await watcher.run(`cat ${watcher.deployDir}/conf/prometheus/targets.yml`);
    expect(stdout).toContain(`${cluster.host(3).address}:8040`);
  });

  it('replaces only the tool whose setting changed, and touches no node', async () => {
    const before = await cluster.containers();
    declare({ hosts: [0, 1, 2, 3, 4], monitoring: { retention: '90d' } });
    const report = await cluster.deploy();
    expect(titlesOf(report)).toEqual([`replace starrocks-prometheus on ${watcher.address}`]);
    expect(await cluster.touchedSince(before)).toEqual([`${watcher.address} starrocks-prometheus`]);
  });

  it('finishes all other work and then fails if the image of a tool is missing', async () => {
    const images = { grafana: 'nobody/grafana:1' };
    const be_conf = { be_service_threads: '65' };
    declare({
      hosts: [0, 1, 2, 3, 4],
      monitoring: { retention: '30d' },
      more: { images },
      be_conf,
    });
    const report = await cluster.run('deploy');
    expect([report.outcome, codesOf(report)]).toEqual(['failed', ['E_IMAGE']]);
    const done = report.steps.filter(({ outcome }) => outcome === 'done').map(({ title }) => title);
    expect(done.filter(title => title.startsWith('restart starrocks-be'))).toHaveLength(4);
    expect(done).toContain(`replace starrocks-prometheus on ${watcher.address}`);
    // The old one goes on.
    expect(running(watcher)).toContain('starrocks-grafana');
  });

  it('starts a tool again that somebody has stopped', async () => {
    declare({ hosts: [0, 1, 2, 3, 4] });
    await cluster.deploy();
    await watcher.run('docker stop starrocks-alertmanager');
    const status = await cluster.run('status');
    expect([status.outcome, states(status)]).toEqual([
      'failed',
      ['answers', 'its container has exited', 'answers'],
    ]);
    expect(titlesOf(await cluster.deploy())).toEqual([
      `start starrocks-alertmanager on ${watcher.address}`,
    ]);
  });

  it('fails and names the port if another program listens on the port of a tool', async () => {
    await watcher.run('docker stop starrocks-grafana');
    const other = createServer((_request, response) => response.writeHead(404).end()).listen(
      3000,
      watcher.address,
    );
    await once(other, 'listening');
    const report = await cluster.run('deploy');
    other.close();
    expect([report.outcome, states(report)]).toEqual([
      'failed',
      ['answers', 'answers', expect.stringMatching(/^port 3000 is in use by /)],
    ]);
    // Docker would do that too, but waits longer after each failure.
    await watcher.run('docker restart starrocks-grafana');
  });

  it('moves them to another machine, and leaves only their data on the machine that left cluster.yaml', async () => {
    const [first] = cluster.hosts;
    if (first === undefined) throw new Error('there is a first host');
    declare({ hosts: [0, 1, 2, 3], monitoring: { host: first.address } });
    const report = await cluster.deploy();
    expect(services(report).slice(-6)).toEqual([...each('start', first), ...each('remove')]);
    expect([running(watcher), states(report)]).toEqual([[], ['answers', 'answers', 'answers']]);
    const { stdout } = await watcher.run(`ls ${watcher.deployDir}/data`);
    expect(stdout.split('\n')).toEqual(
      expect.arrayContaining(['grafana', 'grafana.retired', 'prometheus']),
    );
    expect((await cluster.deploy()).outcome).toBe('unchanged');
  });
});

epilogue(() => cluster);
