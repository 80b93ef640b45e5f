import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { readRunHistory } from '#deploy/run/records/audit-records.ts';
import type { SandboxHost } from '../sandbox/sandbox.ts';
import { becomes, column, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

/** One cluster that shrinks and changes its roles. Each test continues from the one before. */
const cluster = await clusterInSandbox({ hosts: 5, env: { STANDIN_TABLETS: '120' } });

const host = (index: number): SandboxHost => cluster.host(index);

const members = (report: RunReport): Record<string, string> =>
  Object.fromEntries(report.frontends.map(row => [row['IP'] ?? '', row['Role'] ?? '']));
const at = (index: number, path = ''): string => join(host(index).deployDir, path);

/** @param last further keys of the fourth machine */
const declare = (names: readonly number[], last = {}, drain = 60): void =>
  cluster.declare({
    hosts: names.map(host),
    host: one => (one === host(3) ? last : {}),
    more: { timeouts: { drain } },
  });
const setTablets = (most: number) =>
  cluster.sql(
    host(0),
    `ADMIN SET FRONTEND CONFIG ("tablet_sched_max_scheduling_tablets" = "${most}")`,
  );

describe('a cluster of five machines', () => {
  it('removes two machines in an order that keeps quorum and replicas, and marks their data as retired', async () => {
    declare([0, 1, 2, 3, 4]);
    await cluster.deploy();
    declare([0, 1, 2]);
    const report = await cluster.deploy();
    const remembers = titlesOf(report).filter(title => title.startsWith('save the list of FEs'));
    expect(remembers.sort()).toEqual(
      [0, 1, 2].map(index => `save the list of FEs on ${host(index).address}`),
    );
    const others = titlesOf(report).filter(title => !title.startsWith('save the list of FEs'));
    // Two BEs drain at the same time, and the one that is empty first is removed first.
    const inOrder = [...others.slice(0, 4), ...others.slice(4).sort()];
    expect(inOrder).toEqual([
      `stop starrocks-fe on ${host(3).address}`,
      `remove starrocks-fe on ${host(3).address}`,
      `stop starrocks-fe on ${host(4).address}`,
      `remove starrocks-fe on ${host(4).address}`,
      `drain starrocks-be on ${host(3).address}`,
      `drain starrocks-be on ${host(4).address}`,
      `remove starrocks-be on ${host(3).address}`,
      `remove starrocks-be on ${host(4).address}`,
    ]);
    expect([report.outcome, report.findings]).toEqual(['changed', []]);
    expect(Object.keys(members(report)).sort()).toEqual(
      [0, 1, 2].map(index => host(index).address),
    );
    expect(report.backends.map(row => row['IP']).sort()).toEqual(
      [0, 1, 2].map(index => host(index).address),
    );
    expect(report.hosts.slice(3).map(one => one.outcome)).toEqual(['applied', 'applied']);
    for (const index of [3, 4]) {
      expect(host(index).engine.containers).toEqual([]);
      expect(
        readdirSync(at(index, 'data/fe')).filter(name => name.startsWith('meta.aside-')),
      ).toHaveLength(1);
      expect(JSON.parse(readFileSync(at(index, 'data/be/storage.retired'), 'utf8'))).toMatchObject({
        cluster: 'lab',
      });
      expect(readdirSync(at(index, 'data/be/storage'))).toContain('cluster_id');
    }
  });

  it('is unchanged by the deploy after a removal, which no longer connects to the removed machines', async () => {
    const report = await cluster.deploy();
    expect([report.outcome, report.counters]).toMatchObject(['unchanged', { connections: 3 }]);
  });

  it('adds a removed machine again like a new one', async () => {
    declare([0, 1, 2, 3]);
    const report = await cluster.deploy();
    expect(titlesOf(report).slice(0, 2)).toEqual([
      `join starrocks-fe on ${host(3).address}`,
      `add starrocks-be on ${host(3).address}`,
    ]);
    expect(titlesOf(report).slice(2).sort()).toEqual(
      [0, 1, 2].map(index => `save the list of FEs on ${host(index).address}`),
    );
    expect(report.outcome).toBe('changed');
  });

  it('reports a drain that outlasts the run in deploy and drift, and cancels it when the BE is declared again', async () => {
    const before = await cluster.containers();
    declare([0, 1, 2, 3], { be: 'none' }, 1);
    // Nothing moves while the other BEs accept no tablets.
    await setTablets(0);
    const draining = await cluster.deploy();
    expect([draining.outcome, draining.findings]).toMatchObject([
      'draining',
      [
        { kind: 'draining', severity: 'warning', node: `${host(3).address}:9050` },
        { kind: 'set-by-hand' },
      ],
    ]);
    expect((await cluster.run('drift')).outcome).toBe('draining');
    declare([0, 1, 2, 3]);
    const back = await cluster.deploy();
    expect(titlesOf(back)).toContain(`cancel the drain of starrocks-be on ${host(3).address}`);
    expect(back.outcome).toBe('changed');
    // Its FE was to get the memory of the BE only after the drain.
    expect(await cluster.touchedSince(before)).toEqual([]);
    await setTablets(10_000);
  });

  it('removes the BE of a machine that keeps its FE, even if the drain takes several runs', async () => {
    declare([0, 1, 2, 3], { be: 'none' }, 1);
    const outcomes = [(await cluster.deploy()).outcome];
    while (outcomes.at(-1) === 'draining' && outcomes.length < 60)
      outcomes.push((await cluster.deploy()).outcome);
    expect(outcomes.at(-1)).toBe('changed');
    expect(host(3).engine.containers.map(one => one.service.name)).toEqual(['starrocks-fe']);
  });

  it('turns a follower into an observer and back into a follower', async () => {
    declare([0, 1, 2, 3], { be: 'none', fe: 'observer' });
    const observing = await cluster.deploy();
    expect(titlesOf(observing).filter(title => title.includes('starrocks-fe'))).toEqual([
      `stop starrocks-fe on ${host(3).address}`,
      `take starrocks-fe on ${host(3).address} out, to change its role`,
      `join starrocks-fe on ${host(3).address}`,
    ]);
    expect(members(observing)[host(3).address]).toBe('OBSERVER');
    declare([0, 1, 2, 3], { be: 'none' });
    expect(members(await cluster.deploy())[host(3).address]).toBe('FOLLOWER');
  });

  it('elects a new leader when the leader that bootstrapped the cluster is removed', async () => {
    declare([1, 2, 3]);
    const report = await cluster.deploy();
    expect(Object.keys(members(report)).sort()).toEqual(
      [1, 2, 3].map(index => host(index).address),
    );
    expect(Object.values(members(report)).filter(role => role === 'LEADER')).toHaveLength(1);
    expect(host(0).engine.containers).toEqual([]);
    expect((await cluster.deploy()).outcome).toBe('unchanged');
  });

  it('drops the nodes of a dead machine by SQL alone, once the leader sees them as dead', async () => {
    declare([1, 2, 3, 4]);
    await cluster.deploy();
    const history = async () =>
      (await readRunHistory(await cluster.project.prepare('status'))).runs;
    const before = (await history()).length;
    await host(4).kill();
    declare([1, 2, 3]);
    await expect
      .poll(async () => (await cluster.run('deploy')).outcome, { timeout: 120_000, interval: 1000 })
      .toBe('changed');
    const report = await cluster.deploy();
    expect([report.outcome, Object.keys(members(report)).length, report.backends.length]).toEqual([
      'unchanged',
      3,
      3,
    ]);
    // A run does what it may at that moment, and leaves the rest for the next one.
    const runs = (await history()).toReversed().slice(before);
    const gone = host(4).address;
    const [one, two, three] = [1, 2, 3].map(index => host(index).address);
    expect([...new Set(runs.flatMap(run => run.steps.map(step => step.title)))].sort()).toEqual([
      `drain starrocks-be on ${gone}`,
      `remove starrocks-be on ${gone}`,
      `remove starrocks-fe on ${gone}`,
      ...[one, two, three].map(address => `save the list of FEs on ${address}`),
    ]);
    expect(runs.at(-1)?.hosts).toEqual([one, two, three]);
    expect([runs[0]?.before.frontends.length, runs.at(-1)?.after.frontends.length]).toEqual([4, 3]);
  });

  it('notices when a removed dead machine boots again, and removes the containers there', async () => {
    await host(4).boot();
    expect(host(4).engine.containers.map(({ status }) => status)).toEqual(['running', 'running']);
    const { address } = host(4);
    const told = expect.stringMatching(
      `^${address} has left the cluster, but .+docker rm -f starrocks-fe`,
    );
    for (const mode of ['status', 'drift'] as const) {
      const { outcome, dangers, machines } = await cluster.run(mode);
      expect([mode, outcome, dangers]).toEqual([mode, 'differs', expect.arrayContaining([told])]);
      // Only `status` lists the machines.
      expect(machines !== undefined).toBe(mode === 'status');
      expect((machines ?? []).map(one => one.address)).not.toContain(address);
    }
    const report = await cluster.deploy();
    expect(titlesOf(report).sort()).toEqual([
      `remove starrocks-be on ${address}`,
      `remove starrocks-fe on ${address}`,
    ]);
    expect(host(4).engine.containers).toEqual([]);
    expect((await cluster.run('status')).dangers).not.toContainEqual(told);
  });

  it('removes a dead machine that was in maintenance', async () => {
    const declareLast = (keys: object): void =>
      cluster.declare({
        hosts: [1, 2, 3, 4].map(host),
        host: one => (one === host(4) ? { ...keys } : {}),
      });
    declareLast({});
    await cluster.deploy();
    await host(4).kill();
    const deadRows = async () => {
      const { frontends, backends } = await cluster.run('status');
      return [...frontends, ...backends].filter(row => row['Alive'] === 'false').length;
    };
    await becomes(deadRows, 2);
    declareLast({ maintenance: true });
    await cluster.deploy();
    expect(await deadRows()).toBe(2);

    declare([1, 2, 3]);
    const { outcome, frontends, backends } = await cluster.deploy();
    const staying = [1, 2, 3].map(index => host(index).address);
    expect([outcome, column(frontends, 'IP').sort(), column(backends, 'IP').sort()]).toEqual([
      'changed',
      staying,
      staying,
    ]);
  });

  it('keeps the history of removed machines on the machines that stay', async () => {
    const { runs } = await readRunHistory(await cluster.project.prepare('status'));
    const left = runs.filter(({ steps }) =>
      steps.some(step => step.title === `stop starrocks-fe on ${host(0).address}`),
    );
    expect(left.map(run => run.hosts)).toEqual([expect.arrayContaining([host(1).address])]);
  });
});

describe('a BE with three disks', () => {
  const disks = [1, 2, 3];
  const disk = (one: number): string => join(host(0).folder, `disk${one}`);
  const declareDisks = (more = {}): void =>
    cluster.declare({
      hosts: [0, 1, 2].map(host),
      host: one =>
        one === host(0) ? { be: { storage: disks.map(at => ({ path: disk(at) })) }, ...more } : {},
    });

  /** As after broken disks: the machine starts again, with empty ones in their places. */
  async function lose(...lost: readonly number[]): Promise<void> {
    const { engine, deployDir } = host(0);
    await engine.docker(['stop', 'starrocks-be'], deployDir);
    for (const one of lost) {
      rmSync(disk(one), { recursive: true });
      mkdirSync(disk(one));
    }
    await engine.docker(['start', 'starrocks-be'], deployDir);
  }

  const tablets = async (): Promise<(string | undefined)[]> =>
    (await cluster.run('status')).backends.map(row => row['TabletNum']);
  const whole = ['120', '120', '120'];

  it('is started by a deploy after losing one disk, and gets its tablets from the other BEs', async () => {
    for (const one of disks) mkdirSync(disk(one));
    declareDisks();
    await cluster.deploy();
    await expect.poll(tablets, { timeout: 60_000 }).toEqual(whole);
    await lose(2);
    expect(titlesOf(await cluster.deploy())).toEqual([
      `give up the lost data of starrocks-be on ${host(0).address}`,
      `start starrocks-be on ${host(0).address}`,
      `close the data folders on ${host(0).address} to other accounts`,
    ]);
    await expect.poll(tablets, { timeout: 60_000 }).toEqual(whole);
    // From now on, the start script watches over the new disk too.
    await expect
      .poll(() => readFileSync(at(0, 'state/be/member'), 'utf8').trim().split('\n'))
      .toHaveLength(4);
  });

  it('is an error in status, drift and diagnose if a disk is emptied while it runs, and a deploy stops it first', async () => {
    rmSync(disk(3), { recursive: true });
    mkdirSync(disk(3));
    const node = `${host(0).address}/starrocks-be`;
    const findings = [{ kind: 'data-lost', severity: 'error', node }];
    expect(await cluster.run('status')).toMatchObject({ outcome: 'failed', findings });
    expect(await cluster.run('drift')).toMatchObject({ outcome: 'differs', findings });
    expect((await cluster.run('diagnose')).diagnoses[0]).toMatchObject({
      node,
      code: 'D_DATA_LOST',
    });
    expect(titlesOf(await cluster.deploy())).toEqual([
      `stop starrocks-be on ${host(0).address}`,
      `give up the lost data of starrocks-be on ${host(0).address}`,
      `start starrocks-be on ${host(0).address}`,
      `close the data folders on ${host(0).address} to other accounts`,
    ]);
    await expect.poll(tablets, { timeout: 60_000 }).toEqual(whole);
    await expect
      .poll(() => readFileSync(at(0, 'state/be/member'), 'utf8').trim().split('\n'))
      .toHaveLength(4);
  });

  it('starts after losing all disks only if cluster.yaml says that the data is lost', async () => {
    await lose(...disks);
    expect((await cluster.run('deploy')).problems.map(({ code }) => code)).toEqual([
      'E_STORAGE_LOST',
    ]);
    declareDisks({ disks_lost: true });
    expect((await cluster.deploy()).outcome).toBe('changed');
    await expect.poll(tablets, { timeout: 60_000 }).toEqual(whole);
    expect((await cluster.run('status')).findings).toMatchObject([
      { kind: 'disks-lost-set', severity: 'warning' },
    ]);
  });
});

epilogue(() => cluster);
