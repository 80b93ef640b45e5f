import { expect, it } from 'vitest';
import { askContract, type Exchange } from '../contract/answers.ts';
import { partsThatProgramReads } from '../contract/parts-read.ts';
import { asText, RECORDED_RELEASE, readRecord, writeRecord } from '../contract/record.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { isReal, isRecording } from '../lab/real-images.ts';
import { importStandIn, importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease(RECORDED_RELEASE);

/** Founds a cluster on new machines with these images, and returns its answers. */
async function answersOf(importImages: (lab: Lab) => Promise<void>): Promise<Exchange[]> {
  const lab = await startLab({ hosts: 3, docker: true });
  const cluster = new LabCluster(lab, { version });
  try {
    await importImages(lab);
    // The record is from BEs without a login. The story `closed` asks BEs that have one.
    cluster.declare({ defaults: { be_conf: { enable_http_auth: 'false' } } });
    await cluster.deploy();
    return await askContract(cluster, lab.freeAddress);
  } finally {
    cluster.remove();
    await lab.stop();
  }
}

describeInLab('the StarRocks responses that the tool relies on', () => {
  it(`are the same from the simulated StarRocks as from the real ${version}`, async () => {
    const real = isReal ? await answersOf(lab => importStarRocks(lab, version)) : null;
    if (real !== null && isRecording) writeRecord(asText(real));
    // A new cluster has no tables of users.
    const played = await answersOf(lab =>
      importStandIn(lab, version, { ...QUICK, STANDIN_TABLES: 'none' }),
    );
    if (real === null || isRecording) expect(asText(played)).toBe(readRecord());
    // Every patch may add columns and reword errors.
    else expect(partsThatProgramReads(real, played)).toBe(partsThatProgramReads(played, played));
  });
});
