/** The harness has failed, or the lab has. Such a day says nothing of the program, and fails the run. */
export const NOT_PLAYED = 'not played';

export interface DayResult {
  /** One of the simulator's ends, or NOT_PLAYED. */
  readonly end: string;
  /** '' for an end that is no failure. */
  readonly why: string;
  /** How the same day ends in the simulator. */
  readonly predicted: string;
  readonly seconds: number;
  /** Acknowledged to the client. */
  readonly rows: number;
  readonly lostRows: number;
  readonly story: readonly string[];
}

export const isFailure = ({ end }: DayResult): boolean =>
  !['healthy', 'loss', 'general way out'].includes(end);

export const lineOf = (name: string, { end, predicted, rows, seconds }: DayResult): string =>
  `${name}: ${end} (predicted: ${predicted}), ${rows} rows, ${seconds} s`;

/** @param wanted the number of days of the run. A day without a result counts as not played */
export function summaryOf(results: readonly DayResult[], wanted: number): string {
  const played = results.filter(({ end }) => end !== NOT_PLAYED);
  const daysThatEnd = (end: string) => played.filter(one => one.end === end).length;
  const sumOf = (column: 'rows' | 'lostRows') => played.reduce((sum, one) => sum + one[column], 0);
  const counts = {
    'days played': played.length,
    'days not played': wanted - played.length,
    'rows acknowledged': sumOf('rows'),
    'rows lost': sumOf('lostRows'),
    'days with harm': played.filter(({ end }) => end.startsWith('harm')).length,
    'of these with false good news': daysThatEnd('harm: false-good-news'),
    'dead ends': daysThatEnd('dead-end'),
    'days that needed the general way out': daysThatEnd('general way out'),
    'days whose faults destroyed a table, which was named': daysThatEnd('loss'),
    'ends that the simulator had predicted': played.filter(
      ({ end, predicted }) => end === predicted,
    ).length,
  };
  return Object.entries(counts)
    .map(([what, count]) => `${String(count).padStart(7)} ${what}\n`)
    .join('');
}
