import { createHash } from 'node:crypto';

export interface BucketObject {
  readonly body: Buffer;
  /** The MD5 of the body, as in a bucket that does not encrypt. */
  readonly etag: string;
}

export const md5 = (body: string | Buffer): string => createHash('md5').update(body).digest('hex');

/** An object store in memory. */
export class Bucket {
  readonly #objects = new Map<string, BucketObject>();
  #sorted: string[] | null = null;

  get(key: string): BucketObject | undefined {
    return this.#objects.get(key);
  }

  put(key: string, body: string | Buffer, etag = md5(body)): void {
    if (!this.#objects.has(key)) this.#sorted = null;
    this.#objects.set(key, { body: Buffer.from(body), etag });
  }

  delete(key: string): void {
    if (this.#objects.delete(key)) this.#sorted = null;
  }

  /** Returns the keys that start with `prefix`, sorted. */
  keys(prefix: string): string[] {
    this.#sorted ??= [...this.#objects.keys()].sort();
    return this.#sorted.filter(key => key.startsWith(prefix));
  }
}
