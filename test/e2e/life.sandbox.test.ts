import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { Sandbox, type SandboxHost } from '../sandbox/sandbox.ts';
import {
  becomes,
  Cluster,
  codesOf,
  column,
  laterOf,
  outcomesOf,
  problemsOf,
  titlesOf,
} from './cluster.ts';
import type { Named } from './cluster-yaml.ts';
import { Exchanges } from './exchanges.ts';
import { EXCHANGES_OF_BYSTANDER, exchangesOfRestart } from './expected-exchanges.ts';
import { killedAt } from './killed-runner.ts';

/** One cluster through its life. Each test continues from the one before. */
let sandbox: Sandbox;
let cluster: Cluster<SandboxHost>;
const exchanges = new Exchanges();

beforeAll(async () => {
  sandbox = await Sandbox.start({
    hosts: 4,
    first: 101,
    tap: address => exchanges.tap(address),
  });
  cluster = new Cluster(sandbox);
});

afterAll(async () => {
  await sandbox?.stop();
  cluster?.remove();
});

const host = (index: number): SandboxHost => cluster.host(index);

/** The exchanges of a changed machine: at most six for each service, and two more for a BE's note about the blacklist. */
function changing(...services: string[]): string[] {
  const all = exchangesOfRestart(...services);
  expect(
    all.filter(asked => !asked.startsWith('writeRecord blacklisted')).length / services.length,
  ).toBeLessThanOrEqual(6);
  return all;
}

const slowLog = (ms: number) => ({ defaults: { fe_conf: { qe_max_connection: String(ms) } } });
/** The conf that the cluster has once it went on, and another memory limit for the BEs of these machines. */
const limited = (...indexes: readonly number[]) => ({
  ...slowLog(4000),
  host: (_host: Named, index: number) =>
    indexes.includes(index) ? { be_conf: { load_process_max_memory_limit_percent: '25' } } : {},
});

const kafka = { more: { kafka_host: '10.9.9.9' } };

describe('a cluster of several machines', () => {
  it('needs few SSH round trips: at most twelve for a new machine, and eight for a changed BE', async () => {
    const hosts = cluster.hosts.slice(0, 3);
    cluster.declare({ hosts });
    await cluster.deploy();
    cluster.declare({ hosts, host: limited(1).host });
    await cluster.deploy();
    const asked = exchanges.at(host(1).address, 0);
    // Both start at the same time, so the second request may travel with the first.
    const activations = asked
      .flatMap(one => one.split(' + '))
      .filter(one => one.startsWith('activate'));
    expect(activations.sort()).toEqual(['activate starrocks-be', 'activate starrocks-fe']);
    expect(asked.length).toBeLessThanOrEqual(2 * 6);
    expect([0, 1, 2].map(index => exchanges.at(host(index).address))).toEqual([
      EXCHANGES_OF_BYSTANDER,
      changing('starrocks-be'),
      EXCHANGES_OF_BYSTANDER,
    ]);
  });

  it('needs at most six SSH round trips per FE to restart every FE of four machines', async () => {
    cluster.declare({ host: limited(1).host });
    await cluster.deploy();
    cluster.declare(slowLog(4000));
    await cluster.deploy();
    const frontend = changing('starrocks-fe');
    const both = changing('starrocks-be', 'starrocks-fe');
    const asked = cluster.hosts.map(({ address }) => exchanges.at(address));
    expect(asked).toEqual([frontend, both, frontend, frontend]);
  });

  it('gets no connection to a machine in maintenance, and postpones FE restarts that would lose the majority', async () => {
    const declare = (ms: number) =>
      cluster.declare({
        ...slowLog(ms),
        host: (_host, index) => (index === 3 ? { maintenance: true } : {}),
      });
    const [before, connections] = [await cluster.containers(), host(3).connections];
    declare(4000);
    const resting = await cluster.deploy();
    expect([resting.outcome, outcomesOf(resting).at(-1)]).toEqual(['unchanged', 'maintenance']);
    declare(5000);
    const report = await cluster.run('deploy');
    expect([report.outcome, problemsOf(report), laterOf(report).sort()]).toEqual([
      'differs',
      [],
      [0, 1, 2].map(index => `E_GATE ${host(index).address}`),
    ]);
    expect(report.waiting?.[0]?.message).toMatch(
      /^starrocks-fe on (\S+) cannot be restarted now: without \1, 2 of 4 followers remain, but a quorum needs 3 \(not healthy: 127\.0\.0\.104\)\.$/,
    );
    expect(await cluster.containers()).toEqual(before);
    expect(host(3).connections).toBe(connections);
  });

  it('is not touched while a changed machine cannot reach the others', async () => {
    cluster.declare(limited(0, 2));
    const bash = join(host(2).folder, 'bin/bash');
    writeFileSync(
      bash,
      '#!/bin/sh\ncase $* in */dev/tcp/*) echo done ;; *) exec /bin/bash "$@" ;; esac\n',
      {
        mode: 0o755,
      },
    );
    const before = await cluster.containers();
    const report = await cluster.run('deploy', { hosts: [host(2).address] });
    rmSync(bash);
    expect([report.outcome, report.problems.map(({ code, host }) => [code, host])]).toEqual([
      'refused',
      [['E_BLOCKED', host(2).address]],
    ]);
    expect(report.problems[0]?.message).toMatch(
      /^127\.0\.0\.103 cannot reach .*127\.0\.0\.104:9030 \(query_port\), .* more: .*9030.* on 127\.0\.0\.101, /,
    );
    expect(await cluster.containers()).toEqual(before);
  });

  it('is changed only on the machine that --hosts names, although another machine differs too', async () => {
    const conf = (index: number) =>
      readFileSync(join(host(index).deployDir, 'conf/be/be.conf'), 'utf8');
    const [before, confBefore] = [await cluster.containers(), conf(0)];
    const report = await cluster.run('deploy', { hosts: [host(2).address] });
    expect([
      problemsOf(report),
      titlesOf(report).filter(title => !title.startsWith('prepare')),
    ]).toEqual([[], [`restart starrocks-be on ${host(2).address}`]]);
    expect(await cluster.touchedSince(before)).toEqual([`${host(2).address} starrocks-be`]);
    expect([conf(0), conf(2)]).toEqual([
      confBefore,
      expect.stringContaining('load_process_max_memory_limit_percent = 25'),
    ]);
  });

  it('gets all its files from the next run after a run was killed while updating them, and no node restarts', async () => {
    const before = await cluster.containers();
    cluster.declare({ ...limited(2), ...kafka });
    await killedAt(cluster.project, /refresh files on/);
    await cluster.deploy();
    expect((await cluster.run('plan')).steps).toEqual([]);
    const told = cluster.hosts.map(one => readFileSync(join(one.deployDir, 'app.env'), 'utf8'));
    expect(told.map(text => /^KAFKA_HOST=(.*)$/m.exec(text)?.[1])).toEqual(
      cluster.hosts.map(() => '10.9.9.9'),
    );
    expect(await cluster.containers()).toEqual(before);
  });

  it('re-registers a BE whose storage is gone under a new id, once its tablets are cloned to other BEs', async () => {
    const lost = host(3);
    const rowOf = (report: RunReport) => report.backends.find(row => row['IP'] === lost.address);
    const storage = join(lost.deployDir, 'data/be/storage');
    const [before, ids] = [
      await cluster.containers(),
      column((await cluster.run('status')).backends, 'BackendId'),
    ];
    await lost.run(`docker stop starrocks-be && rm -r ${storage} && mkdir ${storage}`);
    const seen = async () => {
      const row = rowOf(await cluster.run('status'));
      return [row?.['Alive'], row?.['TabletNum']];
    };
    // The others have cloned its tablets.
    await becomes(seen, ['false', '0']);
    const report = await cluster.deploy();
    expect(titlesOf(report)).toEqual([
      `remove starrocks-be on ${lost.address}`,
      `add starrocks-be on ${lost.address}`,
      `close the data folders on ${lost.address} to other accounts`,
    ]);
    expect(rowOf(report)?.['Alive']).toBe('true');
    const newIds = column(report.backends, 'BackendId').filter(id => !ids.includes(id));
    expect(newIds).toEqual([rowOf(report)?.['BackendId']]);
    expect(await cluster.touchedSince(before)).toEqual([`${lost.address} starrocks-be`]);
  });

  it('waits for an FE that has stopped answering, and finds nothing to do once it answers again', async () => {
    const leader = await cluster.leader();
    const other = sandbox.hosts.find(one => one !== leader);
    const fe = other?.engine.containers.find(one => one.service.name === 'starrocks-fe');
    const signal = (name: NodeJS.Signals) => process.kill(-(fe?.pid ?? Number.NaN), name);
    const awaited = `waiting until the leader shows ${other?.address}/starrocks-fe alive`;
    const told = new Set<string | null>();
    signal('SIGSTOP');
    const report = await cluster.project.run(
      'deploy',
      { timeoutOverrides: 'query=3' },
      ({ activity }) => {
        if (activity === awaited && !told.has(activity)) signal('SIGCONT');
        told.add(activity);
      },
    );
    expect([problemsOf(report), report.findings, titlesOf(report), report.outcome]).toEqual([
      [],
      [],
      [],
      'unchanged',
    ]);
    expect(told).toContain(awaited);
  });

  it('fails the plan for a machine that shows a different SSH host key', async () => {
    const [changed, other] = [host(1), host(2)];
    const { host_key } = other.entry.ssh;
    cluster.declare({ host: one => (one === changed ? { ssh: { host_key } } : {}) });
    const report = await cluster.run('plan');
    expect(report.problems.find(problem => problem.host === changed.address)?.code).toBe(
      'E_HOST_KEY_CHANGED',
    );
  });

  it('refuses a change of the edit_log_port of its FEs', async () => {
    const before = await cluster.containers();
    cluster.declare({ defaults: { ports: { edit_log_port: 9011 } } });
    const report = await cluster.run('deploy');
    expect(report.outcome).toBe('refused');
    expect(codesOf(report).filter(code => code === 'E_FE_PORT_MOVED')).toHaveLength(1);
    expect(await cluster.containers()).toEqual(before);
  });

  it('adds a BE-only machine while the bootstrap machine is down: the BE registers through the other FEs', async () => {
    await host(0).kill();
    await cluster.elects(host(0));
    const added = await sandbox.addHost();
    const { defaults, host: conf } = limited(2);
    cluster.declare({
      // A port stays in generated/ until cluster.yaml declares another one.
      defaults: { ...defaults, ports: { edit_log_port: 9010 } },
      host: (one, index) => (one === added ? { fe: 'none' } : conf(one, index)),
      ...kafka,
    });
    const report = await cluster.run('deploy');
    expect(report.problems).toMatchObject([{ code: 'E_UNREACHABLE', host: host(0).address }]);
    expect(outcomesOf(report)).toEqual([
      'failed',
      'unchanged',
      'unchanged',
      'unchanged',
      'applied',
    ]);
    expect(report.backends.find(row => row['IP'] === added.address)?.['Alive']).toBe('true');
  });
});
