import { afterEach, beforeEach, expect, it } from 'vitest';
import { connectSql, type SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { isTransientFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { SqlSession } from '#deploy/remote/starrocks/session/sql-session.ts';
import { problemOf } from '../../../problem-of.ts';
import { type Answer, type FakeFe, fakeFe } from '../fake-fe.ts';

const INSERT = 'INSERT INTO t VALUES (1)';
const insert = (sql: SqlConnection) => sql.query(INSERT);
const policy = { limitMs: 60_000, pauseMs: 1 };

let fe: FakeFe;
let session: SqlSession;
/** The answers to the next INSERTs. All other statements succeed. */
let answers: Answer[];

beforeEach(async () => {
  answers = [];
  fe = await fakeFe(statement => (statement === INSERT ? (answers.shift() ?? 'ok') : 'ok'));
  session = new SqlSession({
    logIn: () => connectSql(fe.connect, { user: 'root', password: null, queryTimeoutMs: 10_000 }),
    shouldDisconnectAfter: isTransientFailure,
  });
  await session.set('USE a');
});
afterEach(async () => {
  session.close();
  await fe.close();
});

it('does not repeat a statement whose answer was lost', async () => {
  answers = ['cut'];
  expect((await problemOf(session.once(insert))).code).toBe('E_SQL_CLOSED');
  expect(fe.statements).toEqual(['USE a', INSERT]);
});

it('retries a statement on request, over a new connection with the same session settings', async () => {
  await session.connect();
  await session.set('USE b');
  answers = ['cut'];
  await session.retrying(policy, insert);
  expect(fe.statements).toEqual(['USE a', 'USE b', INSERT, 'USE a', 'USE b', INSERT]);
});

it('neither repeats a statement that StarRocks refuses, nor logs in again after it', async () => {
  answers = [{ error: 'syntax error' }];
  expect((await problemOf(session.retrying(policy, insert))).code).toBe('E_SQL_REFUSED');
  await session.once(sql => sql.query('SELECT 1'));
  expect(fe.statements).toEqual(['USE a', INSERT, 'SELECT 1']);
});

it.each([
  ['its limit is over', { limitMs: 0 }],
  ['it says no', { shouldRetry: async () => false }],
])('stops retrying a statement when the retry policy gives up, because %s', async (_, change) => {
  answers = ['cut'];
  expect((await problemOf(session.retrying({ ...policy, ...change }, insert))).code).toBe(
    'E_SQL_CLOSED',
  );
  expect(fe.statements).toEqual(['USE a', INSERT]);
});

it('a session that is closed during the login sends nothing and leaves no connection open', async () => {
  const sent = problemOf(session.once(insert));
  session.close();
  expect((await sent).code).toBe('E_SQL_CLOSED');
  await expect.poll(fe.open).toBe(0);
  expect(fe.statements).toEqual([]);
});
