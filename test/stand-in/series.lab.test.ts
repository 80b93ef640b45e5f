import { expect, it } from 'vitest';
import { RECOMMENDED_RELEASE, RELEASE_SERIES } from '#compiler/releases/release-table.ts';
import { playedAnswers } from '../contract/new-cluster.ts';
import { asText, readRecord } from '../contract/record.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';

/** The story `starrocks` asks the recommended release. */
const releases = RELEASE_SERIES.filter(({ maintained }) => maintained)
  .map(({ newestPatch }) => newestPatch)
  .filter(release => release !== RECOMMENDED_RELEASE);

describeInLab('the simulated StarRocks', () => {
  it.each(releases)('answers the contract as the real %s did', async release => {
    expect(asText(await playedAnswers(release))).toBe(readRecord(release));
  });
});
