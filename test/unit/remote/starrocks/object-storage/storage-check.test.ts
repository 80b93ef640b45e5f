import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { BucketKey } from '#compiler/contract/s3-endpoint.ts';
import { checkStorage } from '#deploy/remote/starrocks/object-storage/storage-check.ts';
import type { VolumeSettings } from '#deploy/remote/starrocks/object-storage/storage-volume.ts';

const KEY_ID = 'AKIA7GK2X9';
const SECRET_KEY = 'wJalr&XUtnFEMI/K7MDENG';

let server: Server;
let port: number;
const requests: string[] = [];
const reached: string[] = [];
let authorization = '';

/** An object storage without TLS. */
beforeAll(async () => {
  server = createServer((request, response) => {
    requests.push(
      `${request.method} ${request.headers.host} ${request.url?.replace(/[0-9a-f]{12}$/, '*')}`,
    );
    authorization = request.headers.authorization ?? '';
    const isByPath = request.url?.startsWith('/lake/');
    if (request.headers.host?.endsWith(isByPath ? 'only-by-name' : 'only-by-path'))
      response.statusCode = 403;
    if (request.headers.host?.endsWith('talkative')) {
      response.statusCode = 403;
      const message = `${'x'.repeat(280)} ${KEY_ID} ${SECRET_KEY.replace('&', '&amp;')}`;
      response.write(`<Error><Code>AccessDenied</Code><Message>${message}</Message></Error>`);
    }
    response.end();
  });
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  ({ port } = server.address() as AddressInfo);
});
afterAll(() => server.close());

/** Every name leads to the server. */
const ask = {
  address: '10.0.0.1',
  clock_skew_ms: 0,
  forward: async (host: string, to: number) => {
    reached.push(`${host}:${to}`);
    return connect(port, '127.0.0.1');
  },
};

async function asked(
  properties: Readonly<Record<string, string>>,
  location = 's3://lake/a',
  key: BucketKey = 'shared_data',
): Promise<string> {
  [requests.length, reached.length] = [0, 0];
  const secrets = location.startsWith('s3')
    ? { 'aws.s3.access_key': 'id', 'aws.s3.secret_key': 'key' }
    : {};
  const settings: VolumeSettings = { location, properties, secrets };
  const outcome = await checkStorage(ask, settings, { key, timeoutMs: 2000 }).then(
    () => 'ok',
    error => `${error.message} ${error.problem.hint}`,
  );
  return `${reached[0]} ${outcome}`;
}

it.each([
  ['minio:9000', {}, 'minio:9000'],
  ['10.0.0.9:9000', {}, '10.0.0.9:9000'],
  ['minio', { 'aws.s3.enable_ssl': 'false' }, 'minio:80'],
  ['http://minio:9000/', {}, 'minio:9000'],
  ['HTTP://minio:9000', { 'aws.s3.enable_ssl': 'true' }, 'minio:9000'],
])(
  'the storage check uses HTTP for the endpoint %s, as StarRocks does',
  async (endpoint, more, place) => {
    expect(await asked({ 'aws.s3.endpoint': endpoint, ...more })).toBe(`${place} ok`);
    const object = `${place.replace(/:80$/, '')} /lake/a/.starrocks-ha-*`;
    expect(requests).toEqual([`PUT ${object}`, `GET ${object}`, `DELETE ${object}`]);
  },
);

it.each([
  ['AWS', {}, 's3.us-east-1.amazonaws.com:443'],
  ['an endpoint that says so', { 'aws.s3.endpoint': 'https://minio:9000' }, 'minio:9000'],
  [
    'an endpoint with `enable_ssl`',
    { 'aws.s3.endpoint': 'minio:9000', 'aws.s3.enable_ssl': 'true' },
    'minio:9000',
  ],
])('the storage check uses HTTPS for %s', async (_name, properties, place) => {
  expect(await asked(properties)).toMatch(
    new RegExp(`^${place} 10.0.0.1 cannot reach the object storage at https://`),
  );
  expect(requests).toEqual([]);
});

it('the backup storage check sends nothing to a server without TLS, and names the setting that allows HTTP', async () => {
  const said = await asked({ 'aws.s3.endpoint': 'minio:9000' }, 's3://lake/a', 'backup');
  expect(requests).toEqual([]);
  expect(said).toMatch(
    /does not speak TLS.* write `aws.s3.endpoint: http:\/\/minio:9000` under `backup.properties`/,
  );
});

it('the storage check signs its requests for the region in an AWS endpoint', async () => {
  await asked({ 'aws.s3.endpoint': 'http://s3.dualstack.eu-west-3.amazonaws.com' });
  expect(authorization).toMatch(/Credential=id\/\d{8}\/eu-west-3\/s3\//);
});

it.each([
  [
    'azblob://lake/a',
    { 'azure.blob.endpoint': 'acme.blob.core.windows.net' },
    'acme.blob.core.windows.net:443',
  ],
  ['gs://lake/a', {}, 'storage.googleapis.com:443'],
  ['hdfs://name-1:8020/a', {}, 'name-1:8020'],
])(
  'the storage check connects to the right host and port for %s',
  async (location, properties, place) => {
    expect(await asked(properties, location)).toBe(`${place} ok`);
  },
);

it('the storage check vouches for the path style only if it has written an object there', async () => {
  const found = (secrets: Readonly<Record<string, string>>) =>
    checkStorage(
      ask,
      { location: 's3://lake/a', properties: { 'aws.s3.endpoint': 'minio:9000' }, secrets },
      { key: 'shared_data', timeoutMs: 2000 },
    );
  expect(await found({ 'aws.s3.access_key': 'id', 'aws.s3.secret_key': 'key' })).toEqual({
    isByPath: true,
  });
  expect(await found({})).toEqual({ isByPath: false });
});

const STYLE = 'aws.s3.enable_path_style_access';

it.each([
  ['shared_data', 'only-by-name', 'true', 'false'],
  ['shared_data', 'only-by-path', 'false', 'true'],
  ['backup', 'only-by-name', 'true', 'false'],
  ['backup', 'only-by-path', 'false', 'true'],
] as const)(
  'the check of `%s` at %s fails with the path style %s, and passes with %s',
  async (key, host, wrong, right) => {
    const withStyle = (style: string) =>
      asked({ 'aws.s3.endpoint': `http://${host}`, [STYLE]: style }, 's3://lake/a', key);
    expect(await withStyle(wrong)).toContain(
      `Write \`${STYLE}: ${right}\` under \`${key}.properties\`.`,
    );
    expect(await withStyle(right)).toMatch(/ ok$/);
    expect(requests).toHaveLength(3);
  },
);

it('the storage check finds the host name of a bucket if no style is declared', async () => {
  const secrets = { 'aws.s3.access_key': 'id', 'aws.s3.secret_key': 'key' };
  const settings = {
    location: 's3://lake/a',
    properties: { 'aws.s3.endpoint': 'http://only-by-name' },
    secrets,
  };
  const found = await checkStorage(ask, settings, { key: 'shared_data', timeoutMs: 2000 });
  expect(found).toEqual({ isByPath: false, isByName: true });
});

it.each([
  ['S3', {}],
  [
    'STS',
    { 'aws.s3.iam_role_arn': 'arn:aws:iam::1:role/r', 'aws.s3.sts.endpoint': 'http://talkative' },
  ],
])(
  'keys that %s repeats in an error are masked, also where the message is cut',
  async (_, more) => {
    const settings: VolumeSettings = {
      location: 's3://lake/a',
      properties: { 'aws.s3.endpoint': 'http://talkative', ...more },
      secrets: { 'aws.s3.access_key': KEY_ID, 'aws.s3.secret_key': SECRET_KEY },
    };
    await expect(checkStorage(ask, settings, { key: 'backup', timeoutMs: 2000 })).rejects.toThrow(
      'x *** ***)',
    );
  },
);
