import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { VERSION } from '#deploy/base/version.ts';
import type { TestedFile } from '../reporter.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-nightly-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

const table = (): string[] =>
  execFileSync(process.execPath, ['.ci/story-table.mjs', folder], { encoding: 'utf8' })
    .trim()
    .split('\n')
    .slice(2);

function reported(
  job: string,
  release: string,
  tested: Readonly<Record<string, readonly string[]>>,
  more = {},
): void {
  const files = Object.entries(tested).map(
    ([story, complaints]): TestedFile => ({
      name: story && `test/e2e/${story}.lab.test.ts`,
      seconds: 100,
      passed: 1,
      tests: [],
      complaints,
    }),
  );
  const required = release === '4.1.8' ? ['first', 'life'] : [];
  const about = {
    release,
    stories: ['first', 'life', 'release'],
    required,
    leftOut: ['release'],
    why: 'no next release',
    ...more,
  };
  mkdirSync(join(folder, job));
  writeFileSync(join(folder, job, 'about.json'), JSON.stringify(about));
  writeFileSync(join(folder, job, 'tested.json'), JSON.stringify(files));
}

it('the nightly table joins the shards of each release, with the first cause of each failure', () => {
  reported('a', '4.1.8', { first: [] });
  reported('b', '4.1.8', {
    life: ['failed: a cluster > grows: no | leader', 'failed: a cluster > shrinks: Not run'],
  });
  reported('c', '3.5.21', { life: [] });
  expect(table()).toEqual([
    '| story | 3.5.21 | 4.1.8 |',
    '| --- | --- | --- |',
    '| first | ❓ no result: see the log of its job | ✅ 2 min |',
    '| life | ✅ 2 min | ❌ grows: no &#124; leader |',
    '| release | ➖ no next release | ➖ no next release |',
  ]);
});

it('a story that has never passed gets a table of its own', () => {
  reported(
    'a',
    '4.1.8',
    { first: [], lake: ['failed: no leader'] },
    { stories: ['first', 'lake'], unproven: ['lake'] },
  );
  expect(table().filter(line => /^(?:#|\| (?:first|lake))/.test(line))).toEqual([
    '| first | ✅ 2 min |',
    '### Never passed before, and not needed for a release',
    '| lake | ❌ no leader |',
  ]);
});

it('no release waits for the story on object storage, but for the others of the recommended release', () => {
  writeFileSync(join(folder, 'docker'), `#!/bin/sh\necho 'no such manifest' >&2\nexit 1\n`, {
    mode: 0o755,
  });
  const words = [
    'compiler/run.mjs',
    'test/real/main.ts',
    '--release',
    RECOMMENDED_RELEASE,
    '--report',
    folder,
  ];
  spawnSync(process.execPath, words, { env: { PATH: `${folder}:${process.env['PATH']}` } });

  const { stories, required } = JSON.parse(readFileSync(join(folder, 'about.json'), 'utf8'));
  expect([
    stories.includes('object-storage'),
    required.includes('object-storage'),
    required.includes('first'),
  ]).toEqual([true, false, true]);
});

it.each([
  ['--help', 0, 'stdout'],
  ['--no-such-option', 1, 'stderr'],
] as const)(
  '`test:real %s` prints the usage without a stack trace, and exits with %i',
  (option, code, stream) => {
    const result = spawnSync(process.execPath, ['compiler/run.mjs', 'test/real/main.ts', option], {
      encoding: 'utf8',
    });
    expect([result.status, result[stream]]).toEqual([
      code,
      expect.stringContaining('trial [--object-storage]'),
    ]);
    expect(result.stderr).not.toMatch(/^\s+at /m);
  },
);

it.each<[string, Readonly<Record<string, readonly string[]>> | null, number]>([
  ['has passed', { first: [], life: [] }, 0],
  [
    'has failed only in a change of the series',
    { first: [], life: [], release: ['failed: no leader'] },
    0,
  ],
  ['has failed', { first: [], life: ['failed: no leader'] }, 1],
  ['has an error outside of its stories', { first: [], life: [], '': ['Unhandled rejection'] }, 1],
  ['lacks a result', { first: [] }, 1],
  ['has no report', null, 1],
])(
  'a release, beside a failure on another series, where the recommended release %s',
  (_, tested, code) => {
    reported('a', '3.5.21', { first: ['failed: no leader'] });
    if (tested !== null) reported('b', '4.1.8', tested);
    const env = { GITHUB_REF_NAME: `v${VERSION}` };
    expect(spawnSync(process.execPath, ['.ci/release.mjs', 'judge', folder], { env }).status).toBe(
      code,
    );
  },
);

it.each([
  [
    'no such manifest: docker.io/starrocks/fe-ubuntu:9.9.9',
    0,
    '| life | ➖ no image of 9.9.9 yet |',
  ],
  [
    'toomanyrequests: You have reached your pull rate limit',
    1,
    '| life | ❓ no result: see the log of its job |',
  ],
])(
  'the nightly test skips a release without an image, and fails on other errors of the registry: "%s" exits with %i',
  (answer, code, line) => {
    writeFileSync(join(folder, 'docker'), `#!/bin/sh\necho '${answer}' >&2\nexit 1\n`, {
      mode: 0o755,
    });
    const words = [
      'compiler/run.mjs',
      'test/real/main.ts',
      '--release',
      '9.9.9',
      '--report',
      join(folder, 'job'),
    ];
    const env = { PATH: `${folder}:${process.env['PATH']}` };
    const { status, stderr } = spawnSync(process.execPath, words, { env, encoding: 'utf8' });
    expect(status, stderr).toBe(code);
    expect(table()).toContain(line);
  },
);
