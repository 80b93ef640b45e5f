import { describe, expect, it } from 'vitest';
import {
  isAtLeast,
  RELEASE_SERIES,
  releaseOfImage,
  releaseWithoutBuild,
  seriesAroundGap,
} from '#compiler/releases/release-table.ts';
import {
  directVersionChangeObstacle,
  downgradeWarning,
  isOverruled,
  metadataObstacle,
  newerPatchOrEndOfLifeNotice,
} from '#compiler/releases/upgrade-path.ts';

it.each([
  ['3.3.18-0fee310', '3.3.18'],
  ['4.1.0-70d1c24', '4.1.0'],
  ['4.2.0-rc01', '4.2.0-rc01'],
  ['4.2.0-rc01-70d1c24', '4.2.0-rc01'],
  ['3.3.18-UNKNOWN', '3.3.18'],
])('the version %s that a node reports is read as release %s', (version, release) => {
  expect(releaseWithoutBuild(version)).toBe(release);
});

it('the StarRocks release is read from the tag of an image, even if the registry has a port', () => {
  expect(releaseOfImage('registry.example:5000/starrocks/fe-ubuntu:4.1.8')).toBe('4.1.8');
  expect(releaseOfImage('starrocks/fe-ubuntu@sha256:00')).toBeNull();
});

describe('a direct change of the StarRocks version', () => {
  it.each([
    ['3.3.22', '3.4.10'],
    ['3.4.10', '3.5.20'],
    ['3.5.20', '4.0.16'],
    ['4.0.16', '4.1.8'],
    ['4.1.8', '4.2.0'],
    ['4.2.0', '4.3.0'],
    ['4.2.99', '5.0.0'],
    ['4.3.99', '5.0.0'],
    ['5.0.99', '5.1.0'],
  ])('is allowed as an upgrade from %s to %s', (from, to) => {
    expect(directVersionChangeObstacle('fe', from, to)).toBeNull();
    expect(directVersionChangeObstacle('be', from, to)).toBeNull();
  });

  it.each([
    ['3.4.10', '3.3.22'],
    ['3.5.20', '3.4.10'],
    ['4.0.16', '3.5.20'],
    ['4.1.8', '4.0.16'],
    ['4.2.0', '4.1.9'],
  ])('is allowed as a downgrade from %s to %s', (from, to) => {
    expect(directVersionChangeObstacle('fe', from, to)).toBeNull();
  });

  it.each([
    ['3.3.22', '3.5.20', 'leaves none out'],
    ['3.5.20', '4.1.8', 'leaves none out'],
    ['4.2.0', '4.0.16', 'leaves none out'],
    ['4.1.8', '5.0.0', 'leaves none out'],
    ['4.2.0', '5.1.0', 'leaves none out'],
    ['4.2.0', '6.0.0', 'leaves none out'],
    ['4.3.0', '4.2.99', 'does not know StarRocks 4.3'],
    ['5.0.0', '4.2.99', 'does not know StarRocks 5.0'],
    ['3.4.9', '3.5.20', '3.4.10 or a later release before 3.5'],
    ['3.3.22', '3.2.16', 'only a person can check'],
    ['3.4.10', '3.3.8', 'read by 3.3.9 and later'],
    ['4.0.16', '3.5.10', 'read by 3.5.11 and later'],
    ['4.1.8', '4.0.5', 'read by 4.0.6 and later'],
    ['4.2.0', '4.1.8', 'read by 4.1.9 and later'],
  ])('is refused for an FE from %s to %s', (from, to, why) => {
    expect(directVersionChangeObstacle('fe', from, to)?.why).toContain(why);
  });

  it.each([
    ['3.5.21', '4.1.8', 'Write 4.0.18, deploy'],
    ['3.3.22', '4.2.0', 'Write 3.4.10, deploy'],
    ['4.1.8', '3.5.21', 'Write 4.0.18, deploy'],
    ['4.1.8', '4.3.0', 'Write 4.2.0, deploy'],
    ['4.3.0', '4.1.8', 'Write 4.2.0, deploy'],
    ['3.4.9', '4.0.18', 'Write 3.4.10 or a later release of 3.4'],
    ['4.2.0', '4.0.18', 'Write 4.1.9 or a later release of 4.1'],
    ['4.2.0', '4.4.0', 'Write a release of 4.3, deploy'],
    ['4.2.0', '5.1.0', 'Write a release of 4.3 (or of 5.0, if'],
    ['4.4.0', '4.2.0', 'Write a release of 4.3, deploy'],
  ])('that skips a series from %s to %s names a first step that is allowed', (from, to, advice) => {
    expect(directVersionChangeObstacle('fe', from, to)?.advice).toContain(advice);
  });

  it("is allowed for a BE below the FE's downgrade limit, which concerns only metadata", () => {
    expect(directVersionChangeObstacle('be', '4.2.0', '4.1.8')).toBeNull();
    expect(directVersionChangeObstacle('be', '4.2.0', '4.0.16')).not.toBeNull();
  });
});

describe('the metadata that an FE has ever written', () => {
  it.each([
    ['4.1.8', '4.1.8'],
    ['4.1.8', '9.9.9'],
    ['4.1.8', '4.0.6'],
    ['4.0.18', '3.5.11'],
    ['3.2.16', '3.2.15'],
    ['9.9.2', '9.9.1'],
  ])('with %s can be read by %s', (writtenBy, reader) => {
    expect(metadataObstacle(writtenBy, reader)).toBeNull();
  });

  it.each([
    ['4.1.8', '4.0.4', 'read by 4.0.6 and later'],
    ['4.1.8', '3.5.21', 'read by 4.0.6 and later'],
    ['4.2.0', '4.0.18', 'read by 4.1.9 and later'],
    ['4.2.0-rc01', '4.1.8', 'read by 4.1.9 and later'],
    ['3.3.0-rc01', '3.2.16', 'only a person can check'],
    ['3.4.10', '3.2.16', 'only a person can check'],
    ['4.3.0-rc01', '4.2.99', 'does not know StarRocks 4.3'],
    ['4.10.0', '4.9.0', 'does not know StarRocks 4.10'],
  ])('with %s cannot be read by %s', (writtenBy, reader, why) => {
    expect(metadataObstacle(writtenBy, reader)?.why).toContain(why);
  });

  it('may go back from an unknown series only with the consent for that series, and never below a known limit', () => {
    const isAllowed = (writtenBy: string, reader: string, accepted: readonly string[]) => {
      const obstacle = metadataObstacle(writtenBy, reader);
      return obstacle === null || isOverruled(obstacle, accepted);
    };

    expect(isAllowed('4.3.0', '4.2.99', ['rollback-from/4.3'])).toBe(true);
    expect(isAllowed('4.3.0', '4.2.99', [])).toBe(false);
    expect(isAllowed('4.4.0', '4.3.99', ['rollback-from/4.3'])).toBe(false);
    expect(isAllowed('4.3.0', '4.1.8', ['rollback-from/4.3'])).toBe(false);
    expect(isAllowed('4.2.0', '4.1.8', ['rollback-from/4.2'])).toBe(false);
  });
});

it('an allowed upgrade has a warning exactly if its rollback is refused', () => {
  const releases = [...RELEASE_SERIES.map(({ name }) => name), '4.3', '4.4', '5.0'].flatMap(
    series => ['0-rc01', '0', '1', '2', '6', '9', '11', '22'].map(patch => `${series}.${patch}`),
  );
  const upgrades = releases
    .flatMap(from => releases.map(to => ({ from, to })))
    .filter(
      ({ from, to }) =>
        !isAtLeast(from, to) && directVersionChangeObstacle('fe', from, to) === null,
    );

  const warned = upgrades.filter(({ from, to }) => downgradeWarning(from, to) !== null);
  expect(warned).toEqual(
    upgrades.filter(({ from, to }) => directVersionChangeObstacle('fe', to, from) !== null),
  );
  expect(warned).toContainEqual({ from: '3.2.11', to: '3.3.22' });
});

describe('the advice about the StarRocks version', () => {
  it('names a newer patch of the series, and is empty if there is none', () => {
    expect(newerPatchOrEndOfLifeNotice('4.1.3')).toEqual([
      'StarRocks 4.1.8 (2026-11-18) is the newest patch of 4.1; cluster.yaml says 4.1.3.',
    ]);
    expect(newerPatchOrEndOfLifeNotice('4.1.8')).toEqual([]);
    expect(newerPatchOrEndOfLifeNotice('4.1.9')).toEqual([]);
  });

  it('says that a series is unknown', () => {
    expect(newerPatchOrEndOfLifeNotice('9.9.9')).toEqual([
      expect.stringContaining('does not know StarRocks 9.9'),
    ]);
  });

  it('says when a series gets no more fixes', () => {
    expect(newerPatchOrEndOfLifeNotice('3.3.18')).toEqual([
      'StarRocks 3.3 gets no more fixes (its last patch is 3.3.22, of 2026-01-27); the next series is 3.4.',
    ]);
    expect(newerPatchOrEndOfLifeNotice('3.4.10')).toEqual([
      'StarRocks 3.4 gets no more fixes (this is its last patch, of 2026-01-12); the next series is 3.5.',
    ]);
  });

  it('warns of an upgrade that cannot be rolled back, and names the release to install first', () => {
    expect(downgradeWarning('3.5.6', '4.0.16')).toContain(
      'Upgrade to 3.5.11 or a later release of 3.5 first',
    );
    expect(downgradeWarning('4.1.8', '4.2.0')).toContain(
      'No release of 4.1 that could read it is known yet (4.1.9',
    );
    expect(downgradeWarning('4.0.16', '4.1.8')).toBeNull();
    expect(downgradeWarning('4.0.16', '3.5.20')).toBeNull();
  });
});

it.each([
  ['3.6.0', ['3.5', '4.0']],
  ['3.10.2-rc01', ['3.5', '4.0']],
  ['2.6.0', ['2.5', '3.0']],
  ['3.5.99', undefined],
  ['2.4.5', undefined],
  ['4.3.0', undefined],
  ['5.0.0', undefined],
])('only a series inside the table can be one that never existed: %s', (release, around) => {
  expect(seriesAroundGap(release)?.map(({ name }) => name)).toEqual(around);
});
