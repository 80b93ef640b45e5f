import { compareAddresses, generatedHostFolderPath } from '#compiler/contract/address.ts';
import type {
  BeService,
  ClusterJson,
  CompiledHost,
  FeService,
} from '#compiler/contract/cluster-json.ts';
import { readCompiledHost } from '#compiler/contract/read-cluster-json.ts';
import {
  asLeavingHost,
  hasNoNodes,
  isProxyOrMonitoringService,
  nodeServicesOf,
} from '../../planner/world/nodes/placement.ts';
import type { World } from '../../planner/world/world.ts';
import { DeployedHistory } from './deployed-history.ts';
import { commitsChangingPath, readClusterJsonAtCommit } from './git-history.ts';

/**
 * Finds the hosts and services that were removed from cluster.yaml, as they were last compiled in git. Returns only
 * services that StarRocks still lists or that still exist on the machine, and omits those that git does not have.
 * StarRocks never lists a monitoring-only machine, so such a machine is taken from the last deployed commit.
 * @param generated the compiled folder, inside a clone
 */
export async function findHostsAwaitingRemoval(
  generated: string,
  desired: ClusterJson,
  world: World,
): Promise<CompiledHost[]> {
  const leftoversByAddress = Map.groupBy(
    [...undeclaredRows(desired, world), ...undeclaredContainers(desired, world)],
    ({ address }) => address,
  );

  const [nodeHosts, monitoringHosts] = await Promise.all([
    Promise.all(
      [...leftoversByAddress].map(([address, leftovers]) =>
        leavingHostAt(generated, desired, address, leftovers),
      ),
    ),
    removedMonitoringHosts(generated, desired, world),
  ]);

  return [
    ...nodeHosts.filter(host => host !== null),
    ...monitoringHosts.filter(({ address }) => !leftoversByAddress.has(address)),
  ].sort((a, b) => compareAddresses(a.address, b.address));
}

/** A row of StarRocks, or a container, that belongs to no service in cluster.yaml. */
type Leftover = { readonly address: string } & (
  | { readonly kind: 'fe row'; readonly editLogPort: number }
  | { readonly kind: 'be row'; readonly heartbeatPort: number }
  | { readonly kind: 'container'; readonly serviceName: string }
);

type NodeService = FeService | BeService;

function undeclaredRows(desired: ClusterJson, { cluster }: World): Leftover[] {
  if (!cluster.known) return [];

  const hostsByAddress = new Map(desired.hosts.map(host => [host.address, host]));
  const leftovers: Leftover[] = [];

  for (const { host: address, edit_log_port: editLogPort } of cluster.value.frontends) {
    const isDeclared = (hostsByAddress.get(address)?.fe ?? null) !== null;
    if (!isDeclared) leftovers.push({ kind: 'fe row', address, editLogPort });
  }

  for (const { host: address, heartbeat_port: heartbeatPort } of cluster.value.backends) {
    const isDeclared = hostsByAddress
      .get(address)
      ?.be.some(be => be.ports.heartbeat_service_port === heartbeatPort);
    if (!isDeclared) leftovers.push({ kind: 'be row', address, heartbeatPort });
  }

  return leftovers;
}

/**
 * Leaves out tools such as Prometheus: `removeUndeclaredProxiesAndMonitoringRule` removes their containers without their
 * earlier configuration.
 */
function undeclaredContainers(desired: ClusterJson, world: World): Leftover[] {
  return desired.hosts.flatMap(host => {
    const machine = world.hosts[host.address];
    const containers = machine?.known === true ? machine.value.containers : [];

    return containers
      .filter(({ service }) => !isProxyOrMonitoringService(service) && !declaresNode(host, service))
      .map(
        ({ service }): Leftover => ({
          kind: 'container',
          address: host.address,
          serviceName: service,
        }),
      );
  });
}

const declaresNode = (host: CompiledHost | undefined, name: string): boolean =>
  host !== undefined && nodeServicesOf(host).some(service => service.name === name);

function isLeftoverOf(service: NodeService, leftover: Leftover): boolean {
  switch (leftover.kind) {
    case 'fe row':
      return service.kind === 'fe' && service.ports.edit_log_port === leftover.editLogPort;
    case 'be row':
      return (
        service.kind === 'be' && service.ports.heartbeat_service_port === leftover.heartbeatPort
      );
    case 'container':
      return service.name === leftover.serviceName;
  }
}

async function removedMonitoringHosts(
  generated: string,
  desired: ClusterJson,
  { hosts }: World,
): Promise<CompiledHost[]> {
  const markers = Object.values(hosts).flatMap(machine =>
    machine.known ? (machine.value.last_deploy ?? []) : [],
  );
  const [lastDeploy] = markers
    .filter(({ cluster, commit }) => cluster === desired.cluster && /^[0-9a-f]{40}$/.test(commit))
    .toSorted((a, b) => b.time.localeCompare(a.time));
  if (lastDeploy === undefined) return [];

  const deployed = await new DeployedHistory(generated).clusterOf(lastDeploy);
  const monitoringHosts =
    deployed?.hosts.filter(host => host.tools !== undefined && hasNoNodes(host)) ?? [];

  return monitoringHosts.filter(host =>
    desired.hosts.every(({ address }) => address !== host.address),
  );
}

/** Returns a host with the earlier services to which its leftovers belong; null if git has none of those services. */
async function leavingHostAt(
  generated: string,
  desired: ClusterJson,
  address: string,
  leftovers: readonly Leftover[],
): Promise<CompiledHost | null> {
  const declaredHost = desired.hosts.find(host => host.address === address);
  const servicesByLeftover = new Map<Leftover, NodeService>();
  let newestVersion: CompiledHost | null = null;

  for await (const version of earlierVersionsOfHost(generated, address)) {
    newestVersion ??= version;
    const removedServices = nodeServicesOf(version).filter(
      ({ name }) => !declaresNode(declaredHost, name),
    );

    for (const leftover of leftovers) {
      const service = removedServices.find(removed => isLeftoverOf(removed, leftover));
      if (service !== undefined && !servicesByLeftover.has(leftover))
        servicesByLeftover.set(leftover, service);
    }
    if (servicesByLeftover.size === leftovers.length) break;
  }
  if (newestVersion === null || servicesByLeftover.size === 0) return null;

  // A service may have both a row and a container. The row comes first, and only it shows the ports that were deployed.
  const matches = leftovers.flatMap(leftover => servicesByLeftover.get(leftover) ?? []);
  const services = [...Map.groupBy(matches, ({ name }) => name).values()].map(([first]) => first);

  return asLeavingHost(newestVersion, declaredHost, {
    fe: services.find(service => service.kind === 'fe') ?? null,
    be: services
      .filter(service => service.kind === 'be')
      .sort((a, b) => a.name.localeCompare(b.name)),
  });
}

/** Yields the host as compiled at HEAD, then before each commit that removed one of its services, newest first. */
async function* earlierVersionsOfHost(
  generated: string,
  address: string,
): AsyncGenerator<CompiledHost> {
  const envFiles = `${generatedHostFolderPath(address)}/starrocks-*.env`;
  const parentsOf = async (filter: 'D' | 'M'): Promise<string[]> => {
    const commits = await commitsChangingPath(generated, envFiles, `--diff-filter=${filter}`);
    return commits.map(commit => `${commit}^`);
  };

  yield* hostAtCommits(generated, address, ['HEAD', ...(await parentsOf('D'))]);
  // The host's last ports may never have been deployed.
  yield* hostAtCommits(generated, address, await parentsOf('M'));
}

async function* hostAtCommits(
  generated: string,
  address: string,
  commits: readonly string[],
): AsyncGenerator<CompiledHost> {
  for (const commit of commits) {
    const text = await readClusterJsonAtCommit(generated, commit);
    const host = text === null ? null : readCompiledHost(text, address);
    if (host !== null) yield host;
  }
}
