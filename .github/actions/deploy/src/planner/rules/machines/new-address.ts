import { anyOf, byHand, DEPLOY, revertKey, way, yamlLine } from '#compiler/base/way-out.ts';
import { type ClusterView, isFrontend, isSelectedAndReachable } from '../../world/cluster-view.ts';
import {
  backendsStayingAtOldAddress,
  formerAddress,
  movedBackends,
  movedFrom,
  movedNodes,
  mustKeepTabletsOnReaddress,
  possibleOldBackendRows,
} from '../../world/machines/moved-machines.ts';
import { memberEndpoint, renameHostSql } from '../../world/nodes/member-rows.ts';
import { hasRecentHeartbeat } from '../../world/nodes/member-state.ts';
import { quorumOf } from '../../world/nodes/quorum.ts';
import {
  goneVoters,
  machinesToCallLost,
  RECOVERY_COST,
  recoverCommand,
} from '../../world/recovery/lost-majority.ts';
import { placeOfNode, type Refusal } from '../../world/refusal.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { nodeProblem, runStepsDecisionOrNull } from '../rule.ts';
import { nodeStep } from '../step-builders.ts';

/**
 * Tells StarRocks the new address of a BE's machine, so that the BE keeps its id and its tablets. Registered anew, it
 * would get another id, and StarRocks deletes the tablets of a BE that it does not know. FEs have no data of their own:
 * they join anew, and the row with the old address is dropped.
 */
export function updateBackendAddressesRule(view: ClusterView): PlannerDecision | null {
  const moves = movedBackends(view);
  // ALTER SYSTEM MODIFY BACKEND HOST takes no port, so the BEs of one machine get their new address one at a time.
  const firstMoveOfEachMachine = moves.filter(
    ({ node }, index) => moves.findIndex(move => move.node.host === node.host) === index,
  );

  const steps = firstMoveOfEachMachine.map(({ node, oldAddress }) => {
    const newAddress = node.host.address;
    const port = node.service.ports.heartbeat_service_port;
    const reason =
      oldAddress === newAddress ? 'an earlier run was cut off' : `its machine was ${oldAddress}`;
    const statement = {
      kind: 'moveBackend',
      host: oldAddress,
      port,
      new_address: newAddress,
    } as const;
    return nodeStep(
      node,
      'readdress',
      reason,
      [{ kind: 'sql', statement }],
      [{ kind: 'came-here', node: node.key }],
    );
  });
  return runStepsDecisionOrNull('give StarRocks the new addresses of BEs', steps);
}

/** Returns the address changes that a deploy cannot pass on to StarRocks, or whose facts are unclear. */
export const addressChangeProblems = (view: ClusterView): Refusal[] => [
  ...aliveAtOldAddress(view),
  ...movedWithOtherPort(view),
  ...partlyMovedMachines(view),
  ...unknownFormerAddress(view),
  ...movedWithoutLeader(view),
];

/**
 * Reports nodes with a new address that are still alive at the old one. A deploy would stop them as if they were
 * unused.
 */
function aliveAtOldAddress(view: ClusterView): Refusal[] {
  const stillAlive = movedNodes(view).filter(
    ({ node, row }) => node.isSelectedForRun && hasRecentHeartbeat(view.rows, row),
  );

  return stillAlive.map(({ node, row }) => {
    const message = `${node.service.name} on ${node.host.address} is registered as ${row.host}, and alive.`;
    const advice = anyOf(
      'Is it the same machine?',
      way`Write ${yamlLine('address', row.host)} again, and \`ssh: { ssh_host: ${node.host.address} }\` if SSH reaches the machine there. An address changes once the machine no longer has the old one.`,
      way`If it is a clone that is to join this cluster, ${revertKey('hosts', `keep ${row.host} in cluster.yaml too`)}, and ${DEPLOY}.`,
      'If it is a copy for a rehearsal, cut it off from the real cluster, and run `recover`: see "Rehearse on a copy" in the manual’s page "Replace machines and move FEs".',
    );
    return nodeProblem(node, 'E_ADDRESS_ALIVE', message, advice);
  });
}

/** Reports BEs with a new address that match no row at the old address, because their port has changed too. */
function movedWithOtherPort(view: ClusterView): Refusal[] {
  return view.backends.flatMap(node => {
    if (
      node.row !== null ||
      !isSelectedAndReachable(node) ||
      !mustKeepTabletsOnReaddress(view, node)
    )
      return [];

    const oldAddress = movedFrom(view, node);
    if (oldAddress === null) return [];

    const matchesOldRow = movedNodes(view).some(move => move.node === node);
    if (matchesOldRow) return [];

    const oldPorts = backendsStayingAtOldAddress(view, oldAddress).map(row => row.heartbeat_port);
    if (oldPorts.length === 0) return [];

    const message = `${node.service.name} on ${node.host.address} was registered with heartbeat_service_port ${oldPorts.join(' or ')}, but cluster.yaml has another port.`;
    const oldSetting = revertKey(
      'ports.heartbeat_service_port',
      `\`ports: { heartbeat_service_port: ${oldPorts[0]} }\``,
    );
    return nodeProblem(
      node,
      'E_BE_PORT_MOVED',
      message,
      way`Write ${oldSetting} at this host, and ${DEPLOY} again.`,
    );
  });
}

/**
 * Refuses a new address for only some BEs of a machine. The SQL statement that changes an address takes no port, so
 * StarRocks might move the BE that should stay.
 */
function partlyMovedMachines(view: ClusterView): Refusal[] {
  return movedNodes(view).flatMap(({ node, row }) => {
    if (
      isFrontend(node) ||
      !isSelectedAndReachable(node) ||
      !mustKeepTabletsOnReaddress(view, node)
    )
      return [];

    const stayingRows = backendsStayingAtOldAddress(view, row.host);
    if (stayingRows.length === 0) return [];

    const ports = stayingRows.map(({ heartbeat_port }) => heartbeat_port).join(' and ');
    return nodeProblem(
      node,
      'E_ADDRESS_MOVED',
      `${node.service.name} on ${node.host.address} was ${row.host}, and this deploy leaves out another BE of that machine: heartbeat_service_port ${ports}.`,
      way`${revertKey('be', 'keep all BEs of the machine')}, and ${DEPLOY} their new address together. Remove one in a later deploy.`,
    );
  });
}

/** Reports unregistered BEs with tablets that may be a dead member. Registered anew, such a BE would lose its tablets. */
function unknownFormerAddress(view: ClusterView): Refusal[] {
  return view.backends.filter(isSelectedAndReachable).flatMap(node => {
    const [oldRow] = possibleOldBackendRows(view, node);
    if (oldRow === undefined) return [];

    const message = `${node.service.name} on ${node.host.address} has tablets and is not registered. It may be the BE ${memberEndpoint(oldRow)}, which is dead.`;
    const renameHost = byHand('other', `\`${renameHostSql('BACKEND', oldRow.host, 'NAME')}\``);
    const advice = anyOf(
      way`If it is, run ${renameHost}, with a host name that all machines know for ${node.host.address}, and ${DEPLOY} again: it keeps its tablets.`,
      way`If not, ${byHand('move-data-aside', 'move its data folder to a safe place', placeOfNode(node))}.`,
    );
    return nodeProblem(node, 'E_ADDRESS_MOVED', message, advice);
  });
}

/**
 * Refuses new addresses for followers if there is no leader and the other followers cannot elect one. An FE starts only
 * at the address in its metadata.
 */
function movedWithoutLeader(view: ClusterView): Refusal[] {
  if (view.rows !== null) return [];

  // If the return of an unseen machine would do, the refusal for the lost majority has the better advice.
  const quorum = quorumOf(view);
  const unseenVoters = quorum.voters.filter(
    ({ node, vote }) => vote === 'none' && node?.state.data === 'unknown',
  );
  if (quorum.votersWith('possible').length + unseenVoters.length >= quorum.needed) return [];

  const movedFollowers = view.frontends.filter(
    node => quorum.includes(node) && isSelectedAndReachable(node) && movedFrom(view, node) !== null,
  );
  return movedFollowers.map(node => {
    const oldAddress = formerAddress(node);
    const message = `No leader answers, and the FE on ${node.host.address} can start only as ${oldAddress}.`;
    const advice = anyOf(
      way`${byHand('other', `give the machine its address ${oldAddress} back, also in cluster.yaml`)}, and ${DEPLOY}.`,
      'An address can change while other FEs have a quorum, as two of three are.',
      way`If the old address is gone for good, run ${recoverCommand(machinesToCallLost(view, goneVoters(view)))}. ${RECOVERY_COST}`,
    );
    return nodeProblem(node, 'E_ADDRESS_MOVED', message, advice);
  });
}
