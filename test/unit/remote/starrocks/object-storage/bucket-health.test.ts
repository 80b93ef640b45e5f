import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { StorageVolume } from '#deploy/planner/world/nodes/status-rows.ts';
import { readBucketHealth } from '#deploy/remote/starrocks/object-storage/bucket-health.ts';
import type { VolumeSettings } from '#deploy/remote/starrocks/object-storage/storage-volume.ts';
import { type S3Server, startS3 } from '../../../../sandbox/s3.ts';

let s3: S3Server;
let methods: string[];

beforeEach(async () => {
  s3 = await startS3({ address: '127.0.0.1', port: 0 });
  methods = [];
  s3.fault = method => void methods.push(method);
});
afterEach(() => s3.stop());

async function forward(_host: string, port: number) {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  return socket;
}

const location = 's3://starrocks/data';

interface Situation {
  readonly declared?: Partial<VolumeSettings>;
  /** null: no leader answers. */
  readonly volume?: Partial<StorageVolume> | null;
}

const healthOf = (access: 'read' | 'write', { declared, volume = {} }: Situation = {}) =>
  readBucketHealth(
    { address: '10.0.0.1', forward, clock_skew_ms: 0 },
    {
      location,
      properties: { 'aws.s3.endpoint': s3.endpoint },
      secrets: { 'aws.s3.access_key': s3.keys.access_key, 'aws.s3.secret_key': s3.keys.secret_key },
      variables: { 'aws.s3.access_key': 'S3_ID', 'aws.s3.secret_key': 'S3_KEY' },
      ...declared,
    },
    volume && {
      name: 'v',
      location,
      endpoint: s3.endpoint,
      is_default: true,
      is_up_to_date: true,
      ...volume,
    },
    { access, timeoutMs: 60_000 },
  );

const HEALTHY = { failure: null, untested: null };

describe('the health check of the bucket', () => {
  it('only reads for `status`, and writes and deletes one object for `diagnose`', async () => {
    expect([await healthOf('read'), methods.splice(0)]).toEqual([HEALTHY, ['GET']]);
    expect([await healthOf('write'), methods]).toEqual([HEALTHY, ['GET', 'PUT', 'GET', 'DELETE']]);
  });

  it('finds a full storage only by writing', async () => {
    s3.fault = method =>
      method === 'PUT' ? { status: 507, body: '<Code>XMinioStorageFull</Code>' } : undefined;
    expect(await healthOf('read')).toEqual(HEALTHY);
    expect((await healthOf('write')).failure?.hint).toContain('Free space');
  });

  it('asks the endpoint that the cluster uses, and not one that waits for its deploy', async () => {
    const declared = { properties: { 'aws.s3.endpoint': 'http://127.0.0.1:0' } };
    expect([await healthOf('read', { declared }), methods]).toEqual([HEALTHY, ['GET']]);
  });

  const WITHOUT_LOGIN: readonly [string, Situation, string][] = [
    ['the keys are missing', { declared: { secrets: null } }, 'S3_ID and S3_KEY'],
    ['the keys are new', { volume: { keys_of_run: 'new' } }, 'not those of the last deploy'],
    [
      'the keys are outdated',
      { volume: { keys_of_run: 'outdated' } },
      'not those of the last deploy',
    ],
    ['no leader answers', { volume: null }, 'no leader'],
    [
      'the machines log in',
      { declared: { properties: { 'aws.s3.use_instance_profile': 'true' } } },
      'their machines',
    ],
  ];

  it.each(WITHOUT_LOGIN)(
    'writes nothing, and says what was not tested, if %s',
    async (_why, situation, words) => {
      expect(await healthOf('write', situation)).toEqual({
        failure: null,
        untested: expect.stringContaining(words),
      });
      expect(methods).toEqual(['HEAD']);
    },
  );

  it('fails without keys too, if the service is unavailable', async () => {
    s3.fault = () => 503;
    expect((await healthOf('read', { declared: { secrets: null } })).failure).not.toBeNull();
  });

  it("believes only a signed request that the bucket is missing, because Ceph hides a tenant's bucket from others", async () => {
    s3.fault = () => ({ status: 404, body: '<Code>NoSuchBucket</Code>' });
    expect(await healthOf('read', { declared: { secrets: null } })).toEqual({
      failure: null,
      untested: expect.stringContaining('not tested'),
    });
    expect((await healthOf('read')).failure?.message).toContain('does not exist');
  });

  it('passes on a service that answers with the first version of ListObjects', async () => {
    const body =
      '<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key>data/a</Key></Contents></ListBucketResult>';
    s3.fault = () => ({ status: 200, body });
    expect(await healthOf('read')).toEqual(HEALTHY);
  });
});
