import type { ClusterState } from './cluster-state.ts';
import type { Table } from './rows.ts';

/** Rows of DESC for a table: all of them have one column. */
export const columnRows: Table = {
  columns: ['Field', 'Type', 'Null', 'Key', 'Default', 'Extra'],
  rows: [['id', 'bigint', 'YES', 'true', 'NULL', '']],
};

/** The row of `SELECT COUNT(*) AS found, SUM(…xx_hash3_64(…)…) AS hash`: another hash, which is as good. */
export function checksumRow(state: ClusterState, of: { readonly database: string; readonly table: string }): Table {
  const rows = rowsOf(state, of.database, of.table);
  const hash = rows.reduce((sum, row) => sum + row ** 2, 0);
  return { columns: ['found', 'hash'], rows: [[String(rows.length), String(hash)]] };
}

/** Rows of `SELECT 0 AS part, COUNT(*) AS found FROM … PARTITION (…) UNION ALL …`. */
export const countRows = (
  state: ClusterState,
  parts: readonly { readonly part: string; readonly database: string; readonly table: string }[],
): Table => ({
  columns: ['part', 'found'],
  rows: parts.map(({ part, database, table }) => [part, String(rowsOf(state, database, table).length)]),
});

const rowsOf = ({ databases }: ClusterState, database: string, table: string): readonly number[] =>
  databases?.[database]?.[table]?.rows ?? [];
