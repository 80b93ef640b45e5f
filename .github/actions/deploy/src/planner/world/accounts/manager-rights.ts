/* A deploy user needs these privileges to apply `accounts` (AuthorizerStmtVisitor.java). */

import type { ClusterJson } from '#compiler/contract/cluster-json.ts';

/** Only this role and root have the privilege GRANT, without which StarRocks neither shows nor changes others' accounts. */
export const ACCOUNT_MANAGER_ROLE = 'user_admin';

export const GROUP_MANAGER_RIGHTS: readonly string[] = [
  'CREATE RESOURCE GROUP ON SYSTEM',
  'ALTER, DROP ON ALL RESOURCE GROUPS',
];

export type ManagedAccounts = 'users and roles' | 'resource groups too';

/** Returns undefined if cluster.yaml declares no account. */
export function managedAccountsOf({ accounts }: ClusterJson): ManagedAccounts | undefined {
  if (accounts === undefined) return undefined;
  return accounts.resource_groups.length === 0 ? 'users and roles' : 'resource groups too';
}
