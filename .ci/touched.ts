// Prints the stories or the mutations that a change touches, one on each line: `node .ci/touched.ts stories|mutations`.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { patches, pathsOf } from '../test/mutations/patch.ts';

const commitOf = (...words: string[]): string | undefined =>
  spawnSync('git', words, { encoding: 'utf8' }).stdout.trim() || undefined;

/** CHANGE_BASE if git has that commit; else where this branch left main; on main, the commit before this one. */
function baseOfChange(): string {
  const verified = (name: string) =>
    commitOf('rev-parse', '--verify', '--quiet', `${name}^{commit}`);
  const forks = ['origin/main', 'main'].map(main => commitOf('merge-base', main, 'HEAD'));
  const fork = forks.find(commit => commit !== undefined && commit !== verified('HEAD'));
  const named = process.env['CHANGE_BASE'];
  return (named && verified(named)) || fork || verified('HEAD^') || 'HEAD';
}

const pathsFrom = (...words: string[]): string[] =>
  execFileSync('git', [...words, '-z'], { encoding: 'utf8', maxBuffer: 2 ** 28 }).split('\0');

const changed = new Set([
  ...pathsFrom('diff', '--name-only', '--no-renames', baseOfChange()),
  ...pathsFrom('ls-files', '--others', '--exclude-standard'),
]);

/** The stories in test/workflows need act, which a plain run does not build. */
const STORY = /^test\/(?!workflows\/).*\.(sandbox|lab)\.test\.ts$/;

const stories = (): string[] =>
  [...changed]
    .map(path => path.replace(/__snapshots__\/(.*)\.snap$/, '$1'))
    .filter(path => STORY.test(path) && existsSync(path));

const mutations = (): string[] =>
  patches.filter(patch => pathsOf(patch).some(path => changed.has(path))).map(({ name }) => name);

for (const line of new Set(process.argv[2] === 'stories' ? stories() : mutations()))
  process.stdout.write(`${line}\n`);
