import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { serviceStoppedBy } from '#deploy/planner/world/operation.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { ask } from '../faults/ask.ts';
import { observed } from '../faults/lab-sample.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import {
  cutOff,
  delayPackets,
  freeze,
  losePackets,
  type Relief,
  replace,
  setAhead,
} from '../lab/hardship.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { program } from '../program.ts';
import { codesOf, titlesOf } from './cluster.ts';
import type { Named } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

/** Returns the FEs that failed a client, without those in trouble, and the gaps in which no FE answered. */
const noticedBesides = (hosts: readonly LabHost[], { interruption }: RunReport): string[] => [
  ...Object.keys(interruption?.failed ?? {}).filter(
    fe => !hosts.some(({ address }) => address === fe),
  ),
  ...Array.from({ length: interruption?.reads.count ?? 1 }, () => 'no FE answered'),
];

/** Each deploy restarts the BE of one machine and then the FE of another. Trouble begins with the first restart. */
describeInLab('a rolling deploy under faults', () => {
  let lab: Lab;
  let cluster: LabCluster;

  beforeAll(async () => {
    lab = await startLab({ hosts: 3, docker: true });
    await importStarRocks(lab, version);
    cluster = new LabCluster(lab, { version, watch: observed });
    cluster.declare();
    await cluster.deploy();
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  /** Returns the leader and the two others. */
  const roles = async (): Promise<readonly [LabHost, LabHost, LabHost]> => {
    const leader = await cluster.leader();
    const [first, second] = cluster.hosts.filter(host => host !== leader);
    if (first === undefined || second === undefined)
      throw new Error('the cluster needs three machines');
    return [leader, first, second];
  };

  const entries = new Map<Named, Record<string, unknown>>();
  const declare = (host: Named, entry: object) => {
    entries.set(host, { ...entries.get(host), ...entry });
    cluster.declare({ host: one => entries.get(one) ?? {} });
  };
  let changes = 0;
  const changeBe = (host: LabHost, more: object = {}) => {
    changes += 1;
    declare(host, {
      be_conf: { load_process_max_memory_limit_percent: String(20 + changes) },
      ...more,
    });
  };
  const changeFe = (host: LabHost) =>
    declare(host, { fe_conf: { qe_max_connection: String(4000 + changes) } });

  interface Trouble {
    readonly begin: () => Promise<Relief>;
    /** The trouble ends when the run waits for this FE. */
    readonly until: LabHost;
    /** Machines whose nodes may restart. */
    readonly touches: readonly LabHost[];
  }

  /**
   * Deploys. Before the first node stops, `begin` must have ended: on a busy machine, that node could be back before a
   * trouble that began beside its restart.
   */
  const deployAfter = async (
    begin: () => Promise<unknown>,
    onProgress?: ProgressCallback,
  ): Promise<RunReport> => {
    let begun: Promise<unknown> | undefined;
    const real = ClusterMachines.prototype.run;
    const spy = vi.spyOn(ClusterMachines.prototype, 'run').mockImplementation(async function (
      this: ClusterMachines,
      operation,
      then,
    ) {
      if (serviceStoppedBy(operation) !== null) begun ??= begin();
      await begun;
      return real.call(this, operation, then);
    });
    return cluster.project.run('deploy', {}, onProgress).finally(() => spy.mockRestore());
  };

  /** Returns the report, and the restarts that began during the trouble. */
  const deployIn = async ({
    begin,
    until,
    touches,
  }: Trouble): Promise<readonly [RunReport, readonly string[]]> => {
    let relief: Relief | undefined;
    let relieved: Promise<unknown> | undefined;
    const relieve = () => {
      relieved ??= relief?.();
      return relieved;
    };
    const during: string[] = [];
    const follow: ProgressCallback = ({ activity }) => {
      if (activity?.startsWith('restart ') && relieved === undefined) during.push(activity);
      if (activity?.startsWith('waiting ') && activity.includes(`${until.address}/starrocks-fe`))
        void relieve();
    };
    const start = async () => {
      relief = await begin();
    };
    const report = await cluster
      .observed(
        node => touches.some(host => node.startsWith(`${host.address} `)),
        () => deployAfter(start, follow),
      )
      .finally(relieve);
    return [report, during];
  };

  it('restarts no FE while the leader is cut off from the other FEs, although the runner reaches all', async () => {
    const [leader, first, second] = await roles();
    changeBe(first);
    changeFe(second);
    const [report, during] = await deployIn({
      begin: () => cutOff(leader, [first, second]),
      until: leader,
      touches: cluster.hosts,
    });
    expect([report.outcome, codesOf(report)]).toEqual(['changed', []]);
    expect(during).toEqual([`restart starrocks-be on ${first.address}`]);
    expect(titlesOf(report)).toContain(`restart starrocks-fe on ${second.address}`);
    // If the restarted FE had come to lead, its successor answers nothing while it takes over (seen: for 5 s).
    expect(noticedBesides([leader, await cluster.leader()], report)).toEqual([]);
  });

  it('restarts no FE while another one hangs', async () => {
    const [, first, second] = await roles();
    changeBe(first);
    changeFe(second);
    const [report, during] = await deployIn({
      begin: () => freeze(first, 'starrocks-fe'),
      until: first,
      touches: [first, second],
    });
    expect([report.outcome, codesOf(report)]).toEqual(['changed', []]);
    expect(during).toEqual([`restart starrocks-be on ${first.address}`]);
    expect(noticedBesides([first], report)).toEqual([]);
  });

  it("restarts no FE after a machine's clock has jumped by a minute, until the clock is correct again", async () => {
    const [, first, second] = await roles();
    changeBe(first);
    changeFe(second);
    let relieve: Relief | undefined;
    const report = await deployAfter(async () => {
      relieve = await setAhead(first, 60);
    });
    await relieve?.();
    expect([report.outcome, codesOf(report)]).toEqual(['failed', ['E_CLOCK']]);
    const restarts = titlesOf(await cluster.deploy()).filter(title => title.startsWith('restart '));
    expect(restarts).toEqual([`restart starrocks-fe on ${second.address}`]);
  });

  it('succeeds with a BE limited to 0.1 CPU while the network delays and drops packets', async () => {
    const [, first, second] = await roles();
    const late = cluster.hosts.map(host => delayPackets(host, { least: 10, most: 50 }));
    const relieves = await Promise.all([...late, ...[first, second].map(losePackets)]);
    changeBe(first, { resources: { be_cpus: 0.1 } });
    changeFe(second);
    const report = await cluster
      .deploy()
      .finally(() => Promise.all(relieves.map(relieve => relieve())));
    expect([report.outcome, codesOf(report)]).toEqual(['changed', []]);
    expect(noticedBesides([first, second], report)).toEqual([]);
  });

  it('replaces a dead machine, and restarts no other BE until the new one has all its tablets', async () => {
    const [leader, dead, other] = await roles();
    const known = join(cluster.project.folder, 'known_hosts');
    await writeFile(known, lab.knownHosts);
    const client = await cluster.client();
    await replace(dead);
    for (const host of cluster.hosts) declare(host, { ssh: { host_key: undefined } });
    changeBe(other);
    expect(codesOf(await cluster.run('deploy'))).toContain('E_HOST_KEY_CHANGED');

    const others = (await readFile(known, 'utf8'))
      .split('\n')
      .filter(line => !line.startsWith(`${dead.address} `));
    await writeFile(known, others.join('\n'));
    const { generated } = cluster.project;
    const trust = ['trust', '--yes', '--generated', generated, '--known-hosts', known];
    await promisify(execFile)(process.execPath, [...program(), ...trust]);

    expect(codesOf(await cluster.run('deploy'))).toEqual(['E_STORAGE_LOST']);
    declare(dead, { disks_lost: true });

    const unhealthy: Promise<string | undefined>[] = [];
    const count = async () =>
      (await ask(leader.address, "SHOW PROC '/statistic'"))?.at(-1)?.['UnhealthyTabletNum'];
    const report = await cluster.project.run('deploy', {}, ({ activity }) => {
      if (activity?.startsWith('restart ')) unhealthy.push(count());
    });
    expect([report.outcome, codesOf(report)]).toEqual(['changed', []]);
    expect(titlesOf(report).filter(title => !title.startsWith('prepare '))).toEqual([
      `join starrocks-fe on ${dead.address}`,
      `add starrocks-be on ${dead.address}`,
      `restart starrocks-be on ${other.address}`,
    ]);
    expect(await Promise.all(unhealthy)).toEqual(['0']);
    expect(await client.end()).toEqual({ lost: 0, differing: 0 });
  });

  epilogue(() => cluster);
});
