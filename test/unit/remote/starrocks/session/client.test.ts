import { Duplex } from 'node:stream';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { logInOverStream } from '#deploy/remote/starrocks/session/client.ts';
import { isTransientFailure, SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { type FakeFe, fakeFe } from '../fake-fe.ts';
import { transcript } from '../transcript.ts';

let fe: FakeFe;
beforeEach(async () => {
  fe = await fakeFe();
});
afterEach(() => fe.close());

const secret = `p'w"\\d@1`;

const session = async (password: string | null = null, queryTimeoutMs = 5000) =>
  logInOverStream(await fe.connect(), { user: 'root', password, queryTimeoutMs });

async function failureOf(work: Promise<unknown>): Promise<SqlFailure> {
  const error = await work.then(
    () => null,
    (reason: unknown) => reason,
  );
  if (error instanceof SqlFailure) return error;
  throw new Error(`no SqlFailure: ${error}`);
}

test('the SQL client returns values as text, and keeps the order of the columns', async () => {
  const rows = transcript('3.5/show-frontends.tsv');
  fe.answer = () => rows;
  const sql = await session();
  expect(await sql.query('SHOW FRONTENDS')).toEqual(rows);
  expect(Object.keys((await sql.query('SHOW FRONTENDS'))[0] ?? {})).toEqual(
    Object.keys(rows[0] ?? {}),
  );
  sql.close();
});

test.each([
  [
    'in the middle',
    [
      ['1', '2'],
      ['3', '4', '5'],
    ],
  ],
  // Its length, 251, is how the protocol writes NULL.
  [
    'before a row that looks like NULL',
    [
      ['1', '2'],
      ['x'.repeat(120), 'y'.repeat(127), '5'],
    ],
  ],
  [
    'at the end',
    [
      ['3', '4', '5'],
      ['1', '2'],
    ],
  ],
])(
  'a row with fewer values than columns is refused %s, and not filled from the next one',
  async (_, sent) => {
    fe.answer = () => ({ columns: ['A', 'B', 'C'], sent });
    const sql = await session();
    await expect(sql.query('SHOW BACKENDS')).rejects.toMatchObject({
      problem: {
        code: 'E_SQL_COLUMNS',
        message: 'The answer to SHOW BACKENDS has a row with fewer values than columns.',
      },
    });
    sql.close();
  },
);

test('the SQL client keeps emoji, which the character set that StarRocks names does not have', async () => {
  const row = { A: 'ä😀', B: 'x'.repeat(300), C: '' };
  fe.answer = () => ({ columns: Object.keys(row), sent: [Object.values(row)] });
  const sql = await session();
  const streamed = [];
  for await (const values of (await sql.answer('SELECT 1')).rows) streamed.push(values);
  expect([await sql.query('SELECT 1'), streamed]).toEqual([[row], [Object.values(row)]]);
  sql.close();
});

test('the short row of a missing replica is read, and takes nothing from the next row', async () => {
  fe.answer = () => ({ columns: ['A', 'B', 'C'], sent: [['1'], ['3', '4', '5'], ['6', '7']] });
  const sql = await session();
  const rows = await sql.query('ADMIN SHOW REPLICA STATUS FROM a.b');
  expect(rows.map(row => Object.values(row).join(' '))).toEqual([
    '1 NULL NULL',
    '3 4 5',
    '6 7 NULL',
  ]);
  sql.close();
});

test('text with several SQL statements is not sent, and the failure is not retried', async () => {
  const sql = await session();
  const error = await failureOf(
    sql.query('CREATE VIEW v (`x`) AS SELECT 1; CREATE DATABASE marker'),
  );
  expect([error.kind, isTransientFailure(error)]).toEqual(['several-statements', false]);
  await sql.query(`SELECT ';';`);
  expect(fe.statements).toEqual([`SELECT ';';`]);
  sql.close();
});

test('an answer with several results is refused, and the connection lives on', async () => {
  fe.answer = () => 'two results';
  const sql = await session();
  await expect(sql.query('SELECT 1')).rejects.toMatchObject({
    problem: { code: 'E_SQL_COLUMNS', message: 'The answer to SELECT 1 has several results.' },
  });
  fe.answer = () => [{ 2: '2' }];
  expect(await sql.query('SELECT 2')).toEqual([{ 2: '2' }]);
  sql.close();
});

test('a statement without a result set returns an empty list', async () => {
  const sql = await session();
  expect(await sql.query('ALTER SYSTEM CREATE IMAGE')).toEqual([]);
  sql.close();
});

test('the right password logs in', async () => {
  fe.password = secret;
  fe.answer = () => [{ 1: '1' }];
  const sql = await session(secret);
  expect(await sql.query('SELECT 1')).toEqual([{ 1: '1' }]);
  sql.close();
});

test('a wrong password fails as access-denied, and the error does not contain the password', async () => {
  fe.password = 'another';
  const error = await failureOf(session(secret));
  expect(error.kind).toBe('access-denied');
  expect(error.message).toBe(
    "StarRocks answers: Access denied for user 'root' (using password: YES)",
  );
  expect(JSON.stringify(error.problem)).not.toContain(secret);
});

test("the error for a refused statement quotes StarRocks' message", async () => {
  fe.answer = () => ({ error: 'FE with the same host: 127.0.0.13 already exists' });
  const sql = await session();
  const error = await failureOf(sql.query('ALTER SYSTEM ADD FOLLOWER "127.0.0.13:9010"'));
  expect(error.kind).toBe('already-exists');
  expect(error.problem).toMatchObject({
    code: 'E_SQL_CONFLICT',
    message: 'StarRocks answers: FE with the same host: 127.0.0.13 already exists',
  });
  // The session lives on after a refusal.
  fe.answer = () => 'ok';
  expect(await sql.query('SELECT 1')).toEqual([]);
  sql.close();
});

test('a SHOW that hangs times out, and its channel is closed', async () => {
  fe.answer = () => 'hang';
  const stream = await fe.connect();
  const sql = await logInOverStream(stream, { user: 'root', password: null, queryTimeoutMs: 500 });
  const error = await failureOf(sql.query('SHOW FRONTENDS'));
  expect(error.kind).toBe('timeout');
  expect(error.message).toBe('The FE did not answer SHOW FRONTENDS within 0.5 s.');
  expect(stream.destroyed).toBe(true);
});

test('closing a session fails its pending query at once', async () => {
  fe.answer = () => 'hang';
  const sql = await session(null, 60_000);
  const failure = failureOf(sql.query('SHOW FRONTENDS'));
  sql.close();
  expect((await failure).kind).toBe('closed');
  expect((await failureOf(sql.query('SHOW BACKENDS'))).kind).toBe('closed');
});

test('a login times out if the server accepts the connection and sends nothing', async () => {
  const silent = new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() });
  const error = await failureOf(
    logInOverStream(silent, { user: 'root', password: null, queryTimeoutMs: 50 }),
  );
  expect(error.kind).toBe('timeout');
  expect(silent.destroyed).toBe(true);
});

test('a connection cut in the middle of a statement fails that statement and the next, and nothing else', async () => {
  fe.answer = () => 'cut';
  const sql = await session();
  expect((await failureOf(sql.query('SHOW FRONTENDS'))).kind).toBe('closed');
  expect((await failureOf(sql.query('SHOW BACKENDS'))).kind).toBe('closed');
});

test('a login fails at once, without waiting for the timeout, if the channel reaches EOF', async () => {
  const stream = new Duplex({
    read: () => undefined,
    write: (_c, _e, done) => done(),
    autoDestroy: false,
  });
  const opening = failureOf(
    logInOverStream(stream, { user: 'root', password: null, queryTimeoutMs: 10_000 }),
  );
  stream.push(null);
  expect((await opening).kind).toBe('closed');
});

test("the run's other secrets are masked in an FE's errors and messages, but not in names", async () => {
  const credentials = { user: 'root', password: null, queryTimeoutMs: 5000 };
  const sql = await logInOverStream(await fe.connect(), { ...credentials, secrets: [secret] });
  fe.answer = () => [{ Name: secret, ErrMsg: `S3 refuses ${secret}` }];
  expect(await sql.query('SHOW BACKUP')).toEqual([{ Name: secret, ErrMsg: 'S3 refuses ***' }]);

  fe.answer = () => ({ error: `S3 refuses ${secret}` });
  expect((await failureOf(sql.query('SELECT'))).message).toBe('StarRocks answers: S3 refuses ***');
  sql.close();
});

test('a password that StarRocks repeats in an error is masked', async () => {
  fe.password = secret;
  fe.answer = () => ({ error: `Getting syntax error: No viable statement for input '${secret}'` });
  const sql = await session(secret);
  expect((await failureOf(sql.query('SELECT'))).message).toBe(
    "StarRocks answers: Getting syntax error: No viable statement for input '***'",
  );
  sql.close();
});
