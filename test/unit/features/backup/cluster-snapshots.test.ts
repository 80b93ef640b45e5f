import { describe, expect, it } from 'vitest';
import {
  compareSnapshotKeys,
  enableClusterSnapshots,
  newestClusterSnapshot,
} from '#deploy/features/backup/starrocks/cluster-snapshots.ts';
import { createOrUpdateStorageVolume } from '#deploy/remote/starrocks/object-storage/storage-volume.ts';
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
    expect((await newestClusterSnapshot(sql, bucket(location)))?.path).toMatch(
      /^s3:\/\/old\/a\/service\//,
    );
  },
);

it.each(['s3://new/a', 's3://old'])(
  'changing the snapshot location to %s is refused, and the old volume keeps its keys',
  async location => {
    const sql = new Volumes();
    await enableClusterSnapshots(sql, bucket('s3://old/a'), false);
    const error = await enableClusterSnapshots(sql, bucket(location, 'new-key'), false).catch(
      thrown => thrown,
    );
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

describe('the keys of the snapshots', () => {
  const variables = { 'aws.s3.access_key': 'BACKUP_ID', 'aws.s3.secret_key': 'BACKUP_KEY' };
  const withKey = (key: string) => ({ ...bucket('s3://old/a', key), variables });

  async function rotated() {
    const sql = new Volumes();
    await enableClusterSnapshots(sql, withKey('first'), false);
    expect(await compareSnapshotKeys(sql, withKey('second'))).toBe('new');
    await enableClusterSnapshots(sql, withKey('second'), false);
    return sql;
  }

  it('do not go back to replaced ones, nor take the other properties of such a run', async () => {
    const sql = await rotated();
    const outdated = { ...withKey('first'), properties: { 'aws.s3.region': 'us-east-1' } };

    await enableClusterSnapshots(sql, outdated, false);

    expect(sql.params).toMatchObject({
      'aws.s3.secret_key': 'second',
      'aws.s3.region': 'eu-central-1',
    });
    expect(await compareSnapshotKeys(sql, outdated)).toBe('outdated');
    expect(await compareSnapshotKeys(sql, withKey('second'))).toBe('same');
  });

  it('go back on purpose, after which the newer ones count as replaced', async () => {
    const sql = await rotated();

    await enableClusterSnapshots(sql, { ...withKey('first'), revertsSecrets: true }, false);

    expect(sql.params['aws.s3.secret_key']).toBe('first');
    expect(await compareSnapshotKeys(sql, withKey('first'))).toBe('same');
    expect(await compareSnapshotKeys(sql, withKey('second'))).toBe('outdated');
  });

  it('in a volume of 0.10.0 take new keys, but none that the tables have replaced', async () => {
    const sql = new Volumes();
    await sql.query(
      "CREATE STORAGE VOLUME backup_volume TYPE = S3 LOCATIONS = ('s3://old/a') PROPERTIES ('aws.s3.access_key' = 'id', 'aws.s3.secret_key' = 'second')",
    );
    for (const key of ['first', 'second'])
      await createOrUpdateStorageVolume(sql, { ...withKey(key), location: 's3://tables' });

    await enableClusterSnapshots(sql, withKey('first'), false);
    expect(sql.params['aws.s3.secret_key']).toBe('second');
    expect(await compareSnapshotKeys(sql, withKey('second'))).toBe('same');

    await enableClusterSnapshots(sql, withKey('third'), false);
    expect(sql.params['aws.s3.secret_key']).toBe('third');
  });
});
