/** Compares the accounts of cluster.yaml with those of the cluster. */

import { isDeepStrictEqual } from 'node:util';
import {
  CPU_PROPERTIES,
  type DeclaredAccounts,
  type DeclaredGrantee,
  type DeclaredLogin,
  type DeclaredUser,
  GROUP_PROPERTIES,
} from '#compiler/accounts/declared-accounts.ts';
import { distinctRights, type Right, type UserName } from '#compiler/accounts/privileges.ts';
import type { Grantee, ResourceGroup, ResourceGroupClassifier } from './account-types.ts';
import {
  asResourceGroup,
  declaredRightsOf,
  groupAccountKey,
  type HeldRights,
  ldapLoginOf,
  type ObservedAccounts,
  type ObservedUser,
  type PasswordState,
  roleAccountKey,
  userAccountKey,
  userNameOf,
} from './observed-accounts.ts';

type Change =
  /** The account exists, and no deploy has managed it so far. */
  | { readonly kind: 'takeOver' }
  | { readonly kind: 'createRole'; readonly role: string }
  | {
      readonly kind: 'createUser' | 'setLogin';
      readonly user: UserName;
      readonly login: DeclaredLogin;
    }
  /** Makes these roles the user's default roles, and no role that it is about to lose. */
  | { readonly kind: 'activateRoles'; readonly user: UserName; readonly roles: readonly string[] }
  | { readonly kind: 'grantRole' | 'revokeRole'; readonly grantee: Grantee; readonly role: string }
  /** `revokeOption` keeps the privilege, without the grant option. */
  | {
      readonly kind: 'grant' | 'revoke' | 'revokeOption';
      readonly grantee: Grantee;
      readonly right: Right;
    }
  | {
      readonly kind: 'setGroup';
      readonly group: ResourceGroup;
      readonly present: ResourceGroup | null;
    }
  | { readonly kind: 'drop'; readonly grantee: Grantee; readonly held: HeldRights }
  | { readonly kind: 'dropGroup'; readonly group: string };

/** `account` is the key of the user, role or resource group that changes. */
export type AccountChange = Change & { readonly account: string };

export const accountChangeKey = (change: AccountChange): string =>
  JSON.stringify(change.kind === 'setGroup' ? { ...change, present: null } : change);

/**
 * Returns every change that makes the accounts as declared, whether or not it can be made now.
 * @param protectedUsers the names of root and the deploy user, which stay even if cluster.yaml has once named them
 */
export function accountChanges(
  declared: DeclaredAccounts,
  observed: ObservedAccounts,
  protectedUsers: readonly string[],
): AccountChange[] {
  const recorded = new Set(observed.recorded_keys);
  const roles = new Map(observed.roles.map(role => [roleAccountKey(role), role]));
  const users = new Map(observed.users.map(user => [userAccountKey(user), user]));
  const groups = new Map(observed.groups.map(group => [groupAccountKey(group), group]));
  const changes: AccountChange[] = [];

  /** Takes the account out of `present`, so that only undeclared ones remain there. */
  const compare = <T>(
    account: string,
    present: Map<string, T>,
    changesFor: (found: T | null) => Change[],
  ): void => {
    const found = present.get(account) ?? null;
    present.delete(account);
    if (found !== null && !recorded.has(account)) changes.push({ kind: 'takeOver', account });
    for (const change of changesFor(found)) changes.push({ ...change, account });
  };

  for (const role of declared.roles)
    compare(roleAccountKey(role), roles, found => [
      ...(found === null ? [{ kind: 'createRole', role: role.name } as const] : []),
      ...rightChangesOf({ role: role.name }, role, found),
    ]);
  for (const user of declared.users) {
    const account = userAccountKey(user);
    compare(account, users, found => userChanges(user, found, observed.passwords[account]));
  }
  for (const group of declared.resource_groups.map(asResourceGroup))
    compare(groupAccountKey(group), groups, present =>
      present !== null && isGroupAsDeclared(group, present)
        ? []
        : [{ kind: 'setGroup', group, present }],
    );

  const drops: AccountChange[] = [
    ...[...groups].map(
      ([account, { name }]) => ({ kind: 'dropGroup', account, group: name }) as const,
    ),
    ...[...users]
      .filter(([, { name }]) => !protectedUsers.includes(name))
      .map(
        ([account, held]) =>
          ({ kind: 'drop', account, grantee: { user: userNameOf(held) }, held }) as const,
      ),
    ...[...roles].map(
      ([account, held]) => ({ kind: 'drop', account, grantee: { role: held.name }, held }) as const,
    ),
  ];
  return [...changes, ...drops.filter(({ account }) => recorded.has(account))];
}

function userChanges(
  declared: DeclaredUser,
  present: ObservedUser | null,
  password: PasswordState = 'new',
): Change[] {
  const user = userNameOf(declared);
  const { login } = declared;
  const hasOtherLogin =
    'ldap' in login
      ? !isDeepStrictEqual(present?.login, ldapLoginOf(login.ldap))
      : present?.login !== 'password' || password === 'new' || password === 'outdated';

  const rightChanges = rightChangesOf({ user }, declared, present);
  const needsActivation =
    rightChanges.some(({ kind }) => kind === 'grantRole') ||
    declared.roles.some(role => present?.inactive_roles?.includes(role));

  return [
    ...(hasOtherLogin
      ? [{ kind: present === null ? 'createUser' : 'setLogin', user, login } as const]
      : []),
    ...rightChanges,
    ...(needsActivation ? [{ kind: 'activateRoles', user, roles: declared.roles } as const] : []),
  ];
}

function rightChangesOf(
  grantee: Grantee,
  declared: DeclaredGrantee,
  present: HeldRights | null,
): Change[] {
  const heldRoles = present?.roles ?? [];
  const held = distinctRights(present?.rights ?? []);
  const wanted = distinctRights(declaredRightsOf(declared));
  const changes: Change[] = [];

  for (const role of declared.roles)
    if (!heldRoles.includes(role)) changes.push({ kind: 'grantRole', grantee, role });
  for (const role of heldRoles)
    if (!declared.roles.includes(role)) changes.push({ kind: 'revokeRole', grantee, role });

  for (const [key, right] of wanted) {
    const mayPassOn = held.get(key)?.mayPassOn;
    if (mayPassOn !== right.mayPassOn)
      changes.push({ kind: mayPassOn === true ? 'revokeOption' : 'grant', grantee, right });
  }
  for (const [key, right] of held)
    if (!wanted.has(key)) changes.push({ kind: 'revoke', grantee, right });

  return changes;
}

/** Returns `user=ann`, or `db=sales query_type=select` for a classifier with several rules. */
export const classifierLabel = (classifier: ResourceGroupClassifier): string =>
  Object.entries(classifier)
    .map(([key, values]) => `${key}=${values.join(',')}`)
    .join(' ');

/**
 * Returns the properties that cluster.yaml can set, and that differ. A group has only one of the CPU properties, and
 * StarRocks may show values for the others that it derives from that one.
 */
export const differingGroupProperties = (
  wanted: ResourceGroup,
  present: ResourceGroup | null,
): string[] =>
  GROUP_PROPERTIES.filter(
    key =>
      wanted.properties[key] !== present?.properties[key] &&
      (key in wanted.properties || !CPU_PROPERTIES.includes(key)),
  );

function isGroupAsDeclared(wanted: ResourceGroup, present: ResourceGroup): boolean {
  const labelsOf = ({ classifiers }: ResourceGroup) => new Set(classifiers.map(classifierLabel));
  return (
    differingGroupProperties(wanted, present).length === 0 &&
    isDeepStrictEqual(labelsOf(wanted), labelsOf(present))
  );
}
