import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { serversWithUnknownHostKey } from '../../diagnose/host-keys.ts';
import { readOnlyView } from '../../planner/world/cluster-view.ts';
import { whyFoundingIsForbidden } from '../../planner/world/gates/founding.ts';
import { formerAddress } from '../../planner/world/machines/moved-machines.ts';
import { factsOfFormerMachines } from '../../planner/world/nodes/former-frontends.ts';
import { hasFrontend, mayStillBeMember } from '../../planner/world/nodes/frontends-to-ask.ts';
import { reachedMachines, type World } from '../../planner/world/world.ts';
import { findRemovedHosts } from '../../remote/repository/removed-hosts.ts';
import type { RunOptions } from '../run-state.ts';
import { type ClusterMachines, clusterMachinesForHosts } from './cluster-machines.ts';

/**
 * Finds the cluster if no declared machine has an FE that answers for it, as when all FEs move to other machines.
 * @returns `world`, with the members if an FE on a machine in git's history lists them
 */
export async function findClusterOnFormerHosts(
  options: RunOptions,
  machines: ClusterMachines,
  world: World,
): Promise<World> {
  const { cluster } = options.desired;
  if (world.cluster.known || options.request.intent === 'recover') return world;

  const candidates = (await findRemovedHosts(options.generatedFolder, cluster)).filter(
    host =>
      host.fe !== null &&
      isTrusted(options, host) &&
      mayStillBeMember(cluster, world.hosts, host.address),
  );

  const reached = reachedMachines(await observeOnce(candidates, options));
  const formerFeHosts = candidates.filter(({ address }) => hasFrontend(reached.get(address)));
  if (formerFeHosts.length === 0) return world;

  const answers = await Promise.all(
    formerFeHosts.map(async host => [host.address, await machines.connections.observe(host)]),
  );
  const hosts = { ...world.hosts, ...Object.fromEntries(answers) };

  // Only the members tell which of these machines belong to the run.
  const observed = await machines.observe(
    { ...world, hosts },
    { machines: [], probedHosts: 'all' },
  );
  return { ...observed, hosts: world.hosts };
}

/** Reads what `recover` and a bootstrap must know of the machines that only git's history has. Other runs need nothing. */
export async function findFactsOfFormerHosts(
  options: RunOptions,
  world: World,
): Promise<
  Pick<
    World,
    | 'former_addresses'
    | 'unnamed_former_frontends'
    | 'metadata_by_former_frontend'
    | 'former_members'
  >
> {
  const { request, generatedFolder } = options;
  const { cluster } = options.desired;
  if (request.intent === 'recover') {
    const formerHosts = await findRemovedHosts(generatedFolder, cluster);
    const namedAddresses = new Set([
      ...(request.recovery?.lost ?? []),
      ...readOnlyView(cluster, world).frontends.map(formerAddress),
    ]);
    return {
      former_addresses: formerHosts.map(({ address }) => address),
      unnamed_former_frontends: formerHosts.flatMap(({ address, fe }) =>
        fe === null || namedAddresses.has(address) ? [] : address,
      ),
    };
  }

  if (request.intent !== 'converge' || world.cluster.known) return {};
  const mayBootstrap =
    whyFoundingIsForbidden(readOnlyView(cluster, world), {
      founderAddress: cluster.master_host,
    }) === null;
  if (!mayBootstrap) return {};

  const formerHosts = (await findRemovedHosts(generatedFolder, cluster))
    .map(host => ({ ...host, maintenance: false }))
    .filter(host => isTrusted(options, host));
  if (formerHosts.every(({ fe }) => fe === null)) return {};
  return factsOfFormerMachines(formerHosts, await observeOnce(formerHosts, options), cluster);
}

/** Uses connections of its own, so that a machine which is gone does not count among those that the run has missed. */
async function observeOnce(
  hosts: readonly CompiledHost[],
  options: RunOptions,
): Promise<World['hosts']> {
  const machines = clusterMachinesForHosts(hosts, options);
  try {
    return await machines.observeMachines();
  } finally {
    machines.disconnect();
  }
}

/** No run has logged in to a machine without a trusted key. Its address may be a placeholder, and somebody else's. */
const isTrusted = ({ desired, sshOptions }: RunOptions, host: CompiledHost): boolean =>
  serversWithUnknownHostKey({ ...desired.cluster, hosts: [host] }, sshOptions.knownHosts).length ===
  0;
