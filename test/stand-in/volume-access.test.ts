import { appendFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { bootstrap, type Machine, openSite, type Site } from './machine.ts';

let site: Site;
let fe: Machine;
let s3: S3Server;

beforeAll(async () => {
  site = await openSite(110, '4.1.2');
  fe = site.machine(1);
  appendFileSync(fe.path('fe/conf/fe.conf'), 'run_mode = shared_data\n');
  [s3] = await Promise.all([startS3({ address: site.machine(2).address }), bootstrap(site, 1)]);
});
afterAll(() => Promise.all([s3.stop(), site.close()]));

function create(
  volume: string,
  other: Readonly<Record<string, string>> = {},
  bucket = s3.bucket,
): Promise<string> {
  const properties = {
    'aws.s3.endpoint': s3.endpoint,
    'aws.s3.access_key': s3.keys.access_key,
    'aws.s3.secret_key': s3.keys.secret_key,
    ...other,
  };
  const list = Object.entries(properties).map(([key, value]) => `"${key}" = "${value}"`);
  return fe.refusal(
    `CREATE STORAGE VOLUME ${volume} TYPE = S3 LOCATIONS = ("s3://${bucket}/a/b") PROPERTIES (${list.join(', ')})`,
  );
}

it('CREATE STORAGE VOLUME checks access to the bucket and leaves no test file behind', async () => {
  expect(await create('v')).toBe('it succeeded');
  expect(s3.objects().filter(name => name.includes('starrocks_sv_access_check'))).toEqual([]);
});

it('CREATE STORAGE VOLUME fails and creates no volume if the keys, bucket or endpoint are wrong', async () => {
  const failed = (volume: string, location: string, why: string): string =>
    `ERROR 1064 (HY000): Storage volume accessibility check failed. storage volume: '${volume}', type: 'S3', location: '${location}', error: ${why}`;
  const own = `s3://${s3.bucket}/a/b`;
  const start = (answer: string): string => answer.replace(/(Status Code: \d+), .*/, '$1');

  expect(start(await create('key', { 'aws.s3.access_key': 'shut' }))).toBe(
    failed(
      'key',
      own,
      'The AWS Access Key Id you provided does not exist in our records. (Service: S3, Status Code: 403',
    ),
  );
  expect(start(await create('secret', { 'aws.s3.secret_key': 'barley' }))).toBe(
    failed(
      'secret',
      own,
      'The request signature we calculated does not match the signature you provided. Check your key and signing method. (Service: S3, Status Code: 403',
    ),
  );
  expect(start(await create('bucket', {}, 'nowhere'))).toBe(
    failed(
      'bucket',
      's3://nowhere/a/b',
      'The specified bucket does not exist (Service: S3, Status Code: 404',
    ),
  );
  expect(await create('port', { 'aws.s3.endpoint': s3.endpoint.replace(/\d+$/, '9') })).toBe(
    failed('port', own, 'Connection refused'),
  );
  expect(await create('name', { 'aws.s3.endpoint': 'http://minio:9000' })).toBe(
    failed('name', own, 'minio: Name or service not known'),
  );
  expect(await fe.sql('SHOW STORAGE VOLUMES')).toEqual([{ 'Storage Volume': 'v' }]);
});

it('ALTER STORAGE VOLUME checks access again, unless enable_storage_volume_access_check is off', async () => {
  const alter = 'ALTER STORAGE VOLUME v SET ("aws.s3.secret_key" = "barley")';
  expect(await fe.refusal(alter)).toContain('Storage volume accessibility check failed');
  await fe.sql('ADMIN SET FRONTEND CONFIG ("enable_storage_volume_access_check" = "false")');
  expect(await fe.refusal(alter)).toBe('it succeeded');
});

it('the test S3 server answers requests without a key with 403, or with 404 if the bucket does not exist', async () => {
  const status = async (path: string, method: string): Promise<number> =>
    (await fetch(`${s3.endpoint}/${path}`, { method })).status;
  expect(await status(`${s3.bucket}/`, 'HEAD')).toBe(403);
  expect(await status('nowhere/', 'HEAD')).toBe(404);
  expect(await status(`${s3.bucket}/a`, 'PUT')).toBe(403);
  expect(s3.objects()).not.toContain('a._S3rver_object');
});
