import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError } from '../../../base/error.ts';
import type { ChangeGuard } from '../../../remote/ssh/change-guard.ts';
import type { MachineRoute } from '../../../remote/starrocks/cluster-state.ts';
import {
  type Continuation,
  continuationOf,
  listingQuery,
} from '../../../remote/starrocks/object-storage/bucket-listing.ts';
import {
  AssumeRoleDeniedError,
  BucketCredentialsProvider,
  bucketUrls,
  objectUrlPath,
  parseS3Location,
  SHORT_RETRY_PAUSES_MS,
  type StorageResponse,
  type StorageService,
  withStorageService,
} from '../../../remote/starrocks/object-storage/object-storage.ts';
import {
  limitOfRefusal,
  runnerLimitError,
} from '../../../remote/starrocks/object-storage/runner-limits.ts';
import {
  isTransientResponse,
  storageErrorCode,
  storageErrorText,
  storageRefusalHint,
  unescapeXml,
} from '../../../remote/starrocks/object-storage/storage-errors.ts';
import type { VolumeSettings } from '../../../remote/starrocks/object-storage/storage-volume.ts';
import type { StoredObject } from '../decide/manifest.ts';

export interface BucketClientOptions {
  /** The machines that are reachable now. Requests go through them, because the bucket may be open only to them. */
  readonly machineRoutes: () => readonly MachineRoute[];
  /** The timeout of each attempt. */
  readonly timeoutMs: number;
  /** The pauses between retries, once the bucket has answered any request. */
  readonly retryPausesMs?: readonly number[];
  /** Runs before each attempt to write or delete. */
  readonly beforeChange?: ChangeGuard;
  /** Stops the retries. */
  readonly signal?: AbortSignal;
}

interface Request {
  readonly method: 'GET' | 'PUT' | 'POST';
  /** The URL-encoded path and query that follow the bucket's base URL. */
  readonly path: string;
  readonly body?: string | Buffer;
}

/** The most objects that S3 deletes in one request. */
const DELETED_AT_ONCE = 1000;

/**
 * Reads and writes the objects under a bucket location, through the machines of a cluster. Every request is idempotent,
 * and is retried after a transient failure. All methods throw DeployError E_STORAGE or E_UNREACHABLE.
 */
export class BucketClient {
  readonly #settings: VolumeSettings;
  readonly #options: BucketClientOptions;
  readonly #credentials: BucketCredentialsProvider;
  /** The key prefix of the configured location, with a trailing slash; '' for the root of the bucket. */
  readonly #keyPrefix: string;
  /** The base URL at which the bucket has answered; null before the first successful request. */
  #workingBaseUrl: string | null = null;

  constructor(settings: VolumeSettings, options: BucketClientOptions) {
    this.#settings = settings;
    this.#options = options;
    this.#credentials = new BucketCredentialsProvider(settings);

    const { folder } = parseS3Location(settings.location);
    this.#keyPrefix = folder === '' ? '' : `${folder}/`;
  }

  /** Whether the bucket answered at a path-style address rather than at its own host name. */
  get isByPath(): boolean {
    return (
      this.#workingBaseUrl?.endsWith(`/${parseS3Location(this.#settings.location).bucket}`) === true
    );
  }

  async write(name: string, body: string | Buffer): Promise<void> {
    const answer = await this.#sendWithRetries({
      method: 'PUT',
      path: objectUrlPath(`${this.#keyPrefix}${name}`),
      body,
    });
    if (answer.status >= 300) throw refusedError(`write ${name}`, answer);
  }

  /** @returns null if there is no such object */
  async find(name: string): Promise<Buffer | null> {
    const answer = await this.#sendWithRetries({
      method: 'GET',
      path: objectUrlPath(`${this.#keyPrefix}${name}`),
    });
    if (answer.status === 404 && storageErrorCode(answer) !== 'NoSuchBucket') return null;
    if (answer.status >= 300) throw refusedError(`read ${name}`, answer);
    return answer.bytes;
  }

  async read(name: string): Promise<Buffer> {
    const bytes = await this.find(name);
    if (bytes !== null) return bytes;

    throw new DeployError({
      code: 'E_STORAGE',
      message: `${this.#settings.location} has no object ${name}.`,
      hint: 'Look for a lifecycle rule of the bucket, or for somebody else who deletes there.',
    });
  }

  async delete(names: readonly string[]): Promise<void> {
    for (let start = 0; start < names.length; start += DELETED_AT_ONCE) {
      const objects = names
        .slice(start, start + DELETED_AT_ONCE)
        .map(name => `<Object><Key>${escapeXml(`${this.#keyPrefix}${name}`)}</Key></Object>`);
      const body = `<Delete><Quiet>true</Quiet>${objects.join('')}</Delete>`;

      const answer = await this.#sendWithRetries({ method: 'POST', path: '?delete=', body });
      if (answer.status >= 300 || answer.body.includes('<Error>'))
        throw refusedError('delete old backups', answer);
    }
  }

  /**
   * Lists the objects in `folder` whose names start with `namePrefix`, sorted by name, in pages of up to a thousand.
   * The names are relative to `folder`. The next page is fetched while the caller processes the current one.
   */
  async *objects(folder: string, namePrefix = ''): AsyncGenerator<StoredObject[]> {
    const folderKey = `${this.#keyPrefix}${folder}`;
    for await (const page of this.#listPages({ prefix: `${folderKey}${namePrefix}` })) {
      yield [...page.matchAll(/<Contents>(.*?)<\/Contents>/gs)].map(([, entry = '']) => ({
        name: unescapeXml(KEY_ELEMENT.exec(entry)?.[1] ?? '').slice(folderKey.length),
        size: Number(SIZE_ELEMENT.exec(entry)?.[1]),
        etag: unescapeXml(ETAG_ELEMENT.exec(entry)?.[1] ?? '').replaceAll('"', ''),
      }));
    }
  }

  /** Returns the names of the folders that start with `namePrefix`, without that prefix. It lists little of each. */
  async folders(namePrefix: string): Promise<string[]> {
    const prefix = `${this.#keyPrefix}${namePrefix}`;
    const listedFolders = new Set<string>();
    for await (const page of this.#listPages({ prefix, delimiter: '/' })) {
      for (const [, name = ''] of page.matchAll(/<CommonPrefixes>\s*<Prefix>([^<]*)\/</g))
        listedFolders.add(unescapeXml(name).slice(prefix.length));
    }

    // MinIO also lists a folder of a versioned bucket whose objects are all deleted.
    const foldersWithObjects: string[] = [];
    for (const name of listedFolders)
      if (await this.#hasObject(`${namePrefix}${name}/`)) foldersWithObjects.push(name);
    return foldersWithObjects;
  }

  async #hasObject(folder: string): Promise<boolean> {
    for await (const page of this.objects(folder)) if (page.length > 0) return true;
    return false;
  }

  async *#listPages(parameters: Readonly<Record<string, string>>): AsyncGenerator<string> {
    const fetchPage = (from?: Continuation['next']): Promise<StorageResponse> => {
      const response = this.#sendWithRetries({
        method: 'GET',
        path: listingQuery({ ...parameters, ...from }),
      });
      // Avoid an unhandled rejection: this page is fetched ahead, and the caller may stop without awaiting it.
      response.catch(() => undefined);
      return response;
    };

    let nextPage: Promise<StorageResponse> | null = fetchPage();
    while (nextPage !== null) {
      const answer: StorageResponse = await nextPage;
      const continuation = continuationOf(answer);
      if (continuation === null) throw refusedError('list its objects', answer);

      nextPage = continuation.next === undefined ? null : fetchPage(continuation.next);
      yield answer.body;
    }
  }

  async #sendWithRetries(request: Request): Promise<StorageResponse> {
    const { retryPausesMs = SHORT_RETRY_PAUSES_MS, signal, beforeChange } = this.#options;
    const confirmChange = () => (request.method === 'GET' ? undefined : beforeChange?.());

    // Retry only briefly until the bucket has answered once: a wrong endpoint is then likelier than a transient
    // failure.
    const hasAnswered = this.#workingBaseUrl !== null;
    const pausesMs = hasAnswered ? retryPausesMs : SHORT_RETRY_PAUSES_MS;

    for (const pauseMs of pausesMs) {
      await confirmChange();
      const answer = await this.#sendThroughMachines(request).catch(error => {
        const mayBeTransient =
          hasAnswered && error instanceof DeployError && !(error instanceof AssumeRoleDeniedError);
        if (mayBeTransient) return null;
        throw error;
      });
      if (answer !== null && !isTransientResponse(answer)) return answer;

      await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
      if (signal?.aborted) break;
    }

    await confirmChange();
    return this.#sendThroughMachines(request);
  }

  /** Sends the request through one machine of the cluster after another, until one of them reaches the bucket. */
  async #sendThroughMachines(request: Request): Promise<StorageResponse> {
    const { machineRoutes, timeoutMs } = this.#options;
    const send = (service: StorageService) => this.#sendToBaseUrls(service, request);

    let lastError: unknown = null;
    for (const route of machineRoutes()) {
      try {
        const answer = await withStorageService(
          route,
          this.#settings,
          { key: 'backup', timeoutMs },
          send,
        );
        if (answer !== null) return answer;
      } catch (error) {
        if (!(error instanceof DeployError) || error instanceof AssumeRoleDeniedError) throw error;
        lastError = error;
      }
    }
    throw lastError ?? unreachableError(this.#settings.location);
  }

  /** Sends the request to each possible base URL of the bucket, and remembers the first URL that works. */
  async #sendToBaseUrls(
    service: StorageService,
    { path, ...request }: Request,
  ): Promise<StorageResponse | null> {
    const possibleUrls = bucketUrls(
      service.endpoint,
      parseS3Location(this.#settings.location).bucket,
    );
    const keys = await this.#credentials.keys(service);
    const baseUrls = this.#workingBaseUrl === null ? possibleUrls : [this.#workingBaseUrl];

    let firstRefusal: StorageResponse | null = null;
    for (const baseUrl of baseUrls) {
      const response = service.send({ ...request, url: new URL(`${baseUrl}${path}`), keys });
      const answer: StorageResponse | null =
        firstRefusal === null ? await response : await response.catch(() => null);
      if (answer !== null && answer.status < 300) {
        this.#workingBaseUrl = baseUrl;
        return answer;
      }
      firstRefusal ??= answer;
    }

    const limit = firstRefusal && limitOfRefusal(firstRefusal, service.machine);
    if (limit !== null) throw runnerLimitError(service.endpoint.origin, limit);
    return firstRefusal;
  }
}

const KEY_ELEMENT = /<Key>([^<]*)</;
const SIZE_ELEMENT = /<Size>(\d+)</;
const ETAG_ELEMENT = /<ETag>([^<]*)</;

const refusedError = (action: string, answer: StorageResponse): DeployError =>
  new DeployError({
    code: 'E_STORAGE',
    message: `The object storage refuses to ${action}: ${answer.status} (${storageErrorText(answer)}).`,
    hint: storageRefusalHint(answer, 'backup'),
  });

const unreachableError = (location: string): DeployError =>
  new DeployError({
    code: 'E_UNREACHABLE',
    message: `No machine was reached, so nobody could ask ${location}.`,
    hint: 'Start a machine of this cluster, or check its SSH server.',
  });

const escapeXml = (name: string): string =>
  name.replace(/[&<>]/g, sign => `&#${sign.charCodeAt(0)};`);
