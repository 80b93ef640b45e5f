import type { Duplex } from 'node:stream';
import type { Sql } from '../starrocks/client.ts';
import type { Ask } from '../starrocks/cluster-state.ts';
import { type Account, login } from '../starrocks/login.ts';
import { connectToAny } from '../starrocks/patience.ts';
import { SqlSession } from '../starrocks/sql-session.ts';

export interface ClientAccess extends Account {
  readonly frontends: readonly Ask[];
  readonly query_port: number;
}

/** Whether the run has stopped this FE, or is stopping it. Such an FE waits until its clients are gone. */
export type IsAway = (fe: string) => boolean;

/** StarRocks wants no more than one load a second from a client, and each INSERT is one. */
export const STATEMENT_EACH_MS = 1000;

/**
 * A statement hangs on a silent BE until the leader calls that dead, for up to 44 s. If a client leaves before that, its FE
 * accepts no others for 40 s (seen).
 */
export const STATEMENT_LIMIT_MS = 60_000;

/** Chooses FEs as a client does that knows all of them: it stays with one until that fails. */
export class FrontendChoice {
  readonly #frontends: readonly Ask[];
  readonly #isAway: IsAway;
  #turn = 0;

  constructor(frontends: readonly Ask[], isAway: IsAway) {
    this.#frontends = frontends;
    this.#isAway = isAway;
  }

  /** Connects to the first FE that accepts it. @throws the error of the last one */
  open<T>(connect: (fe: Ask) => Promise<T>): Promise<T> {
    return connectToAny(this.#inTurn(), connect, { noCandidate: new Error('No FE runs') });
  }

  *#inTurn(): Generator<Ask> {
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

/** A connection of a pool: if its FE closes it between two statements, the next one gets another, and nothing has failed. */
export class ClientSession {
  readonly #access: ClientAccess;
  readonly #choice: FrontendChoice;
  readonly #session = new SqlSession({
    logIn: () => this.#choice.open(fe => this.#logIn(fe)),
    disconnectsAfter: () => true,
  });
  /** Kept so that `close` can also end a login that hangs. */
  #stream: Duplex | null = null;
  #isOver = false;

  constructor(access: ClientAccess, isAway: IsAway) {
    this.#access = access;
    this.#choice = new FrontendChoice(access.frontends, isAway);
  }

  /** Never repeats `work`. After a failure, the next call goes to another FE. */
  ask<T>(work: (sql: Sql) => Promise<T>): Promise<T> {
    if (this.#stream?.readable !== true) this.#session.disconnect();
    return this.#session.once(work);
  }

  close(): void {
    this.#isOver = true;
    this.#session.close();
    this.#stream?.destroy();
  }

  async #logIn({ address, forward }: Ask): Promise<Sql> {
    const { query_port, user, password } = this.#access;
    const connect = async (): Promise<Duplex> => {
      this.#refuseIfOver();
      this.#stream = await forward(address, query_port);
      this.#refuseIfOver();
      return this.#stream;
    };
    const { sql } = await login({ connect, user, password, timeoutMs: STATEMENT_LIMIT_MS });
    // Only the end of this connection leads to another login, which must begin with another FE.
    this.#choice.leave();
    return sql;
  }

  #refuseIfOver(): void {
    if (!this.#isOver) return;
    this.#stream?.destroy();
    throw new Error('The run is over');
  }
}
