import { isDeepStrictEqual } from 'node:util';
import type { DeclaredLogin } from '#compiler/accounts/declared-accounts.ts';
import { passwordHash } from '../../../base/safe-text/password-hash.ts';
import { sqlName } from '../../../base/sql-name.ts';
import {
  type AccountChange,
  accountChangeKey,
} from '../../../planner/world/accounts/account-changes.ts';
import {
  ldapLoginOf,
  passwordVariableOf,
  userAccountKey,
} from '../../../planner/world/accounts/observed-accounts.ts';
import type { SqlConnection } from '../session/client.ts';
import { SqlFailure } from '../session/sql-failure.ts';
import { isSqlRefusal, sqlRefusalReason } from '../session/sql-refusal.ts';
import {
  accountRecordIn,
  type GivenPassword,
  saveRecordStatements,
  withRecordedAccounts,
} from './account-record.ts';
import { granteeSql, grantStatement, revokeStatements, userIdentitySql } from './grants.ts';
import type { WantedAccounts } from './observe-accounts.ts';
import { setGroupStatements } from './resource-groups.ts';
import {
  createRoleStatement,
  createUserStatement,
  defaultRolesStatement,
  grantRoleStatement,
  type LoginToSet,
  listRoles,
  setLoginStatement,
} from './users-and-roles.ts';

/**
 * Sends the changes in their order. One that StarRocks refuses does not stop the others.
 * @returns for each change that was sent, by its key, StarRocks' refusal or null
 * @throws SqlFailure if the FE does not answer, or the record cannot be saved
 */
export async function sendAccountChanges(
  sql: SqlConnection,
  changes: readonly AccountChange[],
  wanted: WantedAccounts,
  signal?: AbortSignal,
): Promise<Map<string, string | null>> {
  await recordAccountsFirst(sql, changes, wanted);

  const refusalsByKey = new Map<string, string | null>();
  for (const change of changes) {
    if (signal?.aborted === true) break;
    refusalsByKey.set(accountChangeKey(change), await sendChange(sql, change, wanted));
  }
  return refusalsByKey;
}

/** An account is on the record before it exists, so that the revert of a killed deploy still drops it. */
async function recordAccountsFirst(
  sql: SqlConnection,
  changes: readonly AccountChange[],
  { declared, passwords }: WantedAccounts,
): Promise<void> {
  const keys = changes.flatMap(({ kind, account }) =>
    ['takeOver', 'createRole', 'createUser', 'setLogin', 'setGroup'].includes(kind) ? account : [],
  );
  if (keys.length === 0) return;

  const changedAccounts = new Set(keys);
  const given = declared.users.flatMap((user): GivenPassword[] => {
    const account = userAccountKey(user);
    const variable = passwordVariableOf(user.login) ?? '';
    const password = passwords.get(variable);
    return password !== undefined && changedAccounts.has(account)
      ? [{ account, variable, password }]
      : [];
  });

  const before = accountRecordIn(await listRoles(sql));
  const after = await withRecordedAccounts(before, keys, given);
  if (isDeepStrictEqual(before, after)) return;
  for (const statement of saveRecordStatements(after)) await sql.query(statement);
}

/** A REVOKE may find that its privilege has gone meanwhile, or was the other of two that look alike. */
const IS_REVOKED_ALREADY = /no such grant defined/i;

async function sendChange(
  sql: SqlConnection,
  change: AccountChange,
  { passwords }: WantedAccounts,
): Promise<string | null> {
  const password =
    'login' in change ? passwords.get(passwordVariableOf(change.login) ?? '') : undefined;

  for (const statement of statementsFor(change, password)) {
    try {
      await sql.query(statement);
    } catch (error) {
      // StarRocks quotes the statement in some of its errors.
      const masked =
        error instanceof SqlFailure && password !== undefined ? error.without([password]) : error;
      if (!isSqlRefusal(masked)) throw masked;
      if (!(statement.startsWith('REVOKE') && IS_REVOKED_ALREADY.test(masked.message)))
        return sqlRefusalReason(masked);
    }
  }
  return null;
}

function loginToSet(
  login: DeclaredLogin,
  password: string | undefined,
): Exclude<LoginToSet, 'open'> {
  if ('ldap' in login) return ldapLoginOf(login.ldap);
  if (password === undefined)
    throw new Error(`the plan sets a password without ${login.password_env}`);
  return { hash: passwordHash(password) };
}

function statementsFor(change: AccountChange, password: string | undefined): string[] {
  switch (change.kind) {
    case 'takeOver':
      return [];
    case 'createRole':
      return [createRoleStatement(change.role)];
    case 'createUser':
      return [createUserStatement(change.user, loginToSet(change.login, password))];
    case 'setLogin':
      return [setLoginStatement(change.user, loginToSet(change.login, password))];
    case 'activateRoles':
      return [defaultRolesStatement(change.user, change.roles)];
    case 'grantRole':
      return [grantRoleStatement(change.role, change.grantee)];
    case 'revokeRole':
      return [`REVOKE ${sqlName(change.role)} FROM ${granteeSql(change.grantee)}`];
    case 'grant':
      return [grantStatement({ ...change.right, to: change.grantee })];
    case 'revoke':
      return revokeStatements({ ...change.right, to: change.grantee });
    case 'revokeOption': {
      // StarRocks revokes the option only together with its privilege.
      const grant = { ...change.right, to: change.grantee };
      return [...revokeStatements(grant), grantStatement(grant)];
    }
    case 'setGroup':
      return setGroupStatements(change.group, change.present);
    case 'drop':
      return 'role' in change.grantee
        ? [`DROP ROLE IF EXISTS ${sqlName(change.grantee.role)}`]
        : [`DROP USER IF EXISTS ${userIdentitySql(change.grantee.user)}`];
    case 'dropGroup':
      return [`DROP RESOURCE GROUP ${sqlName(change.group)}`];
  }
}
