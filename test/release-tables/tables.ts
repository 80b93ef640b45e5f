/** Makes the tables of compiler/releases from the tags of StarRocks. */

import { isDeepStrictEqual } from 'node:util';
import {
  compareReleases,
  isAtLeast,
  type ReleaseSeries,
  seriesOf,
} from '#compiler/releases/release-table.ts';
import type { SettingChange } from '#compiler/releases/setting-table.ts';
import type { Declarations, ReleaseDeclarations } from './declarations.ts';

const OLDEST_RELEASE = '2.5.0';

/** Returns the releases among the names of tags, the oldest first. Candidates and test builds are none. */
export const releasesAmong = (tags: readonly string[]): string[] =>
  tags
    .filter(tag => /^\d+\.\d+\.\d+$/.test(tag) && isAtLeast(tag, OLDEST_RELEASE))
    .sort(compareReleases);

function historyOf(
  name: string,
  releases: readonly (readonly [release: string, Declarations])[],
): SettingChange[] {
  return releases.flatMap(([release, declarations], position): SettingChange[] => {
    const declared = declarations.get(name);
    if (isDeepStrictEqual(declared, releases[position - 1]?.[1].get(name))) return [];
    return declared === undefined
      ? [[release]]
      : [[release, declared.type, declared.isMutable, declared.byDefault]];
  });
}

/**
 * Returns the text of settings.yml, whose format setting-table.ts explains.
 * @param releases the oldest first
 */
export function renderSettingTable(releases: ReadonlyMap<string, ReleaseDeclarations>): string {
  const lines = (['fe', 'be', 'variable'] as const).flatMap(owner => {
    const owned = [...releases].map(([release, all]) => [release, all[owner]] as const);
    const names = new Set(owned.flatMap(([, declarations]) => [...declarations.keys()]));
    return [...names]
      .sort()
      .map(name => `${owner}.${name}: ${JSON.stringify(historyOf(name, owned))}`);
  });

  return [
    '# Written by `npm run release-tables`. setting-table.ts explains the format.',
    '# biome-ignore-all format: each name must stay on one line',
    `releases: ${JSON.stringify([...releases.keys()])}`,
    ...lines,
    '',
  ].join('\n');
}

/**
 * Returns the table of series with the newest patch of each. A row whose patch is still the newest stays as it is.
 * @param releases the oldest first
 * @param factsOf reads the day of a release, and the JDK of its images
 */
export function withNewestPatches(
  rows: readonly ReleaseSeries[],
  releases: readonly string[],
  factsOf: (release: string) => Pick<ReleaseSeries, 'newestPatchDate' | 'javaVersion'>,
): ReleaseSeries[] {
  const newestBySeries = new Map(releases.map(release => [seriesOf(release), release]));

  return [...newestBySeries].map(([name, newestPatch]) => {
    const row = rows.find(series => series.name === name);
    if (row?.newestPatch === newestPatch) return row;

    const { newestPatchDate, javaVersion } = factsOf(newestPatch);
    return { name, newestPatch, newestPatchDate, maintained: true, javaVersion };
  });
}

/** Returns the settings that only the added releases accept while they run, such as `fe: qe_slow_log_ms`. */
export function newlyMutableSettings(
  releases: ReadonlyMap<string, ReleaseDeclarations>,
  added: readonly string[],
): string[] {
  const mutableIn = (isIncluded: (release: string) => boolean) =>
    new Set(
      [...releases]
        .filter(([release]) => isIncluded(release))
        .flatMap(([, declarations]) =>
          (['fe', 'be'] as const).flatMap(node =>
            [...declarations[node]].flatMap(([name, { isMutable }]) =>
              isMutable ? `${node}: ${name}` : [],
            ),
          ),
        ),
    );

  const before = mutableIn(release => !added.includes(release));
  return [...mutableIn(release => added.includes(release)).difference(before)].sort();
}
