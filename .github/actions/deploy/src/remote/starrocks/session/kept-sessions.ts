import type { SqlConnection } from './client.ts';
import { type FeConnectionSettings, type FeLoginResult, logInToFe } from './login.ts';
import { type SessionSettings, sessionStatement } from './session-variables.ts';
import { SqlFailure } from './sql-failure.ts';

/** Statements that leave nothing behind in their session. */
const LEAVES_NO_TRACE =
  /^(?:ADMIN |SHOW |SELECT |(?:ADD|DELETE) (?:BACKEND|COMPUTE NODE) BLACKLIST )/;

/** An observation asks each FE two questions at the same time, and a wait a third. More would only use up its connections. */
const MOST_IDLE_PER_FE = 3;

interface IdleSession {
  /** The statement that has set its variables. */
  readonly variables: string;
  readonly session: FeLoginResult;
}

/**
 * Keeps sessions open between the questions of a run, because each login costs round trips and a line in the audit log.
 * It keeps sessions, and never an answer. All logins must be of one account.
 */
export class KeptSessions {
  readonly #idleByAddress = new Map<string, readonly IdleSession[]>();

  /**
   * Returns the kept session of this FE if that still answers a ping, and a new one otherwise. Closing its
   * connection hands it back.
   * @param signal hands it back too. The caller ends a login that is still running then
   * @throws as `logInToFe` does; SqlFailure also if the FE does not answer the ping in time
   */
  async lend(
    address: string,
    access: FeConnectionSettings,
    signal?: AbortSignal,
  ): Promise<FeLoginResult> {
    const kept = this.#takeIdle(address, access);
    if (kept !== undefined) {
      const lent = this.#wrapForLending(address, access, kept, signal);
      if (await answersPing(lent.sql)) return lent;
      lent.sql.close();
    }

    signal?.throwIfAborted();
    return this.#wrapForLending(address, access, await logInToFe(access), signal);
  }

  /** Closes the idle sessions of this FE. A stopping FE waits until its clients have disconnected. */
  closeAt(address: string): void {
    for (const { session } of this.#idleByAddress.get(address) ?? []) session.sql.close();
    this.#idleByAddress.delete(address);
  }

  #takeIdle(address: string, settings: SessionSettings): FeLoginResult | undefined {
    const idle = this.#idleByAddress.get(address) ?? [];
    const taken = idle.find(({ variables }) => variables === sessionStatement(settings));
    this.#idleByAddress.set(
      address,
      idle.filter(candidate => candidate !== taken),
    );
    return taken?.session;
  }

  #keep(address: string, settings: SessionSettings, session: FeLoginResult): void {
    const idle = [
      ...(this.#idleByAddress.get(address) ?? []),
      { variables: sessionStatement(settings), session },
    ];

    for (const oldest of idle.slice(0, -MOST_IDLE_PER_FE)) oldest.session.sql.close();
    this.#idleByAddress.set(address, idle.slice(-MOST_IDLE_PER_FE));
  }

  /** Wraps the session, and keeps it afterwards only if it is as good as a new one. */
  #wrapForLending(
    address: string,
    settings: SessionSettings,
    session: FeLoginResult,
    signal?: AbortSignal,
  ): FeLoginResult {
    const { sql } = session;
    // Only a new login shows whether a password or the deploy user has been set meanwhile.
    let isAsGoodAsNew = !session.root_lacks_password && !session.deploy_user_missing;
    let unanswered = 0;
    let isHandedBack = false;

    const send = async <T>(statements: readonly string[], work: () => Promise<T>): Promise<T> => {
      if (isHandedBack)
        throw new SqlFailure('closed', 'This run has closed its session with StarRocks.');
      isAsGoodAsNew &&= statements.every(statement => LEAVES_NO_TRACE.test(statement));
      // A failed statement stays counted.
      unanswered += 1;
      const answer = await work();
      unanswered -= 1;
      return answer;
    };
    const close = (): void => {
      if (isHandedBack) return;
      isHandedBack = true;
      if (isAsGoodAsNew && unanswered === 0) this.#keep(address, settings, session);
      else sql.close();
    };
    signal?.addEventListener('abort', close);

    const { queryTogether, ping } = sql;
    const lentSql: SqlConnection = {
      query: statement => send([statement], () => sql.query(statement)),
      ...(queryTogether && {
        queryTogether: statements => send(statements, () => queryTogether(statements)),
      }),
      ...(ping && { ping: () => send([], ping) }),
      close,
    };
    return { ...session, sql: lentSql };
  }
}

/** @throws SqlFailure if the FE hangs, because a new login would only wait again */
async function answersPing(sql: SqlConnection): Promise<boolean> {
  try {
    await sql.ping?.();
    return true;
  } catch (error) {
    if (error instanceof SqlFailure && error.kind === 'timeout') throw error;
    return false;
  }
}
