import type { SqlConnection } from './client.ts';
import type { SqlRow } from './rows.ts';
import { isUnanswered } from './sql-session.ts';

interface Batch {
  readonly statements: string[];
  /** null if each statement has to be sent alone. */
  readonly answers: Promise<SqlRow[][] | null>;
}

/**
 * Returns a connection on which statements that are asked at the same moment share a round trip. It is only for reads:
 * if one fails, all are sent again one by one, so that each caller gets its own rows or its own error.
 */
export function withBatchedReads(sql: SqlConnection): SqlConnection {
  const { queryTogether } = sql;
  if (queryTogether === undefined) return sql;

  let openBatch: Batch | null = null;
  const send = async (statements: readonly string[]): Promise<SqlRow[][] | null> => {
    await new Promise(resolve => setImmediate(resolve));
    openBatch = null;
    try {
      return statements.length > 1 ? await queryTogether(statements) : null;
    } catch (error) {
      if (isUnanswered(error)) throw error;
      return null;
    }
  };

  return {
    async query(statement) {
      const statements = openBatch?.statements ?? [];
      openBatch ??= { statements, answers: send(statements) };
      const index = statements.push(statement) - 1;
      return (await openBatch.answers)?.[index] ?? sql.query(statement);
    },
    close: () => sql.close(),
  };
}
