import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError } from '../../../base/error.ts';
import type { ChangeGuard } from '../../../remote/ssh/change-guard.ts';
import { continuationOf, listingQuery } from '../../../remote/starrocks/bucket-listing.ts';
import type { MachineRoute } from '../../../remote/starrocks/cluster-state.ts';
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
} from '../../../remote/starrocks/object-storage.ts';
import {
  isTransientResponse,
  storageErrorCode,
  storageErrorText,
  storageRefusalHint,
  unescapeXml,
} from '../../../remote/starrocks/storage-errors.ts';
import type { VolumeSettings } from '../../../remote/starrocks/storage-volume.ts';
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
    return this.#workingBaseUrl?.endsWith(`/${parseS3Location(this.#settings.location).bucket}`) === true;
  }

  async write(name: string, body: string | Buffer): Promise<void> {
    const answer = await this.#ask({ method: 'PUT', path: objectUrlPath(`${this.#keyPrefix}${name}`), body });
    if (answer.status >= 300) throw refusedError(`write ${name}`, answer);
  }

  /** @returns null if there is no such object */
  async find(name: string): Promise<Buffer | null> {
    const answer = await this.#ask({ method: 'GET', path: objectUrlPath(`${this.#keyPrefix}${name}`) });
    if (answer.status === 404 && storageErrorCode(answer) !== 'NoSuchBucket') return null;
    if (answer.status >= 300) throw refusedError(`read ${name}`, answer);
    return answer.bytes;
  }

  async read(name: string): Promise<Buffer> {
    const found = await this.find(name);
    if (found !== null) return found;
    throw new DeployError({
      code: 'E_STORAGE',
      message: `${this.#settings.location} has no object ${name}.`,
      hint: 'Look for a lifecycle rule of the bucket, or for somebody else who deletes there.',
    });
  }

  async delete(names: readonly string[]): Promise<void> {
    for (let at = 0; at < names.length; at += DELETED_AT_ONCE) {
      const objects = names
        .slice(at, at + DELETED_AT_ONCE)
        .map(name => `<Object><Key>${escapeXml(`${this.#keyPrefix}${name}`)}</Key></Object>`);
      const body = `<Delete><Quiet>true</Quiet>${objects.join('')}</Delete>`;
      const answer = await this.#ask({ method: 'POST', path: '?delete=', body });
      if (answer.status >= 300 || answer.body.includes('<Error>')) throw refusedError('delete old backups', answer);
    }
  }

  /**
   * Lists the objects in `folder` whose names start with `begin`, sorted by name, in pages of up to a thousand. The
   * names are relative to `folder`. The next page is fetched while the caller processes the current one.
   */
  async *objects(folder: string, begin = ''): AsyncGenerator<StoredObject[]> {
    const cut = this.#keyPrefix.length + folder.length;
    for await (const page of this.#pages({ prefix: `${this.#keyPrefix}${folder}${begin}` })) {
      yield [...page.matchAll(/<Contents>(.*?)<\/Contents>/gs)].map(([, entry = '']) => ({
        name: unescapeXml(KEY.exec(entry)?.[1] ?? '').slice(cut),
        size: Number(SIZE.exec(entry)?.[1]),
        etag: unescapeXml(ETAG.exec(entry)?.[1] ?? '').replaceAll('"', ''),
      }));
    }
  }

  /** Returns the names of the folders that start with `begin`, without that prefix. It lists little of each. */
  async folders(begin: string): Promise<string[]> {
    const prefix = `${this.#keyPrefix}${begin}`;
    const found = new Set<string>();
    for await (const page of this.#pages({ prefix, delimiter: '/' })) {
      for (const [, name = ''] of page.matchAll(/<CommonPrefixes>\s*<Prefix>([^<]*)\/</g))
        found.add(unescapeXml(name).slice(prefix.length));
    }
    // MinIO also lists a folder of a versioned bucket whose objects are all deleted.
    const filled: string[] = [];
    for (const name of found) if (await this.#hasObject(`${begin}${name}/`)) filled.push(name);
    return filled;
  }

  async #hasObject(folder: string): Promise<boolean> {
    for await (const page of this.objects(folder)) if (page.length > 0) return true;
    return false;
  }

  async *#pages(asked: Readonly<Record<string, string>>): AsyncGenerator<string> {
    const page = (token?: string): Promise<StorageResponse> => {
      const coming = this.#ask({ method: 'GET', path: listingQuery(asked, token) });
      // Avoid an unhandled rejection: this page is fetched ahead, and the caller may stop without awaiting it.
      coming.catch(() => undefined);
      return coming;
    };
    for (let next: Promise<StorageResponse> | null = page(); next !== null; ) {
      const answer: StorageResponse = await next;
      const continuation = continuationOf(answer);
      if (continuation === null) throw refusedError('list its objects', answer);
      next = continuation.token === undefined ? null : page(continuation.token);
      yield answer.body;
    }
  }

  async #ask(request: Request): Promise<StorageResponse> {
    const { retryPausesMs = SHORT_RETRY_PAUSES_MS, signal, beforeChange } = this.#options;
    const confirm = () => (request.method === 'GET' ? undefined : beforeChange?.());
    // Retry only briefly until the bucket has answered once: a wrong endpoint is then likelier than a transient
    // failure.
    const hasAnswered = this.#workingBaseUrl !== null;
    for (const ms of hasAnswered ? retryPausesMs : SHORT_RETRY_PAUSES_MS) {
      await confirm();
      const answer = await this.#askMachines(request).catch(error => {
        if (hasAnswered && error instanceof DeployError && !(error instanceof AssumeRoleDeniedError)) return null;
        throw error;
      });
      if (answer !== null && !isTransientResponse(answer)) return answer;
      await sleep(ms, undefined, { signal }).catch(() => undefined);
      if (signal?.aborted) break;
    }
    await confirm();
    return this.#askMachines(request);
  }

  /** Sends the request through one machine of the cluster after another, until one of them reaches the bucket. */
  async #askMachines(request: Request): Promise<StorageResponse> {
    const { machineRoutes, timeoutMs } = this.#options;
    let last: unknown = null;
    for (const ask of machineRoutes()) {
      try {
        const send = (service: StorageService) => this.#send(service, request);
        const answer = await withStorageService(ask, this.#settings, { key: 'backup', timeoutMs }, send);
        if (answer !== null) return answer;
      } catch (error) {
        if (!(error instanceof DeployError) || error instanceof AssumeRoleDeniedError) throw error;
        last = error;
      }
    }
    throw last ?? unreachableError(this.#settings.location);
  }

  /** Sends the request to each possible base URL of the bucket, and remembers the first URL that works. */
  async #send(service: StorageService, { path, ...request }: Request): Promise<StorageResponse | null> {
    const addresses = bucketUrls(service.endpoint, parseS3Location(this.#settings.location).bucket);
    const keys = await this.#credentials.keys(service);
    let first: StorageResponse | null = null;
    for (const address of this.#workingBaseUrl === null ? addresses : [this.#workingBaseUrl]) {
      const sent = service.send({ ...request, url: new URL(`${address}${path}`), keys });
      const answer: StorageResponse | null = first === null ? await sent : await sent.catch(() => null);
      if (answer !== null && answer.status < 300) {
        this.#workingBaseUrl = address;
        return answer;
      }
      first ??= answer;
    }
    return first;
  }
}

const [KEY, SIZE, ETAG] = [/<Key>([^<]*)</, /<Size>(\d+)</, /<ETag>([^<]*)</] as const;

const refusedError = (what: string, answer: StorageResponse): DeployError =>
  new DeployError({
    code: 'E_STORAGE',
    message: `The object storage refuses to ${what}: ${answer.status} (${storageErrorText(answer)}).`,
    hint: storageRefusalHint(answer, 'backup'),
  });

const unreachableError = (location: string): DeployError =>
  new DeployError({
    code: 'E_UNREACHABLE',
    message: `No machine was reached, so nobody could ask ${location}.`,
    hint: 'Start a machine of this cluster, or check its SSH server.',
  });

const escapeXml = (name: string): string => name.replace(/[&<>]/g, sign => `&#${sign.charCodeAt(0)};`);
