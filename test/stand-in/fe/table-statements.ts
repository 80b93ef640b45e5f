import { now } from '../process/clock.ts';
import { scaled } from '../process/pace.ts';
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
import { checkJoining } from './colocation.ts';
import { onSystem, onTable } from './privileges.ts';
import { setReplicas } from './replicas.ts';
import { needsBackend } from './schema-tables.ts';
import { analyzing } from './sql-error.ts';
import {
  afterNewIds,
  alterTables,
  newIds,
  placed,
  type WrittenTable,
  withNextVersion,
  withTable,
} from './written-tables.ts';

const named = (database?: string, name?: string) => ({
  database: plain(database),
  table: plain(name),
});

function existingIn(state: ClusterState, database?: string, name?: string): WrittenTable {
  const found = state.databases?.[plain(database)]?.[plain(name)];
  if (found === undefined) throw analyzing(`Unknown table '${plain(database)}.${plain(name)}'`);
  return found;
}

function truncated(state: ClusterState, database?: string, name?: string): ClusterState {
  const { partition } = newIds(state);
  // A new partition needs a BE for each replica.
  placed(state, existingIn(state, database, name).backends.length);
  return afterNewIds(
    withTable(state, named(database, name), one => ({ ...one, rows: [], behind: {}, partition })),
  );
}

/** A table of some size. */
const schemaChangeMs = scaled(60_000);

/** Whatever columns a table has, the stand-in keeps one number for each row: its `id`. */
export const TABLE_RULES: readonly CatalogRule[] = [
  [
    `ALTER TABLE ${TABLE}(?: MODIFY PARTITION \\( ?\\* ?\\))? SET ?(\\(.+\\))`,
    ([database, name, list]) =>
      changes(onTable(named(database, name), 'ALTER'), state => {
        const of = named(database, name);
        // A table has one partition, and gets no new one.
        const {
          replication_num: replicas,
          'default.replication_num': _,
          ...properties
        } = propertiesIn(list);
        if (replicas !== undefined)
          return setReplicas(state, { ...of, replicas: Number(replicas) });
        if (properties['colocate_with']) checkJoining(state, of, properties['colocate_with']);
        return withTable(state, of, one => ({
          ...one,
          properties: { ...one.properties, ...properties },
        }));
      }),
  ],
  [
    `INSERT INTO ${TABLE} (?:\\(\\w+\\) )?SELECT .+ FROM TABLE\\(generate_series\\((\\d+), ?(\\d+)\\)\\) ${NAME}\\(${NAME}\\)`,
    ([database, name, first, last]) =>
      changes(onTable(named(database, name), 'INSERT'), state =>
        Array.from(
          { length: Number(last) - Number(first) + 1 },
          (_, at) => Number(first) + at,
        ).reduce(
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
        withTable(state, named(database, name), one => ({
          ...withNextVersion(one),
          rows: one.rows.filter(row => row <= Number(last)),
        })),
      ),
  ],
  [
    `TRUNCATE TABLE ${TABLE}`,
    ([database, name]) =>
      changes(onTable(named(database, name), 'DELETE'), state => truncated(state, database, name)),
  ],
  // It replaces the partition in one step, so no BACKUP meets the temporary one.
  [
    `INSERT OVERWRITE ${TABLE} VALUES \\((\\d+)\\)`,
    ([database, name, row]) =>
      changes(onTable(named(database, name), 'INSERT'), state =>
        alterTables(truncated(state, database, name), {
          kind: 'insertRow',
          ...named(database, name),
          row: Number(row),
        }),
      ),
  ],
  // A change of columns leaves the version of a partition alone. DESC shows it at once; only the metrics show a job.
  [
    `ALTER TABLE ${TABLE} ADD COLUMN (${NAME}) (\\w+)( AS .+)?`,
    ([database, name, column, type = '', expression]) =>
      changes(onTable(named(database, name), 'ALTER'), state => {
        const added = {
          name: plain(column),
          type: type.toLowerCase(),
          has_values: expression !== undefined,
        };
        const altering = { ...state, altering_until: now() + schemaChangeMs };
        return withTable(altering, named(database, name), one => ({
          ...one,
          schema_version: (one.schema_version ?? 0) + 1,
          added: [...(one.added ?? []), added],
        }));
      }),
  ],
  [
    `ALTER TABLE ${TABLE} DROP COLUMN (${NAME})`,
    ([database, name, column]) =>
      changes(onTable(named(database, name), 'ALTER'), state =>
        withTable(state, named(database, name), one => ({
          ...one,
          schema_version: (one.schema_version ?? 0) + 1,
          added: (one.added ?? []).filter(added => added.name !== plain(column)),
        })),
      ),
  ],
  [
    `SELECT COUNT\\((\\w+)\\) AS filled FROM ${TABLE}`,
    ([column, database, name]) =>
      asks(onTable(named(database, name), 'SELECT'), state => {
        const { rows, added = [] } = existingIn(state, database, name);
        const hasValues = column === 'id' || added.find(one => one.name === column)?.has_values;
        if (hasValues === undefined) throw analyzing(`Column '${column}' cannot be resolved`);
        return table('filled', [[String(hasValues ? rows.length : 0)]]);
      }),
  ],
  [
    `SELECT \\*(?:, [^,]+)? FROM ${TABLE} ORDER BY id`,
    ([database, name]) =>
      asks(onTable(named(database, name), 'SELECT'), state => {
        const found = existingIn(state, database, name);
        return table(
          'id',
          found.rows.toSorted((a, b) => a - b).map(row => [String(row)]),
        );
      }),
  ],
];
