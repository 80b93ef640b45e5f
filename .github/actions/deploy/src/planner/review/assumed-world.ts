import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { simulateRun } from '../plan/plan.ts';
import { emptyObservedMachine, worldOfEmptyMachines } from '../world/build-world.ts';
import { withSqlStateOfBaseCommit } from '../world/by-sql/table.ts';
import { FULL_DEPLOY } from '../world/cluster-view.ts';
import { nodeServicesOf } from '../world/placement.ts';
import { knownValue, nodeKey, unknownWithReason, type World } from '../world/world.ts';

/** The healthy cluster that `base` declares, with the founding FE as leader. */
function healthyWorldOf(base: ClusterJson): World {
  // Nodes on a machine in maintenance may still run.
  const hosts = base.hosts.map(host => ({ ...host, maintenance: false }));
  return simulateRun({ ...base, hosts }, worldOfEmptyMachines(base), FULL_DEPLOY).end;
}

/**
 * Simulates the state that a deploy of `head` would find if `base` is deployed; new machines are empty. The simulated
 * cluster has the name and ports of `base`, so that the planner can refuse to change them.
 */
export function simulateClusterAtBaseCommit(base: ClusterJson | null, head: ClusterJson): World {
  if (base === null) return withMaintenance(head, worldOfEmptyMachines(head));
  const before = asSeenByHead(head, base, healthyWorldOf(base));
  const fresh = knownValue(emptyObservedMachine(Number.POSITIVE_INFINITY));
  const leaving = removedServicesByHost(base, head);
  const addresses = new Set([...head.hosts, ...leaving].map(host => host.address));
  const hosts = [...addresses].map(address => [address, before.hosts[address] ?? fresh]);
  return withMaintenance(head, { ...before, leaving, hosts: Object.fromEntries(hosts) });
}

/**
 * Adjusts the simulated cluster to what a deploy of `head` would observe: it still has the name, http_port and storage
 * volume of `base`, and its FEs do not answer on a changed query_port.
 */
function asSeenByHead(head: ClusterJson, base: ClusterJson, world: World): World {
  const marker = { cluster: base.cluster, repository: 'this repository', commit: '', run: '', time: '' };
  const hosts = Object.entries(world.hosts).map(([address, answer]) => {
    if (!answer.known) return [address, answer];
    const { containers, strangers } = answer.value;
    // If the cluster is renamed, its existing containers count as foreign.
    const others = head.cluster === base.cluster ? [] : containers.map(({ service }) => `the container ${service}`);
    return [address, knownValue({ ...answer.value, marker, strangers: [...strangers, ...others] })];
  });
  const marked = { ...world, hosts: Object.fromEntries(hosts) };
  if (!world.cluster.known) return marked;
  if (head.fe_ports.query_port !== base.fe_ports.query_port) {
    const silent = base.hosts.flatMap(({ address, fe }) =>
      fe === null ? [] : [[nodeKey(address, fe.name), knownValue(false)] as const],
    );
    const cluster = unknownWithReason(`no FE answers on query_port ${head.fe_ports.query_port}`);
    return { ...marked, cluster, answers: { ...world.answers, ...Object.fromEntries(silent) } };
  }
  const raw = { HttpPort: String(base.fe_ports.http_port) };
  const frontends = world.cluster.value.frontends.map(row => ({ ...row, raw }));
  return withSqlStateOfBaseCommit(
    { ...marked, cluster: knownValue({ ...world.cluster.value, frontends }) },
    base,
    head,
  );
}

const withMaintenance = (head: ClusterJson, world: World): World => ({
  ...world,
  hosts: {
    ...world.hosts,
    ...Object.fromEntries(
      head.hosts
        .filter(host => host.maintenance)
        .map(host => [host.address, unknownWithReason('it is in maintenance')]),
    ),
  },
});

/** Returns the hosts of `before`, each with only those services that `after` no longer declares. */
export function removedServicesByHost(before: ClusterJson, after: ClusterJson): CompiledHost[] {
  return before.hosts.flatMap(host => {
    const now = after.hosts.find(one => one.address === host.address);
    const stays = new Set(now === undefined ? [] : nodeServicesOf(now).map(one => one.name));
    const fe = host.fe === null || stays.has(host.fe.name) ? null : host.fe;
    const be = host.be.filter(one => !stays.has(one.name));
    const watched = now === undefined && host.tools !== undefined;
    return fe === null && be.length === 0 && !watched ? [] : [{ ...(now ?? host), fe, be }];
  });
}
