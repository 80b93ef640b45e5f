import { spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { program } from '../program.ts';
import { ArgvWatch } from './argv-watch.ts';
import { codesOf, QUERY_PORT } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';
import { killedAt } from './killed-runner.ts';
import { formsOf } from './secret-forms.ts';

let watch: ArgvWatch;
/** The output of all commands in this file. */
let said = '';

const [FIRST, SECOND, THIRD] = [
  `marked "f1rst/w=rd' \\ of root`,
  'marked second+word',
  'marked-third%20word',
] as const;
const forms = [FIRST, SECOND, THIRD].flatMap(formsOf);
/**
 * Root's password changes on a running cluster, as a person does it in a terminal. The tests build on one another. FEs of
 * this release write statements into their logs as they were sent.
 */
const cluster = await clusterInSandbox();

beforeAll(async () => {
  watch = new ArgvWatch(forms);
  cluster.declare({ password: true });
  cluster.project.env = { STARROCKS_PASSWORD: FIRST };
  await cluster.deploy();
});

afterAll(() => watch?.end());

/**
 * Runs `starrocks-ha password` with these two passwords in its environment.
 * @param answer of a person in a terminal; without one, nobody is asked
 */
function change(
  old: string,
  wanted: string,
  answer?: string,
): Promise<{ code: number | null; stdout: string }> {
  const { project } = cluster;
  const files = [
    '--generated',
    project.generated,
    '--cluster',
    join(project.folder, 'cluster.yaml'),
  ];
  const words = [
    process.execPath,
    ...program(),
    'password',
    ...files,
    '--identity',
    project.keepKey(),
  ];
  const inTerminal = [
    'script',
    '--quiet',
    '--return',
    '--command',
    words.map(shellQuote).join(' '),
    '/dev/null',
  ];
  const [command = '', ...args] = answer === undefined ? [...words, '--yes'] : inTerminal;
  const child = spawn(command, args, {
    env: {
      PATH: process.env['PATH'],
      USER: 'ada',
      STARROCKS_PASSWORD: old,
      STARROCKS_PASSWORD_NEW: wanted,
    },
  });
  let stdout = '';
  child.stdout.on('data', chunk => {
    stdout += chunk;
    if (answer !== undefined && / \[y\/N\] $/.test(stdout)) child.stdin.write(`${answer}\n`);
  });
  child.stderr.on('data', chunk => (said += chunk));
  return new Promise(done =>
    child.once('close', code => {
      said += stdout;
      done({ code, stdout });
    }),
  );
}

/** Returns for each FE whether root logs in there with this password. */
const takes = (password: string): Promise<boolean[]> =>
  Promise.all(
    cluster.hosts.map(async ({ address: host }) => {
      try {
        (await createConnection({ host, port: QUERY_PORT, user: 'root', password })).destroy();
        return true;
      } catch (error) {
        expect(String(error)).toContain('Access denied');
        return false;
      }
    }),
  );

const everywhere = [true, true, true];
const nowhere = [false, false, false];

it('`password` shows its plan in a terminal, and changes nothing without a yes', async () => {
  const { code, stdout } = await change(FIRST, SECOND, '');
  expect([code, stdout]).toEqual([
    2,
    expect.stringMatching(/set root's password.+Change it\?.+Nothing was changed/s),
  ]);
  expect(await takes(FIRST)).toEqual(everywhere);
});

it("`password` changes root's password on every FE, restarts nothing, and says what to do next", async () => {
  const before = await cluster.containers();
  const { code, stdout } = await change(FIRST, SECOND, 'y');
  expect(code, said).toBe(0);
  expect(stdout).toMatch(
    /lab: the new password is in effect\. Now put it into STARROCKS_PASSWORD, /,
  );
  expect([await takes(SECOND), await takes(FIRST)]).toEqual([everywhere, nowhere]);
  expect(await cluster.touchedSince(before)).toEqual([]);
});

it('deploys fail with E_PASSWORD_WRONG after a password change until they get the new password', async () => {
  const [problem] = (await cluster.run('deploy')).problems;
  expect(problem).toMatchObject({
    code: 'E_PASSWORD_WRONG',
    hint: expect.stringContaining('If it was changed'),
  });
  cluster.project.env = { STARROCKS_PASSWORD: SECOND };
  expect(codesOf(await cluster.run('deploy'))).toEqual([]);
});

it('`password` succeeds when it runs again, and says that the new password is already in force', async () => {
  const { code, stdout } = await change(FIRST, SECOND);
  expect([code, stdout]).toEqual([
    0,
    expect.stringMatching(/^lab: the new password is in effect already\. Now put/m),
  ]);
});

it('a password change that is killed midway is finished by the next run', async () => {
  cluster.project.env = { STARROCKS_PASSWORD: SECOND, STARROCKS_PASSWORD_NEW: THIRD };
  await killedAt(cluster.project, /set root's password/, undefined, 'password');
  expect((await change(SECOND, THIRD)).code, said).toBe(0);
  expect([await takes(THIRD), await takes(SECOND)]).toEqual([everywhere, nowhere]);
});

it('`password` refuses a change if the current password is wrong', async () => {
  const { code, stdout } = await change(FIRST, SECOND);
  expect([code, stdout]).toEqual([1, expect.stringContaining('E_PASSWORD_WRONG')]);
  expect(await takes(THIRD)).toEqual(everywhere);
});

it('`password` leaks no password into its output, the arguments of a process, or a file on the machines', async () => {
  expect(forms.filter(form => said.includes(form))).toEqual([]);
  expect(await watch.end()).toMatchObject({ hits: [] });
  const files = cluster.hosts.flatMap(({ deployDir }) =>
    readdirSync(deployDir, { recursive: true, withFileTypes: true }).flatMap(entry =>
      entry.isFile() ? [join(entry.parentPath, entry.name)] : [],
    ),
  );
  const outputs = cluster.hosts.flatMap(({ address, engine }) =>
    engine.containers.map(({ log }) => ({ file: `output on ${address}`, text: log })),
  );
  const texts = [...outputs, ...files.map(file => ({ file, text: readFileSync(file, 'latin1') }))];
  // Otherwise these files would prove nothing.
  expect(texts.some(({ text }) => text.includes('SET PASSWORD'))).toBe(true);
  expect(texts.some(({ text }) => text.includes('"mode":"password"'))).toBe(true);
  expect(
    texts.filter(({ text }) => forms.some(form => text.includes(form))).map(({ file }) => file),
  ).toEqual([]);
});

epilogue(() => {
  cluster.project.env = { STARROCKS_PASSWORD: THIRD };
  return cluster;
});
