import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { addClusterToRepository } from '#deploy/cli/commands/init.ts';

const before = process.cwd();
let folder: string;
const own =
  'cluster: analytics\nstarrocks: { version: 4.1.8 }\nmaster_host: 192.0.2.1\nhosts: [192.0.2.1, 192.0.2.2]\n';

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-add-'));
  process.chdir(folder);
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  for (const [path, text] of [
    ['cluster.yaml', own.replace('\nhosts', '\ndefault_replication_num: 2\nhosts')],
    ['.github/actions/deploy/action.yml', 'name: Deploy\n'],
    ['.github/actions/deploy/cluster.schema.json', '{}\n'],
  ] as const) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
});

afterEach(() => {
  vi.restoreAllMocks();
  process.chdir(before);
  rmSync(folder, { recursive: true });
});

const files = (): Map<string, string> =>
  new Map(
    readdirSync('.', { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(entry => join(entry.parentPath, entry.name))
      .map(path => [path, readFileSync(path, 'utf8')]),
  );

const hosts = '192.0.2.11,192.0.2.12,192.0.2.13';

describe('init --cluster', () => {
  it('writes the cluster file and nothing else', async () => {
    const there = files();
    expect(await addClusterToRepository('.', 'staging', { hosts, yes: true })).toBe(0);
    const path = 'clusters/staging/cluster.yaml';
    const text = readFileSync(path, 'utf8');
    expect(files()).toEqual(new Map([...there, [path, text]]));
    const { clusterJson } = compile({ file: path, text, previous: null });
    expect([clusterJson?.cluster, clusterJson?.hosts.map(({ address }) => address)]).toEqual([
      'staging',
      hosts.split(','),
    ]);
    const schema = /\$schema=(\S+)/.exec(text)?.[1] ?? '';
    expect(readFileSync(join(dirname(path), schema), 'utf8')).toBe('{}\n');
  });

  it.each([
    [
      'a name that GitHub or a shell would read otherwise',
      'staging;reboot',
      { hosts },
      'E_CLUSTER_FOLDER',
    ],
    ['the name of an approval', 'staging-approval', { hosts }, 'E_CLUSTER_FOLDER'],
    ['the name of another cluster', 'staging', { hosts, name: 'analytics' }, 'E_CLUSTER_TWICE'],
    ['a machine of another cluster', 'staging', { hosts: '192.0.2.2' }, 'E_CLUSTER_FILE'],
  ])('writes nothing for %s', async (_what, name, options, code) => {
    const there = files();
    await expect(
      addClusterToRepository('.', name, { ...options, yes: true }),
    ).rejects.toMatchObject({
      problem: { code },
    });
    expect(files()).toEqual(there);
  });

  it('refuses to overwrite a cluster, and refuses a folder that is not a starrocks-ha repository', async () => {
    await addClusterToRepository('.', 'staging', { hosts, yes: true });
    const there = files();
    await expect(
      addClusterToRepository('.', 'staging', { hosts, yes: true }),
    ).rejects.toMatchObject({
      problem: { code: 'E_IN_THE_WAY' },
    });
    await expect(
      addClusterToRepository('clusters', 'other', { hosts, yes: true }),
    ).rejects.toMatchObject({
      problem: { code: 'E_NO_REPOSITORY' },
    });
    expect(files()).toEqual(there);
  });
});
