import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { reviewPullRequest } from '#deploy/action/review.ts';
import { VERSION } from '#deploy/base/version.ts';
import { findPrivilegedChanges } from '#deploy/features/install/privileged-changes.ts';
import {
  BUNDLED_WORKFLOWS,
  PROGRAM_PATH,
  UPDATE_SOURCE_FILE_PATH,
} from '#deploy/features/install/program-files.ts';
import { versionClaimedBy } from '#deploy/features/install/published-program.ts';
import { Project } from '../../e2e/project.ts';
import { GitHubServer } from '../../github/server.ts';
import { program } from '../../program.ts';
import { three, yaml } from '../planner/review/sides.ts';
import { gitIn } from '../remote/repository/git-in.ts';

const before = process.cwd();
let project: Project;
let api: GitHubServer;
let base: string;

const programOf = (version: string): string => `var VERSION="${version}";\n`;

function write(path: string, content: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

function commit(): string {
  project.commit('a change');
  return gitIn(project.folder, 'rev-parse', 'HEAD');
}

beforeEach(async () => {
  api = await GitHubServer.start();
  project = new Project('');
  process.chdir(project.folder);
  project.compile(yaml(three));
  write(PROGRAM_PATH, programOf('1.0.0'));
  write(UPDATE_SOURCE_FILE_PATH, '{ "source": "github.com/acme/starrocks-ha" }');
  write('.github/operators', 'olga\n');
  base = commit();
  api.publishProgram('acme/starrocks-ha', '1.1.0', programOf('1.1.0'));
});

afterEach(async () => {
  process.chdir(before);
  project.remove();
  await api.stop();
});

const changes = () => findPrivilegedChanges(base, commit(), { GITHUB_API_URL: api.url });

/** Starts the program beside this process, whose GitHub must go on answering. */
async function run(words: readonly string[], env: object = {}) {
  const child = spawn(process.execPath, [...program(), ...words], {
    env: {
      PATH: process.env['PATH'],
      GITHUB_API_URL: api.url,
      GITHUB_REPOSITORY: 'acme/infra',
      ...env,
    },
  });
  const [out, errors, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  return { code, said: out + errors };
}

describe('a changed program', () => {
  it('is the published version only with the checksum of that release', async () => {
    write(PROGRAM_PATH, programOf('1.1.0'));
    expect((await changes()).program?.origin).toEqual({
      kind: 'published',
      version: '1.1.0',
      publisher: 'github.com/acme/starrocks-ha',
    });
    appendFileSync(PROGRAM_PATH, ' ');
    expect((await changes()).program?.origin.kind).toBe('modified');
  });

  it('is not vouched for by a source or a checksum that the pull request brings', async () => {
    const forged = `${programOf('1.1.0')} `;
    api.publishProgram('will/starrocks-ha', '1.1.0', forged);
    write(PROGRAM_PATH, forged);
    write(UPDATE_SOURCE_FILE_PATH, '{ "source": "github.com/will/starrocks-ha" }');
    expect(await changes()).toMatchObject({
      paths: [UPDATE_SOURCE_FILE_PATH],
      program: { origin: { kind: 'modified' } },
    });
  });

  it.each<[string, () => void, string]>([
    [
      'its version has no release',
      () => write(PROGRAM_PATH, programOf('7.0.0')),
      'no release v7.0.0',
    ],
    ['it names no version', () => write(PROGRAM_PATH, ''), 'names no version'],
    ['GitHub refuses', () => api.instead.push({ status: 403, value: {} }), '403'],
    [
      'a proxy answers',
      () => api.instead.push({ status: 200, value: 'Log in' }),
      'did not answer with a release',
    ],
    [
      'updates come from a folder',
      () => {
        gitIn(project.folder, 'restore', PROGRAM_PATH);
        write(UPDATE_SOURCE_FILE_PATH, '{ "source": "../starrocks-ha" }');
        base = commit();
        write(PROGRAM_PATH, programOf('1.1.0'));
      },
      'does not take its updates from releases',
    ],
  ])('is of unknown origin if %s', async (_, arrange, reason) => {
    write(PROGRAM_PATH, programOf('1.1.0'));
    arrange();
    expect((await changes()).program?.origin).toEqual({
      kind: 'unknown',
      reason: expect.stringContaining(reason),
    });
  });

  it('names its version in the bundle, where earlier versions look for it', () => {
    expect(versionClaimedBy(readFileSync(program()[0] ?? ''))).toBe(VERSION);
  });
});

describe('changed privileged files', () => {
  it('are named whether they are new, edited, moved or deleted, and harmless files are not', async () => {
    const added = [
      '.github/workflows/näw one.yml',
      '.npmrc',
      'CODEOWNERS',
      'clusters/.gitattributes',
      'clusters/package.json',
      'clusters/staging/.npmrc',
      'clusters/staging/node_modules/.bin/node',
      'clusters/staging/package.json',
      'node_modules/a/index.js',
    ];
    const planned = ['clusters/staging/cluster.yaml', 'clusters/staging/generated/cluster.json'];
    for (const path of [...added, ...planned, 'README.md', '.github/actions/deploy/docs/ssh.md'])
      write(path, '');
    gitIn(project.folder, 'mv', '.github/operators', 'notes');
    rmSync(PROGRAM_PATH);
    project.compile(yaml(three, 'allow_outage: true\n'));
    const expected = { paths: [...added, PROGRAM_PATH, '.github/operators'].sort(), program: null };
    expect([await findPrivilegedChanges(base, null, {}), await changes()]).toEqual([
      expected,
      expected,
    ]);
  });

  it('come before the plan in `review`', async () => {
    write(PROGRAM_PATH, `${programOf('1.1.0')} `);
    write('.github/operators', 'olga\nwill\n');
    const ran = JSON.parse(
      JSON.stringify(await run(['review']))
        .replaceAll(VERSION, 'VERSION')
        .replace(base.slice(0, 7), 'BASE'),
    );
    expect(ran).toMatchSnapshot({ code: 0 });
  });

  it('come before the plan in one comment, even if none of several clusters changes', async () => {
    project.compile(
      yaml(three).replace('analytics', 'staging').replaceAll('192.168.1.', '192.0.2.'),
    );
    for (const name of ['cluster.yaml', 'generated'])
      cpSync(name, join('clusters/staging', name), { recursive: true });
    project.compile(yaml(three));
    base = commit();
    write(PROGRAM_PATH, programOf('1.1.0'));
    write('.github/operators', 'olga\nwill\n');
    const sha = commit();
    write(
      '.git/event.json',
      JSON.stringify({ pull_request: { number: 7, head: { sha }, base: { sha: base } } }),
    );
    const env = {
      INPUT_MODE: 'review',
      'INPUT_GITHUB-TOKEN': 'token',
      GITHUB_EVENT_PATH: '.git/event.json',
      RUNNER_TEMP: '.git',
    };
    expect((await run([], env)).code).toBe(0);
    expect(api.comments.map(({ body }) => body.split('\n<sub>')[0])).toEqual([
      expect.stringMatching(
        /^<!--.*-->\n> \[!CAUTION\]\n.*is the published version 1\.1\.0.*> - \.github\/operators\n\n## /s,
      ),
    ]);
  });
});

describe('the plan of a pull request', () => {
  const input = {
    clusterFile: 'cluster.yaml',
    generatedFolder: 'generated',
    knownHostsFile: 'none',
  };

  it('warns if backups go to another place', async () => {
    const backup = (endpoint: string) =>
      yaml(
        three,
        `backup: { location: s3://backups/all, properties: { aws.s3.endpoint: "${endpoint}" }, secrets: { aws.s3.access_key: BACKUP_ACCESS_KEY, aws.s3.secret_key: BACKUP_SECRET_KEY } }\n`,
      ).replace('3.3.18', '4.1.8');
    project.compile(backup('https://ours.example'));
    base = commit();
    project.compile(backup('https://theirs.example'));
    expect((await reviewPullRequest({ ...input, baseCommit: base }, {})).markdown).toMatch(
      /\[!WARNING\]\n> Backups copy .*theirs\.example/,
    );
  });

  it('comes from generated/ if the pull request brings a program that knows more keys', async () => {
    project.compile(yaml([...three, '192.168.1.13']));
    appendFileSync('cluster.yaml', 'key_of_tomorrow: true\n');
    const { headline } = await reviewPullRequest(
      { ...input, baseCommit: base, bringsNewerProgram: true },
      {},
    );
    expect(headline).toContain('adds 192.168.1.13');
  });
});

describe('the check of a pull request', () => {
  const check = () => run([], { INPUT_MODE: 'check', RUNNER_TEMP: '.git' });

  it('only warns of a missing CODEOWNERS, but fails for a stale block and for a misnamed list', async () => {
    expect(await check()).toEqual({
      code: 0,
      said: expect.stringMatching(/^::warning.*CODEOWNERS is missing/m),
    });
    write('.github/CODEOWNERS', '# BEGIN starrocks-ha\n/.github @will\n# END starrocks-ha\n');
    expect(await check()).toEqual({
      code: 1,
      said: expect.stringMatching(/^::error.*CODEOWNERS does not match/m),
    });
    gitIn(project.folder, 'mv', '.github/operators', '.github/operators.txt');
    expect(await check()).toEqual({
      code: 1,
      said: expect.stringMatching(/^::error.*operators.txt is not read/m),
    });
  });

  describe('with a secret that the workflows do not pass', () => {
    const checkSince = async (base: string) => {
      write('.git/summary.md', '');
      const env = {
        INPUT_MODE: 'check',
        INPUT_BASE: base,
        RUNNER_TEMP: '.git',
        GITHUB_STEP_SUMMARY: '.git/summary.md',
      };
      const { code, said } = await run([], env);
      return { code, annotations: said.match(/^::\w+(?= title=E_SECRET_MISSING)/gm) ?? [] };
    };

    beforeEach(() => {
      write(PROGRAM_PATH, programOf(VERSION));
      for (const [path, content] of Object.entries(BUNDLED_WORKFLOWS)) write(path, content);
      base = commit();
      project.compile(yaml(three, 'defaults: { fe_secrets: { a_password: LDAP_PASSWORD } }\n'));
    });

    it('fails with the lines to add, and passes once `doctor` has added them', async () => {
      commit();
      expect(await checkSince(base)).toEqual({ code: 1, annotations: ['::error', '::error'] });
      expect(
        readFileSync('.git/summary.md', 'utf8').replace(/line \d+/g, 'line N'),
      ).toMatchSnapshot();
      expect(await run(['doctor', '--github'])).toEqual({
        code: 2,
        said: expect.stringMatching(
          /FAIL .*workflows.*gh secret set LDAP_PASSWORD --env starrocks/s,
        ),
      });
      expect((await run(['doctor', '--github', '--fix'])).code).toBe(0);
      expect(await checkSince(base)).toEqual({ code: 0, annotations: [] });
    });

    it('only warns if main has that gap, and the pull request changes something else', async () => {
      base = commit();
      write(PROGRAM_PATH, programOf('1.1.0'));
      expect(await checkSince(base)).toEqual({ code: 0, annotations: ['::warning', '::warning'] });
    });
  });
});
