import { afterEach, beforeEach, expect, test } from 'vitest';
import { newFrontendRow } from '#deploy/planner/world/build-world.ts';
import type { FrontendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import {
  applySettingsWithRollback,
  type NodeHealth,
} from '#deploy/remote/starrocks/settings/live-settings.ts';
import { problemOf } from '../../../problem-of.ts';
import { type FakeFe, fakeFe } from '../fake-fe.ts';

let fe: FakeFe;
let value: string;

beforeEach(async () => {
  value = '5000';
  fe = await fakeFe(sql => {
    if (sql.startsWith('ADMIN SHOW')) return [{ Key: 'qe_slow_log_ms', Value: value }];
    value = /= "(.*)"\)$/.exec(sql)?.[1] ?? value;
    return 'ok';
  });
});
afterEach(() => fe.close());

const well = (heartbeat: number, change: Partial<FrontendRow> = {}): NodeHealth => ({
  answersRequests: true,
  row: {
    ...newFrontendRow('10.0.0.1', 9010, 'LEADER', '1'),
    alive: true,
    start_time: 'yesterday',
    last_heartbeat: String(heartbeat),
    ...change,
  },
});

/** @param health of the node at each look; the first is before the change */
async function tried(
  health: (look: number) => NodeHealth,
  limitMs = 60_000,
  {
    deployed = {},
    others = [],
  }: { deployed?: Record<string, string>; others?: readonly FakeFe[] } = {},
): Promise<number> {
  let looks = 0;
  const node = { host: '10.0.0.1', port: 9010 };
  const setOnThisFeOnly = async (values: Readonly<Record<string, string>>) => {
    value = values['qe_slow_log_ms'] ?? value;
  };
  await applySettingsWithRollback(
    {
      kind: 'setSettings',
      service: 'starrocks-fe',
      node,
      settings: { qe_slow_log_ms: '1' },
      expected_digest: 'a',
      digest: 'b',
      rollback_values: deployed,
    },
    {
      access: {
        connect: fe.connect,
        user: 'root',
        password: null,
        timeoutMs: 20_000,
        setOnThisFeOnly,
      },
      otherFes: others.map(({ connect }) => ({
        connect,
        user: 'root',
        password: null,
        timeoutMs: 20_000,
      })),
      readHealth: async () => health(looks++),
      watchPolicy: { limitMs, pauseMs: 1 },
    },
  );
  return looks;
}

test('a new setting is tried on one FE only, and kept after three healthy heartbeats', async () => {
  expect(await tried(look => well(Math.ceil(look / 2)))).toBe(8);
  expect([value, fe.statements.filter(sql => sql.startsWith('ADMIN SET'))]).toEqual(['1', []]);
});

test.each([
  ['stopped answering', { ...well(2), answersRequests: false }],
  ['missed its heartbeats', well(2, { alive: false })],
  ['crashed and restarted', well(2, { start_time: 'today' })],
])(
  'a live setting change is rolled back if the node has %s after the change',
  async (harm, health) => {
    const { code, message } = await problemOf(tried(look => (look === 2 ? health : well(look))));
    expect([code, message, value]).toEqual([
      'E_SETTING_HARMS',
      `starrocks-fe on 10.0.0.1 ${harm} after it got qe_slow_log_ms = 1. It works with its old settings again, and no conf file was changed.`,
      '5000',
    ]);
  },
);

const failsOnce = (look: number): NodeHealth =>
  look === 2 ? { ...well(2), answersRequests: false } : well(look);

test.each(['1', '2'])(
  "a rollback restores the conf file's value, not the value %s that a killed run left",
  async killed => {
    value = killed;
    const { message } = await problemOf(
      tried(failsOnce, 60_000, { deployed: { qe_slow_log_ms: '5000' } }),
    );
    expect([message.includes('It works with its old settings again'), value]).toEqual([
      true,
      '5000',
    ]);
  },
);

test('a rollback also resets the value that a killed run left on the other FEs', async () => {
  value = '1';
  const other = await fakeFe(sql =>
    sql.startsWith('ADMIN SHOW') ? [{ Key: 'qe_slow_log_ms', Value: '1' }] : 'ok',
  );
  await problemOf(
    tried(failsOnce, 60_000, { deployed: { qe_slow_log_ms: '5000' }, others: [other] }),
  );
  await other.close();
  expect(other.statements).toContain('ADMIN SET FRONTEND CONFIG ("qe_slow_log_ms" = "5000")');
});

test("a rollback restores a value set by hand if the conf file's value harms the node", async () => {
  await problemOf(tried(failsOnce, 60_000, { deployed: { qe_slow_log_ms: '1' } }));
  expect(value).toBe('5000');
});

test('no rollback is claimed if the old value is not known', async () => {
  value = '1';
  expect((await problemOf(tried(failsOnce))).message).toContain(
    'this run could not set qe_slow_log_ms back',
  );
});

test('a value that crashes the node before it answers is not sent again', async () => {
  const answer = fe.answer;
  let isDown = true;
  fe.answer = sql => (value === '1' && isDown ? 'cut' : answer(sql));
  const health = (look: number): NodeHealth => {
    if (look === 1) return { ...well(1), answersRequests: false };
    if (look === 2) [value, isDown] = ['5000', false];
    return well(look);
  };
  expect([(await problemOf(tried(health))).code, value]).toEqual(['E_SETTING_HARMS', '5000']);
});

test('a healthy node gets the values again if the first attempt was interrupted', async () => {
  const answer = fe.answer;
  fe.answer = sql => (fe.statements.length === 1 ? 'cut' : answer(sql));
  await tried(well);
  expect(value).toBe('1');
});

test("trying a setting fails if the node's health cannot be read afterwards", async () => {
  const { message } = await problemOf(tried(() => ({ row: null, answersRequests: null }), 10));
  expect(message).toMatch(/was not seen well for 3 heartbeats .* It has not recovered yet/);
});
