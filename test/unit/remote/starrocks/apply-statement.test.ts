import { afterEach, beforeEach, expect, test } from 'vitest';
import { applyStatement, handLeadershipOver } from '#deploy/remote/starrocks/apply-statement.ts';
import { sqlAccessToFe } from '#deploy/remote/starrocks/cluster-state.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { type Answer, type FakeFe, fakeFe } from './fake-fe.ts';
import { transcript } from './transcript.ts';

let fe: FakeFe;
let rows: { frontends: SqlRow[]; backends: SqlRow[] };
/** What the next ALTERs are answered, before the FE does as it is told. */
let troubles: Answer[];

beforeEach(async () => {
  rows = {
    frontends: transcript('3.3/show-frontends.tsv'),
    backends: transcript('3.3/show-backends.tsv'),
  };
  troubles = [];
  fe = await fakeFe(sql => {
    if (sql === 'SHOW FRONTENDS') return rows.frontends;
    if (sql === 'SHOW BACKENDS') return rows.backends;
    return troubles.shift() ?? obey(sql);
  });
});
afterEach(() => fe.close());

const added = transcript('3.3/show-frontends-just-added.tsv')[0] ?? {};

function obey(sql: string): Answer {
  if (sql === 'ALTER SYSTEM ADD FOLLOWER "10.88.0.97:9010"') rows.frontends.unshift(added);
  const label = /MODIFY BACKEND "10.88.0.11:9050" SET \("labels.location" = "(.*)"\)/.exec(
    sql,
  )?.[1];
  if (label !== undefined) rows.backends[0] = { ...rows.backends[0], Location: label };
  if (sql.startsWith('SET PASSWORD')) fe.password = 'wanted';
  return 'ok';
}

const access = (password: string | null = null) => ({
  connect: fe.connect,
  user: 'root',
  password,
  timeoutMs: 2000,
});
const once = { limitMs: 0, pauseMs: 0 };
const patient = { limitMs: 10_000, pauseMs: 1 };
const addFollower = { kind: 'addFollower', host: '10.88.0.97', port: 9010 } as const;
const altered = () => fe.statements.filter(sql => !sql.startsWith('SHOW'));

test('a new follower is added once, and confirmed with SHOW FRONTENDS', async () => {
  expect(await applyStatement(access(), addFollower, once)).toBe('done');
  expect(fe.statements).toEqual([
    'SHOW FRONTENDS',
    'ALTER SYSTEM ADD FOLLOWER "10.88.0.97:9010"',
    'SHOW FRONTENDS',
  ]);
});

test.each([
  [25, 8],
  [80, 50],
])(
  'the limit for full disks gets %i percent while its reserve is smallest',
  async (percent, gib) => {
    const limit = { percent, reserve_bytes: gib * 2 ** 30 };
    await applyStatement(access(), { kind: 'setLoadLimit', limit }, once);
    expect(altered().map(sql => /limit_(\w+)" = "(\d+)/.exec(sql)?.slice(1).join(' '))).toEqual([
      `reserve_bytes ${8 * 2 ** 30}`,
      `percent ${percent}`,
      `reserve_bytes ${limit.reserve_bytes}`,
    ]);
  },
);

test('no ADD statement is sent for a node that SHOW already lists', async () => {
  expect(
    await applyStatement(access(), { kind: 'addBackend', host: '10.88.0.11', port: 9050 }, once),
  ).toBe('already');
  expect(await applyStatement(access(), { ...addFollower, host: '10.88.0.13' }, once)).toBe(
    'already',
  );
  expect(altered()).toEqual([]);
});

test('the error "already exists" counts as success if SHOW lists the node', async () => {
  fe.answer = sql => {
    if (sql === 'SHOW FRONTENDS') return rows.frontends;
    rows.frontends.unshift(added);
    return { error: 'FE with the same host: 10.88.0.97 already exists' };
  };
  expect(await applyStatement(access(), addFollower, once)).toBe('done');
});

test('the error "already exists" is a failure if SHOW does not list the node', async () => {
  troubles = [{ error: 'FE with the same host: 10.88.0.97 already exists' }];
  await expect(applyStatement(access(), addFollower, once)).rejects.toMatchObject({
    problem: { code: 'E_SQL_NOT_DONE' },
  });
});

test('an ADD statement that returns OK is a failure if SHOW does not list the node', async () => {
  troubles = ['ok'];
  await expect(applyStatement(access(), addFollower, once)).rejects.toMatchObject({
    problem: {
      code: 'E_SQL_NOT_DONE',
      message: expect.stringContaining('adding the follower 10.88.0.97'),
    },
  });
});

test.each([
  ['an observer where a follower is wanted', { Role: 'OBSERVER' }, 'registered as OBSERVER'],
  ['another edit_log_port', { EditLogPort: '9011' }, 'registered with edit_log_port 9011'],
])(
  'adding an FE fails with E_SQL_CONFLICT and sends no ALTER SYSTEM if SHOW FRONTENDS has %s',
  async (_, values, message) => {
    rows.frontends.push({ ...added, ...values });
    await expect(applyStatement(access(), addFollower, patient)).rejects.toMatchObject({
      problem: { code: 'E_SQL_CONFLICT', message: expect.stringContaining(message) },
    });
    expect(altered()).toEqual([]);
  },
);

test('a statement is retried after a busy metadata lock, an election and a lost answer', async () => {
  troubles = [
    { error: 'Unexpected exception: Failed to acquire globalStateMgr lock. Try again' },
    { error: 'Socket is closed by peer' },
    'cut',
  ];
  expect(await applyStatement(access(), addFollower, patient)).toBe('done');
  expect(altered()).toHaveLength(4);
});

test('an SSH channel that sshd refuses for lack of resources is requested again', async () => {
  const refusals = [
    Object.assign(new Error('(SSH) Channel open failure: open failed'), { reason: 4 }),
  ];
  const forward = () => {
    const refusal = refusals.shift();
    return refusal === undefined ? fe.connect() : Promise.reject(refusal);
  };
  const route = { address: '10.88.0.11', clock_skew_ms: 0, forward };
  const overSsh = sqlAccessToFe(route, { ...access(), query_port: 9030 });
  expect(await applyStatement(overSsh, addFollower, patient)).toBe('done');
  expect(refusals).toEqual([]);
  expect(altered()).toHaveLength(1);
});

test('a statement whose answer was lost is not sent again when SHOW has its effect', async () => {
  fe.answer = sql => {
    if (sql === 'SHOW FRONTENDS') return rows.frontends;
    rows.frontends.unshift(added);
    return 'cut';
  };
  expect(await applyStatement(access(), addFollower, patient)).toBe('done');
  expect(altered()).toHaveLength(1);
});

test('a statement that StarRocks refuses fails at once, without a retry', async () => {
  troubles = [{ error: 'Getting analyzing error. Detail message: Invalid host port: x.' }];
  await expect(applyStatement(access(), addFollower, patient)).rejects.toMatchObject({
    problem: { code: 'E_SQL_REFUSED', message: expect.stringContaining('Invalid host port') },
  });
  expect(altered()).toHaveLength(1);
});

test('the last error is reported when the time for retries is over', async () => {
  troubles = [{ error: 'Failed to acquire globalStateMgr lock. Try again' }];
  await expect(applyStatement(access(), addFollower, once)).rejects.toMatchObject({
    problem: { code: 'E_SQL_BUSY' },
  });
});

test('a location label is set on a registered BE, and is a conflict for an unregistered one', async () => {
  const label = {
    kind: 'setLocation',
    host: '10.88.0.11',
    port: 9050,
    location: 'rack:r1',
  } as const;
  expect(await applyStatement(access(), label, once)).toBe('done');
  expect(await applyStatement(access(), label, once)).toBe('already');
  await expect(
    applyStatement(access(), { ...label, host: '10.88.0.99' }, once),
  ).rejects.toMatchObject({
    problem: {
      code: 'E_SQL_CONFLICT',
      message: expect.stringContaining('the BE 10.88.0.99:9050 is not registered'),
    },
  });
});

const transfer = { kind: 'transferLeader', host: '10.88.0.12', port: 9010 } as const;

test('TRANSFER LEADER is not sent again once the target FE leads', async () => {
  fe.answer = sql => {
    if (sql === 'SHOW FRONTENDS') return rows.frontends;
    rows.frontends = rows.frontends.map(row => ({
      ...row,
      Role: row['IP'] === transfer.host ? 'LEADER' : 'FOLLOWER',
    }));
    return 'ok';
  };
  await handLeadershipOver(access(), transfer, patient);
  await handLeadershipOver(access(), transfer, patient);
  expect(altered()).toEqual(['ALTER SYSTEM TRANSFER LEADER TO "10.88.0.12:9010"']);
});

test.each<[string, Answer]>([
  ['refuses', { error: 'transfer leader is not supported in shared-data mode' }],
  ['does nothing', 'ok'],
])('a leadership transfer does not fail the run if the leader %s', async (_, answer) => {
  troubles = [answer];
  await expect(handLeadershipOver(access(), transfer, once)).resolves.toBeUndefined();
  expect(altered()).toHaveLength(1);
});

test("root's password is set only if it has none, and is verified by a login", async () => {
  expect(await applyStatement(access('wanted'), { kind: 'setRootPassword' }, once)).toBe('done');
  expect(altered()).toEqual([expect.stringMatching(/^SET PASSWORD = '\*[0-9A-F]{40}'$/)]);
  expect(await applyStatement(access('wanted'), { kind: 'setRootPassword' }, once)).toBe('already');
});

test('no connection stays open after a statement', async () => {
  await applyStatement(access(), addFollower, once);
  await expect.poll(fe.open).toBe(0);
});
