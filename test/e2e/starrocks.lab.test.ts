import { expect, it } from 'vitest';
import { askContract } from '../contract/answers.ts';
import { asText, RECORDED_RELEASE, readRecord, writeRecord } from '../contract/record.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { isReal, isRecording, storyRelease } from '../lab/real-images.ts';
import { importStandIn, importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { LabCluster } from './lab-cluster.ts';

const version = storyRelease(RECORDED_RELEASE);

/** Founds a cluster on new machines with these images, and returns its answers. */
async function answersOf(importImages: (lab: Lab) => Promise<void>): Promise<string> {
  const lab = await startLab({ hosts: 3, docker: true });
  const cluster = new LabCluster(lab, { version });
  try {
    await importImages(lab);
    cluster.declare();
    await cluster.deploy();
    return asText(await askContract(cluster, lab.freeAddress));
  } finally {
    cluster.remove();
    await lab.stop();
  }
}

describeInLab('the contract of StarRocks', () => {
  it(`is answered by the stand-in as by the real ${version}`, async () => {
    const real = isReal ? await answersOf(lab => importStarRocks(lab, version)) : readRecord();
    if (isRecording) writeRecord(real);
    // A new cluster has no tables of users.
    expect(await answersOf(lab => importStandIn(lab, version, { ...QUICK, STANDIN_TABLES: 'none' }))).toBe(real);
  });
});
