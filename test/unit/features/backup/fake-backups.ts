import { isTestRestoreDatabase } from '#deploy/remote/starrocks/databases.ts';
import type { SqlRow } from '#deploy/remote/starrocks/rows.ts';
import { parseBackupStatement } from '../../../stand-in/fe/backup-statement.ts';
import { infoFiles, type SnapshotTable, tabletFiles } from '../../../stand-in/fe/snapshot-files.ts';
import { renamed } from '../../../stand-in/fe/written-tables.ts';
import { askS3 } from '../../../stand-in/wire/s3.ts';
import type { Answer } from '../../remote/starrocks/fake-fe.ts';

type Job = Record<
  'SnapshotName' | 'BackupObjs' | 'State' | 'TaskErrMsg' | 'Status' | 'UnfinishedTasks' | 'Progress',
  string
>;

const STEPS = ['PENDING', 'SNAPSHOTING', 'UPLOAD_SNAPSHOT', 'UPLOADING', 'SAVE_META', 'UPLOAD_INFO', 'FINISHED'];
const TIMESTAMP = '2026-12-24-01-00-00-123';
/** The only task of a job. */
const TASK = 13_047;

interface Repository {
  readonly repository: string;
  readonly location: string;
  readonly params: Readonly<Record<string, string>>;
}

/** Writes an object below the folder of a repository. */
async function put({ repository, location, params }: Repository, name: string, text: string): Promise<void> {
  const [bucket = '', ...folder] = location.replace(/^s3:\/\/|\/$/g, '').split('/');
  const { hostname: host, port } = new URL(params['aws.s3.endpoint'] ?? '');
  const { 'aws.s3.access_key': access_key = '', 'aws.s3.secret_key': secret_key = '' } = params;
  const key = [...folder, `__starrocks_repository_${repository}`, name].join('/');
  const object = { bucket, key, region: 'us-east-1', access_key, secret_key };
  await askS3({ host, port: Number(port), from: host }, 'PUT', object, 30_000, text);
}

/** Databases and backups of a StarRocks that takes one step of each job when it is asked about it. */
export class FakeBackups {
  /** Tables by database, with their rows. */
  databases: Record<string, Record<string, number>> = { sales: { orders: 3, items: 0 }, hr: { people: 7 } };
  readonly jobs = new Map<string, Job>();
  repository: string | null = null;
  #place: Repository | null = null;
  /** `file.encoding` of the leader. */
  encoding: 'ASCII' | 'UTF-8' = 'UTF-8';
  /** Tables by the name of their snapshot. */
  readonly #taken = new Map<string, readonly SnapshotTable[]>();
  /** By snapshot and state, whether the files of that state are in the bucket. */
  readonly #written = new Map<string, boolean>();
  #asked = 0;
  #partitions = 0;
  /** Further rows of partitions_meta, by database. */
  readonly partitions: Record<string, SqlRow[]> = {};
  readonly restores = new Map<string, SqlRow[]>();
  /** What a restore brings back. */
  kept: Record<string, Record<string, number>> = {};
  /** Snapshots of a cluster on object storage. */
  snapshots: SqlRow[] = [];
  losesRows = false;
  /** Values come back as other ones. */
  spoils = false;
  /** Ids of partitions, by table, once somebody has asked for them: an INSERT OVERWRITE changes them. */
  ids: Record<string, string> = {};
  /** Of all tables: their columns, the version of these, and the time of the last write. */
  columns = ['id'];
  schemaVersion = 0;
  written = '2026-12-24 00:00:00';
  readonly lost = new Set<string>();
  /** What StarRocks says instead of doing it. */
  refuse: (sql: string) => string | undefined = () => undefined;
  /** Keeps a job in a state; an error is what its task says, and stays in its row. */
  stuck: (database: string, state: string) => { readonly error: string } | undefined = () => undefined;

  readonly answer = (sql: string): Answer => {
    const refusal = this.refuse(sql);
    if (refusal !== undefined) return { error: refusal };
    return this.#show(sql) ?? this.#work(sql) ?? [];
  };

  #show(sql: string): Answer | undefined {
    const names = Object.keys(this.databases);
    if (sql === "SHOW PROC '/dbs'") return names.map((DbName, at) => ({ DbId: `${at + 1}`, DbName }));
    const id = /^SHOW PROC '\/dbs\/(\d+)'$/.exec(sql)?.[1];
    if (id !== undefined) {
      const name = names[Number(id) - 1] ?? '';
      const tables = Object.keys(this.databases[name] ?? {});
      const rows = tables.map(
        (TableName): SqlRow => ({ TableId: this.idOf(name, TableName), TableName, Type: 'OLAP' }),
      );
      return isTestRestoreDatabase(name) ? rows : [...rows, { TableId: '99', TableName: 'by_day', Type: 'VIEW' }];
    }
    if (sql.endsWith("/index_schema'")) return [{ SchemaVersion: `${this.schemaVersion}` }];
    if (sql === 'SHOW BACKUP') return [...this.jobs.values()];
    if (sql === 'SHOW RESTORE') return [...this.restores.values()].flat();
    if (sql === 'SHOW REPOSITORIES')
      return this.repository === null ? [] : [{ RepoName: 'backup_analytics', Location: this.repository }];
    if (sql.startsWith('SHOW CREATE TABLE'))
      return [{ View: 'by_day', 'Create View': 'CREATE VIEW `by_day` AS SELECT 1' }];
    return this.#counts(sql);
  }

  #counts(sql: string): Answer | undefined {
    const of = /partitions_meta WHERE DB_NAME = '(\w+)'/.exec(sql)?.[1];
    if (of !== undefined)
      return [...this.#tables(of).map(one => partitionRow(one, this.written)), ...(this.partitions[of] ?? [])];
    if (sql.includes('information_schema.cluster_snapshots')) return this.snapshots;
    if (sql.startsWith('DESC ')) return this.columns.map(Field => ({ Field, Type: 'bigint' }));
    const hashed = /^SELECT COUNT\(\*\) AS found, SUM\(.* FROM `(\w+)`\.`(\w+)`/.exec(sql);
    if (hashed !== null) {
      const [, database = '', table = ''] = hashed;
      const isOther = this.spoils && isTestRestoreDatabase(database);
      return [{ found: `${this.databases[database]?.[table]}`, hash: isOther ? '2' : '1' }];
    }
    if (!sql.startsWith('SELECT 0 AS part')) return undefined;
    return [...sql.matchAll(/SELECT (\d+) .*? FROM `(\w+)`\.`(\w+)`/g)].map(
      ([, part = '', database = '', table = '']) => ({
        part,
        found: `${this.lost.has(`${database}.${table}`) ? 0 : this.databases[database]?.[table]}`,
      }),
    );
  }

  /** A table has the id of its one partition. */
  idOf(database: string, table: string): string {
    this.ids[`${database}.${table}`] ??= this.#nextId();
    return this.ids[`${database}.${table}`] ?? '';
  }

  #nextId(): string {
    return `${10_000 + 10 * ++this.#partitions}`;
  }

  #tables(database: string): SnapshotTable[] {
    return Object.entries(this.databases[database] ?? {}).map(([name, rows]) => {
      const partition = { name: 'p1', id: Number(this.idOf(database, name)), version: rows + 1 };
      return { name, partition, data: rows === 0 ? null : 'row\n'.repeat(rows) };
    });
  }

  #work(sql: string): Answer | undefined {
    const statement = parseBackupStatement(sql, '4.1.8');
    if (statement?.kind === 'createRepository') [this.repository, this.#place] = [statement.location, statement];
    if (statement?.kind === 'dropRepository') this.repository = null;
    if (statement?.kind === 'backup')
      this.begin(statement.database, statement.name, statement.tables === null ? {} : { tables: statement.tables });
    const restore = /^RESTORE SNAPSHOT `(\w+)`\.`(\w+)` FROM `\w+`(?: ON \((.*)\))? PROPERTIES/.exec(sql);
    if (restore !== null) this.#restore(restore.slice(1));
    this.#define(sql);
    const restored = /^SHOW RESTORE FROM `(\w+)`/.exec(sql)?.[1];
    if (restored !== undefined) return this.restores.get(restored) ?? [];
    const cancelled = this.jobs.get(/^CANCEL BACKUP FROM `(\w+)`/.exec(sql)?.[1] ?? '');
    if (cancelled !== undefined)
      Object.assign(cancelled, { State: 'CANCELLED', Status: '[COMMON_ERROR, msg: user cancelled]' });
    const asked = /^SHOW BACKUP FROM `(\w+)`/.exec(sql)?.[1];
    if (asked !== undefined && !Object.hasOwn(this.databases, asked))
      return { error: `Getting analyzing error. Detail message: Unknown database '${asked}'.` };
    if (asked !== undefined) return this.#step(asked);
    return /^(SHOW|SELECT)/.test(sql) ? undefined : 'ok';
  }

  #define(sql: string): void {
    const made = /^CREATE DATABASE `(\w+)`$/.exec(sql)?.[1];
    if (made !== undefined) this.databases[made] = {};
    const [, of = '', table] = /^DROP TABLE IF EXISTS `(\w+)`\.`(\w+)` FORCE$/.exec(sql) ?? [];
    if (table !== undefined) delete this.databases[of]?.[table];
    const [, database = '', one = '', how, other = ''] =
      /^ALTER TABLE `(\w+)`\.`(\w+)` (RENAME|SWAP WITH) `(\w+)`$/.exec(sql) ?? [];
    if (how !== undefined) {
      this.databases[database] = renamed(this.databases[database] ?? {}, one, other);
      this.ids = renamed(this.ids, `${database}.${one}`, `${database}.${other}`);
    }
    const dropped = /^DROP DATABASE IF EXISTS `(\w+)`$/.exec(sql)?.[1];
    if (dropped !== undefined) delete this.databases[dropped];
  }

  /** Tables come back with the rows that `kept` has, and with the versions of the backup. */
  #restore([database = '', name = '', list]: readonly string[]): void {
    const from = name.replace(/_\d+T\d+Z(_part)?$/, '');
    const source = this.kept[from] ?? {};
    const JobId = this.#nextId();
    const tables = list?.replaceAll('`', '').split(', ') ?? Object.keys(source);
    for (const one of tables) {
      const [table = '', to = table] = one.replace(/ PARTITION \(\w+\)/, '').split(' AS ');
      this.databases[database] = { ...this.databases[database], [to]: source[table] ?? 0 };
      delete this.ids[`${database}.${to}`];
      if (this.losesRows) this.lost.add(`${database}.${to}`);
    }
    this.restores.set(database, [
      { JobId, Label: name, State: 'FINISHED', FinishedTime: '2026-12-24 02:00:00', Status: '[OK]' },
    ]);
  }

  begin(
    database: string,
    name: string,
    { state = 'PENDING', tables }: { state?: string; tables?: readonly string[] } = {},
  ): void {
    const all = this.#tables(database);
    // Of names that differ only in their case, a whole database gives one (BackupRestoreAnalyzer.java).
    const isFirst = (name: string, at: number) =>
      all.findIndex(one => one.name.toLowerCase() === name.toLowerCase()) === at;
    const taken = all.filter((one, at) => tables?.includes(one.name) ?? isFirst(one.name, at));
    this.#taken.set(name, taken);
    const objects = taken.map(one => `[${database}.${one.name} AS ${one.name}]`);
    const job = {
      SnapshotName: name,
      BackupObjs: objects.join(', '),
      State: state,
      TaskErrMsg: '',
      Status: '[OK]',
      UnfinishedTasks: '',
      Progress: '',
    };
    this.jobs.set(database, job);
    this.kept = { ...this.kept, [database]: { ...this.databases[database] } };
  }

  #step(database: string): SqlRow[] {
    const job = this.jobs.get(database);
    if (job === undefined) return [];
    const hold = this.stuck(database, job.State);
    if (hold !== undefined && hold.error !== '') job.TaskErrMsg = `[${TASK}: ${hold.error}]`;
    const shown = { ...job, UnfinishedTasks: /^(SNAPSHOTING|UPLOADING)$/.test(job.State) ? `${TASK}=10001` : '' };
    if (hold !== undefined) return [shown];
    // A job that waits for the bucket of the test is not still.
    if (!this.#hasWritten(database, job)) return [{ ...shown, Progress: `[${TASK}: 0/${++this.#asked}]` }];
    const at = STEPS.indexOf(job.State);
    if (at >= 0) job.State = STEPS[at + 1] ?? 'FINISHED';
    return [shown];
  }

  /** Begins to write the files of the job's state. */
  #hasWritten(database: string, { SnapshotName: name, State: state }: Job): boolean {
    const place = this.#place;
    if (place === null || !/^UPLOAD(ING|_INFO)$/.test(state)) return true;
    const key = `${name} ${state}`;
    if (!this.#written.has(key)) {
      const tables = this.#taken.get(name) ?? [];
      const snapshot = { name, database, tables, timestamp: TIMESTAMP, meta: 'tables', encoding: this.encoding };
      const files = Object.entries((state === 'UPLOADING' ? tabletFiles : infoFiles)(snapshot));
      this.#written.set(key, false);
      const all = Promise.allSettled(files.map(([file, text]) => put(place, `__ss_${name}/${file}`, text)));
      void all.then(() => this.#written.set(key, true));
    }
    return this.#written.get(key) === true;
  }
}

const partitionRow = ({ name, partition, data }: SnapshotTable, written: string): SqlRow => ({
  TABLE_NAME: name,
  PARTITION_NAME: partition.name,
  PARTITION_ID: `${partition.id}`,
  VISIBLE_VERSION: `${partition.version}`,
  VISIBLE_VERSION_TIME: written,
  DATA_SIZE: `${3 * (data?.length ?? 0)}`,
  REPLICATION_NUM: '3',
  IS_TEMP: '0',
});
