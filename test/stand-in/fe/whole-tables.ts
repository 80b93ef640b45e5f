import { asks, type CatalogRule, changes, plain, TABLE, table } from './catalog-rule.ts';
import { type ClusterState, majorityOf } from './cluster-state.ts';
import { onTable } from './privileges.ts';
import { definedTables } from './replicas.ts';
import { needsBackend } from './schema-tables.ts';
import { analyzing, SqlError } from './sql-error.ts';
import { alterTables, countedRows } from './written-tables.ts';

interface Place {
  readonly database: string;
  readonly table: string;
}

/**
 * Throws SqlError if a table that no client has made lacks the replicas that a statement needs. Its tablets are spread
 * over all BEs that hold any, so each dead one of these costs some tablet a replica.
 */
function needsReplicas(
  state: ClusterState,
  of: Place,
  needed: (replicas: number) => number,
  error: string,
): void {
  const found = definedTables(state).find(
    one => one.database === of.database && one.table === of.table,
  );
  if (found === undefined) throw analyzing(`Unknown table '${of.database}.${of.table}'`);
  needsBackend(state);
  const dead = state.backends.filter(
    be => be.kind === 'backend' && !be.alive && be.tablets > 0,
  ).length;
  if (state.run_mode === 'shared_nothing' && found.replicas - dead < needed(found.replicas))
    throw new SqlError(error);
}

function allRows(state: ClusterState, of: Place): readonly number[] {
  const written = state.databases?.[of.database]?.[of.table];
  if (written === undefined) needsReplicas(state, of, () => 1, '20001 have no alive replicas');
  else countedRows(state, { ...of, last: 0 });
  return written?.rows ?? [];
}

/** The FE counts the replicas of each tablet when it plans a load, before it knows of any row (OlapTableSink.java). */
function planLoad(state: ClusterState, of: Place): ClusterState {
  if (state.databases?.[of.database]?.[of.table] === undefined)
    needsReplicas(
      state,
      of,
      majorityOf,
      'Tablet lost replicas. Check if any backend is down or not. tablet_id: 20001',
    );
  else alterTables(state, { kind: 'insertRow', ...of, row: 0 });
  return state;
}

/** A query and a load that each need all tablets of a table. */
export const WHOLE_TABLE_RULES: readonly CatalogRule[] = [
  [
    `SELECT \\* FROM ${TABLE} LIMIT (\\d+)`,
    ([database, name, limit]) => {
      const of = { database: plain(database), table: plain(name) };
      return asks(onTable(of, 'SELECT'), state =>
        table(
          'id',
          allRows(state, of)
            .slice(0, Number(limit))
            .map(row => [String(row)]),
        ),
      );
    },
  ],
  [
    `INSERT INTO ${TABLE} SELECT \\* FROM ${TABLE} LIMIT 0`,
    ([database, name]) => {
      const of = { database: plain(database), table: plain(name) };
      return changes(onTable(of, 'INSERT'), state => planLoad(state, of));
    },
  ],
];
