import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Operation } from '#deploy/planner/world/operation.ts';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { ask } from '../faults/ask.ts';
import { Sandbox, type SandboxHost } from '../sandbox/sandbox.ts';
import { withStarrocks } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { OLDEST_RELEASE, SECOND_OLDEST_RELEASE } from './played-releases.ts';
import { Project } from './project.ts';
import { traced } from './trace.ts';

let sandbox: Sandbox;
let project: Project;

beforeAll(async () => {
  sandbox = await Sandbox.start({
    hosts: 4,
    first: 61,
    env: { STANDIN_SPEED: '12', STANDIN_START_MS: '300', STANDIN_TABLETS: '60' },
  });
  project = new Project(sandbox.privateKey);
});

afterAll(async () => {
  await sandbox?.stop();
  project?.remove();
});

const host = (index: number): SandboxHost => sandbox.host(index);

function declare(
  names: readonly number[],
  perHost: (index: number) => string = () => '',
  policy = 'timeouts: { query: 60 }\n',
  starrocks: Parameters<typeof withStarrocks>[1] = { version: OLDEST_RELEASE },
): void {
  const yaml = sandbox.clusterYaml(
    policy,
    one => perHost(sandbox.hosts.indexOf(one)),
    names.map(host),
  );
  project.compile(withStarrocks(yaml, starrocks));
  project.commit('another cluster.yaml');
}

function kindOf(operation: Operation): string {
  if (operation.kind === 'writeRecord') return `writeRecord ${operation.name}`;
  return operation.kind === 'sql' ? operation.statement.kind : operation.kind;
}

/** Deploys, and checks that every operation did what the model says. @returns the kinds of the operations, in order */
async function deployed(input: Partial<RunInput> = {}): Promise<string[]> {
  const { report, trace } = await traced(await project.prepare(input.mode ?? 'deploy', input));
  const off = trace.filter(one => one.deviations.length > 0);
  expect(off.map(({ operation, deviations }) => [kindOf(operation), ...deviations])).toEqual([]);
  expect(report.problems).toEqual([]);
  return trace.map(one => kindOf(one.operation));
}

const LEAVES = ['writeRecord blacklisted', 'addToBlacklist', 'awaitLoads'];
const RETURNS = ['removeFromBlacklist', 'awaitLoads', 'writeRecord blacklisted'];

const addresses = (...indexes: readonly number[]): string[] =>
  indexes.map(index => host(index).address);

describe("each operation changes the machines and the node list as the planner's model predicts", {
  timeout: 300_000,
}, () => {
  it('in a bootstrap', async () => {
    declare([0, 1, 2]);
    const done = await deployed();
    expect([...new Set(done)].sort()).toEqual([
      'activate',
      'addBackend',
      'addFollower',
      'pull',
      'stage',
      'writeState',
    ]);
    expect(done.filter(kind => kind === 'activate').length).toBe(6);
  });

  it('in a change of the conf of a BE and of an FE', async () => {
    const conf = [
      '',
      ', be_conf: { load_process_max_memory_limit_percent: "20" }',
      ', fe_conf: { qe_max_connection: "4000" }',
    ];
    declare([0, 1, 2], index => conf[index] ?? '');
    expect(await deployed()).toEqual([
      'stage',
      'stage',
      ...LEAVES,
      'activate',
      ...RETURNS,
      'activate',
    ]);
  });

  it('when the connection is cut while a BE is restarted, and in the run after that', async () => {
    declare([0, 1, 2]);
    const { trace } = await traced(await project.prepare('deploy'), async operation => {
      if (operation.kind !== 'activate' || operation.service === 'starrocks-fe') return;
      await host(1).closeSsh();
      await host(1).openSsh();
    });
    expect(trace.flatMap(one => one.deviations)).toEqual([]);
    expect(trace.filter(one => !one.answered).map(one => one.operation)).toMatchObject([
      { kind: 'activate', host: host(1).address, service: 'starrocks-be' },
      // The run still holds two locks, so it takes the BE off the blacklist. The note on the machine needs the third.
      { kind: 'writeRecord', name: 'blacklisted', host: host(1).address, value: [] },
    ]);
    expect(await deployed()).toEqual(
      expect.arrayContaining(['activate', 'writeRecord blacklisted']),
    );
  });

  it('when the cluster grows by a machine', async () => {
    declare([0, 1, 2, 3]);
    expect(await deployed()).toEqual(
      expect.arrayContaining(['writeState', 'addFollower', 'addBackend']),
    );
  });

  it('when a BE is drained', async () => {
    declare([0, 1, 2, 3], index => (index === 3 ? ', be: none' : ''));
    expect(await deployed()).toEqual(
      expect.arrayContaining([
        'decommissionBackend',
        'stop',
        'removeContainer',
        'retire',
        'dropBackend',
      ]),
    );
  });

  it('when a follower becomes an observer', async () => {
    declare([0, 1, 2, 3], index => (index === 3 ? ', be: none, fe: observer' : ''));
    expect(await deployed()).toEqual(
      expect.arrayContaining(['stop', 'asideMetadata', 'dropFollower', 'activate', 'addObserver']),
    );
  });

  it('when a machine leaves', async () => {
    declare([0, 1, 2]);
    expect(await deployed()).toEqual(
      expect.arrayContaining(['stop', 'asideMetadata', 'removeContainer', 'dropObserver']),
    );
    expect(host(3).engine.containers).toEqual([]);
  });

  it('in a cold start', async () => {
    for (const one of sandbox.hosts)
      for (const container of one.engine.containers) await container.stop();
    expect(await deployed()).toEqual(Array.from({ length: 6 }, () => 'activate'));
    const { frontends } = await project.run('status');
    expect(frontends.map(row => row['IP']).sort()).toEqual(addresses(0, 1, 2));
  });

  it('when only files differ', async () => {
    declare([0, 1, 2], () => '', 'kafka_host: 10.9.9.1\n');
    expect(new Set(await deployed())).toEqual(new Set(['stage', 'refresh']));
  });

  it('when labels are set, and when they leave cluster.yaml', async () => {
    const all = (index: number) => `, labels: { location: "rack:r${index}" }`;
    const steps = [];
    for (const labels of [all, (index: number) => (index === 0 ? all(0) : ''), all]) {
      declare([0, 1, 2], labels, 'kafka_host: 10.9.9.1\n');
      steps.push(await deployed());
    }
    const set = (count: number) => Array.from({ length: count }, () => 'setLocation');
    expect(steps).toEqual([set(3), set(2), set(2)]);
  });

  it('when a drain that somebody began is cancelled', async () => {
    const node = `${host(2).address}:9050`;
    const wantReplicas = (count: number) =>
      ask(host(0).address, `ALTER TABLE shop.orders SET ("replication_num" = "${count}")`);
    await wantReplicas(2);
    expect(
      await ask(host(0).address, `ALTER SYSTEM DECOMMISSION BACKEND "${node}"`),
    ).not.toBeNull();
    expect(await deployed()).toContain('cancelDecommission');
    await wantReplicas(3);
  });

  it('when somebody restarts a service without changing it', async () => {
    const input = {
      mode: 'restart',
      hosts: [host(1).address],
      service: 'starrocks-be',
      reason: 'a test',
    } as const;
    expect(await deployed(input)).toEqual([...LEAVES, 'restart', ...RETURNS]);
  });

  it('when an FE has lost its metadata and joins again', async () => {
    // Until others have elected another leader, nobody would see their rows.
    const { frontends } = await project.run('status');
    const leader = frontends.find(row => row['Role'] === 'LEADER')?.['IP'];
    const lost = host(host(1).address === leader ? 2 : 1);
    await lost.engine.containers.find(one => one.service.name === 'starrocks-fe')?.stop();
    rmSync(join(lost.deployDir, 'data/fe/meta'), { recursive: true });
    mkdirSync(join(lost.deployDir, 'data/fe/meta'));
    expect(await deployed()).toEqual(
      expect.arrayContaining(['writeState', 'activate', 'addFollower']),
    );
  });

  const labelled = (index: number) => `, labels: { location: "rack:r${index}" }`;
  const kafka = 'kafka_host: 10.9.9.1\n';

  it('when the StarRocks version changes', async () => {
    declare([0, 1, 2], labelled, kafka, { version: SECOND_OLDEST_RELEASE });
    const kinds = [
      'stage',
      'pull',
      'writeRecord switches',
      'setSwitches',
      'createImage',
      'copyMetadata',
      'activate',
    ];
    expect(new Set(await deployed())).toEqual(new Set([...kinds, ...LEAVES, ...RETURNS]));
  });

  it('when root gets its password', async () => {
    declare([0, 1, 2], labelled, kafka, { version: SECOND_OLDEST_RELEASE, password: true });
    expect(await deployed({ starrocksPassword: 'of-a-test' })).toContain('setRootPassword');
  });
});

epilogue(() => {
  project.env = { STARROCKS_PASSWORD: 'of-a-test' };
  return { hosts: sandbox.hosts, project };
});
