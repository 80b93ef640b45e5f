import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import jvmOptions from '#compiler/releases/jvm-options.json' with { type: 'json' };
import { mutableSettings } from '#compiler/releases/live-settings.ts';
import {
  compareReleases,
  DOWNGRADE_LIMITS,
  isAtLeast,
  MANUAL_DOWNGRADES,
  OLDEST_TESTED_SERIES,
  RECOMMENDED_RELEASE,
  RELEASE_SERIES,
  seriesOf,
  UNUSABLE_RELEASES,
  UPGRADE_PREREQUISITES,
} from '#compiler/releases/release-table.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import SAMPLE_MACHINES from '#deploy/remote/repository/sample-machines.json' with { type: 'json' };

it('the sample cluster.yaml, the README and the schema all show the recommended StarRocks release', () => {
  const line = `starrocks: { version: ${RECOMMENDED_RELEASE} }`;
  const own = readFileSync('cluster.yaml', 'utf8');
  // A real cluster has the release of its owner's choice.
  if (SAMPLE_MACHINES.every(address => own.includes(address))) expect(own).toContain(line);
  expect(readFileSync('README.md', 'utf8')).toContain(line.replace(' }', ', password: true }'));
  expect(schema.properties.starrocks.properties.version.examples).toEqual([RECOMMENDED_RELEASE]);
});

describe('the table of StarRocks releases', () => {
  const names = RELEASE_SERIES.map(series => series.name);

  it('has its series in order, each with its newest patch', () => {
    expect(names).toEqual(names.toSorted((a, b) => compareReleases(`${a}.0`, `${b}.0`)));
    expect(RELEASE_SERIES.map(series => seriesOf(series.newestPatch))).toEqual(names);
  });

  it('recommends a release that is maintained, usable, and not older than the oldest tested series', () => {
    expect(UNUSABLE_RELEASES.has(RECOMMENDED_RELEASE)).toBe(false);
    expect(RELEASE_SERIES.find(one => one.name === seriesOf(RECOMMENDED_RELEASE))).toMatchObject({
      maintained: true,
    });
    expect(isAtLeast(RECOMMENDED_RELEASE, `${OLDEST_TESTED_SERIES}.0`)).toBe(true);
  });

  it('replaces each unusable release with a later, usable release of the same series', () => {
    for (const [release, { replacementRelease }] of UNUSABLE_RELEASES) {
      expect(seriesOf(replacementRelease), release).toBe(seriesOf(release));
      expect(compareReleases(release, replacementRelease), release).toBeLessThan(0);
      expect(UNUSABLE_RELEASES.has(replacementRelease), release).toBe(false);
    }
  });

  it('has downgrade limits and upgrade prerequisites that name releases of the right series', () => {
    for (const { sinceRelease, targetSeries, lowestRelease } of DOWNGRADE_LIMITS) {
      expect(seriesOf(lowestRelease)).toBe(targetSeries);
      expect(names.indexOf(seriesOf(sinceRelease)) - names.indexOf(targetSeries)).toBeOneOf([0, 1]);
    }
    for (const { targetSeries, lowestRelease } of UPGRADE_PREREQUISITES)
      expect(names.indexOf(targetSeries) - names.indexOf(seriesOf(lowestRelease))).toBe(1);
  });

  it.each(['fe', 'be'] as const)('has live settings of the %s for each maintained series', node => {
    const maintained = RELEASE_SERIES.filter(series => series.maintained);
    const lacking = maintained.filter(
      ({ newestPatch }) => mutableSettings(node, newestPatch).length < 100,
    );
    expect(
      lacking.map(({ name }) => name),
      'run `npm run release-tables`',
    ).toEqual([]);
  });

  it('says for each series how far back it may go, because a deploy allows any rollback without a limit', () => {
    const isLimited = (series: string): boolean =>
      DOWNGRADE_LIMITS.some(
        ({ sinceRelease, targetSeries }) =>
          seriesOf(sinceRelease) === series && targetSeries !== series,
      ) || MANUAL_DOWNGRADES.some(({ sinceSeries }) => sinceSeries === series);

    const tested = names.slice(names.indexOf(OLDEST_TESTED_SERIES));
    expect(
      tested.filter(series => !isLimited(series)),
      'add a row to DOWNGRADE_LIMITS',
    ).toEqual([]);
  });

  it('has only Java versions that the table of JVM options covers', () => {
    const columns = [11, 17, 21];
    expect(RELEASE_SERIES.filter(({ javaVersion }) => !columns.includes(javaVersion))).toEqual([]);
    expect(Object.keys(jvmOptions).every(key => key.length === 1 + columns.length)).toBe(true);
  });
});
