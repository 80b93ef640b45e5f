// Prints the stories or the mutations that a change touches, one on each line: `node .ci/touched.ts stories|mutations`.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { patches, pathsOf } from '../test/mutations/patch.ts';

const commitOf = (...words: string[]): string | undefined =>
  spawnSync('git', words, { encoding: 'utf8' }).stdout.trim() || undefined;

/** CHANGE_BASE if git has that commit; else where this branch left main; on main, the last earlier bundle. */
function baseOfChange(): string {
  const verified = (name: string) =>
    commitOf('rev-parse', '--verify', '--quiet', `${name}^{commit}`);
  const forks = ['origin/main', 'main'].map(main => commitOf('merge-base', main, 'HEAD'));
  const fork = forks.find(commit => commit !== undefined && commit !== verified('HEAD'));
  const named = process.env['CHANGE_BASE'];
  const earlierBundle = commitOf('rev-list', '-1', 'HEAD^', '--', '.github/actions/deploy/dist');
  return (named && verified(named)) || fork || earlierBundle || 'HEAD';
}

const pathsFrom = (...words: string[]): string[] =>
  execFileSync('git', [...words, '-z'], { encoding: 'utf8', maxBuffer: 2 ** 28 }).split('\0');

const changed = new Set([
  ...pathsFrom('diff', '--name-only', '--no-renames', baseOfChange()),
  ...pathsFrom('ls-files', '--others', '--exclude-standard'),
]);

/** The stories in test/workflows need act, which a plain run does not build. */
const STORY = /^test\/(?!workflows\/).*\.(sandbox|lab)\.test\.ts$/;

/** A helper that more stories import is common to them, and the share of a plain run tries it. */
const MOST_STORIES_OF_HELPER = 3;

/** Returns a story's own file, its snapshots and the helpers that it imports. */
function filesOfStory(story: string): string[] {
  const imports = readFileSync(story, 'utf8').match(/(?<=from ')\.[^']+/g) ?? [];
  const snapshots = story.replace(/[^/]+$/, '__snapshots__/$&.snap');
  return [story, snapshots, ...imports.map(path => join(dirname(story), path))];
}

function stories(): string[] {
  const all = [...pathsFrom('ls-files'), ...changed].filter(
    path => STORY.test(path) && existsSync(path),
  );
  const uses = [...new Set(all)].flatMap(story =>
    filesOfStory(story).map(file => ({ story, file })),
  );
  return [...Map.groupBy(uses, ({ file }) => file)]
    .filter(([file, users]) => changed.has(file) && users.length <= MOST_STORIES_OF_HELPER)
    .flatMap(([, users]) => users.map(({ story }) => story));
}

const mutations = (): string[] =>
  patches.filter(patch => pathsOf(patch).some(path => changed.has(path))).map(({ name }) => name);

for (const line of new Set(process.argv[2] === 'stories' ? stories() : mutations()))
  process.stdout.write(`${line}\n`);
