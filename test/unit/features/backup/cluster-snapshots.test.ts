import { expect, it } from 'vitest';
import { enableClusterSnapshots, newestClusterSnapshot } from '#deploy/features/backup/starrocks/cluster-snapshots.ts';
import { Volumes } from '../../remote/starrocks/volumes-fe.ts';

const bucket = (location: string, key = 'old-key') => ({
  location,
  properties: { 'aws.s3.region': 'eu-central-1' },
  secrets: { 'aws.s3.access_key': 'id', 'aws.s3.secret_key': key },
});

it.each(['s3://old/a', 's3://old/a/'])(
  'cluster snapshots are found when their location is written as %s',
  async location => {
    const sql = new Volumes();
    expect(await newestClusterSnapshot(sql, bucket(location))).toBeNull();
    await enableClusterSnapshots(sql, bucket('s3://old/a'), false);
    expect((await newestClusterSnapshot(sql, bucket(location)))?.path).toMatch(/^s3:\/\/old\/a\/service\//);
  },
);

it.each(['s3://new/a', 's3://old'])(
  'changing the snapshot location to %s is refused, and the old volume keeps its keys',
  async location => {
    const sql = new Volumes();
    await enableClusterSnapshots(sql, bucket('s3://old/a'), false);
    const error = await enableClusterSnapshots(sql, bucket(location, 'new-key'), false).catch(thrown => thrown);
    expect(error.problem).toMatchSnapshot({ code: 'E_BACKUP' });
    expect(sql.params['aws.s3.secret_key']).toBe('old-key');
  },
);

it("enabling cluster snapshots is refused if they already go to a user's own storage volume", async () => {
  const sql = new Volumes();
  await sql.query(
    "CREATE STORAGE VOLUME theirs TYPE = S3 LOCATIONS = ('s3://old/ab') PROPERTIES ('aws.s3.use_instance_profile' = 'true')",
  );
  await sql.query('ADMIN SET AUTOMATED CLUSTER SNAPSHOT ON STORAGE VOLUME theirs');
  await expect(enableClusterSnapshots(sql, bucket('s3://old/a'), false)).rejects.toThrow(
    'to s3://old/ab, and not to s3://old/a.',
  );
});
