import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import type { SandboxHost } from '../sandbox/sandbox.ts';
import { independentTests } from '../story-runner.ts';
import { type Cluster, laterOf, problemsOf, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import type { ClusterOptions } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { NEXT_PATCH } from './played-releases.ts';

type Kind = 'fe' | 'be';

/** Each machine has a BE, and the first ones have an FE too. */
interface Shape extends Readonly<Record<Kind, number>> {
  readonly name: string;
  /** The nodes that no others can stand in for. */
  readonly irreplaceable: readonly Kind[];
}

const SHAPES: readonly Shape[] = [
  { name: 'one machine', fe: 1, be: 1, irreplaceable: ['fe', 'be'] },
  { name: 'two machines', fe: 2, be: 2, irreplaceable: ['fe', 'be'] },
  { name: 'one FE with three BEs', fe: 1, be: 3, irreplaceable: ['fe'] },
  { name: 'three of each', fe: 3, be: 3, irreplaceable: [] },
];

type Sandboxed = Cluster<SandboxHost>;

interface Change extends Pick<ClusterOptions, 'defaults' | 'more' | 'version'> {
  readonly name: string;
  readonly addsMachine?: true;
  readonly restarts?: readonly Kind[];
  /** Asks the cluster itself, not the program, whether it has the change. */
  readonly isInEffect: (cluster: Sandboxed, shape: Shape) => Promise<boolean>;
}

const shows =
  (statement: string, column: string, value: string) =>
  async (cluster: Sandboxed): Promise<boolean> =>
    (await cluster.sql(cluster.host(0), statement)).some(row =>
      String(row[column]).startsWith(value),
    );

const feSetting = (name: string, value: string) => ({
  defaults: { fe_conf: { [name]: value } },
  isInEffect: shows(`ADMIN SHOW FRONTEND CONFIG LIKE '${name}'`, 'Value', value),
});

const beSetting = (name: string, value: string) => ({
  defaults: { be_conf: { [name]: value } },
  isInEffect: shows(
    `SELECT NAME, VALUE FROM information_schema.be_configs WHERE NAME IN ('${name}')`,
    'VALUE',
    value,
  ),
});

const fileHas =
  (path: string, text: string) =>
  async (cluster: Sandboxed): Promise<boolean> =>
    readFileSync(join(cluster.host(0).deployDir, path), 'utf8').includes(text);

const CHANGES: readonly Change[] = [
  { name: 'a live setting of FEs', ...feSetting('qe_slow_log_ms', '3000') },
  { name: 'a live setting of BEs', ...beSetting('tablet_max_versions', '900') },
  {
    name: 'a global variable',
    more: { variables: { query_timeout: 777 } },
    isInEffect: shows('SHOW GLOBAL VARIABLES', 'Value', '777'),
  },
  {
    name: 'a location',
    defaults: { labels: { location: 'rack:r1' } },
    isInEffect: shows('SHOW BACKENDS', 'Location', 'rack:r1'),
  },
  {
    name: 'a value for applications',
    more: { kafka_host: 'kafka.invalid' },
    isInEffect: fileHas('app.env', 'kafka.invalid'),
  },
  { name: 'a start setting of FEs', restarts: ['fe'], ...feSetting('qe_max_connection', '2000') },
  {
    name: 'a start setting of BEs',
    restarts: ['be'],
    ...beSetting('load_process_max_memory_limit_percent', '21'),
  },
  {
    name: 'more memory',
    restarts: ['fe', 'be'],
    defaults: { resources: { memory: '3G', fe_heap: '640M' } },
    isInEffect: fileHas('starrocks-fe.env', 'FE_HEAP_MIB=640'),
  },
  {
    name: 'a patch release',
    restarts: ['fe', 'be'],
    version: NEXT_PATCH,
    isInEffect: shows('SHOW BACKENDS', 'Version', NEXT_PATCH),
  },
  {
    name: 'one more BE',
    addsMachine: true,
    isInEffect: async (cluster, { be }) =>
      (await cluster.sql(cluster.host(0), 'SHOW BACKENDS')).length > be,
  },
];

independentTests();

describe.each(SHAPES)('$name', async shape => {
  const env = { STANDIN_SPEED: '12', STANDIN_TABLETS: '12' };
  const cluster = await clusterInSandbox({ hosts: shape.be + 1, env });
  const members = cluster.hosts.slice(0, shape.be);
  const nodesOf = (kinds: readonly Kind[]): string[] =>
    kinds
      .flatMap(kind =>
        members.slice(0, shape[kind]).map(({ address }) => `${address} starrocks-${kind}`),
      )
      .sort();

  const declare = (change: Partial<Change>, policy = {}): void =>
    cluster.declare({
      ...change,
      hosts: change.addsMachine ? cluster.hosts : members,
      host: (_, index) => (index < shape.fe ? {} : { fe: 'none' }),
      more: { default_replication_num: shape.be, ...change.more, ...policy },
    });

  /** Deploys, and checks that exactly these kinds of nodes have restarted. @returns the exit code, and what is left */
  async function deploy(restarts: readonly Kind[]): Promise<[number, string[]]> {
    const before = await cluster.containers(members);
    const report = await cluster.run('deploy');
    expect(problemsOf(report)).toEqual([]);
    const touched = await cluster.touchedSince(before);
    expect(touched.filter(node => nodesOf(['fe', 'be']).includes(node))).toEqual(nodesOf(restarts));
    expect(titlesOf(await cluster.run('plan'))).toEqual([]);
    return [exitCodeOfReport(report), laterOf(report).sort()];
  }

  it('is bootstrapped', async () => {
    declare({});
    expect(await deploy(['fe', 'be'])).toEqual([0, []]);
    // Otherwise the table of the stand-in gets one more replica with each new BE.
    await cluster.sql(
      cluster.host(0),
      `ALTER TABLE shop.orders SET ("replication_num" = "${shape.be}")`,
    );
  });

  it('starts a stopped BE whose upload somebody has deleted', async () => {
    const host = cluster.host(0);
    await host.run(`docker stop starrocks-be && rm -r ${host.deployDir}/.staged`);
    expect(titlesOf(await cluster.deploy())).toContain(`start starrocks-be on ${host.address}`);
  });

  for (const change of CHANGES) {
    const { name, restarts = [], isInEffect } = change;
    const isOutage = restarts.some(kind => shape.irreplaceable.includes(kind));

    if (isOutage) {
      it(`leaves ${name} for later, because it is an outage, and forgets it after a revert`, async () => {
        // Other nodes restart all the same, unless that would mix two releases.
        const later = restarts.filter(
          kind => change.version !== undefined || shape.irreplaceable.includes(kind),
        );
        const now = restarts.filter(kind => !later.includes(kind));
        declare(change);
        expect(await deploy(now)).toEqual([
          2,
          nodesOf(later).map(node => `E_OUTAGE ${node.split(' ')[0]}`),
        ]);
        expect(await isInEffect(cluster, shape)).toBe(false);
        declare({});
        expect(await deploy(now)).toEqual([0, []]);
      });
    }

    it(`takes ${name} and its revert${isOutage ? ' with allow_outage' : ''}`, async () => {
      for (const wanted of [change, {}]) {
        declare(wanted, { allow_outage: isOutage });
        expect(await deploy(restarts)).toEqual([0, []]);
        expect(await isInEffect(cluster, shape)).toBe(wanted === change);
      }
    });
  }

  epilogue(() => cluster);
});
