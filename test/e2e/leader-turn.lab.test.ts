import { afterAll, beforeAll, expect, it } from 'vitest';
import { RECOMMENDED_RELEASE, RELEASE_SERIES } from '#compiler/releases/release-table.ts';
import { besideOverlappingLoaders } from '../bench/overlapping-loaders.ts';
import { PROXY_PORTS, underSteadyClient } from '../bench/steady-client.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { importProxies, PROXY_PROGRAMS } from '../lab/tool-images.ts';
import { PATIENT_PLANNER } from './backup-commands.ts';
import { problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { NEWEST_RELEASE, storyRelease } from './played-releases.ts';
import { describeWith } from './with-programs.ts';

/** A leader of these releases is ended at once, exits gracefully, and hands its role over. */
const LAST_OF_3_5 = RELEASE_SERIES.find(({ name }) => name === '3.5')?.newestPatch ?? '';
const RELEASES = isReal ? [storyRelease()] : [LAST_OF_3_5, RECOMMENDED_RELEASE, NEWEST_RELEASE];

const DATABASE = 'shop';

function story(version: string): void {
  let lab: Lab;
  let cluster: LabCluster;

  beforeAll(async () => {
    lab = await startLab({ hosts: 3, docker: true });
    await Promise.all([importStarRocks(lab, version, { STANDIN_SPEED: '3' }), importProxies(lab)]);
    cluster = new LabCluster(lab, { version });
    cluster.declare({
      more: { clients: { hosts: lab.hosts.slice(0, 2).map(({ address }) => address) } },
    });
    await cluster.deploy();
    await cluster.sql(cluster.host(0), PATIENT_PLANNER);
    await cluster.sql(cluster.host(0), `CREATE DATABASE ${DATABASE}`);
    for (const table of ['orders', 'stock'])
      await cluster.sql(
        cluster.host(0),
        `CREATE TABLE ${DATABASE}.${table} (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 3 PROPERTIES ("replication_num" = "3")`,
      );
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  /** Returns the warnings about writes. */
  async function restartLeader(): Promise<string[]> {
    const leader = await cluster.leader();
    const report = await cluster.run('restart', {
      service: 'starrocks-fe',
      hosts: [leader.address],
      reason: 'a test',
    });
    expect(problemsOf(report)).toEqual([]);
    expect((await cluster.leader()).address).not.toBe(leader.address);
    return report.dangers.filter(warning => /still ran|could not delay/.test(warning));
  }

  async function failuresDuring(work: () => Promise<unknown>): Promise<string[]> {
    const [, sent] = await underSteadyClient([cluster.host(0)], work, {
      ports: PROXY_PORTS,
      database: DATABASE,
    });
    // The stand-in's followers forward reads of tables to the leader, which real ones answer themselves.
    const counted = isReal ? sent : sent.filter(({ kind }) => kind !== 'reads');
    return counted.flatMap(({ kind, error }) => (error === null ? [] : `${kind}: ${error}`));
  }

  it('no Stream Load through a proxy fails while the leader restarts, and no statement unless its session is cut', async () => {
    const failures = await failuresDuring(async () => expect(await restartLeader()).toEqual([]));

    const cutsSessions = version === LAST_OF_3_5;
    const isCut = (failure: string) =>
      /^(reads|INSERTs): .*(Connection lost|ECONNRESET)/.test(failure);
    expect(failures.filter(failure => !(cutsSessions && isCut(failure)))).toEqual([]);
  });

  if (version !== storyRelease()) return;

  it('two loaders that never pause together delay that restart, and lose no transaction', async () => {
    const proxies = [cluster.host(0).address, cluster.host(1).address] as const;
    const [warnings, { failures }] = await besideOverlappingLoaders(
      proxies,
      DATABASE,
      restartLeader,
    );
    expect([...warnings, ...failures]).toEqual([]);
  });

  it('INSERTs and Stream Loads fail while Docker alone restarts the leader', async () => {
    const leader = await cluster.leader();
    const failures = await failuresDuring(async () => {
      await must(leader, 'docker restart starrocks-fe');
      await cluster.answers();
    });
    expect(failures.map(failure => failure.split(':')[0])).toEqual(
      expect.arrayContaining(['INSERTs', 'loads']),
    );
  });

  epilogue(() => cluster);
}

for (const version of RELEASES)
  describeInLab(`a planned change of the leader of ${version}`, () =>
    describeWith(PROXY_PROGRAMS, 'behind HAProxy', () => story(version)),
  );
