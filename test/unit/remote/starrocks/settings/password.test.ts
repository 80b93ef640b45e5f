import { afterEach, beforeEach, expect, test } from 'vitest';
import { logInToFe, setPassword } from '#deploy/remote/starrocks/session/login.ts';
import { bootstrapPasswordOf } from '#deploy/remote/starrocks/settings/first-image.ts';
import { type FakeFe, fakeFe } from '../fake-fe.ts';

let fe: FakeFe;
beforeEach(async () => {
  fe = await fakeFe();
});
afterEach(() => fe.close());

const access = (password: string | null) => ({
  connect: fe.connect,
  user: 'root',
  password,
  timeoutMs: 5000,
});

test('the configured password is tried first', async () => {
  fe.password = 'right';
  const { sql, root_lacks_password } = await logInToFe(access('right'));
  expect(root_lacks_password).toBe(false);
  sql.close();
});

test('if root has no password yet, the login succeeds and reports the missing password', async () => {
  const { sql, root_lacks_password } = await logInToFe(access('wanted'));
  expect(root_lacks_password).toBe(true);
  sql.close();
});

test('after a killed bootstrap, only the same password logs in, and root still lacks it', async () => {
  fe.password = bootstrapPasswordOf('wanted');
  const { sql, ...told } = await logInToFe(access('wanted'));
  sql.close();
  expect(told).toEqual({
    root_lacks_password: true,
    root_has_bootstrap_password: true,
    deploy_user_missing: false,
  });
  await expect(logInToFe(access('another'))).rejects.toMatchObject({
    problem: { code: 'E_PASSWORD_WRONG' },
  });
});

test('a missing root password is not reported if none is configured', async () => {
  const { sql, root_lacks_password } = await logInToFe(access(''));
  expect(root_lacks_password).toBe(false);
  sql.close();
});

test.each([
  ['with the same password', 'wanted', false],
  ['without one on a new cluster', '', true],
])(
  'while the deploy user does not exist, the login falls back to root (password: %s)',
  async (_, password, root_lacks_password) => {
    Object.assign(fe, { password, missing: 'starrocks_ha' });
    const { sql, ...told } = await logInToFe({ ...access('wanted'), user: 'starrocks_ha' });
    expect(told).toEqual({ root_lacks_password, deploy_user_missing: true });
    sql.close();
    fe.missing = '';
    fe.password = 'wanted';
    const own = await logInToFe({ ...access('wanted'), user: 'starrocks_ha' });
    expect(own.deploy_user_missing).toBe(false);
    own.sql.close();
  },
);

test('a wrong password fails with an error that does not contain the password', async () => {
  fe.password = 'another';
  await expect(logInToFe(access('wanted'))).rejects.toMatchObject({
    problem: { code: 'E_PASSWORD_WRONG', message: expect.not.stringContaining('wanted') },
  });
});

test('a login without a password to an FE that needs one fails with a hint on where to configure it', async () => {
  fe.password = 'another';
  await expect(logInToFe(access(null))).rejects.toMatchObject({
    problem: {
      code: 'E_PASSWORD_MISSING',
      hint: expect.stringMatching(/starrocks\.password.*`ALTER USER root IDENTIFIED BY ''`/),
    },
  });
});

test('an FE is sent the hash of the new password, as an FE of 4.0 or later logs the statement', async () => {
  const { sql } = await logInToFe(access('123456'));
  await setPassword(sql, '123456');
  expect(fe.statements).toEqual(["SET PASSWORD = '*6BB4837EB74329105EE4568DDA7DC67ED2CA2AD9'"]);
  sql.close();
});

test('an error that quotes the statement shows neither the password nor its hash', async () => {
  fe.answer = sql => ({ error: `No viable statement for input '${sql}'` });
  const { sql } = await logInToFe(access('123456'));
  const error = await setPassword(sql, '123456').catch((reason: unknown) => reason);
  expect(String(error)).toContain("No viable statement for input 'SET PASSWORD = '***''");
  expect(JSON.stringify(error)).not.toMatch(/123456|6BB4837E/);
  sql.close();
});
