import { expect, it } from 'vitest';
import { knownValue, NOT_READ, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { readTablesBehindBackends } from '#deploy/remote/starrocks/recovery/tables-behind.ts';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';

const WELL = { behind: [], silent: [], ledMs: 5000, leaderlessMs: 3_600_000, followers: 3 };
const SILENT = { silent: ['10.0.0.2'] };
const NOT_REPORTED = unknownWithReason('the BE on 10.0.0.2 has not reported its tablets yet');

/** The leader gives these answers in order. @returns the result, and how many answers are left */
async function read(answers: readonly object[], waitMs = 0) {
  const left = [...answers];
  const query = async () => [{ result: JSON.stringify({ ...WELL, ...left.shift() }) }];
  const result = await readTablesBehindBackends(
    async work => knownValue(await work({ query } as unknown as SqlConnection)),
    waitMs,
  );
  return [result, left.length];
}

it('a healthy cluster gets one statement', async () => {
  expect(await read([{}, {}])).toEqual([knownValue([]), 1]);
});

it('a table counts only if it is behind twice, because the end of a restore looks the same for a moment', async () => {
  const behind = { behind: ['shop.orders'] };
  expect(await read([behind, behind])).toEqual([knownValue(['shop.orders']), 0]);
  expect(await read([behind, {}])).toEqual([knownValue([]), 0]);
});

it('no command waits for the reports of the BEs after a failover', async () => {
  const failover = { ...SILENT, leaderlessMs: 40_000 };
  expect(await read([failover, {}], 75_000)).toEqual([knownValue([]), 1]);
});

it.each([
  ['all followers were away for long', { followers: 3, leaderlessMs: 600_000 }],
  ['the only follower has started', { followers: 1, leaderlessMs: 40_000 }],
])('the reports of the BEs are needed after %s', async (_, past) => {
  expect(await read([{ ...SILENT, ...past }])).toEqual([NOT_REPORTED, 0]);
});

it('a leader that runs no scripts is not asked, so no lasting warning keeps the drift issue open', async () => {
  const refusing = (reason: string) =>
    readTablesBehindBackends(async () => unknownWithReason(reason));
  expect(await refusing('execute script on frontend is disabled')).toBe(NOT_READ);
  expect(await refusing('execute script failed')).toEqual(
    unknownWithReason('execute script failed'),
  );
});
