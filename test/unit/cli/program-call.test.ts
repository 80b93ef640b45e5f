import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { npmCommand } from '#compiler/base/command-text.ts';
import { type ProgramCall, wordsThatStartProgram } from '#deploy/cli/program-call.ts';
import { installCommand, runInstalled } from './installed.ts';

const PATH = '/usr/bin:/usr/local/bin/';
const BUNDLE = '.github/actions/deploy/dist/index.cjs';
const BY_NPX = {
  file: '/home/ada/.npm/_npx/1f/node_modules/.bin/starrocks-ha',
  env: { npm_lifecycle_event: 'npx' },
};

it.each<[string, Partial<ProgramCall>, string | null]>([
  ['the installed command', {}, 'starrocks-ha'],
  ['a link with another name', { file: '/usr/local/bin/sr' }, 'sr'],
  [
    'a file outside the PATH',
    { file: '/home/ada/my tools/starrocks-ha' },
    "'/home/ada/my tools/starrocks-ha'",
  ],
  ['the single file of a release', { file: '/opt/starrocks-ha.cjs' }, 'node /opt/starrocks-ha.cjs'],
  [
    "pnpm's wrapper",
    { file: `/home/ada/pnpm/node_modules/starrocks-ha/${BUNDLE}` },
    'starrocks-ha',
  ],
  ["the repository's own program", { file: `/home/ada/shop/${BUNDLE}` }, null],
  ['an npm script', { env: { PATH, npm_lifecycle_event: 'repair' } }, null],
  ['a job on GitHub', { env: { PATH, GITHUB_ACTIONS: 'true' } }, null],
  ['npx in a repository', BY_NPX, null],
  ['npx, to write a repository', { ...BY_NPX, command: 'init', isInRepository: false }, null],
  ['npx elsewhere', { ...BY_NPX, isInRepository: false }, BY_NPX.file],
])('after a call through %s, hints begin with words that work', (_, differs, words) => {
  const call = {
    file: '/usr/local/bin/starrocks-ha',
    command: 'look',
    env: { PATH },
    isInRepository: true,
  };
  expect(wordsThatStartProgram({ ...call, ...differs })).toBe(words);
});

it.each([
  ['deploy', 'npm run deploy'],
  ['deploy --hosts a', 'npm run deploy -- --hosts a'],
  ['restart', 'npm run repair -- restart'],
  ["restore 'a  b.npm run'", "npm run restore -- 'a  b.npm run'"],
])('npm starts `%s` as `%s`', (words, line) => {
  expect(npmCommand(words)).toBe(line);
});

describe('the installed command', () => {
  const home = mkdtempSync(join(tmpdir(), 'starrocks-ha-installed-'));
  const installed = installCommand(home);
  afterAll(() => rmSync(home, { recursive: true }));

  /** Writes and compiles a repository with backups, monitoring and operators. */
  function repository(name: string, env: Readonly<Record<string, string>>) {
    const folder = join(home, name);
    const init = runInstalled(home, env, 'init', name, '--name', 'shop', '--hosts', '192.0.2.1-3');
    const more = `monitoring: { host: 192.0.2.1 }
backup:
  location: s3://backups/shop
  every: 1d
  properties: { aws.s3.region: eu-west-1 }
  secrets: { aws.s3.access_key: ACCESS_KEY, aws.s3.secret_key: SECRET_KEY }
`;
    writeFileSync(join(folder, 'cluster.yaml'), more, { flag: 'a' });
    writeFileSync(join(folder, '.github/operators'), 'ada\n');
    const compiled = runInstalled(folder, env, 'compile');
    expect([init.code, compiled.code], init.stderr + compiled.stderr).toEqual([0, 0]);
    const files = readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(entry => join(entry.parentPath, entry.name));
    return {
      said: init.stdout,
      files: new Map(files.map(file => [file.slice(folder.length), readFileSync(file, 'utf8')])),
    };
  }

  it('names itself in hints, and writes the same files as npm', () => {
    const [own, npm] = [
      repository('own', installed),
      repository('npm', { ...installed, npm_lifecycle_event: 'repair' }),
    ];
    expect(own.said).toContain('\n  starrocks-ha deploy\n');
    expect(npm.said).toContain('\n  npm run deploy\n');
    expect(own.files.get('/generated/monitoring/alerts.yml')).toContain(
      '`npm run repair -- restart`',
    );
    expect([...own.files.keys()]).toEqual(
      expect.arrayContaining([...npm.files.keys(), '/.github/CODEOWNERS']),
    );
    expect(
      [...own.files].filter(([path, text]) => npm.files.get(path) !== text).map(([path]) => path),
    ).toEqual([]);
  });

  it("names itself in the compiler's messages, and leaves the user's text as it is", () => {
    const line = 'hosts: [192.0.2.1-3] # `npm run format`';
    writeFileSync(
      join(home, 'cluster.yaml'),
      `cluster: shop\nstarrocks: { version: 4.1.8 }\nmaster_host: 192.0.2.1\n${line}\n`,
    );
    const { stderr } = runInstalled(home, installed, 'compile');
    expect(stderr).toContain('`starrocks-ha format` does it');
    expect(stderr).toContain(line);
  });
});
