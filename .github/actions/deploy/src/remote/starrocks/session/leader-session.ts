import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError } from '../../../base/error.ts';
import { type MachineRoute, observeCluster, sqlAccessToFe } from '../cluster-state.ts';
import { connectSql, type InteractiveSqlConnection, type StatementResult } from './client.ts';
import { FeChoice } from './fe-choice.ts';
import type { SqlAccount } from './login.ts';
import { RETRY_SENTINEL, withRetries } from './retry.ts';
import {
  errorHeadline,
  errorMessageWithoutPeriod,
  isTransientFailure,
  SqlFailure,
} from './sql-failure.ts';
import { SqlSession } from './sql-session.ts';

/** The addresses of a cluster's FEs, with a function that opens a route to the machine of each. */
export interface FeAddressesAndConnector {
  readonly addresses: readonly string[];
  readonly query_port: number;
  /** Returns a route to the machine at this address. @throws DeployError if it cannot be reached */
  readonly routeTo: (address: string) => Promise<MachineRoute>;
}

export interface LeaderSessionOptions extends SqlAccount {
  readonly frontends: FeAddressesAndConnector;
  /** Time limit of a login and of each look for the leader, in milliseconds. */
  readonly timeoutMs: number;
  /** How long to wait for an election, in milliseconds. */
  readonly electionWaitMs: number;
  /**
   * Whether to connect to any FE if no leader is found in time, instead of failing. Such an FE may show outdated data.
   */
  readonly acceptsNonLeader: boolean;
  readonly printNotice: (text: string) => void;
}

/**
 * After the first FE's machine is reached, how long to wait for the others. Their FEs are needed to confirm the leader.
 */
const OTHER_MACHINES_WAIT_MS = 1000;
const PAUSE_MS = 1000;
/** How long StarRocks may take to end a statement. */
const CANCEL_MS = 5000;

const LEADING_COMMENTS = /^(?:\s|--[^\r\n]*|\/\*[\s\S]*?\*\/)*/;
/** Matches statements that change only the session, such as USE and SET. They are replayed after a reconnect. */
const SESSION_SETTING =
  /^(use\b|set\s+(?!global\b|persist\b|password\b|property\b|default\b|@@global))/i;
/** Matches USE of a database, and captures the catalog if it names one. `USE 'CATALOG name'` chooses no database. */
const USE_DATABASE = /^use\b(?!\s*['"])\s*(?:(`[^`]+`|[^\s.`]+)\s*\.)?/i;

/**
 * Returns the statements that bring a new connection into the state that `statement` leaves. Only the last USE is kept:
 * if it fails, an earlier one would send the next statements to a database that the user has left.
 */
function settingsAfter(before: readonly string[], statement: string): readonly string[] {
  const text = statement.replace(LEADING_COMMENTS, '');
  if (!SESSION_SETTING.test(text)) return before;

  const use = USE_DATABASE.exec(text);
  if (use === null) return [...before, text];

  // A later USE without a catalog stays in this one.
  const catalog = use[1] === undefined ? [] : [`SET CATALOG ${use[1]}`];
  return [...before.filter(setting => !USE_DATABASE.test(setting)), ...catalog, text];
}

/** The session of the `sql` command. It connects to the leader, and finds the new one if its connection ends. */
export class LeaderSession {
  readonly #options: LeaderSessionOptions;
  readonly #session = new SqlSession({
    logIn: () => this.#logInAndReplaySettings(),
    // Never disconnect after an error, which may be just a typo. A connection that has really ended is replaced before
    // the next statement.
    shouldDisconnectAfter: () => false,
  });
  #statementsToReplay: readonly string[] = [];
  /** The FEs that the next login may try. */
  #candidateFes: readonly MachineRoute[] = [];
  readonly #feChoice = new FeChoice(() => this.#candidateFes);

  constructor(options: LeaderSessionOptions) {
    this.#options = options;
  }

  /** Address of the FE; null before the first login. */
  get address(): string | null {
    return this.#feChoice.current?.address ?? null;
  }

  get user(): string {
    return this.#options.user;
  }

  /** Returns the connection to the leader, and logs in first if there is no open one. @throws DeployError */
  connect(): Promise<InteractiveSqlConnection> {
    if (this.#session.connection?.isClosed() === true) this.#session.disconnect();
    return this.#session.connect();
  }

  /** Runs a statement that the user has typed. @throws StatementError if StarRocks rejects it, or DeployError */
  async run(statement: string): Promise<StatementResult> {
    await this.connect();
    const answer = await this.#session.once(sql => sql.answer(statement));
    this.#statementsToReplay = settingsAfter(this.#statementsToReplay, statement);
    return answer;
  }

  /** Kills the running statement. Closes the connection if StarRocks does not end the statement in time. */
  async cancel(isOver: Promise<unknown>): Promise<void> {
    const sql = this.#session.connection;
    const fe = this.#feChoice.current;
    if (sql === null || fe === null) return;

    const killed = this.#logIn(fe)
      .then(killer => killer.query(`KILL QUERY ${sql.id}`).finally(() => killer.close()))
      .then(() => isOver)
      .then(() => true);
    const hasEnded = await Promise.race([
      killed.catch(() => false),
      sleep(CANCEL_MS, false, { ref: false }),
    ]);
    if (!hasEnded) sql.close();
  }

  close(): void {
    this.#session.close();
  }

  async #logInAndReplaySettings(): Promise<InteractiveSqlConnection> {
    const isFirst = this.address === null;
    const sql = await this.#waitForLeader();
    const { printNotice } = this.#options;
    if (!isFirst) printNotice(`Connected again, to ${this.address}.`);

    // A failure, such as USE of a dropped database, must not keep the user from reconnecting.
    for (const setting of this.#statementsToReplay)
      await sql
        .query(setting)
        .catch(error =>
          printNotice(`The new connection is without \`${setting}\`. ${errorHeadline(error)}.`),
        );
    return sql;
  }

  #waitForLeader(): Promise<InteractiveSqlConnection> {
    const { frontends, acceptsNonLeader, electionWaitMs, printNotice } = this.#options;
    const policy = { limitMs: electionWaitMs, pauseMs: PAUSE_MS, shouldRetry: () => false };
    let hasAnnouncedWait = false;

    return withRetries<InteractiveSqlConnection>(policy, async isLate => {
      const routes = await reachableFes(frontends);
      const leader = await this.#findLeader(routes);
      if (leader === 'no-privilege') return this.#logInToAny(routes);

      const connectionOrReason =
        leader.address === null
          ? leader.noLeaderReason
          : await this.#logInToLeader(leader.address, routes);
      if (typeof connectionOrReason !== 'string') return connectionOrReason;

      if (isLate()) {
        if (!acceptsNonLeader)
          throw new SqlFailure('no-leader', `No FE leads: ${connectionOrReason}.`);
        const connection = await this.#logInToAny(routes);
        printNotice(
          `No FE leads. ${this.address} answers, but only from its memory: try SHOW PROC '/frontends'.`,
        );
        return connection;
      }

      if (!hasAnnouncedWait)
        printNotice(`No FE leads now. Waiting for at most ${electionWaitMs / 1000} s …`);
      hasAnnouncedWait = true;
      return RETRY_SENTINEL;
    });
  }

  /**
   * Logs in to the leader.
   * @returns the reason if it does not answer, which the other FEs may not have noticed yet
   * @throws SqlFailure if it refuses the login
   */
  async #logInToLeader(
    address: string,
    routes: readonly MachineRoute[],
  ): Promise<InteractiveSqlConnection | string> {
    // If the leader's machine was not reached under this address, which may be a host name, tunnel through another
    // machine.
    const [tunnel] = routes;
    const route = routes.find(fe => fe.address === address) ?? (tunnel && { ...tunnel, address });
    if (route === undefined) return 'no FE was reached';

    try {
      return await this.#logInToAny([route]);
    } catch (error) {
      const isRefusal = error instanceof SqlFailure && !isTransientFailure(error);
      if (!(error instanceof DeployError) || isRefusal) throw error;
      return errorMessageWithoutPeriod(error);
    }
  }

  /** Asks the FEs which one leads, or why none does. @throws DeployError if the password is wrong */
  async #findLeader(
    routes: readonly MachineRoute[],
  ): Promise<{ address: string | null; noLeaderReason: string } | 'no-privilege'> {
    const { frontends, user, password, timeoutMs } = this.#options;
    try {
      const rows = await observeCluster(routes, {
        query_port: frontends.query_port,
        user,
        password,
        timeoutMs,
      });
      return rows.known
        ? { address: rows.value.leader ?? rows.value.answering_fe, noLeaderReason: '' }
        : { address: null, noLeaderReason: rows.reason };
    } catch (error) {
      if (error instanceof SqlFailure && error.kind === 'no-privilege') return 'no-privilege';
      throw error;
    }
  }

  #logInToAny(routes: readonly MachineRoute[]): Promise<InteractiveSqlConnection> {
    this.#candidateFes = routes;
    return this.#feChoice.open(route => this.#logIn(route));
  }

  /** Logs in as the user alone, and leaves the session's variables as the cluster has them. */
  async #logIn(route: MachineRoute): Promise<InteractiveSqlConnection> {
    const { frontends, user, password, timeoutMs } = this.#options;
    const { connect } = sqlAccessToFe(route, {
      query_port: frontends.query_port,
      user,
      password,
      timeoutMs,
    });
    const logInWith = (given: string | null) =>
      connectSql(connect, { user, password: given, queryTimeoutMs: timeoutMs });

    try {
      return await logInWith(password);
    } catch (error) {
      // If access is denied, try again without a password, because the user may not have one yet.
      if (!(error instanceof SqlFailure && error.kind === 'access-denied') || password === null)
        throw error;
      return logInWith(null).catch(() => {
        throw error;
      });
    }
  }
}

/**
 * Connects to the machines of all FEs, and returns routes to those that answer within a second of the first.
 * @throws DeployError if none is reached
 */
export async function reachableFes({
  addresses,
  routeTo,
}: FeAddressesAndConnector): Promise<readonly MachineRoute[]> {
  const routes: MachineRoute[] = [];
  const failures: DeployError[] = [];
  const attempts = addresses.map(address =>
    routeTo(address).then(
      route => void routes.push(route),
      error => {
        if (!(error instanceof DeployError)) throw error;
        failures.push(error);
      },
    ),
  );

  const allEnded = Promise.all(attempts);
  const firstReached = Promise.race(
    attempts.map(attempt => attempt.then(() => (routes.length > 0 ? null : allEnded))),
  );
  await Promise.race([
    allEnded,
    firstReached.then(() => sleep(OTHER_MACHINES_WAIT_MS, null, { ref: false })),
  ]);

  if (routes.length > 0 || failures[0] === undefined) return routes;
  throw failures[0];
}
