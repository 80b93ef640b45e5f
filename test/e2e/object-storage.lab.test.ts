import { afterAll, expect, it, vi } from 'vitest';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { patience } from '../lab/real-images.ts';
import { column, problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

/** `npm run test:real -- trial --object-storage` prints the titles of these tests as its result. */
describeInLab('a life on object storage', () => {
  let cluster: LabCluster;
  let s3: BackupBucket;

  inOwnLab({ machines: 4, version }, async (made, lab) => {
    [cluster, s3] = [made, await startBackupBucket(lab)];
    cluster.project.env = { ...s3.env };
  });

  afterAll(() => s3?.stop());

  async function deployOn(machines: number) {
    const properties = { 'aws.s3.endpoint': s3.endpoint, 'aws.s3.region': 'us-east-1' };
    cluster.declare({
      version,
      hosts: cluster.hosts.slice(0, machines),
      host: (_, index) =>
        index < 3
          ? { fe_conf: { automated_cluster_snapshot_interval_seconds: 60 } }
          : { fe: 'none' },
      more: {
        default_replication_num: 1,
        shared_data: { ...s3.backup, properties, location: `s3://${s3.bucket}/data` },
        backup: { ...s3.backup, properties },
      },
    });
    const report = await cluster.deploy();
    expect(column(report.compute_nodes ?? [], 'Alive')).toEqual(Array(machines).fill('true'));
    return report;
  }

  async function writesGoOn(): Promise<void> {
    const client = await cluster.client();
    await expect
      .poll(() => client.written, { timeout: patience(60_000) })
      .toBeGreaterThan(client.written + 2);
    await cluster.expectAllRows();
  }

  it(`deploy ${version} to three machines, and write`, async () => {
    await deployOn(3);
    await writesGoOn();
  });

  it('add a compute node', async () => void (await deployOn(4)));

  it('remove it, and leave no entry on a blacklist', async () => {
    await deployOn(3);
    expect(await cluster.sql(cluster.host(0), 'SHOW COMPUTE NODE BLACKLIST')).toEqual([]);
    await writesGoOn();
  });

  it('rolling restart', async () => {
    const report = await cluster.run('restart', { reason: 'the story' });
    expect([problemsOf(report), report.headline]).toEqual([
      [],
      'restarts 3 FEs and 3 compute nodes',
    ]);
    await writesGoOn();
  });

  it('rotate the key, and revoke the old one', async () => {
    s3.addKeys({ access_key: 'second-id', secret_key: 'second-key' });
    cluster.project.env = { BACKUP_ID: 'second-id', BACKUP_KEY: 'second-key' };
    expect((await deployOn(3)).headline).toContain('replaces the bucket keys');

    s3.fault = (_method, _url, { authorization }) =>
      authorization?.includes(`=${s3.keys.access_key}/`) ? 403 : undefined;
    await writesGoOn();
    expect((await cluster.run('diagnose')).diagnoses).toEqual([]);
  });

  it('take a snapshot', () =>
    vi.waitFor(
      async () => {
        const report = await cluster.run('backup');
        expect([problemsOf(report), report.steps[0]?.reason]).toEqual([
          [],
          expect.stringMatching(/^as of /),
        ]);
      },
      { timeout: patience(240_000), interval: patience(5000) },
    ));

  epilogue(() => cluster);
});
