import { afterEach, beforeEach, expect, it } from 'vitest';
import { logInToFe } from '#deploy/remote/starrocks/session/login.ts';
import {
  type SessionVariables,
  writingVariables,
} from '#deploy/remote/starrocks/session/session-variables.ts';
import { setGlobalStatement } from '#deploy/remote/starrocks/settings/global-variables.ts';
import { problemOf } from '../../../problem-of.ts';
import { type FakeFe, fakeFe } from '../fake-fe.ts';

let fe: FakeFe;
beforeEach(async () => {
  fe = await fakeFe();
});
afterEach(() => fe.close());

const logIn = async (session: SessionVariables = {}) =>
  (
    await logInToFe({
      connect: fe.connect,
      user: 'root',
      password: null,
      timeoutMs: 20_500,
      session,
    })
  ).sql;

const valuesIn = (statement = ''): Record<string, string> =>
  Object.fromEntries(
    Array.from(statement.matchAll(/(\w+) = ([^,]+)/g), ([, name, value]) => [name, value]),
  );

const unknown = (name: string) => ({
  error: `Getting analyzing error. Detail message: Unknown system variable '${name}', the most similar variables are {'query_timeout'}.`,
});

it('a login sets all variables of its session in one statement', async () => {
  await logIn();
  expect([fe.sessions.length, fe.statements]).toEqual([1, []]);
  expect(valuesIn(fe.sessions[0])).toMatchObject({
    sql_dialect: 'DEFAULT',
    sql_mode: 'DEFAULT',
    sql_select_limit: 'DEFAULT',
    wait_timeout: 'DEFAULT',
    query_timeout: '21',
    forward_to_leader: 'false',
    enable_rewrite_simple_agg_to_meta_scan: 'false',
    enable_show_all_variables: 'true',
  });
});

it('a variable that the release lacks is left out, and all others are set', async () => {
  fe.answerSession = sql => (sql.includes('insert_timeout') ? unknown('insert_timeout') : 'ok');
  await logIn(writingVariables(60_000));
  const [{ insert_timeout, ...others } = {}, ...later] = fe.sessions.map(valuesIn);
  expect([insert_timeout, later]).toEqual(['60', [others]]);
});

it.each([
  ['for another reason', { error: 'Getting syntax error' }],
  ['for a variable that they do not have', unknown('another')],
])(
  'a login fails and leaves no connection if StarRocks refuses the variables %s',
  async (_, refusal) => {
    fe.answerSession = () => refusal;
    expect((await problemOf(logIn())).code).toBe('E_SQL_REFUSED');
    await expect.poll(fe.open).toBe(0);
  },
);

it('a connection sets its session variables again after SET GLOBAL, which changes the session too', async () => {
  const sql = await logIn();
  await sql.query('SELECT 1');
  expect(fe.sessions).toHaveLength(1);
  await sql.query(setGlobalStatement('sql_select_limit', '7'));
  expect(fe.sessions).toEqual([fe.sessions[0], fe.sessions[0]]);
});
