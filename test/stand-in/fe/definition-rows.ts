import type { ClusterState } from './cluster-state.ts';
import { databasesOf } from './replicas.ts';
import type { Table } from './rows.ts';
import { analyzing } from './sql-error.ts';
import { isThere } from './views.ts';
import type { AddedColumn } from './written-tables.ts';

interface Place {
  readonly database: string;
  readonly table: string;
}

const addedTo = ({ databases }: ClusterState, { database, table }: Place): readonly AddedColumn[] =>
  databases?.[database]?.[table]?.added ?? [];

/** Rows of DESC for a table or a view. Whatever columns it was created with, it has only `id` of them. */
export function columnRows(state: ClusterState, of: Place): Table {
  if (!databasesOf(state).includes(of.database))
    throw analyzing(`Unknown database '${of.database}'`);
  if (!isThere(state, of.database, of.table)) throw analyzing(`Unknown table '${of.table}'`);
  return {
    columns: ['Field', 'Type', 'Null', 'Key', 'Default', 'Extra'],
    rows: [
      ['id', 'bigint', 'YES', 'true', 'NULL', ''],
      ...addedTo(state, of).map(({ name, type }) => [name, type, 'YES', 'false', 'NULL', '']),
    ],
  };
}

/** The row of `SELECT COUNT(*) AS found, SUM(…xx_hash3_64(…)…) AS hash`: another hash, which is as good. */
export function checksumRow(state: ClusterState, of: Place): Table {
  const rows = rowsOf(state, of.database, of.table);
  const filled = 1 + addedTo(state, of).filter(column => column.has_values).length;
  const hash = rows.reduce((sum, row) => sum + filled * row ** 2, 0);
  return { columns: ['found', 'hash'], rows: [[String(rows.length), String(hash)]] };
}

/** Rows of `SELECT 0 AS part, COUNT(*) AS found FROM … PARTITION (…) UNION ALL …`. */
export const countRows = (
  state: ClusterState,
  parts: readonly { readonly part: string; readonly database: string; readonly table: string }[],
): Table => ({
  columns: ['part', 'found'],
  rows: parts.map(({ part, database, table }) => [
    part,
    String(rowsOf(state, database, table).length),
  ]),
});

const rowsOf = ({ databases }: ClusterState, database: string, table: string): readonly number[] =>
  databases?.[database]?.[table]?.rows ?? [];
