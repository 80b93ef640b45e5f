import { execFileSync, spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import released from '#deploy/features/install/earlier-releases.json' with { type: 'json' };
import { MANUAL_PAGES } from '#deploy/features/install/manual.ts';
import { callsIn, shBlock } from '../../../check/examples.ts';
import {
  hasRelease,
  type OldRelease,
  PREVIOUS_VERSION,
  unpackRelease,
} from '../../../old-release.ts';

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-template-'));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** GitHub itself makes the first commit of a repository from a template. */
const BY_GITHUB = { GIT_COMMITTER_NAME: 'GitHub', GIT_COMMITTER_EMAIL: 'noreply@github.com' };

/** A copy of the whole project. */
class Repository {
  readonly at: string;
  constructor(name: string) {
    this.at = join(folder, name);
    mkdirSync(this.at);
    this.git('init', '-q', '-b', 'main');
  }
  git(...args: readonly string[]): string {
    return execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@example.com', ...args], {
      cwd: this.at,
      encoding: 'utf8',
    });
  }
  commit(message: string, env: Readonly<Record<string, string>> = {}): void {
    this.git('add', '-A');
    const own = {
      GIT_AUTHOR_NAME: 'a',
      GIT_AUTHOR_EMAIL: 'a@example.com',
      PATH: process.env['PATH'],
    };
    const committer = { GIT_COMMITTER_NAME: 'a', GIT_COMMITTER_EMAIL: 'a@example.com' };
    execFileSync('git', ['commit', '-qm', message], {
      cwd: this.at,
      env: { ...own, ...committer, ...env },
    });
  }
  files(): string[] {
    return this.git('ls-files').trim().split('\n');
  }
  read(path: string): string {
    return readFileSync(join(this.at, path), 'utf8');
  }
  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.at, path)), { recursive: true });
    writeFileSync(join(this.at, path), text);
  }
  run(command: string, ...args: readonly string[]) {
    const env = { PATH: process.env['PATH'], HOME: folder, NO_COLOR: '1' };
    return spawnSync(command, args, { cwd: this.at, encoding: 'utf8', env });
  }
  program(...args: readonly string[]) {
    return this.run('node', resolve('.github/actions/deploy/dist/index.cjs'), ...args);
  }
}

function copyWorkingTree(into: string): void {
  const listed = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const files = execFileSync('git', listed, { encoding: 'utf8' }).split('\0');
  for (const file of files.filter(existsSync)) {
    mkdirSync(dirname(join(into, file)), { recursive: true });
    copyFileSync(file, join(into, file));
  }
}

const OWN: Readonly<Record<string, string>> = {
  '.github/known_hosts': '192.0.2.1 ssh-ed25519 AAAA\n',
  '.github/workflows/backup.yml': 'on: push\n',
  '.github/workflows/ci.yml':
    'name: our ci\non: [push]\njobs: { a: { steps: [{ run: npm run check }] } }\n',
  'test/smoke/query.sh': 'mysql -e "SELECT 1"\n',
  'test/e2e/reporting-smoke.mjs': "import { parse } from 'yaml';\n",
  'compiler/rules/ours.txt': 'a note\n',
};

describe.each([
  '0.1.0',
  '0.2.0',
  '0.3.0',
  '0.4.0',
  '0.5.0',
  '0.6.0',
  '0.7.0',
  '0.8.0',
  '0.9.0',
  '0.10.0',
  '0.11.0',
] as const)('migrate of a repository from the template of %s', version => {
  it.skipIf(!hasRelease(version))('keeps everything that its owner has written or changed', () => {
    const repository = new Repository(version);
    unpackRelease(version, repository.at);
    repository.commit('Initial commit', BY_GITHUB);
    const { scripts } = JSON.parse(repository.read('package.json'));
    for (const [path, text] of Object.entries(OWN)) repository.write(path, text);
    const changed = [
      '.npmrc',
      'compiler/rules/names.ts',
      '.github/actions/deploy/action.yml',
      '.gitattributes',
    ];
    const texts = changed.map(
      path => `${existsSync(join(repository.at, path)) ? repository.read(path) : ''}# ours\n`,
    );
    for (const [at, path] of changed.entries()) repository.write(path, texts[at] ?? '');
    repository.write('README.md', `${repository.read('README.md')}\n## Our on-call rota\n\nann\n`);
    repository.git('rm', '-q', '.github/workflows/drift.yml');
    repository.run(
      'npm',
      'pkg',
      'set',
      'scripts.typecheck=tsc -p x',
      `scripts.compile=${scripts.compile} && ./ours.sh`,
    );
    // As git or an editor on Windows leaves a file that nobody has changed.
    repository.write(
      'compiler/read.ts',
      repository.read('compiler/read.ts').replaceAll('\n', '\r\n'),
    );
    repository.commit('Ours');

    const { status, stdout, stderr } = repository.program(
      ...callsIn(shBlock('update.md', 'migrate')).flat(),
    );
    expect(status, stdout + stderr).toBe(0);
    repository.git('add', '-A');

    for (const [path, text] of Object.entries(OWN)) expect(repository.read(path), path).toBe(text);
    const places = changed.map(path => (path.endsWith('action.yml') ? `${path}.orig` : path));
    expect(places.map(path => repository.read(path))).toEqual(texts);
    expect(repository.read('README.md')).toMatch(
      /^# The StarRocks cluster analytics\n.*\n## Our on-call rota\n\nann\n$/s,
    );
    expect(repository.read('README.md')).not.toContain('npm ci');
    expect(repository.files()).not.toContain('.github/workflows/drift.yml');
    const manifest = JSON.parse(repository.read('package.json'));
    expect(manifest.scripts).toMatchObject({
      typecheck: 'tsc -p x',
      compile: 'node .github/actions/deploy/dist/index.cjs compile && ./ours.sh',
    });
    // A script needs the one, and a file the other.
    expect(Object.keys({ ...manifest.dependencies, ...manifest.devDependencies }).sort()).toEqual([
      'typescript',
      'yaml',
    ]);
    expect(stdout).toContain('.github/workflows/ci.yml: npm run check');

    const sources = repository
      .files()
      .filter(path => /^(compiler|test|\.ci|\.github\/actions\/deploy\/src)\//.test(path));
    expect(sources.sort()).toEqual(
      [...Object.keys(OWN), ...changed].filter(path => /^(compiler|test)\//.test(path)).sort(),
    );
    const installed = repository.run('npm', 'ci', '--dry-run', '--offline');
    expect(installed.status, installed.stderr).toBe(0);
  });
});

describe('migrate of a repository from the template as it is today', () => {
  let repository: Repository;
  beforeAll(() => {
    repository = new Repository('today');
    copyWorkingTree(repository.at);
    repository.commit('Initial commit', BY_GITHUB);
    repository.write(
      'cluster.yaml',
      repository.read('cluster.yaml').replace('cluster: analytics', 'cluster: sales'),
    );
    repository.write('README.md', '# Our clusters\n');
    expect(repository.program('compile').status).toBe(0);
    repository.commit('Our cluster');
  });

  it('removes nothing while something is not committed', () => {
    repository.write('notes.txt', 'not committed\n');
    expect(repository.program('migrate')).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('E_NOT_COMMITTED'),
    });
    rmSync(join(repository.at, 'notes.txt'));
    expect(repository.git('status', '--porcelain')).toBe('');
  });

  it('names each line that this release refuses, and changes nothing', () => {
    const text = repository.read('cluster.yaml');
    repository.write('cluster.yaml', `${text}no_such_key: 1\n`);
    repository.commit('A key that the repository itself may accept');
    const { status, stderr } = repository.program('migrate');
    expect(status).toBe(1);
    expect(stderr).toMatch(/no_such_key.*--> cluster\.yaml:\d+:1.*no_such_key: 1.*help/s);
    expect(repository.git('status', '--porcelain')).toBe('');
    repository.git('reset', '-q', '--hard', 'HEAD~1');
  });

  it("keeps generated/ and the owner's README, removes the template's sources, and restarts no node", () => {
    const compiled = repository.files().filter(file => file.startsWith('generated/'));
    const { status, stdout, stderr } = repository.program('migrate');
    expect(status, stdout + stderr).toBe(0);
    expect(stdout).toContain('sales: changes nothing on any machine.');
    repository.git('add', '-A');
    expect(repository.files().filter(file => file.startsWith('generated/'))).toEqual(compiled);
    expect(repository.git('diff', '--cached', '--stat', '--', 'generated')).toBe('');
    expect(repository.read('README.md')).toBe('# Our clusters\n');
    expect(
      repository.files().filter(file => /^(compiler|\.ci|test)\/|tsconfig/.test(file)),
    ).toEqual([]);
    expect(repository.files()).toEqual(expect.arrayContaining(Object.keys(MANUAL_PAGES)));
    expect(
      repository.files().filter(file => !(file in MANUAL_PAGES)).length - compiled.length,
    ).toBeLessThan(27);
  });

  it('ends in a repository that compiles, installs and can be updated', () => {
    const compile = repository.run('npm', 'run', 'compile', '--', '--check');
    expect(compile.status, compile.stdout + compile.stderr).toBe(0);
    expect(repository.run('npm', 'ci', '--offline').status).toBe(0);
    expect(repository.program('update', resolve('.'))).toMatchObject({
      status: 0,
      stdout: expect.stringContaining('newest version'),
    });
    expect(repository.program('migrate')).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('E_NOT_A_TEMPLATE'),
    });
  });
});

const SOURCES = /^(compiler|test|\.ci|\.github\/actions\/deploy\/(src|internals))\//;
const sourcesOf = (repository: Repository): string[] =>
  repository.files().filter(path => SOURCES.test(path) && existsSync(join(repository.at, path)));

describe.skipIf(!hasRelease(PREVIOUS_VERSION))('migrate of a clone with the whole history', () => {
  let repository: Repository;
  beforeAll(() => {
    // Today's files, as a commit of the project after its last release.
    const release = released.releases[PREVIOUS_VERSION];
    const objects = execFileSync('git', ['rev-parse', '--git-path', 'objects'], {
      encoding: 'utf8',
    });
    repository = new Repository('clone');
    repository.write('.git/objects/info/alternates', `${resolve(objects.trim())}\n`);
    repository.git('update-ref', 'HEAD', release);
    copyWorkingTree(repository.at);

    const [author = '', committer = ''] = repository
      .git('log', '-1', '--format=%ae %ce')
      .split(/\s/);
    repository.commit('Today', { GIT_AUTHOR_EMAIL: author, GIT_COMMITTER_EMAIL: committer });
  });

  it("takes no file for the user's if nobody has touched the clone", () => {
    const { status, stdout } = repository.program('migrate', '--dry-run');
    expect([status, stdout.trimEnd().split('\n')]).toEqual([
      2,
      [expect.stringMatching(/^Removes .* "Today"\./), expect.stringMatching(/^Writes /)],
    ]);
  });

  it("keeps the user's files, also if the user has built the program since", () => {
    const program = '.github/actions/deploy/dist/index.cjs';
    repository.write('compiler/read.ts', `${repository.read('compiler/read.ts')}// ours\n`);
    repository.write('test/ours.ts', "import '../compiler/compile.ts';\n");
    repository.write(program, `${repository.read(program)}// ours\n`);
    repository.commit('Our build');

    const { status, stdout, stderr } = repository.program('migrate');
    expect(status, stdout + stderr).toBe(0);
    expect(sourcesOf(repository)).toEqual(['compiler/read.ts', 'test/ours.ts']);
    expect(stdout).toContain('test/ours.ts: compiler/compile.ts');
  });
});

describe('migrate of a download that a person has committed', () => {
  let repository: Repository;
  beforeAll(() => {
    repository = new Repository('download');
    copyWorkingTree(repository.at);
    repository.write('scripts/ours.sh', 'true\n');
    repository.write('.github/workflows/ours.yml', 'on: push\n');
    repository.commit('Initial commit', { GIT_COMMITTER_EMAIL: 'noreply@example.com' });
    repository.write('test/ours.sh', 'true\n');
    repository.commit('Our test');
  });

  it.each([[[]], [['--copied-in', 'no-such-commit']]])(
    "removes nothing with the options %j, because any commit may hold the user's files",
    options => {
      expect(repository.program('migrate', ...options)).toMatchObject({
        status: 1,
        stderr: expect.stringMatching(/E_NOT_A_TEMPLATE.*--copied-in/s),
      });
      expect(repository.git('status', '--porcelain')).toBe('');
    },
  );

  it("removes the project's files of the commit that the person names, and no others", () => {
    const { status, stdout, stderr } = repository.program('migrate', '--copied-in', 'HEAD~1');
    expect(status, stdout + stderr).toBe(0);
    expect(sourcesOf(repository)).toEqual(['test/ours.sh']);
    expect(repository.git('status', '--porcelain', '--', '*/ours.*')).toBe('');
  });
});

it('migrate keeps the files and edits that git does not show, and so could not restore', () => {
  const page = '.github/actions/deploy/docs/update.md';
  const hidden = {
    '.vscode/settings.json': '{ "ignored": true }\n',
    '.npmrc': 'registry=https://npm.example.com\n',
    'test/README.md': 'Our notes.\n',
    [`${page}.orig`]: 'An earlier text of ours.\n',
  };
  const repository = new Repository('hidden');
  repository.write('.git/info/exclude', '.vscode/\n*.orig\n');
  copyWorkingTree(repository.at);
  repository.commit('Initial commit', BY_GITHUB);
  repository.write(page, 'Our page.\n');
  repository.commit('Our page');
  repository.git('update-index', '--skip-worktree', '.npmrc');
  repository.git('update-index', '--assume-unchanged', 'test/README.md');
  for (const [path, text] of Object.entries(hidden)) repository.write(path, text);

  const { status, stdout, stderr } = repository.program('migrate');

  expect(status, stdout + stderr).toBe(0);
  const textOf = (path: string) => existsSync(join(repository.at, path)) && repository.read(path);
  expect(Object.keys(hidden).map(textOf)).toEqual(Object.values(hidden));
  expect(textOf(`${page}.orig.orig`)).toBe('Our page.\n');
});

const versions = Object.keys(released.releases) as OldRelease[];

it.skipIf(!versions.every(hasRelease))(
  '`update` knows the workflows of the earlier releases, byte for byte',
  () => {
    const { status, stderr } = spawnSync('node', ['.ci/earlier-releases.mjs', '--check'], {
      encoding: 'utf8',
    });
    expect(status, stderr).toBe(0);
  },
);
