import { afterAll, beforeAll } from 'vitest';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { tellAccountsStory } from './accounts.ts';
import { Cluster } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

describeInLab('accounts on real machines', () => {
  let lab: Lab;
  let cluster: Cluster;
  let s3: BackupBucket;

  beforeAll(async () => {
    lab = await startLab({ hosts: 1, docker: true });
    await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
    cluster = new Cluster(lab, { version });
    s3 = await startBackupBucket(lab);
  });

  afterAll(async () => {
    await s3?.stop();
    cluster?.remove();
    await lab?.stop();
  });

  tellAccountsStory(() => ({ cluster, backup: s3.backup, bucketKeys: s3.env }));

  epilogue(() => cluster);
});
