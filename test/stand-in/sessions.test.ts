import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { dialTcp } from '#deploy/remote/ssh/tcp.ts';
import { logInToFe } from '#deploy/remote/starrocks/session/login.ts';
import { writingVariables } from '#deploy/remote/starrocks/session/session-variables.ts';
import { readGlobalVariables } from '#deploy/remote/starrocks/settings/global-variables.ts';
import { bootstrap, type Machine, openSite, type Site } from './machine.ts';

let site: Site;
let leader: Machine;
let follower: Machine;

beforeAll(async () => {
  site = await openSite(145, '3.3.15');
  [leader, follower] = [site.machine(1), site.machine(2)];
  await bootstrap(site, 2);
});
afterAll(() => site.close());

it('a simulated FE greets a MySQL client as 5.1.0, answers with strings and refuses prepared statements', async () => {
  const connection = await createConnection({ host: follower.address, port: 9030, user: 'root' });
  const greeting = (
    connection as unknown as { connection: { _handshakePacket: Record<string, unknown> } }
  ).connection._handshakePacket;
  expect([
    greeting['serverVersion'],
    greeting['protocolVersion'],
    greeting['authPluginName'],
  ]).toEqual(['5.1.0', 10, 'mysql_native_password']);
  const [rows] = await connection.query('SHOW FRONTENDS');
  const values = (rows as Record<string, unknown>[]).flatMap(row => Object.values(row));
  expect(new Set(values.map(value => typeof value))).toEqual(new Set(['string']));
  await connection.query('SET NAMES utf8mb4');
  await connection.ping();
  await expect(connection.execute('SHOW FRONTENDS')).rejects.toMatchObject({
    code: 'ER_UNSUPPORTED_PS',
  });
  await connection.end();
});

it('a simulated FE reports a failed statement as error 1064 and keeps the connection open', async () => {
  const connection = await createConnection({ host: follower.address, port: 9030, user: 'root' });
  const refused = connection.query('ALTER SYSTEM DROP BACKEND "127.9.9.9:9050"');
  await expect(refused).rejects.toMatchObject({
    errno: 1064,
    code: 'ER_PARSE_ERROR',
    message: 'backend does not exists[127.9.9.9:9050]',
  });
  const [rows] = await connection.query('SELECT 1');
  expect(rows).toEqual([{ '1': '1' }]);
  await connection.end();
});

it('a simulated FE runs all statements of a query even if the client has not enabled multi-statements', async () => {
  const connection = await createConnection({ host: follower.address, port: 9030, user: 'root' });
  const [results] = await connection.query(
    "SELECT 1; CREATE DATABASE second; SHOW DATABASES LIKE 'second'",
  );
  expect(results).toMatchObject([[{ '1': '1' }], { affectedRows: 0 }, [expect.anything()]]);
  await expect(connection.query('DROP DATABASE IF EXISTS second; NONSENSE')).rejects.toThrow(
    'syntax error',
  );
  expect(await leader.sql("SHOW DATABASES LIKE 'second'")).toHaveLength(1);
  await connection.end();
});

it('a global sql_select_limit truncates query results, except on the connections that starrocks-ha opens', async () => {
  await follower.sql('SET GLOBAL sql_select_limit = 0');
  await follower.sql("SET GLOBAL sql_mode = 'PIPES_AS_CONCAT'");
  expect([await follower.sql('SELECT 1'), await follower.sql('SELECT 1 LIMIT 1')]).toEqual([
    [],
    [{ '1': '1' }],
  ]);
  const connect = () => dialTcp(follower.address, 9030, 10_000);
  // This release has no insert_timeout.
  const session = writingVariables(10_000);
  const { sql } = await logInToFe({
    connect,
    user: 'root',
    password: null,
    timeoutMs: 10_000,
    session,
  });
  expect(await sql.query('SELECT 1')).toHaveLength(1);
  await sql.query('SET GLOBAL sql_select_limit = 0');
  expect(await sql.query('SELECT 1')).toHaveLength(1);
  expect(Object.fromEntries(await readGlobalVariables(sql))).toMatchObject({
    sql_select_limit: { value: '0', isDefault: false },
    sql_mode: { value: 'PIPES_AS_CONCAT', isDefault: false },
    query_timeout: { value: '300', isDefault: true },
  });
  for (const name of ['sql_select_limit', 'sql_mode'])
    await sql.query(`SET GLOBAL ${name} = DEFAULT`);
  expect((await readGlobalVariables(sql)).get('sql_mode')).toEqual({
    value: 'ONLY_FULL_GROUP_BY',
    isDefault: true,
  });
  sql.close();
});

it('KILL QUERY ends a query by its connection id, and fails for an id that the FE does not know', async () => {
  const [running, other] = await Promise.all(
    [0, 1].map(() => createConnection({ host: follower.address, port: 9030, user: 'root' })),
  );
  const id = (running as unknown as { connection: { threadId: number } }).connection.threadId;
  const killed = expect(running?.query('SELECT sleep(60)')).rejects.toMatchObject({
    errno: 5025,
    message: `killed by kill statement : KILL QUERY ${id}`,
  });
  await other?.query('SELECT sleep(1)');
  await other?.query(`KILL QUERY ${id}`);
  await killed;
  expect(await running?.query('SELECT 1')).toMatchObject([[{ '1': '1' }], expect.anything()]);
  expect(await leader.refusal(`KILL QUERY 99999`)).toContain('Unknown thread id: 99999');
  await Promise.all([running?.end(), other?.end()]);
});

it('a follower answers SHOW PROC itself, or forwards it to the leader after SET forward_to_leader = true', async () => {
  const own = (rows: readonly Readonly<Record<string, string>>[]): string | undefined =>
    rows.find(row => row['IP'] === follower.address)?.['ReplayedJournalId'];
  // The FE that answers shows its own position; the leader shows the one from the last heartbeat.
  const local = Number(own(await follower.sql("SHOW PROC '/frontends'")));
  const forwarded = Number(
    own(await follower.sql("SHOW PROC '/frontends'", { first: ['SET forward_to_leader = true'] })),
  );
  expect(local).toBeGreaterThan(0);
  expect(forwarded).toBeGreaterThan(0);
  expect(await follower.sql("SHOW PROC '/'")).toContainEqual({ name: 'frontends' });
  expect(await follower.refusal("SHOW PROC '/nothing'")).toContain(
    "Proc path '/nothing' doesn't exist",
  );
});

it('cluster_admin is enough for SHOW FRONTENDS, but SHOW PROC and ADMIN SET need the OPERATE privilege', async () => {
  await leader.sql("CREATE USER deployer IDENTIFIED BY 'secret'");
  await leader.sql('GRANT cluster_admin TO USER deployer');
  const login = { user: 'deployer', password: 'secret' };
  expect(await follower.refusal('SHOW FRONTENDS', login)).toContain('ERROR 5203 (42000)');
  await leader.sql('SET DEFAULT ROLE ALL TO deployer');
  expect((await follower.sql('SHOW FRONTENDS', login)).length).toBe(2);
  for (const statement of [
    "SHOW PROC '/frontends'",
    'ADMIN SET FRONTEND CONFIG ("disable_balance" = "true")',
  ]) {
    expect(await follower.refusal(statement, login)).toMatch(
      /^ERROR 5203 \(42000\): .*OPERATE privilege/,
    );
  }
  await leader.sql('GRANT OPERATE ON SYSTEM TO USER deployer');
  expect((await follower.sql("SHOW PROC '/frontends'", login)).length).toBe(2);
  await follower.sql('ALTER SYSTEM ADD BACKEND "127.9.9.9:9050"', login);
});

it("SET PASSWORD changes root's password on all FEs at once, and the HTTP health checks need no password", async () => {
  await follower.sql(String.raw`SET PASSWORD = PASSWORD('it\'s "new"')`);
  const password = `it's "new"`;
  for (const machine of [leader, follower]) {
    expect((await machine.sql('SHOW FRONTENDS', { password })).length).toBe(2);
    expect(await machine.refusal('SELECT 1')).toBe(
      "ERROR 1045 (28000): Access denied for user 'root' (using password: NO)",
    );
    expect(await machine.refusal('SELECT 1', { password: 'wrong' })).toBe(
      "ERROR 1045 (28000): Access denied for user 'root' (using password: YES)",
    );
    expect(await machine.get('/api/bootstrap')).toContain('"status":"OK"');
    expect(await machine.get('/api/health')).toContain('"status":"OK"');
  }
  expect(await leader.refusal('SELECT 1', { user: 'nobody' })).toContain(
    "Access denied for user 'nobody'",
  );
  await follower.sql("SET PASSWORD = '*6BB4837EB74329105EE4568DDA7DC67ED2CA2AD9'", { password });
  expect((await leader.sql('SHOW FRONTENDS', { password: '123456' })).length).toBe(2);
});
