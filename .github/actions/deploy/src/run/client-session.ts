import type { Duplex } from 'node:stream';
import type { SqlConnection } from '../remote/starrocks/client.ts';
import type { MachineRoute } from '../remote/starrocks/cluster-state.ts';
import { logInToFe, type SqlAccount } from '../remote/starrocks/login.ts';
import { connectToFirstReachable } from '../remote/starrocks/retry.ts';
import { writingVariables } from '../remote/starrocks/session-variables.ts';
import { SqlSession } from '../remote/starrocks/sql-session.ts';

export interface FrontendConnectionSettings extends SqlAccount {
  readonly frontends: readonly MachineRoute[];
  readonly query_port: number;
}

/** Whether the run has stopped this FE or is stopping it. A stopping FE waits until its clients have disconnected. */
export type IsFeStopped = (fe: string) => boolean;

/** The pause between a simulated client's statements. StarRocks recommends at most one load (or INSERT) a second. */
export const STATEMENT_INTERVAL_MS = 1000;

/**
 * The timeout of a simulated client's statement. A statement can hang for 44 s on a BE that does not answer, and the
 * timeout must be longer: an FE whose client disconnected earlier has been seen to accept no other client for 40 s.
 */
export const CLIENT_STATEMENT_TIMEOUT_MS = 60_000;

/** Chooses an FE like a client that knows all of them: it stays with one FE until that fails. */
export class FrontendFailover {
  readonly #frontends: readonly MachineRoute[];
  readonly #isAway: IsFeStopped;
  #turn = 0;

  constructor(frontends: readonly MachineRoute[], isAway: IsFeStopped) {
    this.#frontends = frontends;
    this.#isAway = isAway;
  }

  /**
   * Connects to the first FE that accepts the connection.
   * @throws the error of the last FE
   */
  open<T>(connect: (fe: MachineRoute) => Promise<T>): Promise<T> {
    return connectToFirstReachable(this.#inTurn(), connect, { noCandidate: new Error('No FE runs') });
  }

  *#inTurn(): Generator<MachineRoute> {
    for (let left = this.#frontends.length; left > 0; left -= 1, this.leave()) {
      const fe = this.#frontends[this.#turn];
      if (fe !== undefined && !this.#isAway(fe.address)) yield fe;
    }
  }

  /** Makes the next `open` begin with the next FE. */
  leave(): void {
    this.#turn = (this.#turn + 1) % this.#frontends.length;
  }
}

/**
 * The SQL session of a simulated client. Like a connection pool, it reconnects without an error if the FE closes the
 * connection between two statements.
 */
export class ClientSession {
  readonly #access: FrontendConnectionSettings;
  readonly #choice: FrontendFailover;
  readonly #session = new SqlSession({
    logIn: () => this.#choice.open(fe => this.#logIn(fe)),
    disconnectsAfter: () => true,
  });
  /** The current connection's stream. It is stored so that `close` can also abort a login that hangs. */
  #stream: Duplex | null = null;
  #isOver = false;

  constructor(access: FrontendConnectionSettings, isAway: IsFeStopped) {
    this.#access = access;
    this.#choice = new FrontendFailover(access.frontends, isAway);
  }

  /** Runs `work` on the connection once, without retries. After a failure, the next call connects to another FE. */
  ask<T>(work: (sql: SqlConnection) => Promise<T>): Promise<T> {
    if (this.#stream?.readable !== true) this.#session.disconnect();
    return this.#session.once(work);
  }

  close(): void {
    this.#isOver = true;
    this.#session.close();
    this.#stream?.destroy();
  }

  async #logIn({ address, forward }: MachineRoute): Promise<SqlConnection> {
    const { query_port, user, password } = this.#access;
    const connect = async (): Promise<Duplex> => {
      this.#refuseIfOver();
      this.#stream = await forward(address, query_port);
      this.#refuseIfOver();
      return this.#stream;
    };
    const timeoutMs = CLIENT_STATEMENT_TIMEOUT_MS;
    const { sql } = await logInToFe({ connect, user, password, timeoutMs, session: writingVariables(timeoutMs) });
    // Move on to the next FE now: another login happens only if this connection ends, and should then try another FE.
    this.#choice.leave();
    return sql;
  }

  #refuseIfOver(): void {
    if (!this.#isOver) return;
    this.#stream?.destroy();
    throw new Error('The run is over');
  }
}
