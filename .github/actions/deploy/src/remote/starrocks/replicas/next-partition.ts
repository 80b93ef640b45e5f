import type { SqlRow } from '../session/rows.ts';

/** The column Range of a table that has one partition column, with dates or times (PartitionKey.toString). */
const RANGE_OF_TIMES =
  /^\[types: \[DATE(?:TIME)?\]; keys: \[([^\]]+)\]; \.\.types: \[\w+\]; keys: \[([^\]]+)\]; \)$/;

/** The times in a table have no zone, and a nightly job loads the rows of yesterday. */
const LATE_ROWS_MS = 24 * 3_600_000;

/**
 * Returns the first date or time, from about now on, at which a table's range partitions end: `2027-01-06`, or
 * `2027-01-06 14:00:00`. Returns null for other partitions, and for a table whose last partition is old or has no end.
 * @param rows of `showPartitionsStatement`
 */
export function startOfNextPartition(rows: readonly SqlRow[], nowMs: number): string | null {
  const ranges = rows.flatMap(row => {
    const [, start, end] = RANGE_OF_TIMES.exec(row['Range'] ?? '') ?? [];
    return start === undefined || end === undefined ? [] : { start, end };
  });

  const starts = new Set(ranges.map(({ start }) => start));
  const oldestOfInterest = new Date(nowMs - LATE_ROWS_MS)
    .toISOString()
    .slice(0, 19)
    .replace('T', ' ');
  const [first] = ranges
    .map(({ end }) => end)
    .filter(end => /^\d{4}-/.test(end) && end > oldestOfInterest && !starts.has(end))
    .sort();
  return first?.replace(/ 00:00:00$/, '') ?? null;
}
