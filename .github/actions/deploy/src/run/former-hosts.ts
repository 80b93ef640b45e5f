import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { serversWithUnknownHostKey } from '../diagnose/host-keys.ts';
import { readOnlyView } from '../planner/world/cluster-view.ts';
import { factsOfFormerMachines } from '../planner/world/former-frontends.ts';
import { hasFrontend, mayStillBeMember } from '../planner/world/frontends-to-ask.ts';
import { whyFoundingIsForbidden } from '../planner/world/gates/founding.ts';
import { formerAddress } from '../planner/world/moved-machines.ts';
import { reachedMachines, type World } from '../planner/world/world.ts';
import { findRemovedHosts } from '../remote/repository/removed-hosts.ts';
import { type ClusterMachines, clusterMachinesForHosts } from './cluster-machines.ts';
import type { RunOptions } from './run-state.ts';

/**
 * Finds the cluster if no declared machine has an FE that answers for it, as when all FEs move to other machines.
 * @returns `seen`, with the members if an FE on a machine in git's history lists them
 */
export async function findClusterOnFormerHosts(
  options: RunOptions,
  machines: ClusterMachines,
  seen: World,
): Promise<World> {
  const { cluster } = options.desired;
  if (seen.cluster.known || options.request.intent === 'recover') return seen;
  const candidates = (await findRemovedHosts(options.generatedFolder, cluster)).filter(
    host => host.fe !== null && isTrusted(options, host) && mayStillBeMember(cluster, seen.hosts, host.address),
  );
  const reached = reachedMachines(await observeOnce(candidates, options));
  const former = candidates.filter(({ address }) => hasFrontend(reached.get(address)));
  if (former.length === 0) return seen;
  const answers = await Promise.all(former.map(async host => [host.address, await machines.connections.observe(host)]));
  const hosts = { ...seen.hosts, ...Object.fromEntries(answers) };
  // Only the members tell which of these machines belong to the run.
  return { ...(await machines.observe({ ...seen, hosts }, { machines: [], probedHosts: 'all' })), hosts: seen.hosts };
}

/** Reads what `recover` and a bootstrap must know of the machines that only git's history has. Other runs need nothing. */
export async function findFactsOfFormerHosts(
  options: RunOptions,
  seen: World,
): Promise<
  Pick<World, 'former_addresses' | 'unnamed_former_frontends' | 'metadata_by_former_frontend' | 'former_members'>
> {
  const { request, generatedFolder } = options;
  const { cluster } = options.desired;
  if (request.intent === 'recover') {
    const former = await findRemovedHosts(generatedFolder, cluster);
    const named = new Set([
      ...(request.recovery?.lost ?? []),
      ...readOnlyView(cluster, seen).frontends.map(formerAddress),
    ]);
    return {
      former_addresses: former.map(({ address }) => address),
      unnamed_former_frontends: former.flatMap(({ address, fe }) => (fe === null || named.has(address) ? [] : address)),
    };
  }
  if (request.intent !== 'converge' || seen.cluster.known) return {};
  if (whyFoundingIsForbidden(readOnlyView(cluster, seen), { founderAddress: cluster.master_host }) !== null) return {};
  const former = (await findRemovedHosts(generatedFolder, cluster))
    .map(host => ({ ...host, maintenance: false }))
    .filter(host => isTrusted(options, host));
  if (former.every(({ fe }) => fe === null)) return {};
  return factsOfFormerMachines(former, await observeOnce(former, options), cluster);
}

/** Uses connections of its own, so that a machine which is gone does not count among those that the run has missed. */
async function observeOnce(hosts: readonly CompiledHost[], options: RunOptions): Promise<World['hosts']> {
  const machines = clusterMachinesForHosts(hosts, options);
  try {
    return await machines.observeMachines();
  } finally {
    machines.disconnect();
  }
}

/** No run has logged in to a machine without a trusted key. Its address may be a placeholder, and somebody else's. */
const isTrusted = ({ desired, sshOptions }: RunOptions, host: CompiledHost): boolean =>
  serversWithUnknownHostKey({ ...desired.cluster, hosts: [host] }, sshOptions.knownHosts).length === 0;
