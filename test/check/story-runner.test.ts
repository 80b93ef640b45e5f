import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { JsonTestResults } from 'vitest/node';
import config from '../vitest.config.ts';

const RUNNER = resolve('test/story-runner.ts');

const PRELUDE = `
  import { beforeAll, describe, it } from 'vitest';
  import { independentTests } from '${RUNNER}';
  const pass = () => {};
  const fail = () => { throw new Error('broken'); };`;

/** The run chooses the tests that have "chosen" in their names. */
const FILES = {
  'e2e/chosen': `
    const done = [];
    it('founds', () => { done.push('founds'); });
    it.skip('is skipped', fail);
    describe.skip('a skipped suite', () => it('is in a skipped suite', fail));
    describe('a suite', () => {
      beforeAll(() => { done.push('hook'); });
      it('grows', () => { done.push('grows'); });
    });
    it('is chosen', ({ expect }) => expect(done).toEqual(['founds', 'hook', 'grows']));
    it('comes later', fail);`,
  'e2e/failure': `
    it('founds', pass);
    it('grows', fail);
    it('shrinks', pass);
    describe('a suite', () => it('is chosen', pass));`,
  'e2e/hook': `
    describe('a suite', () => {
      beforeAll(fail);
      it('founds', pass);
    });
    it('is chosen', pass);`,
  'e2e/independent': `
    independentTests();
    it('is left out', pass);
    it('is chosen and fails', fail);
    it('is chosen and passes', pass);`,
  'e2e/two-stories': `
    it('prepares both', pass);
    describe('side by side', () => {
      independentTests();
      describe.concurrent('one', () => describe('in order', { concurrent: false }, () => {
        it('founds one', fail);
        it('is chosen in one', pass);
      }));
      describe.concurrent('two', () => describe('in order', { concurrent: false }, () => {
        it('founds two', pass);
        it('is chosen in two', pass);
        it('ends two', pass);
      }));
    });
    it('is chosen after both', pass);`,
  'unit/other': `
    it('is left out', pass);
    it('is chosen and fails', fail);
    it('is chosen and passes', pass);`,
};

let folder: string;
let report: JsonTestResults;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-stories-'));
  symlinkSync(resolve('node_modules'), join(folder, 'node_modules'));
  for (const [name, tests] of Object.entries(FILES)) {
    const path = join(folder, `test/${name}.test.js`);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, PRELUDE + tests);
  }
  const settings = {
    cacheDir: join(folder, 'cache'),
    test: { runner: RUNNER, isolate: false, maxWorkers: 1 },
  };
  writeFileSync(join(folder, 'vitest.config.mjs'), `export default ${JSON.stringify(settings)}`);
  const args = ['run', '-t', 'chosen', '--reporter=json', '--outputFile=report.json'];
  spawnSync(process.execPath, ['node_modules/vitest/vitest.mjs', ...args], { cwd: folder });
  report = JSON.parse(readFileSync(join(folder, 'report.json'), 'utf8'));
});

afterAll(() => rmSync(folder, { recursive: true }));

/** Returns for each test of the file its state, or the first line of its error. */
function outcomesOf(file: keyof typeof FILES): Record<string, string> {
  const tests =
    report.testResults.find(({ name }) => name.endsWith(`${file}.test.js`))?.assertionResults ?? [];
  return Object.fromEntries(
    tests.map(test => [test.title, test.failureMessages?.[0]?.split('\n')[0] ?? test.status]),
  );
}

const blockedBy = (name: string): string =>
  `Error: Not run: this test depends on "${name}", which did not pass.`;

it('selecting an e2e test also runs the earlier tests of its file, except skipped ones', () => {
  expect(outcomesOf('e2e/chosen')).toEqual({
    founds: 'passed',
    'is skipped': 'skipped',
    'is in a skipped suite': 'skipped',
    grows: 'passed',
    'is chosen': 'passed',
    'comes later': 'skipped',
  });
});

it('after a failure, the later tests fail without running and name the test that failed first', () => {
  expect(outcomesOf('e2e/failure')).toEqual({
    founds: 'passed',
    grows: 'Error: broken',
    shrinks: blockedBy('grows'),
    'is chosen': blockedBy('grows'),
  });
});

it('a failed hook makes the later tests of an e2e file fail without running', () => {
  expect(outcomesOf('e2e/hook')).toEqual({ founds: 'skipped', 'is chosen': blockedBy('founds') });
});

it.each(['e2e/independent', 'unit/other'] as const)(
  'the tests of %s run independently: a failure does not block the next test',
  file => {
    expect(outcomesOf(file)).toEqual({
      'is left out': 'skipped',
      'is chosen and fails': 'Error: broken',
      'is chosen and passes': 'passed',
    });
  },
);

it('a failure blocks only its own test sequence when a file has several', () => {
  expect(outcomesOf('e2e/two-stories')).toEqual({
    'prepares both': 'passed',
    'founds one': 'Error: broken',
    'is chosen in one': blockedBy('founds one'),
    'founds two': 'passed',
    'is chosen in two': 'passed',
    'ends two': 'skipped',
    'is chosen after both': 'passed',
  });
});

it('the Vitest config uses story-runner.ts as its test runner', () => {
  expect(resolve(config.test?.runner ?? '')).toBe(RUNNER);
});
