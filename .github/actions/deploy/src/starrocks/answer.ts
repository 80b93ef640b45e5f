import type { Duplex, Readable } from 'node:stream';
import type { Connection, Query } from 'mysql2';
import { SqlFailure } from './sql-failure.ts';

/** A value as text; null for NULL. */
export type SqlValue = string | null;

/** The result of a statement that the user has typed. */
export interface StatementResult {
  /** null for a statement without rows, such as DROP TABLE. */
  readonly columns: readonly string[] | null;
  /** Rows that the statement has changed. */
  readonly affected: number;
  /** Streamed: rows arrive only as fast as the caller reads them. @throws StatementError, SqlFailure */
  readonly rows: AsyncIterable<readonly SqlValue[]>;
}

/** StarRocks refuses a statement, in its own words. */
export class StatementError extends Error {
  constructor(number: number, state: string, message: string) {
    super(`ERROR ${number} (${state}): ${message}`);
    this.name = 'StatementError';
  }
}

interface ServerError extends Error {
  readonly errno?: number;
  readonly sqlState?: string;
  readonly sqlMessage?: string;
}

const toStatementError = (error: ServerError): Error =>
  error.sqlMessage === undefined
    ? new SqlFailure('closed', `The connection to the FE ended: ${error.message}`)
    : new StatementError(error.errno ?? 1064, error.sqlState ?? 'HY000', error.sqlMessage);

/**
 * Sends a statement that the user has typed, without a time limit.
 * @param watch calls back when a row ends before its last column
 * @throws StatementError, SqlFailure if the connection ends
 */
export function streamStatement(
  { connection, stream }: { readonly connection: Connection; readonly stream: Duplex },
  sql: string,
  watch: (query: Query, found: () => void) => void,
): Promise<StatementResult> {
  return new Promise((resolve, reject) => {
    const query = connection.query({
      sql,
      rowsAsArray: true,
      // Types would round large ids and shift times into the runner's time zone.
      typeCast: (field: { string(): SqlValue }) => field.string(),
    });
    // An error may still come when nobody reads the rows any more.
    query.on('error', () => undefined);
    const rows = query.stream({ highWaterMark: 1000 });
    // mysql2 does not notify a streaming query when its connection ends.
    const lost = () => rows.destroy(new Error('it was closed'));
    stream.once('close', lost);
    query.once('end', () => stream.off('close', lost));
    watch(query, () => {
      connection.destroy();
      rows.destroy(new Error('a row has fewer values than columns'));
    });
    rows.once('error', error => reject(toStatementError(error)));
    rows.once('fields', (fields?: readonly { readonly name: string }[]) => {
      if (fields !== undefined)
        resolve({ columns: fields.map(({ name }) => name), affected: 0, rows: withStatementErrors(rows) });
      else rows.once('data', ({ affectedRows }) => resolve({ columns: null, affected: affectedRows, rows: noRows() }));
    });
  });
}

async function* withStatementErrors(rows: Readable): AsyncGenerator<readonly SqlValue[]> {
  try {
    yield* rows;
  } catch (error) {
    throw toStatementError(error as Error);
  }
}

async function* noRows(): AsyncGenerator<never> {}
