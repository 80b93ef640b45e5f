import { createHash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import { DeployError } from '../../../base/error.ts';
import { EMPTY_PARTITION_VERSION, type RowCounts } from '../decide/compare-table.ts';
import type { BackupManifest, MissingOrChangedFiles, SnapshotFileList, StoredObject } from '../decide/manifest.ts';
import type { BackupBucket } from './backup-bucket.ts';
import { readSnapshotInfo, snapshotPartitionVersions } from './snapshot-info.ts';

/** Identifies a StarRocks snapshot in the bucket, and the backup in whose folder the list of its files is stored. */
interface SnapshotLocation {
  readonly bucket: BackupBucket;
  readonly backupName: string;
  readonly snapshotName: string;
}

/** How many objects one part of a snapshot's file list holds. That makes about 4 MB of text. */
const OBJECTS_PER_PART = 20_000;

/** Returns the name of a part of the file list, relative to the backup's folder. */
const partName = (snapshot: string, at: number): string => `files/${snapshot}.${String(at).padStart(5, '0')}.tsv.gz`;

const sha256Of = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

/**
 * Yields the objects that a snapshot has in the bucket now.
 * @param begin a prefix of their names
 * @throws DeployError E_STORAGE, also if the listing is not sorted by name as in S3: a comparison would miss objects
 */
async function* objectsInBucket(
  { bucket, snapshotName }: SnapshotLocation,
  begin = '',
): AsyncGenerator<StoredObject[]> {
  let last = '';
  for await (const page of bucket.snapshotObjects(snapshotName, begin)) {
    for (const { name } of page) {
      if (name < last) throw new DeployError(UNORDERED);
      last = name;
    }
    // Skip entries for folders, which some object storage services list along with the objects.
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
async function writeFileList(
  listed: SnapshotLocation,
  see: (object: StoredObject) => void,
): Promise<Pick<SnapshotFileList, 'objects' | 'bytes' | 'parts'>> {
  const { bucket, backupName, snapshotName } = listed;
  const parts: SnapshotFileList['parts'][number][] = [];
  let held: StoredObject[] = [];
  let [objects, bytes] = [0, 0];
  const flush = async () => {
    const last = held.at(-1)?.name;
    if (last === undefined) return;
    const packed = gzipSync(held.map(({ name, size, etag }) => `${name}\t${size}\t${etag}\n`).join(''), { level: 1 });
    await bucket.write(`${backupName}/${partName(snapshotName, parts.length)}`, packed);
    // Copy the name through a Buffer. It is a substring of the bucket's response, and would otherwise keep that whole
    // response in memory.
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
 * Reads the file list that a backup recorded for a snapshot, and yields its entries part by part. If a part of the list
 * is missing or has changed, yields the name of that part instead.
 * @param begin only entries whose names start with this prefix are yielded
 */
async function* objectsInFileList(
  { bucket, backupName, snapshotName }: SnapshotLocation,
  { parts }: SnapshotFileList,
  begin: string,
): AsyncGenerator<StoredObject[] | string> {
  for (const [at, { last, sha256 }] of parts.entries()) {
    if (last < begin) continue;
    const packed = await bucket.findBytes(`${backupName}/${partName(snapshotName, at)}`);
    if (packed === null || sha256Of(packed) !== sha256) yield partName(snapshotName, at);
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

const [DATA, HEADER, COLUMN_GROUPS, PRIMARY_KEY_HEADER, CHANGED] = [1, 2, 4, 8, 16];
/**
 * The kinds of a tablet's files, as bits. A BE writes a .dcgs_snapshot with each .hdr (snapshot_manager.cpp), and
 * restores a tablet without it in silence, with NULL in its generated columns.
 */
const TABLET_FILES: ReadonlyMap<string | undefined, number> = new Map([
  ['dat', DATA],
  ['hdr', HEADER],
  ['dcgs_snapshot', COLUMN_GROUPS],
  ['meta', PRIMARY_KEY_HEADER],
]);

/** Stands for the files of the whole snapshot. */
const NO_TABLET = -1;

/**
 * Writes a list of a snapshot's files into the backup's folder, so that later checks can detect lost files. To detect
 * files that are already missing or changed, it also compares the list with the snapshot's tablets and row counts.
 * @param onDoubt gets each table with a partition that was written to, has no data file, and was not counted: its rows
 * may have been deleted, or its files lost
 */
export async function recordSnapshotFiles(
  listed: SnapshotLocation,
  counts: RowCounts,
  onDoubt?: (table: string) => void,
): Promise<SnapshotFileList> {
  /** By tablet id, the `TABLET_FILES` that the tablet has. */
  const tablets = new Map<number, number>();
  const has = (tablet: number, file: number): boolean => ((tablets.get(tablet) ?? 0) & file) !== 0;
  let [hasMeta, keepsDigests] = [false, false];
  const list = await writeFileList(listed, ({ name, etag }) => {
    hasMeta ||= name.startsWith('__meta.');
    // StarRocks ends each name with the content's MD5. That is the ETag too, unless the bucket encrypts, or the upload
    // had several parts.
    const isAsWritten = name.endsWith(`.${etag}`);
    keepsDigests ||= isAsWritten;
    const changed = !isAsWritten && /^[\da-f]{32}$/.test(etag) && /\.[\da-f]{32}$/.test(name) ? CHANGED : 0;
    const id = Number(/\/__(\d+)\/[^/]+$/.exec(name)?.[1] ?? NO_TABLET);
    tablets.set(id, (tablets.get(id) ?? 0) | changed | (TABLET_FILES.get(/[./](\w+)\.\w+$/.exec(name)?.[1]) ?? 0));
  });
  const isChanged = (tablet: number): boolean => keepsDigests && has(tablet, CHANGED);
  const info = await readSnapshotInfo(listed.bucket, listed.snapshotName);
  const gaps = new LossCounter();
  if (info === null) gaps.add({ table: null, count: 1, first: '__info is missing or cannot be read' });
  if (!hasMeta) gaps.add({ table: null, count: 1, first: '__meta is missing' });
  if (isChanged(NO_TABLET)) gaps.add({ table: null, count: 1, first: '__info or __meta has changed' });
  const versions = info && snapshotPartitionVersions(info);
  const folders: [string, string][] = [];
  for (const [table, { id, partitions }] of Object.entries(info?.backup_objects ?? {})) {
    folders.push([table, `__ss_content/__db_${info?.id}/__tbl_${id}/`]);
    for (const [name, partition] of Object.entries(partitions)) {
      const parts = [partition, ...Object.values(partition.subPartitions ?? {})];
      const ids = parts.flatMap(one => Object.values(one.indexes)).flatMap(one => Object.keys(one.tablets).map(Number));
      const lost = ids.filter(tablet => !tablets.has(tablet));
      const halved = ids.filter(tablet => has(tablet, HEADER) !== has(tablet, COLUMN_GROUPS));
      const broken = ids.filter(tablet => isChanged(tablet) || !has(tablet, HEADER | PRIMARY_KEY_HEADER));
      const [version, rows = 0] = counts[table]?.[name] ?? [];
      const taken = versions?.get(table)?.get(name)?.version ?? EMPTY_PARTITION_VERSION;
      if (taken > EMPTY_PARTITION_VERSION && version !== taken && !ids.some(id => has(id, DATA))) onDoubt?.(table);
      if (lost.length > 0) gaps.add({ table, count: lost.length, first: `the tablet ${lost[0]} is missing` });
      else if (halved[0] !== undefined) {
        const first = `${halved[0]}.${has(halved[0], HEADER) ? 'dcgs_snapshot' : 'hdr'} is missing`;
        gaps.add({ table, count: halved.length, first });
      } else if (broken[0] !== undefined) {
        const first = `the tablet ${broken[0]} has ${isChanged(broken[0]) ? 'a changed file' : 'no header'}`;
        gaps.add({ table, count: broken.length, first });
      } else if (rows > 0 && version === taken && !ids.some(id => has(id, DATA)))
        gaps.add({ table, count: 1, first: `the data files of the partition ${name} are missing` });
    }
  }
  return { ...list, folders: Object.fromEntries(folders), gaps: gaps.all };
}

/** Counts lost files by table, and keeps only the description of each table's first loss. */
class LossCounter {
  readonly #lossesByTable = new Map<string | null, MissingOrChangedFiles>();

  add({ table, count, first }: MissingOrChangedFiles): void {
    const before = this.#lossesByTable.get(table);
    this.#lossesByTable.set(table, { table, count: count + (before?.count ?? 0), first: before?.first ?? first });
  }

  get all(): MissingOrChangedFiles[] {
    return [...this.#lossesByTable.values()];
  }
}

/** Compares objects as they were listed with those that the bucket has now. */
class FileListComparison {
  readonly #lostFiles = new LossCounter();
  readonly #rewrittenFiles = new LossCounter();
  #bucketKeepsEtags = false;
  readonly #tableOfObject: (name: string) => string | null;

  constructor(tableOf: (name: string) => string | null) {
    this.#tableOfObject = tableOf;
  }

  see({ name, size, etag }: StoredObject, now: StoredObject | undefined): void {
    const add = (to: LossCounter, what: string) =>
      to.add({
        table: this.#tableOfObject(name),
        count: 1,
        first: `${name.replace(/.*\/|\.[\da-f]{32}$/g, '')} ${what}`,
      });
    if (now === undefined) add(this.#lostFiles, 'is missing');
    else if (now.size !== size) add(this.#lostFiles, `has ${now.size} of ${size} bytes`);
    else if (now.etag === etag) this.#bucketKeepsEtags = true;
    // A changed ETag need not mean changed content. StarRocks ends each name with the content's MD5, so an ETag that
    // matches the name is fine. The ETag of a multipart copy (with `-`) is no MD5, and cannot be checked.
    else if (!now.etag.includes('-') && !name.endsWith(`.${now.etag}`)) add(this.#rewrittenFiles, 'has changed');
  }

  /**
   * The missing and changed objects. If not a single ETag matches, the backup is assumed to have been copied into a
   * bucket that encrypts objects, which changes all ETags. Changed ETags are then ignored.
   */
  get losses(): MissingOrChangedFiles[] {
    const all = new LossCounter();
    for (const loss of [...this.#lostFiles.all, ...(this.#bucketKeepsEtags ? this.#rewrittenFiles.all : [])])
      all.add(loss);
    return all.all;
  }
}

export interface SnapshotFileCheckResult {
  readonly losses: readonly MissingOrChangedFiles[];
  /** The parts of the file list that cannot be read. Their objects were not checked. */
  readonly unreadListParts: readonly string[];
}

/**
 * Compares a snapshot's files in the bucket with the list that its backup recorded. Downloads no table data, and holds
 * only one part of that list and two pages of the bucket's listing in memory.
 * @param tables check only the files that a restore of these tables needs; null for all
 */
export async function checkSnapshotFiles(
  listed: SnapshotLocation,
  files: SnapshotFileList,
  tables: readonly string[] | null,
): Promise<SnapshotFileCheckResult> {
  const { folders, gaps } = files;
  const tablesByFolder = new Map(Object.entries(folders).map(([table, folder]) => [folder, table]));
  const comparison = new FileListComparison(name => tablesByFolder.get(tableFolderOf(name)) ?? null);
  const wanted = Object.entries(folders).filter(([table]) => tables?.includes(table));
  const isAll = wanted.length !== tables?.length;
  const unread: string[] = [];
  for (const begin of isAll ? [''] : ['__info', '__meta', ...wanted.map(([, folder]) => folder)]) {
    const present = objectsInBucket(listed, begin);
    let page: StoredObject[] | null = [];
    let at = 0;
    for await (const part of objectsInFileList(listed, files, begin)) {
      if (typeof part === 'string') unread.push(part);
      for (const object of typeof part === 'string' ? [] : part) {
        // Advance the bucket's listing to this object. The listing and the file list are both sorted by name.
        while (page !== null && (page[at]?.name ?? '') < object.name)
          if (++at >= page.length) [page, at] = [(await present.next()).value ?? null, 0];
        comparison.see(object, page?.[at]?.name === object.name ? page[at] : undefined);
      }
    }
  }
  const isNeeded = ({ table }: MissingOrChangedFiles): boolean => isAll || table === null || tables.includes(table);
  return { losses: [...gaps.filter(isNeeded), ...comparison.losses], unreadListParts: [...new Set(unread)] };
}

/** Returns the table's folder in an object's name, such as `__ss_content/__db_10088/__tbl_10623/`. */
const tableFolderOf = (name: string): string => /^.*?\/__tbl_\d+\//.exec(name)?.[0] ?? '';

/**
 * Compares the folder of a backup with its manifest. @returns a clause for each object that is not as it was written
 */
export async function checkBackupFolder(
  bucket: BackupBucket,
  { name, objects = [] }: BackupManifest,
): Promise<string[]> {
  const present = new Map((await bucket.objects(`${name}/`)).map(one => [one.name, one]));
  const comparison = new FileListComparison(object => object);
  for (const object of objects) comparison.see(object, present.get(object.name));
  const { fault } = await bucket.manifestOf(name);
  return [...(fault === null ? [] : [fault]), ...comparison.losses.map(({ first }) => first)];
}
