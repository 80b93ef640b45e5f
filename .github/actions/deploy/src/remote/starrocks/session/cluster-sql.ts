import { DeployError } from '../../../base/error.ts';
import type { FeQueryOptions, MachineRoute } from '../cluster-state.ts';
import { FeChoice } from './fe-choice.ts';
import { isPasswordError } from './login.ts';
import type { RetryPolicy } from './retry.ts';
import type { SqlRow } from './rows.ts';
import { isTransientFailure, SqlFailure } from './sql-failure.ts';
import { SqlSession } from './sql-session.ts';

interface Options extends FeQueryOptions {
  /** Returns the FEs whose machines are currently reachable over SSH. */
  readonly frontends: () => readonly MachineRoute[];
  /** Returns the address of the leader's machine; null if no FE answers. */
  readonly findLeaderAddress: () => Promise<string | null>;
  /** Connects again to machines whose connection has broken. @returns false if that would do harm now */
  readonly reconnect: () => Promise<boolean>;
  /** How long `query` waits for an FE that answers. */
  readonly retry: Pick<RetryPolicy, 'limitMs' | 'pauseMs'>;
}

/**
 * An SQL session for work that takes hours: it keeps one connection while that lasts, then fails over to another FE.
 */
export class ClusterSql {
  readonly #options: Options;
  readonly #feChoice = new FeChoice(() => this.#options.frontends());
  readonly #session = new SqlSession({
    logIn: () => this.#feChoice.logIn({ ...this.#options, timeoutMs: this.#timeoutMs }),
    shouldDisconnectAfter: error => !(error instanceof SqlFailure) || isTransientFailure(error),
  });
  /** The time limit of the current connection, in this client and in StarRocks. */
  #timeoutMs: number;

  constructor(options: Options) {
    this.#timeoutMs = options.timeoutMs;
    this.#options = options;
  }

  /**
   * Sends a statement, and retries while no FE leads or answers, so the statement may arrive twice.
   * @param extraMs the time that this statement gets beyond the usual limit; each change of it costs a login
   * @throws DeployError if StarRocks refuses, or after the limit of `retry` without an answer
   */
  query(statement: string, extraMs = 0): Promise<SqlRow[]> {
    this.#setTimeLimit(extraMs);
    const policy: RetryPolicy = {
      ...this.#options.retry,
      shouldRetry: error => this.#recoverFrom(error),
    };
    return this.#session.retrying(policy, sql => sql.query(statement));
  }

  /**
   * Sends a statement to the leader FE. Use it for statements that other FEs would answer from their own state instead
   * of forwarding them. Falls back to another FE if the leader cannot be reached.
   */
  async ofLeader(statement: string): Promise<SqlRow[]> {
    const leader = (await this.#options.findLeaderAddress()) ?? this.#feChoice.preferredAddress;
    this.#feChoice.preferredAddress = leader;
    if (leader !== null && leader !== this.#feChoice.current?.address) this.close();
    return this.query(statement);
  }

  /**
   * Sends a statement that must not arrive twice, without a retry.
   * @param extraMs as in `query`
   * @throws DeployError, also if only the answer was lost
   */
  once(statement: string, extraMs = 0): Promise<SqlRow[]> {
    this.#setTimeLimit(extraMs);
    return this.#session.once(sql => sql.query(statement));
  }

  /** Closes the connection. The next statement logs in again. */
  close(): void {
    this.#session.disconnect();
  }

  #setTimeLimit(extraMs: number): void {
    const timeoutMs = this.#options.timeoutMs + extraMs;
    if (timeoutMs !== this.#timeoutMs) this.close();
    this.#timeoutMs = timeoutMs;
  }

  /** Connects to the machines again if the failure was one of SSH. @returns whether another attempt may succeed */
  async #recoverFrom(error: unknown): Promise<boolean> {
    if (error instanceof SqlFailure) return isTransientFailure(error);
    return error instanceof DeployError && !isPasswordError(error) && this.#options.reconnect();
  }
}
