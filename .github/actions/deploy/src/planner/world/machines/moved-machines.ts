import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
  isFrontend,
  isSelectedAndReachable,
} from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { hasRecentHeartbeat } from '../nodes/member-state.ts';
import { hasEmptyFolders, hasMembershipRecord } from '../nodes/node-state.ts';
import { backendPlacementOf, nodeServicesOf, servicePlacementsOf } from '../nodes/placement.ts';
import { membersRegisteredByHostName } from '../nodes/renamed-members.ts';
import { type BackendRow, type FrontendRow, IPV4_MAPPED_PREFIX } from '../nodes/status-rows.ts';
import { findReachedMachine, type World } from '../world.ts';

/**
 * Returns the address in the service's env file on the machine, which is the address at its last start; null if that is
 * the declared one. A deploy replaces the file when it starts the service at the new address.
 */
export function formerAddress({
  machine,
  service,
  host,
}: Pick<ClusterNode, 'machine' | 'service' | 'host'>): string | null {
  // An FE whose name has the declared address has not moved, or was recovered there: StarRocks' metadata recovery names
  // an FE after its current address (NodeMgr.isFeNodeNameValid).
  if (service.kind === 'fe' && machine?.fe.node_name?.startsWith(`${host.address}_`) === true)
    return null;

  const lastAddress = formerVariable({ machine, service, host }, 'HOST_IP');
  return lastAddress === host.address ? null : lastAddress;
}

/** Returns a value of the service's env file on the machine; null if that file is the compiled one, or is missing. */
export function formerVariable(
  { machine, service, host }: Pick<ClusterNode, 'machine' | 'service' | 'host'>,
  name: string,
): string | null {
  const path = `${service.name}.env`;
  if (host.files.some(file => file.path === path && file.sha256 === machine?.file_hashes[path]))
    return null;

  return (
    new RegExp(`^${name}=(\\S+)$`, 'm').exec(machine?.differing_file_texts?.[path] ?? '')?.[1] ??
    null
  );
}

/**
 * Returns the node from whose machine this node's files were copied; null if they are its own. A machine has not moved
 * while its former address has that node's data, or is declared and cannot be asked.
 */
export function findOriginal(view: ClusterView, node: ClusterNode): ClusterNode | null {
  const from = formerAddress(node);
  if (from === null) return null;

  const isKnownMachine =
    view.machines.has(from) || view.desired.hosts.some(({ address }) => address === from);
  if (!isKnownMachine) return null;

  const original = [...allFrontends(view), ...allBackends(view)].find(
    ({ host, service }) => host.address === from && service.name === node.service.name,
  );
  return original !== undefined && isOriginalOf(view, original, node) ? original : null;
}

function isOriginalOf(view: ClusterView, original: ClusterNode, node: ClusterNode): boolean {
  if (original.machine === null)
    return view.request.recovery?.lost.has(original.host.address) !== true;
  if (
    formerAddress(original) !== null ||
    (hasEmptyFolders(original) && !hasMembershipRecord(original))
  )
    return false;

  // If machines have swapped addresses, and a run has started only one of them, both have files with its address. The
  // other one is then a member under its own address, or a recovery is about to take it out.
  const mayHaveSwapped =
    view.rows === null || node.row !== null || original.machine.fe.recovery !== undefined;
  return (
    !mayHaveSwapped || (identityOf(node) !== undefined && identityOf(node) === identityOf(original))
  );
}

const identityOf = ({ machine, service }: ClusterNode): string | undefined =>
  service.kind === 'fe' ? machine?.fe.node_name : machine?.be[service.name]?.owner_id;

/** Returns the address from which the node has moved; null if it has not moved, or is a copy of the node there. */
export const movedFrom = (view: ClusterView, node: ClusterNode): string | null =>
  findOriginal(view, node) === null ? formerAddress(node) : null;

/** Whether the machine that had this address has another one now. */
export const hasNewAddress = (
  hosts: readonly CompiledHost[],
  world: Pick<World, 'hosts'>,
  from: string,
): boolean =>
  hosts.some(host => {
    const machine = findReachedMachine(world.hosts, host.address) ?? null;
    return nodeServicesOf(host).some(service => formerAddress({ machine, service, host }) === from);
  });

export interface NodeWithNewAddress {
  readonly node: FeNode | BeNode;
  /** The node's row in SHOW FRONTENDS or SHOW BACKENDS, which still has the machine's old address. */
  readonly row: FrontendRow | BackendRow;
}

/** Returns the nodes that StarRocks still knows under the old address of their machine. */
export const movedNodes = memoize((view: ClusterView): readonly NodeWithNewAddress[] => {
  const { frontends, backends } = view.rows ?? { frontends: [], backends: [] };
  return [...view.frontends, ...view.backends].flatMap((node): NodeWithNewAddress[] => {
    const from = node.row === null ? movedFrom(view, node) : null;
    if (from === null) return [];

    const { service } = node;
    const row =
      service.kind === 'fe'
        ? frontends.find(frontend => frontend.host === from)
        : backends.find(
            backend =>
              backend.host === from &&
              backend.heartbeat_port === service.ports.heartbeat_service_port,
          );
    return row === undefined ? [] : [{ node, row }];
  });
});

/** Whether the BE's storage is empty, although the leader counts tablets on it under its machine's old address. */
export const hasMovedWithoutTablets = (view: ClusterView, node: ClusterNode): boolean =>
  node.state.data === 'empty' &&
  node.host.disks_lost !== true &&
  movedNodes(view).some(
    moved => moved.node === node && 'tablet_num' in moved.row && moved.row.tablet_num > 0,
  );

export interface MovedBackend {
  readonly node: BeNode;
  /** The address in StarRocks' row; the declared address if an earlier run was interrupted. */
  readonly oldAddress: string;
}

/** Returns the BEs whose machine has a new address that StarRocks must be given, so that they keep their tablets. */
export const movedBackends = memoize((view: ClusterView): readonly MovedBackend[] => {
  const moved = movedNodes(view).flatMap(({ node, row }) =>
    !isFrontend(node) &&
    isSelectedAndReachable(node) &&
    mustKeepTabletsOnReaddress(view, node) &&
    !hasRecentHeartbeat(view.rows, row)
      ? [{ node, oldAddress: row.host }]
      : [],
  );

  // A run was killed between the two statements that change the address.
  const halfway = view.backends.flatMap(node =>
    isSelectedAndReachable(node) &&
    node.row?.registered_host?.startsWith(IPV4_MAPPED_PREFIX) === true
      ? [{ node, oldAddress: node.host.address }]
      : [],
  );

  const movesAllOf = (address: string): boolean =>
    moved.filter(({ oldAddress }) => oldAddress === address).length ===
    backendRowsAt(view, address).length;
  return [...halfway, ...moved.filter(({ oldAddress }) => movesAllOf(oldAddress))];
});

/** Returns the BEs that stay at an old address. StarRocks could mistake any of them for the BE that moves. */
export const backendsStayingAtOldAddress = (
  view: ClusterView,
  from: string,
): readonly BackendRow[] =>
  backendRowsAt(view, from).filter(row =>
    movedNodes(view).every(moved => moved.row !== row || !isSelectedAndReachable(moved.node)),
  );

const backendRowsAt = ({ rows }: ClusterView, host: string): readonly BackendRow[] =>
  rows?.backends.filter(row => row.host === host && row.is_compute_node !== true) ?? [];

/**
 * Returns the SHOW BACKENDS rows that may be this BE under an old address: dead BEs on machines that were not reached.
 * Returns [] unless the BE has data of this cluster, is not registered, and has no old address in its files.
 */
export function possibleOldBackendRows(view: ClusterView, node: BeNode): readonly BackendRow[] {
  if (node.row !== null || formerAddress(node) !== null || !mustKeepTabletsOnReaddress(view, node))
    return [];
  if (hasEmptyFolders(node) || !hasMembershipRecord(node)) return [];

  const declared = servicePlacementsOf(view.desired.hosts);
  const rowsWithHostName = new Set<BackendRow | FrontendRow>(
    membersRegisteredByHostName(view).map(({ row }) => row),
  );
  return (view.rows?.backends ?? []).filter(
    row =>
      !rowsWithHostName.has(row) &&
      row.is_compute_node !== true &&
      row.tablet_num > 0 &&
      row.heartbeat_port === node.service.ports.heartbeat_service_port &&
      !hasRecentHeartbeat(view.rows, row) &&
      !view.machines.has(row.host) &&
      backendPlacementOf(declared, row) === undefined,
  );
}

/**
 * Whether the BE has tablets that must survive a change of address. False for compute nodes and on object storage:
 * there is no data to lose, and StarRocks changes no address there.
 */
export const mustKeepTabletsOnReaddress = (view: ClusterView, node: BeNode): boolean =>
  !isComputeNode(node) && view.desired.shared_data === undefined && node.state.data !== 'foreign';

/** Returns the machines that leave the cluster although the run cannot reach them, so that their containers stay. */
export const unreachableLeavingHosts = (
  declared: readonly CompiledHost[],
  world: World,
): { readonly host: CompiledHost; readonly reason: string }[] =>
  world.leaving_hosts.flatMap(host => {
    const answer = world.hosts[host.address];
    if (answer?.known !== false || declared.some(({ address }) => address === host.address))
      return [];
    return hasNewAddress(declared, world, host.address) ? [] : [{ host, reason: answer.reason }];
  });
