import { LabCluster } from '../e2e/lab-cluster.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStandIn, importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { askContract, type Exchange } from './answers.ts';

/** Founds a cluster on new machines with these images, and returns its answers. */
async function answersOf(
  version: string,
  importImages: (lab: Lab) => Promise<void>,
): Promise<Exchange[]> {
  const lab = await startLab({ hosts: 3, docker: true });
  const cluster = new LabCluster(lab, { version });
  try {
    await importImages(lab);
    // The records are from BEs without a login. The story `closed` asks BEs that have one.
    cluster.declare({ defaults: { be_conf: { enable_http_auth: 'false' } } });
    await cluster.deploy();
    return await askContract(cluster, lab.freeAddress);
  } finally {
    cluster.remove();
    await lab.stop();
  }
}

export const realAnswers = (version: string): Promise<Exchange[]> =>
  answersOf(version, lab => importStarRocks(lab, version));

/** Like a real new cluster, this one has no tables of users. */
export const playedAnswers = (version: string): Promise<Exchange[]> =>
  answersOf(version, lab => importStandIn(lab, version, { ...QUICK, STANDIN_TABLES: 'none' }));
