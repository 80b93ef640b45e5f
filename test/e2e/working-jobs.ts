/** The jobs of a warehouse on a working day. Each knows only what StarRocks has told it. */
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { createConnection } from 'mysql2/promise';
import { $ } from 'zx';
import type { Row } from '../faults/ask.ts';
import { patience } from '../lab/real-images.ts';
import { allRowsOf } from './writing-client.ts';

/** Each of these jobs writes into a table of its name, in the database `live`. */
const LOADERS = ['flink_a', 'flink_b', 'long_load', 'stream_loads', 'inserts'] as const;

type Loader = (typeof LOADERS)[number];
export type JobName = Loader | 'dbt' | 'long_query';

/** One round of a job: a transaction, a statement, or a rebuild. Times are milliseconds since the epoch. */
export interface Round {
  readonly job: JobName;
  /** The row that it writes. No job sends a row twice. */
  readonly id: number;
  readonly beganMs: number;
  endedMs: number | null;
  error: string | null;
}

interface Addresses {
  readonly proxies: readonly string[];
  readonly frontends: readonly string[];
}

const [PROXY_SQL_PORT, PROXY_HTTP_PORT, FE_HTTP_PORT] = [3306, 8080, 8030];
const CHECKPOINT_MS = patience(9000);
/** Longer than a BE takes to stop, by the clock of its StarRocks. */
const LONG_LOAD_MS = patience(45_000);
const QUERY_SECONDS = patience(4000) / 1000;
const PAUSE_MS = patience(1000);
const ANSWER_MS = 120_000;
const CURL_COULD_NOT_CONNECT = 7;

const LAYOUT = '(id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 2';

function accepts(host: string, port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect({ host, port });
    const told = (isOpen: boolean) => () => {
      socket.destroy();
      resolve(isOpen);
    };
    socket.setTimeout(3000, told(false)).once('connect', told(true)).once('error', told(false));
  });
}

export class WorkingJobs {
  readonly rounds: Round[] = [];
  readonly #addresses: Addresses;
  readonly #running: Promise<unknown>[] = [];
  #isOver = false;

  constructor(addresses: Addresses) {
    this.#addresses = addresses;
  }

  async start(): Promise<void> {
    for (const database of ['live', 'dw']) await this.#sql(`CREATE DATABASE ${database}`);
    for (const table of [...LOADERS.map(name => `live.${name}`), 'dw.totals'])
      await this.#sql(`CREATE TABLE ${table} ${LAYOUT}`);

    this.#running.push(
      this.#repeat('flink_a', 0, id => this.#transact('flink_a', id, CHECKPOINT_MS)),
      sleep(CHECKPOINT_MS / 2).then(() =>
        this.#repeat('flink_b', 0, id => this.#transact('flink_b', id, CHECKPOINT_MS)),
      ),
      this.#repeat('stream_loads', PAUSE_MS, id => this.#streamLoad(id)),
      this.#repeat('inserts', PAUSE_MS, id => this.#sql(`INSERT INTO live.inserts VALUES (${id})`)),
      this.#repeat('dbt', 5 * PAUSE_MS, id => this.#rebuild(id)),
      this.#repeat('long_query', 0, () => this.#sql(`SELECT sleep(${QUERY_SECONDS})`)),
    );
  }

  startLongLoad(): void {
    this.#running.push(
      this.#play('long_load', id => this.#transact('long_load', id, LONG_LOAD_MS)),
    );
  }

  /** Lets each job finish its round. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
  }

  /** Compares the tables with the rounds, after `stop`. The row of a round that has failed may be there once, or not at all. */
  async wrongRows(): Promise<string[]> {
    const idsIn = async (table: string) =>
      (await this.#sql(allRowsOf(table))).map(row => Number(row['id']));

    const wrong: string[] = [];
    for (const loader of LOADERS) {
      const found = await idsIn(`live.${loader}`);
      const sent = this.rounds.filter(({ job }) => job === loader);
      for (const { id, error } of sent) {
        const count = found.filter(one => one === id).length;
        if (count > 1 || (count === 0 && error === null))
          wrong.push(`${loader} has the row ${id} ${count} times`);
      }
      for (const id of found.filter(one => sent.every(round => round.id !== one)))
        wrong.push(`${loader} has the row ${id}, which nobody has sent`);
    }

    const lastBuild = this.rounds.findLast(({ job }) => job === 'dbt');
    const totals = await idsIn('dw.totals');
    if (totals.join() !== String(lastBuild?.id))
      wrong.push(`totals has the rows [${totals}] after the build ${lastBuild?.id}`);
    return wrong;
  }

  async #repeat(job: JobName, pauseMs: number, work: (id: number) => Promise<unknown>) {
    while (!this.#isOver) {
      const { error } = await this.#play(job, work);
      await sleep(error === null ? pauseMs : Math.max(pauseMs, PAUSE_MS));
    }
  }

  async #play(job: JobName, work: (id: number) => Promise<unknown>): Promise<Round> {
    const id = this.rounds.length + 1;
    const round: Round = { job, id, beganMs: Date.now(), endedMs: null, error: null };
    this.rounds.push(round);

    round.error = await work(id).then(
      () => null,
      (error: unknown) => String(error).replace(/\s+/g, ' '),
    );
    round.endedMs = Date.now();
    return round;
  }

  /** A prepared transaction survives every restart, so its loader repeats the commit, as Flink does after a failure. */
  async #transact(table: Loader, id: number, openMs: number): Promise<void> {
    const headers = ['db: live', `table: ${table}`, `label: ${table}-${id}`, 'timeout: 900'];
    const step = (verb: string, row?: number) =>
      this.#load(this.#addresses.frontends, FE_HTTP_PORT, `transaction/${verb}`, { headers, row });

    try {
      await step('begin');
      await step('load', id);
      await sleep(openMs);
      await step('prepare');
    } catch (error) {
      await insist(() => step('rollback'), /"Status"/).catch(() => undefined);
      throw error;
    }
    await insist(() => step('commit'));
  }

  #streamLoad(row: number): Promise<void> {
    const { proxies } = this.#addresses;
    return this.#load(proxies, PROXY_HTTP_PORT, 'live/stream_loads/_stream_load', { row });
  }

  async #rebuild(id: number): Promise<void> {
    for (const statement of [
      'DROP TABLE IF EXISTS dw.totals__dbt_tmp FORCE',
      `CREATE TABLE dw.totals__dbt_tmp ${LAYOUT}`,
      `INSERT INTO dw.totals__dbt_tmp VALUES (${id})`,
      'ALTER TABLE dw.totals SWAP WITH totals__dbt_tmp',
      'DROP TABLE IF EXISTS dw.totals__dbt_tmp FORCE',
    ])
      await this.#sql(statement);
  }

  /** Goes to the next address only if it has got no connection, and so has sent nothing. */
  async #load(
    hosts: readonly string[],
    port: number,
    path: string,
    {
      headers = [],
      row,
    }: { readonly headers?: readonly string[]; readonly row?: number | undefined },
  ): Promise<void> {
    const words = [
      ...[
        '-sS',
        '-m',
        `${ANSWER_MS / 1000}`,
        '--noproxy',
        '*',
        '--location-trusted',
        '-u',
        'root:',
      ],
      ...['Expect: 100-continue', ...headers].flatMap(header => ['-H', header]),
      ...(row === undefined ? ['-X', 'POST'] : ['-X', 'PUT', '--data-binary', `${row}`]),
    ];
    const curl = $({ nothrow: true, quiet: true });

    for (const host of hosts) {
      if (!(await accepts(host, port))) continue;
      const { exitCode, stdout, stderr } =
        await curl`curl ${words} ${`http://${host}:${port}/api/${path}`}`;
      if (/"Status": ?"(OK|Success)"/.test(stdout)) return;
      if (exitCode !== CURL_COULD_NOT_CONNECT) throw new Error(`${path}: ${stderr}${stdout}`);
    }
    throw new Error(`${path}: no connection through ${hosts}`);
  }

  /** The same over a new connection through a proxy. */
  async #sql(sql: string): Promise<Row[]> {
    const reasons: string[] = [];
    for (const host of this.#addresses.proxies) {
      const login = { host, port: PROXY_SQL_PORT, user: 'root', connectTimeout: patience(5000) };
      const connection = await createConnection(login).catch(
        error => void reasons.push(`${error}`),
      );
      if (connection === undefined) continue;

      connection.on('error', () => undefined);
      const [rows] = await connection
        .query({ sql, timeout: ANSWER_MS })
        .catch(error => Promise.reject(new Error(`${sql}: ${error}`)))
        .finally(() => connection.destroy());
      return Array.isArray(rows) ? (rows as Row[]) : [];
    }
    throw new Error(`${sql}: no connection: ${reasons}`);
  }
}

/** Repeats a request for up to two minutes. @param final errors after which a further try is of no use */
async function insist(send: () => Promise<void>, final?: RegExp): Promise<void> {
  const lateMs = Date.now() + ANSWER_MS;
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (Date.now() > lateMs || final?.test(String(error))) throw error;
    }
    await sleep(PAUSE_MS);
  }
}
