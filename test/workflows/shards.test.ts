import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { limitMinutesOf, minutesOf, storiesOfShard, totalMinutesOf } from '../real/shards.ts';
import { stories } from '../real/stories.ts';
import measured from '../real/story-minutes.json' with { type: 'json' };
import { STORY_SHARDS } from './story-jobs.ts';

const { strategy, steps } = parse(readFileSync('.github/workflows/nightly.yml', 'utf8')).jobs
  .starrocks;
const limit: number = steps.find(({ run = '' }) => run.includes('test:real'))['timeout-minutes'];
const shards = (strategy.matrix.shard as string[]).map(
  shard => storiesOfShard(stories(), shard) ?? [],
);

it('the shards of a night play each story once', () => {
  expect(shards.flat().sort()).toEqual(stories().sort());
});

it('each shard needs at most half of its time limit', () => {
  expect(Math.max(...shards.map(totalMinutesOf))).toBeLessThanOrEqual(limit / 2);
});

it('each shard has time for its other stories if any one hangs', () => {
  const minutes = shards.flatMap(own =>
    own.map(one => totalMinutesOf(own) - minutesOf(one) + limitMinutesOf(one)),
  );
  expect(Math.max(...minutes)).toBeLessThan(limit);
});

it('each measured time belongs to a story', () => {
  expect(stories()).toEqual(expect.arrayContaining(Object.keys(measured)));
});

it("the jobs of a pull request run each shard of the sandbox's stories once", () => {
  expect(STORY_SHARDS).toEqual(STORY_SHARDS.map((_, at) => `${at + 1}/${STORY_SHARDS.length}`));
});

it('the jobs of a pull request run each other phase of .ci/run once', () => {
  const [, phases = ''] = /^all_phases=(.*)$/m.exec(readFileSync('.ci/run', 'utf8')) ?? [];
  const chosen = readFileSync('.github/workflows/ci.yml', 'utf8').match(/(?<= --only )\S+/g) ?? [];
  expect([...chosen.join().split(','), 'stories'].sort()).toEqual(phases.split(',').sort());
});
