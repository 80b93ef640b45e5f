import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterAccess } from '#deploy/remote/starrocks/live/cluster-access.ts';
import { LiveProbes } from '#deploy/remote/starrocks/live/probes.ts';
import {
  checkDataIsAtEndpoint,
  checkEndpointHasScheme,
} from '#deploy/remote/starrocks/object-storage/endpoint-change.ts';
import type { VolumeSettings } from '#deploy/remote/starrocks/object-storage/storage-volume.ts';
import { type S3Server, startS3 } from '../../../../sandbox/s3.ts';

let old: S3Server;
let next: S3Server;

beforeEach(async () => {
  old = await startS3({ address: '127.0.0.1', port: 0 });
  next = await startS3({ address: '127.0.0.1', port: 0 });
  for (const name of ['data/a', 'data/b']) old.write(name, 'rows');
});
afterEach(() => Promise.all([old.stop(), next.stop()]));

async function forward(_host: string, port: number) {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  return socket;
}

const moveTo = (endpoint: string, hasTables = true) =>
  checkDataIsAtEndpoint(
    { address: '10.0.0.1', forward, clock_skew_ms: 0 },
    {
      location: 's3://starrocks/data',
      properties: { 'aws.s3.endpoint': endpoint },
      secrets: {
        'aws.s3.access_key': old.keys.access_key,
        'aws.s3.secret_key': old.keys.secret_key,
      },
    },
    {
      volume: {
        name: 'v',
        location: 's3://starrocks/data',
        endpoint: old.endpoint,
        is_default: true,
        is_up_to_date: false,
      },
      mayHaveTables: async () => hasTables,
    },
    60_000,
  );

it('a new endpoint is refused until the last object is copied', async () => {
  for (const name of ['data/a', 'data/b']) {
    await expect(moveTo(next.endpoint)).rejects.toThrow(`such as ${name}`);
    next.write(name, 'rows');
  }
  expect(await moveTo(next.endpoint)).toEqual([]);
});

/** Lists one name on each page. The server's own continuation tokens need a cipher that Node no longer has. */
function listInPages(server: S3Server, names: readonly string[]): void {
  server.fault = (_, url) => {
    const query = new URL(url, server.endpoint).searchParams;
    if (query.get('prefix') !== 'data/') return undefined;

    const page = Number(query.get('continuation-token'));
    const more = `<IsTruncated>true</IsTruncated><NextContinuationToken>${page + 1}</NextContinuationToken>`;
    const body = `<ListBucketResult><Key>${names[page]}</Key>${page + 1 < names.length ? more : ''}</ListBucketResult>`;
    return { status: 200, body };
  };
}

it('an object that is missing beyond the first page is found', async () => {
  listInPages(old, ['data/a', 'data/b', 'data/c']);
  listInPages(next, ['data/a', 'data/b', 'data/d']);
  await expect(moveTo(next.endpoint)).rejects.toThrow('such as data/c');
});

it('a whole copy passes in another order, and without the markers of folders', async () => {
  listInPages(old, ['data/', 'data/a', 'data/b', 'data/c']);
  listInPages(next, ['data/c', 'data/extra', 'data/a', 'data/b']);
  expect(await moveTo(next.endpoint)).toEqual([]);
});

it('a listing that is cut off does not pass for a whole one', async () => {
  next.write('data/a', 'rows');
  old.fault = (_, url) =>
    url.endsWith('prefix=data%2F&max-keys=1000')
      ? { status: 200, body: '<ListBucketResult><Key>data/a</Key>' }
      : undefined;
  await expect(moveTo(next.endpoint)).rejects.toThrow('answers 200');
});

it('another name for the same server needs no listing of the data, and leaves no object', async () => {
  const before = old.objects();
  old.fault = (_, url) => (url.includes('prefix=data%2F&') ? 403 : undefined);
  expect([await moveTo(old.endpoint.replace('127.0.0.1', '127.0.0.2')), old.objects()]).toEqual([
    [],
    before,
  ]);
});

it('an old server that refuses the run blocks only a move of tables to an empty location', async () => {
  old.fault = () => 403;
  next.write('data-of-others/a', '');
  await expect(moveTo(next.endpoint)).rejects.toThrow('has no object there');
  expect(await moveTo(next.endpoint, false)).toEqual([]);
  next.write('data/a', 'rows');
  expect(await moveTo(next.endpoint)).toEqual([
    expect.stringContaining('did not check that the copy is complete'),
  ]);
});

it('a secret endpoint without a scheme is refused, unless the cluster already uses it in plain HTTP', () => {
  const check = (endpoint: string, inUse?: string) => () =>
    checkEndpointHasScheme(
      { location: 's3://lake/a', properties: {}, secrets: { 'aws.s3.endpoint': endpoint } },
      inUse,
    );

  for (const inUse of [undefined, 'https://minio:9000', 'http://other:9000'])
    expect(check('minio:9000', inUse)).toThrow('does not say whether the tables are encrypted');
  expect(check('minio:9000', 'http://minio:9000')()).toEqual([
    expect.stringMatching(/^(?!.*minio).*plain HTTP/),
  ]);
  expect([check('http://minio:9000')(), check('https://minio:9000')()]).toEqual([[], []]);
});

it('the check before a bootstrap sends nothing to an endpoint without a scheme', async () => {
  const secrets = {
    'aws.s3.endpoint': next.endpoint.replace('http://', ''),
    'aws.s3.access_key': next.keys.access_key,
    'aws.s3.secret_key': next.keys.secret_key,
  };
  const volume: VolumeSettings = { location: 's3://starrocks/data', properties: {}, secrets };
  const probes = new LiveProbes({ options: { volume, timeoutMs: 60_000 } } as ClusterAccess);
  const route = { address: '10.0.0.1', forward: vi.fn(forward), clock_skew_ms: 0 };

  await expect(probes.checkVolume(route, unknownWithReason('no FE runs'))).rejects.toThrow(
    'does not say whether',
  );
  expect(route.forward).not.toHaveBeenCalled();
});
