import type { Bucket } from '../bucket.ts';
import {
  type Catalog,
  type Database,
  GENERATED_COLUMN,
  rename,
  type Table,
  timeText,
  withoutColumn,
} from './catalog.ts';
import { type Snapshot, type SnapshotFile, takeSnapshot } from './snapshot.ts';

/** The ways in which a test can make jobs go wrong. */
export interface JobFaults {
  /** Keeps a job in its state. @returns the error of its task, '' for none, or undefined to let the job go on */
  hold?: ((database: string, state: string) => string | undefined) | undefined;
  /** Changes a table when its restore ends. */
  onRestored?: ((table: Table) => void) | undefined;
  /** `file.encoding` of the leader. It then writes `?` for every other character. */
  encoding?: 'ASCII';
}

/** The things that a job reads and changes. */
export interface JobSurroundings {
  readonly catalog: Catalog;
  readonly bucket: Bucket;
  readonly faults: JobFaults;
  /** Every snapshot that was ever taken, by name. */
  readonly snapshots: Map<string, Snapshot>;
}

/** The leader moves a job by one state in this time. */
const STATE_MS = 3000;
/** These take no time unless a test holds them, which saves each sequence many polls. */
const BRIEF_STATES = ['SNAPSHOTING', 'UPLOAD_INFO'];

/** A BACKUP or a RESTORE. It goes on by itself, whatever happens to the run that began it. */
export abstract class Job {
  protected readonly world: JobSurroundings;
  protected readonly database: Database;
  protected readonly created: number;
  protected id = -1;
  protected state = 'PENDING';
  /** The error of a task that a BE repeats for ever. */
  protected taskError: string | null = null;
  #status = '[OK]';
  #due: number;
  #ended: number | null = null;

  constructor(
    { catalog, bucket, snapshots, faults }: JobSurroundings,
    database: Database,
    now: number,
  ) {
    this.world = { catalog, bucket, snapshots, faults };
    this.database = database;
    this.created = now;
    this.#due = now + STATE_MS;
  }

  get isRunning(): boolean {
    return this.#ended === null;
  }

  /** StarRocks forgets a job seven days after its end. */
  isForgotten(now: number): boolean {
    return this.#ended !== null && now - this.#ended > 7 * 86_400_000;
  }

  /** Does the work that is due by `now`. */
  advance(now: number): void {
    while (this.isRunning && this.#due <= now) {
      if (this.id === -1) this.id = this.world.catalog.nextId();
      this.taskError = this.world.faults.hold?.(this.database.name, this.state) ?? null;
      const failure = this.taskError === null ? this.work() : null;
      if (failure !== null) this.cancel(failure, this.#due);
      else if (this.state === 'FINISHED') this.#ended = this.#due;
      else if (this.taskError !== null) this.#due = now + STATE_MS;
      else if (!BRIEF_STATES.includes(this.state)) this.#due += STATE_MS;
    }
  }

  cancel(why: string, now: number): void {
    this.#status = `[COMMON_ERROR, msg: ${why}]`;
    this.state = 'CANCELLED';
    this.#ended = now;
  }

  /** Returns its row of SHOW BACKUP or SHOW RESTORE. */
  row(): Record<string, string> {
    return {
      JobId: String(this.id),
      DbName: this.database.name,
      State: this.state,
      CreateTime: timeText(this.created),
      FinishedTime: timeText(this.state === 'FINISHED' ? this.#ended : null),
      UnfinishedTasks: this.taskError === null ? '' : '11371=10001',
      Progress: '',
      TaskErrMsg: !this.taskError ? '' : `[11371: ${this.taskError}]`,
      Status: this.#status,
    };
  }

  /** Goes to the next state. @returns the reason if StarRocks gives the job up */
  protected abstract work(): string | null;

  protected get isDatabaseDropped(): boolean {
    return this.world.catalog.databases.get(this.database.name) !== this.database;
  }
}

interface BackupOrder {
  readonly name: string;
  readonly repository: string;
  readonly tables: readonly string[];
}

export class BackupJob extends Job {
  readonly #order: BackupOrder;

  constructor(world: JobSurroundings, database: Database, now: number, order: BackupOrder) {
    super(world, database, now);
    this.#order = order;
  }

  override row(): Record<string, string> {
    return { ...super.row(), SnapshotName: this.#order.name };
  }

  protected work(): string | null {
    const { snapshots, bucket } = this.world;
    const files = snapshots.get(this.#order.name)?.files;
    if (files === undefined) return this.#takeSnapshot();
    if (this.state === 'UPLOADING') this.state = 'UPLOAD_INFO';
    else {
      // The files of the tablets are there during the whole upload, and the leader's two come last.
      const isLast = this.state === 'UPLOAD_INFO';
      for (const { key, body, etag, partition } of files)
        if ((partition === null) === isLast) bucket.put(key, body, etag);
      this.state = isLast ? 'FINISHED' : 'UPLOADING';
    }
    return null;
  }

  #takeSnapshot(): string | null {
    const { name, tables: names } = this.#order;
    const { snapshots, faults } = this.world;
    if (this.isDatabaseDropped) return `database ${this.database.id} does not exist`;
    const tables = this.database.tables.filter(table => names.includes(table.name));
    const gone = names.find(one => tables.every(table => table.name !== one));
    if (gone !== undefined) return `table ${gone} does not exist`;
    const snapshot = takeSnapshot(
      { ...this.#order, created: this.created },
      this.database,
      tables,
      faults.encoding,
    );
    snapshots.set(name, snapshot);
    this.state = 'SNAPSHOTING';
    return null;
  }
}

/** A table of a snapshot, with only the partitions that a RESTORE asks for, and the name that it is to get. */
export interface WantedTable {
  readonly table: Readonly<Table>;
  readonly as: string;
}

interface RestoreOrder {
  readonly snapshot: Snapshot;
  readonly tables: readonly WantedTable[];
}

export class RestoreJob extends Job {
  readonly #order: RestoreOrder;
  #made: readonly Table[] = [];
  /** The files that the bucket did not have when the BEs downloaded. */
  #missing: readonly SnapshotFile[] = [];

  constructor(world: JobSurroundings, database: Database, now: number, order: RestoreOrder) {
    super(world, database, now);
    this.#order = order;
  }

  override row(): Record<string, string> {
    const { snapshot, tables } = this.#order;
    const names = tables.map(({ table }) => table.name).join(', ');
    return {
      ...super.row(),
      Label: snapshot.name,
      Timestamp: snapshot.timestamp,
      RestoreObjs: names,
    };
  }

  override cancel(why: string, now: number): void {
    super.cancel(why, now);
    this.database.tables = this.database.tables.filter(table => !this.#made.includes(table));
  }

  protected work(): string | null {
    if (this.isDatabaseDropped) return `database ${this.database.id} has been dropped`;
    const dropped = this.#made.find(table => !this.database.tables.includes(table));
    if (dropped !== undefined) return `table ${dropped.id} has been dropped`;
    if (this.state === 'PENDING') this.#createTables();
    else if (this.state === 'DOWNLOADING') this.#download();
    else this.#commit();
    return null;
  }

  /** The tables get new ids, and keep their versions. StarRocks writes over a table that has the name. */
  #createTables(): void {
    const { catalog } = this.world;
    const { snapshot, tables } = this.#order;
    this.#made = tables.map(({ table, as }) =>
      rename(
        {
          ...table,
          id: catalog.nextId(),
          partitions: table.partitions.map(partition => ({ ...partition, id: catalog.nextId() })),
          isRestoring: true,
          source: { snapshot: snapshot.name, table },
        },
        as,
      ),
    );
    const others = this.database.tables.filter(({ name }) => tables.every(({ as }) => as !== name));
    this.database.tables = [...others, ...this.#made];
    this.state = 'DOWNLOADING';
  }

  #download(): void {
    const { bucket } = this.world;
    const { snapshot, tables } = this.#order;
    const ids = tables.flatMap(({ table }) => table.partitions.map(({ id }) => id));
    const files = snapshot.files.filter(
      ({ partition }) => partition !== null && ids.includes(partition),
    );
    const changed = files.find(({ key, etag }) => (bucket.get(key)?.etag ?? etag) !== etag);
    this.#missing = files.filter(({ key }) => bucket.get(key) === undefined);
    const empty = ids.find(id =>
      files.every(file => file.partition !== id || this.#missing.includes(file)),
    );
    if (changed !== undefined) this.taskError = `invalid md5 of downloaded file: ${changed.key}`;
    else if (empty !== undefined) this.taskError = `get nothing from remote path: __part_${empty}`;
    else this.state = 'COMMITTING';
  }

  #commit(): void {
    const needed = this.#missing.find(({ kind }) => kind !== 'dcgs');
    if (needed !== undefined) {
      const what =
        needed.kind === 'data'
          ? '0200_0.dat: No such file or directory'
          : 'fail to find header or meta file';
      this.taskError = `${what},Fail to move dir=/opt/starrocks/be/storage/snapshot`;
      return;
    }
    for (const table of this.#made) {
      // Without a .dcgs_snapshot, the job ends as if nothing had happened.
      const isLost = (at: number) =>
        this.#missing.some(one => one.partition === table.source?.table.partitions[at]?.id);
      table.partitions = table.partitions.flatMap((one, at) =>
        isLost(at) ? withoutColumn([one], GENERATED_COLUMN) : one,
      );
      table.isRestoring = false;
      this.world.faults.onRestored?.(table);
    }
    this.state = 'FINISHED';
  }
}
