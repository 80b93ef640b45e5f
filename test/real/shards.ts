/** Divides the stories among the jobs of a night, by the minutes that each has taken on real nodes. */
import measured from './story-minutes.json' with { type: 'json' };

/** A story without a measurement counts as a long one. */
const ASSUMED_MINUTES = 30;

export const minutesOf = (story: string): number =>
  (measured as Readonly<Record<string, number>>)[story] ?? ASSUMED_MINUTES;

export const totalMinutesOf = (stories: readonly string[]): number =>
  stories.reduce((sum, story) => sum + minutesOf(story), 0);

/** After this time, a story counts as hanging. A single test may take 25 minutes to fail with a better message. */
export const limitMinutesOf = (story: string): number => 2 * minutesOf(story) + 30;

/** Gives each story, the longest first, to the shard that has the least to do. */
export function balancedShards(stories: readonly string[], count: number): string[][] {
  const shards = Array.from({ length: count }, (): string[] => []);
  for (const story of stories.toSorted((one, other) => minutesOf(other) - minutesOf(one)))
    shards
      .reduce((least, shard) => (totalMinutesOf(shard) < totalMinutesOf(least) ? shard : least))
      .push(story);
  return shards;
}

/** Returns the stories of a shard such as `2/3`; null if there is no such shard. */
export function storiesOfShard(stories: readonly string[], shard: string): string[] | null {
  const [, index, count] = /^(\d+)\/([1-9]\d?)$/.exec(shard) ?? [];
  return count === undefined
    ? null
    : (balancedShards(stories, Number(count))[Number(index) - 1] ?? null);
}
