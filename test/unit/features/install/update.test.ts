import { execFile, execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import released from '#deploy/features/install/earlier-releases.json' with { type: 'json' };
import { sealProgram, unsealProgram } from '#deploy/features/install/sealed-program.ts';
import { GitHubServer } from '../../../github/server.ts';
import { hasRelease } from '../../../old-release.ts';
import { program as builtProgram } from '../../../program.ts';

const BUILT = '.github/actions/deploy/dist/index.cjs';
const [TODAY = BUILT] = builtProgram();
const [major, minor] = VERSION.split('.').map(Number);
const NEXT = `${major}.${(minor ?? 0) + 1}.0`;
const PACKAGE = `starrocks-ha-${NEXT}.tgz`;

/** A repository that `init` wrote, and a newer release, which writes another first line into conf files. */
let folder: string;
let repository: string;
let newer: string;

const sha256 = (file: string): string =>
  createHash('sha256').update(readFileSync(file)).digest('hex');

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-update-test-'));
  const program = readFileSync(TODAY, 'utf8')
    .replaceAll(VERSION, NEXT)
    .replace(/(?<=Last changed in starrocks-ha )\d+\.\d+\.\d+/g, NEXT)
    .replaceAll('Compiled from cluster.yaml', 'Made from cluster.yaml')
    .replaceAll("cron: '17 */6 * * *'", "cron: '18 */6 * * *'")
    .replaceAll('name: Deploy StarRocks', 'name: Deploy a StarRocks cluster');
  const packed = join(folder, 'package', BUILT);
  mkdirSync(dirname(packed), { recursive: true });
  const { launcher = '', code = '' } = unsealProgram(Buffer.from(program)) ?? {};
  writeFileSync(packed, sealProgram(launcher, code));
  newer = join(folder, PACKAGE);
  execFileSync('tar', ['-czf', newer, '-C', folder, 'package']);
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

const git = (...args: readonly string[]): string =>
  execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@example.com', ...args], {
    cwd: repository,
    encoding: 'utf8',
  }).trim();

beforeAll(() => {
  repository = join(folder, 'fresh');
  mkdirSync(repository);
  const cluster = ['--name', 'analytics', '--hosts', '192.0.2.1,192.0.2.2,192.0.2.3'];
  const run = (...args: string[]) =>
    execFileSync('node', [TODAY, ...args], { cwd: repository, stdio: 'pipe' });
  run('init', ...cluster);
  run('compile');
  git('init', '-q', '-b', 'main');
  git('add', '-A');
  git('commit', '-qm', 'the cluster');
});

beforeEach(() => {
  repository = mkdtempSync(join(folder, 'repository-'));
  cpSync(join(folder, 'fresh'), repository, { recursive: true });
});

/** Runs the program of the repository itself. */
function installed(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const options = { cwd: repository, env: { PATH: process.env['PATH'], ...env } };
  return new Promise<{ code: number | null; said: string }>(done => {
    const child = execFile('node', [BUILT, ...args], options, (_error, stdout, stderr) =>
      done({ code: child.exitCode, said: stdout + stderr }),
    );
  });
}

const read = (path: string): string => readFileSync(join(repository, path), 'utf8');

it("neither init nor update copies this project's guide, security policy or issue forms", async () => {
  const projectFiles = ['.github/CONTRIBUTING.md', '.github/SECURITY.md', '.github/ISSUE_TEMPLATE'];
  const presentIn = (root: string): string[] =>
    projectFiles.filter(path => existsSync(join(root, path)));
  expect(presentIn('.')).toEqual(projectFiles);
  expect(presentIn(repository)).toEqual([]);

  const { code, said } = await installed(['update', newer]);
  expect(code, said).toBe(0);
  expect(presentIn(repository)).toEqual([]);
});

it.each([
  ['folder', () => join(folder, 'package')],
  ['git URL', () => `file://${join(folder, 'fresh')}`],
])('update refuses --sha256 with a %s, which it cannot check', async (_kind, source) => {
  const { code, said } = await installed(['update', source(), '--sha256', sha256(newer), '--yes']);
  expect([code, git('status', '--porcelain')]).toEqual([1, '']);
  expect(said).toContain('--sha256 can check only a tarball or a file');
});

it('update succeeds in a folder of init that is not yet a git repository', async () => {
  rmSync(join(repository, '.git'), { recursive: true });
  const { code, said } = await installed(['update', newer, '--yes']);
  expect(code, said).toBe(0);
  expect(said).toContain('Nothing is committed yet');
  expect((await installed(['--version'])).said).toBe(`${NEXT}\n`);
});

describe('update in a terminal', () => {
  it('installs the new program, recompiles, and says that a deploy restarts no node', async () => {
    writeFileSync(
      join(repository, '.github/workflows/drift.yml'),
      `${read('.github/workflows/drift.yml')}# ours\n`,
    );
    git('commit', '-qam', 'a line of our own');
    const { code, said } = await installed(['update', newer]);
    expect(code, said).toBe(0);
    expect(said).toContain(`starrocks-ha ${VERSION} → ${NEXT} (SHA-256 ${sha256(newer)}`);
    expect(said).toContain(`Before you update (${NEXT}):`);
    expect(said).toContain("+    - cron: '18 */6 * * *'");
    expect(said).toContain('restarts no node');
    expect(read('.github/workflows/drift.yml')).toContain('# ours');
    expect(read('.github/actions/deploy/action.yml')).toContain('name: Deploy a StarRocks cluster');
    expect((await installed(['--version'])).said).toBe(`${NEXT}\n`);
    expect(await installed(['compile', '--check'])).toEqual({ code: 0, said: '' });
    // The edited workflow is named until it has the line of the new version.
    const drift = '.github/workflows/drift.yml';
    expect((await installed(['update', '--dry-run'])).said).toContain(`warning: ${drift}`);
    writeFileSync(
      join(repository, drift),
      read(drift).replace(/(Last changed in starrocks-ha) .*/, `$1 ${NEXT}`),
    );
    expect(await installed(['update'])).toMatchObject({
      code: 0,
      said: expect.stringContaining('newest version'),
    });
  });

  it("adds our files to the owner's .prettierignore", async () => {
    writeFileSync(join(repository, '.prettierignore'), 'vendor\n');
    expect((await installed(['update', TODAY])).code).toBe(0);
    expect(read('.prettierignore')).toMatch(/^vendor\n.*\n\/generated\/\n/s);
  });

  it('remembers its first source, even if that has nothing newer', async () => {
    expect((await installed(['update'])).code).toBe(1);
    expect((await installed(['update', TODAY])).code).toBe(0);
    expect(await installed(['update'])).toMatchObject({
      code: 0,
      said: expect.stringContaining('newest version'),
    });
  });

  it('changes nothing if the checksum is wrong, the release is older, or the source is not a release', async () => {
    const sums = join(folder, 'SHA256SUMS');
    writeFileSync(sums, `${'0'.repeat(64)}  ${PACKAGE}\n`);
    const forged = await installed(['update', newer]);
    rmSync(sums);
    expect(forged).toMatchObject({ code: 1, said: expect.stringContaining('and 0000') });
    expect(await installed(['update', 'nobody'])).toMatchObject({
      code: 1,
      said: expect.stringContaining('E_RELEASE'),
    });
    const older = join(folder, 'older.cjs');
    writeFileSync(older, readFileSync(TODAY, 'utf8').replaceAll(VERSION, '0.0.9'));
    expect(await installed(['update', older])).toMatchObject({
      code: 1,
      said: expect.stringContaining('E_OLDER'),
    });
    expect(git('status', '--porcelain')).toBe('');
  });
});

describe('the workflow `update`', () => {
  let api: GitHubServer;
  beforeEach(async () => {
    api = await GitHubServer.start();
    api.assets.set(PACKAGE, readFileSync(newer));
    api.assets.set('SHA256SUMS', Buffer.from(`${sha256(newer)}  ${PACKAGE}\n`));
    writeFileSync(
      join(repository, '.github/actions/deploy/release.json'),
      '{ "source": "acme/starrocks-ha" }\n',
    );
    git('add', '-A');
    git('commit', '-qm', 'where releases are');
  });
  afterEach(() => api.stop());

  const look = async (more: Readonly<Record<string, string>> = {}) => {
    const env = {
      GITHUB_API_URL: api.url,
      GITHUB_REPOSITORY: 'acme/infra',
      GITHUB_REF_NAME: 'main',
      ...more,
    };
    const ran = await installed([], {
      ...env,
      INPUT_MODE: 'update',
      'INPUT_GITHUB-TOKEN': 'a-token',
    });
    git('reset', '-q', '--hard');
    return ran;
  };

  it('opens one pull request with all changes except workflows, and updates it on the next run', async () => {
    expect(await look()).toMatchObject({
      code: 0,
      said: expect.stringContaining('#70 was opened'),
    });
    const [pull] = api.git.pulls;
    expect(pull).toMatchObject({
      title: `Update starrocks-ha to ${NEXT}`,
      head: 'starrocks-ha/update',
      base: 'main',
    });
    expect(pull?.body).toContain(`### ${NEXT}`);
    expect(pull?.body).toContain("+    - cron: '18 */6 * * *'");
    expect(pull?.body).toContain('restarts no node');
    const changes = api.git.changes('starrocks-ha/update');
    expect(changes.get(BUILT)).toContain(NEXT);
    expect(
      [...changes.keys()].filter(path => path.startsWith('generated/hosts/')).length,
    ).toBeGreaterThan(3);
    expect([...changes.keys()].filter(path => path.startsWith('.github/workflows/'))).toEqual([]);
    expect(await look()).toMatchObject({
      code: 0,
      said: expect.stringContaining('#70 was updated'),
    });
    expect(api.git.pulls).toHaveLength(1);
  });

  it.skipIf(!hasRelease('0.4.0'))(
    'warns of a workflow that is older than the program, and opens no pull request',
    async () => {
      await installed(['update', newer]);
      const path = '.github/workflows/repair.yml';
      writeFileSync(
        join(repository, path),
        execFileSync('git', ['show', `${released.releases['0.4.0']}:${path}`]),
      );
      git('commit', '-qam', 'the update, without a workflow');
      expect(await look()).toMatchObject({
        code: 0,
        said: expect.stringMatching(/::warning.*repair\.yml\. Run `npm run update`/),
      });
      expect(api.git.pulls).toEqual([]);
    },
  );

  it("leaves a person's commit on its branch alone, until that is merged", async () => {
    await look();
    const commit = api.git.amend('starrocks-ha/update');
    expect(await look()).toMatchObject({ code: 0, said: expect.stringContaining('left alone') });
    expect(api.git.branches.get('starrocks-ha/update')).toBe(commit);
    Object.assign(api.git.pulls[0] ?? {}, {
      state: 'closed',
      merged_at: '2026-01-01',
      title: 'An earlier update',
    });
    expect(await look()).toMatchObject({
      code: 0,
      said: expect.stringContaining('#71 was opened'),
    });
  });

  it('leaves out a release whose pull request somebody closed', async () => {
    await look();
    Object.assign(api.git.pulls[0] ?? {}, { state: 'closed' });
    expect(await look()).toMatchObject({ code: 0, said: expect.stringContaining('was closed') });
    expect(api.git.pulls).toHaveLength(1);
  });

  const SOURCE = '.github/actions/deploy/release.json';
  it.each<[string, () => void, Readonly<Record<string, string>>, string]>([
    [
      'nobody has said where releases are',
      () => rmSync(join(repository, SOURCE)),
      {},
      'Set it once: `npm run update',
    ],
    [
      'a person updated from a file of their own machine',
      () =>
        writeFileSync(join(repository, SOURCE), '{ "source": "/home/ann/starrocks-ha-0.3.0.tgz" }'),
      {},
      'is not a folder, file, git URL or GitHub release',
    ],
    [
      'there is no release',
      () => api.instead.push({ status: 404, value: {} }),
      {},
      'shows no release of acme/starrocks-ha',
    ],
    [
      'an Enterprise Server does not have the project',
      () => api.instead.push({ status: 404, value: {} }),
      { GITHUB_SERVER_URL: 'https://ghe.example' },
      'ghe.example shows no release of acme/starrocks-ha',
    ],
    [
      'an Enterprise Server does not reach github.com',
      () => writeFileSync(join(repository, SOURCE), '{ "source": "github.com/acme/starrocks-ha" }'),
      { GITHUB_SERVER_URL: 'https://ghe.example' },
      'https://api.github.com/repos/acme/starrocks-ha/releases/latest cannot be reached',
    ],
  ])(
    'warns and exits with 0 if %s, instead of failing every week',
    async (_, prepare, env, words) => {
      prepare();
      // So no request leaves this machine.
      const { code, said } = await look({ https_proxy: api.url, ...env });
      expect(said).toContain('::warning');
      expect(said).toContain(words);
      expect(code).toBe(0);
    },
  );

  it('fails, so that GitHub notifies somebody, until it may write and open its pull request', async () => {
    const failure = (words: string) => ({
      code: 1,
      said: expect.stringMatching(
        `::error::E_GITHUB_FORBIDDEN: No pull request offers starrocks-ha ${NEXT}.*${words}`,
      ),
    });
    api.readOnly = true;
    expect(await look()).toEqual(failure('permission'));
    api.readOnly = false;
    api.settings.workflowsMayOpenPullRequests = false;
    expect(await look()).toEqual(
      failure('allow GitHub Actions to create pull requests.*starrocks-ha/update'),
    );
    api.settings.workflowsMayOpenPullRequests = true;
    expect(await look()).toMatchObject({
      code: 0,
      said: expect.stringContaining('#70 was opened'),
    });
  });

  it('does not go back to an older release than that of the repository', async () => {
    const program = readFileSync(TODAY, 'utf8').replaceAll(VERSION, '0.0.9');
    mkdirSync(join(folder, 'older'), { recursive: true });
    const packed = join(folder, 'older/package', BUILT);
    mkdirSync(dirname(packed), { recursive: true });
    writeFileSync(packed, program);
    const older = join(folder, 'older', PACKAGE);
    execFileSync('tar', ['-czf', older, '-C', join(folder, 'older'), 'package']);
    api.assets.set(PACKAGE, readFileSync(older));
    api.assets.set('SHA256SUMS', Buffer.from(`${sha256(older)}  ${PACKAGE}\n`));
    expect(await look()).toMatchObject({
      code: 0,
      said: expect.stringContaining('already has the newest version'),
    });
  });

  it('refuses a release whose checksum does not match', async () => {
    api.assets.set('SHA256SUMS', Buffer.from(`${'0'.repeat(64)}  ${PACKAGE}\n`));
    expect(await look()).toMatchObject({ code: 1, said: expect.stringContaining('E_RELEASE') });
    expect(api.git.branches.size).toBe(0);
  });
});
