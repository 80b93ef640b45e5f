import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { UNSEEN_WRITE_RULES } from '#deploy/planner/world/replicas/write-rules.ts';
import { startOfNextPartition } from '#deploy/remote/starrocks/replicas/next-partition.ts';
import {
  LIST_WRITE_QUORUMS,
  readWriteRules,
  withUnseenQuorums,
} from '#deploy/remote/starrocks/replicas/read-write-rules.ts';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { tableWith } from '../../../planner/plan/worlds.ts';

describe('the rules for writes', () => {
  const ANSWERS: Record<string, SqlRow[]> = {
    [LIST_WRITE_QUORUMS]: [{ TABLE_SCHEMA: 'shop', TABLE_NAME: 'ledger', QUORUM: 'ALL' }],
    "SHOW PROC '/colocation_group'": [
      { GroupId: '1.7', GroupName: '1_parts', TableIds: '8', TableNames: 'parts' },
    ],
    "SHOW PROC '/colocation_group/1.7'": [{ BackendIds: '11, 12' }, { BackendIds: '12, 13' }],
  };
  const colocated = tableWith('shop.parts', 2, {
    colocation_group: { name: 'parts', table_count: 1 },
  });

  function leaderWithLog() {
    const sent: string[] = [];
    const query = async (statement: string) => {
      sent.push(statement);
      return ANSWERS[statement] ?? [];
    };
    const ask = async <T>(work: (sql: SqlConnection) => Promise<T>) =>
      knownValue(await work({ query, close: () => undefined }));
    return { sent, ask };
  }

  it('cost one statement, however many tables there are', async () => {
    const { sent, ask } = leaderWithLog();
    const tables = Array.from({ length: 2000 }, (_, at) => tableWith(`shop.t${at}`, 3));
    const rules = await readWriteRules(tables, { leader: ask, backends: ask });
    expect([sent.length, rules.quorum_by_table]).toEqual([1, { 'shop.ledger': 'ALL' }]);
  });

  it('have the BEs of a colocation group, also while no BE may be asked', async () => {
    const backends = async () => unknownWithReason('a BE does not answer');
    expect(await readWriteRules([colocated], { leader: leaderWithLog().ask, backends })).toEqual({
      quorum_by_table: {},
      are_quorums_unread: true,
      backend_ids_by_group: { parts: ['11', '12', '13'] },
    });
  });
});

describe('the quorums that `tables_config` has not shown', () => {
  const tables = [tableWith('shop.ledger', 3), tableWith('shop.orders', 3)];
  const unread = { ...UNSEEN_WRITE_RULES, are_quorums_unread: true } as const;
  const leaderPrinting =
    (result: string) =>
    async <T>(work: (sql: SqlConnection) => Promise<T>) =>
      knownValue(await work({ query: async () => [{ result }], close: () => undefined }));

  it.each([
    ['it hides the tables', UNSEEN_WRITE_RULES],
    ['its query has failed', unread],
  ])('come from the leader if %s', async (_, rules) => {
    expect(await withUnseenQuorums(rules, tables, leaderPrinting('{"shop.ledger":"ALL"}'))).toEqual(
      {
        quorum_by_table: { 'shop.ledger': 'ALL', 'shop.orders': 'MAJORITY' },
        backend_ids_by_group: {},
      },
    );
  });

  it.each([
    ['refuses the script', async () => unknownWithReason('it is disabled')],
    ['prints nothing', leaderPrinting('')],
  ])('stay unseen if the leader %s', async (_, leader) => {
    expect(await withUnseenQuorums(unread, tables, leader)).toEqual(unread);
  });

  it('cost no script if there are none', async () => {
    const quorum_by_table = { 'shop.ledger': 'ALL', 'shop.orders': 'ONE' } as const;
    const rules = { ...UNSEEN_WRITE_RULES, quorum_by_table };
    expect(await withUnseenQuorums(rules, tables, () => expect.unreachable())).toBe(rules);
  });
});

it.each([
  ['daily partitions', 'DATE', ['2027-01-04..2027-01-05', '2027-01-05..2027-01-06'], '2027-01-06'],
  ['a nightly load of yesterday', 'DATE', ['2027-01-04..2027-01-05'], '2027-01-05'],
  [
    'a stray row of the far future',
    'DATE',
    ['2099-01-01..2099-01-02', '2027-01-05..2027-01-06'],
    '2027-01-06',
  ],
  ['days as times', 'DATETIME', ['2027-01-05 00:00:00..2027-01-06 00:00:00'], '2027-01-06'],
  [
    'hourly partitions',
    'DATETIME',
    ['2027-01-05 18:00:00..2027-01-05 19:00:00'],
    '2027-01-05 19:00:00',
  ],
  [
    'a stray partition in the future, and none for today',
    'DATE',
    ['2026-12-01..2026-12-02', '2036-02-01..2036-02-02'],
    '2027-01-05',
  ],
  [
    'a stray partition in the future, and one for today',
    'DATE',
    ['2027-01-05..2027-01-06', '2036-02-01..2036-02-02'],
    '2027-01-06',
  ],
  ['an archive', 'DATE', ['2025-01-01..2026-01-01'], null],
  [
    'a last partition without an end',
    'DATE',
    ['2027-01-05..2027-01-06', '2027-01-06..MAXVALUE'],
    null,
  ],
  ['ranges of numbers', 'INT', ['1..20270106'], null],
])('the next partition of a table with %s', (_name, type, ranges, wanted) => {
  const rows = ranges.map(range => {
    const [start, end] = range.split('..');
    return { Range: `[types: [${type}]; keys: [${start}]; ..types: [${type}]; keys: [${end}]; )` };
  });
  expect(startOfNextPartition(rows, Date.parse('2027-01-05T18:30:00Z'))).toBe(wanted);
});
