import { writeFileSync } from 'node:fs';
import type { RunnerTask, RunnerTestFile } from 'vitest';
import {
  DefaultReporter,
  type TestCase,
  type TestModule,
  type TestSpecification,
} from 'vitest/node';
import { isReal } from './lab/real-images.ts';

/** What `.ci/tally.mjs` adds up. */
export interface TestedFile {
  readonly name: string;
  readonly seconds: number;
  readonly passed: number;
  readonly tests: readonly {
    readonly title: string;
    readonly state: string;
    readonly seconds: number;
  }[];
  /** Tests that failed or were skipped, and errors outside of tests, each on one line. */
  readonly complaints: readonly string[];
}

const INTERVAL_MS = 10_000;

/**
 * Says how far the tests are, also where no terminal shows a live summary, and prints only files that failed. Fails a
 * run that has skipped a test. Writes the result to the file that TEST_REPORT names.
 */
export class Reporter extends DefaultReporter {
  #files = 0;
  #done = 0;
  #passed = 0;
  #began = 0;
  #said = 0;
  /** With `-t` or `FILE:LINE`, the tests that the person has not chosen look like skipped ones. */
  #hasChosenTests = false;

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    super.onTestRunStart(specifications);
    this.#files = specifications.length;
    this.#hasChosenTests =
      this.ctx.config.testNamePattern !== undefined ||
      specifications.some(({ testLines }) => testLines?.length);
    this.#began = this.#said = performance.now();
    this.log(` ${this.#files} test files\n`);
  }

  override onTestModuleEnd(module: TestModule): void {
    super.onTestModuleEnd(module);
    this.#done += 1;
    this.#passed += [...module.children.allTests('passed')].length;
    const now = performance.now();
    if (this.isTTY || now - this.#said < INTERVAL_MS) return;
    this.#said = now;
    const seconds = Math.round((now - this.#began) / 1000);
    this.log(` ${seconds} s: ${this.#done} of ${this.#files} files, ${this.#passed} tests passed`);
  }

  /** The whole error comes at the end, which may be far away. On real StarRocks, each test takes minutes and gets a line. */
  override onTestCaseResult(test: TestCase): void {
    super.onTestCaseResult(test);
    const { state } = test.result();
    if (state === 'failed') this.log(` ${complaintOf(test)}`);
    else if (isReal) this.log(` ${state} in ${Math.round(secondsOf(test))} s: ${test.name}`);
  }

  override printTestModule(module: TestModule): void {
    if (module.state() === 'failed') super.printTestModule(module);
  }

  override reportSummary(files: RunnerTestFile[], errors: unknown[]): void {
    files.forEach(unskipIfRun);
    super.reportSummary(files, errors);
  }

  override onTestRunEnd(
    ...[modules, errors, reason]: Parameters<DefaultReporter['onTestRunEnd']>
  ): void {
    super.onTestRunEnd(modules, errors, reason);
    if (!this.#hasChosenTests && modules.some(hasSkippedTests))
      this.#failForSkips(modules.filter(hasSkippedTests));
    const report = process.env['TEST_REPORT'];
    if (report === undefined) return;
    const files: TestedFile[] = modules.map(tested);
    if (errors.length > 0)
      files.push({ name: '', seconds: 0, passed: 0, tests: [], complaints: errors.map(line) });
    writeFileSync(report, JSON.stringify(files));
  }

  #failForSkips(modules: readonly TestModule[]): void {
    this.log(' This run fails, because it has skipped tests. .ci/run installs what they need.');
    for (const module of modules)
      this.log(`   ${[module.relativeModuleId, ...reasonsToSkip(module)].join(': ')}`);
    process.exitCode = 1;
  }
}

/** The tests that `story-runner.ts` brings along were announced as skipped, and the summary would count them twice. */
function unskipIfRun(task: RunnerTask): void {
  if (task.result?.state === 'pass' || task.result?.state === 'fail') task.mode = 'run';
  if (task.type === 'suite') task.tasks.forEach(unskipIfRun);
}

const testsInShare = (module: TestModule): TestCase[] =>
  [...module.children.allTests()].filter(test => test.meta().isOutsideShare !== true);

/** A failed hook skips the tests of its suite too, and that failure has been reported. */
const hasSkippedTests = (module: TestModule): boolean =>
  module.state() !== 'failed' &&
  testsInShare(module).some(test => test.result().state === 'skipped');

/** `describeUnless` names a suite that this machine cannot run `… (left out: REASON)`. */
const reasonsToSkip = (module: TestModule): Set<string> =>
  new Set(
    [...module.children.allSuites()].flatMap(
      ({ name }) => /\(left out: (.+)\)$/.exec(name)?.[1] ?? [],
    ),
  );

function tested(module: TestModule): TestedFile {
  const tests = testsInShare(module);
  const suites = [module, ...module.children.allSuites()];
  return {
    name: module.relativeModuleId,
    seconds: module.diagnostic().duration / 1000,
    passed: tests.filter(test => test.result().state === 'passed').length,
    tests: tests.map(test => ({
      title: test.name,
      state: test.result().state,
      seconds: secondsOf(test),
    })),
    complaints: [
      ...suites.flatMap(suite =>
        suite.errors().map(error => `failed: ${module.relativeModuleId}: ${line(error)}`),
      ),
      ...tests.filter(test => test.result().state !== 'passed').map(complaintOf),
    ],
  };
}

const secondsOf = (test: TestCase): number => (test.diagnostic()?.duration ?? 0) / 1000;

function complaintOf(test: TestCase): string {
  const { state, errors = [] } = test.result();
  return `${state}: ${test.fullName}: ${errors.map(line).join('; ')}`;
}

/** Enough of an error to know the cause where only the end of a log is left. Messages shorten what was found. */
function line({
  message = '',
  actual,
}: {
  readonly message?: string;
  readonly actual?: unknown;
}): string {
  const found = typeof actual === 'string' && actual !== 'undefined' ? `; found: ${actual}` : '';
  return `${message}${found}`.replace(/\s+/g, ' ').slice(0, 800);
}
