import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { playStories } from '../real/play-stories.ts';
import { limitMinutesOf, storiesOfShard } from '../real/shards.ts';
import { fileOf } from '../real/stories.ts';
import { resultLines, whyDiskIsTooSmall } from '../real/trial.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-stories-'));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
});

afterEach(() => {
  vi.useRealTimers();
  rmSync(folder, { recursive: true });
});

type Run = Parameters<typeof playStories>[1]['run'];

const passes: Run = async (name, report) => {
  writeFileSync(report, JSON.stringify([{ name, passed: 1, tests: [], complaints: [] }]));
  return true;
};

const hangs: Run = async (_name, _report, signal) => {
  const killed = once(signal, 'abort');
  vi.advanceTimersByTime(limitMinutesOf('b') * 60_000);
  await killed;
  return false;
};

const written = (): string[][] =>
  JSON.parse(readFileSync(join(folder, 'tested.json'), 'utf8')).map(
    (one: { complaints: string[] }) => one.complaints,
  );

const playThree = (second: Run, signal = new AbortController().signal) =>
  playStories(['a', 'b', 'c'], {
    run: (file, ...rest) => (file === fileOf('b') ? second : passes)(file, ...rest),
    resultsFile: join(folder, 'tested.json'),
    signal,
    print: () => undefined,
  });

it.each<[string, Run, string]>([
  ['hangs', hangs, 'killed at its limit of 90 minutes'],
  ['crashes', async () => false, 'without a result'],
  ['ends with 0 and has run no test', async () => true, 'without a result'],
  ['cannot begin', () => Promise.reject(new Error('mvn is missing')), 'mvn is missing'],
])(
  'a story that %s fails, and the stories before and after it keep their results',
  async (_, second, cause) => {
    await playThree(second);
    expect(written()).toEqual([[], [expect.stringContaining(cause)], []]);
  },
);

it('a result is written before the next story begins, and none begins after an interruption', async () => {
  const interruption = new AbortController();
  let before: unknown;
  await playThree(async () => {
    before = written();
    interruption.abort();
    return false;
  }, interruption.signal);
  expect([before, written()]).toEqual([[[]], [[], ['failed: It was interrupted.']]]);
});

it.each(['0/3', '4/3', '1/0', '2', ''])('there is no shard "%s"', shard => {
  expect(storiesOfShard(['a'], shard)).toBeNull();
});

it("a trial's result tells the step that has failed from those that could not run after it", () => {
  const tests = [
    { title: 'deploy', state: 'passed', seconds: 61.2 },
    { title: 'upgrade', state: 'failed', seconds: 300 },
    { title: 'roll back', state: 'failed', seconds: 0 },
  ];
  const result = {
    name: '',
    passed: 1,
    tests,
    complaints: ['failed: upgrade: no leader', 'Not run'],
    seconds: 400,
  };
  expect(
    resultLines([{ name: 'starrocks/fe-ubuntu:4.1.8', digest: 'sha256:12ab' }], result),
  ).toEqual([
    'starrocks/fe-ubuntu:4.1.8',
    '  sha256:12ab',
    'passed   61 s  deploy',
    'failed  300 s  upgrade',
    'not run        roll back',
    'After 7 min: failed: upgrade: no leader',
  ]);
});

it.each([
  [40, 100, 4, null],
  [30, 100, 4, 'has 30 GB free, and needs about 33 GB'],
  [40, 1000, 0, 'has 40 GB free, and needs about 58 GB'],
  [200, 10_000, 4, null],
])(
  'the trial judges a disk with %i of %i GB free, before %i images: %s',
  (bavail, blocks, images, why) =>
    expect(whyDiskIsTooSmall({ bavail, blocks, bsize: 1e9 }, images)).toBe(why),
);
