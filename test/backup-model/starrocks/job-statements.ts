import { analysisError, type Database, Refusal } from './catalog.ts';
import { BackupJob, type Job, RestoreJob, type WantedTable } from './jobs.ts';
import { type Snapshot, snapshotFolder } from './snapshot.ts';
import type { StarRocks, Statement } from './starrocks.ts';

/** The statements about repositories, backups and restores. */
export const JOB_STATEMENTS: readonly Statement[] = [
  [
    /^SHOW (BACKUP|RESTORE)(?: FROM (\w+))?$/,
    (starrocks, kind, name) => {
      const { catalog } = starrocks;
      const databases = name === '' ? [...catalog.databases.values()] : [catalog.database(name)];
      return databases
        .flatMap(database => lastJob(starrocks, database, kind) ?? [])
        .map(job => job.row());
    },
  ],
  [
    /^BACKUP SNAPSHOT (\w+)\.(\w+) TO (\w+)(?: ON \((.+?)\))? PROPERTIES \(.*\)$/,
    (starrocks, from, name, repository, only) => {
      const database = idleDatabase(starrocks, from, repository);
      if (starrocks.bucket.keys(snapshotFolder(repository, name)).length > 0)
        throw new Refusal(`Snapshot with name '${name}' already exist in repository`);
      const all = database.tables.map(table => table.name);
      // Of names that differ only in their case, a whole database gives one (BackupRestoreAnalyzer.java).
      const tables =
        only === ''
          ? [...new Map(all.map(table => [table.toLowerCase(), table])).values()]
          : only.split(', ');
      const unknown = tables.find(table => !all.includes(table));
      if (unknown !== undefined) throw analysisError(`Incorrect table name '${unknown}'.`);
      if (
        database.tables.some(
          table => table.temporaryPartition !== undefined && tables.includes(table.name),
        )
      )
        throw new Refusal('Do not support backing up table with temp partitions');
      const order = { name, repository, tables };
      database.job = starrocks.begin(
        new BackupJob(starrocks, database, starrocks.clock.now, order),
      );
    },
  ],
  [
    /^RESTORE SNAPSHOT (\w+)\.(\w+) FROM (\w+)(?: ON \((.+?)\))? PROPERTIES \('backup_timestamp' = '([\d-]+)'.*\)$/,
    (starrocks, into, name, repository, only, timestamp) => {
      const database = idleDatabase(starrocks, into, repository);
      const snapshot = readSnapshot(starrocks, name, timestamp);
      const order = { snapshot, tables: wantedTables(snapshot, only) };
      database.job = starrocks.begin(
        new RestoreJob(starrocks, database, starrocks.clock.now, order),
      );
    },
  ],
  [
    /^CANCEL (BACKUP|RESTORE) FROM (\w+)$/,
    (starrocks, kind, name) => {
      const job = lastJob(starrocks, starrocks.catalog.database(name), kind);
      if (job === null)
        throw new Refusal(
          `No ${kind === 'BACKUP' ? 'backup job' : 'restore'} is currently running`,
        );
      if (!job.isRunning)
        throw new Refusal('Failed to cancel job: Job with label can not be cancelled.');
      job.cancel('user cancelled', starrocks.clock.now);
    },
  ],
  [/^SHOW PROC '\/tasks'$/, () => [{ TaskType: 'Total', FailedNum: '0', TotalNum: '0' }]],
  [
    /^SHOW REPOSITORIES$/,
    ({ catalog }) =>
      [...catalog.repositories].map(([name, location]) => ({ RepoName: name, Location: location })),
  ],
  [
    /^CREATE (?:READ ONLY )?REPOSITORY (\w+) WITH BROKER ON LOCATION '(.+?)' PROPERTIES \(.*\)$/,
    ({ catalog }, name, location) => {
      if (catalog.repositories.has(name))
        throw new Refusal(`repository with same name already exist: ${name}`);
      catalog.repositories.set(name, location);
    },
  ],
  [
    /^DROP REPOSITORY (\w+)$/,
    ({ catalog, isBusy }, name) => {
      if (isBusy)
        throw new Refusal('Backup or restore job is running on this repository. Can not drop it');
      if (!catalog.repositories.delete(name)) throw analysisError('Repository does not exist.');
    },
  ],
];

function lastJob({ clock }: StarRocks, { job }: Database, kind: string): Job | null {
  const isOfKind = job instanceof (kind === 'BACKUP' ? BackupJob : RestoreJob);
  return isOfKind && !job.isForgotten(clock.now) ? job : null;
}

function idleDatabase({ catalog }: StarRocks, name: string, repository: string): Database {
  const database = catalog.database(name);
  if (!catalog.repositories.has(repository))
    throw analysisError(`Repository [${repository}] does not exist.`);
  if (database.job?.isRunning === true)
    throw new Refusal('Can only run one backup or restore job of a database at same time');
  return database;
}

/** The leader reads __info and __meta before it begins a job. */
function readSnapshot({ snapshots, bucket }: StarRocks, name: string, timestamp: string): Snapshot {
  const snapshot = snapshots.get(name);
  const own = snapshot?.files.filter(({ partition }) => partition === null) ?? [];
  if (
    snapshot?.timestamp === timestamp &&
    own.every(({ key, etag }) => bucket.get(key)?.etag === etag)
  )
    return snapshot;
  throw new Refusal(
    `Failed to get info of snapshot '${name}'. Maybe specified wrong backup timestamp`,
  );
}

/** @param only such as `orders PARTITION (p1) AS orders_restored, gen`; '' for all tables */
function wantedTables({ name: snapshot, tables }: Snapshot, only: string): WantedTable[] {
  if (only === '') return tables.map(table => ({ table, as: table.name }));
  return only.split(', ').map(text => {
    const [, name, partition, as] =
      /^(\S+)(?: PARTITION \((\w+)\))?(?: AS (\w+))?$/.exec(text) ?? [];
    const table = tables.find(one => one.name === name);
    if (table === undefined)
      throw new Refusal(`Table ${name} does not exist in snapshot ${snapshot}`);
    const partitions = table.partitions.filter(
      one => partition === undefined || one.name === partition,
    );
    return { table: { ...table, partitions }, as: as ?? table.name };
  });
}
