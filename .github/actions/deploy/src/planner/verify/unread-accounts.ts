import { abbreviateList } from '#compiler/base/message-text.ts';
import { passwordVariableOf, userAccountKey } from '../world/accounts/observed-accounts.ts';
import { accountWorkOf } from '../world/by-sql/accounts.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import type { Deviation } from './deviation.ts';

/** Warns of the passwords and default roles that a run could not compare. */
export function uncomparedLoginDeviations(view: ClusterView): Deviation[] {
  const { desired, rows } = view;
  const users = desired.accounts?.users ?? [];
  if (rows?.accounts?.known !== true || users.length === 0) return [];

  const { passwords, why_logins_unread } = rows.accounts.value;
  // A postponed change names the variable already.
  const postponed = new Set(accountWorkOf(view).heldBack.map(({ change }) => change.account));
  const unsetVariables = users
    .filter(
      user => passwords[userAccountKey(user)] === 'unset' && !postponed.has(userAccountKey(user)),
    )
    .flatMap(({ login }) => passwordVariableOf(login) ?? []);

  const warning = {
    kind: 'settings-unread',
    severity: 'warning',
    node: null,
    expected: 'the logins of the declared users',
  } as const;
  const deviations: Deviation[] = [];
  if (unsetVariables.length > 0) {
    const variables = abbreviateList([...new Set(unsetVariables)], 5);
    deviations.push({
      ...warning,
      found: `no ${variables}`,
      message: `This run lacks ${variables}, so it neither compares nor changes ${unsetVariables.length === 1 ? 'that password' : 'those passwords'}.`,
      hint: 'Set the variable if this run should do that.',
    });
  }
  if (why_logins_unread !== undefined)
    deviations.push({
      ...warning,
      found: `none, because ${why_logins_unread}`,
      message: `This run cannot see passwords and default roles that somebody has changed by SQL: ${why_logins_unread}.`,
      hint: 'It reads them with a script, which needs `enable_execute_script_on_frontend`.',
    });
  return deviations;
}
