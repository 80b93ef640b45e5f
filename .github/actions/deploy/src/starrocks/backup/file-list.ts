import { createHash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import { DeployError } from '../../error.ts';
import type { BackupBucket } from './backup-bucket.ts';
import type { FileList, StoredObject } from './manifest.ts';

/** A snapshot, and the backup whose folder holds its file list. */
export interface SnapshotLocation {
  readonly bucket: BackupBucket;
  readonly backup: string;
  readonly snapshot: string;
}

/** About 4 MB of text. */
const OBJECTS_PER_PART = 20_000;

/** Returns the name of a part of the file list, relative to the backup's folder. */
const partName = (snapshot: string, at: number): string => `files/${snapshot}.${String(at).padStart(5, '0')}.tsv.gz`;

const sha256Of = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

/**
 * Yields the objects that a snapshot has in the bucket now.
 * @param begin a prefix of their names
 * @throws DeployError E_STORAGE, also if the listing is not sorted by name as in S3: a comparison would miss objects
 */
export async function* objectsInBucket(
  { bucket, snapshot }: SnapshotLocation,
  begin = '',
): AsyncGenerator<StoredObject[]> {
  let last = '';
  for await (const page of bucket.snapshotObjects(snapshot, begin)) {
    for (const { name } of page) {
      if (name < last) throw new DeployError(UNORDERED);
      last = name;
    }
    // Some services list folders too.
    yield page.filter(({ name }) => name !== '' && !name.endsWith('/'));
  }
}

const UNORDERED = {
  code: 'E_STORAGE',
  message: 'The object storage does not list objects in the order of their names, so no backup can be checked there.',
  hint: 'Use an ordinary bucket. Directory buckets of S3 Express list in any order.',
} as const;

/**
 * Writes the file list of a snapshot: one line for each object, with name, size and ETag. Holds only one part of the
 * list in memory.
 * @param see is called for each object
 */
export async function writeFileList(
  listed: SnapshotLocation,
  see: (object: StoredObject) => void,
): Promise<Pick<FileList, 'objects' | 'bytes' | 'parts'>> {
  const { bucket, backup, snapshot } = listed;
  const parts: FileList['parts'][number][] = [];
  let held: StoredObject[] = [];
  let [objects, bytes] = [0, 0];
  const flush = async () => {
    const last = held.at(-1)?.name;
    if (last === undefined) return;
    const packed = gzipSync(held.map(({ name, size, etag }) => `${name}\t${size}\t${etag}\n`).join(''), { level: 1 });
    await bucket.write(`${backup}/${partName(snapshot, parts.length)}`, packed);
    // Copy the name: a substring would keep the whole response in memory.
    parts.push({ last: Buffer.from(last).toString(), sha256: sha256Of(packed) });
    held = [];
  };
  for await (const page of objectsInBucket(listed)) {
    for (const object of page) {
      see(object);
      bytes += object.size;
    }
    objects += page.length;
    held.push(...page);
    if (held.length >= OBJECTS_PER_PART) await flush();
  }
  await flush();
  return { objects, bytes, parts };
}

/**
 * Yields the objects of a file list, part by part. For a missing or changed part, yields the part's name instead.
 * @param begin a prefix of their names
 */
export async function* objectsInFileList(
  { bucket, backup, snapshot }: SnapshotLocation,
  { parts }: FileList,
  begin: string,
): AsyncGenerator<StoredObject[] | string> {
  for (const [at, { last, sha256 }] of parts.entries()) {
    if (last < begin) continue;
    const packed = await bucket.findBytes(`${backup}/${partName(snapshot, at)}`);
    if (packed === null || sha256Of(packed) !== sha256) yield partName(snapshot, at);
    else yield objectsIn(gunzipSync(packed).toString('utf8')).filter(({ name }) => name.startsWith(begin));
    if (!last.startsWith(begin)) return;
  }
}

const objectsIn = (text: string): StoredObject[] =>
  text
    .trimEnd()
    .split('\n')
    .map(line => {
      const [name = '', size, etag = ''] = line.split('\t');
      return { name, size: Number(size), etag };
    });
