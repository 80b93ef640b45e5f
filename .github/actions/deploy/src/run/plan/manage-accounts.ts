import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Verb } from '../../base/verbs.ts';
import { NO_DECLARED_ACCOUNTS } from '../../planner/world/accounts/observed-accounts.ts';
import { clusterJsonDigest } from '../../planner/world/deployed-state.ts';
import type { World } from '../../planner/world/world.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { accountVariablesOf, comparesAccounts } from '../../remote/repository/account-passwords.ts';
import { DeployedHistory } from '../../remote/repository/deployed-history.ts';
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

const includesAccounts = ({ mode, request }: RunOptions): boolean =>
  comparesAccounts(mode) && request.hosts === null && request.service === null;

/** Lets the run's observations include the accounts. A cluster that has never declared one pays no statement for that. */
export async function manageAccounts(
  options: RunOptions,
  { liveCluster }: ClusterMachines,
): Promise<void> {
  const { desired, request, generatedFolder, account_passwords = new Map() } = options;
  if (!includesAccounts(options)) return;

  const { accounts } = desired.cluster;
  if (accounts === undefined && !(await hasEverDeclaredAccounts(generatedFolder))) return;

  liveCluster.accounts.manage({
    declared: accounts ?? NO_DECLARED_ACCOUNTS,
    passwords: account_passwords,
    revertsSecrets: request.revertsSecrets === true,
  });
}

/**
 * Adds the accounts that the last deploy may have left although this history has never declared one. That deploy may have
 * come from uncommitted changes, from another branch, or from a commit that a shallow clone lacks.
 */
export async function withAccountsOfLastDeploy(
  options: RunOptions,
  { liveCluster: { accounts } }: ClusterMachines,
  world: World,
): Promise<World> {
  if (!includesAccounts(options) || accounts.isManaged) return world;
  if (!(await mayHaveDeployedAccounts(options, world))) return world;

  accounts.manage({ declared: NO_DECLARED_ACCOUNTS, passwords: new Map(), revertsSecrets: false });
  const { cluster } = world;
  return cluster.known
    ? { ...world, cluster: knownValue(await accounts.addTo(cluster.value)) }
    : world;
}

async function mayHaveDeployedAccounts(
  { desired, generatedFolder }: RunOptions,
  { hosts }: World,
): Promise<boolean> {
  // Every deploy that changes accounts writes its marker on the FE machines, and only markers with a digest are new enough.
  const [latest] = Object.values(hosts)
    .flatMap(machine => (machine.known ? (machine.value.last_deploy ?? []) : []))
    .toSorted((a, b) => Date.parse(b.time) - Date.parse(a.time));
  const digest = latest?.cluster_json;
  if (latest === undefined || digest === undefined) return false;
  if (digest === clusterJsonDigest(desired.cluster)) return false;

  const deployed = await new DeployedHistory(generatedFolder).clusterOf(latest);
  return (
    deployed === null || deployed.accounts !== undefined || clusterJsonDigest(deployed) !== digest
  );
}
