/** From an empty folder to a verified cluster, for each way to get the program. */

import { execFileSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { $ } from 'zx';
import manifest from '../../package.json' with { type: 'json' };
import { Sandbox } from '../sandbox/sandbox.ts';
import { independentTests } from '../story-runner.ts';
import { epilogue } from './epilogue.ts';
import { npxCommand, publish, readmeCommands } from './published.ts';
import { asDeclaredOn } from './result-sentences.ts';

const BUILT = '.github/actions/deploy/dist/index.cjs';

let folder: string;
let tarball: string;
let repository: string;

/** Runs without a network: npm may take nothing but what it is given. */
async function run(cwd: string, [program = '', ...args]: readonly string[], env = {}) {
  const offline = {
    npm_config_offline: 'true',
    npm_config_cache: join(folder, 'cache'),
    // npm has words of its own for standard error.
    npm_config_loglevel: 'error',
  };
  const shell = $({
    cwd,
    env: { ...process.env, ...offline, NO_COLOR: '1', ...env },
    nothrow: true,
    quiet: true,
  });
  const { exitCode, stdout, stderr } = await shell`${program} ${args}`;
  return { status: exitCode, stdout, stderr };
}

const emptyFolder = (name: string): string => {
  const path = join(folder, name);
  mkdirSync(path);
  return path;
};

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-install-'));
  // A list of packages until npm 11, and since npm 12 an object with their names as keys.
  const [packed] = Object.values<{ filename: string; files: { path: string }[] }>(
    JSON.parse(
      execFileSync('npm', ['pack', '--json', '--pack-destination', folder], { encoding: 'utf8' }),
    ),
  );
  repository = publish(join(folder, 'project'));
  tarball = join(folder, packed?.filename ?? '');
  expect(packed?.files.map(({ path }) => path).toSorted()).toEqual([
    BUILT,
    '.github/actions/deploy/dist/licenses.txt',
    'LICENSE',
    'README.md',
    'package.json',
  ]);
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe('a new repository', () => {
  independentTests();

  const cluster = ['--name', 'analytics', '--hosts', '192.0.2.1,192.0.2.2,192.0.2.3'];
  const ways: readonly [
    string,
    () => { readonly install?: readonly string[]; readonly program: readonly string[] },
  ][] = [
    [
      'npm install of the tarball',
      () => ({ install: ['npm', 'install', tarball], program: ['npx', 'starrocks-ha'] }),
    ],
    [
      'npm install from git',
      () => ({
        install: ['npm', 'install', '--allow-git=all', repository],
        program: ['npx', 'starrocks-ha'],
      }),
    ],
    [
      'npx of the tarball',
      () => ({ program: ['npx', '--yes', `--package=${tarball}`, 'starrocks-ha'] }),
    ],
    ['npx from git', () => ({ program: npxCommand(repository) })],
    [
      'the global install of the README',
      () => ({
        install: [
          ...readmeCommands().install.replace('github:OWNER/starrocks-ha', repository).split(' '),
          '--prefix',
          join(folder, 'global'),
        ],
        program: [join(folder, 'global/bin/starrocks-ha')],
      }),
    ],
    [
      'the single file, copied by hand',
      () => {
        copyFileSync(BUILT, join(folder, 'starrocks-ha.cjs'));
        return { program: ['node', join(folder, 'starrocks-ha.cjs')] };
      },
    ],
  ];

  it.each(ways)(
    'is created by `init` via %s, and compiles without node_modules',
    async (name, way) => {
      const home = emptyFolder(name.replaceAll(' ', '-'));
      const { install, program } = way();
      if (install !== undefined) expect(await run(home, install)).toMatchObject({ status: 0 });
      expect(await run(home, [...program, '--version'])).toMatchObject({
        status: 0,
        stdout: `${manifest.version}\n`,
      });
      expect(await run(home, [...program, 'init', 'repository', ...cluster])).toMatchObject({
        status: 0,
        stderr: '',
      });
      const own = join(home, 'repository');
      // Here, only git says where newer releases are, and npm keeps no record of a global install.
      const origin = join(own, '.github/actions/deploy/release.json');
      const source = existsSync(origin) ? JSON.parse(readFileSync(origin, 'utf8')).source : null;
      expect(source).toBe(name.endsWith('from git') ? `file://${join(folder, 'project')}` : null);
      expect(await run(own, ['npm', 'run', 'compile'])).toMatchObject({
        status: 0,
        stdout: expect.stringContaining('compiled for 3 machines of analytics'),
      });
      expect(await run(own, ['npm', 'run', 'compile', '--', '--check'])).toMatchObject({
        status: 0,
      });
      expect(readdirSync(own)).not.toContain('node_modules');
    },
  );
});

describe('a cluster', () => {
  let sandbox: Sandbox;
  beforeAll(async () => {
    sandbox = await Sandbox.start({ hosts: 3, first: 1, network: '127.0.21' });
  });
  afterAll(() => sandbox?.stop());

  it('is deployed and verified from a repository that `init` wrote around its cluster.yaml', async () => {
    const home = emptyFolder('sandbox');
    writeFileSync(join(home, 'cluster.yaml'), sandbox.clusterYaml());
    const key = { SSH_PRIVATE_KEY: sandbox.privateKey };
    expect(await run(home, ['node', resolve(BUILT), 'init'])).toMatchObject({ status: 0 });
    expect(await run(home, ['npm', 'run', 'compile'])).toMatchObject({ status: 0 });
    const deployed = await run(home, ['npm', 'run', 'deploy', '--', '--yes'], key);
    expect(deployed).toMatchObject({
      status: 0,
      stdout: expect.stringContaining(asDeclaredOn(3)),
    });
    expect(await run(home, ['npm', 'run', 'plan'], key)).toMatchObject({ status: 0 });
  });

  epilogue(() => ({
    hosts: sandbox.hosts,
    project: { folder: join(folder, 'sandbox'), env: { SSH_PRIVATE_KEY: sandbox.privateKey } },
  }));
});
