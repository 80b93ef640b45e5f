import type { Duplex } from 'node:stream';
import { type Known, known, unknown } from '../world/world.ts';
import { connectSql, type SqlCredentials } from './client.ts';
import type { SqlRow } from './rows.ts';
import { starrocksMessageClause } from './sql-failure.ts';
import { SqlSession } from './sql-session.ts';

interface ReaderOptions extends SqlCredentials {
  /** Opens a new stream to the FE's query_port. */
  readonly connect: () => Promise<Duplex>;
  /** `performance.now()` after which no further statement is sent. */
  readonly end: number;
}

/**
 * Reads from one FE, one statement after the other, until its time is over. A statement that fails costs only its own
 * answer: after a timeout the next one gets a new connection.
 */
export class SurveyReader extends SqlSession {
  readonly #end: number;

  constructor({ connect, end, ...credentials }: ReaderOptions) {
    // The FE's identity is not verified, so the login never sends the password, only a proof that it knows it.
    super({ logIn: () => connectSql(connect, credentials) });
    this.#end = end;
  }

  /** @returns unknown, with the reason, if the FE gives no answer */
  async ask(statement: string): Promise<Known<SqlRow[]>> {
    if (performance.now() > this.#end) return unknown('the time of this look was over');
    try {
      return known(await this.once(sql => sql.query(statement)));
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      return unknown(starrocksMessageClause(error.message));
    }
  }
}
