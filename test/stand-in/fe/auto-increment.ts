import {
  asks,
  type CatalogRule,
  changes,
  NAME,
  plain,
  propertiesIn,
  TABLE,
  table,
} from './catalog-rule.ts';
import type { ClusterState } from './cluster-state.ts';
import { onSystem, onTable } from './privileges.ts';
import { SqlError } from './sql-error.ts';
import { alterTables, withTable } from './written-tables.ts';

const named = (database?: string, name?: string) => ({
  database: plain(database),
  table: plain(name),
});

const find = ({ databases }: ClusterState, database?: string, name?: string) =>
  databases?.[plain(database)]?.[plain(name)];

const withCounter = (
  state: ClusterState,
  of: ReturnType<typeof named>,
  next_auto_id: number,
): ClusterState => withTable(state, of, one => ({ ...one, next_auto_id }));

/**
 * Tables whose `id` is AUTO_INCREMENT. The counter is part of the FEs' state, and BEs hold no blocks of ids. A row that
 * gets an id again counts as one with the old row, as in a primary key.
 */
export const AUTO_INCREMENT_RULES: readonly CatalogRule[] = [
  [
    `CREATE TABLE ${TABLE} \\(id BIGINT NOT NULL AUTO_INCREMENT\\b.+?(?: PROPERTIES ?(\\(.+))?`,
    ([database, name, list]) =>
      changes(onSystem(), state => {
        const of = named(database, name);
        return withCounter(
          alterTables(state, { kind: 'createTable', ...of, properties: propertiesIn(list) }),
          of,
          1,
        );
      }),
  ],
  [
    `INSERT INTO ${TABLE} VALUES \\(DEFAULT, ?\\d+\\)`,
    ([database, name]) =>
      changes(onTable(named(database, name), 'INSERT'), state => {
        const [of, row] = [named(database, name), find(state, database, name)?.next_auto_id ?? 1];
        return withCounter(alterTables(state, { kind: 'insertRow', ...of, row }), of, row + 1);
      }),
  ],
  [
    `SELECT COALESCE\\(MAX\\(${NAME}\\), 0\\) AS highest FROM ${TABLE}`,
    ([database, name]) =>
      asks(onTable(named(database, name), 'SELECT'), state =>
        table('highest', [[String(Math.max(0, ...(find(state, database, name)?.rows ?? [])))]]),
      ),
  ],
  // LocalMetastore.alterTableAutoIncrement. A real FE waits 60 s for a dead BE.
  [
    `ALTER TABLE ${TABLE} AUTO_INCREMENT ?= ?(\\d+)`,
    ([database, name, next]) =>
      changes(onTable(named(database, name), 'ALTER'), state => {
        const current = find(state, database, name)?.next_auto_id ?? 0;
        if (Number(next) <= current)
          throw new SqlError(
            `New auto_increment value must be greater than current value: ${current}`,
          );
        if (state.backends.some(be => !be.alive))
          throw new SqlError('Failed to drop auto increment cache in CN/BE');
        return withCounter(state, named(database, name), Number(next));
      }),
  ],
];
