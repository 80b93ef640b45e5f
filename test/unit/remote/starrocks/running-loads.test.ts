import { expect, it } from 'vitest';
import type { SqlConnection } from '#deploy/remote/starrocks/client.ts';
import {
  type OpenTransactionIdsByDatabase,
  RunningLoadsWaiter,
  readOpenLoads,
} from '#deploy/remote/starrocks/running-jobs.ts';
import { SqlFailure } from '#deploy/remote/starrocks/sql-failure.ts';

/** Gives these answers, and then the last one again and again. */
function leader(...answers: (string[] | null)[]) {
  const seen = { reads: 0 };
  const read = async (): Promise<OpenTransactionIdsByDatabase | null> => {
    const ids = answers[Math.min(seen.reads++, answers.length - 1)] ?? null;
    return ids && new Map([['10004', ids]]);
  };
  return { seen, read };
}

it('the wait for running loads covers those that ran when it began, and no later ones', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 60_000, minimumWaitMs: 0, pollMs: 0 });
  const { seen, read } = leader(null, ['1', '2'], ['2', '3'], null, ['3', '4']);
  await waits.wait(read);
  expect([seen.reads, waits.overdue]).toEqual([5, 0]);
});

it('the wait gives up on a load at the timeout, and does not wait for that load again', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 50, minimumWaitMs: 0, pollMs: 1 });
  await waits.wait(leader(['1']).read);
  const { seen, read } = leader(['1']);
  await waits.wait(read);
  expect([seen.reads, waits.overdue]).toEqual([1, 1]);
});

it('the wait for running loads ends when the run is cancelled', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 600_000, minimumWaitMs: 0, pollMs: 0 });
  const cancel = new AbortController();
  await waits.wait(leader(['1']).read, { onProgress: () => cancel.abort(), signal: cancel.signal });
  expect(waits.overdue).toBe(0);
});

it('counts the transactions that are not committed yet, in the databases that still exist', async () => {
  const query = async (text: string) => {
    if (text === "SHOW PROC '/transactions'") return [{ DbId: '10004' }, { DbId: '99' }];
    if (text.includes('/99/')) throw new SqlFailure('does-not-exist', 'databaseTransactionMgr[99] does not exist.');
    return ['PREPARE', 'PREPARED', 'COMMITTED'].map((TransactionStatus, at) => ({
      TransactionId: `${at}`,
      TransactionStatus,
    }));
  };
  expect(await readOpenLoads({ query } as unknown as SqlConnection, null)).toEqual(new Map([['10004', ['0', '1']]]));
});
