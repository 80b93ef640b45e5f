import { createCipheriv, createDecipheriv, createHash, pbkdf2Sync, randomBytes } from 'node:crypto';
import { Readable, type Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createGzip } from 'node:zlib';
import { DeployError } from '../../../base/error.ts';
import type { EncryptedArchive } from '../decide/manifest.ts';

export interface ArchiveLocation {
  readonly bucket: {
    write(name: string, content: Buffer): Promise<void>;
    readBytes(name: string): Promise<Buffer>;
  };
  /** The archive's objects are named `objectNamePrefix`, a dot and a number. */
  readonly objectNamePrefix: string;
  readonly encryptionKey: string;
}

/**
 * The size of one part of the archive. It is small because each part must pass through SSH within the query timeout.
 */
const PART_BYTES = 4 * 2 ** 20;
const SALTED = Buffer.from('Salted__');
const SALT_BYTES = 8;
const CIPHER = 'aes-256-cbc';

const partName = (name: string, part: number): string => `${name}.${String(part).padStart(5, '0')}`;

function keyAndVector(key: string, salt: Buffer): [Buffer, Buffer] {
  const derived = pbkdf2Sync(key, salt, 100_000, 48, 'sha256');
  return [derived.subarray(0, 32), derived.subarray(32)];
}

/**
 * Compresses, encrypts and uploads an archive of any size, and holds only one part in memory at a time. Errors from
 * reading the archive or from writing to the bucket are rethrown.
 */
export async function uploadEncrypted(
  archive: AsyncIterable<Buffer>,
  { bucket, objectNamePrefix, encryptionKey }: ArchiveLocation,
): Promise<EncryptedArchive> {
  const salt = randomBytes(SALT_BYTES);
  const hash = createHash('sha256');
  let parts = 0;

  const hashedChunks = async function* () {
    for await (const chunk of archive) {
      hash.update(chunk);
      yield chunk;
    }
  };

  const uploadPart = (chunks: readonly Buffer[]) =>
    bucket.write(partName(objectNamePrefix, parts++), Buffer.concat(chunks));
  const uploadInParts = async (chunks: AsyncIterable<Buffer>) => {
    let pendingChunks: Buffer[] = [SALTED, salt];
    let pendingBytes = 0;
    for await (const chunk of chunks) {
      if (pendingBytes >= PART_BYTES) {
        await uploadPart(pendingChunks);
        pendingChunks = [];
        pendingBytes = 0;
      }
      pendingChunks.push(chunk);
      pendingBytes += chunk.length;
    }
    await uploadPart(pendingChunks);
  };

  const cipher = createCipheriv(CIPHER, ...keyAndVector(encryptionKey, salt));
  await pipeline(hashedChunks, createGzip(), cipher, uploadInParts);
  return { parts, sha256: hash.digest('hex') };
}

/**
 * Downloads, decrypts and decompresses an archive, and yields it in chunks.
 * @throws DeployError E_METADATA, at the latest after the last byte, if the key is wrong or an object has changed;
 * E_STORAGE if one is missing
 */
export async function* downloadDecrypted(
  { parts, sha256 }: EncryptedArchive,
  { bucket, objectNamePrefix, encryptionKey }: ArchiveLocation,
): AsyncGenerator<Buffer> {
  const firstPart = await bucket.readBytes(partName(objectNamePrefix, 0));
  const headerBytes = SALTED.length + SALT_BYTES;
  const salt = firstPart.subarray(SALTED.length, headerBytes);
  const encryptedParts = async function* () {
    yield firstPart.subarray(headerBytes);
    for (let part = 1; part < parts; part++)
      yield await bucket.readBytes(partName(objectNamePrefix, part));
  };

  const decipher: Transform = createDecipheriv(CIPHER, ...keyAndVector(encryptionKey, salt));
  const plain = createGunzip();
  // Ignore the pipeline's rejection, because the same error is thrown by the loop over `plain` below.
  pipeline(Readable.from(encryptedParts(), { highWaterMark: 1 }), decipher, plain).catch(
    () => undefined,
  );

  const hash = createHash('sha256');
  try {
    for await (const chunk of plain) {
      hash.update(chunk);
      yield chunk;
    }
  } catch (error) {
    throw error instanceof DeployError ? error : unreadableError(objectNamePrefix);
  }

  if (hash.digest('hex') !== sha256) throw unreadableError(objectNamePrefix);
}

const unreadableError = (name: string): DeployError =>
  new DeployError({
    code: 'E_METADATA',
    message: `${name} cannot be read: the secret key of the bucket is not the one that encrypted it, or its objects are damaged.`,
    hint: 'Try another backup with `--from`. With an earlier key, open it by hand: see .github/actions/deploy/docs/restore.md#lost-metadata.',
  });
