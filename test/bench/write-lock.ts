import { createConnection } from 'mysql2/promise';
import { timed } from './waits.ts';

const EACH_MS = 100;

/**
 * Runs `work` while a client changes the comment of a table, which needs the write lock as a commit does. The client sends
 * by the clock, not after each answer, so a long lock counts for every statement that it holds up.
 * @returns the result of `work`, and the milliseconds of each statement
 * @throws if a statement fails
 */
export async function underLockingClient<T>(
  frontend: string,
  table: string,
  work: () => Promise<T>,
): Promise<[result: T, ms: number[]]> {
  const connection = await createConnection({ host: frontend, port: 9030, user: 'root' });
  const sent: Promise<[unknown, number]>[] = [];
  const sending = setInterval(() => {
    const one = timed(connection.query(`ALTER TABLE ${table} COMMENT = "${sent.length}"`));
    one.catch(() => undefined);
    sent.push(one);
  }, EACH_MS);
  try {
    const result = await work().finally(() => clearInterval(sending));
    return [result, (await Promise.all(sent)).map(([, seconds]) => 1000 * seconds)];
  } finally {
    connection.destroy();
  }
}

export const percentile = (values: readonly number[], percent: number): number =>
  [...values].sort((a, b) => a - b)[Math.ceil((values.length * percent) / 100) - 1] ?? Number.NaN;

export function latencyText(ms: readonly number[]): string {
  const at = (percent: number): string => percentile(ms, percent).toFixed(1);
  return `median ${at(50)}, p90 ${at(90)}, p99 ${at(99)}, longest ${at(100)} ms of ${ms.length} statements`;
}
