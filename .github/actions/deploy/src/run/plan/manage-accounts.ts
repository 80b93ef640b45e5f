import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Verb } from '../../base/verbs.ts';
import { NO_DECLARED_ACCOUNTS } from '../../planner/world/accounts/observed-accounts.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { accountVariablesOf, comparesAccounts } from '../../remote/repository/account-passwords.ts';
import { hasEverDeclaredAccounts } from '../../remote/repository/earlier-settings.ts';
import { readClusterSecret } from '../../remote/repository/secrets.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions } from '../run-state.ts';

/** Reads the passwords of `accounts.users` that are set, but only for a run that compares them. */
export function readAccountPasswords(
  cluster: ClusterJson,
  {
    mode,
    hosts,
    service,
  }: { readonly mode: Verb; readonly hosts: readonly string[]; readonly service: string },
  env: ProcessEnvironment,
): ReadonlyMap<string, string> {
  const isNeeded = comparesAccounts(mode) && hosts.length === 0 && service === '';
  const entries = (isNeeded ? accountVariablesOf(cluster) : []).map(
    name => [name, readClusterSecret(name, cluster, env)] as const,
  );
  return new Map(entries.filter(([, password]) => password !== ''));
}

/** Lets the run's observations include the accounts. A cluster that has never declared one pays no statement for that. */
export async function manageAccounts(
  { mode, desired, request, generatedFolder, account_passwords = new Map() }: RunOptions,
  { liveCluster }: ClusterMachines,
): Promise<void> {
  if (!comparesAccounts(mode) || request.hosts !== null || request.service !== null) return;

  const { accounts } = desired.cluster;
  if (accounts === undefined && !(await hasEverDeclaredAccounts(generatedFolder))) return;

  liveCluster.accounts.manage({
    declared: accounts ?? NO_DECLARED_ACCOUNTS,
    passwords: account_passwords,
    revertsSecrets: request.revertsSecrets === true,
  });
}
