import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { isTestRestoreDatabase, readExistingTables } from '../../../remote/starrocks/databases.ts';
import { isJobRunning } from '../../../remote/starrocks/running-jobs.ts';
import { SqlFailure } from '../../../remote/starrocks/sql-failure.ts';
import type { BackupBucket } from '../bucket/backup-bucket.ts';
import { readSnapshotInfo, snapshotPartitionVersions } from '../bucket/snapshot-info.ts';
import { EMPTY_PARTITION_VERSION, isRowCountStillValid, type RowCounts } from '../decide/compare-table.ts';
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
 * @param free the free bytes of the fullest BE
 */
export function chooseSamplePartitions(all: readonly SamplePartition[], seed: string, free: number): SamplePartition[] {
  const place = ({ database, table, partition }: SamplePartition): string =>
    createHash('sha256')
      .update(JSON.stringify([seed, database, table, partition]))
      .digest('hex');
  const order = all
    .filter(({ bytes }) => bytes <= MAX_SHARE_OF_FREE_SPACE * free)
    .map(one => ({ one, rank: `${one.isUnchangedSinceBackup ? 0 : 1}${place(one)}` }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ one }) => one);
  const smallest = order.toSorted((a, b) => a.bytes - b.bytes)[0];
  const first = order.find(({ bytes }) => bytes <= ENOUGH_BYTES) ?? smallest;
  const chosen = first === undefined ? [] : [first];
  let left = Math.min(ENOUGH_BYTES, MAX_SHARE_OF_FREE_SPACE * free) - (first?.bytes ?? 0);
  for (const one of order) {
    const isNew = one.database === first?.database && chosen.every(({ table }) => table !== one.table);
    if (!isNew || one.bytes > left || chosen.length === MAX_TABLES) continue;
    chosen.push(one);
    left -= one.bytes;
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
async function sizesIn(bucket: BackupBucket, snapshot: string): Promise<ReadonlyMap<string, PartitionSizes>> {
  const tables = new Map<string, PartitionSizes['table']>();
  const found = new Map<string, PartitionSizes>();
  for await (const page of bucket.snapshotObjects(snapshot)) {
    for (const { name, size } of page) {
      const [, tableId = '', id = ''] = /\/__tbl_(\d+)\/__part_(\d+)\//.exec(name) ?? [];
      if (id === '') continue;
      const table = tables.get(tableId) ?? { bytes: 0 };
      const sizes = found.get(id) ?? { partitionBytes: 0, table };
      table.bytes += size;
      sizes.partitionBytes += size;
      tables.set(tableId, table);
      found.set(id, sizes);
    }
  }
  return found;
}

/**
 * Returns the partitions of a backup that have rows, and whose size in the bucket is known.
 * @param counts by database
 */
export async function samplePartitionCandidates(
  { sql, bucket }: { readonly sql: BackupSql; readonly bucket: BackupBucket },
  backup: BackupManifest,
  counts: ReadonlyMap<string, RowCounts>,
): Promise<SamplePartition[]> {
  const found: SamplePartition[] = [];
  for (const [database, { snapshot }] of copiedUserDatabases(backup)) {
    const now = await readPartitions(sql, database);
    const sizes = await sizesIn(bucket, snapshot);
    for (const [table, partitions] of Object.entries(counts.get(database) ?? {})) {
      for (const [name, counted] of Object.entries(partitions)) {
        const [, rows, ids = ''] = counted;
        const place = rows === 0 ? null : placeOf({ database, table, partition: name }, ids, sizes);
        if (place !== null)
          found.push({ ...place, isUnchangedSinceBackup: isRowCountStillValid(now.get(table)?.get(name), counted) });
      }
    }
  }
  return found;
}

/** Returns the partitions that have no count because they were being loaded during the backup. */
export async function loadedPartitionCandidates(
  bucket: BackupBucket,
  backup: BackupManifest,
  counts: ReadonlyMap<string, RowCounts>,
): Promise<SamplePartition[]> {
  const found: SamplePartition[] = [];
  for (const [database, { snapshot, tables, uncounted }] of copiedUserDatabases(backup)) {
    const info = await readSnapshotInfo(bucket, snapshot);
    if (info === null || uncounted === undefined || !counts.has(database)) continue;
    const [sizes, versions] = [await sizesIn(bucket, snapshot), snapshotPartitionVersions(info)];
    for (const table of tables.filter(name => !Object.hasOwn(uncounted, name))) {
      for (const [partition, { version, subPartitionIds }] of versions.get(table) ?? []) {
        if (version === EMPTY_PARTITION_VERSION || counts.get(database)?.[table]?.[partition] !== undefined) continue;
        const place = placeOf({ database, table, partition }, subPartitionIds, sizes);
        if (place !== null) found.push({ ...place, isUnchangedSinceBackup: false });
      }
    }
  }
  return found;
}

/** Returns what a test restore of this partition restores; null if the bucket has no files of it. */
function placeOf(
  named: Omit<PartitionRef, 'bytes'>,
  subPartitionIds: string,
  sizes: ReadonlyMap<string, PartitionSizes>,
): PartitionRef | null {
  const parts = subPartitionIds.split(' ').map(id => sizes.get(id));
  if (!parts.every(part => part !== undefined)) return null;
  // An unpartitioned table has one partition, named after the table. The whole table is restored then.
  const partition = named.partition === named.table ? null : named.partition;
  const bytes = parts.reduce((sum, part) => (partition === null ? part.table.bytes : sum + part.partitionBytes), 0);
  return { ...named, partition, bytes };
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
const EXACT_TYPES = /^(boolean|tinyint|smallint|int|bigint|largeint|decimal|date|datetime|char|varchar)\b/i;

/**
 * Compares the values of two partitions by a checksum.
 * @returns null if they have no comparable column
 * @throws SqlFailure
 */
export async function partitionsHaveSameValues(
  sql: BackupSql,
  one: PartitionRef,
  other: PartitionRef,
): Promise<boolean | null> {
  const columns = await readColumnTypes(sql, one.database, one.table);
  const others = await readColumnTypes(sql, other.database, other.table);
  // Compare only columns that both tables have: somebody may have altered the original since the backup.
  const both = [...columns].filter(([name, type]) => EXACT_TYPES.test(type) && others.get(name) === type);
  if (both.length === 0) return null;
  const names = both.map(([name]) => name);
  return (await checksum(sql, one, names)) === (await checksum(sql, other, names));
}

/**
 * Returns the row count and a checksum of a partition, which does not depend on the order of the rows. NULL values are
 * replaced with `~`, because one NULL would make the hash of its whole row NULL.
 */
async function checksum(sql: BackupSql, place: PartitionRef, columns: readonly string[]): Promise<string> {
  const values = columns.map(name => `IFNULL(CAST(${sqlName(name)} AS STRING), '~')`);
  const partition = place.partition === null ? '' : ` PARTITION (${sqlName(place.partition)})`;
  const [row] = await scan(
    sql,
    `SELECT COUNT(*) AS found, SUM(CAST(xx_hash3_64(${values.join(', ')}) AS LARGEINT)) AS hash FROM ${sqlName(place.database, place.table)}${partition}`,
    place.bytes,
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
  means: TestRestoreContext,
  work: (database: string) => Promise<T>,
): Promise<{ readonly result: T; readonly whyNotDropped: string | null }> {
  const { sql, bucket, heartbeatIntervalMs } = means;
  const database = `backup_proof_${randomBytes(12).toString('hex')}`;
  const tell = (beat: number) =>
    bucket.write(recordName(database), JSON.stringify({ tables, beat } satisfies TestRestoreRecord));
  // Record the temporary database in the bucket before creating it. If this run is killed, a later run needs that
  // record to drop the database.
  await tell(0);
  let beat = 0;
  let told: Promise<unknown> = Promise.resolve();
  const timer = setInterval(() => {
    told = tell(++beat).catch(() => undefined);
  }, heartbeatIntervalMs);
  const remove = async () => {
    clearInterval(timer);
    await told;
    return dropProofDatabase(database, tables, means);
  };
  try {
    // Create the database without IF NOT EXISTS, because this run may drop only a database that it created. The error
    // "already exists" is still ignored, because a retry can send the statement twice.
    await sql.query(`CREATE DATABASE ${sqlName(database)}`).catch(error => {
      if (!(error instanceof SqlFailure) || error.kind !== 'already-exists') throw error;
    });
    const result = await work(database);
    return { result, whyNotDropped: await remove() };
  } catch (error) {
    await remove();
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
  means: TestRestoreContext,
  doing: (what: string) => void,
): Promise<string[]> {
  const { bucket, heartbeatIntervalMs } = means;
  const before = await readRecords(bucket);
  if (before.size === 0) return [];
  doing('checking for another test restore');
  await sleep(MISSED_BEATS_LIMIT * heartbeatIntervalMs);
  const now = await readRecords(bucket);
  const left: (string | null)[] = [];
  for (const [database, text] of before)
    if (now.get(database) === text)
      left.push(await dropProofDatabase(database, (JSON.parse(text) as TestRestoreRecord).tables, means));
  return left.filter(why => why !== null);
}

async function readRecords(bucket: BackupBucket): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for (const name of await bucket.names(FOLDER)) {
    const database = name.slice(FOLDER.length, -'.json'.length);
    const text = isTestRestoreDatabase(database) ? await bucket.find(name) : null;
    if (text !== null) found.set(database, text);
  }
  return found;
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
  const present = async () => (await readExistingTables(sql, database)).get(database);
  try {
    const there = await present();
    if (there !== undefined) {
      const [job] = await sql.query(`SHOW RESTORE FROM ${name}`);
      if (job !== undefined && isJobRunning(job)) await sql.query(`CANCEL RESTORE FROM ${name}`);
      for (const table of tables) await sql.query(`DROP TABLE IF EXISTS ${name}.${sqlName(table)} FORCE`);
      const others = [...((await present())?.keys() ?? [])];
      if (others.length > 0) return `The database ${database} stays, because somebody has created ${others[0]} in it.`;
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
