import {
  type RunnerTask,
  type RunnerTestSuite,
  type TestContext,
  TestRunner,
  type TestTryOptions,
} from 'vitest';
import { skipIfOutsideShare } from './share.ts';

const independentSuites = new WeakSet<RunnerTask>();

/**
 * Declares that no test needs what a direct child of the calling suite or file leaves behind. A child that is a suite
 * is then a story of its own.
 */
export function independentTests(): void {
  const { suite, file } = TestRunner.getCurrentSuite();
  independentSuites.add(suite ?? file);
}

/**
 * Runs each file of test/e2e as a story, in which a test continues from the state that the tests before it have left.
 * A chosen test (`-t`, `.only`, `FILE:LINE`) brings these tests along, and fails at once unless they have all passed.
 * @public vitest.config.ts names it by its path
 */
export default class StoryRunner extends TestRunner {
  readonly #skippedInSource = new WeakSet<RunnerTask>();

  /** Vitest calls this while it collects. Later, a test that `-t` has left out looks the same as `it.skip`. */
  override extendTaskContext(context: TestContext): TestContext {
    if (withAncestors(context.task).some(({ mode }) => mode === 'skip' || mode === 'todo'))
      this.#skippedInSource.add(context.task);
    skipIfOutsideShare(context.task);
    return super.extendTaskContext(context);
  }

  override onBeforeRunSuite(suite: RunnerTestSuite): Promise<void> {
    if (suite === suite.file) {
      const chosen = testsIn(suite).filter(({ mode }) => mode === 'run');
      const needed = chosen.flatMap(test => this.#prerequisitesOf(test));
      for (const task of needed.flatMap(withAncestors)) task.mode = 'run';
    }
    return super.onBeforeRunSuite(suite);
  }

  override onBeforeTryTask(test: RunnerTask, options: TestTryOptions): void {
    super.onBeforeTryTask(test, options);
    const unmet = this.#prerequisitesOf(test).find(({ result }) => result?.state !== 'pass');
    if (unmet !== undefined)
      throw new Error(`Not run: this test depends on "${unmet.name}", which did not pass.`);
  }

  #prerequisitesOf(test: RunnerTask): RunnerTask[] {
    if (!test.file.name.startsWith('test/e2e/')) return [];
    const tests = testsIn(test.file);
    return tests
      .slice(0, tests.indexOf(test))
      .filter(
        earlier =>
          !this.#skippedInSource.has(earlier) && withAncestors(test).includes(storyOf(earlier)),
      );
  }
}

/** Returns the file, suite or single test beyond which nothing depends on `task`. */
function storyOf(task: RunnerTask): RunnerTask {
  const parent = task.suite ?? task.file;
  return task === task.file || independentSuites.has(parent) ? task : storyOf(parent);
}

function withAncestors(task: RunnerTask): RunnerTask[] {
  return task === task.file ? [task] : [task, ...withAncestors(task.suite ?? task.file)];
}

function testsIn(task: RunnerTask): RunnerTask[] {
  return task.type === 'test' ? [task] : task.tasks.flatMap(testsIn);
}
