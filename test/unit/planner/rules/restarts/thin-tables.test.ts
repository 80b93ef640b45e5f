import { describe, expect, it } from 'vitest';
import { isTableAccepted, tableConsents } from '#compiler/health/accepted-tables.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { replicaDangers } from '#deploy/planner/review/replica-dangers.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { tablesBelowDefaultReplicas } from '#deploy/planner/world/replicas/replica-counts.ts';
import type { TableReplication } from '#deploy/planner/world/replicas/replica-map.ts';
import { readTableReplication } from '#deploy/remote/starrocks/replicas/table-replicas.ts';
import {
  cluster,
  deployed,
  everything,
  tableWith,
  withBlacklists,
  withTables,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const orders = tableWith('shop.orders', 3);
const scratch = tableWith('scratch.try', 1);

function planBeside(
  tables: readonly TableReplication[],
  more: Partial<typeof three> = {},
  intent: 'restart' | 'reboot' = 'restart',
) {
  const desired = { ...three, ...more };
  const world = withTables(withBlacklists(desired, deployed(desired)), ...tables);
  const { waves, problems } = makePlan(desired, world, { ...everything, intent });
  const steps = waves.flatMap(wave => wave.steps);
  const blacklistings = steps
    .flatMap(step => step.operations)
    .filter(operation => operation.kind === 'sql' && operation.statement.kind === 'addToBlacklist');

  return {
    problems,
    blacklistCount: blacklistings.length,
    dangers: replicaDangers(readOnlyView(desired, world), steps),
  };
}

describe.each(['restart', 'reboot'] as const)('a %s', intent => {
  const passes = { problems: [], blacklistCount: 3 };

  it.each([1, 2])('ignores an empty table with %i replicas', replicas => {
    const empty = tableWith('scratch.try', replicas, { is_empty: true });
    expect(planBeside([orders, empty], {}, intent)).toEqual({ ...passes, dangers: [] });
    expect(planBeside([empty], {}, intent)).toEqual({ ...passes, dangers: [] });
  });

  it.each([
    [1, { accept_warnings: ['few-replicas/scratch.*'] }],
    [2, { accept_warnings: ['few-replicas/scratch.try'] }],
    [1, { allow_outage: true }],
  ])('keeps the blacklist beside a table with %i replicas and %j, and warns', (replicas, more) => {
    expect(planBeside([orders, tableWith('scratch.try', replicas)], more, intent)).toEqual({
      ...passes,
      dangers: [expect.stringContaining('scratch.try')],
    });
  });

  it.each(['few-replicas', 'few-replicas/scratch.other', 'few-replicas/shop.*'])(
    'is still refused with %s',
    entry => {
      const { problems } = planBeside([orders, scratch], { accept_warnings: [entry] }, intent);
      expect(problems[0]).toMatchObject({ code: 'E_OUTAGE' });
    },
  );

  it('passes with the first way out of its refusal', () => {
    const tables = [orders, scratch, tableWith('shop.odd name', 2)];
    const value = 'few-replicas/scratch.try, few-replicas/shop.odd*name';
    expect(planBeside(tables, {}, intent).problems[0]?.ways_out[0]).toEqual([
      { edit: 'set', key: 'accept_warnings', value },
    ]);
    expect(planBeside(tables, { accept_warnings: value.split(', ') }, intent)).toMatchObject(
      passes,
    );
  });
});

it('an accepted table is neither reported nor raised', () => {
  const notes = tableWith('shop.notes', 1);
  const desired = { ...three, accept_warnings: ['few-replicas/scratch.*'] };
  expect(tablesBelowDefaultReplicas(desired, [scratch, notes])).toEqual([notes]);
});

it.each([
  ['*.*', true],
  ['sales.tmp_*', true],
  ['s*s.*_1*', true],
  ['sales.tmp_1*1', false],
  ['sales.tmp', false],
  ['sale.*', false],
  ['Sales.*', false],
  ['sales*', false],
])('the pattern %s matches sales.tmp_1: %s', (pattern, matches) => {
  const table = { database: 'sales', table: 'tmp_1' };
  expect(isTableAccepted([`few-replicas/${pattern}`], table)).toBe(matches);
});

it('the hint names each of many such tables, and accepts no later one', () => {
  const tables = ['a', 'b', 'c', 'd'].map(name => tableWith(`scratch.${name}`, 1));
  expect(tableConsents(tables)).toEqual(tables.map(({ table }) => `few-replicas/scratch.${table}`));
});

it.each([
  [['1', '1'], true],
  [['1', '2'], undefined],
])('a table whose partitions have the versions %j is empty: %s', async (versions, isEmpty) => {
  // StarRocks shows no rows and no size for minutes after a write.
  const partitions = versions.map(VisibleVersion => ({
    VisibleVersion,
    ReplicationNum: '1',
    RowCount: '0',
    DataSize: '0B',
  }));
  const sql = { query: async (text: string) => (text.includes('/dbs/') ? partitions : []) };
  const listed = { database: 'scratch', table: 'try', procPath: '/dbs/1/2' };

  const [table] = await readTableReplication({ sql } as never, [listed as never]);

  expect([table?.table, table?.is_empty]).toEqual(['try', isEmpty]);
});
