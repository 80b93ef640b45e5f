import { setTimeout as sleep } from 'node:timers/promises';
import { type Login, query, type Row } from '../faults/ask.ts';
import { patience } from '../lab/real-images.ts';
import type { Named } from './cluster-yaml.ts';

export const CLIENT_DATABASE = 'orders_of_a_client';

/** StarRocks repairs the replicas of these two kinds of table in different ways. */
const TABLES = { orders: 'DUPLICATE KEY', stock: 'PRIMARY KEY' } as const;
type Table = keyof typeof TABLES;
const NAMES = Object.keys(TABLES) as readonly Table[];

/** The statement that tells version and rows of each replica of a table. */
export const replicasOf = (database: string, table: string): string =>
  `SELECT t.TABLET_ID, t.BE_ID, t.MAX_VERSION, t.NUM_ROW FROM information_schema.be_tablets t JOIN information_schema.partitions_meta p ON t.PARTITION_ID = p.PARTITION_ID WHERE p.DB_NAME = '${database}' AND p.TABLE_NAME = '${table}'`;

/** How long a cluster may need to answer, and replicas to get the rows that were written while their BE was away. */
const LIMIT_MS = patience(60_000);
const PAUSE_MS = patience(250);

/** Writes rows one after the other, whatever happens to the cluster, and knows which were acknowledged. */
export class WritingClient {
  readonly #frontends: readonly Named[];
  readonly #login: Login;
  readonly #acknowledged: Record<Table, number> = { orders: 0, stock: 0 };
  #turn = 0;
  #isOver = false;
  #writing = Promise.resolve();

  private constructor(frontends: readonly Named[], password: string) {
    this.#frontends = frontends;
    this.#login = { password, limitMs: patience(4000) };
  }

  /** Resolves when each table has a row. @param frontends machines that may have an FE, now or later */
  static async begin(frontends: readonly Named[], password = ''): Promise<WritingClient> {
    const client = new WritingClient(frontends, password);
    const replicas = Math.min(3, (await client.#insist('SHOW BACKENDS')).length);
    await client.#insist(`CREATE DATABASE IF NOT EXISTS ${CLIENT_DATABASE}`);
    for (const table of NAMES) {
      await client.#insist(
        `CREATE TABLE IF NOT EXISTS ${CLIENT_DATABASE}.${table} (id BIGINT NOT NULL) ${TABLES[table]} (id) DISTRIBUTED BY HASH (id) BUCKETS 3 PROPERTIES ("replication_num" = "${replicas}")`,
      );
      await client.#insist(client.#nextRow(table));
      client.#acknowledged[table] += 1;
    }
    client.#writing = client.#keepWriting();
    return client;
  }

  /** Rows that the cluster has acknowledged so far. */
  get written(): number {
    return NAMES.reduce((sum, table) => sum + this.#acknowledged[table], 0);
  }

  /** Returns how many acknowledged rows are gone. The client writes on. */
  async lostRows(): Promise<number> {
    let lost = 0;
    for (const table of NAMES) {
      const last = this.#acknowledged[table];
      const counting = `SELECT COUNT(DISTINCT id) AS found FROM ${CLIENT_DATABASE}.${table} WHERE id <= ${last}`;
      const [row] = await this.#insist(counting);
      lost += last - Number(row?.['found']);
    }
    return lost;
  }

  /** Stops writing. Returns how many acknowledged rows are gone, and how many tablets have replicas that stay different. */
  async end(): Promise<{ readonly lost: number; readonly differing: number }> {
    this.stop();
    await this.#writing;
    const late = performance.now() + LIMIT_MS;
    let differing = await this.#differingTablets();
    while (differing > 0 && performance.now() < late) {
      await sleep(PAUSE_MS);
      differing = await this.#differingTablets();
    }
    return { lost: await this.lostRows(), differing };
  }

  stop(): void {
    this.#isOver = true;
  }

  #nextRow(table: Table): string {
    return `INSERT INTO ${CLIENT_DATABASE}.${table} VALUES (${this.#acknowledged[table] + 1})`;
  }

  async #keepWriting(): Promise<void> {
    while (!this.#isOver) {
      const table = this.#acknowledged.orders > this.#acknowledged.stock ? 'stock' : 'orders';
      if (!((await this.#send(this.#nextRow(table))) instanceof Error)) this.#acknowledged[table] += 1;
      await sleep(PAUSE_MS);
    }
  }

  /** Counts the tablets whose replicas have not all the same version and the same number of rows. */
  async #differingTablets(): Promise<number> {
    const contents = new Map<string, Set<string>>();
    for (const table of NAMES) {
      for (const row of await this.#insist(replicasOf(CLIENT_DATABASE, table))) {
        const tablet = `${table} ${row['TABLET_ID']}`;
        contents.set(tablet, (contents.get(tablet) ?? new Set()).add(`${row['MAX_VERSION']} ${row['NUM_ROW']}`));
      }
    }
    return [...contents.values()].filter(one => one.size > 1).length;
  }

  /** Asks one FE after the other until one has done it. Throws the last error when the time is over. */
  async #insist(statement: string): Promise<readonly Row[]> {
    const late = performance.now() + LIMIT_MS;
    for (;;) {
      const answer = await this.#send(statement);
      if (!(answer instanceof Error)) return answer;
      if (performance.now() > late) throw new Error(`No FE did this for the client: ${statement}: ${answer.message}`);
      await sleep(PAUSE_MS);
    }
  }

  /** Stays with one FE until that fails, as a driver does. */
  #send(statement: string): Promise<readonly Row[] | Error> {
    const { address = '' } = this.#frontends[this.#turn % this.#frontends.length] ?? {};
    return query(address, statement, this.#login).catch((error: Error) => {
      this.#turn += 1;
      return error;
    });
  }
}
