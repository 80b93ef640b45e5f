/** Matches the rows of nodes that StarRocks knows under another name than cluster.yaml does. */

import {
  type Advice,
  anyOf,
  byHand,
  command,
  DEPLOY,
  phrase,
  type RemedyPhrase,
  RUN_AGAIN,
  way,
} from '#compiler/base/way-out.ts';
import { isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
  undeclaredBackendMembers,
} from '../cluster-view.ts';
import { handMadeContainerOf } from '../machines/observed-machine.ts';
import { memoize } from '../memoize.ts';
import { memberEndpoint, nodeKindOfMember, renameHostSql } from './member-rows.ts';
import { isShownAlive } from './member-state.ts';
import { isAnswering } from './node-state.ts';
import { backendPlacementOf, isComputeService, servicePlacementsOf } from './placement.ts';
import {
  type BackendRow,
  type ClusterStatusRows,
  type FrontendRow,
  IPV4_MAPPED_PREFIX,
  isBackendAt,
} from './status-rows.ts';

/** Returns the IP of an address or host name, as a machine of the cluster resolves it; undefined if unknown. */
const resolvedIpOf = (
  { ip_by_host_name = {} }: Pick<ClusterStatusRows, 'ip_by_host_name'>,
  address: string,
): string | undefined =>
  isHostNameRatherThanIp(address)
    ? ip_by_host_name[address]
    : address.replace(IPV4_MAPPED_PREFIX, '');

/**
 * Rewrites the rows of BEs to the addresses that cluster.yaml has for their machines. StarRocks lets people register a
 * running BE under another name of its machine, and it stays the same BE with the same data. That is not true of an FE,
 * which starts only in the mode (IP or FQDN) in which it is registered.
 */
export function withBackendAddressesFromConfig(
  rows: ClusterStatusRows,
  hosts: readonly CompiledHost[],
): ClusterStatusRows {
  const places = servicePlacementsOf(hosts);
  const isTaken = (host: string, port: number) =>
    rows.backends.some(row => isBackendAt(row, { host, port }));

  const backends = rows.backends.map((row): BackendRow => {
    const { host: registered, heartbeat_port: port } = row;
    if (row.is_compute_node === true || backendPlacementOf(places, row) !== undefined) return row;

    const candidates = places.backends.filter(
      ({ host, service }) =>
        !isComputeService(service) &&
        service.ports.heartbeat_service_port === port &&
        !isTaken(host.address, port) &&
        resolvedIpOf(rows, host.address) !== undefined &&
        resolvedIpOf(rows, host.address) === resolvedIpOf(rows, registered),
    );
    const [match] = candidates;
    if (match === undefined || candidates.length > 1) return row;
    return { ...row, host: match.host.address, registered_host: registered };
  });

  // If two rows now have the same address and port, return the original rows, so that a person sees the duplicate.
  const endpoints = backends.map(memberEndpoint);
  return new Set(endpoints).size === endpoints.length ? { ...rows, backends } : rows;
}

type Address = Parameters<typeof isBackendAt>[1];

/** Returns the statement with the name by which StarRocks knows the BE. */
export function statementWithRegisteredAddress<
  S extends { readonly kind: string; readonly node?: Address } & Partial<Address>,
>(statement: S, { backends }: Pick<ClusterStatusRows, 'backends'>): S {
  const nameOf = (address: Address): string =>
    backends.find(row => isBackendAt(row, address))?.registered_host ?? address.host;
  const { node, host, port } = statement;

  if (node !== undefined) return { ...statement, node: { ...node, host: nameOf(node) } };
  return host === undefined || port === undefined
    ? statement
    : { ...statement, host: nameOf({ host, port }) };
}

/**
 * A node that StarRocks has registered under a host name, while cluster.yaml declares it by address. StarRocks'
 * documentation tells people how to rename the nodes of a running cluster in this way.
 */
export interface MemberRegisteredByHostName extends Advice {
  readonly row: FrontendRow | BackendRow;
  /** The declared nodes that the row may belong to: just one if its name resolves, or if only one node lacks a row. */
  readonly candidateNodes: readonly ClusterNode[];
  /** Whether the row cannot be renamed, so that it must be dropped before the node can register by its address. */
  readonly mustBeDropped: boolean;
  readonly message: string;
}

/** Returns the rows of declared nodes that are registered under a host name. */
export const membersRegisteredByHostName = memoize(
  (view: ClusterView): readonly MemberRegisteredByHostName[] => {
    const { rows } = view;
    if (rows === null) return [];

    const declaredRows = new Set<object | null>(allFrontends(view).map(node => node.row));
    const frontends = rows.frontends
      .filter(row => usesHostNames(view, row) && !declaredRows.has(row))
      .map(row => ({
        row,
        candidateNodes: view.frontends.filter(
          node =>
            node.service.ports.edit_log_port === row.edit_log_port && mayBeRowOf(view, node, row),
        ),
      }));

    const backends = undeclaredBackendMembers(view)
      .filter(row => usesHostNames(view, row))
      .map(row => ({
        row,
        candidateNodes: view.backends.filter(
          node =>
            node.service.ports.heartbeat_service_port === row.heartbeat_port &&
            isComputeNode(node) === (row.is_compute_node === true) &&
            mayBeRowOf(view, node, row),
        ),
      }));

    const claims: readonly Claim[] = [...frontends, ...backends].filter(
      ({ candidateNodes }) => candidateNodes.length > 0,
    );
    return claims.map(claim => {
      const isCertain =
        claim.candidateNodes.length === 1 &&
        claims.filter(rival =>
          rival.candidateNodes.some(node => claim.candidateNodes.includes(node)),
        ).length === 1;
      return {
        ...claim,
        mustBeDropped: !mayBeRunning(claim) && !canRename(view, claim.row),
        ...describeClaim(view, claim, isCertain),
      };
    });
  },
);

/** Whether the row or cluster.yaml uses host names. Only then can two different addresses mean the same machine. */
const usesHostNames = ({ desired }: ClusterView, { host }: FrontendRow | BackendRow): boolean =>
  isHostNameRatherThanIp(host) || isHostNameRatherThanIp(desired.master_host);

type Claim = Pick<MemberRegisteredByHostName, 'row' | 'candidateNodes'>;

/** Returns the address of the row's machine: the one in cluster.yaml if exactly one node fits, else the row's own. */
export const machineAddressOfMember = ({
  row,
  candidateNodes: [first, ...otherNodes],
}: Claim): string => (first === undefined || otherNodes.length > 0 ? row.host : first.host.address);

/**
 * Whether the node is alive or answers directly. A running node looks dead if the leader cannot reach it by its name.
 */
const mayBeRunning = ({ row, candidateNodes }: Claim): boolean =>
  isShownAlive(row) || candidateNodes.some(isAnswering);

/**
 * Whether the row may belong to this node. Compares their IPs if the row's name resolves on the leader's machine.
 * Otherwise checks that the node's machine has a container, and no data of another cluster.
 */
function mayBeRowOf(
  view: ClusterView,
  node: FeNode | BeNode,
  row: FrontendRow | BackendRow,
): boolean {
  if (node.row !== null) return false;

  const address = resolvedIpOf(view.rows ?? {}, row.host);
  if (address !== undefined) return address === resolvedIpOf(view.rows ?? {}, node.host.address);

  const { machine, service } = node;
  if (machine === null) return true;
  const hasContainer =
    node.container !== null || handMadeContainerOf(machine, service.name) !== null;
  return (
    hasContainer && node.state.data !== 'foreign' && !(row.alive && node.answersRequests === false)
  );
}

const addressFormOf = ({ host }: FrontendRow | BackendRow): string =>
  isHostNameRatherThanIp(host) ? 'a name' : 'an address';

/**
 * Whether StarRocks can change the address of this node. It cannot for compute nodes, observers, or the BEs of a
 * cluster on object storage. These hold no data of their own.
 */
const canRename = ({ desired }: ClusterView, row: FrontendRow | BackendRow): boolean =>
  'edit_log_port' in row
    ? row.role !== 'OBSERVER'
    : row.is_compute_node !== true && desired.shared_data === undefined;

function describeClaim(
  view: ClusterView,
  claim: Claim,
  isCertain: boolean,
): Pick<MemberRegisteredByHostName, 'message' | keyof Advice> {
  const { row, candidateNodes } = claim;
  const hosts = candidateNodes.map(node => node.host.address).join(' or ');

  if (isCertain) {
    const message = `The ${nodeKindOfMember(row)} of ${hosts} is registered by ${addressFormOf(row)}, ${memberEndpoint(row)}.`;
    return { message, ...renameBackAdvice(view, claim, hosts) };
  }

  return {
    message: `A ${nodeKindOfMember(row)} is registered by ${addressFormOf(row)}, ${memberEndpoint(row)}. It may be that of ${hosts}.`,
    ...anyOf(`Find out whose name ${row.host} is.`, renameBackAdvice(view, claim, 'ADDRESS')),
  };
}

/** Says how to give the node its address back. A BE can be renamed while it runs, an FE only while it is stopped. */
function renameBackAdvice(view: ClusterView, claim: Claim, address: string): Advice {
  const { row, candidateNodes } = claim;
  const isFrontend = 'edit_log_port' in row;
  const rename = byHand(
    'other',
    `\`${renameHostSql(isFrontend ? 'FRONTEND' : 'BACKEND', row.host, address)}\``,
  );
  if (canRename(view, row) && !isFrontend)
    return way`Give it back the address that cluster.yaml has: ${rename}. It keeps its data and does not restart.`;

  if (mayBeRunning(claim)) {
    const [node] = candidateNodes.filter(candidate => candidate.container !== null);
    const stop =
      node === undefined
        ? byHand('stop-container', 'stop it')
        : phrase`stop it with ${command('stop', { host: address, service: node.service.name }, { reason: '…' })}`;
    const nextStep = canRename(view, row)
      ? phrase`run ${rename} on another FE, and ${DEPLOY}`
      : phrase`${RUN_AGAIN} for the next step`;
    return way`It can get back the address that cluster.yaml has only while it is stopped. ${stop}, then ${nextStep}.`;
  }

  return canRename(view, row)
    ? way`Give it back the address that cluster.yaml has, ${rename}, and ${DEPLOY}.`
    : way`It holds no data of its own. Remove this row with ${commandToDropRow(row)}, and ${DEPLOY}: that registers it by its address.`;
}

export const commandToDropRow = ({ host }: FrontendRow | BackendRow): RemedyPhrase =>
  command('drop', { host }, { reason: '…' });
