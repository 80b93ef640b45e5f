import { compareAddresses } from '#compiler/contract/address.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { NOT_READ } from '#compiler/contract/known-or-unknown.ts';
import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { releaseWithoutBuild } from '#compiler/releases/release-table.ts';
import { newBackendRow, newFrontendRow } from '../planner/world/build-world.ts';
import { type ClusterNode, isComputeNode, readOnlyView, wasNodeNeverDeployed } from '../planner/world/cluster-view.ts';
import { isTimedOutAnswer, isVoter } from '../planner/world/nodes/member-rows.ts';
import { quorumOfRows } from '../planner/world/nodes/quorum.ts';
import type { BackendRow, FrontendRow } from '../planner/world/nodes/status-rows.ts';
import { tablesWithAtMostReplicas } from '../planner/world/replicas/replica-map.ts';
import { type ErrorAnswer, errorAnswerOf, type World } from '../planner/world/world.ts';
import type { ClusterSurvey } from '../remote/starrocks/survey-types.ts';
import {
  isLeaderUnknown,
  type MachineFailureImpact,
  type MachineFailureSeverity,
  type MachineState,
  type NodeCount,
  type ShownNodeState,
} from './machine-table.ts';

/** The members of a cluster, and what is known of the replicas of its tables. */
export interface ClusterMembers
  extends Pick<
    ClusterSurvey,
    'has_leader' | 'frontends' | 'backends' | 'compute_nodes' | 'tablets' | 'table_replication'
  > {
  /**
   * The nodes that did not answer in time, except those that the leader FE reports as dead. Their `alive` is true only
   * if the leader reports them as alive.
   */
  readonly unansweringNodes?: ReadonlySet<ClusterMemberRow>;
  /** The FEs that answered with an error. */
  readonly errors?: ReadonlyMap<ClusterMemberRow, ErrorAnswer>;
}

export type ClusterMemberRow = FrontendRow | BackendRow;

export function memberState(
  row: ClusterMemberRow,
  { unansweringNodes, errors }: Pick<ClusterMembers, 'unansweringNodes' | 'errors'>,
): ShownNodeState {
  const error = errors?.get(row);
  if (error !== undefined) return error.kind === 'connection-limit' ? 'full' : 'failing';
  if (unansweringNodes?.has(row) === true) return row.alive ? 'slow' : 'unknown';
  return row.alive ? 'up' : 'down';
}

/** The FE, BEs and CNs that run on one machine. */
export interface MachineMembers {
  readonly address: string;
  readonly frontend: FrontendRow | null;
  readonly backends: readonly BackendRow[];
  readonly compute_nodes: readonly BackendRow[];
}

/** Groups the cluster's nodes by machine. Machines with an FE come first, and each group is sorted by address. */
export function membersByMachine({
  frontends,
  backends,
  compute_nodes,
}: Pick<ClusterMembers, 'frontends' | 'backends' | 'compute_nodes'>): MachineMembers[] {
  const all = [...frontends, ...backends, ...compute_nodes].map(({ host }) => host);
  const machines = [...new Set(all)].map(address => ({
    address,
    frontend: frontends.find(({ host }) => host === address) ?? null,
    backends: backends.filter(({ host }) => host === address),
    compute_nodes: compute_nodes.filter(({ host }) => host === address),
  }));
  const rank = ({ frontend }: MachineMembers): number => (frontend === null ? 1 : 0);
  return machines.sort((a, b) => rank(a) - rank(b) || compareAddresses(a.address, b.address));
}

type Nodes = Pick<ClusterSurvey, 'frontends' | 'backends' | 'compute_nodes'>;

/** Maps each StarRocks release that runs in the cluster to the addresses of the machines that run it. */
export function hostsByRelease({ frontends, backends, compute_nodes }: Nodes): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const { version, host } of [...frontends, ...backends, ...compute_nodes]) {
    if (version === null) continue;
    const release = releaseWithoutBuild(version);
    found.set(release, [...new Set([...(found.get(release) ?? []), host])]);
  }
  return found;
}

export const machineStates = (seen: ClusterMembers): MachineState[] =>
  membersByMachine(seen).map(machine => {
    const { address, frontend, backends, compute_nodes } = machine;
    // Count only living BEs: SHOW BACKENDS keeps the last disk usage of a dead one, which may be out of date.
    const used = backends
      .filter(({ alive }) => alive)
      .map(({ raw_columns }) => Number.parseFloat(raw_columns['MaxDiskUsedPct'] ?? ''))
      // A leader shows 0.00 % until the BE has reported its disks to it (DiskInfo.java).
      .filter(percent => percent > 0);
    const [bes, cns] = [countNodes('BE', backends, seen), countNodes('CN', compute_nodes, seen)];
    return {
      address,
      fe: frontend === null ? null : frontendState(frontend, seen),
      nodes: bes ?? cns,
      ...(bes !== null && cns !== null && { compute_nodes: cns }),
      releases: [...hostsByRelease({ frontends: frontend === null ? [] : [frontend], backends, compute_nodes }).keys()],
      disk_percent: used.length === 0 ? null : Math.max(...used),
      if_it_fails: impactIfMachineFails(machine, seen),
    };
  });

const ROLE = { LEADER: 'leader', FOLLOWER: 'follower', OBSERVER: 'observer' } as const;

function frontendState(row: FrontendRow, seen: ClusterMembers): MachineState['fe'] {
  const state = memberState(row, seen);
  return state === 'up' ? ROLE[row.role] : state;
}

function countNodes(kind: NodeCount['kind'], rows: readonly BackendRow[], seen: ClusterMembers): NodeCount | null {
  if (rows.length === 0) return null;
  const silent = rows.map(row => memberState(row, seen)).find(state => state === 'slow' || state === 'unknown');
  return { kind, count: rows.length, alive: rows.filter(({ alive }) => alive).length, ...(silent && { silent }) };
}

/**
 * Whether the leader shows the node alive. Checks `raw_columns` too, because this program sets `alive` to false for an FE that
 * did not confirm the leader in time.
 */
const isAliveForLeader = (row: ClusterMemberRow | null): boolean =>
  row !== null && (row.alive || row.raw_columns['Alive'] === 'true');

/**
 * Whether it is known if the node runs: it has been deployed, and the leader lists it or a direct probe has a result.
 */
const hasKnownState = (node: ClusterNode): boolean =>
  !wasNodeNeverDeployed(node) && (node.row !== null || node.answersRequests !== null);

/** Returns the state of each machine in cluster.yaml, even if no FE is the leader. Leaves out nodes that never ran. */
export function statesOfConfiguredMachines(desired: ClusterJson, world: World): MachineState[] {
  const v = readOnlyView(desired, world);
  // Show a node that was removed from cluster.yaml only while StarRocks may still list it as a member. A dropped node
  // is hidden even if its machine runs again.
  const isMember = (node: ClusterNode): boolean => v.rows === null || node.row !== null;
  const isLate = (node: ClusterNode): boolean => isTimedOutAnswer(world.node_answers[node.key]);
  const unansweringNodes = new Set<ClusterMemberRow>();
  const errors = new Map<ClusterMemberRow, ErrorAnswer>();
  const asItAnswers = <R extends ClusterMemberRow>(node: ClusterNode, row: R): R => {
    const shown = { ...row, alive: node.answersRequests ?? isAliveForLeader(node.row) };
    // A closed port alone does not show that a node is down: an FE opens it only with a quorum.
    const isUnseen = node.answersRequests === null || (!node.answersRequests && node.machine === null);
    if (node.row === null ? isUnseen : shown.alive && isLate(node)) unansweringNodes.add(shown);
    const error = errorAnswerOf(world, node.key);
    if (error !== null) errors.set(shown, error);
    return shown;
  };
  // Without a leader FE, there is no member list. Unreachable machines are then still shown, provided that other nodes
  // prove that the cluster exists.
  const isLeaderless =
    v.rows === null && [...v.frontends, ...v.backends].some(node => hasKnownState(node) || isLate(node));
  const isShown = (node: ClusterNode): boolean =>
    hasKnownState(node) || isLate(node) || (isLeaderless && node.machine === null);
  const frontends = [...v.frontends, ...v.leavingFrontends.filter(isMember)].filter(isShown).map(node => {
    const { host, service, row } = node;
    const role = service.role === 'observer' ? 'OBSERVER' : 'FOLLOWER';
    const known = row ?? newFrontendRow(host.address, service.ports.edit_log_port, role, '');
    return asItAnswers(node, known);
  });
  const nodes = [...v.backends, ...v.leavingBackends.filter(isMember)].filter(isShown).map(node => {
    const known = node.row ?? newBackendRow(node.host.address, node.service.ports.heartbeat_service_port);
    return { node, row: asItAnswers(node, known) };
  });
  const resting = new Set(desired.hosts.flatMap(({ address, maintenance }) => (maintenance ? address : [])));
  return machineStates({
    has_leader: v.rows?.leader != null,
    frontends,
    table_replication: world.table_replication,
    unansweringNodes,
    errors,
    backends: nodes.filter(({ node }) => !isComputeNode(node)).map(({ row }) => row),
    compute_nodes: nodes.filter(({ node }) => isComputeNode(node)).map(({ row }) => row),
    tablets: world.tablet_health?.totals ?? NOT_READ,
  }).map(state => (resting.has(state.address) ? { ...state, maintenance: true } : state));
}

const WORST_FIRST: readonly MachineFailureSeverity[] = ['outage', 'loads', 'unknown', 'pause', 'none'];

/** Returns the worst effect on the cluster if this machine failed now, such as an outage or a leader election. */
export function impactIfMachineFails(machine: MachineMembers, seen: ClusterMembers): MachineFailureImpact {
  const nodes = [
    ...(machine.frontend === null ? [] : [machine.frontend]),
    ...machine.backends,
    ...machine.compute_nodes,
  ];
  if (nodes.every(row => memberState(row, seen) === 'down')) return { severity: 'none', why: 'it is down already' };
  if (nodes.every(row => !row.alive && memberState(row, seen) !== 'failing'))
    return { severity: 'unknown', why: 'not known: no answer' };
  const frontends = seen.frontends.map(row => memberState(row, seen));
  if (!seen.has_leader && frontends.includes('full'))
    return { severity: 'unknown', why: 'not known: no login at an FE' };
  if (isLeaderUnknown(frontends)) return { severity: 'unknown', why: 'not known: no FE answers' };
  if (!seen.has_leader) return { severity: 'outage', why: 'no FE leads even now' };
  const all = [...effectOnFrontends(machine, seen), ...effectOnBackends(machine, seen)];
  const [worst] = all.sort((a, b) => WORST_FIRST.indexOf(a.severity) - WORST_FIRST.indexOf(b.severity));
  return worst ?? { severity: 'none', why: 'nothing stops' };
}

function effectOnFrontends({ frontend }: MachineMembers, { frontends }: ClusterMembers): MachineFailureImpact[] {
  if (frontend === null || !isVoter(frontend) || !frontend.alive) return [];
  const rest = quorumOfRows(frontends, row => row.alive && row !== frontend);
  const [left, all] = [rest.votersWith('possible').length, rest.voters.length];
  if (all === 1) return [{ severity: 'outage', why: 'outage: no other FE can lead' }];
  if (!rest.holdsWith('possible')) return [{ severity: 'outage', why: `outage: ${left} of ${all} voting FEs left` }];
  // A machine that fails closes no connection, so the followers first wait for `bdbje_heartbeat_timeout_second`.
  return frontend.role === 'LEADER' ? [{ severity: 'pause', why: 'about 60 s without a leader' }] : [];
}

function effectOnBackends(machine: MachineMembers, seen: ClusterMembers): MachineFailureImpact[] {
  const { backends, compute_nodes } = seen;
  const here = [...machine.backends, ...machine.compute_nodes].filter(({ alive }) => alive);
  if (here.length === 0) return [];
  // A compute node cannot stand in for a BE, which holds the data.
  const [name, alike] = machine.backends.length > 0 ? ['BEs', backends] : ['CNs', [...backends, ...compute_nodes]];
  const others = alike.filter(({ host, alive }) => alive && host !== machine.address);
  if (others.length === 0) return [{ severity: 'outage', why: `outage: no other ${name} run` }];
  return machine.backends.some(({ tablet_num }) => tablet_num > 0)
    ? [...effectOnLowReplicaTables(seen), ...effectOnUnhealthyTablets(machine, seen)]
    : [];
}

/** Any BE may hold the only replica of a tablet, because StarRocks moves replicas for balance at any time. */
function effectOnLowReplicaTables({ table_replication }: ClusterMembers): MachineFailureImpact[] {
  if (!table_replication.known) return [{ severity: 'unknown', why: 'not known: tables not seen' }];
  const [single, double] = [1, 2].map(count =>
    abbreviateList(tablesWithAtMostReplicas(table_replication.value, count), 1),
  );
  if (single) return [{ severity: 'outage', why: `outage possible: ${single}` }];
  // A load needs more than half of the replicas (write_quorum MAJORITY).
  return double ? [{ severity: 'loads', why: `loads may fail: ${double}` }] : [];
}

/**
 * Estimates what this machine's failure would cost while some tablets lack a replica. The places of their replicas are
 * not known here, so the estimate counts the other machines with a dead BE. Such a BE counts until it has no tablet
 * left, because StarRocks calls its tablets healthy for 15 minutes.
 */
function effectOnUnhealthyTablets(
  { address }: MachineMembers,
  { tablets, table_replication, backends }: ClusterMembers,
): MachineFailureImpact[] {
  if (!tablets.known) return [{ severity: 'unknown', why: 'not known: replicas not seen' }];
  const unhealthy = tablets.value.unhealthy - (tablets.value.unhealthy_internal ?? 0);
  const dead = backends.filter(({ host, alive, tablet_num }) => !alive && tablet_num > 0 && host !== address);
  if (unhealthy === 0 && dead.length === 0) return [];
  // Count machines and not BEs: a tablet has at most one replica per machine, even on one with several BEs.
  const missing = new Set(dead.map(({ host }) => host)).size;
  const fewest = table_replication.known && tablesWithAtMostReplicas(table_replication.value, 2).length > 0 ? 2 : 3;
  const down = dead.length === 1 ? 'a BE is down' : `${dead.length} BEs are down`;
  if (missing + 1 >= fewest) return [{ severity: 'outage', why: `outage possible: ${down}` }];
  if (missing > 0) return [{ severity: 'loads', why: `loads may fail: ${down}` }];
  if (backends.some(({ system_decommissioned }) => system_decommissioned))
    return [{ severity: 'unknown', why: 'not known while a BE drains' }];
  return [{ severity: 'unknown', why: `not known: ${plural(unhealthy, 'unhealthy tablet')}` }];
}
