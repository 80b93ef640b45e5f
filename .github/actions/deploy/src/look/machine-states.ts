import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { MachineState, NodeCount } from '../report/machine-table.ts';
import type { LowReplicaTables } from '../starrocks/cluster-seen.ts';
import { tabletHealthOf } from '../starrocks/tablet-health.ts';
import { newBackendRow, newFrontendRow } from '../world/fresh-world.ts';
import { type ClusterNode, isComputeNode, neverRan, readOnlyView } from '../world/situation.ts';
import { isTimedOutAnswer } from '../world/slow-answer.ts';
import { type BackendRow, type FrontendRow, type Known, unknown, type World } from '../world/world.ts';
import { hostsByRelease } from './findings.ts';
import { failureEffect } from './loss.ts';
import { type ClusterMembers, type MemberRow, memberState, membersByMachine } from './machine.ts';

export const machineStates = (seen: ClusterMembers): MachineState[] =>
  membersByMachine(seen).map(machine => {
    const { address, frontend, backends, compute_nodes } = machine;
    // The row of a dead BE keeps its last numbers, even if its disk has filled up since.
    const used = backends
      .filter(({ alive }) => alive)
      .map(({ raw }) => Number.parseFloat(raw['MaxDiskUsedPct'] ?? ''))
      .filter(Number.isFinite);
    const [bes, cns] = [countNodes('BE', backends, seen), countNodes('CN', compute_nodes, seen)];
    return {
      address,
      fe: frontend === null ? null : frontendState(frontend, seen),
      nodes: bes ?? cns,
      ...(bes !== null && cns !== null && { compute_nodes: cns }),
      releases: [...hostsByRelease({ frontends: frontend === null ? [] : [frontend], backends, compute_nodes }).keys()],
      disk_percent: used.length === 0 ? null : Math.max(...used),
      if_it_fails: failureEffect(machine, seen),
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

/** `alive` is also false for an FE that did not confirm the leader in time. `raw` has the leader's own value. */
const isAliveForLeader = (row: MemberRow | null): boolean => row !== null && (row.alive || row.raw['Alive'] === 'true');

/** Whether the node has been deployed, and its row or its own answer shows if it runs. */
const hasKnownState = (node: ClusterNode): boolean => !neverRan(node) && (node.row !== null || node.answers !== null);

/** Returns the machines of a declared cluster, also while it has no leader. Leaves out nodes that never ran. */
export function declaredMachineStates(
  desired: ClusterJson,
  world: World,
  thin_tables: Known<LowReplicaTables> = unknown('not asked'),
): MachineState[] {
  const v = readOnlyView(desired, world);
  // Machines that left while they were down may run again: the cluster does not know their nodes.
  const isMember = (node: ClusterNode): boolean => v.rows === null || node.row !== null;
  const isLate = (node: ClusterNode): boolean => isTimedOutAnswer(world.answers[node.key]);
  const silent = new Set<MemberRow>();
  const asItAnswers = <R extends MemberRow>(node: ClusterNode, row: R): R => {
    const shown = { ...row, alive: node.answers ?? isAliveForLeader(node.row) };
    if (node.row === null ? node.answers === null : shown.alive && isLate(node)) silent.add(shown);
    return shown;
  };
  // Without a leader there are no rows. Unreached machines are still shown if other nodes prove that a cluster exists.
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
  return machineStates({
    led: v.rows?.leader != null,
    frontends,
    thin_tables,
    silent,
    backends: nodes.filter(({ node }) => !isComputeNode(node)).map(({ row }) => row),
    compute_nodes: nodes.filter(({ node }) => isComputeNode(node)).map(({ row }) => row),
    tablets: v.rows === null ? unknown('not asked') : tabletHealthOf(v.rows),
  });
}
