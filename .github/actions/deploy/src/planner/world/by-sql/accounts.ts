/** Makes the users, roles and resource groups as `accounts` declares them. */

import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { compareReleases } from '#compiler/releases/release-table.ts';
import { type AccountStep, type AccountSteps, accountSteps } from '../accounts/account-steps.ts';
import { dueAccountChanges, type HeldBackChange } from '../accounts/due-changes.ts';
import {
  accountsAsDeployed,
  NO_DECLARED_ACCOUNTS,
  type ObservedAccounts,
} from '../accounts/observed-accounts.ts';
import { updateClusterRows } from '../build-world.ts';
import type { ClusterView } from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { releaseAt } from '../releases/running-release.ts';
import type { World } from '../world.ts';
import type { SqlConfigDifference, SqlConfigReconciler } from './reconciler-types.ts';

export interface AccountStatement<Kind = 'grantAccess' | 'revokeAccess'> extends AccountStep {
  readonly kind: Kind;
}

interface AccountWork extends AccountSteps {
  readonly heldBack: readonly HeldBackChange[];
}

const NO_WORK: AccountWork = { earlyLosses: [], gains: [], losses: [], heldBack: [] };

/** The proof asks in thousands of states, which all share one observation of the accounts. */
const workByRelease = memoize((_: ObservedAccounts) =>
  memoize((_: ClusterJson) => new Map<string, AccountWork>()),
);

/** Returns no work for a run that `--hosts` or `--service` limits, because accounts belong to no node. */
export function accountWorkOf({ desired, rows, frontends, request }: ClusterView): AccountWork {
  if (rows?.accounts?.known !== true || request.hosts !== null || request.service !== null)
    return NO_WORK;

  const observed = rows.accounts.value;
  const [release = desired.version] = frontends
    .flatMap(node => releaseAt(node) ?? [])
    .sort(compareReleases);
  const cache = workByRelease(observed)(desired);
  const known = cache.get(release);
  if (known !== undefined) return known;

  const { possible, heldBack } = dueAccountChanges(desired, observed, release);
  const work = { ...accountSteps(possible, desired.accounts ?? NO_DECLARED_ACCOUNTS), heldBack };
  cache.set(release, work);
  return work;
}

/** Returns the steps that the simulation has not taken yet. A real run reads the accounts again instead. */
function stepsLeft(view: ClusterView): AccountSteps {
  const { earlyLosses, gains, losses } = accountWorkOf(view);
  const taken = new Set(view.rows?.simulated_account_steps);
  const left = (steps: readonly AccountStep[]) => steps.filter(({ title }) => !taken.has(title));
  return { earlyLosses: left(earlyLosses), gains: left(gains), losses: left(losses) };
}

const withStepTaken = (world: World, { title }: AccountStep): World =>
  updateClusterRows(world, ({ simulated_account_steps = [] }) => ({
    simulated_account_steps: [...simulated_account_steps, title],
  }));

const asDifferences = <Kind>(
  steps: readonly AccountStep[],
  { kind, stepTitle }: { readonly kind: Kind; readonly stepTitle: string },
  reason: string,
): SqlConfigDifference<AccountStatement<Kind>>[] =>
  steps.map(step => ({
    waveTitle: stepTitle,
    nodeOrHost: null,
    reason,
    statement: { kind, ...step },
  }));

export const grantAccessReconciler: SqlConfigReconciler<AccountStatement<'grantAccess'>> = {
  kind: 'grantAccess',
  stepTitle: 'update accounts',
  nameInErrors: 'updating accounts',
  headline: () => 'updates accounts',
  differences: view =>
    asDifferences(stepsLeft(view).gains, grantAccessReconciler, 'cluster.yaml declares it'),
  worldAfter: withStepTaken,
  founded: ({ accounts }) =>
    accounts === undefined
      ? {}
      : { accounts: knownValue(accountsAsDeployed(NO_DECLARED_ACCOUNTS, accounts)) },
  reviewed(world, base, head) {
    if (base.accounts === undefined && head.accounts === undefined) return world;

    const deployed = accountsAsDeployed(
      base.accounts ?? NO_DECLARED_ACCOUNTS,
      head.accounts ?? NO_DECLARED_ACCOUNTS,
    );
    return updateClusterRows(world, () => ({
      accounts: knownValue(deployed),
      simulated_account_steps: [],
    }));
  },
  proofKey: (_, { simulated_account_steps = [] }) => String(simulated_account_steps.length),
};

export const revokeAccessReconciler: SqlConfigReconciler<AccountStatement<'revokeAccess'>> = {
  kind: 'revokeAccess',
  stepTitle: 'take access away',
  nameInErrors: 'taking access away',
  headline: () => 'takes access away',
  differences(view) {
    const { earlyLosses, gains, losses } = stepsLeft(view);
    const steps = earlyLosses.length + gains.length > 0 ? earlyLosses : losses;
    return asDifferences(steps, revokeAccessReconciler, 'cluster.yaml does not declare it');
  },
  worldAfter: withStepTaken,
  // Empty, because the key of `grantAccessReconciler` counts these steps too.
  proofKey: () => '',
};
