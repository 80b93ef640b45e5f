import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { overdueLoadNotes } from '#deploy/planner/verify/transaction-advice.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import type { ClusterStatusRows } from '#deploy/planner/world/nodes/status-rows.ts';
import type {
  DrainFacts,
  DrainHold,
  OpenTransaction,
} from '#deploy/planner/world/replicas/drain-facts.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  everything,
  rowsOf,
  tableWith,
  withBackends,
  withMachine,
  withRows,
  withTables,
} from '../plan/worlds.ts';

const LEAVES = '10.0.0.4';
const desired = cluster([{}, {}, {}]);
const shrunk = becomes(desired, cluster([{}, {}, {}, { fe: null }]));
const id = rowsOf(shrunk).backends.find(row => row.host === LEAVES)?.id ?? '';

const facts = (holds: readonly DrainHold[], more: Partial<DrainFacts> = {}) =>
  knownValue({
    is_copying: false,
    holds_by_backend_id: { [id]: holds },
    clone_error: null,
    ...more,
  });
const COPYING = facts([], { is_copying: true });

function draining(
  drains: ClusterStatusRows['drains'],
  left = 30,
  [initial_tablet_count, elapsed_seconds] = [120, 90],
) {
  const drain = { initial_tablet_count, elapsed_seconds };
  const begun = withBackends(shrunk, LEAVES, { system_decommissioned: true, tablet_num: left });
  const world = withMachine(begun, LEAVES, machine => {
    const data = machine.be['starrocks-be'];
    return { ...machine, be: { ...(data && { 'starrocks-be': { ...data, drain } }) } };
  });
  return withRows(world, rows => ({ ...rows, ...(drains && { drains }) }));
}

const findingIn = (world: World) =>
  verifyCluster(desired, null, world, new Set()).find(one => one.kind === 'draining');

const prepared: OpenTransaction = {
  id: '2195',
  database: { id: '11154', name: 'live' },
  label: 'flink-b7f1b768',
  is_prepared: true,
  age_seconds: 820,
  seconds_until_timeout: 85_581,
};
const loading: OpenTransaction = {
  ...prepared,
  label: 'insert_7',
  is_prepared: false,
  seconds_until_timeout: 300,
};
const BY_TRANSACTION: DrainHold = { kind: 'transactions', transactions: [prepared] };
const BY_BIN: DrainHold = { kind: 'recycle-bin', tablet_count: 1 };
const colocated = (quiet_seconds: number | null): DrainHold => ({
  kind: 'colocated',
  tables: ['tpch.part'],
  quiet_seconds,
});
const lastReplicas = (database: string, ...tables: string[]): DrainHold => ({
  kind: 'last-replicas',
  tables: tables.map(table => ({ database, table })),
});

describe('the progress of a drain', () => {
  it.each<[string, number, [number, number], string]>([
    ['has just begun', 120, [120, 0], '120 tablets left'],
    ['has not moved a tablet', 120, [120, 300], '120 tablets left, none moved away in 5 min'],
    [
      'took new tablets before it began',
      130,
      [120, 60],
      '130 tablets left, none moved away in 60 s',
    ],
    ['is under way', 30, [120, 90], '30 tablets left, 90 moved away in 90 s: about 30 s to go'],
    [
      'takes days',
      90_000,
      [100_000, 86_400],
      '90000 tablets left, 10000 moved away in 24 h: about 9 days to go',
    ],
    ['is over', 0, [120, 90], '0 tablets left'],
  ])(
    'gives the tablets moved and the time left, if any, for one that %s',
    (_, left, begun, said) => {
      expect(findingIn(draining(COPYING, left, begun))?.found).toBe(said);
    },
  );

  it.each<[string, ClusterStatusRows['drains'], string]>([
    ['nothing is copied', facts([]), ''],
    [
      'something holds the rest',
      facts([BY_TRANSACTION], { is_copying: true }),
      ', held by an open transaction',
    ],
    ['the leader did not say whether it copies', unknownWithReason('cut off'), ''],
    ['the run did not ask', undefined, ''],
  ])('has no estimate if %s', (_, drains, held) => {
    expect(findingIn(draining(drains))?.found).toBe(
      `30 tablets left, 90 moved away in 90 s${held}`,
    );
  });
});

describe('status and drop say the same about', () => {
  it.each<[string, ClusterStatusRows['drains']]>([
    ['a prepared transaction', facts([BY_TRANSACTION])],
    ['two loads', facts([{ kind: 'transactions', transactions: [loading, prepared] }])],
    ['colocated tables', facts([colocated(900)])],
    ['colocated tables with a short wait', facts([colocated(30)])],
    ['colocated tables that may not move', facts([colocated(null)])],
    ["a user's table", facts([lastReplicas('shop', 'orders')])],
    [
      "StarRocks' own tables",
      facts([lastReplicas('_statistics_', 'predicate_columns', 'task_run_history'), BY_BIN]),
    ],
    ['the table of pipes', facts([lastReplicas('_statistics_', 'pipe_file_list')])],
    ['the recycle bin', facts([BY_BIN])],
    [
      'the recycle bin on a living BE',
      facts([{ kind: 'expiry', kept_seconds: { replaced: 1800, dropped: 86_400 } }]),
    ],
    [
      'an error of the scheduler',
      facts([], { clone_error: 'consecutive full clone needs to delay' }),
    ],
    ['a drain that has not begun to move', facts([])],
    ['a drain that moves', COPYING],
    ['a reading that failed', unknownWithReason('cut off')],
  ])('%s, and neither points at the other', (_, drains) => {
    const world = draining(drains);
    const { hint = '', ways_out } = findingIn(world) ?? {};
    const { problems } = makePlan(desired, world, { ...everything, intent: 'drop' });
    expect(problems).toMatchObject([{ code: 'E_TABLETS', hint }]);
    expect(hint).not.toMatch(/npm run (status|repair -- drop)/);
    expect({ hint, ways_out }).toMatchSnapshot();
  });
});

it('a BE is dropped by force only if no table has a last replica on it', () => {
  const isForced = (...holds: DrainHold[]) =>
    findingIn(draining(facts(holds)))?.hint.includes('DROP BACKEND');
  expect([isForced(BY_BIN), isForced(lastReplicas('shop', 'orders'), BY_BIN)]).toEqual([
    true,
    false,
  ]);
});

it("a last replica of StarRocks' own table is an error, because no health check reports it and it never leaves", () => {
  const severityWith = (hold: DrainHold) => findingIn(draining(facts([hold])))?.severity;
  expect([lastReplicas('_statistics_', 'loads_history'), BY_TRANSACTION].map(severityWith)).toEqual(
    ['error', 'warning'],
  );
});

it("a label stays text in the rollback's command", () => {
  const hold: DrainHold = {
    kind: 'transactions',
    transactions: [{ ...prepared, label: "a'; reboot" }],
  };
  expect(findingIn(draining(facts([hold])))?.hint).toContain(`-H 'label: a'\\''; reboot'`);
});

it('a restart that has waited for transactions in vain names them as a drain does', () => {
  expect(
    [[], [prepared], [loading]].map(all => overdueLoadNotes(desired, shrunk, all)),
  ).toMatchSnapshot();
});

it('a further machine is advised only if a table needs one, or if the tables are unknown', () => {
  const idle = draining(facts([]));
  const worlds = [
    withTables(idle, tableWith('shop.orders', 3)),
    withTables(idle, tableWith('shop.orders', 4)),
    { ...idle, table_replication: unknownWithReason('cut off') },
  ];
  expect(worlds.map(world => findingIn(world)?.hint.includes('add a machine'))).toEqual([
    false,
    true,
    true,
  ]);
});
