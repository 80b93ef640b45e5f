import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { EQUIPPED_FILES } from './equipped-files.ts';
import { Reporter } from './reporter.ts';
import { LongFirst } from './sequencer.ts';

/** The same rule as in compiler/run.mjs. */
export const textFiles = {
  name: 'text-files',
  load(id: string) {
    return /\.(sh|yml|md|lua)$/.test(id)
      ? `export default ${JSON.stringify(readFileSync(id, 'utf8'))}`
      : undefined;
  },
};

/** Unit tests see a table of series that never changes, so that a new release of StarRocks fails none of them. */
export const fixedReleaseSeries = {
  name: 'fixed-release-series',
  enforce: 'pre' as const,
  load(id: string) {
    const fixed = new URL('unit/fixed-release-series.json', import.meta.url);
    return id.endsWith('/compiler/releases/release-series.json')
      ? readFileSync(fixed, 'utf8')
      : undefined;
  },
};

/** In a repository that was made from the template, README and workflows belong to its owner. */
const isProject = readFileSync('README.md', 'utf8').startsWith('# starrocks-ha\n');

/** `npm start`: a new cluster that grows. It is the only story of `npm test`. */
const FIRST_STORY = 'test/e2e/start.sandbox.test.ts';

/** A rollout beside clients, a cancelled run, and what GitHub shows. */
const STORIES = ['interruption', 'cancel', 'action', 'told-at-github'].map(
  name => `test/e2e/${name}.sandbox.test.ts`,
);

const UNIT_SETTINGS = {
  setupFiles: ['test/seed.ts', 'test/ways-out-serializer.ts'],
  testTimeout: 120_000,
  hookTimeout: 120_000,
};

const STORY_SETTINGS = { testTimeout: 240_000, hookTimeout: 240_000 };

const OTHER_KINDS = '**/*.{search,kills,sandbox,lab}.test.ts';

/** It needs programs that take minutes to build. */
const LINTERS = 'test/workflows/linters.test.ts';

export default defineConfig({
  plugins: [textFiles],
  test: {
    // The projects below would not hear of --fsModuleCache=false.
    fsModuleCache: !process.argv.includes('--no-cache'),
    // End-to-end tests wait more than they compute, and each file has machines at addresses of its own.
    // The projects below would not hear of --maxWorkers.
    maxWorkers: Number(
      process.env['TEST_WORKERS'] ?? Math.min(4, Math.max(3, availableParallelism())),
    ),
    root: new URL('..', import.meta.url).pathname,
    // `script`, which gives a test its terminal, runs $SHELL, and that may be nologin.
    env: { SHELL: '/bin/sh' },
    globalSetup: 'test/program.ts',
    runner: 'test/story-runner.ts',
    // A missing or obsolete snapshot fails, on every machine. `-u` writes them.
    update: 'none',
    reporters: [new Reporter()],
    // Files share a process, and with it the modules that the first one has loaded.
    isolate: false,
    sequence: { sequencer: LongFirst },
    // On a busy machine, a poll needs longer than the one second that vitest gives it.
    expect: { poll: { timeout: 10_000 } },
    projects: [
      {
        extends: true,
        test: {
          name: 'mutations',
          include: ['test/mutations/**/*.test.ts'],
          testTimeout: 120_000,
          hookTimeout: 120_000,
        },
      },
      {
        extends: true,
        // Its source maps point to sources that it does not bring.
        logLevel: 'error',
        test: {
          name: 'check',
          include: isProject
            ? ['test/check/**/*.test.ts', 'test/workflows/*.test.ts']
            : ['test/check/generated.test.ts'],
          exclude: ['**/*.{lab,sandbox}.test.ts', LINTERS],
          testTimeout: 60_000,
          hookTimeout: 60_000,
          // It imports JSON without saying so, which only a bundler takes.
          server: {
            deps: {
              inline: [/@actions\/(languageservice|workflow-parser)/, /older-workflow-parser/],
            },
          },
        },
      },
      {
        extends: true,
        test: { name: 'linters', include: isProject ? [LINTERS] : [], testTimeout: 60_000 },
      },
      {
        extends: true,
        plugins: [fixedReleaseSeries],
        test: {
          name: 'unit',
          include: ['test/unit/**/*.test.ts', 'test/faults/*.test.ts'],
          exclude: [OTHER_KINDS, ...EQUIPPED_FILES],
          ...UNIT_SETTINGS,
        },
      },
      {
        extends: true,
        plugins: [fixedReleaseSeries],
        test: {
          name: 'equipped',
          include: [...EQUIPPED_FILES],
          exclude: [OTHER_KINDS],
          ...UNIT_SETTINGS,
        },
      },
      // The same tests with the other shells that machines have.
      {
        extends: true,
        test: {
          name: 'oldest-tools',
          include: [
            'test/unit/remote/machine/*/{session,observe,move-data,closed-folders,adopted,ask-release,settle}.test.ts',
          ],
          env: { SHELLS: 'oldest' },
          testTimeout: 120_000,
          hookTimeout: 120_000,
        },
      },
      {
        extends: true,
        test: {
          name: 'shells',
          include: [
            'test/unit/remote/machine/{session/session,observation/observe}.test.ts',
            'test/unit/diagnose/probe.test.ts',
            'test/unit/scripts/entrypoints.test.ts',
          ],
          env: { SHELLS: 'others' },
          testTimeout: 120_000,
          hookTimeout: 120_000,
        },
      },
      // Each tries thousands of states, or kills a program at each of its moments.
      {
        extends: true,
        test: {
          name: 'search',
          include: ['test/unit/**/*.{search,kills}.test.ts'],
          setupFiles: ['test/seed.ts', 'test/ways-out-serializer.ts'],
          testTimeout: 900_000,
        },
      },
      {
        extends: true,
        test: {
          name: 'browser',
          include: ['test/browser/**/*.test.ts'],
          testTimeout: 300_000,
          hookTimeout: 60_000,
        },
      },
      {
        extends: true,
        test: {
          name: 'stand-in',
          include: ['test/stand-in/**/*.test.ts'],
          exclude: ['**/*.lab.test.ts'],
          testTimeout: 90_000,
          hookTimeout: 90_000,
        },
      },
      {
        extends: true,
        test: {
          name: 'vm',
          include: ['test/vm/*.vm.test.ts'],
          testTimeout: 1_800_000,
          hookTimeout: 900_000,
        },
      },
      { extends: true, test: { name: 'start', include: [FIRST_STORY], ...STORY_SETTINGS } },
      { extends: true, test: { name: 'story', include: STORIES, ...STORY_SETTINGS } },
      {
        extends: true,
        test: {
          name: 'sandbox',
          include: ['test/{e2e,faults,workflows}/**/*.sandbox.test.ts'],
          exclude: [FIRST_STORY, ...STORIES],
          ...STORY_SETTINGS,
        },
      },
      {
        extends: true,
        test: {
          name: 'lab',
          include: ['test/{days,e2e,faults,stand-in,systemd,unit,workflows}/**/*.lab.test.ts'],
          testTimeout: 300_000,
          hookTimeout: 300_000,
        },
      },
    ],
  },
});
