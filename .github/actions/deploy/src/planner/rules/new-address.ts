import { anyOf, byHand, DEPLOY, revertKey, way, yamlLine } from '#compiler/health/way-out.ts';
import { type ClusterView, isFrontend, isSelectedAndReachable } from '../world/cluster-view.ts';
import { goneVoters, machinesToCallLost, recoverCommand } from '../world/lost-majority.ts';
import { memberEndpoint, renameHostSql } from '../world/member-rows.ts';
import { hasRecentHeartbeat } from '../world/member-state.ts';
import {
  backendsStayingAtOldAddress,
  formerAddress,
  movedBackends,
  movedFrom,
  movedNodes,
  mustKeepTabletsOnReaddress,
  possibleOldBackendRows,
} from '../world/moved-machines.ts';
import { quorumOf } from '../world/quorum.ts';
import { placeOfNode, type Refusal } from '../world/refusal.ts';
import type { PlannerDecision } from '../world/step.ts';
import { nodeProblem, runStepsDecisionOrNull } from './rule.ts';
import { nodeStep } from './step-builders.ts';

/**
 * Tells StarRocks the new address of a BE's machine, so that the BE keeps its id and its tablets. Registered anew, it
 * would get another id, and StarRocks deletes the tablets of a BE that it does not know. FEs have no data of their own:
 * they join anew, and the row with the old address is dropped.
 */
export function updateBackendAddressesRule(v: ClusterView): PlannerDecision | null {
  const moved = movedBackends(v);
  // ALTER SYSTEM MODIFY BACKEND HOST takes no port, so the BEs of one machine get their new address one at a time.
  const first = moved.filter(({ node }, at) => moved.findIndex(one => one.node.host === node.host) === at);
  return runStepsDecisionOrNull(
    'give StarRocks the new addresses of BEs',
    first.map(({ node, oldAddress }) => {
      const { address: to } = node.host;
      const port = node.service.ports.heartbeat_service_port;
      const reason = oldAddress === to ? 'an earlier run was cut off' : `its machine was ${oldAddress}`;
      const statement = { kind: 'moveBackend', host: oldAddress, port, new_address: to } as const;
      return nodeStep(node, 'readdress', reason, [{ kind: 'sql', statement }], [{ kind: 'came-here', node: node.key }]);
    }),
  );
}

/** Returns the address changes that a deploy cannot pass on to StarRocks, or whose facts are unclear. */
export const addressChangeProblems = (v: ClusterView): Refusal[] => [
  ...aliveAtOldAddress(v),
  ...withOtherPorts(v),
  ...partlyMovedMachines(v),
  ...unknownFormerAddress(v),
  ...withoutLeader(v),
];

/**
 * Reports nodes with a new address that are still alive at the old one. A deploy would stop them as if they were
 * unused.
 */
const aliveAtOldAddress = (v: ClusterView): Refusal[] =>
  movedNodes(v)
    .filter(({ node, row }) => node.isSelectedForRun && hasRecentHeartbeat(v.rows, row))
    .map(({ node, row }) =>
      nodeProblem(
        node,
        'E_ADDRESS_ALIVE',
        `${node.service.name} on ${node.host.address} is registered as ${row.host}, and alive.`,
        anyOf(
          'Is it the same machine?',
          way`Write ${yamlLine('address', row.host)} again, and \`ssh: { ssh_host: ${node.host.address} }\` if SSH reaches the machine there. An address changes once the machine no longer has the old one.`,
          way`If it is a clone that is to join this cluster, ${revertKey('hosts', `keep ${row.host} in cluster.yaml too`)}, and ${DEPLOY}.`,
          'If it is a copy for a rehearsal, cut it off from the real cluster, and run `recover`: see "Rehearse on a copy" in the manual’s page "Recover a cluster at new addresses".',
        ),
      ),
    );

const withOtherPorts = (v: ClusterView): Refusal[] =>
  v.backends.flatMap(node => {
    const from =
      node.row === null && isSelectedAndReachable(node) && mustKeepTabletsOnReaddress(v, node)
        ? movedFrom(v, node)
        : null;
    const isKnown = movedNodes(v).some(one => one.node === node);
    const ports = from === null || isKnown ? [] : backendsStayingAtOldAddress(v, from).map(row => row.heartbeat_port);
    if (ports.length === 0) return [];
    return nodeProblem(
      node,
      'E_BE_PORT_MOVED',
      `${node.service.name} on ${node.host.address} was registered with heartbeat_service_port ${ports.join(' or ')}, but cluster.yaml has another port.`,
      way`Write ${revertKey('ports.heartbeat_service_port', `\`ports: { heartbeat_service_port: ${ports[0]} }\``)} at this host, and ${DEPLOY} again.`,
    );
  });

/**
 * Refuses a new address for only some BEs of a machine. The SQL statement that changes an address takes no port, so
 * StarRocks might move the BE that should stay.
 */
const partlyMovedMachines = (v: ClusterView): Refusal[] =>
  movedNodes(v).flatMap(({ node, row }) => {
    const others =
      !isFrontend(node) && isSelectedAndReachable(node) && mustKeepTabletsOnReaddress(v, node)
        ? backendsStayingAtOldAddress(v, row.host)
        : [];
    if (others.length === 0) return [];
    const ports = others.map(one => one.heartbeat_port).join(' and ');
    return nodeProblem(
      node,
      'E_ADDRESS_MOVED',
      `${node.service.name} on ${node.host.address} was ${row.host}, and this deploy leaves out another BE of that machine: heartbeat_service_port ${ports}.`,
      way`${revertKey('be', 'keep all BEs of the machine')}, and ${DEPLOY} their new address together. Remove one in a later deploy.`,
    );
  });

const unknownFormerAddress = (v: ClusterView): Refusal[] =>
  v.backends.filter(isSelectedAndReachable).flatMap(node => {
    const [row] = possibleOldBackendRows(v, node);
    if (row === undefined) return [];
    return nodeProblem(
      node,
      'E_ADDRESS_MOVED',
      `${node.service.name} on ${node.host.address} has tablets and is not registered. It may be the BE ${memberEndpoint(row)}, which is dead.`,
      anyOf(
        way`If it is, run ${byHand('other', `\`${renameHostSql('BACKEND', row.host, 'NAME')}\``)}, with a host name that all machines know for ${node.host.address}, and ${DEPLOY} again: it keeps its tablets.`,
        way`If not, ${byHand('move-data-aside', 'move its data folder to a safe place', placeOfNode(node))}.`,
      ),
    );
  });

/**
 * Refuses new addresses for followers if there is no leader and the other followers cannot elect one. An FE starts only
 * at the address in its metadata.
 */
function withoutLeader(v: ClusterView): Refusal[] {
  if (v.rows !== null) return [];
  const quorum = quorumOf(v);
  // If the return of an unseen machine would do, the refusal for the lost majority has the better advice.
  const unseen = quorum.voters.filter(({ node, vote }) => vote === 'none' && node?.state.data === 'unknown');
  if (quorum.votersWith('possible').length + unseen.length >= quorum.needed) return [];
  const moved = v.frontends.filter(
    node => quorum.includes(node) && isSelectedAndReachable(node) && movedFrom(v, node) !== null,
  );
  return moved.map(node =>
    nodeProblem(
      node,
      'E_ADDRESS_MOVED',
      `No leader answers, and the FE on ${node.host.address} can start only as ${formerAddress(node)}.`,
      anyOf(
        way`${byHand('other', `give the machine its address ${formerAddress(node)} back, also in cluster.yaml`)}, and ${DEPLOY}.`,
        'An address can change while other FEs have a quorum, as two of three are.',
        way`If the old address is gone for good, run ${recoverCommand(machinesToCallLost(v, goneVoters(v)))}.`,
      ),
    ),
  );
}
