/** Says which changes of accounts a deploy leaves, and how a person lets the next one make them. */

import { adviceForGitHub } from '#compiler/base/command-text.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { byHand, DEPLOY, manualWay, RUN_AGAIN, way } from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { accountSteps, accountsText } from '../world/accounts/account-steps.ts';
import type { HeldBackChange } from '../world/accounts/due-changes.ts';
import {
  ACCOUNT_MANAGER_ROLE,
  GROUP_MANAGER_RIGHTS,
  managedAccountsOf,
} from '../world/accounts/manager-rights.ts';
import {
  MAY_NOT_MANAGE_ACCOUNTS,
  NO_DECLARED_ACCOUNTS,
  type ObservedAccounts,
  passwordVariableOf,
  roleAccountKey,
  userAccountKey,
} from '../world/accounts/observed-accounts.ts';
import { accountWorkOf } from '../world/by-sql/accounts.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { memoize } from '../world/memoize.ts';
import { ROOT_USER } from '../world/nodes/placement.ts';
import { planProblem } from '../world/refusal.ts';
import {
  adviceForOutdatedSecrets,
  describeOutdatedSecrets,
} from '../world/settings/outdated-secrets.ts';
import {
  asFailingPostponedChange,
  type PlannerDecision,
  type PostponedChange,
} from '../world/step.ts';
import { postponeChanges } from './rule.ts';

export function postponeAccountChangesRule(view: ClusterView): PlannerDecision | null {
  const { desired, rows, request } = view;
  if (rows?.accounts === undefined || request.hosts !== null || request.service !== null)
    return null;

  const problems = rows.accounts.known
    ? [
        ...heldBackProblems(desired)(accountWorkOf(view).heldBack),
        ...unreadableGrantProblems(desired, rows.accounts.value),
      ]
    : unreadProblems(desired, rows.accounts);
  return problems.length === 0 ? null : postponeChanges(problems);
}

function unreadProblems(
  desired: ClusterJson,
  { reason, cause }: { readonly reason: string; readonly cause?: string },
): PostponedChange[] {
  // A cluster that declares no account any more need not leave its deploy user the right to manage them.
  if (cause === MAY_NOT_MANAGE_ACCOUNTS) {
    const managed = managedAccountsOf(desired);
    const rights = managed === 'resource groups too' ? GROUP_MANAGER_RIGHTS : [];
    return managed === undefined
      ? []
      : [lackingRightsProblem(desired, 'may not manage accounts', rights)];
  }

  const message = `The accounts were neither compared nor changed, because StarRocks did not show them: ${reason}.`;
  return [
    asFailingPostponedChange(
      planProblem('E_ACCOUNT', null, message, way`When the leader answers, ${RUN_AGAIN}.`),
    ),
  ];
}

function lackingRightsProblem(
  { user = ROOT_USER }: ClusterJson,
  predicate: string,
  rights: readonly string[],
): PostponedChange {
  const statements = [
    `GRANT ${ACCOUNT_MANAGER_ROLE} TO '${user}'`,
    ...rights.map(right => `GRANT ${right} TO USER '${user}'`),
    `SET DEFAULT ROLE ALL TO '${user}'`,
  ];
  return planProblem(
    'E_SQL_PRIVILEGE',
    null,
    `The StarRocks user ${user} ${predicate}.`,
    manualWay(`Run as root: \`${statements.join('; ')};\``),
  );
}

const SHOWN_STEPS = 5;

const heldBackProblems = memoize((desired: ClusterJson) =>
  memoize((heldBack: readonly HeldBackChange[]): PostponedChange[] => {
    const byCause = Map.groupBy(heldBack, held =>
      held.cause === 'sent' ? `sent ${held.refusal}` : held.cause,
    );
    return [...byCause.values()].flatMap(alike => problemOfCause(desired, alike[0], alike));
  }),
);

function problemOfCause(
  desired: ClusterJson,
  first: HeldBackChange,
  alike: readonly HeldBackChange[],
): PostponedChange[] {
  const declared = desired.accounts ?? NO_DECLARED_ACCOUNTS;
  const { earlyLosses, gains, losses } = accountSteps(
    alike.map(({ change }) => change),
    declared,
  );
  const lossTitles = [...losses, ...earlyLosses].map(({ title }) => `"${title}"`);
  const gainTitles = gains.map(({ title }) => `"${title}"`);
  const steps = abbreviateList([...lossTitles, ...gainTitles], SHOWN_STEPS);

  const accounts = new Set(alike.map(({ change }) => change.account));
  const users = declared.users.filter(user => accounts.has(userAccountKey(user)));
  const variables = [...new Set(users.flatMap(({ login }) => passwordVariableOf(login) ?? []))];

  switch (first.cause) {
    case 'release':
      return [];
    case 'missing object':
      return [missingObjectProblem(steps)];
    case 'sent':
      return [refusalProblem(desired, steps, first.refusal)];
    case 'outdated':
      return [
        planProblem(
          'E_SECRET_OUTDATED',
          null,
          describeOutdatedSecrets(variables),
          adviceForOutdatedSecrets('deploy'),
        ),
      ];
    case 'unset': {
      // Every loss is named, because the team believes that this access is gone.
      const message = [
        `This run lacks ${abbreviateList(variables, SHOWN_STEPS)}, so it leaves ${users.length === 1 ? 'that user as it is' : 'those users as they are'}.`,
        lossTitles.length === 0
          ? []
          : `This access is not taken away yet: ${lossTitles.join(', ')}.`,
        gainTitles.length === 0 ? [] : `Still due: ${abbreviateList(gainTitles, SHOWN_STEPS)}.`,
      ]
        .flat()
        .join(' ');
      const setVariable = adviceForGitHub(
        'Set the variable, or pass it to the workflows as a GitHub secret',
        'Add the variable to this job',
      );
      return [
        planProblem(
          'E_SECRET_MISSING',
          null,
          message,
          way`${byHand('other', setVariable)}, and ${DEPLOY}.`,
        ),
      ];
    }
  }
}

const missingObjectProblem = (steps: string): PostponedChange =>
  planProblem(
    'E_GRANT_WAITS',
    null,
    `A grant stays due until its object exists: ${steps}.`,
    way`${byHand('other', 'Create the object, or correct its kind and name in cluster.yaml')}, and ${DEPLOY}.`,
  );

function refusalProblem(
  desired: ClusterJson,
  steps: string,
  refusal: string | null,
): PostponedChange {
  const failure = (message: string, hint: string): PostponedChange =>
    asFailingPostponedChange(planProblem('E_ACCOUNT', null, message, manualWay(hint)));

  if (refusal === null)
    return failure(
      `StarRocks accepted ${steps}, but does not show the change.`,
      'Write the line as SHOW GRANTS shows it, and check whether somebody else changes this account.',
    );
  if (/^Access denied/i.test(refusal))
    return lackingRightsProblem(desired, `lacks a privilege for ${steps}`, GROUP_MANAGER_RIGHTS);
  if (/except root user/.test(refusal))
    return failure(
      `Only root may grant or revoke the roles root and cluster_admin, so StarRocks refused ${steps}.`,
      'Run that GRANT or REVOKE as root, and deploy again.',
    );
  // The plan does not know whether a function, a pipe or a storage volume exists.
  if (/^cannot find (?!user|role|privilege)/.test(refusal)) return missingObjectProblem(steps);
  return failure(
    `StarRocks refused ${steps}: ${refusal}.`,
    'Correct that line of cluster.yaml, and deploy again.',
  );
}

function unreadableGrantProblems(
  { accounts = NO_DECLARED_ACCOUNTS }: ClusterJson,
  { roles, users }: ObservedAccounts,
): PostponedChange[] {
  const withUnreadable = [
    ...roles.flatMap(role =>
      role.unreadable_grants ? [[roleAccountKey(role), role.unreadable_grants] as const] : [],
    ),
    ...users.flatMap(user =>
      user.unreadable_grants ? [[userAccountKey(user), user.unreadable_grants] as const] : [],
    ),
  ];
  if (withUnreadable.length === 0) return [];

  const declaredKeys = new Set([
    ...accounts.roles.map(roleAccountKey),
    ...accounts.users.map(userAccountKey),
  ]);
  return withUnreadable
    .filter(([key]) => declaredKeys.has(key))
    .map(([key, grants]) =>
      planProblem(
        'E_ACCOUNT',
        null,
        `StarRocks shows a privilege of ${accountsText([key])} in a form that a deploy cannot revoke safely: ${grants.join('; ')}.`,
        manualWay('Revoke it by SQL.'),
      ),
    );
}
