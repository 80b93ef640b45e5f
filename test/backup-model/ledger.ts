import type { Bucket } from './bucket.ts';
import { WRITE_CHECK_DATABASE } from './people.ts';
import type { Catalog, Table } from './starrocks/catalog.ts';
import type { Snapshot } from './starrocks/snapshot.ts';
import type { StarRocks } from './starrocks/starrocks.ts';
import { FILE_KINDS, type Spoiling } from './steps.ts';

/** The truth about a backup that got its manifest. */
export interface TrueBackup {
  readonly name: string;
  readonly folder: string;
  readonly clusterId: string;
  /** The databases of `--databases`; undefined for all. */
  readonly chosen: readonly string[] | undefined;
  readonly snapshots: readonly Snapshot[];
  /** The tables of users that it holds, by their full names. */
  readonly tables: ReadonlyMap<string, Readonly<Table>>;
  /** The tables that it should hold and does not, and `users`, `counts` and `image` if it has none. */
  readonly lacks: readonly string[];
  /** The tables and databases that its manifest calls missing. */
  readonly admits: readonly string[];
  /** The rights that people had when it saved its definitions; null if it could not read them. */
  readonly rights: ReadonlySet<string> | null;
  /** The ETag of each file that a restore may need, as it was written. */
  readonly files: ReadonlyMap<string, string>;
}

interface BegunBackup {
  readonly tables: ReadonlyMap<string, Table>;
  readonly files: Map<string, string>;
  rights: ReadonlySet<string> | null;
  hasCounts: boolean;
}

/** Whether a database or a table holds data of users, and not of the program. */
export const isOfUsers = (name: string): boolean =>
  !name.startsWith(WRITE_CHECK_DATABASE) && !name.startsWith('backup_proof_');

export const databaseOf = (table: string): string => table.replace(/\..*/, '');

/** Returns each right as `USER THING`. The thing is `login`, a role, or the full name of a table. */
export function rightsIn(catalog: Catalog): Set<string> {
  const tables = [...catalog.tablesByName()];
  return new Set(
    [...catalog.users].flatMap(([user, { roles, reads }]) =>
      ['login', ...roles, ...tables.flatMap(([name, { id }]) => (reads.has(id) ? name : []))].map(
        thing => `${user} ${thing}`,
      ),
    ),
  );
}

/** Marks and spare copies: a backup is whole without them. */
const NOT_NEEDED = /\/(done|proof\.json|damaged\.json|deleted\.json|manifest\.copy\.json)$/;

/**
 * Knows what each backup holds, from watching the bucket and StarRocks. Of a manifest it believes only the names of the
 * snapshots and the choice of databases.
 */
export class Ledger {
  /** Also the deleted ones; the newest first. */
  backups: readonly TrueBackup[] = [];
  /** The keys of the files that `spoil` has hit. */
  readonly spoiled = new Set<string>();
  readonly #starrocks: StarRocks;
  readonly #bucket: Bucket;
  readonly #begun = new Map<string, BegunBackup>();
  #tablesBeforeRun: ReadonlyMap<string, Table> = new Map();

  constructor(starrocks: StarRocks) {
    this.#starrocks = starrocks;
    this.#bucket = starrocks.bucket;
  }

  /** The backups that still have a manifest or its copy, the newest first. */
  get listed(): TrueBackup[] {
    return this.backups.filter(
      one => this.has(one, 'manifest.json') || this.has(one, 'manifest.copy.json'),
    );
  }

  has({ folder }: TrueBackup, file: string): boolean {
    return this.#bucket.get(`${folder}${file}`) !== undefined;
  }

  /** Returns the keys of the needed files that are gone or have changed. */
  losses({ files }: TrueBackup): string[] {
    return [...files].flatMap(([key, etag]) => (this.#bucket.get(key)?.etag === etag ? [] : key));
  }

  /** Whether the backup's rows.json has a count for a partition of this table that has rows. */
  hasCountedRowsOf({ folder }: TrueBackup, name: string): boolean {
    const [database = '', table = ''] = name.split('.');
    const key = `${folder}rows.json`;
    if (this.spoiled.has(key)) return true;
    const counts = JSON.parse(this.#bucket.get(key)?.body.toString() ?? '{}');
    return Object.values<number[]>(counts[database]?.[table] ?? {}).some(
      ([, rows = 0]) => rows > 0,
    );
  }

  isWhole(backup: TrueBackup): boolean {
    return this.losses(backup).length === 0;
  }

  /** A backup answers for the tables that were there when its first run started, and that are there at its end. */
  seeRunStart(): void {
    this.#tablesBeforeRun = this.#starrocks.catalog.tablesByName();
  }

  /**
   * Takes note of an object that a run has just written.
   * @param refused the query that StarRocks has refused to that run so far
   */
  seeWritten(key: string, refused: string | null): void {
    const [, folder, name, file] = /^([^/]+\/(\d{8}T\d{6}Z)\/)(.+)$/.exec(key) ?? [];
    const object = this.#bucket.get(key);
    if (folder === undefined || name === undefined || object === undefined || NOT_NEEDED.test(key))
      return;
    const { catalog } = this.#starrocks;
    const begun = this.#begun.get(name) ?? {
      tables: this.#tablesBeforeRun,
      files: new Map(),
      rights: null,
      hasCounts: false,
    };
    this.#begun.set(name, begun);
    begun.files.set(key, object.etag);
    if (file === 'definitions.json')
      begun.rights = refused === 'SHOW ROLES' ? null : rightsIn(catalog);
    if (file === 'rows.json') begun.hasCounts = refused !== 'COUNT';
    if (file !== 'manifest.json') return;
    const backup = this.#truthOf({ name, folder }, begun, JSON.parse(object.body.toString()));
    this.backups = [backup, ...this.backups.filter(one => one.name !== name)].sort((a, b) =>
      a.name < b.name ? 1 : -1,
    );
  }

  #truthOf(
    place: Pick<TrueBackup, 'name' | 'folder'>,
    { tables: atStart, files, rights, hasCounts }: BegunBackup,
    manifest: {
      readonly chosen?: string[];
      readonly missing: { readonly what: string }[];
      readonly databases: Record<string, { readonly snapshot: string }>;
    },
  ): TrueBackup {
    const { catalog, snapshots: taken } = this.#starrocks;
    const { chosen, databases } = manifest;
    const snapshots = Object.values(databases).map(({ snapshot }) => {
      const found = taken.get(snapshot);
      if (found === undefined)
        throw new Error(`The manifest names ${snapshot}, which StarRocks never took.`);
      return found;
    });
    const all = snapshots.flatMap(one =>
      one.tables.map(table => [`${one.database}.${table.name}`, table] as const),
    );
    const tables = new Map<string, Readonly<Table>>(all.filter(([name]) => isOfUsers(name)));
    const lasting = [...catalog.tablesByName().keys()].filter(name => atStart.has(name));
    const lacks = [
      ...lasting.filter(
        name =>
          isOfUsers(name) && (chosen?.includes(databaseOf(name)) ?? true) && !tables.has(name),
      ),
      ...(rights === null ? ['users'] : []),
      // Without a table there is nothing to count: StarRocks has refused the count of another backup of that run.
      ...(hasCounts || tables.size === 0 ? [] : ['counts']),
      ...([...files.keys()].some(key => FILE_KINDS.image.test(key)) ? [] : ['image']),
    ];
    const uploaded = snapshots.flatMap(one =>
      one.files.map(({ key, etag }) => [key, etag] as const),
    );
    const clusterId = catalog.id;
    const admits = manifest.missing.map(({ what }) => what);
    return {
      ...place,
      clusterId,
      chosen,
      snapshots,
      tables,
      lacks,
      admits,
      rights,
      files: new Map([...files, ...uploaded]),
    };
  }

  /** @returns the key of the file; null if there is no such file */
  spoil({ how, file, at, of }: Spoiling): string | null {
    const keysOf = ({ files, folder }: TrueBackup) => [
      ...files.keys(),
      `${folder}manifest.copy.json`,
    ];
    const finished = new Set((of === 'finished' ? this.listed : this.backups).flatMap(keysOf));
    const among =
      of === 'finished' ? [...finished] : this.#bucket.keys('').filter(key => !finished.has(key));
    const keys = among.filter(
      key => FILE_KINDS[file].test(key) && this.#bucket.get(key) !== undefined,
    );
    const key = keys[at % keys.length];
    const body = key === undefined ? undefined : this.#bucket.get(key)?.body;
    if (key === undefined || body === undefined) return null;
    this.spoiled.add(key);
    if (how === 'vanishes') this.#bucket.delete(key);
    // The size stays, so only a digest or a reader notices.
    else
      this.#bucket.put(
        key,
        Buffer.from(body.map((byte, index) => (index === 0 ? byte + 1 : byte))),
      );
    return key;
  }
}
