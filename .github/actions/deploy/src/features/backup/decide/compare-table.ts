import { createHash } from 'node:crypto';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { hasLostAllCounts } from '../../../stored/backup-manifests.ts';
import type { Backup, TableSchema } from './manifest.ts';
import type { RestorePlan } from './restore-plan.ts';
import type { RestoreJob } from './restore-record.ts';

/** Identifies one state of a partition's rows. */
export interface PartitionVersion {
  /** The partition's data version, which starts at 1 and rises with each load. A restore keeps it. */
  readonly version: number;
  /**
   * The ids of the partition's sub-partitions, separated by spaces. The version alone is not enough, because INSERT
   * OVERWRITE and TRUNCATE replace a partition with a new one that may have the same version.
   */
  readonly subPartitionIds: string;
}

/** The partitions of a database, by table name and then by partition name. */
export type PartitionVersionsByTable = ReadonlyMap<string, ReadonlyMap<string, PartitionVersion>>;

/** The version of a partition that was never loaded into. */
export const EMPTY_PARTITION_VERSION = 1;

/**
 * A partition's version, its number of rows, and the ids that distinguish it from a later partition of the same name.
 */
export type PartitionRowCount = readonly [version: number, rows: number, ids?: string];

/** The row counts of a database, by table name and then by partition name. */
export type RowCounts = Readonly<Record<string, Readonly<Record<string, PartitionRowCount>>>>;

/** Whether a partition has been neither written to nor replaced since it was counted. */
export const isRowCountStillValid = (
  partition: PartitionVersion | undefined,
  [version, , ids]: PartitionRowCount,
): boolean =>
  partition !== undefined && partition.version === version && partition.subPartitionIds === ids;

/** A table as a backup has it. */
export interface SavedTable {
  readonly name: string;
  /** The partitions of the snapshot. */
  readonly partitions: ReadonlyMap<string, PartitionVersion>;
  readonly rowCounts: RowCounts[string];
  readonly schema: TableSchema | undefined;
  /** A clause that says why equal counts would prove nothing, such as a mark of damage; null if they do. */
  readonly whyCountsProveNothing: string | null;
}

/**
 * Returns the tables of a plan as the backup has them, by the names that they are restored under.
 * @param versions the partitions of the snapshot; null if the bucket has lost them
 * @param counts by database; null if the bucket has lost them
 */
export function savedTablesOf(
  { databases, damaged }: Backup,
  plan: RestorePlan,
  versions: PartitionVersionsByTable | null,
  counts: ReadonlyMap<string, RowCounts> | null,
): Map<string, SavedTable> {
  const copied = databases[plan.sourceDatabase];
  const mapByTable = <T>(valuesByTable: Readonly<Record<string, T>> = {}) =>
    new Map(Object.entries(valuesByTable));
  const rowCounts = mapByTable(counts?.get(plan.sourceDatabase));
  const schemas = mapByTable(copied?.schemas);
  const uncounted = mapByTable(copied?.uncounted);

  const isDatabaseUncounted = hasLostAllCounts(copied, [...rowCounts.values()]);
  const doubtAbout = (table: string): string | null => {
    if (damaged?.by === 'restore') return 'the backup is damaged, although it has its files';
    if (versions === null || counts === null) return 'the bucket has lost its numbers of rows';
    if (isDatabaseUncounted || uncounted.has(table)) return 'the backup could not count its rows';
    return null;
  };

  return new Map(
    plan.tables.map(({ nameInBackup, restoredName, partition }) => {
      const partitions = [...(versions?.get(nameInBackup) ?? [])].filter(
        ([name]) => partition === undefined || name === partition,
      );
      const savedTable = {
        name: nameInBackup,
        partitions: new Map(partitions),
        rowCounts: rowCounts.get(nameInBackup) ?? {},
        schema: schemas.get(nameInBackup),
        whyCountsProveNothing: doubtAbout(nameInBackup),
      };
      return [restoredName, savedTable];
    }),
  );
}

export interface LivePartition extends PartitionVersion {
  /** The time of its version, in the form of `RestoreJob.finishedAt`. */
  readonly writtenAt: string;
  /** Its size at the last report of the BEs; 0 before the first. */
  readonly bytes: number;
}

/** A table as the cluster has it. */
export interface LiveTable {
  readonly name: string;
  readonly id: number;
  readonly partitions: ReadonlyMap<string, LivePartition>;
  readonly schema: TableSchema;
}

export const shortDigest = (value: unknown): string =>
  createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16);

/** Returns a text that changes with any write to a table and with its columns, but not with its name. */
export function tableDigest({ id, schema, partitions }: LiveTable): string {
  const writtenPartitions = [...partitions.values()].filter(
    ({ version }) => version > EMPTY_PARTITION_VERSION,
  );
  const partitionStates = writtenPartitions.map(
    ({ subPartitionIds, version }) => `${subPartitionIds}:${version}`,
  );
  return shortDigest([id, schema, partitionStates.toSorted()]);
}

/** The evidence that a table is still the one that a restore job has made. */
export type RestoreEvidence =
  /** This run has seen the job end. */
  | { readonly kind: 'watched' }
  /** An earlier run has, and has recorded the tables. */
  | { readonly kind: 'recorded'; readonly digestsByTable: Readonly<Record<string, string>> }
  /** The job has ended while no run was looking. */
  | { readonly kind: 'job'; readonly job: RestoreJob };

/** Whether nobody can have replaced a table, written to it, or altered it since the job restored it. */
export function isAsRestored(
  live: LiveTable,
  saved: SavedTable,
  evidence: RestoreEvidence,
): boolean {
  if (evidence.kind === 'recorded') return evidence.digestsByTable[live.name] === tableDigest(live);
  if (evidence.kind === 'watched') return true;

  const { id: jobId, finishedAt } = evidence.job;
  const isCreatedAfterJobBegan = live.id > jobId;
  const isUnwritten = [...live.partitions.values()].every(
    ({ version, writtenAt }) => version === EMPTY_PARTITION_VERSION || writtenAt <= finishedAt,
  );
  const hasSavedSchema = live.schema.join() === saved.schema?.join();
  return isCreatedAfterJobBegan && isUnwritten && hasSavedSchema;
}

export interface TableComparison {
  /** `failed`: a partition is gone. That is no fault of the backup, which would restore it empty at worst. */
  readonly kind: 'verified' | 'uncounted' | 'not-compared' | 'lost' | 'failed';
  /** A clause with the reason; '' if the table is verified. */
  readonly why: string;
  /** The number of partitions that have as many rows as in the backup, and the sum of these rows. */
  readonly equalPartitionCount: number;
  readonly rowsInEqualPartitions: number;
  /** For `uncounted`: the partitions that have the versions of the backup but no count there, and the rows read from them. */
  readonly uncounted?: { readonly partitions: number; readonly rows: number };
}

/** Returns the comparison of a table that could not be looked at, or that somebody has changed. */
export const notCompared = (why: string): TableComparison => ({
  kind: 'not-compared',
  why,
  equalPartitionCount: 0,
  rowsInEqualPartitions: 0,
});

/**
 * Compares a restored table with the backup: its columns, its partitions with their versions, and their rows.
 * @param counted the counts of `live`, and why some are missing if a query has failed
 */
export function compareTable(
  saved: SavedTable,
  live: LiveTable,
  counted: { readonly counts: RowCounts[string]; readonly failure: string | undefined },
): TableComparison {
  const savedCounts = new Map(Object.entries(saved.rowCounts));
  const liveCounts = new Map(Object.entries(counted.counts));

  const doubts = saved.whyCountsProveNothing === null ? [] : [saved.whyCountsProveNothing];
  if (saved.schema !== undefined && saved.schema[0] !== live.schema[0])
    doubts.push("its columns are not the backup's");

  const lostRows: string[] = [];
  const missingPartitions: string[] = [];
  const equal = { equalPartitionCount: 0, rowsInEqualPartitions: 0 };
  const uncounted = { partitions: 0, rows: 0 };
  const unmatchedPartitions = new Map(live.partitions);

  for (const [partition, { version }] of saved.partitions) {
    // An unpartitioned table has one partition, named after the table.
    const liveName =
      partition === saved.name && live.partitions.has(live.name) ? live.name : partition;
    const [savedCountVersion, savedRows] =
      version === EMPTY_PARTITION_VERSION ? [version, 0] : (savedCounts.get(partition) ?? []);
    const [liveCountVersion, liveRows] = liveCounts.get(liveName) ?? [];
    const isPresent = unmatchedPartitions.delete(liveName);

    if (!isPresent) {
      missingPartitions.push(`partition ${partition} is missing`);
    } else if (live.partitions.get(liveName)?.version !== version) {
      doubts.push(WRITTEN_SINCE);
    } else if (savedCountVersion !== version) {
      uncounted.partitions++;
      uncounted.rows += liveRows ?? 0;
    } else if (liveRows === undefined || liveCountVersion !== version) {
      doubts.push(counted.failure ?? WRITTEN_SINCE);
    } else if (liveRows === savedRows) {
      equal.equalPartitionCount++;
      equal.rowsInEqualPartitions += liveRows;
    } else {
      lostRows.push(`partition ${partition} has ${liveRows} of ${savedRows} rows`);
    }
  }

  const hasNewData = [...unmatchedPartitions.values()].some(
    ({ version }) => version > EMPTY_PARTITION_VERSION,
  );
  if (hasNewData) doubts.push(WRITTEN_SINCE);

  if (lostRows.length > 0) return { kind: 'lost', why: abbreviateList(lostRows, 3), ...equal };
  if (missingPartitions.length > 0)
    return { kind: 'failed', why: abbreviateList(missingPartitions, 3), ...equal };
  if (doubts[0] !== undefined) return { kind: 'not-compared', why: doubts[0], ...equal };
  if (uncounted.partitions === 0) return { kind: 'verified', why: '', ...equal };

  const why = `${plural(uncounted.partitions, 'partition')} changed during the backup`;
  return { kind: 'uncounted', why, uncounted, ...equal };
}

const WRITTEN_SINCE = 'somebody has written to it since it came back';
