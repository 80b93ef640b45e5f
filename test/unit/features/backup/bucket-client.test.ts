import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { BucketClient } from '#deploy/features/backup/bucket/bucket-client.ts';
import { uploadByFrontend } from '#deploy/features/backup/starrocks/backup-repository.ts';
import type { MachineRoute } from '#deploy/remote/starrocks/cluster-state.ts';
import { checkStorage } from '#deploy/remote/starrocks/object-storage/storage-check.ts';
import type { VolumeSettings } from '#deploy/remote/starrocks/object-storage/storage-volume.ts';
import { type S3Server, startS3 } from '../../../sandbox/s3.ts';
import { dial } from '../../remote/starrocks/fake-fe.ts';

let s3: S3Server;
let isAway: () => boolean;
beforeAll(async () => {
  s3 = await startS3({ address: '127.0.0.1', port: 0 });
});
afterAll(() => s3.stop());
beforeEach(() => {
  s3.fault = () => undefined;
  isAway = () => false;
});

const machine: MachineRoute = {
  address: '10.0.0.1',
  clock_skew_ms: 0,
  forward: (_, port) => (isAway() ? Promise.reject(new Error('connection refused')) : dial(port)),
};

const settingsOf = (folder: string, properties = {}, secrets = {}): VolumeSettings => ({
  location: `s3://starrocks/${folder}`,
  properties: { 'aws.s3.endpoint': s3.endpoint, ...properties },
  secrets: {
    'aws.s3.access_key': s3.keys.access_key,
    'aws.s3.secret_key': s3.keys.secret_key,
    ...secrets,
  },
});
const clientOf = (settings: VolumeSettings) =>
  new BucketClient(settings, {
    machineRoutes: () => [machine],
    timeoutMs: 30_000,
    retryPausesMs: [1, 1, 1],
  });
const tried = (settings: VolumeSettings) =>
  checkStorage(machine, settings, { key: 'backup', timeoutMs: 30_000 });

async function namesIn(client: BucketClient): Promise<string[]> {
  const found: string[] = [];
  for await (const page of client.objects('')) found.push(...page.map(({ name }) => name));
  return found;
}

it.each([
  ['eu-central-1', 'amazonaws.com'],
  ['cn-north-1', 'amazonaws.com.cn'],
  ['eusc-de-east-1', 'amazonaws.eu'],
])('without an endpoint, a bucket in %s is looked for under %s', async (region, domain) => {
  const asked: string[] = [];
  const forward: MachineRoute['forward'] = async host => {
    asked.push(host);
    throw new Error('connection refused');
  };
  const settings = { ...settingsOf('a'), properties: { 'aws.s3.region': region } };
  await expect(
    checkStorage({ ...machine, forward }, settings, { key: 'backup', timeoutMs: 30_000 }),
  ).rejects.toThrow();
  expect(asked[0]).toBe(`s3.${region}.${domain}`);
});

it('a run that has lost its locks still reads the bucket, and neither writes nor deletes there', async () => {
  const settings = settingsOf('unlocked');
  await clientOf(settings).write('kept', 'text');
  const lost = new DeployError({ code: 'E_LOCK_LOST', message: '', hint: '' });
  const beforeChange = () => Promise.reject(lost);
  const client = new BucketClient(settings, {
    machineRoutes: () => [machine],
    timeoutMs: 30_000,
    beforeChange,
  });
  await expect(client.delete(['kept'])).rejects.toBe(lost);
  await expect(client.write('new', 'text')).rejects.toBe(lost);
  expect(await namesIn(client)).toEqual(['kept']);
});

it.each(['prod+dr', 'cluster#1', 'my%20cluster', 'ü=,@'])(
  'objects in the folder %s can be written, listed, read and deleted',
  async folder => {
    const client = clientOf(settingsOf(folder));
    await client.write('a/b.json', 'text');
    expect(s3.objects()).toContain(`${folder}/a/b.json._S3rver_object`);
    expect([
      await namesIn(client),
      await client.folders(''),
      String(await client.read('a/b.json')),
    ]).toEqual([['a/b.json'], ['a'], 'text']);
    await client.delete(['a/b.json']);
    expect(await namesIn(client)).toEqual([]);
  },
);

describe('a bucket error', () => {
  const times = (count: number) => {
    let left = count;
    return () => left-- > 0;
  };

  it('that is temporary (503, connection refused) is retried until the request succeeds', async () => {
    const settings = settingsOf('passing');
    let isBusy = times(1);
    s3.fault = () => (isBusy() ? 503 : undefined);
    await tried(settings);
    const client = clientOf(settings);
    isBusy = times(1);
    await client.write('one', 'text');
    isAway = times(3);
    await client.write('two', 'text');
    expect(await namesIn(client)).toEqual(['one', 'two']);
  });

  it('that persists fails the request after several tries, without blaming the keys', async () => {
    const client = clientOf(settingsOf('lasting'));
    await client.write('one', 'text');
    s3.fault = () => 503;
    await expect(client.write('two', 'text')).rejects.toMatchObject({
      problem: { code: 'E_STORAGE', hint: expect.stringContaining('It was asked several times') },
    });
  });

  it('with status 403 is not retried', async () => {
    let asked = 0;
    s3.fault = () => (++asked > 0 ? 403 : undefined);
    await expect(clientOf(settingsOf('refused')).write('one', 'text')).rejects.toThrow('403');
    expect(asked).toBe(1);
  });

  it('during a listing is thrown, not taken for an empty list', async () => {
    s3.fault = () => 200;
    await expect(namesIn(clientOf(settingsOf('proxy')))).rejects.toThrow('refuses to list');
  });
});

const refusal = (status: number, code: string, message: string, more = '') => ({
  status,
  body: `<Error><Code>${code}</Code><Message>${message}</Message>${more}</Error>`,
});

describe('a bucket with Object Lock', () => {
  // AWS demands the digest. MinIO only checks one that is sent.
  const DEMAND =
    'Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object Lock parameters';
  beforeEach(() => {
    s3.fault = (method, _url, headers) =>
      /^(PUT|POST)$/.test(method) && !headers['content-md5']
        ? refusal(400, 'InvalidRequest', DEMAND)
        : undefined;
  });

  it('accepts our uploads, because each has a Content-MD5 header', async () => {
    const client = clientOf(settingsOf('locked'));
    await tried(settingsOf('locked'));
    await client.write('text', 'größer');
    await client.write('bytes', Buffer.from([0, 255]));
    await client.delete(['text']);
    expect(await namesIn(client)).toEqual(['bytes']);
  });

  /** Tries the bucket with an FE. As a real one, it reports no error when the bucket refuses its upload. */
  async function triedWith(fe: 'with checksums' | 'without checksums', settings: VolumeSettings) {
    const sent: string[] = [];
    const query = async (sql: string) => {
      sent.push(sql.split(' ', 2).join(' '));
      const [, name, location = ''] =
        /^CREATE REPOSITORY `(\w+)` .*?LOCATION '(.*?)'/.exec(sql) ?? [];
      if (name !== undefined && fe === 'with checksums')
        await clientOf({ ...settings, location }).write(
          `__starrocks_repository_${name}/__repo_info`,
          '{}',
        );
      return [];
    };
    await checkStorage(
      machine,
      settings,
      { key: 'backup', timeoutMs: 30_000 },
      uploadByFrontend({ query }, settings),
    );
    return sent;
  }

  it('is refused before the copy if the FEs send no checksums', async () => {
    const error = await triedWith('without checksums', settingsOf('default-fe')).catch(
      thrown => thrown,
    );
    expect(error.problem).toMatchSnapshot({ code: 'E_STORAGE' });
  });

  it('is accepted if the FEs send checksums, and the test upload is cleaned up', async () => {
    const settings = settingsOf('changed-fe');
    expect(await triedWith('with checksums', settings)).toEqual([
      'SHOW REPOSITORIES',
      'CREATE REPOSITORY',
      'DROP REPOSITORY',
    ]);
    expect(await namesIn(clientOf(settings))).toEqual([]);
  });

  it('that demands no checksums gets no test upload from the FEs', async () => {
    s3.fault = () => undefined;
    expect(await triedWith('without checksums', settingsOf('minio'))).toEqual([]);
  });
});

it('a folder of a versioned bucket is no longer listed once its last object is deleted', async () => {
  const client = clientOf(settingsOf('versioned'));
  for (const name of ['old/a', 'new/a', 'new/b']) await client.write(name, 'text');
  await client.delete(['old/a']);
  // MinIO 2025-01-20 still lists the folder, until the delete markers expire.
  const folders = ['new', 'old'].map(
    name => `<CommonPrefixes><Prefix>versioned/${name}/</Prefix></CommonPrefixes>`,
  );
  const body = `<ListBucketResult><IsTruncated>false</IsTruncated>${folders.join('')}</ListBucketResult>`;
  s3.fault = (_method, url) => (url.includes('delimiter=') ? { status: 200, body } : undefined);
  expect(await client.folders('')).toEqual(['new']);
});

describe('a service with only the first version of ListObjects', () => {
  const pageOf = (name: string, isTruncated: boolean) => ({
    status: 200,
    body: `<ListBucketResult><IsTruncated>${isTruncated}</IsTruncated><Contents><Key>old/${name}</Key></Contents></ListBucketResult>`,
  });

  it('is listed to the end', async () => {
    s3.fault = (_method, url) =>
      url.includes('marker=old%2Fa%26b') ? pageOf('c', false) : pageOf('a&amp;b', true);
    expect(await namesIn(clientOf(settingsOf('old')))).toEqual(['a&b', 'c']);
  });

  it('is refused if it repeats a page, because its other objects would seem lost', async () => {
    s3.fault = () => pageOf('a', true);
    await expect(namesIn(clientOf(settingsOf('old')))).rejects.toMatchObject({
      problem: { code: 'E_STORAGE' },
    });
  });
});

describe('an S3 error gets a hint that fits its cause', () => {
  const region =
    'The authorization header is malformed; the region is wrong; expecting &#39;home&#39;.';
  const skew = 'The difference between the request time and the server&#39;s time is too large.';

  it('names the region for the answer of Garage, which speaks only of a scope', async () => {
    const scope =
      'Authorization header malformed, unexpected scope: 20270109/us-east-1/s3/aws4_request';
    s3.fault = () => refusal(400, 'AuthorizationHeaderMalformed', scope, '<Region>garage</Region>');

    await expect(clientOf(settingsOf('causes')).find('one')).rejects.toMatchObject({
      problem: { hint: expect.stringContaining('`aws.s3.region: garage`') },
    });
  });

  // Answers of MinIO 2025-01-20, without the ids of their requests.
  it.each([
    [
      'another region',
      refusal(400, 'AuthorizationHeaderMalformed', region, '<Region>home</Region>'),
      false,
    ],
    ['a wrong clock', refusal(403, 'RequestTimeTooSkewed', skew), false],
    ['no bucket', refusal(404, 'NoSuchBucket', 'The specified bucket does not exist'), false],
    [
      'a full bucket',
      refusal(400, 'XMinioAdminBucketQuotaExceeded', 'Bucket quota exceeded'),
      false,
    ],
    [
      'a port for TLS',
      { status: 400, body: 'Client sent an HTTP request to an HTTPS server.\n' },
      false,
    ],
    [
      'a changed upload',
      refusal(400, 'BadDigest', 'The Content-Md5 you specified did not match what we received.'),
      false,
    ],
    ['too few rights', refusal(403, 'AccessDenied', 'Access Denied.'), true],
    [
      'unknown keys',
      refusal(
        403,
        'InvalidAccessKeyId',
        'The Access Key Id you provided does not exist in our records.',
      ),
      true,
    ],
  ])('%s', async (_name, answer, isAboutKeys) => {
    s3.fault = () => answer;
    const settings = settingsOf('causes');
    const { problem } = await clientOf(settings)
      .find('one')
      .catch(error => error);
    expect(problem).toMatchSnapshot({ code: 'E_STORAGE' });
    expect(/\bkeys\b/.test(problem.hint)).toBe(isAboutKeys);
    await expect(tried(settings)).rejects.toMatchObject({ problem: { hint: problem.hint } });
  });
});

describe('the bucket login', () => {
  /** Returns the session tokens of the requests of a backup. */
  async function tokensOf(settings: VolumeSettings): Promise<unknown[]> {
    const tokens = new Set<unknown>();
    s3.fault = (_method, _url, headers) => void tokens.add(headers['x-amz-security-token']);
    await tried(settings);
    await clientOf(settings).write('one', 'text');
    return [...tokens];
  }

  it('sends the session token if there is one', async () => {
    expect(
      await tokensOf(settingsOf('token', {}, { 'aws.s3.session_token': 'for-today' })),
    ).toEqual(['for-today']);
  });

  const role = {
    'aws.s3.iam_role_arn': 'arn:aws:iam::1:role/backup',
    'aws.s3.external_id': 'ours',
  };

  it('assumes the IAM role with the keys, and reports when that is denied', async () => {
    const sts = createServer(async (request, response) => {
      const form = new URLSearchParams(await text(request));
      const isSigned = /Credential=of-a-person\/.*\/sts\//.test(
        request.headers.authorization ?? '',
      );
      const isTrusted =
        isSigned &&
        form.get('RoleArn') === role['aws.s3.iam_role_arn'] &&
        form.get('ExternalId') === 'ours';
      const keys = `<AccessKeyId>${s3.keys.access_key}</AccessKeyId><SecretAccessKey>${s3.keys.secret_key}</SecretAccessKey>`;
      response.statusCode = isTrusted ? 200 : 403;
      response.end(
        isTrusted ? `${keys}<SessionToken>of-the-role</SessionToken>` : '<Code>AccessDenied</Code>',
      );
    }).listen(0, '127.0.0.1');
    await once(sts, 'listening');
    const properties = {
      ...role,
      'aws.s3.sts.endpoint': `http://127.0.0.1:${(sts.address() as AddressInfo).port}`,
    };
    const person = { 'aws.s3.access_key': 'of-a-person' };
    try {
      expect(await tokensOf(settingsOf('role', properties, person))).toEqual(['of-the-role']);
      const stranger = settingsOf(
        'role',
        { ...properties, 'aws.s3.external_id': 'theirs' },
        person,
      );
      await expect(clientOf(stranger).find('one')).rejects.toThrow(
        /cannot assume the role arn.* 403 \(AccessDenied\)/,
      );
    } finally {
      sts.close();
    }
  });

  it('uses the plain keys, not the IAM role, if the machines log in by instance profile', async () => {
    expect(
      await tokensOf(settingsOf('own', { ...role, 'aws.s3.use_instance_profile': 'true' })),
    ).toEqual([undefined]);
  });
});

it('sends neither an object nor a list to delete as a form', async () => {
  const types: unknown[] = [];
  s3.fault = (method, _url, headers) =>
    void (['PUT', 'POST'].includes(method) && types.push(headers['content-type']));
  const client = clientOf(settingsOf('typed'));
  await client.write('one', 'a=b');
  await client.delete(['one']);
  expect(types).toEqual(['application/octet-stream', 'application/xml']);
});
