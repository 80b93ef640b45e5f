/** Decides which changes of accounts a deploy makes now, and why it leaves the others. */

import {
  type DeclaredAccounts,
  firstReleaseWithGroupProperty,
} from '#compiler/accounts/declared-accounts.ts';
import { declaredTargetText, privilegesOnKind } from '#compiler/accounts/privileges.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { isAtLeast } from '#compiler/releases/release-table.ts';
import { ROOT_USER } from '../nodes/placement.ts';
import { type AccountChange, accountChangeKey, accountChanges } from './account-changes.ts';
import {
  NO_DECLARED_ACCOUNTS,
  type ObservedAccounts,
  roleAccountKey,
  userAccountKey,
  userNameOf,
} from './observed-accounts.ts';

export type HeldBackChange = {
  readonly change: AccountChange;
} /** The run lacks the user's variable, or has a replaced value in it. */ & (
  | { readonly cause: 'unset' | 'outdated' }
  | { readonly cause: 'missing object' }
  /** An FE has yet to get the release that has the privilege, or the property of a resource group. */
  | { readonly cause: 'release' }
  /** This run has sent the change. `refusal` is null if StarRocks took it, and does not show it. */
  | { readonly cause: 'sent'; readonly refusal: string | null }
);

export interface DueAccountChanges {
  readonly possible: readonly AccountChange[];
  readonly heldBack: readonly HeldBackChange[];
}

/** @param release the oldest release that an FE runs */
export function dueAccountChanges(
  { accounts = NO_DECLARED_ACCOUNTS, user = ROOT_USER }: Pick<ClusterJson, 'accounts' | 'user'>,
  observed: ObservedAccounts,
  release: string,
): DueAccountChanges {
  const changes = accountChanges(accounts, observed, [ROOT_USER, user]);
  const untouched = accountsOfUntouchedUsers(accounts, observed, changes);
  const missingObjects = new Set(observed.missing_objects);
  const possible: AccountChange[] = [];
  const heldBack: HeldBackChange[] = [];

  const obstacleOf = (change: AccountChange): HeldBackChange | null => {
    const { account, kind } = change;
    const cause = untouched.get(account);
    if (cause !== undefined) return { change, cause };
    if (kind === 'setLogin' && observed.passwords[account] === 'outdated')
      return { change, cause: 'outdated' };

    const refusal = observed.sent_changes?.[accountChangeKey(change)];
    if (refusal !== undefined) return { change, cause: 'sent', refusal };
    if (change.kind === 'setGroup') {
      const needed = Object.keys(change.group.properties).map(firstReleaseWithGroupProperty);
      return needed.every(first => isAtLeast(release, first)) ? null : { change, cause: 'release' };
    }
    if (change.kind !== 'grant') return null;

    const { privilege, on } = change.right;
    if (missingObjects.has(declaredTargetText(on))) return { change, cause: 'missing object' };
    return privilegesOnKind(on.kind, release).includes(privilege)
      ? null
      : { change, cause: 'release' };
  };

  // Grants come last, because their object may be a user or a resource group that this deploy creates.
  const isGrant = ({ kind }: AccountChange): boolean => kind === 'grant';
  for (const planned of [...changes.filter(other => !isGrant(other)), ...changes.filter(isGrant)]) {
    const change = withoutRefusedRoles(planned, heldBack, observed);
    if (change === null) continue;

    const obstacle = obstacleOf(change);
    if (obstacle !== null) {
      heldBack.push(obstacle);
      continue;
    }

    possible.push(change);
    if (change.kind === 'createUser')
      missingObjects.delete(declaredTargetText({ kind: 'USER', user: userNameOf(change.user) }));
    if (change.kind === 'setGroup')
      missingObjects.delete(
        declaredTargetText({ kind: 'RESOURCE GROUP', name: change.group.name }),
      );
  }

  return { possible, heldBack };
}

/**
 * A run leaves a user as it is if it lacks the password, or could create the user only with a replaced one. That user
 * gains nothing, so it must also keep the accounts that it works with today, or a renamed role or a new host would lock it out.
 * @returns the cause by the keys of those users, of their accounts under other hosts, and of their deleted roles
 */
function accountsOfUntouchedUsers(
  declared: DeclaredAccounts,
  observed: ObservedAccounts,
  changes: readonly AccountChange[],
): Map<string, 'unset' | 'outdated'> {
  const changesByAccount = Map.groupBy(changes, ({ account }) => account);
  const usersByName = Map.groupBy(observed.users, ({ name }) => name);
  const causes = new Map<string, 'unset' | 'outdated'>();

  const keepRoles = (names: readonly string[], cause: 'unset' | 'outdated'): void => {
    for (const role of observed.roles.filter(({ name }) => names.includes(name))) {
      const account = roleAccountKey(role);
      const isDropped = changesByAccount.get(account)?.[0]?.kind === 'drop';
      if (!isDropped || causes.has(account)) continue;

      causes.set(account, cause);
      keepRoles(role.roles, cause);
    }
  };

  for (const user of declared.users) {
    const account = userAccountKey(user);
    const password = observed.passwords[account];
    const [first] = changesByAccount.get(account) ?? [];
    const isUntouched =
      password === 'unset' || (password === 'outdated' && first?.kind === 'createUser');
    if (first === undefined || !isUntouched) continue;

    causes.set(account, password);
    for (const present of usersByName.get(user.name) ?? []) {
      causes.set(userAccountKey(present), password);
      keepRoles(present.roles, password);
    }
  }
  return causes;
}

/**
 * StarRocks refuses all default roles if the user lacks one of them. So after a refused grant of a role, the others are
 * activated without it.
 * @returns null if that leaves nothing to do
 */
function withoutRefusedRoles(
  change: AccountChange,
  heldBack: readonly HeldBackChange[],
  { users, sent_changes }: ObservedAccounts,
): AccountChange | null {
  if (change.kind !== 'activateRoles' || sent_changes === undefined) return change;

  const refused = heldBack.flatMap(({ cause, change: other }) =>
    cause === 'sent' && other.kind === 'grantRole' && other.account === change.account
      ? other.role
      : [],
  );
  if (refused.length === 0) return change;

  const rest = { ...change, roles: change.roles.filter(role => !refused.includes(role)) };
  const { inactive_roles = rest.roles } =
    users.find(user => userAccountKey(user) === change.account) ?? {};
  const isDue =
    rest.roles.some(role => inactive_roles.includes(role)) &&
    sent_changes[accountChangeKey(rest)] !== null;
  return isDue ? rest : null;
}
