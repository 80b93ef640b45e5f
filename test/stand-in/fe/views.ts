import { asks, type CatalogRule, changes, NAME, plain, TABLE, table } from './catalog-rule.ts';
import type { ClusterState } from './cluster-state.ts';
import { onSystem, onTable } from './privileges.ts';
import { databasesOf, definedTables } from './replicas.ts';
import type { Table } from './rows.ts';
import { analyzing, SqlError } from './sql-error.ts';

/** It has no rows: the stand-in runs no query. */
export interface View {
  readonly database: string;
  readonly table: string;
  readonly type: 'VIEW' | 'MATERIALIZED_VIEW';
  /** Its statement, behind the name. */
  readonly text: string;
}

/** Returns what the snapshot of a whole database holds beside its tables. */
export const viewsOf = ({ views = [] }: ClusterState, database: string): View[] =>
  views.filter(view => view.database === database && view.type === 'VIEW');

/** Brings the views of a snapshot into a database. */
export const withViews = (
  state: ClusterState,
  database: string,
  views: readonly View[],
): ClusterState => ({
  ...state,
  views: [...(state.views ?? []), ...views.map(view => ({ ...view, database }))],
});

export const isThere = (state: ClusterState, database: string, name: string): boolean =>
  [...definedTables(state), ...(state.views ?? [])].some(
    one => one.database === database && one.table === name,
  );

const materializedClauses = (replicas: number): string =>
  `\nDISTRIBUTED BY RANDOM\nREFRESH ASYNC\nPROPERTIES (\n"replication_num" = "${replicas}"\n)\n`;

/**
 * StarRocks writes the columns and the clauses by itself, and keeps the query (AstToStringBuilder.java). It escapes no
 * backquote in the name of a column, which `AS '…'` can give one.
 */
function shownText(text: string, clauses: string): string {
  if (text.startsWith('(`')) return text;
  const columns = ['id', ...(/ AS '([^']*)'/.exec(text)?.slice(1) ?? [])].map(
    name => `\`${name}\``,
  );
  return `(${columns.join(', ')})${clauses}${text.replace(/^.*?\b(?=AS )/s, '')}`;
}

/** The row of SHOW CREATE TABLE, whose columns depend on what it is. */
function createRow(state: ClusterState, database: string, name: string): Table {
  const isIt = (one: Pick<View, 'database' | 'table'>): boolean =>
    one.database === database && one.table === name;
  const view = state.views?.find(isIt);
  if (view?.type === 'VIEW') {
    const columns = ['View', 'Create View', 'character_set_client', 'collation_connection'];
    return {
      columns,
      rows: [
        [
          name,
          `CREATE VIEW \`${name}\` ${shownText(view.text, ' SECURITY NONE ')};`,
          'utf8',
          'utf8_general_ci',
        ],
      ],
    };
  }
  const found = definedTables(state).find(isIt);
  if (found === undefined) throw analyzing(`Table ${name} is not found`);
  if (found.type === 'MATERIALIZED_VIEW') {
    const text = `CREATE MATERIALIZED VIEW \`${name}\` ${shownText(view?.text ?? 'AS SELECT * FROM orders', materializedClauses(found.replicas))};`;
    return { columns: ['Materialized View', 'Create Materialized View'], rows: [[name, text]] };
  }
  const properties = {
    ...state.databases?.[database]?.[name]?.properties,
    replication_num: found.replicas,
  };
  const lines = Object.entries(properties).map(([key, value]) => `"${key}" = "${value}"`);
  const counted =
    state.databases?.[database]?.[name]?.next_auto_id === undefined
      ? ''
      : '(20) NOT NULL AUTO_INCREMENT';
  const text = `CREATE TABLE \`${name}\` (\n  \`id\` bigint${counted}\n) ENGINE=OLAP \nPROPERTIES (\n${lines.toSorted().join(',\n')}\n);`;
  return { columns: ['Table', 'Create Table'], rows: [[name, text]] };
}

const none = (columns: string) => () => asks(onSystem(), () => table(columns, []));

export const VIEW_RULES: readonly CatalogRule[] = [
  [
    `SHOW CREATE TABLE ${TABLE}`,
    ([database, name]) =>
      asks(onTable({ database: plain(database), table: plain(name) }, 'ANY'), state =>
        createRow(state, plain(database), plain(name)),
      ),
  ],
  [
    `CREATE (MATERIALIZED )?VIEW (?:(${NAME})\\.)?(${NAME}) (.*? FROM (?:(${NAME})\\.)?(${NAME})[^;]*)`,
    ([materialized, inside, word, text = '', ofSource, source]) =>
      changes(onSystem('CREATE VIEW'), (state, by) => {
        const [database, name] = [plain(inside ?? by.database), plain(word)];
        if (!databasesOf(state).includes(database))
          throw analyzing(`Unknown database '${database}'`);
        if (isThere(state, database, name))
          throw new SqlError(`Table '${name}' already exists`, 1050, '42S01');
        const from = plain(ofSource ?? by.database);
        if (!isThere(state, from, plain(source)))
          throw analyzing(`Unknown table '${from}.${plain(source)}'`);
        const type = materialized === undefined ? 'VIEW' : 'MATERIALIZED_VIEW';
        return withViews(state, database, [{ database, table: name, type, text }]);
      }),
  ],
  [
    'SELECT MATERIALIZED_VIEW_ID, TABLE_SCHEMA, TABLE_NAME, IS_ACTIVE, INACTIVE_REASON FROM information_schema\\.materialized_views WHERE .*',
    () =>
      asks(onSystem(), ({ views = [] }) =>
        table(
          'MATERIALIZED_VIEW_ID TABLE_SCHEMA TABLE_NAME IS_ACTIVE INACTIVE_REASON',
          views.flatMap((view, at) =>
            view.type === 'VIEW' ? [] : [[String(at), view.database, view.table, 'true', '']],
          ),
        ),
      ),
  ],
  [
    'SELECT TABLE_SCHEMA, TABLE_NAME, IS_ACTIVE, INACTIVE_REASON, LAST_REFRESH_STATE, LAST_REFRESH_ERROR_MESSAGE FROM information_schema\\.materialized_views WHERE .*',
    () =>
      asks(onSystem(), ({ views = [] }) =>
        table(
          'TABLE_SCHEMA TABLE_NAME IS_ACTIVE INACTIVE_REASON LAST_REFRESH_STATE LAST_REFRESH_ERROR_MESSAGE',
          views.flatMap(view =>
            view.type === 'VIEW' ? [] : [[view.database, view.table, 'true', '', '', '']],
          ),
        ),
      ),
  ],
  [
    'SHOW CATALOGS',
    () =>
      asks(onSystem(), () =>
        table('Catalog Type Comment', [
          [
            'default_catalog',
            'Internal',
            "An internal catalog contains this cluster's self-managed tables.",
          ],
        ]),
      ),
  ],
  // The stand-in has none of these.
  [
    `SHOW (?:GLOBAL FUNCTIONS|FUNCTIONS FROM ${NAME})`,
    () => asks(onSystem(), () => ({ columns: ['Function Name'], rows: [] })),
  ],
  [
    'SELECT PIPE_ID, DATABASE_NAME, PIPE_NAME, STATE FROM information_schema\\.pipes',
    none('PIPE_ID DATABASE_NAME PIPE_NAME STATE'),
  ],
  [
    'SELECT TASK_NAME, SCHEDULE, `DATABASE` FROM information_schema\\.tasks',
    none('TASK_NAME SCHEDULE DATABASE'),
  ],
  [
    'SELECT DATABASE_NAME, PIPE_NAME FROM information_schema\\.pipes',
    none('DATABASE_NAME PIPE_NAME'),
  ],
  ['SHOW RESOURCES', none('Name ResourceType Key Value')],
  ['SHOW DICTIONARY', none('DictionaryId DictionaryName')],
  ['SHOW (?:SECURITY INTEGRATIONS|GROUP PROVIDERS)', none('Name Type Comment')],
  ['SHOW PLUGINS', none('Name Type Sources')],
  ['SHOW BROKER', none('Name IP Port Alive')],
  ['SHOW ANALYZE JOB', none('Id Catalog Database Table')],
  ['SHOW BASELINE', none('Id bindSQLHash source')],
  ['SHOW DATACACHE RULES', none('Catalog Database Table')],
  ['SHOW SQL DIGEST BLACKLIST', none('Digests')],
  [`SHOW FILE FROM ${NAME}`, none('Id DbName FileName')],
];
