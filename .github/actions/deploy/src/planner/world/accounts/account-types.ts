/** Users, roles, grants and resource groups as StarRocks has them. Deploys and backups read the same values. */

import type { Right, UserName } from '#compiler/accounts/privileges.ts';

export type Grantee = { readonly role: string } | { readonly user: UserName };

/** One privilege of a user or a role. */
export interface Grant extends Right {
  readonly to: Grantee;
}

export interface SqlRole {
  readonly name: string;
  /** The role's comment; '' if it has none. */
  readonly comment: string;
  /** The other roles that were granted to this role. */
  readonly roles: readonly string[];
}

export interface SqlUser extends UserName {
  /** How the user logs in. StarRocks shows no password, and no hash of one. */
  readonly login: 'open' | 'password' | { readonly plugin: string; readonly as: string | null };
  readonly roles: readonly string[];
}

export interface Accounts {
  /** The roles that are not built in, and `public`. */
  readonly roles: readonly SqlRole[];
  readonly users: readonly SqlUser[];
  readonly grants: readonly Grant[];
  /** Grants that a restore cannot recreate, in the words of SHOW GRANTS. */
  readonly otherRights: readonly string[];
}

/** A rule that assigns queries to a resource group. `db` and `query_type` may have several values. */
export type ResourceGroupClassifier = Readonly<Record<string, readonly string[]>>;

export interface ResourceGroup {
  readonly name: string;
  /** The properties that are set, in the form that CREATE RESOURCE GROUP takes. */
  readonly properties: Readonly<Record<string, string>>;
  readonly classifiers: readonly ResourceGroupClassifier[];
}

export interface AccountsWithGroups extends Accounts {
  readonly groups: readonly ResourceGroup[];
}
