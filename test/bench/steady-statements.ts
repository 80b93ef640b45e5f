/**
 * `steady-statements.ts DATABASE SQL_PORT HTTP_PORT HOST …`: the process of `underSteadyClient`. It repeats no statement, and shares no code with the
 * probes of a deploy, whose figures it checks.
 */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import type { Kind, Sent } from './steady-client.ts';

const EACH_MS = 1000 / 3;
const ANSWER_MS = 20_000;
const [database, sqlPort, httpPort, ...frontends] = process.argv.slice(2);

/** Stays with one FE until a connection to it breaks, as a driver does that knows all of them. */
class Frontends {
  #turn = 0;

  async open<T>(connect: (host: string) => Promise<T>): Promise<T> {
    for (let left = frontends.length; ; left -= 1) {
      try {
        return await connect(frontends[this.#turn % frontends.length] ?? '');
      } catch (error) {
        this.leave();
        if (left === 1 || (error as NodeJS.ErrnoException).code !== 'ECONNREFUSED') throw error;
      }
    }
  }

  leave(): void {
    this.#turn += 1;
  }
}

/** Keeps its connection until that breaks, and tests it before each use, as the pool of the manual does. */
function session(): (sql: string) => Promise<void> {
  const any = new Frontends();
  let connection: Connection | null = null;
  const drop = (broken: Connection): void => {
    broken.destroy();
    if (connection !== broken) return;
    connection = null;
    any.leave();
  };
  const connect = async (host: string): Promise<Connection> => {
    const opened = await createConnection({
      host,
      port: Number(sqlPort),
      user: 'root',
      connectTimeout: ANSWER_MS,
    });
    return opened.on('error', () => drop(opened));
  };
  return async sql => {
    const kept = connection;
    await kept?.ping().catch(() => drop(kept));
    connection ??= await any.open(connect);
    const used = connection;
    await used.query({ sql, timeout: ANSWER_MS }).catch(error => {
      if (error.sqlMessage === undefined) drop(used);
      throw error;
    });
  };
}

async function put(
  url: string,
  body: string,
): Promise<{ readonly location: string | undefined; readonly answer: string }> {
  const headers = { expect: '100-continue', 'content-length': body.length };
  const signal = AbortSignal.timeout(ANSWER_MS);
  const sent = request(url, { method: 'PUT', auth: 'root:', headers, agent: false, signal });
  sent.on('continue', () => sent.end(body)).on('error', () => undefined);
  try {
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return { location: response.headers.location, answer: await text(response) };
  } finally {
    sent.destroy();
  }
}

function loader(): (row: number) => Promise<void> {
  const any = new Frontends();
  return async row => {
    const path = `/api/${database}/stock/_stream_load`;
    const first = await any.open(host => put(`http://${host}:${httpPort}${path}`, `${row}\n`));
    const { answer } = first.location === undefined ? first : await put(first.location, `${row}\n`);
    const { Status, Message } = JSON.parse(answer);
    if (Status !== 'Success' && Status !== 'Publish Timeout') throw new Error(Message ?? answer);
  };
}

async function keepSending(kind: Kind, send: (row: number) => Promise<void>): Promise<void> {
  for (let row = 1; ; row += 1) {
    const begin = Date.now();
    const error = await send(row).then(
      () => null,
      (failure: Error) => failure.message || String(failure),
    );
    process.send?.({ kind, begin, end: Date.now(), error } satisfies Sent);
    await sleep(Math.max(0, begin + EACH_MS - Date.now()));
  }
}

process.on('disconnect', () => process.exit());
const [read, insert] = [session(), session()];
await Promise.all([
  keepSending('reads', row =>
    read(`SELECT COUNT(DISTINCT id) AS found FROM ${database}.stock WHERE id <= ${row}`),
  ),
  keepSending('INSERTs', row => insert(`INSERT INTO ${database}.orders VALUES (${row})`)),
  keepSending('loads', loader()),
]);
