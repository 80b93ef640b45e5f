import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createSecureServer, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import type { MachineRoute } from '#deploy/remote/starrocks/cluster-state.ts';
import { readBucketHealth } from '#deploy/remote/starrocks/object-storage/bucket-health.ts';
import { checkStorage } from '#deploy/remote/starrocks/object-storage/storage-check.ts';
import { dial } from '../fake-fe.ts';

const NEW_CERTIFICATE = 'openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=storage -keyout -';
const pem = execFileSync('sh', ['-c', NEW_CERTIFICATE], { stdio: 'pipe' });
const machine: MachineRoute = {
  address: '10.0.0.1',
  clock_skew_ms: 0,
  forward: (_, port) => dial(port),
};

let server: Server;
afterEach(() => void server.close());

const answering =
  (status: number, body: string): RequestListener =>
  (_, response) =>
    response.writeHead(status).end(body);
const EMPTY_BUCKET = answering(200, '<ListBucketResult></ListBucketResult>');

async function startStorage(listener: RequestListener, tls?: ServerOptions) {
  server = tls
    ? createSecureServer({ key: pem, cert: pem, ...tls }, listener)
    : createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `${tls ? 'https' : 'http'}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const settings = {
    location: 's3://lake/data',
    properties: { 'aws.s3.endpoint': endpoint },
    secrets: { 'aws.s3.access_key': 'id', 'aws.s3.secret_key': 'key' },
  };
  const volume = {
    name: 'v',
    location: settings.location,
    endpoint,
    is_default: true,
    is_up_to_date: true,
  };
  const health = (route: Partial<MachineRoute> = {}) =>
    readBucketHealth({ ...machine, ...route }, settings, volume, {
      access: 'read',
      timeoutMs: 60_000,
    });
  return { settings, health };
}

const notTested = (words: string) => ({ failure: null, untested: expect.stringContaining(words) });
const FAILED = { failure: { code: 'E_STORAGE' }, untested: null };

it('an unknown CA leaves the bucket untested, and still stops work that needs the bucket', async () => {
  const { settings, health } = await startStorage(EMPTY_BUCKET, {});
  expect(await health()).toEqual(notTested('NODE_EXTRA_CA_CERTS'));
  await expect(
    checkStorage(machine, settings, { key: 'shared_data', timeoutMs: 60_000 }),
  ).rejects.toMatchObject({
    problem: { code: 'E_STORAGE', host: null, message: expect.stringContaining('This computer') },
  });
});

it('a version of TLS that Node refuses leaves the bucket untested', async () => {
  const { health } = await startStorage(EMPTY_BUCKET, {
    minVersion: 'TLSv1',
    maxVersion: 'TLSv1.1',
  });
  expect(await health()).toEqual(notTested('TLS 1.2'));
});

it('a forbidden tunnel leaves the bucket untested, and a connection that the machine cannot make fails it', async () => {
  const { health } = await startStorage(EMPTY_BUCKET);
  const refusedWith = (reason: number) => ({
    forward: () => Promise.reject(Object.assign(new Error('refused'), { reason })),
  });
  expect(await health(refusedWith(1))).toEqual(notTested('PermitOpen'));
  expect(await health(refusedWith(2))).toMatchObject(FAILED);
});

it("a refused time fails the bucket only if the machine's clock agrees with ours", async () => {
  const { health } = await startStorage(answering(403, '<Code>RequestTimeTooSkewed</Code>'));
  expect(await health({ clock_skew_ms: -3_600_000 })).toEqual(notTested('3600 s'));
  expect(await health({ clock_skew_ms: 200 })).toMatchObject(FAILED);
});

it('a service that refuses ListObjectsV2 leaves the bucket untested', async () => {
  const { health } = await startStorage(answering(501, '<Code>NotImplemented</Code>'));
  expect(await health()).toEqual(notTested('ListObjectsV2'));
});
