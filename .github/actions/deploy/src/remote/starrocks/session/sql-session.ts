import type { SqlConnection } from './client.ts';
import { type RetryPolicy, withRetries } from './retry.ts';
import { SqlFailure } from './sql-failure.ts';

interface SqlSessionOptions<Connection> {
  /** Chooses an FE and logs in there. */
  readonly logIn: () => Promise<Connection>;
  /**
   * Returns true if the connection is to be closed after this failure, so that the next call logs in again. Default:
   * after every failure that is not an answer of StarRocks.
   */
  readonly shouldDisconnectAfter?: (error: unknown) => boolean;
}

/**
 * A session with StarRocks that outlives its connections: it logs in when it has none, and gives each new connection
 * the same settings. It never repeats a statement unless the caller asks for that with `retrying`.
 */
export class SqlSession<Connection extends SqlConnection = SqlConnection> {
  readonly #options: SqlSessionOptions<Connection>;
  readonly #statementsToReplay: string[] = [];
  #connection: Connection | null = null;
  #isClosed = false;

  constructor(options: SqlSessionOptions<Connection>) {
    this.#options = options;
  }

  /** The current connection; null if the next call will log in. The FE may have closed it since it was last used. */
  get connection(): Connection | null {
    return this.#connection;
  }

  /** Logs in unless there is a connection. @throws the error of the login or of a setting */
  async connect(): Promise<Connection> {
    if (this.#connection !== null) return this.#connection;

    const connection = await this.#options.logIn();
    if (this.#isClosed) {
      connection.close();
      throw new SqlFailure('closed', 'This run has closed its session with StarRocks.');
    }

    this.#connection = connection;
    for (const setting of this.#statementsToReplay) await connection.query(setting);
    return connection;
  }

  /** Runs a statement such as SET on the current connection, if there is one, and again on every later connection. */
  async set(setting: string): Promise<void> {
    this.#statementsToReplay.push(setting);
    await this.#connection?.query(setting);
  }

  /** Runs `work` at most once. @throws its error, even if StarRocks ran the statement and only the answer was lost */
  async once<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    try {
      return await work(await this.connect());
    } catch (error) {
      const { shouldDisconnectAfter = isUnanswered } = this.#options;
      if (shouldDisconnectAfter(error)) this.disconnect();
      throw error;
    }
  }

  /** Runs `work` until it succeeds or the policy gives up. Its statements may arrive twice. */
  retrying<T>(policy: RetryPolicy, work: (connection: Connection) => Promise<T>): Promise<T> {
    return withRetries(policy, () => this.once(work));
  }

  /** Closes the connection. The next call logs in again. */
  disconnect(): void {
    this.#connection?.close();
    this.#connection = null;
  }

  /** Ends the session for good. A login that is still running is closed when it succeeds. */
  close(): void {
    this.#isClosed = true;
    this.disconnect();
  }
}

export const isUnanswered = (error: unknown): boolean =>
  !(error instanceof SqlFailure) || error.kind === 'timeout' || error.kind === 'closed';
