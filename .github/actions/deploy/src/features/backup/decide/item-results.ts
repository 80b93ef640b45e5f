import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { makeProblem, type Problem } from '../../../base/error.ts';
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
export function openResult(
  kind: 'not-compared' | 'differs' | 'left-out',
  name: string,
  message: string,
): ItemResult {
  return { item: 'definition', kind, name, message };
}

/** Returns the sentences of the results, each once, and first those that need a person. */
export function messagesOfResults(results: readonly ItemResult[]): string[] {
  const orderedResults = [...results.filter(isOpenResult), ...results.filter(isGoodResult)];
  const messages = orderedResults.flatMap(result =>
    'message' in result ? (result.message ?? []) : [],
  );
  return [...new Set(messages)];
}

/** Returns the problems of the results, each once: all tables of a database may share one. */
export function problemsOfResults(results: readonly ItemResult[]): Problem[] {
  const problemsByMessage = new Map<string, Problem>();
  for (const result of results)
    if ('problem' in result) problemsByMessage.set(result.problem.message, result.problem);
  return [...problemsByMessage.values()];
}

/**
 * Whether a restore has proven its backup: the backup is not damaged, every table that it has is equal, and some have
 * rows.
 */
export function provesBackup(results: readonly ItemResult[]): boolean {
  const data = results.filter(({ item, kind }) => item !== 'definition' && kind !== 'left-out');
  const hasRows = (result: ItemResult) =>
    'rows' in result && (result.rows ?? 0) + (result.uncounted_rows ?? 0) > 0;
  return data.every(isGoodResult) && data.some(hasRows);
}

/**
 * Turns the comparisons of a database's tables into results. Tables with the same reason share one sentence.
 * @param comparisons by the table's name in messages, such as `sales.orders`
 * @param hints what to do about a table that is lost, or that was not compared
 */
export function resultsOfTables(
  comparisons: ReadonlyMap<string, TableComparison>,
  hints: { readonly lostRowsHint: (name: string) => string; readonly notComparedHint: string },
): ItemResult[] {
  const reasonOf = ({ kind, why }: TableComparison): string => (kind === 'uncounted' ? kind : why);
  const comparisonsByReason = Map.groupBy(comparisons, ([, comparison]) => reasonOf(comparison));

  return [...comparisons].map(([name, comparison]): ItemResult => {
    const { kind, why, rowsInEqualPartitions: rows } = comparison;
    if (kind === 'verified') return { item: 'table', name, kind, rows };

    const tablesWithSameReason =
      comparisonsByReason.get(reasonOf(comparison))?.map(([table]) => table) ?? [];
    const tableList = abbreviateList(tablesWithSameReason, 5);
    if (kind === 'uncounted') {
      const message = `The backup has no number of rows for the partitions of ${tableList} that changed while it ran. Only their versions were compared.`;
      return {
        item: 'table',
        name,
        kind,
        rows,
        uncounted_rows: comparison.uncounted?.rows ?? 0,
        message,
      };
    }
    if (kind === 'not-compared') {
      const message =
        `${tableList} may differ from the backup: ${why}. ${hints.notComparedHint}`.trimEnd();
      return { item: 'table', name, kind, message };
    }

    const message = `${name} is not whole: ${why}.`;
    const hint = kind === 'lost' ? hints.lostRowsHint(name) : DROPPED_SINCE_HINT;
    const problem = makeProblem({ code: 'E_ROWS_LOST', step: 'restore', message, hint });
    return { item: 'table', name, kind, problem };
  });
}

const DROPPED_SINCE_HINT =
  'Its expiry or a person may have dropped that since it came back. Restore the table again: the copy goes beside it.';

/** Returns the outcome of a database's step, such as `5 partitions have all rows; 1 table was not compared`. */
export function comparisonSummary(comparisons: readonly TableComparison[]): string {
  const countTables = (wanted: TableComparison['kind']) =>
    comparisons.filter(({ kind }) => kind === wanted).length;
  const brokenTables = countTables('lost') + countTables('failed');
  const uncomparedTables = countTables('not-compared');
  const equalPartitions = comparisons.reduce(
    (sum, { equalPartitionCount }) => sum + equalPartitionCount,
    0,
  );
  const uncountedPartitions = comparisons.reduce(
    (sum, { uncounted }) => sum + (uncounted?.partitions ?? 0),
    0,
  );

  const clauses: string[] = [];
  if (equalPartitions > 0 || uncountedPartitions === 0)
    clauses.push(`${plural(equalPartitions, 'partition has', 'partitions have')} all rows`);
  if (uncountedPartitions > 0)
    clauses.push(
      `${plural(uncountedPartitions, 'partition has', 'partitions have')} the version of the backup`,
    );
  if (brokenTables > 0) clauses.push(`${plural(brokenTables, 'table is', 'tables are')} not whole`);
  if (uncomparedTables > 0)
    clauses.push(`${plural(uncomparedTables, 'table', 'tables')} not compared`);
  return clauses.join('; ');
}

/**
 * Returns the headline of a restore that has run.
 * @param part the part of the backup, such as `sales.orders from the backup 20261224T010000Z`
 */
export function restoreHeadline(part: string, results: readonly ItemResult[]): string {
  if (problemsOfResults(results).length > 0) return `could not restore ${part}`;

  const uncomparedTables = results.filter(
    ({ item, kind }) => item === 'table' && kind === 'not-compared',
  ).length;
  if (uncomparedTables > 0)
    return `restored ${part}, but ${plural(uncomparedTables, 'table')} may differ from it`;

  return `restored ${part}${results.every(isGoodResult) ? '' : ', with differences'}`;
}
