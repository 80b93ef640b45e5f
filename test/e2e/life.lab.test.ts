import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ask } from '../faults/ask.ts';
import { observed } from '../faults/lab-sample.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab, users } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import {
  becomes,
  codesOf,
  column,
  EDIT_LOG_PORT,
  laterOf,
  noticedBy,
  opens,
  outcomesOf,
  problemsOf,
  titlesOf,
} from './cluster.ts';
import type { ClusterOptions } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { countersOfBeRestart } from './expected-exchanges.ts';
import { identities } from './identities.ts';
import { killedAt } from './killed-runner.ts';
import { LabCluster } from './lab-cluster.ts';
import { NEWEST_RELEASE, storyRelease } from './played-releases.ts';
import { traced } from './trace.ts';

/** Each pull request runs this story, so it keeps the newest series in view. */
const version = storyRelease(NEWEST_RELEASE);

/** The second machine's BE has this conf until the leader is restarted. */
const changedBe: ClusterOptions = {
  host: (_host, index) =>
    index === 1 ? { be_conf: { load_process_max_memory_limit_percent: '20' } } : {},
};
const aliveOf = (count: number): string[] => Array.from({ length: count }, () => 'true');

describeInLab('a cluster on real machines', () => {
  let lab: Lab;
  let cluster: LabCluster;

  beforeAll(async () => {
    lab = await startLab({ hosts: 4, docker: true });
    await importStarRocks(lab, version);
    cluster = new LabCluster(lab, { version, watch: observed });
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  const three = () => cluster.hosts.slice(0, 3);

  it('is brought up from nothing: every node is registered and alive', async () => {
    cluster.declare({ hosts: three() });
    const { outcome, frontends, backends } = await cluster.deploy();
    expect(outcome).toBe('changed');
    expect([column(frontends, 'Join'), column(frontends, 'Alive')]).toEqual([
      aliveOf(3),
      aliveOf(3),
    ]);
    expect(column(backends, 'Alive')).toEqual(aliveOf(3));
    expect(frontends.find(row => row['Role'] === 'LEADER')?.['IP']).toBe(cluster.host(0).address);
    expect(new Set(column(frontends, 'ClusterId')).size).toBe(1);
  });

  it('is left alone by a second run, which costs one connection and one command per machine', async () => {
    const before = [await cluster.containers(), await cluster.files()];
    const report = await cluster.run('deploy');
    expect([report.outcome, report.steps]).toEqual(['unchanged', []]);
    expect(report.counters).toMatchObject({ connections: 3, exchanges: 3 });
    expect([await cluster.containers(), await cluster.files()]).toEqual(before);
  });

  it('is not changed by a dry run, which lists the steps for a changed BE and a fourth machine', async () => {
    const [founder, changed, , fourth] = cluster.hosts.map(host => host.address);
    const machines = async () => [
      await cluster.containers(),
      await cluster.files(),
      await identities(founder ?? ''),
    ];
    const before = await machines();
    cluster.declare(changedBe);
    const report = await cluster.run('deploy', { dryRun: true });
    expect([report.outcome, titlesOf(report)]).toEqual([
      'differs',
      [
        `prepare ${changed}`,
        `prepare ${fourth}`,
        `join starrocks-fe on ${fourth}`,
        `add starrocks-be on ${fourth}`,
        `restart starrocks-be on ${changed}`,
        ...three().map(host => `save the list of FEs on ${host.address}`),
      ],
    ]);
    expect((await cluster.run('plan')).plan_digest).toBe(report.plan_digest);
    expect(await machines()).toEqual(before);
  });

  it('restarts only the changed BE, and clients notice nothing', async () => {
    cluster.declare({ ...changedBe, hosts: three() });
    const before = await cluster.containers();
    const report = await cluster.deploy();
    expect(outcomesOf(report)).toEqual(['unchanged', 'applied', 'unchanged']);
    expect(report.counters).toMatchObject(countersOfBeRestart(3));
    expect(await cluster.touchedSince(before)).toEqual([`${cluster.host(1).address} starrocks-be`]);
    expect(noticedBy(report)).toEqual([{}, 0, 0]);
  });

  it('adds a fourth machine without restarting other nodes, although the run is killed while its FE joins', async () => {
    const fourth = cluster.host(3);
    const before = await cluster.containers();
    cluster.declare(changedBe);
    const isNew = (node: string) => node.startsWith(`${fourth.address} `);
    const { frontends, backends } = await cluster.observed(isNew, async () => {
      await killedAt(cluster.project, /join starrocks-fe on/, () => opens(fourth, EDIT_LOG_PORT));
      return cluster.deploy();
    });
    expect([column(frontends, 'Alive'), column(backends, 'Alive')]).toEqual([
      aliveOf(4),
      aliveOf(4),
    ]);
    expect((await cluster.touchedSince(before)).every(isNew)).toBe(true);
  });

  it('restarts its current leader last, even after a leader change and two killed runs', async () => {
    const founder = cluster.host(0);
    await founder.run('docker stop starrocks-fe');
    await cluster.elects(founder);
    await founder.run('docker start starrocks-fe');
    await cluster.settles();
    const leader = await cluster.leader();
    cluster.declare({ defaults: { fe_conf: { qe_max_connection: '4000' } } });
    const anyone = () => true;
    const report = await cluster.observed(anyone, async () => {
      await killedAt(cluster.project, /restart starrocks-be on/);
      await killedAt(cluster.project, /restart starrocks-fe on/);
      return cluster.deploy();
    });
    const restarts = titlesOf(report).filter(title => title.startsWith('restart starrocks-fe'));
    expect(restarts.at(-1)).toBe(`restart starrocks-fe on ${leader.address}`);
    // Without a leader, the other FEs still answer queries.
    expect(noticedBy(report)).toEqual([{}, 0, expect.any(Number)]);
  });

  it('completes queries that run on an FE while that FE restarts, also on the leader', async () => {
    const leader = await cluster.leader();
    cluster.declare({ defaults: { fe_conf: { qe_max_connection: '3000' } } });
    const answers: [string, unknown][] = [];
    const { report, trace } = await traced(
      await cluster.project.prepare('deploy'),
      async operation => {
        if (operation.kind !== 'activate') return;
        const rows = await cluster.sql(cluster.at(operation.host), 'SELECT sleep(2)').catch(String);
        answers.push([operation.host, rows]);
      },
    );
    expect([report.outcome, problemsOf(report)]).toEqual(['changed', []]);
    expect(trace.flatMap(({ deviations }) => deviations)).toEqual([]);
    expect(answers.map(([, rows]) => rows)).toEqual(cluster.hosts.map(() => [{ 'sleep(2)': '1' }]));
    expect(answers.at(-1)?.[0]).toBe(leader.address);
  });

  it('is changed through an SSH user with sudo, and only on the machine that differs', async () => {
    const be_conf = { load_process_max_memory_limit_percent: '25' };
    cluster.declare({
      defaults: { fe_conf: { qe_max_connection: '3000' }, ssh: { user: users.sudo, sudo: true } },
      host: (_host, index) => (index === 1 ? { be_conf } : {}),
    });
    expect(outcomesOf(await cluster.deploy())).toEqual([
      'unchanged',
      'applied',
      'unchanged',
      'unchanged',
    ]);
  });

  let declared = '';

  it('reports a machine that is still down after a total power loss, and stops no node meanwhile', async () => {
    const late = cluster.host(3);
    const others = cluster.hosts.filter(host => host !== late);
    await Promise.all(cluster.hosts.map(host => host.kill()));
    await Promise.all(others.map(host => host.boot()));
    const alive = async () => {
      const { frontends, backends } = await cluster.run('status');
      return [...frontends, ...backends].filter(row => row['Alive'] === 'true').length;
    };
    await becomes(alive, 2 * others.length);
    const before = await cluster.containers(others);
    declared = readFileSync(join(cluster.project.folder, 'cluster.yaml'), 'utf8');
    cluster.declare({ defaults: { be_conf: { load_process_max_memory_limit_percent: '30' } } });
    const report = await cluster.run('deploy');
    expect([report.outcome, codesOf(report)]).toEqual([
      'failed',
      [expect.stringMatching(/^E_(UNREACHABLE|SSH_TIMEOUT)$/)],
    ]);
    expect([...new Set(laterOf(report))]).toEqual(others.map(({ address }) => `E_GATE ${address}`));
    expect(report.problems[0]?.host).toBe(late.address);
    expect(report.hosts.at(-1)).toMatchObject({ address: late.address, outcome: 'failed' });
    expect(await cluster.containers(others)).toEqual(before);
  });

  it('recovers by itself when the last machine boots after a power loss, and needs no deploy step', async () => {
    await cluster.host(3).boot();
    cluster.project.compile(declared);
    await cluster.settles();
    expect((await cluster.run('plan')).steps).toEqual([]);
  });

  it('is rebooted machine by machine, and clients find an FE that answers all the time', async () => {
    const boots = async () => {
      const ids = await Promise.all(
        cluster.hosts.map(host => host.run('cat /proc/sys/kernel/random/boot_id')),
      );
      return ids.map(({ stdout }) => stdout);
    };
    const before = await boots();
    const report = await cluster.run('reboot', { reason: 'a new kernel', checkWrites: true });
    expect([problemsOf(report), report.interruption?.reads.count]).toEqual([[], 0]);
    expect(report.interruption?.rows).toEqual({ written: expect.any(Number), lost: 0 });
    expect((await boots()).filter(id => before.includes(id))).toEqual([]);
  });

  epilogue(() => cluster);

  it('has a test monitor that detects deliberate safety violations, such as a lost majority or deleted data', async () => {
    const nobody = () => false;
    const [, broken] = await observed(lab.hosts, nobody, async () => {
      const leader = await cluster.leader();
      const [first, second, third] = lab.hosts.filter(host => host !== leader);
      await ask(leader.address, `ALTER SYSTEM DROP FOLLOWER "${first?.address}:9010"`);
      await ask(leader.address, `ALTER SYSTEM DROP BACKEND "${first?.address}:9050" FORCE`);
      await cluster.run('status');
      await second?.run(
        'docker kill starrocks-fe starrocks-be; rm -r /opt/starrocks-ha/data/be/storage',
      );
      await third?.run('docker kill starrocks-fe starrocks-be');
      await first?.run(
        "sed -i 's/^clusterId=.*/clusterId=7/' /opt/starrocks-ha/data/fe/meta/image/VERSION",
      );
    });
    const kinds = [
      'a second cluster was founded',
      'the majority was lost',
      'replicas were away',
      'which was dropped',
      'was touched, and the change is not about it',
      'was deleted, with what it held',
      'was dropped with',
    ];
    expect(kinds.filter(kind => !broken.some(one => one.includes(kind)))).toEqual([]);
  });
});
