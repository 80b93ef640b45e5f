import { createHash } from 'node:crypto';
import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { passwordHash } from '../../../base/safe-text/password-hash.ts';
import { userAccountKey } from '../../../planner/world/accounts/observed-accounts.ts';
import type { SqlConnection } from '../session/client.ts';
import { sqlLiteral } from '../session/quoting.ts';
import { isSqlRefusal, sqlRefusalReason } from '../session/sql-refusal.ts';
import { parseUserName } from './grants.ts';

/**
 * No statement shows whether a user has a certain password, or its default roles, and SHOW GRANTS takes one user at a
 * time. A login would tell, but not for a user that is bound to another host. This script changes nothing, and the
 * classes that it reads have had these methods since 3.3.0.
 */
const LOGINS_SCRIPT = [
  'def rights = globalState.authorizationMgr',
  'def names = { ids -> ids.findResults { rights.getRolePrivilegeCollection(it)?.name }.join(",") }',
  'globalState.authenticationMgr.userToAuthenticationInfo.each { user, login -> def digest = new String(login.password).toUpperCase().sha256()',
  'def hasOwn = rights.getTypeToPrivilegeEntryListByUser(user).values().any()',
  'out.append([digest, hasOwn, names(rights.getRoleIdsByUser(user)), names(rights.getDefaultRoleIdsByUser(user)), user].join(" ")).append((char) 10) }',
].join('; ');

export interface StoredLogin {
  /** Equals `digestOfPassword` of the user's password. */
  readonly passwordDigest: string;
  /** Whether the user has privileges without a role. */
  readonly hasOwnPrivileges: boolean;
  readonly roles: readonly string[];
  readonly inactiveRoles: readonly string[];
}

export const digestOfPassword = (password: string): string =>
  createHash('sha256').update(passwordHash(password)).digest('hex');

const LINE = /^([\da-f]{64}) (true|false) ([\w,]*) ([\w,]*) (.+)$/;

/**
 * Returns the logins by the users' keys; unknown if the FE runs no scripts.
 * @throws SqlFailure if the FE does not answer
 */
export async function readStoredLogins(
  sql: Pick<SqlConnection, 'query'>,
): Promise<KnownOrUnknown<ReadonlyMap<string, StoredLogin>>> {
  try {
    const rows = await sql.query(`ADMIN EXECUTE ON FRONTEND ${sqlLiteral(LOGINS_SCRIPT)}`);
    const logins = new Map(rows.flatMap(({ result = '' }) => parseLine(result)));
    // Every cluster has root.
    return logins.size > 0 ? knownValue(logins) : unknownWithReason('its script listed no user');
  } catch (error) {
    if (!isSqlRefusal(error)) throw error;
    return unknownWithReason(sqlRefusalReason(error));
  }
}

function parseLine(line: string): [string, StoredLogin][] {
  const [, passwordDigest = '', hasOwn, granted = '', active = '', identity = ''] =
    LINE.exec(line) ?? [];
  const user = parseUserName(identity);
  if (user === null || user.isDomain) return [];

  const roles = granted === '' ? [] : granted.split(',').sort();
  const login = {
    passwordDigest,
    hasOwnPrivileges: hasOwn === 'true',
    roles,
    inactiveRoles: roles.filter(role => !active.split(',').includes(role)),
  };
  return [[userAccountKey(user), login]];
}
