/**
 * Runs unit tests without a safety rule each. Arguments: names of patches. Prints a line, an `Answer`, for each patch and
 * each test file that it names.
 */
import { createVitest, type TestCase, type TestModule } from 'vitest/node';
import { fixedReleaseSeries, textFiles } from '../vitest.config.ts';
import { patches } from './patch.ts';
import { idWithout, snapshotPathOf, withoutRules } from './without-rules.ts';

export interface Answer {
  /** How the tests ended that ran, such as `failed: name of the test`. Several may have the same name. */
  readonly outcomes: readonly string[];
  readonly said: string;
}

const wanted = patches.filter(({ name }) => process.argv.includes(name));

const vitest = await createVitest(
  'test',
  {
    config: false,
    watch: false,
    include: [],
    reporters: [{ onTestModuleEnd: answer }],
    update: 'none',
    resolveSnapshotPath: snapshotPathOf,
    isolate: false,
    maxWorkers: 1,
    testTimeout: 20_000,
    hookTimeout: 60_000,
    sequence: {
      sequencer: class {
        sort = async <T>(files: T) => files;
        shard = async <T>(files: T) => files;
      },
    },
  },
  { plugins: [await withoutRules(wanted), textFiles, fixedReleaseSeries] },
);
const project = vitest.getRootProject();
const specifications = wanted.flatMap(patch =>
  [...new Set(patch.missedBy.map(({ file }) => file))].map(file => {
    const names = patch.missedBy
      .filter(one => one.file === file)
      .map(({ name }) => RegExp.escape(name));
    return project.createSpecification(idWithout(patch, file), {
      testNamePattern: new RegExp(`(${names.join('|')})$`),
    });
  }),
);
await vitest.runTestSpecifications(specifications);
await vitest.close();

function answer(module: TestModule): void {
  const tests = [...module.children.allTests()].filter(test => test.result().state !== 'skipped');
  const errors = [...module.errors(), ...tests.flatMap(test => test.result().errors ?? [])];
  const told: Answer = {
    outcomes: [...new Set(tests.map(test => `${outcomeOf(test)}: ${test.name}`))],
    said: errors.map(error => error.message).join('\n'),
  };
  process.stdout.write(`\n${JSON.stringify(told)}\n`);
}

/** A test that does not find its snapshot fails with the rule too, so that failure proves nothing. */
function outcomeOf(test: TestCase): string {
  const { state, errors = [] } = test.result();
  const lacksSnapshot = errors.some(
    ({ message, expected }) => /^Snapshot `.*` mismatched/s.test(message) && expected === undefined,
  );
  return lacksSnapshot ? 'no snapshot' : state;
}
