import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { OpenTransaction } from '#deploy/planner/world/replicas/drain-facts.ts';
import {
  readOpenTransactions,
  readUnfinishedTransactions,
} from '#deploy/remote/starrocks/loads/open-transactions.ts';
import {
  combineJobs,
  RunningLoadsWaiter,
  readWritingLoads,
} from '#deploy/remote/starrocks/loads/running-jobs.ts';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { recordedRows } from '../recorded-troubles.ts';

const load = (id: string): OpenTransaction => ({
  id,
  database: { id: '10004', name: 'shop' },
  label: `load_${id}`,
  is_prepared: false,
  age_seconds: 5,
  seconds_until_timeout: 295,
});

/** Gives these answers, and then the last one again and again. */
function leader(...answers: (string[] | null)[]) {
  const seen = { reads: 0 };
  const read = async (): Promise<OpenTransaction[] | null> => {
    const ids = answers[Math.min(seen.reads++, answers.length - 1)] ?? null;
    return ids?.map(load) ?? null;
  };
  return { seen, read };
}

it('the wait for running loads covers those that ran when it began, and no later ones', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 60_000, minimumWaitMs: 0, pollMs: 0 });
  const { seen, read } = leader(null, ['1', '2'], ['2', '3'], null, ['3', '4']);
  await waits.wait(read);
  expect([seen.reads, waits.overdue]).toEqual([5, []]);
});

it('the wait gives up on a load at the timeout, and does not wait for that load again', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 50, minimumWaitMs: 0, pollMs: 1 });
  await waits.wait(leader(['1']).read);
  const { seen, read } = leader(['1']);
  await waits.wait(read);
  expect([seen.reads, waits.overdue]).toEqual([1, [load('1')]]);
});

it('a BE does not stop under a protected load, which gets more time than the usual wait', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 0, minimumWaitMs: 0, pollMs: 1 });
  const { seen, read } = leader(['1'], ['1'], []);
  await waits.wait(read, {}, 60_000);
  expect([seen.reads, waits.overdue]).toEqual([3, []]);

  await expect(waits.wait(leader(['1']).read, {}, 20)).rejects.toMatchObject({
    problem: {
      code: 'E_JOBS_RUNNING',
      message: expect.stringContaining('the load load_1 in shop'),
    },
  });
});

it('a load that outlasts the wait after a restart is not reported as harmed', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 0, minimumWaitMs: 0, pollMs: 1 });
  await waits.waitAfterReturn(leader(['1']).read);
  expect(waits.overdue).toEqual([]);
});

it('a BE does not stop if the leader never shows its loads', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 0, minimumWaitMs: 0, pollMs: 1 });
  await expect(waits.wait(leader(null).read, {}, 20)).rejects.toMatchObject({
    problem: { code: 'E_JOBS_RUNNING' },
  });
});

it('a broker load counts by its transaction, and by the metrics only if the transactions are unread', () => {
  const metrics = knownValue(new Map([['load', 1]]));
  expect(combineJobs([metrics], knownValue([load('1')]))).toEqual(
    knownValue({ counts: new Map(), loads: [load('1')] }),
  );
  expect(combineJobs([metrics], unknownWithReason('full'))).toEqual(
    knownValue({ counts: new Map([['load', 1]]), loads: null }),
  );
});

it('an open load does not hide that the backups are unread', () => {
  expect(combineJobs([unknownWithReason('no answer')], knownValue([load('1')])).known).toBe(false);
});

it('a prepared transaction keeps no BE from stopping', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 0, minimumWaitMs: 0, pollMs: 1 });
  const prepared = { ...load('1'), is_prepared: true };
  await waits.wait(async () => [prepared], {}, 600_000);
  expect(waits.overdue).toEqual([prepared]);
});

it('a load counts as a job once it has written for longer than a node takes to stop', async () => {
  const frontends = recordedRows('healthy', 'SHOW FRONTENDS');
  const [now = '', longAgo] = [frontends[0]?.['LastHeartbeat'], '2020-01-01 00:00:00'];
  const open = [
    ['PREPARE', longAgo],
    ['PREPARE', now],
    ['PREPARED', longAgo],
  ].map(([TransactionStatus, PrepareTime], at) => ({
    TransactionId: `${at}`,
    Label: 'l',
    TransactionStatus,
    PrepareTime,
  }));
  const query = async (text: string) => {
    if (text === "SHOW PROC '/transactions'") return [{ DbId: '10004' }];
    return text === 'SHOW FRONTENDS' ? frontends : open;
  };

  expect(await readWritingLoads({ query } as unknown as SqlConnection, 'long')).toMatchObject([
    { id: '0' },
  ]);
});

describe('a short load', () => {
  const frontends = recordedRows('healthy', 'SHOW FRONTENDS');
  const row = (TransactionId: string, more = {}) => ({
    TransactionId,
    Label: 'l',
    TransactionStatus: 'PREPARE',
    LoadJobSourceType: 'BACKEND_STREAMING',
    PrepareTime: frontends[0]?.['LastHeartbeat'],
    ...more,
  });

  /** The leader shows these rows, one list for each reading. */
  async function countIn(DbName: string, counted: 'long' | 'all', ...readings: object[][]) {
    const query = async (text: string) => {
      if (text === "SHOW PROC '/transactions'") return [{ DbId: '10004', DbName }];
      return text === 'SHOW FRONTENDS' ? frontends : readings.shift();
    };
    return (await readWritingLoads({ query } as unknown as SqlConnection, counted, 0)).length;
  }

  it('counts if it outlasts a moment, and only if asked for', async () => {
    const readings = [
      [row('1'), row('2')],
      [row('2'), row('3')],
    ];
    expect(await countIn('shop', 'all', ...readings)).toBe(1);
    expect(await countIn('shop', 'long', ...readings)).toBe(0);
  });

  const task = row('1', { LoadJobSourceType: 'ROUTINE_LOAD_TASK' });

  it.each([
    ['another has taken its place', 'shop', row('1'), row('2')],
    ['it has all its rows by now', 'shop', row('1'), row('1', { TransactionStatus: 'PREPARED' })],
    ['it is a task of a routine load', 'shop', task, task],
    ["it writes StarRocks' statistics", '_statistics_', row('1'), row('1')],
    ["it is the run's own test write", 'starrocks_ha_write_check', row('1'), row('1')],
  ])('does not count if %s', async (_, database, first, second) => {
    expect(await countIn(database, 'all', [first], [second])).toBe(0);
  });
});

it('the wait for running loads ends when the run is cancelled', async () => {
  const waits = new RunningLoadsWaiter({ limitMs: 600_000, minimumWaitMs: 0, pollMs: 0 });
  const cancel = new AbortController();
  await waits.wait(leader(['1']).read, { onProgress: () => cancel.abort(), signal: cancel.signal });
  expect(waits.overdue).toEqual([]);
});

it('the wait for running loads names the oldest one that is left', async () => {
  const said: string[] = [];
  const waits = new RunningLoadsWaiter({ limitMs: 60_000, minimumWaitMs: 0, pollMs: 0 });
  await waits.wait(leader(['1', '2', '3'], ['2', '3'], []).read, {
    onProgress: text => said.push(text),
  });
  expect(said).toEqual([
    expect.stringMatching(/^2 loads left, the oldest load_2 in shop \(since [\d:]{8} UTC\)$/),
  ]);
});

it('a long Stream Load that has just committed is unfinished, and as young as its commit', async () => {
  const frontends = recordedRows('healthy', 'SHOW FRONTENDS');
  const committed = {
    TransactionId: '1',
    Label: 'load',
    TransactionStatus: 'COMMITTED',
    LoadJobSourceType: 'BACKEND_STREAMING',
    PrepareTime: '2020-01-01 00:00:00',
    CommitTime: frontends[0]?.['LastHeartbeat'],
  };
  const query = async (text: string) => (text === 'SHOW FRONTENDS' ? frontends : [committed]);

  const sql = { query } as unknown as SqlConnection;
  expect(await readUnfinishedTransactions(sql, [{ id: '10004', name: 'shop' }])).toMatchObject([
    { is_streamed: true, is_prepared: false, age_seconds: expect.closeTo(0, -1) },
  ]);
});

it('counts the transactions that are not committed yet, in the databases that still exist', async () => {
  const query = async (text: string) => {
    if (text === "SHOW PROC '/transactions'") return [{ DbId: '10004' }, { DbId: '99' }];
    if (text === 'SHOW FRONTENDS') return recordedRows('healthy', text);
    if (text.includes('/99/'))
      throw new SqlFailure('does-not-exist', 'databaseTransactionMgr[99] does not exist.');
    return ['PREPARE', 'PREPARED', 'COMMITTED'].map((TransactionStatus, at) => ({
      TransactionId: `${at}`,
      Label: 'load',
      TransactionStatus,
    }));
  };
  expect(await readOpenTransactions({ query } as unknown as SqlConnection, null)).toMatchObject([
    { id: '0', is_prepared: false },
    { id: '1', is_prepared: true },
  ]);
});
