import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type BucketKey, PATH_STYLE } from '#compiler/contract/s3-endpoint.ts';
import { DeployError } from '../../../base/error.ts';
import type { MachineRoute } from '../cluster-state.ts';
import { type Continuation, continuationOf, listingQuery } from './bucket-listing.ts';
import {
  BucketCredentialsProvider,
  bucketUrls,
  iamRoleOf,
  objectUrlPath,
  parseS3Location,
  SHORT_RETRY_PAUSES_MS,
  type StorageOptions,
  type StorageRequest,
  type StorageService,
  withStorageService,
} from './object-storage.ts';
import { limitOfRefusal, runnerLimitError } from './runner-limits.ts';
import {
  isTransientResponse,
  type StorageAnswer,
  storageErrorCode,
  storageErrorText,
  storageRefusalHint,
  unescapeXml,
} from './storage-errors.ts';
import type { TestedStyle, VolumeSettings } from './storage-volume.ts';

/**
 * Makes the leader upload a small object into the empty folder `location`, and returns the object's name there.
 * @param isByPath the bucket answers at a path-style address
 */
export type FrontendUpload = (location: string, isByPath: boolean) => Promise<string>;

/**
 * Checks from one of the cluster's machines that the configured object storage is usable, because StarRocks itself
 * accepts a location that does not exist. With S3 keys, it writes, reads and deletes a small object. Without them, it
 * only checks that the service is reachable and, for S3, that the bucket exists.
 * @param upload is tried if the bucket refuses uploads without a checksum. By default an FE sends none, and it ignores
 * the refusal (HdfsUtil.HdfsWriter.close), so a backup would fail only after its whole copy, and name no cause.
 * @returns whether an object was written at a path-style address, or at the bucket's host name
 * @throws DeployError E_STORAGE, or what `upload` throws
 */
export async function checkStorage(
  route: MachineRoute,
  settings: VolumeSettings,
  options: StorageOptions,
  upload?: FrontendUpload,
): Promise<TestedStyle> {
  const { location } = settings;
  const withService = <T>(work: (service: StorageService) => Promise<T>) =>
    withStorageService(route, settings, options, work);
  if (!location.startsWith('s3://')) {
    await withService(service => service.open());
    return { isByPath: false };
  }

  const name = probeName();
  const probe = await withService(service => checkBucket(service, settings, options.key, name));
  if (probe === null) return { isByPath: false };

  const { url, keys, isPathStyle, demandsChecksums } = probe;
  // Without keys, a service that refuses path-style addresses answers like one that wants a login.
  const passed = {
    isByPath: isPathStyle && keys !== null,
    ...(!isPathStyle && keys !== null && { isByName: true }),
  };
  if (upload === undefined || !demandsChecksums) return passed;

  const uploadedName = await upload(location.replace(/\/*$/, `/${name}`), isPathStyle);
  const uploaded = new URL(`${url}${objectUrlPath(uploadedName)}`);
  const refusal = await withService(service =>
    firstRefusal(service, ['GET', 'DELETE'], { url: uploaded, keys }),
  );
  if (refusal === null) return passed;
  if (refusal.status !== 404) throw refusedError(location, refusal, options.key);
  throw new DeployError({
    code: 'E_STORAGE',
    message: `The FEs cannot write to ${location}: it demands a checksum with each upload, as AWS does for Object Lock, and they send none.`,
    hint: 'Set `fs.s3a.create.checksum.algorithm` to CRC32 in a `core-site.xml` under `fe_files`, and deploy. .github/actions/deploy/docs/backup-bucket.md shows how. StarRocks 3.5.12 and older ignore that property: upgrade first.',
  });
}

/**
 * Checks without keys that the service answers. Its answer says nothing about the bucket: Ceph looks for the bucket of an
 * unsigned request only in its default tenant.
 * @throws DeployError E_STORAGE
 */
export async function checkServiceAnswers(
  route: MachineRoute,
  settings: VolumeSettings,
  options: StorageOptions,
): Promise<void> {
  await withStorageService(route, settings, options, service =>
    settings.location.startsWith('s3://')
      ? atEitherAddress(service, settings, options.key, async address => {
          const refusal = await missingBucket(service, address);
          return refusal === null || refusal.status === 404 ? {} : refusal;
        })
      : service.open(),
  );
}

/** An object, and how to ask for it. */
type Target = Pick<StorageRequest, 'url' | 'keys' | 'withoutChecksum'>;

interface Refusal extends StorageAnswer {
  readonly method: string;
}

/** The object at which the bucket has passed the check. */
interface PassedStorageCheck extends Target {
  readonly isPathStyle: boolean;
  readonly demandsChecksums: boolean;
}

/** Tries the object `name` at each address that the bucket may have. @throws DeployError E_STORAGE if none works */
async function checkBucket(
  service: StorageService,
  settings: VolumeSettings,
  key: BucketKey,
  name: string,
): Promise<PassedStorageCheck> {
  const { bucket, folder } = parseS3Location(settings.location);
  // Do not assume the IAM role of a storage volume: it is meant for the machines, and this run's keys may not be
  // allowed to.
  const isOfMachines = key === 'shared_data' && iamRoleOf(settings) !== undefined;
  const keys = isOfMachines ? null : await new BucketCredentialsProvider(settings).keys(service);
  const [byPath] = bucketUrls(service.endpoint, bucket);

  const attempt = async (address: string): Promise<Refusal | PassedStorageCheck> => {
    const url = new URL(`${address}${objectUrlPath(folder === '' ? name : `${folder}/${name}`)}`);
    const passed = { url, keys, isPathStyle: address === byPath, demandsChecksums: false };
    if (keys === null) return (await missingBucket(service, address)) ?? passed;

    const plainRefusal = await firstRefusal(service, ROUND_TRIP, {
      url,
      keys,
      withoutChecksum: true,
    });
    if (plainRefusal === null) return passed;

    const isAboutChecksum = /Content-MD5|checksum/i.test(storageErrorText(plainRefusal));
    if (!isAboutChecksum) return plainRefusal;
    return (
      (await firstRefusal(service, ROUND_TRIP, { url, keys })) ?? {
        ...passed,
        demandsChecksums: true,
      }
    );
  };
  return atEitherAddress(service, settings, key, attempt);
}

/**
 * Tries the bucket at the address that StarRocks will use: in the declared style, or else by path and then by host name.
 * @throws DeployError E_STORAGE
 */
async function atEitherAddress<T extends object>(
  service: StorageService,
  settings: VolumeSettings,
  key: BucketKey,
  attempt: (address: string) => Promise<Refusal | T>,
): Promise<T> {
  const { bucket } = parseS3Location(settings.location);
  const [byPath = '', byName] = bucketUrls(service.endpoint, bucket);

  // No wildcard certificate covers a name with dots, so the style that StarRocks takes for it is not certain.
  const lacksCertificate = service.endpoint.protocol === 'https:' && bucket.includes('.');
  const declaredStyle = settings.properties[PATH_STYLE];
  // An IP address has no names below it, so StarRocks asks it by path in any case.
  if (declaredStyle !== undefined && byName !== undefined && !lacksCertificate) {
    return inDeclaredStyle({ byPath, byName, declaredStyle, key }, async address => {
      const result = await attempt(address);
      if (isRefusal(result)) throw errorOfRefusal(service, settings, key, result);
      return result;
    });
  }

  const first = await attempt(byPath);
  if (!isRefusal(first)) return first;

  const second = byName === undefined ? first : await attempt(byName).catch(() => first);
  if (!isRefusal(second)) return second;

  const refusesPathStyle = /Domain|Redirect|PathStyle/.test(storageErrorText(first));
  throw errorOfRefusal(service, settings, key, refusesPathStyle ? second : first);
}

function errorOfRefusal(
  service: StorageService,
  { location }: VolumeSettings,
  key: BucketKey,
  refusal: Refusal,
): Error {
  const limit = limitOfRefusal(refusal, service.machine);
  return limit === null
    ? refusedError(location, refusal, key)
    : runnerLimitError(service.endpoint.origin, limit);
}

interface DeclaredStyle extends Readonly<Record<'byPath' | 'byName' | 'declaredStyle', string>> {
  readonly key: BucketKey;
}

/** Passes only at the declared address. It tries the other one to tell a wrong style from other troubles. */
async function inDeclaredStyle<T>(
  { byPath, byName, declaredStyle, key }: DeclaredStyle,
  pass: (address: string) => Promise<T>,
): Promise<T> {
  const isByPath = declaredStyle.toLowerCase() === 'true';
  const [declared, other] = isByPath ? [byPath, byName] : [byName, byPath];

  try {
    return await pass(declared);
  } catch (error) {
    await pass(other).catch(() => Promise.reject(error));
  }

  // The first try may have met a passing trouble.
  return pass(declared).catch(() => {
    throw new DeployError({
      code: 'E_STORAGE',
      message: `The bucket works only at ${other}, but \`${PATH_STYLE}\` tells StarRocks to use ${declared}.`,
      hint: `Write \`${PATH_STYLE}: ${!isByPath}\` under \`${key}.properties\`.`,
    });
  });
}

const isRefusal = (result: object): result is Refusal => 'status' in result;

/**
 * Streams the names of the objects in an S3 location, in the order of their bytes. Each page has the whole time limit.
 * @throws DeployError E_STORAGE
 */
export async function* objectsInStorage(
  route: MachineRoute,
  settings: VolumeSettings,
  options: StorageOptions,
  pageSize = 1000,
): AsyncGenerator<string, void> {
  const { folder } = parseS3Location(settings.location);
  const parameters = { prefix: folder === '' ? '' : `${folder}/`, 'max-keys': String(pageSize) };

  const readPage = (from?: Continuation['next']) =>
    withStorageService(route, settings, options, async service => {
      const keys = await new BucketCredentialsProvider(settings).keys(service);
      return atEitherAddress<Continuation & { body: string }>(
        service,
        settings,
        options.key,
        async address => {
          const answer = await sendWithRetries(service, {
            method: 'GET',
            url: new URL(`${address}${listingQuery({ ...parameters, ...from })}`),
            keys,
          });
          const continuation = continuationOf(answer);
          return continuation === null
            ? { ...answer, method: 'GET' }
            : { ...continuation, body: answer.body };
        },
      );
    });

  let page = await readPage();
  while (page !== null) {
    for (const [, name = ''] of page.body.matchAll(/<Key>([^<]+)</g)) yield unescapeXml(name);
    page = page.next === undefined ? null : await readPage(page.next);
  }
}

async function sendWithRetries(
  service: StorageService,
  request: StorageRequest,
): Promise<StorageAnswer> {
  let answer = await service.send(request);
  for (const ms of SHORT_RETRY_PAUSES_MS)
    if (isTransientResponse(answer)) answer = await sleep(ms).then(() => service.send(request));
  return answer;
}

/** Whether an object that is written at one endpoint appears at the other. @throws DeployError E_STORAGE */
export async function isSameStorage(
  route: MachineRoute,
  written: VolumeSettings,
  read: VolumeSettings,
  options: StorageOptions,
): Promise<boolean> {
  const name = probeName();
  const send = (method: string, target: Target) =>
    withStorageService(route, written, options, service => firstRefusal(service, [method], target));
  const probe = await withStorageService(route, written, options, service =>
    checkBucket(service, written, options.key, `${name}/test`),
  );
  if (probe === null) return false;

  try {
    await send('PUT', probe);
    const location = read.location.replace(/\/*$/, `/${name}`);
    return (await objectsInStorage(route, { ...read, location }, options).next()).done !== true;
  } finally {
    await send('DELETE', probe);
  }
}

const probeName = (): string => `.starrocks-ha-${randomBytes(6).toString('hex')}`;

const ROUND_TRIP = ['PUT', 'GET', 'DELETE'];

/** Sends one request after another for the object. Returns the first that is refused; null if all succeed. */
async function firstRefusal(
  service: StorageService,
  methods: readonly string[],
  target: Target,
): Promise<Refusal | null> {
  for (const method of methods) {
    const answer = await sendWithRetries(service, {
      ...target,
      method,
      body: method === 'PUT' ? 'starrocks-ha\n' : '',
    });
    if (answer.status >= 300) return { ...answer, method };
  }
  return null;
}

/** Without keys no object can be written, but the service still says if the bucket does not exist. */
async function missingBucket(service: StorageService, address: string): Promise<Refusal | null> {
  const answer = await sendWithRetries(service, {
    method: 'HEAD',
    url: new URL(`${address}/`),
    keys: null,
  });
  if (answer.status >= 502) return { ...answer, method: 'HEAD' };
  // The answer to HEAD has no body to hold the code.
  return answer.status === 404
    ? { ...answer, method: 'HEAD', body: '<Code>NoSuchBucket</Code>' }
    : null;
}

const refusedError = (location: string, refusal: Refusal, key: BucketKey): DeployError =>
  new DeployError({
    code: 'E_STORAGE',
    message:
      storageErrorCode(refusal) === 'NoSuchBucket'
        ? `The bucket ${parseS3Location(location).bucket} does not exist.`
        : `The cluster cannot keep data in ${location}: the object storage answers ${refusal.status} (${refusal.method}: ${storageErrorText(refusal)}).`,
    hint: storageRefusalHint(refusal, key),
  });
