import type { Duplex, Readable } from 'node:stream';
import { type Connection, createConnection } from 'mysql2';
import { withDeadline } from '../../../base/async-limits.ts';
import { createLogMasker, type LogMasker } from '../../../base/safe-text/mask-logs.ts';
import { confirmChangeOver } from '../../ssh/change-guard.ts';
import { collectTextRows, onShortRow } from './row-packets.ts';
import { type SqlRow, unreadableAnswerError } from './rows.ts';
import { isSelfContained, isSingleStatement } from './split-statements.ts';
import { classifySqlError, SqlFailure, STARROCKS_ANSWERS } from './sql-failure.ts';

export interface SqlCredentials {
  readonly user: string;
  /** null if the user has no password. */
  readonly password: string | null;
  /** The values to mask in the FE's errors and messages; by default the password. */
  readonly secrets?: readonly string[] | undefined;
  /** Time limit of the login and of each statement, in milliseconds. */
  readonly queryTimeoutMs: number;
  /** `tls` for an FE that refuses plain text. */
  readonly transport?: 'plain' | 'tls';
}

/** A logged-in connection to one FE. */
export interface SqlConnection {
  /**
   * Returns the rows as text, with the columns in their order; no rows for a statement that has none. Sends nothing if
   * StarRocks could read several statements in `sql`.
   * @throws SqlFailure; a connection that timed out or was cut stays closed. DeployError E_LOCK_LOST for a change
   */
  query(sql: string): Promise<SqlRow[]>;
  /** Like `query` for each statement, in one round trip and one time limit. The first error fails them all. */
  readonly queryTogether?: (statements: readonly string[]) => Promise<SqlRow[][]>;
  /** Makes one round trip without a statement, so the audit log gets no line. @throws SqlFailure */
  readonly ping?: () => Promise<void>;
  /** Closes the connection. A statement that is still waiting for its answer fails. */
  close(): void;
}

/** A connection that also takes any statement that a user types, and streams its rows. */
export interface InteractiveSqlConnection extends SqlConnection {
  /** The connection's id on its FE, which KILL QUERY needs. */
  readonly id: number;
  readonly isClosed: () => boolean;
  /** Runs a statement without a time limit, and streams its rows. @throws StatementError, SqlFailure */
  answer(sql: string): Promise<StatementResult>;
}

/** The user whom the hint of a SQL error names, and the masker for the FE's texts. */
interface ErrorContext {
  readonly user: string;
  readonly mask: LogMasker;
}

/** mysql2 ends a login with one of these codes if the FE asks for an authentication plugin that mysql2 does not use. */
const LOGIN_METHOD_CODES: readonly unknown[] = [
  'AUTH_SWITCH_PLUGIN_ERROR',
  'MYSQL_CLEAR_PASSWORD_NOT_ENABLED',
];

/**
 * Converts a mysql2 error and masks its secrets. Errors with `sqlMessage` come from the FE, others from the connection.
 */
function toSqlFailure(error: Error, { mask, user }: ErrorContext): SqlFailure {
  if ('code' in error && LOGIN_METHOD_CODES.includes(error.code))
    return new SqlFailure(
      'login-method',
      `The FE asks ${user} for a login method that this program does not support.`,
    );

  const message = mask(error.message);
  return 'sqlMessage' in error
    ? new SqlFailure(classifySqlError(error.message), `${STARROCKS_ANSWERS}${message}`, user)
    : new SqlFailure('closed', `The connection to the FE ended: ${message}`);
}

/** StarRocks sends the row of a missing replica without its last two values (MetadataViewer.java). */
const STATEMENT_WITH_SHORT_ROWS = 'ADMIN SHOW REPLICA STATUS ';

/** Matches reads, and settings of the session alone. Every other statement counts as a change of the cluster. */
const CHANGES_NOTHING = /^(?:(?:ADMIN )?SHOW |SELECT |DESC |USE |SET CATALOG |SET [a-z_]+ = )/;

const maskNamedSecrets = createLogMasker([]);

/** A statement of this program has secrets only as the values of properties, and after SET PASSWORD. */
const statementToShow = (sql: string): string =>
  sql.startsWith('SET PASSWORD') ? 'SET PASSWORD' : maskNamedSecrets(sql);

/** Sends the statements in one packet, and returns the rows of each. */
function queryRows(
  connection: Connection,
  statements: readonly string[],
  context: ErrorContext,
): Promise<SqlRow[][]> {
  return new Promise((resolve, reject) => {
    // Do not quote the text: it may hold a secret that only the caller knows.
    if (!statements.every(statements.length === 1 ? isSingleStatement : isSelfContained))
      throw new SqlFailure(
        'several-statements',
        'A statement was not sent, because StarRocks could read it as several.',
      );

    const sql = statements.join('\n;');
    const unreadable = (what: string) => reject(unreadableAnswerError(statementToShow(sql), what));
    const query = connection.query(sql, error => {
      if (error !== null) return reject(toSqlFailure(error, context));
      if (answers.length !== statements.length)
        return unreadable(
          answers.length > statements.length ? 'has several results' : 'has too few results',
        );

      const hasCutRow = answers.some(
        ({ hasShortRow }, index) =>
          hasShortRow && !statements[index]?.startsWith(STATEMENT_WITH_SHORT_ROWS),
      );
      if (hasCutRow) return unreadable('has a row with fewer values than columns');
      resolve(answers.map(({ rows }) => rows));
    });
    const answers = collectTextRows(query, context.mask);
  });
}

/**
 * Logs in over a stream to an FE's query_port. Uses the text protocol only, because StarRocks refuses prepared
 * statements other than SELECT. No error contains the password.
 * @throws SqlFailure
 */
export async function logInOverStream(
  stream: Duplex,
  { user, password, secrets, queryTimeoutMs, transport = 'plain' }: SqlCredentials,
): Promise<InteractiveSqlConnection> {
  const context = { user, mask: createLogMasker(secrets ?? [password ?? '']) };
  const connection = createConnection({
    stream,
    user,
    ...(password === null ? {} : { password }),
    // Do not verify the FE's certificate: it is often self-signed, and SSH has already authenticated the machine.
    ...(transport === 'tls' && { ssl: { rejectUnauthorized: false } }),
    connectTimeout: 0,
    dateStrings: true,
    // Keep the cache of prepared statements tiny: none are used, and the default of 16,000 costs 1 ms per connection.
    maxPreparedStatements: 1,
  });

  const closed = new AbortController();
  const close = () => {
    connection.destroy();
    // mysql2 only half-closes the stream, so an FE that hangs would keep the channel for ever.
    stream.destroy();
    // Fail any pending query: mysql2 would never settle it, and its timeout timer would keep the process alive.
    closed.abort();
  };

  // A channel may end without closing, and mysql2 would wait for its answer for ever.
  stream.once('end', () => stream.destroy());
  // Without this handler, an error at any time in the life of the connection would end the process.
  connection.on('error', () => undefined);

  const withTimeLimit = <T>(work: Promise<T>, what: string): Promise<T> =>
    withDeadline(work, {
      limitMs: queryTimeoutMs,
      timeoutError: () => {
        close();
        return new SqlFailure(
          'timeout',
          `The FE did not answer ${what} within ${queryTimeoutMs / 1000} s.`,
        );
      },
      abortSignals: [
        [
          closed.signal,
          () => new SqlFailure('closed', `This run closed the connection before ${what}.`),
        ],
      ],
    });

  try {
    await withTimeLimit(waitForLogin(connection, context), 'the login');
  } catch (error) {
    close();
    throw error;
  }

  const send = async (statements: readonly string[], what: string): Promise<SqlRow[][]> => {
    if (!statements.every(sql => CHANGES_NOTHING.test(sql))) await confirmChangeOver(stream);
    return withTimeLimit(queryRows(connection, statements, context), what);
  };

  return {
    id: connection.threadId ?? 0,
    isClosed: () => stream.destroyed || stream.readableEnded,
    query: async sql => (await send([sql], statementToShow(sql)))[0] ?? [],
    queryTogether: statements => send(statements, `${statements.length} statements`),
    ping: () => withTimeLimit(sendPing(connection, context), 'a ping'),
    answer: sql => streamStatement({ connection, stream }, sql),
    close,
  };
}

/**
 * Logs in to an FE. Tries plain text first, and TLS if the FE demands it (`ssl_force_secure_transport`); the FE says so
 * before it checks the password.
 * @param connect opens a new stream to the FE's query_port
 * @throws SqlFailure, or the error of `connect`
 */
export async function connectSql(
  connect: () => Promise<Duplex>,
  credentials: SqlCredentials,
): Promise<InteractiveSqlConnection> {
  try {
    return await logInOverStream(await connect(), credentials);
  } catch (error) {
    if (!(error instanceof SqlFailure) || error.kind !== 'plain-text') throw error;
    return logInOverStream(await connect(), { ...credentials, transport: 'tls' });
  }
}

function sendPing(connection: Connection, context: ErrorContext): Promise<void> {
  return new Promise((resolve, reject) => {
    connection.ping(error => (error ? reject(toSqlFailure(error, context)) : resolve()));
  });
}

function waitForLogin(connection: Connection, context: ErrorContext): Promise<void> {
  return new Promise((resolve, reject) => {
    connection.once('connect', () => resolve());
    connection.once('error', error => reject(toSqlFailure(error, context)));
  });
}

/** A value as text; null for NULL. */
export type SqlValue = string | null;

/** The result of a statement that the user has typed. */
export interface StatementResult {
  /** null for a statement without rows, such as DROP TABLE. */
  readonly columns: readonly string[] | null;
  /** Rows that the statement has changed. */
  readonly affectedRows: number;
  /** The result rows, which are fetched only as fast as the caller reads them. @throws StatementError, SqlFailure */
  readonly rows: AsyncIterable<readonly SqlValue[]>;
}

/** StarRocks rejected a statement that the user typed. The message has the format of the `mysql` client. */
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
 * @throws StatementError, SqlFailure if the connection ends
 */
function streamStatement(
  { connection, stream }: { readonly connection: Connection; readonly stream: Duplex },
  sql: string,
): Promise<StatementResult> {
  return new Promise((resolve, reject) => {
    const query = connection.query({
      sql,
      rowsAsArray: true,
      // Read all values as text: converting them would round large ids and shift times into the local time zone.
      // StarRocks sends UTF-8, but names a character set that has no characters of four bytes.
      typeCast: field => field.string('utf8'),
    });
    // An error may still come when nobody reads the rows any more.
    query.on('error', () => undefined);
    const rows = query.stream({ highWaterMark: 1000 });

    // mysql2 does not notify a streaming query when its connection ends.
    const onClose = () => rows.destroy(new Error('it was closed'));
    stream.once('close', onClose);
    query.once('end', () => stream.off('close', onClose));
    onShortRow(query, () => {
      connection.destroy();
      rows.destroy(new Error('a row has fewer values than columns'));
    });

    rows.once('error', error => reject(toStatementError(error)));
    rows.once('fields', (fields?: readonly { readonly name: string }[]) => {
      if (fields !== undefined)
        resolve({
          columns: fields.map(({ name }) => name),
          affectedRows: 0,
          rows: withStatementErrors(rows),
        });
      else
        rows.once('data', ({ affectedRows }) =>
          resolve({ columns: null, affectedRows, rows: noRows() }),
        );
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
