import { createServer, type Server } from 'node:http';
import { Duplex } from 'node:stream';
import { afterEach, expect, test } from 'vitest';
import { timedOutAnswer } from '#deploy/planner/world/nodes/member-rows.ts';
import {
  type MachineRoute,
  observeCluster,
  probeNode,
} from '#deploy/remote/starrocks/cluster-state.ts';
import { LiveCluster } from '#deploy/remote/starrocks/live-cluster.ts';
import { cluster, deployed, withBackends } from '../../planner/plan/worlds.ts';
import { type Answer, dial, type FakeFe, fakeFe } from './fake-fe.ts';
import { transcript } from './transcript.ts';

const closing: (() => Promise<unknown> | unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

async function fe(answer?: (sql: string) => Answer): Promise<FakeFe> {
  const started = await fakeFe(answer ?? leaderRows);
  closing.push(() => started.close());
  return started;
}

const frontends = transcript('3.3/show-frontends.tsv');
const statistic = [
  {
    DbId: 'Total',
    DbName: '1',
    TabletNum: '4',
    UnhealthyTabletNum: '0',
    InconsistentTabletNum: '0',
  },
];

function leaderRows(sql: string): Answer {
  if (sql === 'SHOW FRONTENDS') return frontends;
  if (sql === 'SHOW BACKENDS')
    return transcript('3.3/show-backends.tsv').map(row => ({ ...row, TabletNum: '0' }));
  if (sql === 'SHOW COMPUTE NODES') return [];
  if (sql === "SHOW PROC '/statistic'") return statistic;
  return 'ok';
}

const to = (address: string, forward: MachineRoute['forward']): MachineRoute => ({
  address,
  clock_skew_ms: 0,
  forward,
});
const ask = (address: string, { port }: { readonly port: number }): MachineRoute =>
  to(address, () => dial(port));
const refused = to('10.88.0.19', () =>
  Promise.reject(Object.assign(new Error('x'), { reason: 2 })),
);
const options = { query_port: 9030, user: 'root', password: null, timeoutMs: 5000 };

test('one follower that reaches the leader is enough to list all nodes', async () => {
  const follower = await fe();
  const rows = await observeCluster([ask('10.88.0.12', follower)], options);
  expect(rows).toMatchObject({
    known: true,
    value: {
      answering_fe: '10.88.0.12',
      leader: '10.88.0.13',
      has_tablets: { value: true },
      root_lacks_password: false,
    },
  });
  expect(rows.known && rows.value.frontends.map(row => row.host)).toEqual([
    '10.88.0.13',
    '10.88.0.12',
    '10.88.0.11',
  ]);
  expect(rows.known && rows.value.backends).toHaveLength(3);
});

test('the tablet statistics are read from the leader, because a follower may lag', async () => {
  const follower = await fe();
  await observeCluster([ask('10.88.0.12', follower)], options);
  expect(follower.statements).toContain('SET forward_to_leader = true');
  const leader = await fe();
  await observeCluster([ask('10.88.0.13', leader)], options);
  expect(leader.sessions).toEqual([expect.stringContaining("time_zone = '+00:00'")]);
  expect(leader.statements).toEqual([
    'SHOW FRONTENDS',
    'SHOW BACKENDS',
    'SHOW COMPUTE NODES',
    "SHOW PROC '/statistic'",
  ]);
});

test('the connection is made to the FE itself on its query_port', async () => {
  const one = await fe();
  const asked: unknown[] = [];
  const forward = (...to: [string, number]) => {
    asked.push(to);
    return dial(one.port);
  };
  await observeCluster([to('10.88.0.12', forward)], options);
  expect(asked).toEqual([['10.88.0.12', 9030]]);
});

test.each<[string, (sql: string) => Answer]>([
  ['hangs, as SHOW does without a leader', () => 'hang'],
  ['has lost the majority', () => ({ error: 'java.net.ConnectException: Connection refused' })],
  ['is in an election and answers with nothing', () => []],
  ['cuts the connection', () => 'cut'],
])('an FE that %s is skipped, and the next FE is asked', async (_, answer) => {
  const bad = await fe(answer);
  const good = await fe();
  const rows = await observeCluster([ask('10.88.0.11', bad), ask('10.88.0.12', good)], {
    ...options,
    timeoutMs: 1500,
  });
  expect(rows).toMatchObject({ known: true, value: { answering_fe: '10.88.0.12' } });
});

test("if no FE returns the node list, the reason names each FE's failure", async () => {
  const hanging = await fe(() => 'hang');
  const lost = await fe(() => ({ error: 'java.net.ConnectException: Connection refused' }));
  const rows = await observeCluster(
    [ask('10.88.0.11', hanging), ask('10.88.0.12', lost), refused],
    {
      ...options,
      timeoutMs: 1000,
    },
  );
  expect(rows).toEqual({
    known: false,
    reason:
      "no FE returned the leader's rows (10.88.0.11: no answer within 1 s; " +
      '10.88.0.12: StarRocks answers: java.net.ConnectException: Connection refused; 10.88.0.19: 10.88.0.19:9030 is closed)',
  });
});

test('an empty SHOW FRONTENDS leaves the cluster state unknown, even if no other FE answers', async () => {
  const one = await fe(() => []);
  expect(await observeCluster([ask('10.88.0.11', one)], options)).toMatchObject({
    known: false,
    reason: expect.stringContaining('SHOW FRONTENDS returned no rows'),
  });
});

test('the cluster state is unknown if there is no FE to ask', async () => {
  expect(await observeCluster([], options)).toEqual({
    known: false,
    cause: 'not-asked',
    reason: 'no FE could be asked',
  });
});

test('a probe times out if its SSH tunnel hangs, and a tunnel that opens late is closed', async () => {
  let arrive: (stream: Duplex) => void = () => undefined;
  const forward = () => new Promise<Duplex>(resolve => (arrive = resolve));
  const answer = await probeNode('be', to('10.88.0.11', forward), 8040, {
    ...options,
    timeoutMs: 50,
  });
  expect(answer).toEqual(timedOutAnswer(50));
  const late = new Duplex({ read: () => undefined, write: (_c, _e, done) => done() });
  arrive(late);
  await expect.poll(() => late.destroyed).toBe(true);
});

test('a node list without a LEADER, as 3.3.0 shows it, is used only if no FE shows a leader', async () => {
  const followers = frontends.map(row => ({ ...row, Role: 'FOLLOWER' }));
  const plain = await fe(sql => (sql === 'SHOW FRONTENDS' ? followers : leaderRows(sql)));
  const first = await observeCluster([ask('10.88.0.11', plain)], options);
  expect(first).toMatchObject({ known: true, value: { leader: null, answering_fe: '10.88.0.11' } });
  const better = await fe();
  const second = await observeCluster(
    [ask('10.88.0.11', plain), ask('10.88.0.12', better)],
    options,
  );
  expect(second).toMatchObject({ known: true, value: { leader: '10.88.0.13' } });
});

/** An FE whose rows name this leader. */
const ledBy = (leader: string): Promise<FakeFe> => {
  const rows = frontends.map(row => ({
    ...row,
    Role: row['IP'] === leader ? 'LEADER' : 'FOLLOWER',
  }));
  return fe(sql => (sql === 'SHOW FRONTENDS' ? rows : leaderRows(sql)));
};

test('the leader that most followers have is believed, though a former one that was cut off answers first', async () => {
  const former = ask('10.88.0.11', await ledBy('10.88.0.11'));
  const majority = [
    ask('10.88.0.12', await ledBy('10.88.0.13')),
    ask('10.88.0.13', await ledBy('10.88.0.13')),
  ];
  const rows = await observeCluster([former, ...majority], options);
  expect(rows).toMatchObject({
    known: true,
    value: { answering_fe: '10.88.0.12', leader: '10.88.0.13' },
  });
  expect(rows.known && rows.value.frontends.filter(row => row.alive).map(row => row.host)).toEqual([
    '10.88.0.13',
    '10.88.0.12',
  ]);
});

test('a leader that was cut off is not believed while the others still elect another one', async () => {
  const former = ask('10.88.0.11', await ledBy('10.88.0.11'));
  const hanging = await Promise.all(
    ['10.88.0.12', '10.88.0.13'].map(async at => ask(at, await fe(() => 'hang'))),
  );
  expect(await observeCluster([former, ...hanging], { ...options, timeoutMs: 500 })).toEqual({
    known: false,
    reason: expect.stringContaining(
      '10.88.0.11: 10.88.0.12 and 10.88.0.13 did not confirm the leader that it shows; 10.88.0.12: no answer within',
    ),
  });
});

test('FEs that do not answer at all do not cast doubt on the leader, because they may be starting', async () => {
  const leader = await ledBy('10.88.0.11');
  const frozen = to(
    '10.88.0.12',
    async () => new Duplex({ read: () => undefined, write: (_c, _e, done) => done() }),
  );
  const closed = to('10.88.0.13', refused.forward);
  const rows = await observeCluster([ask('10.88.0.11', leader), frozen, closed], {
    ...options,
    timeoutMs: 500,
  });
  expect(rows).toMatchObject({ known: true, value: { leader: '10.88.0.11' } });
  expect(rows.known && rows.value.frontends.every(row => row.alive)).toBe(true);
});

test('a poll does not count the tablets of a cluster that has some, because the count holds up writers', async () => {
  const holding = transcript('3.3/show-backends.tsv').map(row => ({ ...row, TabletNum: '30' }));
  const one = await fe(sql => (sql === 'SHOW BACKENDS' ? holding : leaderRows(sql)));
  expect(await observeCluster([ask('10.88.0.12', one)], options)).toMatchObject({
    value: { has_tablets: { value: true } },
  });
  expect(one.statements).not.toContain("SHOW PROC '/statistic'");
});

test('a user who may not read the tablet statistics still gets the node list', async () => {
  const one = await fe(sql =>
    sql.startsWith('SHOW PROC')
      ? { error: 'Access denied; you need the OPERATE privilege', code: 5203 }
      : leaderRows(sql),
  );
  expect(await observeCluster([ask('10.88.0.12', one)], options)).toMatchObject({
    known: true,
    value: { has_tablets: { known: false } },
  });
});

test('the node list is still returned if the tablet statistics query hangs', async () => {
  const one = await fe(sql => (sql.startsWith('SHOW PROC') ? 'hang' : leaderRows(sql)));
  expect(
    await observeCluster([ask('10.88.0.12', one)], { ...options, timeoutMs: 800 }),
  ).toMatchObject({
    known: true,
    value: { has_tablets: { known: false }, leader: '10.88.0.13' },
  });
});

test('a user without the cluster_admin or root role is refused, even though it can list the nodes', async () => {
  const roles = { "is_role_in_session('cluster_admin')": '0', "is_role_in_session('root')": '0' };
  const follower = await fe(sql => (sql.startsWith('SELECT') ? [roles] : leaderRows(sql)));
  const look = observeCluster([ask('10.88.0.12', follower)], { ...options, user: 'starrocks_ha' });
  await expect(look).rejects.toMatchObject({ problem: { code: 'E_SQL_PRIVILEGE' } });
});

test('a root user without a password is reported', async () => {
  const one = await fe();
  expect(
    await observeCluster([ask('10.88.0.12', one)], { ...options, password: 'wanted' }),
  ).toMatchObject({
    known: true,
    value: { root_lacks_password: true },
  });
});

test('a wrong password throws an error, because a retry would not help', async () => {
  const one = await fe();
  one.password = 'another';
  await expect(
    observeCluster([ask('10.88.0.12', one), refused], { ...options, password: 'wanted' }),
  ).rejects.toMatchObject({ problem: { code: 'E_PASSWORD_WRONG' } });
});

test('an FE whose SHOW FRONTENDS lacks a column gives an unknown state with the reason, not an exception', async () => {
  const odd = await fe(sql => (sql === 'SHOW FRONTENDS' ? [{ Name: 'x' }] : 'ok'));
  expect(await observeCluster([ask('10.88.0.11', odd)], options)).toMatchObject({
    known: false,
    reason: expect.stringContaining('has no column IP'),
  });
});

test('no connection stays open after reading the cluster state or probing a node', async () => {
  const one = await fe();
  await observeCluster([ask('10.88.0.12', one)], options);
  await probeNode('fe', ask('10.88.0.12', one), 9030, options);
  await expect.poll(one.open).toBe(0);
});

test("an FE's probe succeeds when SELECT 1 returns", async () => {
  const one = await fe(sql => (sql === 'SELECT 1' ? [{ 1: '1' }] : 'hang'));
  expect(await probeNode('fe', ask('10.88.0.12', one), 9030, options)).toEqual({
    known: true,
    value: true,
  });
});

test('an FE that refuses the password still counts as answering', async () => {
  const one = await fe();
  one.password = 'another';
  expect(await probeNode('fe', ask('10.88.0.12', one), 9030, options)).toEqual({
    known: true,
    value: true,
  });
});

const FULL =
  'Reach cluster-wide connection limit, qe_max_connection=50, connectionMap.size=50, node=10.213.160.11:9010';

test.each([
  [FULL, 'connection-limit', true],
  [
    'Reach user-level(qualifiedUser: root) connection limit, currentUserMaxConn=1024',
    'connection-limit',
    true,
  ],
  ['Could not determine master from helpers', 'other', false],
])('the probe of an FE classifies the error "%s" and keeps its text', async (text, kind, value) => {
  const one = await fe(() => ({ error: `${text}.` }));
  const answer = await probeNode('fe', ask('10.88.0.12', one), 9030, options);
  expect(answer).toEqual({ known: true, value, error: { kind, text } });
});

test.each([
  ['{"can_read":"true","role":"FOLLOWER"}', 'FOLLOWER'],
  ['{"can_read":"true","role":"UNKNOWN"}', undefined],
])('an FE at its connection limit is asked for its role over HTTP: %s', async (body, role) => {
  const desired = cluster([{}]);
  const [sql, http] = [
    await fe(() => ({ error: FULL })),
    await be(200, body, '/api/show_meta_info?action=SHOW_HA'),
  ];
  const route = (at: string) =>
    to(at, (_host, port) => dial((port === desired.fe_ports.query_port ? sql : http).port));
  const live = new LiveCluster(
    desired,
    { findRoute: route, lookUp: async () => undefined },
    options,
    undefined,
  );
  const { hosts, cluster: rows } = deployed(desired);
  const answers = await live.probes.probeNodes(desired.hosts, hosts, rows);
  expect(answers['10.0.0.1/starrocks-fe']?.error).toEqual({
    kind: 'connection-limit',
    text: FULL,
    role,
  });
});

async function asDeployUser(root: Pick<FakeFe, 'rootPasswords' | 'rootLogin'>) {
  const one = await fe(sql =>
    sql.includes('is_role_in_session') ? [{ role: '1' }] : leaderRows(sql),
  );
  Object.assign(one, { password: 'of deploys', ...root });
  const desired = cluster([{}]);
  const ways = { findRoute: (at: string) => ask(at, one), lookUp: async () => undefined };
  const live = new LiveCluster(
    desired,
    ways,
    { ...options, user: 'deployer', password: one.password },
    undefined,
  );
  return { one, readRows: () => live.members.readRows(deployed(desired)) };
}

test.each([
  ['has a password', ['of root'], false],
  ['has no password', [''], true],
  ['gets in with any password', ['', 'of deploys'], false],
])(
  'a run as the deploy user asks again only while root lacks a password: root %s',
  async (_, rootPasswords, lacks) => {
    const { one, readRows } = await asDeployUser({ rootPasswords });
    for (const triesRoot of [true, lacks]) {
      expect(await readRows()).toMatchObject({ value: { root_lacks_password: lacks } });
      expect(one.logins.splice(0).includes('root')).toBe(triesRoot);
    }
  },
);

test('a connection that breaks during the login of root does not hide that root has no password', async () => {
  const { one, readRows } = await asDeployUser({ rootPasswords: [''], rootLogin: 'cut' });
  expect(await readRows()).toMatchObject({
    known: false,
    reason: expect.stringContaining('connection to the FE'),
  });
  delete one.rootLogin;
  expect(await readRows()).toMatchObject({ value: { root_lacks_password: true } });
});

test.each([
  { plugin: 'mysql_clear_password' },
  { plugin: 'authentication_openid_connect_client' },
  { error: FULL },
])('the deploy user works although the FE answers a login of root with %j', async rootLogin => {
  const { readRows } = await asDeployUser({ rootLogin });
  expect(await readRows()).toMatchObject({ value: { root_lacks_password: false } });
});

test('the probe of an FE or BE reports it as down if its port is closed', async () => {
  expect(await probeNode('fe', refused, 9030, options)).toEqual({ known: true, value: false });
  expect(await probeNode('be', refused, 8040, options)).toEqual({ known: true, value: false });
});

test('the probe reports a timeout, not a node that is down, if the login or the statement hangs', async () => {
  const frozen = to(
    '10.88.0.12',
    async () => new Duplex({ read: () => undefined, write: (_c, _e, done) => done() }),
  );
  for (const one of [frozen, ask('10.88.0.12', await fe(() => 'hang'))])
    expect(await probeNode('fe', one, 9030, { ...options, timeoutMs: 50 })).toEqual(
      timedOutAnswer(50),
    );
});

test('a query of the BEs goes to an FE that answers, and is not sent while a silent BE could hang it', async () => {
  const desired = cluster([{}, {}, {}]);
  const [first, second] = [await fe(() => []), await fe(() => [])];
  const ways = {
    findRoute: (at: string) => ask(at, at === '10.0.0.1' ? first : second),
    lookUp: async () => undefined,
  };
  const live = new LiveCluster(desired, ways, options, undefined);
  const whole = deployed(desired);
  const slow = {
    '10.0.0.1/starrocks-fe': timedOutAnswer(50),
    '10.0.0.3/starrocks-be': timedOutAnswer(50),
  };
  const world = { ...whole, node_answers: { ...whole.node_answers, ...slow } };
  expect(await live.settings.beSettings(world, ['mem_limit'])).toEqual({
    known: false,
    reason: '10.0.0.3/starrocks-be does not answer',
  });
  expect(second.statements).toEqual([]);
  expect(
    await live.settings.beSettings(withBackends(world, '10.0.0.3', { alive: false }), [
      'mem_limit',
    ]),
  ).toMatchObject({
    known: true,
  });
  expect([first.statements.length, second.statements.length]).toEqual([0, 1]);
});

test("a node's state is unknown if the SSH connection to its machine is broken", async () => {
  const forward = () => Promise.reject(new Error('Not connected'));
  expect(await probeNode('be', to('10.88.0.12', forward), 8040, options)).toEqual({
    known: false,
    reason: 'cannot reach 10.88.0.12:8040: Not connected',
  });
});

async function be(status: number, body: string, path = '/api/health'): Promise<{ port: number }> {
  const server: Server = createServer((request, response) => {
    response.writeHead(request.url === path ? status : 404).end(body);
  });
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  closing.push(() => new Promise(resolve => server.close(resolve)));
  const address = server.address();
  return { port: typeof address === 'object' && address !== null ? address.port : 0 };
}

test.each([
  [200, '{"status": "OK","msg": "To Be Added"}', true],
  [500, '{"status": "OK"}', false],
  [401, '{"status":"FAILED","code":"1","message":"missing Basic authorization"}', true],
  [401, '<html>nginx</html>', false],
  [200, '<html>nginx</html>', false],
  [200, 'x'.repeat(200_000), false],
])(
  'a BE counts as healthy only if /api/health returns 200 and status OK, or asks for its login: %d %.40j',
  async (status, body, value) => {
    const server = await be(status, body);
    expect(await probeNode('be', ask('10.88.0.12', server), 8040, options)).toEqual({
      known: true,
      value,
    });
  },
);

test.each([
  ['prometheus', '/-/ready', 'Prometheus Server is Ready.\n'],
  ['alertmanager', '/-/ready', 'OK'],
  ['grafana', '/api/health', '{"database":"ok","version":"13.3.3"}'],
] as const)(
  '%s is probed at %s, and counts as healthy only with HTTP 200',
  async (kind, path, body) => {
    const asked = async (status: number) =>
      probeNode(kind, ask('10.88.0.12', await be(status, body, path)), 9090, options);
    expect(await asked(200)).toEqual({ known: true, value: true });
    expect(await asked(503)).toEqual({ known: true, value: false });
  },
);

test('node times are the same whichever release leads, though 4.1 prints them in UTC+8', async () => {
  const now = Math.floor(Date.now() / 1000) * 1000;
  const printed = (ms: number) => new Date(ms).toISOString().slice(0, 19).replace('T', ' ');
  const led = async (hours: number) => {
    const times = {
      StartTime: now - 86_400_000,
      LastStartTime: now - 86_400_000,
      LastHeartbeat: now - 2000,
    };
    const at = Object.fromEntries(
      Object.entries(times).map(([name, ms]) => [name, printed(ms + hours * 3_600_000)]),
    );
    const one = await fe(sql => {
      const rows = leaderRows(sql);
      return Array.isArray(rows) && sql !== "SHOW PROC '/statistic'"
        ? rows.map(row => ({ ...row, ...at }))
        : rows;
    });
    const rows = await observeCluster([ask('10.88.0.12', one)], options);
    return rows.known ? [...rows.value.frontends, ...rows.value.backends] : [];
  };
  const [old, young] = [await led(0), await led(8)];
  expect(old).toHaveLength(6);
  expect(young).toEqual(old);
});
