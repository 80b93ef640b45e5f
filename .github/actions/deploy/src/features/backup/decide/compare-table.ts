import { createHash } from 'node:crypto';
import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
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
export const isRowCountStillValid = (now: PartitionVersion | undefined, [version, , ids]: PartitionRowCount): boolean =>
  now !== undefined && now.version === version && now.subPartitionIds === ids;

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
  const byTable = <T>(all: Readonly<Record<string, T>> = {}) => new Map(Object.entries(all));
  const [rows, schemas, uncounted] = [
    byTable(counts?.get(plan.sourceDatabase)),
    byTable(copied?.schemas),
    byTable(copied?.uncounted),
  ];
  // Backups of 0.4.0 and earlier do not say why counts are missing. A failed query left them without any.
  const isUncounted = copied?.uncounted === undefined && [...rows.values()].every(one => Object.keys(one).length === 0);
  const doubtAbout = (table: string): string | null => {
    if (damaged?.by === 'restore') return 'the backup is damaged, although it has its files';
    if (versions === null || counts === null) return 'the bucket has lost its numbers of rows';
    return isUncounted || uncounted.has(table) ? 'the backup could not count its rows' : null;
  };
  return new Map(
    plan.tables.map(({ nameInBackup, restoredName, partition }) => {
      const partitions = [...(versions?.get(nameInBackup) ?? [])].filter(
        ([name]) => partition === undefined || name === partition,
      );
      const saved = { name: nameInBackup, partitions: new Map(partitions), rowCounts: rows.get(nameInBackup) ?? {} };
      return [
        restoredName,
        { ...saved, schema: schemas.get(nameInBackup), whyCountsProveNothing: doubtAbout(nameInBackup) },
      ];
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
  const written = [...partitions.values()].filter(({ version }) => version > EMPTY_PARTITION_VERSION);
  return shortDigest([
    id,
    schema,
    written.map(({ subPartitionIds, version }) => `${subPartitionIds}:${version}`).toSorted(),
  ]);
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
export function isAsRestored(live: LiveTable, saved: SavedTable, evidence: RestoreEvidence): boolean {
  if (evidence.kind === 'recorded') return evidence.digestsByTable[live.name] === tableDigest(live);
  if (evidence.kind === 'watched') return true;
  const { id, finishedAt } = evidence.job;
  const isUnwritten = [...live.partitions.values()].every(
    ({ version, writtenAt }) => version === EMPTY_PARTITION_VERSION || writtenAt <= finishedAt,
  );
  return live.id > id && isUnwritten && live.schema.join() === saved.schema?.join();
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
  const [before, now] = [new Map(Object.entries(saved.rowCounts)), new Map(Object.entries(counted.counts))];
  const [lost, gone]: [string[], string[]] = [[], []];
  const doubts = saved.whyCountsProveNothing === null ? [] : [saved.whyCountsProveNothing];
  if (saved.schema !== undefined && saved.schema[0] !== live.schema[0]) doubts.push("its columns are not the backup's");
  const added = new Map(live.partitions);
  let [equal, rows, uncounted, uncountedRows] = [0, 0, 0, 0];
  for (const [partition, { version }] of saved.partitions) {
    // An unpartitioned table has one partition, named after the table.
    const name = partition === saved.name && live.partitions.has(live.name) ? live.name : partition;
    const [countedVersion, wanted] = version === EMPTY_PARTITION_VERSION ? [version, 0] : (before.get(partition) ?? []);
    const [foundVersion, found] = now.get(name) ?? [];
    if (!added.delete(name)) gone.push(`partition ${partition} is missing`);
    else if (live.partitions.get(name)?.version !== version) doubts.push(WRITTEN_SINCE);
    else if (countedVersion !== version) [uncounted, uncountedRows] = [uncounted + 1, uncountedRows + (found ?? 0)];
    else if (found === undefined || foundVersion !== version) doubts.push(counted.failure ?? WRITTEN_SINCE);
    else if (found === wanted) [equal, rows] = [equal + 1, rows + found];
    else lost.push(`partition ${partition} has ${found} of ${wanted} rows`);
  }
  if ([...added.values()].some(({ version }) => version > EMPTY_PARTITION_VERSION)) doubts.push(WRITTEN_SINCE);
  if (lost.length > 0)
    return { kind: 'lost', why: abbreviateList(lost, 3), equalPartitionCount: equal, rowsInEqualPartitions: rows };
  if (gone.length > 0)
    return { kind: 'failed', why: abbreviateList(gone, 3), equalPartitionCount: equal, rowsInEqualPartitions: rows };
  if (doubts[0] !== undefined)
    return { kind: 'not-compared', why: doubts[0], equalPartitionCount: equal, rowsInEqualPartitions: rows };
  if (uncounted === 0) return { kind: 'verified', why: '', equalPartitionCount: equal, rowsInEqualPartitions: rows };
  return {
    kind: 'uncounted',
    why: `${plural(uncounted, 'partition')} changed during the backup`,
    uncounted: { partitions: uncounted, rows: uncountedRows },
    equalPartitionCount: equal,
    rowsInEqualPartitions: rows,
  };
}

const WRITTEN_SINCE = 'somebody has written to it since it came back';
