/** The jobs of ci.yml that run the sandbox's stories. */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';

const { stories } = parse(readFileSync('.github/workflows/ci.yml', 'utf8')).jobs;

/** One for each job, such as `2/4`. */
export const STORY_SHARDS: readonly string[] = stories.strategy.matrix.shard;

export const PASSED_STORY_JOBS: Readonly<Record<string, string>> = Object.fromEntries(
  STORY_SHARDS.map(shard => [`stories (${shard})`, 'success']),
);
