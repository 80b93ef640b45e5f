import { isIP } from 'node:net';
import { addressOf } from '../process/host-names.ts';
import { scaled } from '../process/pace.ts';
import type { HttpAnswer } from '../wire/http-request.ts';
import { codeOf } from '../wire/json-lines.ts';
import { askS3, type S3Object } from '../wire/s3.ts';
import { javaText } from './forward.ts';
import type { FrontendProcess } from './frontend-process.ts';

const limitMs = scaled(30_000, 3000);

/** A folder of a bucket, with StarRocks' properties for it. */
export interface BucketFolder {
  /** `s3://bucket/path` */
  readonly location: string;
  readonly params: Readonly<Record<string, string>>;
}

/** Asks for an object below the folder, from the address of the FE. Rejects with the reason if nobody answers. */
export const askBucket = (
  fe: FrontendProcess,
  folder: BucketFolder,
  method: 'PUT' | 'GET' | 'DELETE',
  name: string,
  body = '',
): Promise<HttpAnswer> => send(fe, folder, { method, key: `${placeOf(folder).base}${name}`, body });

/** Returns the names of the first thousand objects below the folder that begin so. Rejects as `askBucket` does. */
export async function listObjects(
  fe: FrontendProcess,
  folder: BucketFolder,
  prefix: string,
): Promise<string[]> {
  const { base } = placeOf(folder);
  const { body } = await send(fe, folder, {
    method: 'GET',
    key: '',
    prefix: `${base}${prefix}`,
    body: '',
  });
  const keys = [...body.matchAll(/<Key>([^<]*)<\/Key>/g)].map(([, key = '']) => key);
  return keys.map(key => `${prefix}${key.slice(key.lastIndexOf(prefix) + prefix.length)}`);
}

function placeOf({ location }: BucketFolder): { readonly bucket: string; readonly base: string } {
  const [, bucket = '', folder = ''] = /^s3a?:\/\/([^/]+)\/*(.*?)\/*$/is.exec(location) ?? [];
  return { bucket, base: folder === '' ? '' : `${folder}/` };
}

interface Request extends Pick<S3Object, 'key' | 'prefix'> {
  readonly method: 'PUT' | 'GET' | 'DELETE';
  readonly body: string;
}

async function send(
  fe: FrontendProcess,
  folder: BucketFolder,
  { method, body, ...asked }: Request,
): Promise<HttpAnswer> {
  const { params } = folder;
  const { bucket } = placeOf(folder);
  const { 'aws.s3.access_key': access_key = '', 'aws.s3.secret_key': secret_key = '' } = params;
  const object = {
    bucket,
    ...asked,
    region: params['aws.s3.region'] || 'us-east-1',
    access_key,
    secret_key,
  };
  const endpoint = params['aws.s3.endpoint'] || 'amazonaws.com';
  const { hostname, port } = new URL(
    /^https?:\/\//.test(endpoint) ? endpoint : `http://${endpoint}`,
  );
  if (isIP(hostname) === 0) throw new Error(`${hostname}: Name or service not known`);
  if (!isNear(hostname, addressOf(fe.me.host))) throw new Error('Connect timed out');
  const target = { host: hostname, port: Number(port || 80), from: fe.me.host };
  try {
    return await askS3(target, method, object, limitMs, body);
  } catch (error) {
    throw new Error(javaText(codeOf(error)).replace(/^[\w.]+: /, ''));
  }
}

/** Returns why the object could not be written; null if it could. */
export async function writeObject(
  fe: FrontendProcess,
  folder: BucketFolder,
  name: string,
  body: string,
): Promise<string | null> {
  try {
    const { status, headers, body: said } = await askBucket(fe, folder, 'PUT', name, body);
    if (status < 300) return null;
    const message = /<Message>(.*?)<\/Message>/s.exec(said)?.[1] ?? 'null';
    return `${message} (Service: S3, Status Code: ${status}, Request ID: ${headers['x-amz-request-id'] ?? 'null'})`;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** The stand-in asks nobody outside its own network, whatever a test writes into a volume. */
const isNear = (host: string, from: string): boolean =>
  host.startsWith('127.') || host.replace(/\d+$/, '') === from.replace(/\d+$/, '');
