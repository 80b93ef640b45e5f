import { type Partition, SHADOW_PARTITION } from './partitions.ts';
import type { RowCounts } from './row-counts.ts';

type Counts = RowCounts[string];

export interface RowComparison {
  /** The number of partitions with as many rows as in the backup. */
  readonly equal: number;
  /** The number of rows in these partitions. */
  readonly rows: number;
  /** Partitions that were written during the backup, or that could not be counted. */
  readonly unknown: number;
  /** One clause for each partition that lacks rows. */
  readonly lost: readonly string[];
}

/**
 * Compares a restored table with the backup. A partition for which the backup has no count is `unknown`.
 * @param before the counts in the backup
 * @param now the partitions of the restored table, and the counts that could be taken
 */
export function compareRows(
  { name, before }: { readonly name: string; readonly before: Counts },
  now: {
    readonly name: string;
    readonly partitions: ReadonlyMap<string, Pick<Partition, 'version'>> | undefined;
    readonly rows: Counts;
  },
): RowComparison {
  const { partitions } = now;
  const counts = new Map(Object.entries(now.rows));
  const lost: string[] = [];
  const uncompared = new Set(partitions?.keys());
  let equal = 0;
  let sum = 0;
  for (const [partition, [version, rows]] of Object.entries(before)) {
    if (partition === SHADOW_PARTITION) continue;
    // An unpartitioned table has one partition, named after the table.
    const own = partition === name && partitions?.has(now.name) ? now.name : partition;
    const there = partitions?.get(own);
    const counted = counts.get(own);
    uncompared.delete(own);
    if (partitions !== undefined && there === undefined) lost.push(`partition ${partition} is missing`);
    else if (there?.version !== version || counted === undefined) uncompared.add(own);
    else if (counted[1] === rows) [equal, sum] = [equal + 1, sum + rows];
    else lost.push(`partition ${partition} has ${counted[1]} of ${rows} rows`);
  }
  return { equal, rows: sum, unknown: uncompared.size, lost };
}
