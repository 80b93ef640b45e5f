import { expect, it } from 'vitest';
import {
  createOrUpdateStorageVolume,
  readStorageVolume,
  type VolumeSettings,
} from '#deploy/remote/starrocks/object-storage/storage-volume.ts';
import { Volumes } from '../volumes-fe.ts';

const onS3 = (
  properties: Record<string, string>,
  secrets: Record<string, string> = {},
): VolumeSettings => ({
  location: 's3://lake/a',
  properties: { 'aws.s3.region': 'eu-central-1', ...properties },
  secrets,
});
const KEYS = onS3({}, { 'aws.s3.access_key': 'id', 'aws.s3.secret_key': 'secret' });
const PROFILE = onS3({ 'aws.s3.use_instance_profile': 'true' });
const ROLE = onS3({
  'aws.s3.use_instance_profile': 'true',
  'aws.s3.iam_role_arn': 'arn:aws:iam::1:role/lake',
});
const DEFAULT = onS3({ 'aws.s3.use_aws_sdk_default_behavior': 'true' });

const LOGIN = /\.(use_\w+|access_key|iam_role_arn)$/;
const loginOf = async (sql: Volumes): Promise<string[]> =>
  Object.entries(await sql.shown()).flatMap(([key, value]) =>
    LOGIN.test(key) && value !== 'false' && value !== '' ? [key.replace('aws.s3.', '')] : [],
  );

it.each([
  ['keys', KEYS, ['access_key']],
  ['an instance profile', PROFILE, ['use_instance_profile']],
  ['a role', ROLE, ['iam_role_arn', 'use_instance_profile']],
  ['the default of the SDK', DEFAULT, ['use_aws_sdk_default_behavior']],
])(
  'a storage volume switches to authentication by %s from any other method',
  async (_name, settings, login) => {
    for (const before of [KEYS, PROFILE, ROLE, DEFAULT]) {
      const sql = new Volumes();
      await createOrUpdateStorageVolume(sql, before);
      await createOrUpdateStorageVolume(sql, settings);
      expect(await loginOf(sql)).toEqual(login);
      expect(await readStorageVolume(sql, settings)).toMatchObject({ is_up_to_date: true });
    }
  },
);

it.each([
  ['MinIO', { 'aws.s3.endpoint': 'minio:9000' }, true],
  ['AWS', { 'aws.s3.endpoint': 'https://s3.eu-central-1.amazonaws.com' }, false],
  [
    'a service for which cluster.yaml says no',
    { 'aws.s3.endpoint': 'minio:9000', 'aws.s3.enable_path_style_access': 'false' },
    false,
  ],
])(
  'a storage volume on %s gets the path style that the test has found, and stays up to date',
  async (_name, properties, isSet) => {
    const [sql, declared] = [new Volumes(), onS3(properties, { ...KEYS.secrets })];
    await createOrUpdateStorageVolume(sql, { ...declared, isByPath: true });
    expect((await sql.shown())['aws.s3.enable_path_style_access'] === 'true').toBe(isSet);
    expect(await readStorageVolume(sql, declared)).toMatchObject({ is_up_to_date: true });
  },
);

it('a storage volume loses the path style of its earlier server if the new one has answered only by name', async () => {
  const sql = new Volumes();
  const at = (endpoint: string) => onS3({ 'aws.s3.endpoint': endpoint }, { ...KEYS.secrets });
  await createOrUpdateStorageVolume(sql, { ...at('http://minio:9000'), isByPath: true });
  await createOrUpdateStorageVolume(sql, {
    ...at('https://objects.example'),
    isByPath: false,
    isByName: true,
  });
  expect((await sql.shown())['aws.s3.enable_path_style_access']).toBe('false');
});

it('a storage volume that still has an old authentication method enabled is updated', async () => {
  const sql = new Volumes();
  await createOrUpdateStorageVolume(sql, KEYS);
  await sql.query(
    "ALTER STORAGE VOLUME `default_volume` SET ('aws.s3.use_instance_profile' = 'true')",
  );
  expect(await readStorageVolume(sql, KEYS)).toMatchObject({ is_up_to_date: false });
  await createOrUpdateStorageVolume(sql, KEYS);
  expect(await readStorageVolume(sql, KEYS)).toMatchObject({ is_up_to_date: true });
});

it.each([
  [
    'azblob://lake/a',
    { 'azure.blob.endpoint': 'https://acme.blob.core.windows.net' },
    [{ 'azure.blob.shared_key': 'key' }, { 'azure.blob.sas_token': 'token' }],
  ],
  [
    'gs://lake/a',
    {},
    [
      { 'gcp.gcs.use_compute_engine_service_account': 'true' },
      {
        'gcp.gcs.service_account_email': 'lake@acme.test',
        'gcp.gcs.service_account_private_key': 'key',
      },
    ],
  ],
] as const)(
  'changing the credentials for %s clears the old ones from the storage volume',
  async (location, properties, [one, two]) => {
    for (const [before, after] of [
      [one, two],
      [two, one],
    ]) {
      const sql = new Volumes();
      await createOrUpdateStorageVolume(sql, { location, properties, secrets: { ...before } });
      await createOrUpdateStorageVolume(sql, { location, properties, secrets: { ...after } });
      const left = Object.fromEntries(
        Object.entries(sql.params).filter(([, value]) => value !== '' && value !== 'false'),
      );
      expect(left).toEqual({ ...properties, ...after });
    }
  },
);

it('a volume keeps path-style access, without which a bucket at an IP address is not found', async () => {
  const sql = new Volumes();
  await createOrUpdateStorageVolume(
    sql,
    onS3({ 'aws.s3.enable_path_style_access': 'true' }, { ...KEYS.secrets }),
  );
  await createOrUpdateStorageVolume(sql, KEYS);
  expect(await sql.shown()).toMatchObject({ 'aws.s3.enable_path_style_access': 'true' });
});

it.each([
  ['minio:9000', {}, 'http://minio:9000'],
  ['minio:9000', { 'aws.s3.enable_ssl': 'true' }, 'https://minio:9000'],
  ['https://s3.acme.test', {}, 'https://s3.acme.test'],
])(
  'the endpoint %s is sent with its scheme, so that FEs and compute nodes use the same protocol',
  async (endpoint, more, told) => {
    const sql = new Volumes();
    const settings = onS3({ 'aws.s3.endpoint': endpoint, ...more }, { ...KEYS.secrets });
    await createOrUpdateStorageVolume(sql, settings);
    expect(await sql.shown()).toMatchObject({ 'aws.s3.endpoint': told });
    expect(await readStorageVolume(sql, settings)).toMatchObject({ is_up_to_date: true });
  },
);

it('a storage volume takes its region from its AWS endpoint', async () => {
  const sql = new Volumes();
  const settings = {
    ...KEYS,
    properties: { 'aws.s3.endpoint': 'https://s3.eu-west-3.amazonaws.com' },
  };
  await createOrUpdateStorageVolume(sql, settings);
  expect(await sql.shown()).toMatchObject({ 'aws.s3.region': 'eu-west-3' });
  expect(await readStorageVolume(sql, settings)).toMatchObject({ is_up_to_date: true });
});
