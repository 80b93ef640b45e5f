import type { Duplex } from 'node:stream';
import type { MachineRoute } from '../../remote/starrocks/cluster-state.ts';
import type { SqlConnection } from '../../remote/starrocks/session/client.ts';
import { FeChoice } from '../../remote/starrocks/session/fe-choice.ts';
import type { SqlAccount } from '../../remote/starrocks/session/login.ts';
import { writingVariables } from '../../remote/starrocks/session/session-variables.ts';
import { SqlSession } from '../../remote/starrocks/session/sql-session.ts';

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

/**
 * The SQL session of a simulated client. Like a connection pool, it reconnects without an error if the FE closes the
 * connection between two statements.
 */
export class ClientSession {
  readonly #session: SqlSession;
  /** The current connection's stream. It is stored so that `close` can also abort a login that hangs. */
  #stream: Duplex | null = null;
  #isClosed = false;

  constructor(
    { frontends, query_port, user, password, secrets }: FrontendConnectionSettings,
    isAway: IsFeStopped,
  ) {
    const routes = frontends.map(fe => this.#routeThatKeepsStream(fe));
    const feChoice = new FeChoice(() => routes.filter(({ address }) => !isAway(address)));

    const timeoutMs = CLIENT_STATEMENT_TIMEOUT_MS;
    const logIn = () => {
      // Another login happens only if a connection has ended or failed, and should then try another FE.
      feChoice.leave();
      return feChoice.logIn({
        query_port,
        user,
        password,
        secrets,
        timeoutMs,
        session: writingVariables(timeoutMs),
      });
    };
    this.#session = new SqlSession({ logIn, shouldDisconnectAfter: () => true });
  }

  /** Runs `work` on the connection once, without retries. After a failure, the next call connects to another FE. */
  ask<T>(work: (sql: SqlConnection) => Promise<T>): Promise<T> {
    if (this.#stream?.readable !== true) this.#session.disconnect();
    return this.#session.once(work);
  }

  close(): void {
    this.#isClosed = true;
    this.#session.close();
    this.#stream?.destroy();
  }

  #routeThatKeepsStream(fe: MachineRoute): MachineRoute {
    const forward = async (host: string, port: number): Promise<Duplex> => {
      this.#throwIfClosed();
      this.#stream = await fe.forward(host, port);
      this.#throwIfClosed();
      return this.#stream;
    };
    return { ...fe, forward };
  }

  #throwIfClosed(): void {
    if (!this.#isClosed) return;
    this.#stream?.destroy();
    throw new Error('The run is over');
  }
}
