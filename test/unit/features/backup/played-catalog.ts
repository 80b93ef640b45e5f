import type { SqlRow } from '#deploy/remote/starrocks/rows.ts';
import { whoAmI } from '../../../stand-in/fe/accounts.ts';
import { alter } from '../../../stand-in/fe/alter.ts';
import { SqlError } from '../../../stand-in/fe/sql-error.ts';
import { parseStatement, type Statement } from '../../../stand-in/fe/statement.ts';
import { viewsOf, withViews } from '../../../stand-in/fe/views.ts';
import { newIds, restoredTable } from '../../../stand-in/fe/written-tables.ts';
import type { Answer } from '../../remote/starrocks/fake-fe.ts';
import { transcript } from '../../remote/starrocks/transcript.ts';
import { newCluster, rowsOf } from './catalog-session.ts';
import { fe, starrocks } from './cluster-with-bucket.ts';

/** Gives the cluster of a test the catalog of the stand-in: users, rights, views, and the properties of its tables. */
export class PlayedCatalog {
  #state = newCluster();
  /** As it was at the last BACKUP. */
  #saved = this.#state;
  #session = { user: 'root', database: '', leader: '' };

  constructor() {
    const behind = fe.answer;
    fe.answer = sql => {
      try {
        return starrocks.refuse(sql) === undefined ? (this.#answer(sql) ?? behind(sql)) : behind(sql);
      } catch (error) {
        if (error instanceof SqlError) return { error: error.message };
        throw error;
      }
    };
  }

  /** Runs statements as a client does. @returns the answer to the last one */
  sql(...statements: readonly string[]): readonly SqlRow[] {
    const last = statements.map(sql => this.#answer(sql) ?? starrocks.answer(sql)).at(-1);
    return Array.isArray(last) ? last : [];
  }

  /** Returns the lines of SHOW GRANTS. */
  grantsOf(whom: string): (string | undefined)[] {
    return this.sql(`SHOW GRANTS FOR ${whom}`)
      .map(row => row['Grants'])
      .toSorted();
  }

  /** Returns those that SHOW CREATE TABLE has. */
  propertiesOf(table: string): Record<string, string> {
    const text = this.sql(`SHOW CREATE TABLE ${table}`)[0]?.['Create Table'] ?? '';
    return Object.fromEntries([...text.matchAll(/"(.+)" = "(.*)"/g)].map(([, key, value]) => [key, value]));
  }

  /** All machines are new. */
  lose(): void {
    this.#state = newCluster();
    starrocks.databases = {};
    starrocks.restores.clear();
  }

  /** @returns undefined if the statement is also, or only, for the jobs and rows behind this catalog */
  #answer(sql: string): Answer | undefined {
    this.#follow();
    const statement = parseStatement(sql, '4.1.8');
    const session = this.#session;
    switch (statement.kind) {
      case 'askCatalog':
        return rowsOf(statement.answer(this.#state, session));
      case 'changeCatalog':
        this.#state = statement.change(this.#state, session);
        return 'ok';
      case 'use':
        this.#session = { ...session, database: statement.database };
        return 'ok';
      case 'executeAs':
        this.#session = { ...session, user: statement.user };
        return 'ok';
      case 'whoAmI':
        this.#session = { ...session, user: 'root' };
        return rowsOf(whoAmI(this.#state, session.user));
      case 'showBackends':
        return transcript('4.1/show-backends.tsv');
      case 'showProc':
        return this.#folder(statement.path);
      default:
        this.#note(statement);
        return undefined;
    }
  }

  /** The tables are those that the test has given the cluster. */
  #follow(): void {
    const databases = Object.entries(starrocks.databases).map(([database, tables]) => {
      const known = this.#state.databases?.[database];
      const all = Object.keys(tables).map(name => [
        name,
        known?.[name] ?? { backends: [10_001, 10_002, 10_003], rows: [] },
      ]);
      return [database, Object.fromEntries(all)];
    });
    this.#state = { ...this.#state, databases: Object.fromEntries(databases) };
  }

  #note(statement: Statement): void {
    if (statement.kind === 'createDatabase') starrocks.databases[statement.database] ??= {};
    if (statement.kind === 'backup') this.#saved = this.#state;
    if (/^(dropDatabase|dropTable|renameTable|swapTables)$/.test(statement.kind))
      this.#state = alter(this.#state, statement, [], this.#session);
    if (statement.kind !== 'restore') return;
    const { database, name, replicas } = statement;
    const source = name.replace(/_\d+T.*/, '');
    const saved = this.#saved.databases?.[source] ?? {};
    const tables = statement.tables ?? Object.keys(saved).map(table => ({ from: table, to: table }));
    const made = tables.map(({ from, to }) => [
      to,
      restoredTable(this.#state, replicas, saved[from] ?? { backends: [], rows: [], ...newIds(this.#saved) }),
    ]);
    const { databases } = this.#state;
    const all = { ...databases, [database]: { ...databases?.[database], ...Object.fromEntries(made) } };
    const views = statement.tables === null ? viewsOf(this.#saved, source) : [];
    this.#state = withViews({ ...this.#state, databases: all }, database, views);
  }

  #folder(path: string): SqlRow[] | undefined {
    const [, id, tableId] = /^\/dbs\/(\d+)(?:\/(\d+)\/partitions)?$/.exec(path) ?? [];
    const database = Object.keys(starrocks.databases)[Number(id) - 1];
    if (database === undefined) return undefined;
    const tables = Object.entries(this.#state.databases?.[database] ?? {});
    const replicas = tables.find(([name]) => starrocks.idOf(database, name) === tableId)?.[1].backends.length;
    if (tableId !== undefined) return [{ PartitionName: 'p1', PartitionKey: 'day', ReplicationNum: String(replicas) }];
    const views = (this.#state.views ?? []).flatMap(({ database: of, table, type }, at) =>
      of === database ? { TableId: String(100 + at), TableName: table, Type: type } : [],
    );
    return [
      ...tables.map(([TableName]) => ({ TableId: starrocks.idOf(database, TableName), TableName, Type: 'OLAP' })),
      ...views,
    ];
  }
}
