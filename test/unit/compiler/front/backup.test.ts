import { describe, expect, it } from 'vitest';
import { diagnose } from './diagnose.ts';
import { compiledQuietly } from './reading.ts';

const bucket =
  '{ location: "s3://backups/a", properties: { aws.s3.region: eu-central-1 }, secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY } }';

/** `backup` is in line 5. */
const file = (backup = bucket, more = ''): string => `cluster: analytics
starrocks: { version: 4.1.8 }
master_host: 192.168.1.10
hosts: [192.168.1.10, 192.168.1.11, 192.168.1.12]
backup: ${backup}
${more}`;

it('the place of backups reaches the Action, and no machine', () => {
  const [without, having] = [compiledQuietly(file().replace(/^backup:.*$/m, '')), compiledQuietly(file())];
  expect(having.clusterJson.backup).toEqual({
    location: 's3://backups/a',
    properties: { 'aws.s3.region': 'eu-central-1' },
    secrets: { 'aws.s3.access_key': 'ID', 'aws.s3.secret_key': 'KEY' },
    ...{ every: '1d', prove: '7d', keep: 14 },
  });
  expect(having.clusterJson.hosts).toEqual(without.clusterJson.hosts);
  const changed = [...having.texts].filter(([path, text]) => without.texts.get(path) !== text).map(([path]) => path);
  expect(changed.filter(path => path.startsWith('hosts/'))).toEqual([]);
});

it('databases can be chosen', () => {
  const choosing = (list: string) => file(bucket.replace('{ ', `{ databases: ${list}, `));
  expect(compiledQuietly(choosing('[sales, hr-2, sales]')).clusterJson.backup?.databases).toEqual(['sales', 'hr-2']);
  expect(diagnose(choosing('[]'))).toHaveLength(1);
});

describe('a backup that could not be made', () => {
  it.each([
    ['no keys', bucket.replace(/, secrets.*/, ' }'), 'E_BACKUP A backup needs the keys of its bucket'],
    ['one key', bucket.replace('aws.s3.access_key: ID, ', ''), 'E_BACKUP A backup needs the keys of its bucket'],
    ['no place', bucket.replace('aws.s3.region: eu-central-1', ''), 'E_BACKUP The bucket has neither a region'],
    ['another protocol', bucket.replace('s3:', 'hdfs:'), 'Backups go only into an S3 bucket'],
    ['a folder', '{ location: /mnt/nfs/backups }', 'Backups go only into an S3 bucket'],
    ['a sign that StarRocks takes for a pattern', bucket.replace('/a"', '/a[1]"'), 'from a folder with `[`'],
    ['no location', '{}', 'E_MISSING_KEY'],
    [
      'a misspelt property',
      bucket.replace('region', 'regoin, aws.s3.region'),
      'A backup has no property `aws.s3.regoin`',
    ],
    ['a secret in git', bucket.replace('KEY', 'wJalrXUtnFEMI/K7MDENG'), 'E_PASSWORD'],
  ])('is refused: %s', (_, backup, begin) => {
    expect(diagnose(file(backup))).toEqual([expect.stringContaining(begin)]);
  });
});

it('data on object storage may have a place for snapshots of the cluster', () => {
  expect(diagnose(file(bucket, `shared_data: ${bucket}`))).toEqual([]);
});
