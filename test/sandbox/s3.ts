import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import S3rver from '@20minutes/s3rver';
import accounts from '@20minutes/s3rver/lib/models/account.js';

type Headers = Readonly<Record<string, string | undefined>>;

/** The status of an answer, with the body if it has one. */
export type S3Fault = number | { readonly status: number; readonly body: string };

export interface S3Keys {
  readonly access_key: string;
  readonly secret_key: string;
}

/** A real S3 server with one bucket, which only its keys open. */
export interface S3Server {
  /** `http://127.0.0.31:9000` */
  readonly endpoint: string;
  readonly bucket: string;
  readonly keys: S3Keys;
  /** These may only list and read. */
  readonly reader: S3Keys;
  /** Opens the bucket to further keys. */
  addKeys(keys: S3Keys): void;
  /** Answers a request in place of the server; undefined lets it through. */
  fault: (method: string, url: string, headers: Headers) => S3Fault | undefined;
  /** Names of the files that hold the bucket's objects. */
  objects(): readonly string[];
  /** These two need no request. */
  read(key: string): Buffer | undefined;
  write(key: string, content: string | Buffer): void;
  /** Deletes the objects whose names match, as a lifecycle rule does. @returns what brings them back */
  lose(name: RegExp): () => void;
  /** Writes other bytes of the same length into the objects whose names match. */
  overwrite(name: RegExp): void;
  /** Stops the server and forgets its objects. */
  stop(): Promise<void>;
}

/**
 * Starts it in this process, on an address of this machine. Its objects are in a temporary folder.
 *
 * @param port 0 takes a free one
 */
export async function startS3({
  address,
  port = 9000,
  bucket = 'starrocks',
  keys = { access_key: 'open', secret_key: 'sesame' },
}: {
  readonly address: string;
  readonly port?: number;
  readonly bucket?: string;
  readonly keys?: S3Keys;
}): Promise<S3Server> {
  const directory = mkdtempSync(join(tmpdir(), 'starrocks-ha-s3-'));
  const account = accounts.DUMMY_ACCOUNT;
  account.revokeAccessKey('S3RVER');
  account.createKeyPair(keys.access_key, keys.secret_key);
  const reader = {
    access_key: `${keys.access_key}-reader`,
    secret_key: `${keys.secret_key}-to-read`,
  };
  account.createKeyPair(reader.access_key, reader.secret_key);
  const server = new S3rver({
    address,
    port,
    directory,
    silent: true,
    configureBuckets: [{ name: bucket }],
  });
  // By itself it lets in who shows no key. Amazon only says whether the bucket exists.
  server.middleware.unshift(async (context, next) => {
    const { method, url, path, headers } = context;
    const { authorization } = headers;
    const isForbidden =
      authorization?.includes(`=${reader.access_key}/`) === true && !/^(GET|HEAD)$/.test(method);
    const fault = s3.fault(method, url, headers);
    if (typeof fault === 'object') return void Object.assign(context, fault);
    const status = fault ?? (isForbidden ? 403 : undefined);
    if (authorization !== undefined && status === undefined) return next();
    context.status = status ?? (existsSync(join(directory, path.split('/')[1] ?? '')) ? 403 : 404);
  });
  const { port: opened } = await server.run();
  const objects = () => readdirSync(join(directory, bucket), { recursive: true }).map(String);
  const filesOf = (name: RegExp) =>
    objects()
      .flatMap(file => (name.test(file) ? join(directory, bucket, file) : []))
      .filter(file => statSync(file).isFile());
  const fileOf = (key: string) => join(directory, bucket, `${key}._S3rver_object`);
  const s3: S3Server = {
    endpoint: `http://${address}:${opened}`,
    bucket,
    keys,
    reader,
    addKeys: ({ access_key, secret_key }) => void account.createKeyPair(access_key, secret_key),
    fault: () => undefined,
    objects,
    read: key => (existsSync(fileOf(key)) ? readFileSync(fileOf(key)) : undefined),
    write: (key, content) => writeObject(fileOf(key), content),
    lose: name => {
      const lost = filesOf(name).map(file => [file, readFileSync(file)] as const);
      for (const [file] of lost) rmSync(file);
      return () => {
        for (const [file, content] of lost) writeFileSync(file, content);
      };
    },
    overwrite: name => {
      for (const file of filesOf(name).filter(one => one.endsWith('._S3rver_object')))
        writeObject(file, Buffer.alloc(statSync(file).size, '?'));
    },
    stop: async () => {
      // `close` alone waits for each client that keeps a connection open.
      const closed = server.close();
      server.httpServer.closeAllConnections();
      await closed;
      for (const { access_key } of [keys, reader]) account.revokeAccessKey(access_key);
      rmSync(directory, { recursive: true, force: true });
    },
  };
  return s3;
}

function writeObject(file: string, content: string | Buffer): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
  writeFileSync(`${file}.md5`, createHash('md5').update(content).digest('hex'));
}
