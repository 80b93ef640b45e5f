import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { MachineState, NodeCount } from '../report/machine-table.ts';
import type { ThinTables } from '../starrocks/cluster-seen.ts';
import { tabletHealth } from '../starrocks/tablet-health.ts';
import { newBackend, newFrontend } from '../world/fresh-world.ts';
import { computing, lookAt, type Node, neverRan } from '../world/situation.ts';
import { isSlow } from '../world/slow-answer.ts';
import { type BackendRow, type FrontendRow, type Known, unknown, type World } from '../world/world.ts';
import { releasesOf } from './findings.ts';
import { lossOf } from './loss.ts';
import { type Members, machinesOf, type Row, stateOf } from './machine.ts';

export const machineStates = (seen: Members): MachineState[] =>
  machinesOf(seen).map(machine => {
    const { address, frontend, backends, compute_nodes } = machine;
    // The row of a dead BE keeps its last numbers, even if its disk has filled up since.
    const used = backends
      .filter(({ alive }) => alive)
      .map(({ raw }) => Number.parseFloat(raw['MaxDiskUsedPct'] ?? ''))
      .filter(Number.isFinite);
    const [bes, cns] = [counted('BE', backends, seen), counted('CN', compute_nodes, seen)];
    return {
      address,
      fe: frontend === null ? null : frontendState(frontend, seen),
      nodes: bes ?? cns,
      ...(bes !== null && cns !== null && { compute_nodes: cns }),
      releases: [...releasesOf({ frontends: frontend === null ? [] : [frontend], backends, compute_nodes }).keys()],
      disk_percent: used.length === 0 ? null : Math.max(...used),
      if_it_fails: lossOf(machine, seen),
    };
  });

const ROLE = { LEADER: 'leader', FOLLOWER: 'follower', OBSERVER: 'observer' } as const;

function frontendState(row: FrontendRow, seen: Members): MachineState['fe'] {
  const state = stateOf(row, seen);
  return state === 'up' ? ROLE[row.role] : state;
}

function counted(kind: NodeCount['kind'], rows: readonly BackendRow[], seen: Members): NodeCount | null {
  if (rows.length === 0) return null;
  const silent = rows.map(row => stateOf(row, seen)).find(state => state === 'slow' || state === 'unknown');
  return { kind, count: rows.length, alive: rows.filter(({ alive }) => alive).length, ...(silent && { silent }) };
}

/** `alive` is also false for an FE that did not confirm the leader in time. `raw` has the leader's own value. */
const isHeard = (row: Row | null): boolean => row !== null && (row.alive || row.raw['Alive'] === 'true');

/** Whether the node has been deployed, and its row or its own answer shows if it runs. */
const isKnown = (node: Node): boolean => !neverRan(node) && (node.row !== null || node.answers !== null);

/** Returns the machines of a declared cluster, also while it has no leader. Leaves out nodes that never ran. */
export function declaredMachines(
  desired: ClusterJson,
  world: World,
  thin_tables: Known<ThinTables> = unknown('not asked'),
): MachineState[] {
  const v = lookAt(desired, world);
  // Machines that left while they were down may run again: the cluster does not know their nodes.
  const isMember = (node: Node): boolean => v.rows === null || node.row !== null;
  const isLate = (node: Node): boolean => isSlow(world.answers[node.key]);
  const silent = new Set<Row>();
  const asItAnswers = <R extends Row>(node: Node, row: R): R => {
    const shown = { ...row, alive: node.answers ?? isHeard(node.row) };
    if (node.row === null ? node.answers === null : shown.alive && isLate(node)) silent.add(shown);
    return shown;
  };
  // Without a leader there are no rows. Unreached machines are still shown if other nodes prove that a cluster exists.
  const isLeaderless = v.rows === null && [...v.frontends, ...v.backends].some(node => isKnown(node) || isLate(node));
  const isShown = (node: Node): boolean => isKnown(node) || isLate(node) || (isLeaderless && node.machine === null);
  const frontends = [...v.frontends, ...v.leavingFrontends.filter(isMember)].filter(isShown).map(node => {
    const { host, service, row } = node;
    const role = service.role === 'observer' ? 'OBSERVER' : 'FOLLOWER';
    const known = row ?? newFrontend(host.address, service.ports.edit_log_port, role, '');
    return asItAnswers(node, known);
  });
  const nodes = [...v.backends, ...v.leavingBackends.filter(isMember)].filter(isShown).map(node => {
    const known = node.row ?? newBackend(node.host.address, node.service.ports.heartbeat_service_port);
    return { node, row: asItAnswers(node, known) };
  });
  return machineStates({
    ...{ led: v.rows?.leader != null, frontends, thin_tables, silent },
    backends: nodes.filter(({ node }) => !computing(node)).map(({ row }) => row),
    compute_nodes: nodes.filter(({ node }) => computing(node)).map(({ row }) => row),
    tablets: v.rows === null ? unknown('not asked') : tabletHealth(v.rows),
  });
}
