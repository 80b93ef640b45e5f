/*
 * A deploy user needs two built-in roles for backups (AuthorizerStmtVisitor, AuthorizationMgr.initBuiltinRolesAndUsers):
 *
 * - db_admin. BACKUP needs REPOSITORY, and EXPORT on each table. Counting rows needs SELECT, a test restore creates and
 *   drops a database, and pausing a load needs INSERT. StarRocks also leaves out of its lists, without an error, each
 *   table, view and catalog on which the user has no privilege.
 * - user_admin. Reading the users, roles and grants of others needs the privilege GRANT, which no other role has.
 */

import { joinWithAnd } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';

export const BACKUP_ROLES = ['db_admin', 'user_admin'] as const;

export type BackupRole = (typeof BACKUP_ROLES)[number];

/** On object storage, StarRocks makes the snapshots itself, and the privileges of a deploy switch them on. */
export const needsBackupRoles = ({ user, backup, shared_data }: ClusterJson): boolean =>
  user !== undefined && backup !== undefined && shared_data === undefined;

/** Without user_admin alone, a backup still copies all tables. */
export const canCopyTablesWithout = (missing: readonly BackupRole[]): boolean =>
  !missing.includes('db_admin');

/** Says what backups lose without these roles, and gives all statements that grant them. */
export function describeMissingBackupRoles(
  user: string,
  missing: readonly BackupRole[],
): { readonly message: string; readonly hint: string } {
  const effect = canCopyTablesWithout(missing)
    ? 'Backups lack users and grants'
    : 'No backup can be made';
  const roles = `${missing.length > 1 ? 'roles' : 'role'} ${joinWithAnd(missing)}`;
  return {
    message: `${effect}, because the StarRocks user ${user} lacks the ${roles}.`,
    hint: `Run as root: \`GRANT ${missing.join(', ')} TO '${user}'; SET DEFAULT ROLE ALL TO '${user}';\``,
  };
}
