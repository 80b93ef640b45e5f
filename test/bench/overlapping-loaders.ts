import { setTimeout as sleep } from 'node:timers/promises';
import { PROXY_PORTS } from './steady-client.ts';

/** Longer than all clients would wait for a load. */
const TRANSACTION_MS = 40_000;

interface Loaded {
  readonly transactions: number;
  /** The answers that were no success. */
  readonly failures: readonly string[];
}

/**
 * Runs `work` while two loaders commit one transaction after the other into the tables `orders` and `stock`, half a
 * transaction apart. Each goes through one of the proxies.
 */
export async function besideOverlappingLoaders<T>(
  [firstProxy, secondProxy]: readonly [string, string],
  database: string,
  work: () => Promise<T>,
): Promise<[result: T, loaded: Loaded]> {
  const failures: string[] = [];
  let transactions = 0;
  let isOver = false;

  const keepLoading = async (proxy: string, table: string): Promise<void> => {
    while (!isOver) {
      transactions += 1;
      const label = `${table}-${Date.now()}`;
      const headers = { authorization: `Basic ${btoa('root:')}`, db: database, table, label };

      for (const verb of ['begin', 'load', 'prepare', 'commit']) {
        const request = verb === 'load' ? { method: 'PUT', body: '0\n' } : { method: 'POST' };
        const url = `http://${proxy}:${PROXY_PORTS.http}/api/transaction/${verb}`;
        const answer = await fetch(url, { ...request, headers }).then(one => one.text(), String);
        if (!/"Status": ?"OK"/.test(answer)) failures.push(`${verb} of ${label}: ${answer}`);
        if (verb === 'load' && !isOver) await sleep(TRANSACTION_MS);
      }
    }
  };

  const first = keepLoading(firstProxy, 'orders');
  await sleep(TRANSACTION_MS / 2);
  const second = keepLoading(secondProxy, 'stock');

  const result = await work().finally(() => {
    isOver = true;
  });
  await Promise.all([first, second]);
  return [result, { transactions, failures }];
}
