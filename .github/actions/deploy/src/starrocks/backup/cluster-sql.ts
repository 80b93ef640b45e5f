import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError, orNull } from '../../error.ts';
import type { Sql } from '../client.ts';
import type { Ask } from '../cluster-state.ts';
import { aboutPassword, login } from '../login.ts';
import type { SqlWay } from '../replace-password.ts';
import type { SqlRow } from '../rows.ts';
import { SqlFailure } from '../sql-failure.ts';
import { passes } from '../texts.ts';

interface Options {
  /** The FEs whose machines are reached now. */
  readonly frontends: () => readonly Ask[];
  /** Returns the address of the leader's machine; null if no FE tells. */
  readonly leader: () => Promise<string | null>;
  readonly way: (ask: Ask) => SqlWay;
  readonly password: string | null;
  /** Limit of each query in StarRocks, in seconds: it goes on with one that nobody waits for any more. */
  readonly querySeconds: number;
  /** Connects again to machines whose connection has broken. @returns false if that would do harm now */
  readonly reconnect: () => Promise<boolean>;
  readonly limitMs: number;
  readonly pauseMs: number;
}

/**
 * Speaks to the cluster for hours: in one session as long as it lasts, then through any other FE. Waits while no FE leads.
 * So a statement may arrive twice.
 */
export class ClusterSql {
  readonly #options: Options;
  #sql: Sql | null = null;
  /** Addresses of the FE of this session, and of the one that led when somebody asked last. */
  #at: string | null = null;
  #leader: string | null = null;

  constructor(options: Options) {
    this.#options = options;
  }

  /** @throws DeployError if StarRocks refuses, or after `limitMs` without an answer */
  async query(statement: string): Promise<SqlRow[]> {
    const { limitMs, pauseMs, reconnect } = this.#options;
    const end = performance.now() + limitMs;
    for (;;) {
      try {
        this.#sql ??= await this.#logIn();
        return await this.#sql.query(statement);
      } catch (error) {
        if (!(error instanceof DeployError) || !mayPass(error) || performance.now() >= end) throw error;
        this.close();
        if (!(error instanceof SqlFailure) && !(await reconnect())) throw error;
      }
      await sleep(pauseMs);
    }
  }

  /** For a statement that every FE answers by itself. Another FE answers only if the leader cannot be reached. */
  async ofLeader(statement: string): Promise<SqlRow[]> {
    this.#leader = (await this.#options.leader()) ?? this.#leader;
    if (this.#leader !== null && this.#leader !== this.#at) this.close();
    return this.query(statement);
  }

  /** For a statement that must not arrive twice. @throws DeployError, also if only the answer got lost */
  async once(statement: string): Promise<SqlRow[]> {
    try {
      this.#sql ??= await this.#logIn();
      return await this.#sql.query(statement);
    } catch (error) {
      if (!(error instanceof SqlFailure) || passes(error.fault)) this.close();
      throw error;
    }
  }

  /** Asks once, because the statement may be too slow for the limit of a query. @returns null if there is no answer */
  ask(statement: string): Promise<SqlRow[] | null> {
    return orNull(this.once(statement));
  }

  async #logIn(): Promise<Sql> {
    const { frontends, way, password, querySeconds } = this.#options;
    let last: unknown = new SqlFailure('no-leader', 'No FE can be reached.');
    const leads = ({ address }: Ask): number => Number(address === this.#leader);
    for (const ask of frontends().toSorted((a, b) => leads(b) - leads(a))) {
      try {
        const { sql } = await login({ ...way(ask), password });
        await sql.query(`SET query_timeout = ${querySeconds}`);
        // Otherwise an FE may answer COUNT(*) from stored numbers, which are wrong for minutes after a restore.
        await sql.query('SET enable_rewrite_simple_agg_to_meta_scan = false');
        this.#at = ask.address;
        return sql;
      } catch (error) {
        if (aboutPassword(error)) throw error;
        last = error;
      }
    }
    throw last;
  }

  close(): void {
    this.#sql?.close();
    this.#sql = null;
  }
}

/** An error that is not of StarRocks is of the way there. */
const mayPass = (error: DeployError): boolean =>
  error instanceof SqlFailure ? passes(error.fault) : !aboutPassword(error);
