import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { makeProblem, type Problem } from '../../../base/error.ts';
import { groupBy } from '../../../base/group-by.ts';
import type { ItemResult } from '../../../report/item-result.ts';
import type { TableComparison } from './compare-table.ts';

/** The exit code that each kind of result demands of a run. */
const EXIT_CODES: Readonly<Record<ItemResult['kind'], 0 | 1 | 2>> = {
  saved: 0,
  verified: 0,
  uncounted: 0,
  present: 0,
  'not-compared': 2,
  differs: 2,
  'left-out': 2,
  damaged: 2,
  lost: 1,
  failed: 1,
};

export const isGoodResult = ({ kind }: ItemResult): boolean => EXIT_CODES[kind] === 0;

export const isOpenResult = ({ kind }: ItemResult): boolean => EXIT_CODES[kind] === 2;

/** Returns the result of a definition that needs a person. */
export function openResult(kind: 'not-compared' | 'differs' | 'left-out', name: string, message: string): ItemResult {
  return { item: 'definition', kind, name, message };
}

/** Returns the sentences of the results, each once, and first those that need a person. */
export const messagesOfResults = (results: readonly ItemResult[]): string[] => [
  ...new Set(
    [...results.filter(isOpenResult), ...results.filter(isGoodResult)].flatMap(one =>
      'message' in one ? (one.message ?? []) : [],
    ),
  ),
];

/** Returns the problems of the results, each once: all tables of a database may share one. */
export const problemsOfResults = (results: readonly ItemResult[]): Problem[] => [
  ...new Map(results.flatMap(one => ('problem' in one ? [[one.problem.message, one.problem] as const] : []))).values(),
];

/**
 * Whether a restore has proven its backup: the backup is not damaged, every table that it has is equal, and some have
 * rows.
 */
export function provesBackup(results: readonly ItemResult[]): boolean {
  const data = results.filter(({ item, kind }) => item !== 'definition' && kind !== 'left-out');
  return data.every(isGoodResult) && data.some(one => 'rows' in one && (one.rows ?? 0) + (one.uncounted_rows ?? 0) > 0);
}

/**
 * Turns the comparisons of a database's tables into results. Tables with the same reason share one sentence.
 * @param compared by the table's name in messages, such as `sales.orders`
 * @param hints what to do about a table that is lost, or that was not compared
 */
export function resultsOfTables(
  compared: ReadonlyMap<string, TableComparison>,
  hints: { readonly lostRowsHint: (name: string) => string; readonly notComparedHint: string },
): ItemResult[] {
  const reasonOf = ({ kind, why }: TableComparison): string => (kind === 'uncounted' ? kind : why);
  const alike = groupBy(compared, ([, one]) => reasonOf(one));
  return [...compared].map(([name, one]): ItemResult => {
    const { kind, why, rowsInEqualPartitions } = one;
    if (kind === 'verified') return { item: 'table', name, kind, rows: rowsInEqualPartitions };
    const all = abbreviateList(alike.get(reasonOf(one))?.map(([table]) => table) ?? [], 5);
    if (kind === 'uncounted') {
      const message = `The backup has no number of rows for the partitions of ${all} that changed while it ran. Only their versions were compared.`;
      return {
        item: 'table',
        name,
        kind,
        rows: rowsInEqualPartitions,
        uncounted_rows: one.uncounted?.rows ?? 0,
        message,
      };
    }
    if (kind === 'not-compared') {
      const message = `${all} may differ from the backup: ${why}. ${hints.notComparedHint}`.trimEnd();
      return { item: 'table', name, kind, message };
    }
    const hint = kind === 'lost' ? hints.lostRowsHint(name) : DROPPED_SINCE_HINT;
    const problem = makeProblem({
      code: 'E_ROWS_LOST',
      step: 'restore',
      message: `${name} is not whole: ${why}.`,
      hint,
    });
    return { item: 'table', name, kind, problem };
  });
}

const DROPPED_SINCE_HINT =
  'Its expiry or a person may have dropped that since it came back. Restore the table again: the copy goes beside it.';

/** Returns the outcome of a database's step, such as `5 partitions have all rows; 1 table was not compared`. */
export function comparisonSummary(compared: readonly TableComparison[]): string {
  const count = (wanted: TableComparison['kind']): number => compared.filter(({ kind }) => kind === wanted).length;
  const broken = count('lost') + count('failed');
  const equal = compared.reduce((sum, one) => sum + one.equalPartitionCount, 0);
  const uncounted = compared.reduce((sum, one) => sum + (one.uncounted?.partitions ?? 0), 0);
  return [
    ...(equal === 0 && uncounted > 0 ? [] : [`${plural(equal, 'partition has', 'partitions have')} all rows`]),
    ...(uncounted === 0 ? [] : [`${plural(uncounted, 'partition has', 'partitions have')} the version of the backup`]),
    ...(broken === 0 ? [] : [`${plural(broken, 'table is', 'tables are')} not whole`]),
    ...(count('not-compared') === 0 ? [] : [`${plural(count('not-compared'), 'table', 'tables')} not compared`]),
  ].join('; ');
}

/**
 * Returns the headline of a restore that has run.
 * @param what the part of the backup, such as `sales.orders from the backup 20261224T010000Z`
 */
export function restoreHeadline(what: string, results: readonly ItemResult[]): string {
  if (problemsOfResults(results).length > 0) return `could not restore ${what}`;
  const unsure = results.filter(({ item, kind }) => item === 'table' && kind === 'not-compared').length;
  if (unsure > 0) return `restored ${what}, but ${plural(unsure, 'table')} may differ from it`;
  return `restored ${what}${results.every(isGoodResult) ? '' : ', with differences'}`;
}
