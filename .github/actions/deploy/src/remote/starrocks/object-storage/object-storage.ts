import { createHash } from 'node:crypto';
import { request as plainRequest } from 'node:http';
import { request as secureRequest } from 'node:https';
import { isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import aws4 from 'aws4';
import {
  awsDomainOf,
  type BucketKey,
  ENDPOINT_PROPERTIES,
  resolveS3Endpoint,
  s3RegionOf,
} from '#compiler/contract/s3-endpoint.ts';
import { withDeadline } from '../../../base/async-limits.ts';
import { DeployError } from '../../../base/error.ts';
import { redactText } from '../../../base/safe-text/redact.ts';
import type { MachineRoute } from '../cluster-state.ts';
import { limitOfConnection, runnerLimitError } from './runner-limits.ts';
import {
  describeConnectionFailure,
  isTransientResponse,
  type StorageAnswer,
  storageErrorText,
} from './storage-errors.ts';
import { S3_INSTANCE_CREDENTIALS_OFF, type VolumeSettings } from './storage-volume.ts';

interface StorageKeys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly region: string;
}

export interface StorageResponse extends StorageAnswer {
  /** The body as bytes, for objects that are not text. */
  readonly bytes: Buffer;
}

export interface StorageRequest {
  readonly method: string;
  readonly url: URL;
  readonly body?: string | Buffer;
  /** Sends an upload as an FE does by default. */
  readonly withoutChecksum?: true;
  /** The keys that sign the request; null to send it unsigned. */
  readonly keys: StorageKeys | null;
  /** For which service of AWS the signature is; `s3` by default. */
  readonly service?: 'sts';
}

/** A client for an object storage service. Its connections are tunnelled through one of the cluster's machines. */
export interface StorageService {
  readonly endpoint: URL;
  readonly machine: MachineRoute;
  /** Opens a connection to the endpoint, and sends nothing. */
  open(): Promise<unknown>;
  send(request: StorageRequest): Promise<StorageResponse>;
}

export interface StorageOptions {
  readonly key: BucketKey;
  /** The time limit for all requests together, in milliseconds. */
  readonly timeoutMs: number;
}

/**
 * Runs `work` with a client that reaches the object storage through a machine.
 * @returns null if the location names no single endpoint, as with a name service of HDFS
 * @throws DeployError E_STORAGE if the machine does not reach the storage, a RunnerLimitError if only this computer
 * cannot, or what `work` throws
 */
export async function withStorageService<T>(
  route: MachineRoute,
  settings: VolumeSettings,
  { key, timeoutMs }: StorageOptions,
  work: (service: StorageService) => Promise<T>,
): Promise<T | null> {
  const endpoint = endpointOf(settings, key);
  if (endpoint === null) return null;

  const streams: Duplex[] = [];
  const open = async ({ hostname, port, protocol }: URL): Promise<Duplex> => {
    const stream = await route.forward(hostname, Number(port || (protocol === 'http:' ? 80 : 443)));
    stream.on('error', () => undefined);
    streams.push(stream);
    return stream;
  };
  const service: StorageService = {
    endpoint,
    machine: route,
    open: () => open(endpoint),
    send: async request => ({
      ...(await sendRequest(await open(request.url), request)),
      secrets: secretsOf(request, settings),
    }),
  };

  try {
    return await withDeadline(work(service), {
      limitMs: timeoutMs,
      timeoutError: () => new Error(`no answer within ${timeoutMs / 1000} s`),
    });
  } catch (error) {
    throw error instanceof DeployError ? error : unreachableError(error, service, key);
  } finally {
    for (const stream of streams) stream.destroy();
  }
}

/** The keys of a role are in no setting. A key that is also the bucket's name is left out, because masks would spell it. */
const secretsOf = ({ keys }: StorageRequest, { secrets, location }: VolumeSettings): string[] =>
  [keys?.accessKeyId, keys?.secretAccessKey, keys?.sessionToken, ...Object.values(secrets ?? {})]
    .filter(value => value !== undefined)
    .filter(value => !location.includes(value));

function unreachableError(
  error: unknown,
  { endpoint, machine }: StorageService,
  key: BucketKey,
): DeployError {
  const place = endpoint.origin === 'null' ? endpoint.host : endpoint.origin;
  const limit = limitOfConnection(error, machine);
  if (limit !== null) return runnerLimitError(place, limit);

  const { reason, hint } = describeConnectionFailure(error, endpoint, key);
  return new DeployError({
    code: 'E_STORAGE',
    host: machine.address,
    message: `${machine.address} cannot reach the object storage at ${place}: ${reason}.`,
    hint,
  });
}

function endpointOf(settings: VolumeSettings, key: BucketKey): URL | null {
  const { location } = settings;
  const properties = resolveS3Endpoint(allProperties(settings), key);
  const [, scheme = '', authority = ''] = /^([a-z0-9]+):\/\/([^/]*)/.exec(location) ?? [];
  if (!(scheme in ENDPOINT_PROPERTIES))
    return /:\d+$/.test(authority) ? new URL(`tcp://${authority}`) : null;

  const region = properties['aws.s3.region'] ?? 'us-east-1';
  const aws = `https://s3.${awsDomainOf(region)}`;
  const byDefault = { s3: aws, gs: 'https://storage.googleapis.com' }[scheme];
  const endpoint = properties[ENDPOINT_PROPERTIES[scheme] ?? ''] || byDefault;
  if (endpoint === undefined) return null;

  const text = endpoint.replace(/^(?!https?:\/\/)/i, 'https://');
  return URL.canParse(text) ? new URL(text) : null;
}

/** Returns the bucket and the folder of a location such as `s3://bucket/a/folder`. */
export function parseS3Location(location: string): {
  readonly bucket: string;
  readonly folder: string;
} {
  const [, bucket = '', folder = ''] = /^s3:\/\/([^/]+)\/*(.*?)\/*$/.exec(location) ?? [];
  return { bucket, folder };
}

/** Returns the URLs of a bucket: path style, then virtual-hosted style, because some services know only the second. */
export function bucketUrls(endpoint: URL, bucket: string): string[] {
  const named = new URL(endpoint);
  named.hostname = `${bucket}.${endpoint.hostname}`;
  return [`${endpoint.origin}/${bucket}`, ...(isIP(endpoint.hostname) === 0 ? [named.origin] : [])];
}

/** Returns the name of an object as the path of a URL. */
export const objectUrlPath = (name: string): string =>
  `/${name.split('/').map(encodeURIComponent).join('/')}`;

/**
 * Returns the S3 access keys that cluster.yaml names; null if it names none. If it also names an IAM role, these keys
 * are used only to assume that role.
 */
export function storageKeysOf(settings: VolumeSettings): StorageKeys | null {
  const properties = allProperties(settings);
  const {
    'aws.s3.access_key': id,
    'aws.s3.secret_key': secret,
    'aws.s3.session_token': token,
  } = properties;
  if (id === undefined || secret === undefined) return null;

  const region = s3RegionOf(properties) ?? 'us-east-1';
  return {
    accessKeyId: id,
    secretAccessKey: secret,
    region,
    ...(token && { sessionToken: token }),
  };
}

const MAX_RESPONSE_BYTES = 64 * 2 ** 20;

/** Returns the method, path and headers of a request, which is signed if it has keys. */
function httpOptionsOf(request: StorageRequest) {
  const { method, url, body = '', keys, service = 's3' } = request;
  const { host } = url;
  const path = `${url.pathname}${url.search}`;

  const hasS3Body = service === 's3' && ['PUT', 'POST'].includes(method);
  // S3 demands the digest for the deletion of many objects, and for every upload into a bucket with Object Lock.
  const hasDigest = hasS3Body && request.withoutChecksum === undefined;
  const digest = hasDigest && { 'Content-MD5': createHash('md5').update(body).digest('base64') };
  // aws4 would call the body a form, and a server that parses forms then finds it empty.
  const type = hasS3Body && {
    'Content-Type': method === 'PUT' ? 'application/octet-stream' : 'application/xml',
  };

  const unsigned = { service, method, host, path, body, headers: { ...digest, ...type } };
  const { headers } =
    keys === null ? unsigned : aws4.sign({ ...unsigned, region: keys.region }, keys);
  return { method, path, headers: { host, ...headers } };
}

function sendRequest(stream: Duplex, request: StorageRequest): Promise<StorageResponse> {
  const { url, body = '' } = request;
  const { hostname } = url;
  const options = httpOptionsOf(request);
  const secure = () =>
    connectTls({
      socket: stream,
      host: hostname,
      ...(isIP(hostname) === 0 && { servername: hostname }),
    });

  return new Promise((resolve, reject) => {
    const outgoing =
      url.protocol === 'https:'
        ? secureRequest({ ...options, createConnection: secure })
        : plainRequest({ ...options, createConnection: () => stream });

    outgoing.on('response', response => {
      const chunks: Buffer[] = [];
      let length = 0;
      response.on('data', chunk => {
        chunks.push(chunk);
        length += chunk.length;
        if (length > MAX_RESPONSE_BYTES) stream.destroy();
      });
      response.on('end', () => {
        const bytes = Buffer.concat(chunks);
        resolve({ url, status: response.statusCode ?? 0, body: bytes.toString('utf8'), bytes });
      });
      response.on('error', reject);
    });

    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

/** The pauses between retries of a storage request, in milliseconds. They are short because a user is waiting. */
export const SHORT_RETRY_PAUSES_MS: readonly number[] = [100, 300, 900];

const allProperties = ({
  properties,
  secrets,
}: VolumeSettings): Readonly<Record<string, string>> => ({
  ...properties,
  ...secrets,
});

export const iamRoleOf = (settings: VolumeSettings): string | undefined =>
  allProperties(settings)['aws.s3.iam_role_arn'] || undefined;

/**
 * Whether StarRocks reaches the bucket with the machines' own AWS credentials, such as an instance profile. Any access
 * keys in cluster.yaml are then used only by this tool.
 */
export const usesMachineCredentials = ({ properties }: VolumeSettings): boolean =>
  Object.keys(S3_INSTANCE_CREDENTIALS_OFF).some(name => properties[name] === 'true');

/** The temporary keys of an IAM role are renewed after this time. They expire after an hour. */
const RENEWED_AFTER_MS = 30 * 60_000;

/**
 * Provides the keys that sign requests to a bucket, as StarRocks gets them: the configured access keys, or temporary
 * keys from assuming the configured IAM role.
 */
export class BucketCredentialsProvider {
  readonly #settings: VolumeSettings;
  #cachedKeys: { readonly keys: StorageKeys; readonly fetchedAtMs: number } | null = null;

  constructor(settings: VolumeSettings) {
    this.#settings = settings;
  }

  /**
   * Returns the keys that sign the next request; null if the run has none.
   * @throws DeployError E_STORAGE if the role is refused; Error if another try may succeed
   */
  async keys(service: StorageService): Promise<StorageKeys | null> {
    const accessKeys = storageKeysOf(this.#settings);
    const role = iamRoleOf(this.#settings);
    if (accessKeys === null || role === undefined || usesMachineCredentials(this.#settings))
      return accessKeys;

    if (this.#cachedKeys === null || Date.now() - this.#cachedKeys.fetchedAtMs > RENEWED_AFTER_MS) {
      const keys = await assumeRole(service, role, accessKeys, allProperties(this.#settings));
      this.#cachedKeys = { keys, fetchedAtMs: Date.now() };
    }
    return this.#cachedKeys.keys;
  }
}

/**
 * Gets temporary keys for an IAM role from AWS STS, using the same properties as StarRocks (AwsCloudCredential.java).
 */
async function assumeRole(
  service: StorageService,
  role: string,
  accessKeys: StorageKeys,
  properties: Readonly<Record<string, string>>,
): Promise<StorageKeys> {
  const { 'aws.s3.sts.endpoint': stsEndpoint, 'aws.s3.external_id': externalId } = properties;
  const region = properties['aws.s3.sts.region'] || accessKeys.region;
  const endpoint = stsEndpoint || `sts.${awsDomainOf(region)}`;

  const form = new URLSearchParams({
    Action: 'AssumeRole',
    Version: '2011-06-15',
    RoleArn: role,
    RoleSessionName: 'starrocks-ha',
    ...(externalId && { ExternalId: externalId }),
  });
  const answer: StorageResponse = await service.send({
    method: 'POST',
    service: 'sts',
    body: form.toString(),
    keys: { ...accessKeys, region },
    url: new URL(endpoint.replace(/^(?!https?:\/\/)/i, 'https://')),
  });

  const [accessKeyId, secretAccessKey, sessionToken] = [
    'AccessKeyId',
    'SecretAccessKey',
    'SessionToken',
  ].map(name => new RegExp(`<${name}>([^<]+)<`).exec(answer.body)?.[1]);
  if (accessKeyId && secretAccessKey && sessionToken)
    return { accessKeyId, secretAccessKey, sessionToken, region: accessKeys.region };

  const refusal = `${endpoint} answers ${answer.status} (${storageErrorText(answer)})`;
  if (isTransientResponse(answer)) throw new Error(refusal);
  throw new AssumeRoleDeniedError({
    code: 'E_STORAGE',
    message: `The keys of the bucket cannot assume the role ${redactText(role, answer.secrets ?? [])}: ${refusal}.`,
    hint: 'Check that the role trusts the owner of these keys, and `aws.s3.external_id`.',
  });
}

/** STS refuses the role, and a retry would not help. */
export class AssumeRoleDeniedError extends DeployError {}
