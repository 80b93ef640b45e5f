import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { compileWithBriefOutput } from '#compiler/command/compile-command.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import { diffGeneratedFolder } from '#deploy/remote/repository/check-generated.ts';
import { removeFolder } from '../../../remove-folder.ts';
import { gitIn } from '../../remote/repository/git-in.ts';

/** Every second line is a comment, so edits of different lines never conflict here. */
const CLUSTER = `cluster: shop
starrocks: { version: 4.1.7 }
master_host: 192.0.2.1
variables: { query_timeout: 500 }
allow_outage: false
defaults:
  fe_conf: { qe_max_connection: 2000 }
  be_conf: { sys_log_level: INFO }
  be_files: {}
hosts:
  - { address: 192.0.2.1 }
  - { address: 192.0.2.2 }
  - { address: 192.0.2.3, ports: { brpc_port: 8163 } }
  # spare
  - { address: 192.0.2.4, fe: none, ports: { brpc_port: 8164 } }
  - { address: 192.0.2.5, fe: none }
  # last
`.replaceAll('\n', (_, at) => `\n# ${at}\n`);

const EDITS = {
  upgrade: ['4.1.7', '4.1.8'],
  'another master_host': ['master_host: 192.0.2.1', 'master_host: 192.0.2.2'],
  variable: ['query_timeout: 500', 'query_timeout: 600'],
  monitoring: ['allow_outage: false', 'monitoring: { host: 192.0.2.3 }'],
  'FE setting': ['connection: 2000', 'connection: 3000'],
  'BE setting': ['INFO', 'WARNING'],
  'new file': ['be_files: {}', 'be_files: { notes.txt: hello }'],
  'memory of one BE': ['192.0.2.1 }', '192.0.2.1, be: { mem_limit: 8G } }'],
  'second BE': ['192.0.2.2 }', '192.0.2.2, be: { instances: [{}, {}] } }'],
  'new machine': ['# spare', '- { address: 192.0.2.6, fe: none, ports: { brpc_port: 8166 } }'],
  'another new machine': [
    '# last',
    '- { address: 192.0.2.7, fe: none, ports: { brpc_port: 8167 } }',
  ],
  'removed machine': ['- { address: 192.0.2.4, fe: none }', ''],
  'replaced machine': ['192.0.2.5', '192.0.2.8'],
} as const;

type Edit = keyof typeof EDITS;

const WAYS = ['merge', 'rebase', 'merge, take ours', 'merge, commit the conflict'] as const;

const root = mkdtempSync(join(tmpdir(), 'starrocks-ha-merges-'));
const original = join(root, 'original');
let clone = original;

const git = (...args: string[]): string => gitIn(clone, ...args);
const gitMayConflict = (...args: string[]): void => void spawnSync('git', args, { cwd: clone });
const read = (path: string): string => readFileSync(join(clone, path), 'utf8');
const rewrite = (path: string, change: (text: string) => string): void =>
  writeFileSync(join(clone, path), change(read(path)));

function compile(): void {
  const spies = [process.stdout, process.stderr].map(stream =>
    vi.spyOn(stream, 'write').mockReturnValue(true),
  );
  const code = compileWithBriefOutput({
    cluster: join(clone, 'cluster.yaml'),
    out: join(clone, 'generated'),
  });
  const said = spies.flatMap(spy => spy.mock.calls).join('');
  for (const spy of spies) spy.mockRestore();
  expect(code, said).toBe(0);
}

function commit(): void {
  git('add', '-A');
  git('commit', '-q', '--allow-empty', '-m', 'a change');
}

/** Compiles, and takes the ports out of cluster.yaml again, so that only cluster.json knows them. */
function compileAndForgetPorts(): void {
  compile();
  if (!read('cluster.yaml').includes('ports:')) return;
  rewrite('cluster.yaml', text => text.replaceAll(/, ports: \{.*?\}/g, ''));
  compile();
}

function nodes() {
  const { hosts }: ClusterJson = JSON.parse(read('generated/cluster.json'));
  return new Map(
    hosts.flatMap(({ address, fe, be }) =>
      [...(fe === null ? [] : [fe]), ...be].map(
        ({ name, ports, digest }) => [`${address} ${name}`, { ports, digest }] as const,
      ),
    ),
  );
}

function commitEdit(edit: Edit): ReturnType<typeof nodes> {
  const [from, to] = EDITS[edit];
  expect(read('cluster.yaml')).toContain(from);
  rewrite('cluster.yaml', text => text.replace(from, to));
  compileAndForgetPorts();
  commit();
  return nodes();
}

function newClone(): void {
  clone = mkdtempSync(join(root, 'clone-'));
  cpSync(original, clone, { recursive: true });
}

async function expectCheckToPass(folder = clone): Promise<void> {
  const { compiled, differences } = await diffGeneratedFolder(
    join(folder, 'cluster.yaml'),
    join(folder, 'generated'),
  );
  expect([compiled !== null, differences]).toEqual([true, []]);
}

beforeAll(() => {
  mkdirSync(original);
  git('init', '-q', '-b', 'main', '--template=');
  git('config', 'user.name', 'ada');
  git('config', 'user.email', 'ada@example.org');
  commit();
  writeFileSync(join(clone, 'cluster.yaml'), CLUSTER);
  compileAndForgetPorts();
  // As after an update of this program: no compile could compute these digests again.
  rewrite('generated/digests.txt', text =>
    text.replaceAll(/\b[0-9a-f]{64}\b/g, digest => sha256(digest)),
  );
  compile();
  commit();
});

afterAll(() => removeFolder(root));

describe('one compile after a merge of two edits', () => {
  /** @returns whether git saw a conflict */
  async function mergeAndJudge(
    onMain: Edit,
    onBranch: Edit,
    way: (typeof WAYS)[number],
  ): Promise<boolean> {
    newClone();
    const before = nodes();
    const main = commitEdit(onMain);
    git('checkout', '-q', '-b', 'branch', 'HEAD~');
    const branch = commitEdit(onBranch);
    gitMayConflict(way === 'rebase' ? 'rebase' : 'merge', 'main');
    const conflicts = git('diff', '--name-only', '--diff-filter=U');
    expect(conflicts).not.toContain('cluster.yaml');
    if (way === 'merge, take ours') git('checkout', 'HEAD', '--', 'generated');
    if (way === 'merge, commit the conflict') commit();
    compile();
    await expectCheckToPass();
    for (const [key, { ports, digest }] of nodes()) {
      expect(ports, key).toEqual((main.get(key) ?? branch.get(key))?.ports);
      const [old, ofMain, ofBranch] = [before, main, branch].map(side => side.get(key)?.digest);
      if (old !== undefined && ofBranch === old) expect(digest, key).toBe(ofMain);
      if (old !== undefined && ofMain === old) expect(digest, key).toBe(ofBranch);
    }
    return conflicts !== '';
  }

  it('passes the check for random pairs, moves no port, and restarts no node that neither edit touched', async () => {
    const edit = fc.constantFrom(...(Object.keys(EDITS) as Edit[]));
    const pair = fc.tuple(edit, edit).filter(([one, other]) => one !== other);
    const conflicts: boolean[] = [];
    await fc.assert(
      fc.property(pair, fc.constantFrom(...WAYS), async ([one, other], way) => {
        conflicts.push(await mergeAndJudge(one, other, way));
      }),
      { numRuns: 12, endOnFailure: true },
    );
    expect(conflicts).toContain(true);
  });

  it.each(WAYS)('keeps the ports of the new machines of both parents: %s', async way => {
    expect(await mergeAndJudge('new machine', 'another new machine', way)).toBe(true);
    expect(
      ['6', '7'].map(last => nodes().get(`192.0.2.${last} starrocks-be`)?.ports),
    ).toMatchObject([{ brpc_port: 8166 }, { brpc_port: 8167 }]);
  });

  it('resolves new files in the folder of a machine that the other side has replaced', async () => {
    expect(await mergeAndJudge('replaced machine', 'new file', 'merge')).toBe(true);
  });
});

describe('generated/ in git', () => {
  beforeEach(newClone);

  it('passes the check from a clone without run bits, with CRLF, and with a global ignore of .env and bin/', async () => {
    writeFileSync(join(root, 'ignore'), '.env\n*.env\nbin/\n');
    git('config', 'core.excludesFile', join(root, 'ignore'));
    git('config', 'core.fileMode', 'false');
    commitEdit('new machine');
    const runner = join(root, 'runner');
    execFileSync('git', ['clone', '-q', '-c', 'core.autocrlf=true', clone, runner]);
    await expectCheckToPass(runner);
  });

  it('folds scripts, cluster.json and dashboards in a pull request, and no env, conf or Compose file', () => {
    commitEdit('monitoring');
    const folded = git('ls-files', ':(attr:linguist-generated)').split('\n');
    expect([...new Set(folded.map(path => basename(path)))].sort()).toEqual([
      'be-entrypoint.sh',
      'be-health-check.sh',
      'cluster.json',
      'digests.txt',
      'fe-entrypoint.sh',
      'nodes.json',
      'overview.json',
    ]);
  });
});
