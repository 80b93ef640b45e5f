import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { ObservedMachine } from '../machines/observed-machine.ts';
import type { World } from '../world.ts';
import {
  findNodeContainer,
  findReachedMachine,
  IN_MAINTENANCE,
  nodeKey,
  reachedMachines,
} from '../world.ts';
import { missesHeartbeats, newestHeartbeat } from './member-rows.ts';
import type { JudgedNode } from './node-state.ts';
import { isDown } from './node-state.ts';
import type { BackendRow, ClusterStatusRows, FrontendRow } from './status-rows.ts';

/*
 * `NodeState` needs a declared node and its row. This file judges what lacks one of the two: a member that cluster.yaml
 * does not name or names differently, a machine before a cluster exists, and the world before a run has a view of it.
 */

/**
 * The leader's word alone. It is the only witness of an undeclared member, and StarRocks acts on it when it places and
 * repairs replicas. It never shows that a declared node works.
 */
export const isShownAlive = (row: FrontendRow | BackendRow | null): boolean => row?.alive === true;

/** Whether the leader shows the member alive, and has missed none of its recent heartbeats. */
export function hasRecentHeartbeat(
  rows: ClusterStatusRows | null,
  row: FrontendRow | BackendRow,
): boolean {
  const rowsOfKind = 'edit_log_port' in row ? rows?.frontends : rows?.backends;
  return row.alive && !missesHeartbeats(row, newestHeartbeat(rowsOfKind ?? []));
}

/** Whether the FE's process may still be running. An FE that does not answer still keeps its blacklist. */
export function mayFrontendRun({ cluster, hosts }: World, frontend: string): boolean {
  if (findReachedMachine(hosts, frontend) !== undefined)
    return findNodeContainer(hosts, nodeKey(frontend, 'starrocks-fe'))?.state === 'running';
  return !cluster.known || cluster.value.frontends.some(row => row.host === frontend && row.alive);
}

/** An FE without a row is no member, unless a living FE has none of the known addresses: that may be its other name. */
const hasRowOfOtherName = (
  rows: readonly FrontendRow[],
  isKnown: (address: string) => boolean,
): boolean => rows.some(({ host, alive }) => alive && !isKnown(host));

/** False only if the leader lists this FE under no name, as after a drop. Such an FE may run on, but takes no writes. */
export const mayFrontendBeMember = ({ cluster, hosts }: World, frontend: string): boolean =>
  !cluster.known ||
  cluster.value.frontends.some(({ host }) => host === frontend) ||
  hasRowOfOtherName(cluster.value.frontends, address => address in hosts);

/** Returns the FEs that the run could not ask, although they may serve clients. */
export function unaskedLivingFrontends(
  frontends: readonly JudgedNode[],
  rows: readonly FrontendRow[],
): JudgedNode[] {
  const mayHaveOtherName = () =>
    hasRowOfOtherName(rows, address => frontends.some(({ host }) => host.address === address));
  const seemsAlive = (node: JudgedNode): boolean =>
    rows.find(row => row.host === node.host.address)?.alive ??
    (mayHaveOtherName() && !isDown(node));

  return frontends.filter(node => node.answersRequests === null && seemsAlive(node));
}

/**
 * Whether a BE has lost a disk, or a killed run has blacklisted one, or a silent machine could hide either. No other BE
 * may then stop until all replicas are rebuilt.
 */
export function mayLackReplicasForAWhile(world: World): boolean {
  if (backendsWithEmptiedFolder(world).length > 0) return true;

  const rows = world.cluster.known ? world.cluster.value.backends : [];
  return rows.some(({ host, alive, tablet_num, is_compute_node }) => {
    const machine = world.hosts[host];
    if (machine === undefined || is_compute_node === true) return false;
    if (!machine.known) return machine !== IN_MAINTENANCE;

    const backends = Object.values(machine.value.be);
    // A reinstalled machine has lost the record of its folders too.
    const seemsReinstalled =
      !alive && tablet_num > 0 && backends.every(data => data?.storage === 'empty');
    return seemsReinstalled || backends.some(data => data?.blacklisted_on_fes !== undefined);
  });
}

export const backendsWithEmptiedFolder = ({ hosts }: World): string[] =>
  [...reachedMachines(hosts)].flatMap(([address, { be }]) =>
    Object.entries(be).flatMap(([name, data]) =>
      data?.lost_folders === undefined ? [] : nodeKey(address, name as ServiceName),
    ),
  );

/**
 * Returns what shows that the machine is or was part of a cluster, as one clause; null if nothing does. The founder's
 * own unfinished bootstrap does not count.
 */
export function findTraceOfCluster(
  address: string,
  machine: ObservedMachine,
  founderAddress: string,
): string | null {
  const { fe, be, containers } = machine;

  const isOwnBootstrap =
    address === founderAddress && fe.state.founding && fe.state.joined_cluster_id === null;
  if (!isOwnBootstrap) {
    if (fe.metadata !== 'empty') return `${address} has FE metadata`;
    if (fe.state.joined_cluster_id !== null)
      return `${address} was a member of a cluster (${fe.state.joined_cluster_id || 'id unknown'})`;
    if (fe.state.joining) return `${address} was joining a cluster`;
    if (fe.state.peers.length > 0) return `${address} has met the FEs ${fe.state.peers.join(', ')}`;
  }

  for (const [service, data] of Object.entries(be)) {
    if (data !== undefined && (data.storage !== 'empty' || data.joined_cluster_id !== null)) {
      return `the storage of ${service} on ${address} belongs to a cluster (${data.cluster_id ?? data.joined_cluster_id})`;
    }
  }

  const runsFrontend = containers.some(
    container => container.service === 'starrocks-fe' && container.state === 'running',
  );
  if (runsFrontend && address !== founderAddress) return `an FE runs on ${address}`;
  return null;
}
