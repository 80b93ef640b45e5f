import { compareAddresses, generatedHostFolderPath } from '#compiler/contract/address.ts';
import type { BeService, ClusterJson, CompiledHost, FeService, ServiceName } from '#compiler/contract/cluster-json.ts';
import { readCompiledHost } from '#compiler/contract/read-cluster-json.ts';
import { groupBy } from '../../base/group-by.ts';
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
  const missing = undeclared(desired, world);
  const [hosts, watchers] = await Promise.all([
    Promise.all([...missing].map(([address, wanted]) => leavingHostAt(generated, desired, address, wanted))),
    removedMonitoringHosts(generated, desired, world),
  ]);
  const others = watchers.filter(({ address }) => !missing.has(address));
  return [...hosts.flatMap(host => host ?? []), ...others].sort((a, b) => compareAddresses(a.address, b.address));
}

/**
 * Tests whether a service of a host, as an earlier commit declared it, is still registered or still has a container.
 */
type IsStillKnown = (host: CompiledHost, name: ServiceName) => boolean;

function undeclared(desired: ClusterJson, world: World): Map<string, IsStillKnown[]> {
  const found = new Map<string, IsStillKnown[]>();
  const add = (address: string, wanted: IsStillKnown) => found.set(address, [...(found.get(address) ?? []), wanted]);
  const declared = new Map(desired.hosts.map(host => [host.address, host]));
  if (world.cluster.known) {
    const { frontends, backends } = world.cluster.value;
    for (const row of frontends) {
      if ((declared.get(row.host)?.fe ?? null) !== null) continue;
      add(row.host, ({ fe }, name) => name === fe?.name && fe.ports.edit_log_port === row.edit_log_port);
    }
    for (const { host, heartbeat_port: port } of backends) {
      if (declared.get(host)?.be.some(be => be.ports.heartbeat_service_port === port)) continue;
      add(host, ({ be }, name) => be.some(one => one.name === name && one.ports.heartbeat_service_port === port));
    }
  }
  for (const host of desired.hosts) {
    const { address } = host;
    const answer = world.hosts[address];
    for (const { service } of answer?.known === true ? answer.value.containers : []) {
      // Skip tools such as Prometheus: `removeUndeclaredProxiesAndMonitoringRule` removes their containers without their
      // earlier configuration.
      if (isProxyOrMonitoringService(service)) continue;
      if (nodeServicesOf(host).every(one => one.name !== service)) add(address, (_, name) => name === service);
    }
  }
  return found;
}

async function removedMonitoringHosts(
  generated: string,
  desired: ClusterJson,
  { hosts }: World,
): Promise<CompiledHost[]> {
  const markers = Object.values(hosts).flatMap(machine => (machine.known ? (machine.value.last_deploy ?? []) : []));
  const [last] = markers
    .filter(({ cluster, commit }) => cluster === desired.cluster && /^[0-9a-f]{40}$/.test(commit))
    .toSorted((a, b) => b.time.localeCompare(a.time));
  const before = (last && (await new DeployedHistory(generated).clusterOf(last)))?.hosts ?? [];
  return before.filter(
    host =>
      host.tools !== undefined && hasNoNodes(host) && desired.hosts.every(({ address }) => address !== host.address),
  );
}

async function leavingHostAt(
  generated: string,
  desired: ClusterJson,
  address: string,
  wanted: readonly IsStillKnown[],
): Promise<CompiledHost | null> {
  const now = desired.hosts.find(host => host.address === address);
  const gone = (name: ServiceName): boolean => now === undefined || nodeServicesOf(now).every(one => one.name !== name);
  const found = new Map<IsStillKnown, FeService | BeService>();
  let last: CompiledHost | null = null;
  for await (const before of earlierVersionsOfHost(generated, address)) {
    last ??= before;
    for (const is of wanted.filter(one => !found.has(one))) {
      const service = nodeServicesOf(before).find(({ name }) => gone(name) && is(before, name));
      if (service !== undefined) found.set(is, service);
    }
    if (found.size === wanted.length) break;
  }
  // Rows come before containers, and only a row shows the ports that were deployed.
  const services = [
    ...groupBy(
      wanted.flatMap(is => found.get(is) ?? []),
      ({ name }) => name,
    ).values(),
  ].map(([first]) => first);
  if (last === null || services.length === 0) return null;
  const be = services.filter(one => one.kind === 'be').sort((a, b) => a.name.localeCompare(b.name));
  return asLeavingHost(last, now, { fe: services.find(one => one.kind === 'fe') ?? null, be });
}

/** Yields the host as compiled at HEAD, then before each commit that removed one of its services, newest first. */
async function* earlierVersionsOfHost(generated: string, address: string): AsyncGenerator<CompiledHost> {
  const parentsOf = async (filter: string): Promise<string[]> =>
    (
      await commitsChangingPath(
        generated,
        `${generatedHostFolderPath(address)}/starrocks-*.env`,
        `--diff-filter=${filter}`,
      )
    ).map(commit => `${commit}^`);
  yield* hostAtCommits(generated, address, ['HEAD', ...(await parentsOf('D'))]);
  // Its last ports may never have been deployed.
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
