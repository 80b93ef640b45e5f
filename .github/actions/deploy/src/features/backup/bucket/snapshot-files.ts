import { createHash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import { DeployError } from '../../../base/error.ts';
import { EMPTY_PARTITION_VERSION, type RowCounts } from '../decide/compare-table.ts';
import type {
  BackupManifest,
  MissingOrChangedFiles,
  SnapshotFileList,
  StoredObject,
} from '../decide/manifest.ts';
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
const partName = (snapshot: string, index: number): string =>
  `files/${snapshot}.${String(index).padStart(5, '0')}.tsv.gz`;

const sha256Of = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

/**
 * Yields the objects that a snapshot has in the bucket now.
 * @param prefix a prefix of their names
 * @throws DeployError E_STORAGE, also if the listing is not sorted by name as in S3: a comparison would miss objects
 */
async function* objectsInBucket(
  { bucket, snapshotName }: SnapshotLocation,
  prefix = '',
): AsyncGenerator<StoredObject[]> {
  let previousName = '';
  for await (const page of bucket.snapshotObjects(snapshotName, prefix)) {
    for (const { name } of page) {
      if (name < previousName) throw new DeployError(UNORDERED_LISTING);
      previousName = name;
    }

    // Skip entries for folders, which some object storage services list along with the objects.
    yield page.filter(({ name }) => name !== '' && !name.endsWith('/'));
  }
}

const UNORDERED_LISTING = {
  code: 'E_STORAGE',
  message:
    'The object storage does not list objects in the order of their names, so no backup can be checked there.',
  hint: 'Use an ordinary bucket. Directory buckets of S3 Express list in any order.',
} as const;

/**
 * Writes the file list of a snapshot: one line for each object, with name, size and ETag. Holds only one part of the
 * list in memory.
 * @param onObject is called for each object
 */
async function writeFileList(
  location: SnapshotLocation,
  onObject: (object: StoredObject) => void,
): Promise<Pick<SnapshotFileList, 'objects' | 'bytes' | 'parts'>> {
  const { bucket, backupName, snapshotName } = location;
  const parts: SnapshotFileList['parts'][number][] = [];
  let pendingObjects: StoredObject[] = [];

  const writePart = async () => {
    const lastName = pendingObjects.at(-1)?.name;
    if (lastName === undefined) return;

    const lines = pendingObjects.map(({ name, size, etag }) => `${name}\t${size}\t${etag}\n`);
    const packed = gzipSync(lines.join(''), { level: 1 });
    await bucket.write(`${backupName}/${partName(snapshotName, parts.length)}`, packed);

    // Copy the name through a Buffer. It is a substring of the bucket's response, and would otherwise keep that whole
    // response in memory.
    parts.push({ last: Buffer.from(lastName).toString(), sha256: sha256Of(packed) });
    pendingObjects = [];
  };

  let objectCount = 0;
  let bytes = 0;
  for await (const page of objectsInBucket(location)) {
    for (const object of page) {
      onObject(object);
      bytes += object.size;
    }
    objectCount += page.length;

    pendingObjects.push(...page);
    if (pendingObjects.length >= OBJECTS_PER_PART) await writePart();
  }
  await writePart();

  return { objects: objectCount, bytes, parts };
}

/**
 * Reads the file list that a backup recorded for a snapshot, and yields its entries part by part. If a part of the list
 * is missing or has changed, yields the name of that part instead.
 * @param prefix only entries whose names start with this prefix are yielded
 */
async function* objectsInFileList(
  { bucket, backupName, snapshotName }: SnapshotLocation,
  { parts }: SnapshotFileList,
  prefix: string,
): AsyncGenerator<StoredObject[] | string> {
  for (const [index, { last: lastName, sha256 }] of parts.entries()) {
    if (lastName < prefix) continue;

    const packed = await bucket.findBytes(`${backupName}/${partName(snapshotName, index)}`);
    if (packed === null || sha256Of(packed) !== sha256) yield partName(snapshotName, index);
    else
      yield parseFileList(gunzipSync(packed).toString('utf8')).filter(({ name }) =>
        name.startsWith(prefix),
      );

    // The list is sorted, so no later part has a name with the prefix.
    if (!lastName.startsWith(prefix)) return;
  }
}

function parseFileList(text: string): StoredObject[] {
  const lines = text.trimEnd().split('\n');
  return lines.map(line => {
    const [name = '', size, etag = ''] = line.split('\t');
    return { name, size: Number(size), etag };
  });
}

const DATA = 1;
const HEADER = 2;
const COLUMN_GROUPS = 4;
const PRIMARY_KEY_HEADER = 8;
/** One of the tablet's files has an ETag that is not the MD5 in its name. */
const CHANGED = 16;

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
  location: SnapshotLocation,
  rowCounts: RowCounts,
  onDoubt?: (table: string) => void,
): Promise<SnapshotFileList> {
  /** By tablet id, the `TABLET_FILES` that the tablet has. */
  const filesByTablet = new Map<number, number>();
  let hasMeta = false;
  let keepsDigests = false;

  const list = await writeFileList(location, ({ name, etag }) => {
    hasMeta ||= name.startsWith('__meta.');

    // StarRocks ends each name with the content's MD5. That is the ETag too, unless the bucket encrypts, or the upload
    // had several parts.
    const isAsWritten = name.endsWith(`.${etag}`);
    keepsDigests ||= isAsWritten;
    const hasOtherDigest =
      !isAsWritten && /^[\da-f]{32}$/.test(etag) && /\.[\da-f]{32}$/.test(name);

    const tablet = Number(/\/__(\d+)\/[^/]+$/.exec(name)?.[1] ?? NO_TABLET);
    const fileKind = TABLET_FILES.get(/[./](\w+)\.\w+$/.exec(name)?.[1]) ?? 0;
    filesByTablet.set(
      tablet,
      (filesByTablet.get(tablet) ?? 0) | fileKind | (hasOtherDigest ? CHANGED : 0),
    );
  });
  const has = (tablet: number, fileKinds: number): boolean =>
    ((filesByTablet.get(tablet) ?? 0) & fileKinds) !== 0;
  const isChanged = (tablet: number): boolean => keepsDigests && has(tablet, CHANGED);

  const info = await readSnapshotInfo(location.bucket, location.snapshotName);
  const gaps = new LossCounter();
  if (info === null)
    gaps.add({ table: null, count: 1, first: '__info is missing or cannot be read' });
  if (!hasMeta) gaps.add({ table: null, count: 1, first: '__meta is missing' });
  if (isChanged(NO_TABLET))
    gaps.add({ table: null, count: 1, first: '__info or __meta has changed' });

  const versions = info && snapshotPartitionVersions(info);
  const folders: [string, string][] = [];
  for (const [table, { id, partitions }] of Object.entries(info?.backup_objects ?? {})) {
    folders.push([table, `__ss_content/__db_${info?.id}/__tbl_${id}/`]);

    for (const [name, partition] of Object.entries(partitions)) {
      const tablets = [partition, ...Object.values(partition.subPartitions ?? {})]
        .flatMap(({ indexes }) => Object.values(indexes))
        .flatMap(index => Object.keys(index.tablets).map(Number));
      const missing = tablets.filter(tablet => !filesByTablet.has(tablet));
      const unpaired = tablets.filter(tablet => has(tablet, HEADER) !== has(tablet, COLUMN_GROUPS));
      const broken = tablets.filter(
        tablet => isChanged(tablet) || !has(tablet, HEADER | PRIMARY_KEY_HEADER),
      );
      const hasDataFile = tablets.some(tablet => has(tablet, DATA));

      const [countedVersion, rows = 0] = rowCounts[table]?.[name] ?? [];
      const snapshotVersion = versions?.get(table)?.get(name)?.version ?? EMPTY_PARTITION_VERSION;
      const isCounted = countedVersion === snapshotVersion;
      if (snapshotVersion > EMPTY_PARTITION_VERSION && !isCounted && !hasDataFile) onDoubt?.(table);

      if (missing.length > 0) {
        gaps.add({ table, count: missing.length, first: `the tablet ${missing[0]} is missing` });
      } else if (unpaired[0] !== undefined) {
        const first = `${unpaired[0]}.${has(unpaired[0], HEADER) ? 'dcgs_snapshot' : 'hdr'} is missing`;
        gaps.add({ table, count: unpaired.length, first });
      } else if (broken[0] !== undefined) {
        const first = `the tablet ${broken[0]} has ${isChanged(broken[0]) ? 'a changed file' : 'no header'}`;
        gaps.add({ table, count: broken.length, first });
      } else if (rows > 0 && isCounted && !hasDataFile) {
        gaps.add({ table, count: 1, first: `the data files of the partition ${name} are missing` });
      }
    }
  }

  return { ...list, folders: Object.fromEntries(folders), gaps: gaps.all };
}

/** Counts lost files by table, and keeps only the description of each table's first loss. */
class LossCounter {
  readonly #lossesByTable = new Map<string | null, MissingOrChangedFiles>();

  add({ table, count, first }: MissingOrChangedFiles): void {
    const earlier = this.#lossesByTable.get(table);
    this.#lossesByTable.set(table, {
      table,
      count: count + (earlier?.count ?? 0),
      first: earlier?.first ?? first,
    });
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

  constructor(tableOfObject: (name: string) => string | null) {
    this.#tableOfObject = tableOfObject;
  }

  /** @param stored the object of that name that the bucket has now */
  compare({ name, size, etag }: StoredObject, stored: StoredObject | undefined): void {
    const countIn = (counter: LossCounter, fault: string) => {
      const shortName = name.replace(/.*\/|\.[\da-f]{32}$/g, '');
      counter.add({ table: this.#tableOfObject(name), count: 1, first: `${shortName} ${fault}` });
    };

    if (stored === undefined) countIn(this.#lostFiles, 'is missing');
    else if (stored.size !== size) countIn(this.#lostFiles, `has ${stored.size} of ${size} bytes`);
    else if (stored.etag === etag) this.#bucketKeepsEtags = true;
    // A changed ETag need not mean changed content. StarRocks ends each name with the content's MD5, so an ETag that
    // matches the name is fine. The ETag of a multipart copy (with `-`) is no MD5, and cannot be checked.
    else if (!stored.etag.includes('-') && !name.endsWith(`.${stored.etag}`))
      countIn(this.#rewrittenFiles, 'has changed');
  }

  /**
   * The missing and changed objects. If not a single ETag matches, the backup is assumed to have been copied into a
   * bucket that encrypts objects, which changes all ETags. Changed ETags are then ignored.
   */
  get losses(): MissingOrChangedFiles[] {
    const rewrittenFiles = this.#bucketKeepsEtags ? this.#rewrittenFiles.all : [];

    const losses = new LossCounter();
    for (const loss of [...this.#lostFiles.all, ...rewrittenFiles]) losses.add(loss);
    return losses.all;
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
  location: SnapshotLocation,
  files: SnapshotFileList,
  tables: readonly string[] | null,
): Promise<SnapshotFileCheckResult> {
  const { folders, gaps } = files;
  const tablesByFolder = new Map(Object.entries(folders).map(([table, folder]) => [folder, table]));
  const comparison = new FileListComparison(
    name => tablesByFolder.get(tableFolderOf(name)) ?? null,
  );

  const wantedFolders = Object.entries(folders)
    .filter(([table]) => tables?.includes(table))
    .map(([, folder]) => folder);
  // Check every file also if the folder of a wanted table is unknown.
  const checksAllFiles = wantedFolders.length !== tables?.length;
  const prefixes = checksAllFiles ? [''] : ['__info', '__meta', ...wantedFolders];

  const unreadParts = new Set<string>();
  for (const prefix of prefixes) {
    const listing = objectsInBucket(location, prefix);
    let page: StoredObject[] | null = [];
    let index = 0;

    for await (const part of objectsInFileList(location, files, prefix)) {
      if (typeof part === 'string') {
        unreadParts.add(part);
        continue;
      }

      for (const object of part) {
        // Advance the bucket's listing to this object. The listing and the file list are both sorted by name.
        while (page !== null && (page[index]?.name ?? '') < object.name) {
          index++;
          if (index >= page.length) {
            page = (await listing.next()).value ?? null;
            index = 0;
          }
        }

        const stored = page?.[index];
        comparison.compare(object, stored?.name === object.name ? stored : undefined);
      }
    }
  }

  const isNeeded = ({ table }: MissingOrChangedFiles): boolean =>
    checksAllFiles || table === null || tables.includes(table);
  return {
    losses: [...gaps.filter(isNeeded), ...comparison.losses],
    unreadListParts: [...unreadParts],
  };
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
  const storedObjects = await bucket.objects(`${name}/`);
  const storedByName = new Map(storedObjects.map(object => [object.name, object]));
  const comparison = new FileListComparison(object => object);
  for (const object of objects) comparison.compare(object, storedByName.get(object.name));

  const { fault } = await bucket.manifestOf(name);
  return [...(fault === null ? [] : [fault]), ...comparison.losses.map(({ first }) => first)];
}
