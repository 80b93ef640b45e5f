import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError } from '../../base/error.ts';
import type { MachineRoute } from './cluster-state.ts';
import {
  BucketCredentialsProvider,
  bucketUrls,
  iamRoleOf,
  objectUrlPath,
  parseS3Location,
  SHORT_RETRY_PAUSES_MS,
  type StorageOptions,
  type StorageResponse,
  type StorageService,
  withStorageService,
} from './object-storage.ts';
import {
  isTransientResponse,
  type StorageAnswer,
  storageErrorCode,
  storageErrorText,
  storageRefusalHint,
} from './storage-errors.ts';
import type { VolumeSettings } from './storage-volume.ts';

/**
 * Checks from one of the cluster's machines that the configured object storage is usable, because StarRocks itself
 * accepts a location that does not exist. With S3 keys, it writes, reads and deletes a small object. Without them, it
 * only checks that the service is reachable and, for S3, that the bucket exists.
 * @throws DeployError E_STORAGE
 */
export async function checkStorage(
  ask: MachineRoute,
  settings: VolumeSettings,
  options: StorageOptions,
): Promise<void> {
  await withStorageService<unknown>(ask, settings, options, service =>
    settings.location.startsWith('s3://') ? checkBucket(service, settings, options) : service.open(),
  );
}

interface Refusal extends StorageAnswer {
  readonly method: string;
}

async function checkBucket(service: StorageService, settings: VolumeSettings, { key }: StorageOptions): Promise<void> {
  const { bucket, folder } = parseS3Location(settings.location);
  const name = [...(folder === '' ? [] : [folder]), `.starrocks-ha-${randomBytes(6).toString('hex')}`].join('/');
  // Do not assume the IAM role of a storage volume: it is meant for the machines, and this run's keys may not be
  // allowed to.
  const isOfMachines = key === 'shared_data' && iamRoleOf(settings) !== undefined;
  const keys = isOfMachines ? null : await new BucketCredentialsProvider(settings).keys(service);
  const attempt = async (address: string): Promise<Refusal | null> => {
    // Without keys no object can be written, but the service still says if the bucket does not exist.
    if (keys === null) {
      const answer = await service.send({ method: 'HEAD', url: new URL(`${address}/`), keys });
      // The answer to HEAD has no body to hold the code.
      return answer.status === 404 ? { ...answer, method: 'HEAD', body: '<Code>NoSuchBucket</Code>' } : null;
    }
    const url = new URL(`${address}${objectUrlPath(name)}`);
    for (const method of ['PUT', 'GET', 'DELETE']) {
      const send = () => service.send({ method, url, body: method === 'PUT' ? 'starrocks-ha\n' : '', keys });
      let answer: StorageResponse = await send();
      for (const ms of SHORT_RETRY_PAUSES_MS) if (isTransientResponse(answer)) answer = await sleep(ms).then(send);
      if (answer.status >= 300) return { ...answer, method };
    }
    return null;
  };
  const [byPath = '', byName] = bucketUrls(service.endpoint, bucket);
  const first = await attempt(byPath);
  if (first === null) return;
  const second = byName === undefined ? first : await attempt(byName).catch(() => first);
  if (second === null) return;
  const refusal = /Domain|Redirect|PathStyle/.test(storageErrorText(first)) ? second : first;
  throw new DeployError({
    code: 'E_STORAGE',
    message:
      storageErrorCode(refusal) === 'NoSuchBucket'
        ? `The bucket ${bucket} does not exist.`
        : `The cluster cannot keep data in ${settings.location}: the object storage answers ${refusal.status} (${refusal.method}: ${storageErrorText(refusal)}).`,
    hint: storageRefusalHint(refusal, key),
  });
}
