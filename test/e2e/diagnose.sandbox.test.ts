import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type { Diagnosis } from '#deploy/diagnose/diagnosis.ts';
import { keyPair } from '../sandbox/key-pair.ts';
import { Sandbox, type SandboxHost } from '../sandbox/sandbox.ts';
import { Cluster } from './cluster.ts';
import type { ClusterOptions } from './cluster-yaml.ts';

type Code = Diagnosis['code'];
type Service = 'starrocks-fe' | 'starrocks-be';

async function docker(
  host: SandboxHost,
  command: 'start' | 'stop' | 'rm -f',
  service: Service,
): Promise<void> {
  const { code, stderr } = await host.run(`docker ${command} ${service}`);
  expect([code, stderr]).toEqual([0, '']);
}

/** Stops a service, changes its files, and starts it again. */
const meanwhile =
  (service: Service, change: (host: SandboxHost) => void) =>
  async (host: SandboxHost): Promise<void> => {
    await docker(host, 'stop', service);
    change(host);
    await docker(host, 'start', service);
  };

function remove(host: SandboxHost, ...paths: readonly string[]): void {
  for (const path of paths) rmSync(join(host.deployDir, path), { recursive: true, force: true });
}

function edit(host: SandboxHost, file: string, change: (text: string) => string): void {
  const path = join(host.deployDir, file);
  writeFileSync(path, change(readFileSync(path, 'utf8')));
}

const runsInstead = (script: string) =>
  meanwhile('starrocks-be', host => edit(host, 'run/bin/be-entrypoint.sh', () => script));

const drop = (kind: 'BACKEND' | 'OBSERVER', port: number) => (host: SandboxHost) =>
  cluster.sql(
    cluster.host(0),
    `ALTER SYSTEM DROP ${kind} "${host.address}:${port}"${kind === 'BACKEND' ? ' FORCE' : ''}`,
  );

/** A fault of one service, and the causes that `diagnose` must name, the most likely one first. */
type Trouble = readonly [
  what: string,
  Service,
  happens: (host: SandboxHost) => Promise<unknown>,
  codes: readonly Code[],
];

const troubles: readonly Trouble[] = [
  [
    'an FE_HOST that names no FE',
    'starrocks-be',
    meanwhile('starrocks-be', host => {
      remove(host, 'data/be', 'state');
      edit(host, 'starrocks-be.env', text => text.replace(/^FE_HOST=.*$/m, 'FE_HOST=127.0.0.9'));
    }),
    ['D_WRONG_FE_HOST'],
  ],
  [
    'a line of an env file that is none',
    'starrocks-be',
    meanwhile('starrocks-be', host =>
      appendFileSync(join(host.deployDir, 'starrocks-be.env'), 'BE_PORT 9060\n'),
    ),
    ['D_CONF', 'D_CRASHES'],
  ],
  [
    'fewer open files than it demands',
    'starrocks-be',
    meanwhile('starrocks-be', host =>
      edit(host, 'conf/be/be.conf', text => `${text}min_file_descriptor_number = 2000000000\n`),
    ),
    ['D_OPEN_FILES', 'D_CRASHES'],
  ],
  [
    'storage that is gone',
    'starrocks-be',
    meanwhile('starrocks-be', host => remove(host, 'data/be/storage')),
    ['D_DATA_LOST'],
  ],
  [
    'a BE whose row somebody dropped',
    'starrocks-be',
    drop('BACKEND', 9050),
    ['D_WAITS_TO_BE_ADDED'],
  ],
  [
    'a process that does not listen',
    'starrocks-be',
    runsInstead('exec sleep 600\n'),
    ['D_NOT_LISTENING', 'D_STARTING'],
  ],
  ['a process that ends at once', 'starrocks-be', runsInstead('exit 7\n'), ['D_CRASHES']],
  [
    'a container that somebody removed',
    'starrocks-be',
    host => docker(host, 'rm -f', 'starrocks-be'),
    ['D_NOT_DEPLOYED'],
  ],
  ['an FE whose row somebody dropped', 'starrocks-fe', drop('OBSERVER', 9010), ['D_DROPPED']],
  [
    'a join that was cut off',
    'starrocks-fe',
    meanwhile('starrocks-fe', host => writeFileSync(join(host.deployDir, 'state/fe/joining'), '')),
    ['D_META_PARTIAL'],
  ],
  [
    'an FE that somebody let found a cluster of its own',
    'starrocks-fe',
    meanwhile('starrocks-fe', host => {
      remove(host, 'data/fe', 'state');
      edit(host, 'starrocks-fe.env', text => text.replace('FE_INDEX=1', 'FE_INDEX=0'));
    }),
    // It also fails the health check for two leaders.
    ['D_HEALTH', 'D_SECOND_CLUSTER', 'D_CLUSTER_ID'],
  ],
  [
    'a process that hangs',
    'starrocks-fe',
    async ({ engine: { containers } }) => {
      await vi.waitUntil(() => containers.every(one => one.health === 'healthy'), {
        timeout: 30_000,
        interval: 100,
      });
      for (const { pid } of containers) process.kill(-pid, 'SIGSTOP');
    },
    ['D_SLOW'],
  ],
];

/** The first machine is the cluster. Each of the next ones has one fault, and the last one joins at the end. */
const FIRST_TROUBLE = 1;
const LAST = FIRST_TROUBLE + troubles.length;

let sandbox: Sandbox;
let cluster: Cluster<SandboxHost>;

const declared: ClusterOptions = {
  host: (_host, index) => {
    const [, service = 'starrocks-fe'] = troubles[index - FIRST_TROUBLE] ?? [];
    if (index === 0) return {};
    return service === 'starrocks-fe' ? { fe: 'observer', be: 'none' } : { fe: 'none' };
  },
};

const codesOf = (diagnoses: readonly Diagnosis[], node: string): readonly Code[] =>
  diagnoses.filter(one => one.node === node).map(one => one.code);

/** Polls, because a node counts as dead only after some missed heartbeats. */
async function eventually(expected: Readonly<Record<string, readonly Code[]>>): Promise<void> {
  const mostLikely = async () => {
    const { diagnoses } = await cluster.run('diagnose');
    const seen = Object.entries(expected).map(([node, { length }]) => [
      node,
      codesOf(diagnoses, node).slice(0, length),
    ]);
    return Object.fromEntries(seen);
  };
  await expect.poll(mostLikely, { timeout: 150_000, interval: 1000 }).toEqual(expected);
}

/** Returns the machines that another checkout cannot log in to, with the causes. */
async function shut(
  privateKey: string,
  options: ClusterOptions,
): Promise<readonly (readonly [string, Code])[]> {
  const other = new Cluster({ hosts: sandbox.hosts, privateKey });
  try {
    other.declare(options);
    return (await other.run('diagnose')).diagnoses.map(({ node, code }) => [node, code]);
  } finally {
    other.remove();
  }
}

describe('diagnosing a cluster', () => {
  beforeAll(async () => {
    sandbox = await Sandbox.start({
      hosts: LAST + 1,
      first: 1,
      network: '127.0.9',
      env: { STANDIN_SPEED: '20', STANDIN_START_MS: '300' },
    });
    cluster = new Cluster(sandbox);
  });

  afterAll(async () => {
    await sandbox?.stop();
    cluster?.remove();
  });

  const node = (index: number, service: Service): string =>
    `${sandbox.host(index).address}/${service}`;

  it('reports only that nothing is deployed after a first deploy that could not pull an image', async () => {
    cluster.declare({
      hosts: [sandbox.host(0)],
      more: { images: { be: 'starrocks/be-ubuntu:none' } },
    });
    const { outcome, problems, findings, diagnoses } = await cluster.run('deploy');
    expect([outcome, problems.map(one => one.code), findings, diagnoses]).toEqual([
      'failed',
      ['E_IMAGE'],
      [],
      [],
    ]);
    expect((await cluster.run('diagnose')).diagnoses.map(one => [one.node, one.code])).toEqual([
      ['cluster', 'D_NOT_DEPLOYED'],
    ]);
  });

  it('finds nothing in a healthy cluster', async () => {
    cluster.declare(declared);
    expect((await cluster.run('deploy')).outcome).toBe('changed');
    expect((await cluster.run('diagnose')).diagnoses).toEqual([]);
  });

  it('names an SSH key that the machines reject, and a host key that differs from the pinned one', async () => {
    const all = sandbox.hosts.map(host => host.address);
    expect(await shut(keyPair().private, declared)).toEqual(
      all.map(address => [address, 'D_LOGIN']),
    );
    const { ssh } = sandbox.host(0).entry;
    const another: ClusterOptions = {
      host: (host, index) => ({ ...declared.host?.(host, index), ...(index === 1 && { ssh }) }),
    };
    expect(await shut(sandbox.privateKey, another)).toEqual([[all[1], 'D_HOST_KEY']]);
  });

  it('names a stopped SSH server on a machine that is up', async () => {
    await sandbox.host(1).closeSsh();
    const { diagnoses } = await cluster.run('diagnose');
    await sandbox.host(1).openSsh();
    expect(diagnoses.map(one => [one.node, one.code])).toEqual([
      [sandbox.host(1).address, 'D_SSH_REFUSED'],
    ]);
  });

  it('names a BE that somebody renamed from its address to a host name', async () => {
    const { address } = sandbox.host(0);
    await cluster.sql(
      sandbox.host(0),
      `ALTER SYSTEM MODIFY BACKEND HOST "${address}" TO "be1.example"`,
    );
    const { diagnoses } = await cluster.run('diagnose');
    await cluster.sql(
      sandbox.host(0),
      `ALTER SYSTEM MODIFY BACKEND HOST "be1.example" TO "${address}"`,
    );
    expect(diagnoses.map(one => [one.node, one.code])).toEqual([
      [node(0, 'starrocks-be'), 'D_RENAMED'],
    ]);
  });

  it('names the right cause on each of twelve machines with different faults', async () => {
    await Promise.all(
      troubles.map(([, , happens], at) => happens(sandbox.host(FIRST_TROUBLE + at))),
    );
    const expected = troubles.map(([, service, , codes], at) => [
      node(FIRST_TROUBLE + at, service),
      codes,
    ]);
    await eventually(Object.fromEntries(expected));
    // Nobody repairs these machines.
    await Promise.all(troubles.map((_, at) => sandbox.host(FIRST_TROUBLE + at).engine.clear()));
  });

  it('names the lost quorum for an FE that waits for the stopped leader, and finds no fault in a healthy BE', async () => {
    await docker(sandbox.host(0), 'stop', 'starrocks-fe');
    await meanwhile('starrocks-fe', host => remove(host, 'data/fe', 'state'))(sandbox.host(LAST));
    await eventually({
      [node(LAST, 'starrocks-fe')]: ['D_QUORUM_LOST', 'D_LEADER_NOT_UP', 'D_LEADER_UNREACHABLE'],
    });
    expect(codesOf((await cluster.run('diagnose')).diagnoses, node(0, 'starrocks-be'))).toEqual([]);
  });
});
