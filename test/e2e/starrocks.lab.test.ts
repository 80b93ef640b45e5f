import { expect, it } from 'vitest';
import { playedAnswers, realAnswers } from '../contract/new-cluster.ts';
import { partsThatProgramReads } from '../contract/parts-read.ts';
import { asText, readRecord, writeRecord } from '../contract/record.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { isReal, isRecording } from '../lab/real-images.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

describeInLab('the StarRocks responses that the tool relies on', () => {
  it(`are the same from the simulated StarRocks as from the real ${version}`, async () => {
    const real = isReal ? await realAnswers(version) : null;
    if (real !== null && isRecording) writeRecord(version, asText(real));
    const played = await playedAnswers(version);
    if (real === null || isRecording) expect(asText(played)).toBe(readRecord(version));
    // Every patch may add columns and reword errors.
    else expect(partsThatProgramReads(real, played)).toBe(partsThatProgramReads(played, played));
  });
});
