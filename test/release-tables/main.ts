/** `npm run release-tables`: writes the tables of compiler/releases from the tags of StarRocks. */

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { RELEASE_SERIES } from '#compiler/releases/release-table.ts';
import { tabledReleases } from '#compiler/releases/setting-table.ts';
import { readDeclarations } from './declarations.ts';
import {
  newlyMutableSettings,
  releasesAmong,
  renderSettingTable,
  withNewestPatches,
} from './tables.ts';

const USAGE = `npm run release-tables -- CLONE            writes the tables from a clone of StarRocks
npm run release-tables -- --check URL      fails if that repository has a release that the tables lack
See test/docs/new-release.md.`;

const git = (...words: string[]): string =>
  execFileSync('git', words, { encoding: 'utf8', maxBuffer: 2 ** 26, stdio: 'pipe' });

/** @throws if the repository lacks a release of the tables, which would then lose it */
function releasesIn(repository: string): string[] {
  const refs = git('ls-remote', '--tags', '--refs', '--', repository);
  const releases = releasesAmong(refs.match(/(?<=\trefs\/tags\/).*/g) ?? []);

  const lacking = tabledReleases().filter(release => !releases.includes(release));
  if (lacking.length > 0)
    throw new Error(`${repository} lacks the tags ${lacking.join(', ')}. Fetch all its tags.`);
  return releases;
}

function javaVersionIn(dockerfile: string): number {
  const version = /^ENV JAVA_HOME=\S*java-(\d+)/m.exec(dockerfile)?.[1];
  if (version === undefined) throw new Error("The FE's Dockerfile no longer names its JDK.");
  return Number(version);
}

function writeTables(clone: string, releases: readonly string[], added: readonly string[]): void {
  const read = (release: string, path: string): string =>
    git('-C', clone, 'show', `refs/tags/${release}:${path}`);

  const declarations = new Map(
    releases.map(release => [release, readDeclarations(path => read(release, path))]),
  );
  const series = withNewestPatches(RELEASE_SERIES, releases, release => ({
    newestPatchDate: git(
      '-C',
      clone,
      'tag',
      '--list',
      '--format=%(creatordate:short)',
      release,
    ).trim(),
    javaVersion: javaVersionIn(read(release, 'docker/dockerfiles/fe/fe-ubuntu.Dockerfile')),
  }));

  writeFileSync('compiler/releases/settings.yml', renderSettingTable(declarations));
  writeFileSync('compiler/releases/release-series.json', `${JSON.stringify(series, null, 2)}\n`);

  console.log(`The tables have ${releases.length} releases. New: ${added.join(', ') || 'none'}.`);
  const mutable = newlyMutableSettings(declarations, added);
  if (mutable.length > 0)
    console.log(['Check whether these belong in NEEDS_RESTART:', ...mutable].join('\n  '));
}

function main(): void {
  const { values, positionals } = parseArgs({
    options: { check: { type: 'boolean' } },
    allowPositionals: true,
  });
  const [repository] = positionals;
  if (repository === undefined || positionals.length > 1) throw new Error(USAGE);

  const releases = releasesIn(repository);
  const added = releases.filter(release => !tabledReleases().includes(release));

  if (values.check !== true) writeTables(repository, releases, added);
  else if (added.length === 0) console.log(`The tables have all ${releases.length} releases.`);
  else
    throw new Error(
      `The tables lack StarRocks ${added.join(', ')}. Follow test/docs/new-release.md.`,
    );
}

try {
  main();
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
