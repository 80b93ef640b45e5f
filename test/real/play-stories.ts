import { existsSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import type { TestedFile } from '../reporter.ts';
import { limitMinutesOf } from './shards.ts';
import { fileOf } from './stories.ts';

interface StoryPlayer {
  /** Runs vitest on a file until `signal` kills it. Returns whether it has ended with 0. */
  run(file: string, report: string, signal: AbortSignal): Promise<boolean>;
  /** Has all results so far after each story, because the job may not live to the end. */
  readonly resultsFile: string;
  /** Ends the current story, and starts no further one. */
  readonly signal: AbortSignal;
  print(line: string): void;
}

/** Plays each story in processes of its own, so that one that hangs or crashes costs no other its result. */
export async function playStories(
  stories: readonly string[],
  player: StoryPlayer,
): Promise<TestedFile[]> {
  const results: TestedFile[] = [];
  for (const [index, story] of stories.entries()) {
    if (player.signal.aborted) break;
    player.print(`Story ${index + 1} of ${stories.length}: ${story}`);
    const result = await playStory(story, player);
    results.push(result);
    await writeFile(player.resultsFile, JSON.stringify(results));
    player.print(
      `${story}, after ${Math.ceil(result.seconds / 60)} min: ${result.complaints[0] ?? 'passed'}`,
    );
  }
  return results;
}

async function playStory(
  story: string,
  { run, resultsFile, signal }: StoryPlayer,
): Promise<TestedFile> {
  const [name, report, minutes] = [fileOf(story), `${resultsFile}.part`, limitMinutesOf(story)];
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(), minutes * 60_000);
  const begun = performance.now();
  const end = await run(name, report, AbortSignal.any([signal, limit.signal])).catch(
    (error: Error) => error,
  );
  clearTimeout(timer);
  const files: TestedFile[] = existsSync(report) ? JSON.parse(await readFile(report, 'utf8')) : [];
  await rm(report, { force: true });

  const { passed = 0, tests = [] } = files.find(file => file.name === name) ?? {};
  const complaints = files.flatMap(file => file.complaints);
  if (limit.signal.aborted)
    complaints.push(`failed: It was killed at its limit of ${minutes} minutes.`);
  else if (end instanceof Error) complaints.push(`failed: ${end.message.replace(/\s+/g, ' ')}`);
  else if (complaints.length === 0 && !(end && passed > 0))
    complaints.push(
      signal.aborted
        ? 'failed: It was interrupted.'
        : 'failed: Its process ended without a result.',
    );
  return { name, seconds: (performance.now() - begun) / 1000, passed, tests, complaints };
}
