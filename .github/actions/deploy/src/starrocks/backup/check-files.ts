import type { BackupBucket } from './backup-bucket.ts';
import { objectsInBucket, objectsInFileList, type SnapshotLocation } from './file-list.ts';
import type { BackupManifest, FileList, FileLoss, StoredObject } from './manifest.ts';

/** Counts lost files by table, and keeps only the description of each table's first loss. */
export class LossCounter {
  readonly #byTable = new Map<string | null, FileLoss>();

  add({ table, count, first }: FileLoss): void {
    const before = this.#byTable.get(table);
    this.#byTable.set(table, { table, count: count + (before?.count ?? 0), first: before?.first ?? first });
  }

  get all(): FileLoss[] {
    return [...this.#byTable.values()];
  }
}

/** Compares objects as they were listed with those that the bucket has now. */
class Comparison {
  readonly #lost = new LossCounter();
  readonly #rewritten = new LossCounter();
  #keepsDigests = false;
  readonly #tableOf: (name: string) => string | null;

  constructor(tableOf: (name: string) => string | null) {
    this.#tableOf = tableOf;
  }

  see({ name, size, etag }: StoredObject, now: StoredObject | undefined): void {
    const add = (to: LossCounter, what: string) =>
      to.add({ table: this.#tableOf(name), count: 1, first: `${name.replace(/.*\/|\.[\da-f]{32}$/g, '')} ${what}` });
    if (now === undefined) add(this.#lost, 'is missing');
    else if (now.size !== size) add(this.#lost, `has ${now.size} of ${size} bytes`);
    else if (now.etag === etag) this.#keepsDigests = true;
    // The ETag of a multipart copy is not the MD5 of its content. StarRocks ends each name with that MD5.
    else if (!now.etag.includes('-') && !name.endsWith(`.${now.etag}`)) add(this.#rewritten, 'has changed');
  }

  /** If no ETag matches, the backup was copied into an encrypting bucket, and its ETags are ignored. */
  get losses(): FileLoss[] {
    const all = new LossCounter();
    for (const loss of [...this.#lost.all, ...(this.#keepsDigests ? this.#rewritten.all : [])]) all.add(loss);
    return all.all;
  }
}

export interface SnapshotCheck {
  readonly losses: readonly FileLoss[];
  /** The parts of the file list that cannot be read. Their objects were not checked. */
  readonly unread: readonly string[];
}

/**
 * Compares a snapshot with its file list. Reads no data, and holds only one part of the list and two pages of the
 * bucket's listing in memory.
 * @param tables check only the files that a restore of these tables needs; null for all
 */
export async function checkSnapshotFiles(
  listed: SnapshotLocation,
  files: FileList,
  tables: readonly string[] | null,
): Promise<SnapshotCheck> {
  const { folders, gaps } = files;
  const tablesByFolder = new Map(Object.entries(folders).map(([table, folder]) => [folder, table]));
  const comparison = new Comparison(name => tablesByFolder.get(tableFolderOf(name)) ?? null);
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
        // Both are in the order of their names.
        while (page !== null && (page[at]?.name ?? '') < object.name)
          if (++at >= page.length) [page, at] = [(await present.next()).value ?? null, 0];
        comparison.see(object, page?.[at]?.name === object.name ? page[at] : undefined);
      }
    }
  }
  const isNeeded = ({ table }: FileLoss): boolean => isAll || table === null || tables.includes(table);
  return { losses: [...gaps.filter(isNeeded), ...comparison.losses], unread: [...new Set(unread)] };
}

/** Returns the table's folder in an object's name, such as `__ss_content/__db_10088/__tbl_10623/`. */
const tableFolderOf = (name: string): string => /^.*?\/__tbl_\d+\//.exec(name)?.[0] ?? '';

/** Compares the folder of a backup with its manifest. @returns a clause for each object that is not as it was written */
export async function checkBackupFolder(
  bucket: BackupBucket,
  { name, objects = [] }: BackupManifest,
): Promise<string[]> {
  const present = new Map((await bucket.objects(`${name}/`)).map(one => [one.name, one]));
  const comparison = new Comparison(object => object);
  for (const object of objects) comparison.see(object, present.get(object.name));
  const { fault } = await bucket.manifestOf(name);
  return [...(fault === null ? [] : [fault]), ...comparison.losses.map(({ first }) => first)];
}
