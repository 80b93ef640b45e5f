import { createHash, createHmac } from 'node:crypto';
import { type HttpAnswer, httpRequest } from './http-request.ts';
import type { Target } from './json-lines.ts';

/** One object, and who asks for it. */
export interface S3Object {
  readonly bucket: string;
  readonly key: string;
  /** With an empty key: lists the objects whose keys begin so. */
  readonly prefix?: string;
  readonly region: string;
  readonly access_key: string;
  readonly secret_key: string;
}

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');
const hmac = (key: string | Buffer, text: string): Buffer =>
  createHmac('sha256', key).update(text).digest();

/** As a signature wants it. */
const encoded = (text: string): string =>
  encodeURIComponent(text).replace(
    /[!'()*]/g,
    sign => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** Writes, reads or deletes an object, with a signature of AWS, version 4. Rejects if nobody answers in time. */
export function askS3(
  target: Target,
  method: 'PUT' | 'GET' | 'DELETE',
  { bucket, key, prefix, region, access_key, secret_key }: S3Object,
  limitMs: number,
  body = '',
): Promise<HttpAnswer> {
  const path = ['', bucket, ...(key === '' ? [] : key.split('/').map(encoded))].join('/');
  const query = prefix === undefined ? '' : `list-type=2&prefix=${encoded(prefix)}`;
  const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '');
  const day = time.slice(0, 8);
  const headers = {
    host: `${target.host}:${target.port}`,
    'x-amz-content-sha256': sha256(body),
    'x-amz-date': time,
  };
  const names = Object.keys(headers).join(';');
  const lines = Object.entries(headers).map(([name, value]) => `${name}:${value}\n`);
  const request = [method, path, query, lines.join(''), names, sha256(body)].join('\n');
  const scope = `${day}/${region}/s3/aws4_request`;
  const signingKey = [day, region, 's3', 'aws4_request'].reduce<string | Buffer>(
    hmac,
    `AWS4${secret_key}`,
  );
  const signature = hmac(
    signingKey,
    ['AWS4-HMAC-SHA256', time, scope, sha256(request)].join('\n'),
  ).toString('hex');
  const authorization = `AWS4-HMAC-SHA256 Credential=${access_key}/${scope}, SignedHeaders=${names}, Signature=${signature}`;
  const length = String(Buffer.byteLength(body));
  const asked = query === '' ? path : `${path}?${query}`;
  const asking = {
    method,
    path: asked,
    headers: { ...headers, authorization, 'content-length': length },
    body,
  };
  return httpRequest(target, asking, limitMs);
}
