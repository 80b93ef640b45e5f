import type {
  DeclaredAccounts,
  DeclaredGrantee,
  DeclaredLogin,
  DeclaredResourceGroup,
  DeclaredUser,
} from '#compiler/accounts/declared-accounts.ts';
import { parseRights } from '#compiler/accounts/parse-rights.ts';
import type { Right, UserName } from '#compiler/accounts/privileges.ts';
import type { ResourceGroup, SqlUser } from './account-types.ts';

/** The rights of a user or a role. Those in external catalogs are left out, because no deploy manages them. */
export interface HeldRights {
  readonly roles: readonly string[];
  readonly rights: readonly Right[];
  /** Rows of SHOW GRANTS that could mean several things, so that no statement can revoke them safely. */
  readonly unreadable_grants?: readonly string[];
}

export interface ObservedRole extends HeldRights {
  readonly name: string;
}

export interface ObservedUser extends HeldRights, UserName, Pick<SqlUser, 'login'> {
  /** Those of its roles that are not active at login; absent if the FE did not show that. */
  readonly inactive_roles?: readonly string[];
}

/**
 * How the variable of this run relates to a user's password. `outdated`: a deploy has replaced this value by a newer
 * one. `unset`: the run lacks the variable.
 */
export type PasswordState = 'same' | 'new' | 'outdated' | 'unset';

/** Those accounts of a cluster that cluster.yaml names, or has named. */
export interface ObservedAccounts {
  readonly roles: readonly ObservedRole[];
  readonly users: readonly ObservedUser[];
  readonly groups: readonly ResourceGroup[];
  /** The keys of the accounts that a deploy has taken on, also of dropped ones. */
  readonly recorded_keys: readonly string[];
  /** By the user's key. A missing entry means `new`. */
  readonly passwords: Readonly<Record<string, PasswordState>>;
  /** The objects of declared privileges that do not exist, as `declaredTargetText` writes them. */
  readonly missing_objects?: readonly string[];
  /** The changes that this run has sent, by `accountChangeKey`: StarRocks' refusal, or null if it took the change. */
  readonly sent_changes?: Readonly<Record<string, string | null>>;
  /** Set if the FE did not show passwords and default roles. They then count as the last deploy has left them. */
  readonly why_logins_unread?: string;
}

export const NO_DECLARED_ACCOUNTS: DeclaredAccounts = { roles: [], users: [], resource_groups: [] };

/** The cause of unknown accounts if the deploy user may not read them. */
export const MAY_NOT_MANAGE_ACCOUNTS = 'no-privilege';

/** Keys identify accounts in the cluster's record, so they must never change. */
export const userAccountKey = ({ name, host }: Pick<UserName, 'name' | 'host'>): string =>
  `user ${name}@${host}`;
export const roleAccountKey = ({ name }: { readonly name: string }): string => `role ${name}`;
export const groupAccountKey = ({ name }: { readonly name: string }): string => `group ${name}`;

export const declaredAccountKeys = ({
  roles,
  users,
  resource_groups,
}: DeclaredAccounts): string[] => [
  ...roles.map(roleAccountKey),
  ...users.map(userAccountKey),
  ...resource_groups.map(groupAccountKey),
];

export const userNameOf = ({ name, host }: Pick<UserName, 'name' | 'host'>): UserName => ({
  name,
  host,
  isDomain: false,
});

/** @throws if cluster.json has a privilege that the compiler cannot have written */
export const declaredRightsOf = ({ privileges }: DeclaredGrantee): Right[] =>
  privileges.flatMap(line => {
    const { rights, message } = parseRights(line);
    if (rights === undefined) throw new Error(`cluster.json has the privilege ${line}: ${message}`);
    return rights;
  });

export const LDAP_PLUGIN = 'authentication_ldap_simple';

export const ldapLoginOf = (distinguishedName: string): Extract<SqlUser['login'], object> => ({
  plugin: LDAP_PLUGIN,
  as: distinguishedName === '' ? null : distinguishedName,
});

export const passwordVariableOf = (login: DeclaredLogin): string | null =>
  'password_env' in login ? login.password_env : null;

export const asResourceGroup = ({
  name,
  users,
  roles,
  properties,
}: DeclaredResourceGroup): ResourceGroup => ({
  name,
  properties,
  classifiers: [...users.map(user => ({ user: [user] })), ...roles.map(role => ({ role: [role] }))],
});

/** Returns what a deploy of `head` would observe in a cluster that has the accounts of `base`. */
export function accountsAsDeployed(
  base: DeclaredAccounts,
  head: DeclaredAccounts,
): ObservedAccounts {
  const rightsOf = (grantee: DeclaredGrantee): HeldRights => ({
    roles: grantee.roles,
    rights: declaredRightsOf(grantee),
  });
  const loginKey = (user: DeclaredUser): string =>
    `${userAccountKey(user)} ${passwordVariableOf(user.login)}`;
  const loginsAtBase = new Set(base.users.map(loginKey));

  return {
    roles: base.roles.map(role => ({ name: role.name, ...rightsOf(role) })),
    users: base.users.map(user => ({
      ...userNameOf(user),
      ...rightsOf(user),
      login: 'ldap' in user.login ? ldapLoginOf(user.login.ldap) : 'password',
    })),
    groups: base.resource_groups.map(asResourceGroup),
    recorded_keys: declaredAccountKeys(base),
    passwords: Object.fromEntries(
      head.users.map(user => [
        userAccountKey(user),
        loginsAtBase.has(loginKey(user)) ? 'same' : 'new',
      ]),
    ),
  };
}
