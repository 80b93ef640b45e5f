import { execSync, spawnSync } from 'node:child_process';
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
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import { PROGRAM_PATH, UPDATE_SOURCE_FILE_PATH } from '#deploy/features/install/program-files.ts';
import { sealProgram, unsealProgram } from '#deploy/features/install/sealed-program.ts';
import { program } from '../../../program.ts';
import { installCommand } from '../../cli/installed.ts';
import { gitIn } from '../../remote/repository/git-in.ts';

const built = readFileSync(program()[0] ?? '', 'utf8');
const top = mkdtempSync(join(tmpdir(), 'starrocks-ha-launcher-'));
const folder = join(top, 'infra');
const file = join(folder, PROGRAM_PATH);
afterAll(() => rmSync(top, { recursive: true }));

function commit(): void {
  gitIn(top, 'add', '.');
  gitIn(top, 'commit', '-qm', 'the program');
}

beforeAll(() => {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, built);
  gitIn(top, 'init', '-q');
  commit();
});

function start(text: string, words = ['--version'], env = {}) {
  writeFileSync(file, text);
  const options = {
    cwd: folder,
    env: { PATH: process.env['PATH'], ...env },
    encoding: 'utf8',
  } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [file, ...words], options);
  return { status, stdout, stderr };
}

const commandIn = (message: string): string => /`(.*?)`/.exec(message)?.[1] ?? 'false';

it('the bundle is printable ASCII, with no space at the end of a line, and with one last newline', () => {
  expect(/[^ -~\n]| \n|\n\n$|[^\n]$/.exec(built)?.index).toBeUndefined();
});

it.each<[string, (text: string) => string]>([
  ['CRLF and tabs', text => text.replaceAll('\n', '\r\n').replace(/^ +/gm, '\t')],
  ['a licence header, and no last newline', text => text.replace('\n', '\n// © Acme\n').trimEnd()],
])('the program runs without a warning with %s', (_, tidy) => {
  expect(start(tidy(built))).toEqual({ status: 0, stdout: `${VERSION}\n`, stderr: '' });
});

it('a program with a harmless change runs, and warns', () => {
  expect(start(built.replaceAll('cancelled', 'canceled'))).toEqual({
    status: 0,
    stdout: `${VERSION}\n`,
    stderr: expect.stringContaining(`warning: ${PROGRAM_PATH} has been changed`),
  });
});

it.each<[string, (text: string) => string]>([
  ['is cut off', text => text.slice(0, 500_000)],
  ['has lost its last line', text => text.slice(0, text.indexOf('\n// program '))],
  ['crashes later', text => text.replace('function programOf(', 'function other(')],
])('a committed program that %s prints a command that repairs it, and no stack', (_, damage) => {
  writeFileSync(file, damage(built));
  commit();
  const { status, stderr } = start(damage(built));
  expect([status, stderr]).toEqual([
    1,
    expect.stringContaining(`E_PROGRAM_DAMAGED ${PROGRAM_PATH}`),
  ]);
  expect(stderr).not.toMatch(/^\s+at |Error/m);
  execSync(commandIn(stderr), { cwd: folder, stdio: 'pipe' });
  expect(readFileSync(file, 'utf8') === built).toBe(true);
});

it('in a workflow, the damage is an annotation', () => {
  const env = { GITHUB_ACTIONS: 'true', INPUT_MODE: 'check' };
  const { status, stderr } = start(built.replace('function runMode(', 'function other('), [], env);
  expect([status, stderr]).toEqual([
    1,
    expect.stringMatching(/^::error::E_PROGRAM_DAMAGED .*git checkout/m),
  ]);
  expect(stderr).not.toMatch(/^\s+at /m);
});

it('a bug in an intact program keeps its stack', () => {
  const { launcher = '' } = unsealProgram(Buffer.from(built)) ?? {};
  const { status, stderr } = start(
    sealProgram(launcher, '() => Promise.reject(new TypeError("a bug"))'),
    ['help'],
  );
  expect([status, stderr]).toEqual([1, expect.stringMatching(/^TypeError: a bug\n +at /)]);
});

it('if git has no intact copy, the installed command repairs the program, and records no source', () => {
  rmSync(join(top, '.git'), { recursive: true });
  gitIn(top, 'init', '-q');
  expect(start(built, ['init', '--name', 'shop', '--hosts', '192.0.2.1']).status).toBe(0);
  const { stderr } = start(built.slice(0, 500_000));
  commit();
  execSync(commandIn(stderr), { cwd: folder, env: installCommand(top), stdio: 'pipe' });
  expect(readFileSync(file, 'utf8') === built).toBe(true);
  expect(existsSync(join(folder, UPDATE_SOURCE_FILE_PATH))).toBe(false);
});

it.each([
  ['--version', '-V'],
  ['--help', 'help'],
])("the launcher's answer to %s is that of the program to %s", (fixed, computed) => {
  expect(start(built, [fixed])).toEqual(start(built, [computed]));
});

it('an older Node gets one sentence, and can still list the files for the `update` of an older version', () => {
  const asOldNode = join(top, 'old-node.cjs');
  writeFileSync(asOldNode, "Object.defineProperty(process.versions, 'node', { value: '22.9.0' });");
  const env = { NODE_OPTIONS: `--require ${asOldNode}` };

  expect(start(built, ['compile'], env)).toEqual({
    status: 1,
    stdout: '',
    stderr: 'starrocks-ha needs Node 26 or newer, but this is Node 22.9.0.\n',
  });
  expect(JSON.parse(start(built, ['release-files'], env).stdout).version).toBe(VERSION);
});

it('the bundle runs the module that chooses how hints spell a command, although no file uses a name of it', () => {
  const cwd = mkdtempSync(join(top, 'stale-'));
  const installed = join(cwd, 'starrocks-ha.cjs');
  copyFileSync('cluster.yaml', join(cwd, 'cluster.yaml'));
  writeFileSync(installed, built);
  const { stdout, stderr } = spawnSync(process.execPath, [installed, 'compile', '--check'], {
    cwd,
    env: { PATH: process.env['PATH'] },
    encoding: 'utf8',
  });
  expect(stdout + stderr).toContain(`node ${installed} compile`);
});
