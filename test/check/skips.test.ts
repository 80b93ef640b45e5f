import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';

const CONFIG = `
  import { Reporter } from '${resolve('test/reporter.ts')}';
  const runner = '${resolve('test/story-runner.ts')}';
  export default { cacheDir: 'cache', test: { runner, reporters: [new Reporter()], isolate: false, maxWorkers: 1 } };`;

const TESTS = `
  import { it } from 'vitest';
  import { describeUnless } from '${resolve('test/left-out.ts')}';
  it('passes', () => {});
  describeUnless('fish is missing', 'a suite', () => it('needs fish', () => {}));`;

let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-skips-'));
  symlinkSync(resolve('node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'vitest.config.mjs'), CONFIG);
  writeFileSync(join(folder, 'shell.test.js'), TESTS);
});

afterAll(() => rmSync(folder, { recursive: true }));

function vitest(args: readonly string[] = [], variables: NodeJS.ProcessEnv = {}) {
  const env = { ...process.env, TEST_REPORT: undefined, ...variables };
  const command = ['node_modules/vitest/vitest.mjs', 'run', ...args];
  return spawnSync(process.execPath, command, { cwd: folder, env, encoding: 'utf8' });
}

it('a run that has skipped a test fails, and names the file and the reason', () => {
  expect(vitest()).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('shell.test.js: fish is missing'),
  });
});

it('tests that a person has not chosen fail no run', () => {
  expect(vitest(['-t', 'passes'])).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('1 passed'),
  });
});

it('a share reports only its own tests, and fails if one of them is skipped', () => {
  const outcomes = ['1/2', '2/2'].map(TEST_SHARE => {
    const { status } = vitest([], { TEST_SHARE, TEST_REPORT: 'report.json' });
    const [{ passed, complaints }] = JSON.parse(readFileSync(join(folder, 'report.json'), 'utf8'));
    return { status, passed, complaints };
  });

  expect(outcomes).toEqual([
    { status: 0, passed: 1, complaints: [] },
    { status: 1, passed: 0, complaints: [expect.stringMatching(/^skipped: .*needs fish/)] },
  ]);
});
