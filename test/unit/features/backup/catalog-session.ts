import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { classifySqlError, SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { whoAmI } from '../../../stand-in/fe/accounts.ts';
import { alter } from '../../../stand-in/fe/alter.ts';
import { addBackend, type ClusterState, foundedBy } from '../../../stand-in/fe/cluster-state.ts';
import { databaseFolder } from '../../../stand-in/fe/replicas.ts';
import type { Table } from '../../../stand-in/fe/rows.ts';
import { parseStatement } from '../../../stand-in/fe/statement.ts';
import { afterNewIds, newIds } from '../../../stand-in/fe/written-tables.ts';

export function newCluster(): ClusterState {
  const founded = foundedBy('fe', '10.0.0.1', 9010, 'shared_nothing');
  const { backends } = [1, 2, 3].reduce(
    (state, at) => addBackend(state, `10.0.0.${at}`, 9050, 'backend'),
    founded,
  );
  return { ...founded, backends: backends.map(be => ({ ...be, alive: true })) };
}

export const rowsOf = ({ columns, rows }: Table): SqlRow[] =>
  rows.map(row => Object.fromEntries(columns.map((column, at) => [column, row[at] ?? ''])));

const FRESH = { user: 'root', database: '', leader: '' };

/** A session with the catalog of the stand-in, in memory. Its tables have no rows. */
export class CatalogSession {
  /** The statements that came through `query`. */
  readonly sent: string[] = [];
  /** Answers in place of the catalog, with rows or with the text of an error. */
  instead: (statement: string) => SqlRow[] | string | undefined = () => undefined;
  #state = newCluster();
  #session = FRESH;

  /** Adds tables as a RESTORE does: with three replicas, and without properties. */
  withTables(...names: readonly string[]): this {
    for (const [database = '', table = ''] of names.map(name => name.split('.'))) {
      const { databases, backends } = this.#state;
      const made = {
        ...newIds(this.#state),
        backends: backends.map(({ id }) => id),
        replicas: backends.length,
        names_replicas: true,
        rows: [],
      };
      const all = { ...databases, [database]: { ...databases?.[database], [table]: made } };
      this.#state = { ...afterNewIds(this.#state), databases: all };
    }
    return this;
  }

  readonly query = async (statement: string): Promise<SqlRow[]> => {
    this.sent.push(statement);
    try {
      const answer = this.instead(statement) ?? this.#answer(statement);
      if (typeof answer === 'string') throw new Error(answer);
      return answer;
    } catch (error) {
      if (!(error instanceof Error) || error instanceof TypeError) throw error;
      throw new SqlFailure(classifySqlError(error.message), error.message);
    }
  };

  readonly close = (): void => {
    this.#session = FRESH;
  };

  /** Runs statements in a session of a person. @returns the answer to the last one */
  sql(...statements: readonly string[]): SqlRow[] {
    const answers = statements.map(one => this.#answer(one));
    this.close();
    return answers.at(-1) ?? [];
  }

  #answer(text: string): SqlRow[] {
    const statement = parseStatement(text, '4.1.8');
    const [state, session] = [this.#state, this.#session];
    if (statement.kind === 'askCatalog') return rowsOf(statement.answer(state, session));
    if (statement.kind === 'whoAmI') return rowsOf(whoAmI(state, session.user));
    if (statement.kind === 'showVolumes' || statement.kind === 'showRepositories') return [];
    if (statement.kind === 'showProc')
      return rowsOf(databaseFolder(state, statement.path.slice(1)) ?? { columns: [], rows: [] });
    if (statement.kind === 'use') this.#session = { ...session, database: statement.database };
    else if (statement.kind === 'executeAs') this.#session = { ...session, user: statement.user };
    else if (statement.kind === 'changeCatalog') this.#state = statement.change(state, session);
    else this.#state = alter(state, statement, [], session);
    return [];
  }
}
