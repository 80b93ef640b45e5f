import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { isTestRestoreDatabase, readExistingTables } from '../../../remote/starrocks/databases.ts';
import { isJobRunning } from '../../../remote/starrocks/loads/running-jobs.ts';
import { SqlFailure } from '../../../remote/starrocks/session/sql-failure.ts';
import type { BackupBucket } from '../bucket/backup-bucket.ts';
import { readSnapshotInfo, snapshotPartitionVersions } from '../bucket/snapshot-info.ts';
import {
  EMPTY_PARTITION_VERSION,
  isRowCountStillValid,
  type RowCounts,
} from '../decide/compare-table.ts';
import { type BackupManifest, copiedUserDatabases } from '../decide/manifest.ts';
import { type BackupSql, scan } from './backup-sql.ts';
import { readColumnTypes, readPartitions } from './partitions.ts';

/** A partition that a test restore can use as a sample. */
export interface SamplePartition {
  readonly database: string;
  readonly table: string;
  /** The partition's name; null for an unpartitioned table, which is restored as a whole. */
  readonly partition: string | null;
  /** The size of one replica. */
  readonly bytes: number;
  /** The original has not been written to since the backup, so its values can be compared too. */
  readonly isUnchangedSinceBackup: boolean;
}

/** A test restore restores no more bytes than this, unless every partition is larger. */
const ENOUGH_BYTES = 4 * 2 ** 30;
const MAX_TABLES = 5;
/** The share of the fullest BE's free space that a test restore may use. */
const MAX_SHARE_OF_FREE_SPACE = 0.1;

/**
 * Chooses a small sample for a test restore, so that even a large cluster can afford the test. All chosen partitions
 * are from one database, with at most one from each table.
 * @param seed a different seed chooses different partitions
 * @param freeBytes the free space of the fullest BE
 */
export function chooseSamplePartitions(
  candidates: readonly SamplePartition[],
  seed: string,
  freeBytes: number,
): SamplePartition[] {
  const maxBytes = MAX_SHARE_OF_FREE_SPACE * freeBytes;
  const hashOf = ({ database, table, partition }: SamplePartition): string =>
    createHash('sha256')
      .update(JSON.stringify([seed, database, table, partition]))
      .digest('hex');

  // Unchanged partitions come first, because their values can be compared too.
  const ranked = candidates
    .filter(({ bytes }) => bytes <= maxBytes)
    .map(sample => ({ sample, rank: `${sample.isUnchangedSinceBackup ? 0 : 1}${hashOf(sample)}` }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ sample }) => sample);

  const smallest = ranked.toSorted((a, b) => a.bytes - b.bytes)[0];
  const first = ranked.find(({ bytes }) => bytes <= ENOUGH_BYTES) ?? smallest;
  if (first === undefined) return [];

  const chosen = [first];
  let bytesLeft = Math.min(ENOUGH_BYTES, maxBytes) - first.bytes;
  for (const sample of ranked) {
    const isOfAnotherTable =
      sample.database === first.database && chosen.every(({ table }) => table !== sample.table);
    if (!isOfAnotherTable || sample.bytes > bytesLeft || chosen.length === MAX_TABLES) continue;

    chosen.push(sample);
    bytesLeft -= sample.bytes;
  }
  return chosen;
}

interface PartitionSizes {
  /** The partition's size in bytes. `table` holds the size of its whole table. */
  partitionBytes: number;
  readonly table: { bytes: number };
}

/**
 * Returns the size of each partition in a snapshot, by partition id. The sizes are taken from the bucket, because those
 * in the running cluster may be much smaller by now, or not yet reported.
 */
async function readPartitionSizes(
  bucket: BackupBucket,
  snapshot: string,
): Promise<ReadonlyMap<string, PartitionSizes>> {
  const sizesByTableId = new Map<string, PartitionSizes['table']>();
  const sizesByPartitionId = new Map<string, PartitionSizes>();

  for await (const page of bucket.snapshotObjects(snapshot)) {
    for (const { name, size } of page) {
      const [, tableId = '', partitionId = ''] = /\/__tbl_(\d+)\/__part_(\d+)\//.exec(name) ?? [];
      if (partitionId === '') continue;

      const table = sizesByTableId.get(tableId) ?? { bytes: 0 };
      const sizes = sizesByPartitionId.get(partitionId) ?? { partitionBytes: 0, table };
      table.bytes += size;
      sizes.partitionBytes += size;
      sizesByTableId.set(tableId, table);
      sizesByPartitionId.set(partitionId, sizes);
    }
  }

  return sizesByPartitionId;
}

/** Returns the partitions of a backup that have rows, and whose size in the bucket is known. */
export async function samplePartitionCandidates(
  { sql, bucket }: { readonly sql: BackupSql; readonly bucket: BackupBucket },
  backup: BackupManifest,
  rowCountsByDatabase: ReadonlyMap<string, RowCounts>,
): Promise<SamplePartition[]> {
  const candidates: SamplePartition[] = [];

  for (const [database, { snapshot }] of copiedUserDatabases(backup)) {
    const livePartitions = await readPartitions(sql, database);
    const sizes = await readPartitionSizes(bucket, snapshot);

    for (const [table, countsByPartition] of Object.entries(
      rowCountsByDatabase.get(database) ?? {},
    )) {
      for (const [partition, count] of Object.entries(countsByPartition)) {
        const [, rows, subPartitionIds = ''] = count;
        const sample =
          rows === 0
            ? null
            : sizedPartitionRef({ database, table, partition }, subPartitionIds, sizes);
        if (sample === null) continue;

        const isUnchangedSinceBackup = isRowCountStillValid(
          livePartitions.get(table)?.get(partition),
          count,
        );
        candidates.push({ ...sample, isUnchangedSinceBackup });
      }
    }
  }

  return candidates;
}

/** Returns the partitions that have no count because they were being loaded during the backup. */
export async function loadedPartitionCandidates(
  bucket: BackupBucket,
  backup: BackupManifest,
  rowCountsByDatabase: ReadonlyMap<string, RowCounts>,
): Promise<SamplePartition[]> {
  const candidates: SamplePartition[] = [];

  for (const [database, { snapshot, tables, uncounted }] of copiedUserDatabases(backup)) {
    const info = await readSnapshotInfo(bucket, snapshot);
    if (info === null || uncounted === undefined || !rowCountsByDatabase.has(database)) continue;

    const sizes = await readPartitionSizes(bucket, snapshot);
    const versions = snapshotPartitionVersions(info);
    for (const table of tables.filter(name => !Object.hasOwn(uncounted, name))) {
      for (const [partition, { version, subPartitionIds }] of versions.get(table) ?? []) {
        const isCounted = rowCountsByDatabase.get(database)?.[table]?.[partition] !== undefined;
        if (version === EMPTY_PARTITION_VERSION || isCounted) continue;

        const sample = sizedPartitionRef({ database, table, partition }, subPartitionIds, sizes);
        if (sample !== null) candidates.push({ ...sample, isUnchangedSinceBackup: false });
      }
    }
  }

  return candidates;
}

/** Returns what a test restore of this partition restores; null if the bucket has no files of it. */
function sizedPartitionRef(
  names: Omit<PartitionRef, 'bytes'>,
  subPartitionIds: string,
  sizesByPartitionId: ReadonlyMap<string, PartitionSizes>,
): PartitionRef | null {
  const sizes = subPartitionIds.split(' ').map(id => sizesByPartitionId.get(id));
  if (!sizes.every(size => size !== undefined)) return null;

  // An unpartitioned table has one partition, named after the table. The whole table is restored then.
  const partition = names.partition === names.table ? null : names.partition;
  const bytes = sizes.reduce(
    (sum, size) => (partition === null ? size.table.bytes : sum + size.partitionBytes),
    0,
  );
  return { ...names, partition, bytes };
}

export interface PartitionRef {
  readonly database: string;
  readonly table: string;
  /** null for the whole table. */
  readonly partition: string | null;
  readonly bytes: number;
}

/**
 * The column types that go into the checksum, because their values always print the same. Floats are left out: an
 * aggregated float depends on the order in which it was summed.
 */
const EXACT_TYPES =
  /^(boolean|tinyint|smallint|int|bigint|largeint|decimal|date|datetime|char|varchar)\b/i;

/**
 * Compares the values of two partitions by a checksum.
 * @returns null if they have no comparable column
 * @throws SqlFailure
 */
export async function partitionsHaveSameValues(
  sql: BackupSql,
  original: PartitionRef,
  copy: PartitionRef,
): Promise<boolean | null> {
  const typesOfOriginal = await readColumnTypes(sql, original.database, original.table);
  const typesOfCopy = await readColumnTypes(sql, copy.database, copy.table);

  // Compare only columns that both tables have: somebody may have altered the original since the backup.
  const columns = [...typesOfOriginal]
    .filter(([name, type]) => EXACT_TYPES.test(type) && typesOfCopy.get(name) === type)
    .map(([name]) => name);
  if (columns.length === 0) return null;

  const checksumOfOriginal = await checksum(sql, original, columns);
  const checksumOfCopy = await checksum(sql, copy, columns);
  return checksumOfOriginal === checksumOfCopy;
}

/**
 * Returns the row count and a checksum of a partition, which does not depend on the order of the rows. NULL values are
 * replaced with `~`, because one NULL would make the hash of its whole row NULL.
 */
async function checksum(
  sql: BackupSql,
  { database, table, partition, bytes }: PartitionRef,
  columns: readonly string[],
): Promise<string> {
  const values = columns.map(name => `IFNULL(CAST(${sqlName(name)} AS STRING), '~')`);
  const partitionClause = partition === null ? '' : ` PARTITION (${sqlName(partition)})`;

  const [row] = await scan(
    sql,
    `SELECT COUNT(*) AS found, SUM(CAST(xx_hash3_64(${values.join(', ')}) AS LARGEINT)) AS hash FROM ${sqlName(database, table)}${partitionClause}`,
    bytes,
  );
  return `${row?.['found']} ${row?.['hash']}`;
}

interface TestRestoreContext {
  readonly sql: BackupSql;
  readonly bucket: BackupBucket;
  /** The interval at which a test restore updates its record in the bucket, to show other runs that it is alive. */
  readonly heartbeatIntervalMs: number;
}

/** A record in the bucket that names the temporary database of a test restore, and the tables restored into it. */
interface TestRestoreRecord {
  readonly tables: readonly string[];
  /** A counter that rises while the run is alive. */
  readonly beat: number;
}

const FOLDER = 'proofs/';
const recordName = (database: string): string => `${FOLDER}${database}.json`;

/**
 * Runs `work` in a new temporary database, then drops `tables` and the database.
 * @returns the result, and in `whyNotDropped` the reason why the database could not be dropped, or null
 */
export async function withTestRestoreDatabase<T>(
  tables: readonly string[],
  context: TestRestoreContext,
  work: (database: string) => Promise<T>,
): Promise<{ readonly result: T; readonly whyNotDropped: string | null }> {
  const { sql, bucket, heartbeatIntervalMs } = context;
  const database = `backup_proof_${randomBytes(12).toString('hex')}`;
  const writeRecord = (beat: number) =>
    bucket.write(
      recordName(database),
      JSON.stringify({ tables, beat } satisfies TestRestoreRecord),
    );

  // Record the temporary database in the bucket before creating it. If this run is killed, a later run needs that
  // record to drop the database.
  await writeRecord(0);

  let beat = 0;
  let lastHeartbeat: Promise<unknown> = Promise.resolve();
  const timer = setInterval(() => {
    beat++;
    lastHeartbeat = writeRecord(beat).catch(() => undefined);
  }, heartbeatIntervalMs);

  const cleanUp = async () => {
    clearInterval(timer);
    await lastHeartbeat;
    return dropProofDatabase(database, tables, context);
  };

  try {
    // Create the database without IF NOT EXISTS, because this run may drop only a database that it created. The error
    // "already exists" is still ignored, because a retry can send the statement twice.
    await sql.query(`CREATE DATABASE ${sqlName(database)}`).catch(error => {
      if (!(error instanceof SqlFailure) || error.kind !== 'already-exists') throw error;
    });

    const result = await work(database);
    return { result, whyNotDropped: await cleanUp() };
  } catch (error) {
    await cleanUp();
    throw error;
  }
}

/** After this many missed heartbeats, a run counts as dead. */
const MISSED_BEATS_LIMIT = 4;

/**
 * Drops the temporary databases of test restores that killed runs left behind.
 * @returns a sentence for each one that could not be dropped
 */
export async function dropAbandonedTestRestoreDatabases(
  context: TestRestoreContext,
  reportActivity: (activity: string) => void,
): Promise<string[]> {
  const { bucket, heartbeatIntervalMs } = context;
  const recordsBefore = await readRecords(bucket);
  if (recordsBefore.size === 0) return [];

  reportActivity('checking for another test restore');
  await sleep(MISSED_BEATS_LIMIT * heartbeatIntervalMs);
  const recordsAfter = await readRecords(bucket);

  const notes: string[] = [];
  for (const [database, text] of recordsBefore) {
    const isAbandoned = recordsAfter.get(database) === text;
    if (!isAbandoned) continue;

    const { tables } = JSON.parse(text) as TestRestoreRecord;
    const whyNotDropped = await dropProofDatabase(database, tables, context);
    if (whyNotDropped !== null) notes.push(whyNotDropped);
  }
  return notes;
}

async function readRecords(bucket: BackupBucket): Promise<ReadonlyMap<string, string>> {
  const textsByDatabase = new Map<string, string>();
  for (const name of await bucket.names(FOLDER)) {
    const database = name.slice(FOLDER.length, -'.json'.length);
    const text = isTestRestoreDatabase(database) ? await bucket.find(name) : null;
    if (text !== null) textsByDatabase.set(database, text);
  }
  return textsByDatabase;
}

/**
 * Drops the temporary database of a test restore.
 * @returns the reason why the database could not be dropped; null if it is gone
 */
async function dropProofDatabase(
  database: string,
  tables: readonly string[],
  { sql, bucket }: TestRestoreContext,
): Promise<string | null> {
  const name = sqlName(database);
  const readTables = async () => (await readExistingTables(sql, database)).get(database);

  try {
    const databaseExists = (await readTables()) !== undefined;
    if (databaseExists) {
      const [job] = await sql.query(`SHOW RESTORE FROM ${name}`);
      if (job !== undefined && isJobRunning(job)) await sql.query(`CANCEL RESTORE FROM ${name}`);
      for (const table of tables)
        await sql.query(`DROP TABLE IF EXISTS ${name}.${sqlName(table)} FORCE`);

      const remainingTables = await readTables();
      const [foreignTable] = remainingTables?.keys() ?? [];
      if (foreignTable !== undefined)
        return `The database ${database} stays, because somebody has created ${foreignTable} in it.`;

      // Drop the database without FORCE, so that a table that somebody is just creating in it can be recovered.
      await sql.query(`DROP DATABASE IF EXISTS ${name}`);
    }

    await bucket.remove(recordName(database));
    return null;
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    return `The database ${database} stays until the next backup. ${error.problem.message}`;
  }
}
