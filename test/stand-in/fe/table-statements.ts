import { asks, type CatalogRule, changes, NAME, plain, propertiesIn, TABLE, table } from './catalog-rule.ts';
import { onSystem, onTable } from './privileges.ts';
import { setReplicas } from './replicas.ts';
import { needsBackend } from './schema-tables.ts';
import { analyzing } from './sql-error.ts';
import { alterTables, withTable } from './written-tables.ts';

const named = (database?: string, name?: string) => ({ database: plain(database), table: plain(name) });

/** Whatever columns a table has, the stand-in keeps one number for each row: its `id`. */
export const TABLE_RULES: readonly CatalogRule[] = [
  [
    `ALTER TABLE ${TABLE}(?: MODIFY PARTITION \\( ?\\* ?\\))? SET ?(\\(.+\\))`,
    ([database, name, list]) =>
      changes(onTable(named(database, name), 'ALTER'), state => {
        const of = named(database, name);
        // A table has one partition, and gets no new one.
        const { replication_num: replicas, 'default.replication_num': _, ...properties } = propertiesIn(list);
        if (replicas !== undefined) return setReplicas(state, { ...of, replicas: Number(replicas) });
        return withTable(state, of, one => ({ ...one, properties: { ...one.properties, ...properties } }));
      }),
  ],
  [
    `INSERT INTO ${TABLE} (?:\\(\\w+\\) )?SELECT .+ FROM TABLE\\(generate_series\\((\\d+), ?(\\d+)\\)\\) ${NAME}\\(${NAME}\\)`,
    ([database, name, first, last]) =>
      changes(onTable(named(database, name), 'INSERT'), state =>
        Array.from({ length: Number(last) - Number(first) + 1 }, (_, at) => Number(first) + at).reduce(
          (sum, row) => alterTables(sum, { kind: 'insertRow', ...named(database, name), row }),
          state,
        ),
      ),
  ],
  [
    'SELECT COUNT\\(\\*\\) AS found FROM TABLE\\(generate_series\\(1, ?(\\d+)\\)\\)',
    ([last = '']) =>
      asks(onSystem(), state => {
        needsBackend(state);
        return table('found', [[last]]);
      }),
  ],
  [
    `DELETE FROM ${TABLE} WHERE id > (\\d+)`,
    ([database, name, last]) =>
      changes(onTable(named(database, name), 'DELETE'), state =>
        withTable(state, named(database, name), one => ({ ...one, rows: one.rows.filter(row => row <= Number(last)) })),
      ),
  ],
  [
    `SELECT \\*(?:, [^,]+)? FROM ${TABLE} ORDER BY id`,
    ([database, name]) =>
      asks(onTable(named(database, name), 'SELECT'), state => {
        const found = state.databases?.[plain(database)]?.[plain(name)];
        if (found === undefined) throw analyzing(`Unknown table '${plain(database)}.${plain(name)}'`);
        return table(
          'id',
          found.rows.toSorted((a, b) => a - b).map(row => [String(row)]),
        );
      }),
  ],
];
