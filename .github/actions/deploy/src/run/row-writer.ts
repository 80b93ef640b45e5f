import { setTimeout as sleep } from 'node:timers/promises';
import type { WriteProbeRowCounts } from '../planner/verify/interruption.ts';
import type { SqlConnection } from '../remote/starrocks/client.ts';
import { errorHeadline } from '../remote/starrocks/sql-failure.ts';
import { streamLoad } from '../remote/starrocks/stream-load.ts';
import {
  countWrittenRows,
  hasWriteCheckDatabase,
  sendWriteCheckStatement,
  TEST_WRITE_METHODS,
  type TestTableReplicaAndBeCounts,
  type TestWriteMethod,
  WRITE_CHECK_DATABASE,
  WRITE_CHECK_TABLES,
} from '../remote/starrocks/write-check-tables.ts';
import type { ClientProbes } from './client-probes.ts';
import {
  CLIENT_STATEMENT_TIMEOUT_MS,
  ClientSession,
  type FrontendConnectionSettings,
  FrontendFailover,
  STATEMENT_INTERVAL_MS,
} from './client-session.ts';

interface WriterOptions extends FrontendConnectionSettings, TestTableReplicaAndBeCounts {
  readonly http_port: number;
  /** Measures each write, and knows which FEs the run has stopped. */
  readonly probes: Pick<ClientProbes, 'isAway' | 'measure'>;
}

/**
 * Writes numbered rows by INSERT and by Stream Load while a run changes nodes, and reads them back at the end. A failed
 * write is retried with the same number, so no number may be missing at the end.
 */
export class TestRowWriter {
  readonly #options: WriterOptions;
  readonly #session: ClientSession;
  readonly #loadsAt: FrontendFailover;
  readonly #acknowledged: Record<TestWriteMethod, number> = { inserts: 0, loads: 0 };
  readonly #running = new Map<TestWriteMethod, Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #hasTables = false;
  #failure = 'there was no time for it';

  constructor(options: WriterOptions) {
    const isAway = (fe: string): boolean => options.probes.isAway(fe);
    this.#options = options;
    this.#session = new ClientSession(options, isAway);
    this.#loadsAt = new FrontendFailover(options.frontends, isAway);
  }

  /** Why the last attempt failed, as a clause. */
  get failure(): string {
    return this.#failure;
  }

  /** Starts writing. Resolves once the first row is written or has failed. */
  begin(): Promise<void> {
    this.#timer = setInterval(() => {
      for (const kind of TEST_WRITE_METHODS) void this.#next(kind);
    }, STATEMENT_INTERVAL_MS).unref();
    return this.#next('inserts');
  }

  #next(kind: TestWriteMethod): Promise<void> {
    const write = this.#running.get(kind) ?? this.#write(kind).finally(() => this.#running.delete(kind));
    this.#running.set(kind, write);
    return write;
  }

  async #write(kind: TestWriteMethod): Promise<void> {
    if (!this.#hasTables && kind === 'inserts') await this.#ask(sql => this.#makeTables(sql));
    if (!this.#hasTables) return;
    const number = this.#acknowledged[kind] + 1;
    const failure = await this.#options.probes.measure(kind, () =>
      kind === 'inserts' ? this.#insert(number) : this.#load(number),
    );
    if (failure === null) this.#acknowledged[kind] = number;
    else this.#failure = failure;
  }

  async #makeTables(sql: SqlConnection): Promise<void> {
    const { user, replicas, backends } = this.#options;
    // A killed run may have left its tables behind.
    await sendWriteCheckStatement(sql, { kind: 'dropRows' }, user);
    await sendWriteCheckStatement(sql, { kind: 'createRows', replicas, backends }, user);
    this.#hasTables = true;
  }

  #insert(number: number): Promise<void> {
    return this.#session.ask(sql => sendWriteCheckStatement(sql, { kind: 'writeRow', number }, this.#options.user));
  }

  /**
   * Writes one row by Stream Load. The FE redirects it to a BE; that connection is tunnelled through the FE's machine,
   * which can reach every BE.
   */
  async #load(number: number): Promise<void> {
    const { http_port: port, user, password } = this.#options;
    const { forward, ...fe } = await this.#loadsAt.open(async ({ address: host, forward }) => {
      return { host, port, stream: await forward(host, port), forward };
    });
    const signal = AbortSignal.timeout(CLIENT_STATEMENT_TIMEOUT_MS);
    const load = {
      database: WRITE_CHECK_DATABASE,
      table: WRITE_CHECK_TABLES.loads,
      rows: `${number}\n`,
      user,
      password,
      signal,
    };
    await streamLoad(fe, forward, load).catch(error => {
      this.#loadsAt.leave();
      throw signal.aborted ? new Error(`The load got no answer within ${CLIENT_STATEMENT_TIMEOUT_MS / 1000} s`) : error;
    });
  }

  /**
   * Ends the writing, counts the rows and removes them. If some are missing, the tables stay for people to look at.
   * @param limitMs how long to wait for rows that are missing, because StarRocks may show an acknowledged load some
   * seconds later
   */
  async finish(limitMs: number): Promise<WriteProbeRowCounts> {
    clearInterval(this.#timer);
    await Promise.all(this.#running.values());
    const written = this.#acknowledged.inserts + this.#acknowledged.loads;
    const end = performance.now() + limitMs;
    let found: number | null = written === 0 ? 0 : null;
    while (found !== written && performance.now() < end) {
      found = (await this.#ask(sql => this.#count(sql))) ?? found;
      if (found !== written) await sleep(STATEMENT_INTERVAL_MS, undefined, { ref: false });
    }
    if (found === written)
      await this.#ask(sql => sendWriteCheckStatement(sql, { kind: 'dropRows' }, this.#options.user));
    this.#session.close();
    return { written, lost: found === null ? null : written - found };
  }

  async #count(sql: SqlConnection): Promise<number> {
    let found = 0;
    for (const kind of TEST_WRITE_METHODS) found += await countWrittenRows(sql, kind, this.#acknowledged[kind]);
    return found;
  }

  /** Runs `work` on the SQL session. If it fails, stores the error message in `failure` and returns null. */
  #ask<T>(work: (sql: SqlConnection) => Promise<T>): Promise<T | null> {
    return this.#session.ask(work).catch(error => {
      this.#failure = errorHeadline(error);
      return null;
    });
  }
}

/** Removes the test rows that a killed run has left, if there are any. If this fails, the next run tries again. */
export async function dropLeftoverTestRows(access: FrontendConnectionSettings): Promise<void> {
  const session = new ClientSession(access, () => false);
  await session
    .ask(async sql => {
      if (await hasWriteCheckDatabase(sql)) await sendWriteCheckStatement(sql, { kind: 'dropRows' }, access.user);
    })
    .catch(() => undefined);
  session.close();
}
