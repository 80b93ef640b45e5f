import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { whoAmI } from '../../../stand-in/fe/accounts.ts';
import { alter } from '../../../stand-in/fe/alter.ts';
import { SqlError } from '../../../stand-in/fe/sql-error.ts';
import { parseStatement } from '../../../stand-in/fe/statement.ts';
import type { Answer } from '../../remote/starrocks/fake-fe.ts';
import { newCluster, rowsOf } from './catalog-session.ts';
import { fe, starrocks } from './cluster-with-bucket.ts';

const OF_ACCOUNTS =
  /^(CREATE USER|GRANT|SET DEFAULT ROLE|SHOW (GRANTS|ROLES|ALL AUTH)|EXECUTE AS|SELECT CONCAT\(CURRENT_)/;

/** Gives the cluster of a test the users and rights of the stand-in, which knows more kinds of them than the model. */
export class PlayedCatalog {
  #state = newCluster();
  #session = { user: 'root', database: '', leader: '' };

  constructor() {
    const behind = fe.answer;
    fe.answer = sql => {
      try {
        return starrocks.refuse(sql) === undefined
          ? (this.#answer(sql) ?? behind(sql))
          : behind(sql);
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
    return Object.fromEntries(
      [...text.matchAll(/"(.+)" = "(.*)"/g)].map(([, key, value]) => [key, value]),
    );
  }

  /** All machines are new. */
  lose(): void {
    this.#state = newCluster();
    starrocks.foundAnew();
  }

  /** @returns undefined if the statement is also, or only, for the jobs and rows behind this catalog */
  #answer(sql: string): Answer | undefined {
    this.#follow();
    const statement = parseStatement(sql, '4.1.8');
    const session = this.#session;
    if (/^(dropDatabase|dropTable|renameTable|swapTables)$/.test(statement.kind))
      this.#state = alter(this.#state, statement, [], session);
    if (!OF_ACCOUNTS.test(sql)) return undefined;
    switch (statement.kind) {
      case 'askCatalog':
        return rowsOf(statement.answer(this.#state, session));
      case 'changeCatalog':
        this.#state = statement.change(this.#state, session);
        return 'ok';
      case 'executeAs':
        this.#session = { ...session, user: statement.user };
        return 'ok';
      case 'whoAmI':
        this.#session = { ...session, user: 'root' };
        return rowsOf(whoAmI(this.#state, session.user));
      default:
        return undefined;
    }
  }

  /** The tables are those that the test has given the cluster. */
  #follow(): void {
    const databases = Object.entries(starrocks.rowCounts).map(([database, tables]) => {
      const known = this.#state.databases?.[database];
      const all = Object.keys(tables).map(name => [
        name,
        known?.[name] ?? { backends: [10_001, 10_002, 10_003], rows: [] },
      ]);
      return [database, Object.fromEntries(all)];
    });
    this.#state = { ...this.#state, databases: Object.fromEntries(databases) };
  }
}
