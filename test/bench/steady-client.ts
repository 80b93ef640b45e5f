import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Named } from '../e2e/cluster-yaml.ts';
import { CLIENT_DATABASE } from '../e2e/writing-client.ts';

export const KINDS = ['reads', 'INSERTs', 'loads'] as const;
export type Kind = (typeof KINDS)[number];

/** One statement of the client. Times are those of `Date.now`. */
export interface Sent {
  readonly kind: Kind;
  readonly begin: number;
  readonly end: number;
  /** null if StarRocks acknowledged it. */
  readonly error: string | null;
}

const FE_PORTS = { sql: 9030, http: 8030 };
export const PROXY_PORTS = { sql: 3306, http: 8080 };

const STATEMENT_OF_CLIENT = new RegExp(
  `^(INSERT INTO|SELECT COUNT\\(DISTINCT id\\) AS found FROM) ${CLIENT_DATABASE.slice(0, 12)}`,
);

/** Whether the client has sent this statement of an audit log. */
export const isStatementOfClient = (statement: string): boolean =>
  STATEMENT_OF_CLIENT.test(statement);

/** How long the client may need to be served, before and after the work. */
const SERVED_MS = 60_000;

/**
 * Runs `work` while a client sends three reads, three INSERTs and three Stream Loads a second to the tables `orders` and `stock`,
 * by default those of a `WritingClient`. The client has a process of its own, so the pauses of a deploy in this one are not among its figures.
 * @returns the result of `work`, and the statements that ended after it began
 */
export async function underSteadyClient<T>(
  frontends: readonly Named[],
  work: () => Promise<T>,
  { ports = FE_PORTS, database = CLIENT_DATABASE } = {},
): Promise<[result: T, sent: readonly Sent[]]> {
  const program = join(import.meta.dirname, 'steady-statements.ts');
  const client = fork(join(import.meta.dirname, '../../compiler/run.mjs'), [
    program,
    database,
    String(ports.sql),
    String(ports.http),
    ...frontends.map(fe => fe.address),
  ]);
  const ended = once(client, 'exit');
  const sent: Sent[] = [];
  client.on('message', one => sent.push(one as Sent));
  const served = async (): Promise<boolean> => {
    const since = Date.now();
    const isServed = () =>
      KINDS.every(kind => sent.some(one => one.kind === kind && one.begin > since && !one.error));
    while (!isServed() && Date.now() < since + SERVED_MS) await sleep(100);
    return isServed();
  };
  try {
    if (!(await served()))
      throw new Error(`The client is not served: ${sent.findLast(one => one.error)?.error}`);
    const begin = Date.now();
    const result = await work();
    await served();
    return [result, sent.filter(({ end }) => end > begin)];
  } finally {
    client.kill();
    await ended;
  }
}

/** Returns the most seconds from sending a statement of this kind until it or a later one was acknowledged. */
export function longestPause(sent: readonly Sent[], kind: Kind): number {
  let [longest, since] = [0, Number.POSITIVE_INFINITY];
  for (const { begin, end, error } of sent.filter(one => one.kind === kind)) {
    longest = Math.max(longest, end - Math.min(since, begin));
    since = error === null ? Number.POSITIVE_INFINITY : Math.min(since, begin);
  }
  return longest / 1000;
}

/** `0 of 371 reads, 2 of 344 INSERTs, 0 of 304 loads`. */
export const failuresText = (sent: readonly Sent[]): string =>
  KINDS.map(kind => {
    const own = sent.filter(one => one.kind === kind);
    return `${own.filter(({ error }) => error !== null).length} of ${own.length} ${kind}`;
  }).join(', ');
