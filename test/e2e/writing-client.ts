import { setTimeout as sleep } from 'node:timers/promises';
import { type Login, query, type Row } from '../faults/ask.ts';
import { patience } from '../lab/real-images.ts';

export const CLIENT_DATABASE = 'orders_of_a_client';

export interface ClientTable {
  readonly name: string;
  /** The columns, the key and the distribution. The column `id` has the client's number of a row. */
  readonly layout: string;
  readonly properties?: Readonly<Record<string, string>>;
  /** The values of a row, in the order of the columns. StarRocks chooses a value that is `DEFAULT`. */
  rowOf(id: number): Readonly<Record<string, number | 'DEFAULT'>>;
}

/** StarRocks repairs the replicas of these two kinds of table in different ways. */
const PLAIN_TABLES: readonly ClientTable[] = Object.entries({
  orders: 'DUPLICATE',
  stock: 'PRIMARY',
}).map(([name, key]) => ({
  name,
  layout: `(id BIGINT NOT NULL) ${key} KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 3`,
  rowOf: id => ({ id }),
}));

interface Schema {
  readonly tables?: readonly ClientTable[];
  /** By default one on each machine with a BE, and at most three. */
  readonly replicas?: number;
}

interface Habits {
  /** Sends a statement once, for a cluster whose login changes. */
  readonly send?: typeof query;
  /** The time between an acknowledged row and the next one. */
  readonly pauseMs?: number;
}

type Answer = readonly Row[] | Error;

/** The statement that tells version and rows of each replica of a table. */
export const replicasOf = (database: string, table: string): string =>
  `SELECT t.TABLET_ID, t.BE_ID, t.MAX_VERSION, t.NUM_ROW FROM information_schema.be_tablets t JOIN information_schema.partitions_meta p ON t.PARTITION_ID = p.PARTITION_ID WHERE p.DB_NAME = '${database}' AND p.TABLE_NAME = '${table}'`;

/** How long a cluster may need to answer, and replicas to get the rows that were written while their BE was away. */
const LIMIT_MS = patience(60_000);
const PAUSE_MS = patience(250);

/** The statement that returns all rows of a table, whatever `sql_select_limit` is. */
export const allRowsOf = (table: string): string => `SELECT * FROM ${table} LIMIT 100000000`;

/** A machine that may have an FE. `ip` is for one whose name this machine cannot resolve. */
export interface Reachable {
  readonly address: string;
  readonly ip?: string;
}

/** The client sends each id once, also after an error, so it can tell a doubled row from a repeated statement. */
interface Ledger {
  readonly table: ClientTable;
  /** The rows below this id were there before the client began. */
  readonly first: number;
  /** Rows below this id may be missing. They must still not be doubled. */
  firstKept: number;
  next: number;
  readonly acknowledged: number[];
}

/** Each row as `table id`. */
interface WrongRows {
  /** Acknowledged, and not there with its values. */
  readonly lost: string[];
  readonly doubled: string[];
  readonly neverSent: string[];
}

const fullNameOf = ({ name }: ClientTable): string => `${CLIENT_DATABASE}.${name}`;

/** Writes rows one after the other, whatever happens to the cluster, and knows which were acknowledged. */
export class WritingClient {
  readonly #frontends: readonly Reachable[];
  readonly #login: Login;
  readonly #habits: Required<Habits>;
  readonly #ledgers: Ledger[] = [];
  #turn = 0;
  #isOver = true;
  #writing = Promise.resolve();

  private constructor(frontends: readonly Reachable[], password: string, habits: Habits) {
    this.#frontends = frontends;
    this.#login = { password, limitMs: patience(4000) };
    this.#habits = { send: query, pauseMs: PAUSE_MS, ...habits };
  }

  /** Resolves when each table has a row. @param frontends machines that may have an FE, now or later */
  static async begin(
    frontends: readonly Reachable[],
    password = '',
    schema: Schema = {},
    habits: Habits = {},
  ): Promise<WritingClient> {
    const client = new WritingClient(frontends, password, habits);
    // A tablet has at most one replica on a machine. On object storage, there are no BEs.
    const machines = new Set((await client.#insist('SHOW BACKENDS')).map(row => row['IP'])).size;
    const { tables = PLAIN_TABLES, replicas = Math.min(3, machines) || 1 } = schema;
    await client.#insist(`CREATE DATABASE IF NOT EXISTS ${CLIENT_DATABASE}`);
    for (const table of tables) {
      const properties = Object.entries({ replication_num: replicas, ...table.properties });
      const list = properties.map(([key, value]) => `"${key}" = "${value}"`).join(', ');
      await client.#insist(
        `CREATE TABLE IF NOT EXISTS ${fullNameOf(table)} ${table.layout} PROPERTIES (${list})`,
      );
      const first = Math.max(0, ...(await client.#rowsIn(table)).map(({ id }) => id)) + 1;
      const ledger = { table, first, firstKept: first, next: first, acknowledged: [] };
      client.#ledgers.push(ledger);
      await client.#repeat(() => client.#write(ledger));
    }
    await client.resume();
    return client;
  }

  /** As `database.table`. */
  get tables(): string[] {
    return this.#ledgers.map(({ table }) => fullNameOf(table));
  }

  /** Rows that the cluster has acknowledged so far. */
  get written(): number {
    return this.#ledgers.reduce((sum, { acknowledged }) => sum + acknowledged.length, 0);
  }

  /** Misses only later rows of these tables, because somebody has accepted the loss of the earlier ones. */
  writeOff(tables: readonly string[]): void {
    for (const ledger of this.#ledgers)
      if (tables.includes(fullNameOf(ledger.table))) ledger.firstKept = ledger.next;
  }

  /** Returns how many acknowledged rows are gone. The client writes on. */
  async lostRows(): Promise<number> {
    return (await this.wrongRows()).lost.length;
  }

  /** Compares the tables with what the client was told. A row whose statement failed may be there once, or not at all. */
  async wrongRows(tables: readonly string[] = this.tables): Promise<WrongRows> {
    const wrong: WrongRows = { lost: [], doubled: [], neverSent: [] };
    for (const ledger of this.#ledgers.filter(({ table }) => tables.includes(fullNameOf(table)))) {
      const { table, first, firstKept } = ledger;
      const acknowledged = ledger.acknowledged.filter(id => id >= firstKept);
      const rows = (await this.#rowsIn(table)).filter(({ id }) => id >= first);
      const found = rows.map(({ id }) => id).sort((a, b) => a - b);
      const intact = new Set(rows.flatMap(({ id, hasItsValues }) => (hasItsValues ? id : [])));
      const named = (id: number): string => `${table.name} ${id}`;
      wrong.lost.push(...acknowledged.filter(id => !intact.has(id)).map(named));
      wrong.doubled.push(...found.filter((id, at) => id === found[at - 1]).map(named));
      wrong.neverSent.push(...found.filter(id => id >= ledger.next).map(named));
    }
    return wrong;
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

  /** Writes again after `end` or `stop`. Does nothing to a client that writes. */
  async resume(): Promise<void> {
    if (!this.#isOver) return;
    await this.#writing;
    this.#isOver = false;
    this.#writing = this.#keepWriting();
  }

  async #rowsIn(table: ClientTable): Promise<{ id: number; hasItsValues: boolean }[]> {
    return (await this.#insist(allRowsOf(fullNameOf(table)))).map(row => {
      const id = Number(row['id']);
      const sent = Object.entries(table.rowOf(id));
      return {
        id,
        hasItsValues: sent.every(
          ([column, value]) => value === 'DEFAULT' || row[column] === `${value}`,
        ),
      };
    });
  }

  async #write(ledger: Ledger): Promise<Answer> {
    const id = ledger.next++;
    const values = Object.values(ledger.table.rowOf(id)).join(', ');
    const answer = await this.#send(`INSERT INTO ${fullNameOf(ledger.table)} VALUES (${values})`);
    if (!(answer instanceof Error)) ledger.acknowledged.push(id);
    return answer;
  }

  async #keepWriting(): Promise<void> {
    while (!this.#isOver) {
      const answer = await this.#write(
        this.#ledgers.reduce((one, other) =>
          other.acknowledged.length < one.acknowledged.length ? other : one,
        ),
      );
      await sleep(answer instanceof Error ? PAUSE_MS : this.#habits.pauseMs);
    }
  }

  /** Counts the tablets whose replicas have not all the same version and the same number of rows. */
  async #differingTablets(): Promise<number> {
    const contents = new Map<string, Set<string>>();
    for (const { table } of this.#ledgers) {
      for (const row of await this.#insist(replicasOf(CLIENT_DATABASE, table.name))) {
        const tablet = `${table.name} ${row['TABLET_ID']}`;
        contents.set(
          tablet,
          (contents.get(tablet) ?? new Set()).add(`${row['MAX_VERSION']} ${row['NUM_ROW']}`),
        );
      }
    }
    return [...contents.values()].filter(one => one.size > 1).length;
  }

  #insist(statement: string): Promise<readonly Row[]> {
    return this.#repeat(() => this.#send(statement));
  }

  /** Asks one FE after the other until one has done it. Throws the last error when the time is over. */
  async #repeat(ask: () => Promise<Answer>): Promise<readonly Row[]> {
    const late = performance.now() + LIMIT_MS;
    for (;;) {
      const answer = await ask();
      if (!(answer instanceof Error)) return answer;
      if (performance.now() > late)
        throw new Error(`No FE did this for the client: ${answer.message}`);
      await sleep(PAUSE_MS);
    }
  }

  /** Stays with one FE until that fails, as a driver does. */
  #send(statement: string): Promise<Answer> {
    const { address = '', ip = address } =
      this.#frontends[this.#turn % this.#frontends.length] ?? {};
    return this.#habits.send(ip, statement, this.#login).catch((error: Error) => {
      this.#turn += 1;
      return new Error(`${statement}: ${error.message}`);
    });
  }
}
