import type { SqlRow } from '../session/rows.ts';

/** The column Range of a table that has one partition column, with dates or times (PartitionKey.toString). */
const RANGE_OF_TIMES =
  /^\[types: \[DATE(?:TIME)?\]; keys: \[([^\]]+)\]; \.\.types: \[\w+\]; keys: \[([^\]]+)\]; \)$/;

/** The times in a table have no zone, and a nightly job loads the rows of yesterday. */
const LATE_ROWS_MS = 24 * 3_600_000;

/** No time zone is further ahead of UTC. */
const LARGEST_OFFSET_MS = 14 * 3_600_000;

const timeText = (ms: number): string => new Date(ms).toISOString().slice(0, 19).replace('T', ' ');

/**
 * Returns the first date or time, from about now on, at which a table's range partitions end: `2027-01-06`, or
 * `2027-01-06 14:00:00`. Returns today if the table has only old partitions and future ones. Returns null for
 * other partitions, and for a table whose last partition is old or has no end.
 * @param rows of `showPartitionsStatement`
 */
export function startOfNextPartition(rows: readonly SqlRow[], nowMs: number): string | null {
  const ranges = rows.flatMap(row => {
    const [, start, end] = RANGE_OF_TIMES.exec(row['Range'] ?? '') ?? [];
    return start === undefined || end === undefined ? [] : { start, end };
  });

  const recent = ranges.filter(({ end }) => end > timeText(nowMs - LATE_ROWS_MS));
  const latestNow = timeText(nowMs + LARGEST_OFFSET_MS);
  if (recent.length > 0 && recent.every(({ start }) => start > latestNow))
    return timeText(nowMs).slice(0, 10);

  const starts = new Set(ranges.map(({ start }) => start));
  const [first] = recent
    .map(({ end }) => end)
    .filter(end => /^\d{4}-/.test(end) && !starts.has(end))
    .sort();
  return first?.replace(/ 00:00:00$/, '') ?? null;
}
