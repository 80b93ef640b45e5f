import { plural } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  byHand,
  DEPLOY,
  singleWay,
  way,
  yamlLine,
} from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import {
  allFrontends,
  type ClusterNode,
  type ClusterView,
  isComputeNode,
  undeclaredBackendMembers,
} from '../cluster-view.ts';
import type { DeployMarker, ObservedMachine } from '../machines/observed-machine.ts';
import { memoize } from '../memoize.ts';
import { memberEndpoint, nodeKindOfMember } from './member-rows.ts';
import { oldPort } from './old-port.ts';
import { adviceForOtherPort, describeOtherPort } from './other-port.ts';
import { commandToDropRow, membersRegisteredByHostName } from './renamed-members.ts';
import type { BackendRow, FrontendRow } from './status-rows.ts';

/** Returns the machine's deploy marker if another cluster wrote it; null if the machine is free or in this cluster. */
export function deployMarkerOfOtherCluster(
  { last_deploy, neighbour_cluster }: ObservedMachine,
  { cluster }: ClusterJson,
): Pick<DeployMarker, 'cluster' | 'repository'> | null {
  if (neighbour_cluster !== undefined)
    return { cluster: neighbour_cluster, repository: 'in another deploy_dir' };
  return last_deploy === null || last_deploy.cluster === cluster ? null : last_deploy;
}

/**
 * Whether the SHOW results came from a machine with StarRocks that this tool did not start. They may then describe
 * another cluster.
 */
export const didForeignStarRocksAnswer = ({ rows, machines }: ClusterView): boolean =>
  (machines.get(rows?.answering_fe ?? '')?.foreign_starrocks.length ?? 0) > 0;

/**
 * A registered node that neither cluster.yaml nor its history in git names by the address and port of its row. The
 * advice never suggests dropping a live node, which may be somebody else's or have another name.
 */
export interface UndeclaredMember extends Advice {
  readonly code:
    | 'E_RENAMED'
    | 'E_FE_PORT_MOVED'
    | 'E_BE_PORT_MOVED'
    | 'E_COMPUTE_NODES'
    | 'E_UNKNOWN_MEMBER';
  readonly row: FrontendRow | BackendRow;
  /** The declared nodes that the row may belong to; [] if it belongs to none of them. */
  readonly candidateNodes: readonly ClusterNode[];
  readonly message: string;
}

export const undeclaredMembers = memoize((view: ClusterView): readonly UndeclaredMember[] => {
  const { rows } = view;
  if (rows === null) return [];

  const declaredRows = new Set<object | null>(allFrontends(view).map(node => node.row));
  const renamedByRow = new Map(
    membersRegisteredByHostName(view).map(member => [member.row, member]),
  );
  const undeclaredRows = [
    ...rows.frontends.filter(row => !declaredRows.has(row)),
    ...undeclaredBackendMembers(view),
  ];

  return undeclaredRows.map((row): UndeclaredMember => {
    const renamed = renamedByRow.get(row);
    if (renamed !== undefined) return { code: 'E_RENAMED', ...renamed };
    return 'edit_log_port' in row
      ? explainUndeclaredFrontend(view, row)
      : explainUndeclaredBackend(view, row);
  });
});

const describeUnknownMember = (row: FrontendRow | BackendRow): string =>
  `The ${nodeKindOfMember(row)} ${memberEndpoint(row)} is registered${row.alive ? ' and alive' : ''}, but it is neither in cluster.yaml nor in its git history.`;

/** Follows the advice to add a node, for those who have just taken it out of a cluster.yaml that they never committed. */
const TO_REMOVE =
  'To remove it, compile and commit that change first: a deploy removes only nodes that a commit has listed.';

/** Returns the advice for dropping a node; null while it is alive. */
function adviceToDrop(row: FrontendRow | BackendRow): Advice | null {
  if (row.alive) return null;
  if (!('tablet_num' in row) || row.tablet_num === 0 || row.is_compute_node === true)
    return way`If its machine is gone for good, ${commandToDropRow(row)} removes its row.`;

  const drain = byHand('other', `\`ALTER SYSTEM DECOMMISSION BACKEND "${memberEndpoint(row)}"\``);
  return way`If its machine is gone for good, let StarRocks copy its ${plural(row.tablet_num, 'tablet')} from other BEs with ${drain}. Once none is left, ${commandToDropRow(row)} removes its row.`;
}

function explainUndeclaredFrontend(view: ClusterView, row: FrontendRow): UndeclaredMember {
  const node = view.frontends.find(frontend => frontend.host.address === row.host);
  if (node !== undefined) {
    const message = describeOtherPort(view, row);
    return {
      code: 'E_FE_PORT_MOVED',
      row,
      candidateNodes: [node],
      message,
      ...adviceForOtherPort(view),
    };
  }

  return {
    code: 'E_UNKNOWN_MEMBER',
    row,
    candidateNodes: [],
    message: describeUnknownMember(row),
    ...anyOf(
      singleWay({ edit: 'add-host', host: row.host }, 'Add its machine to cluster.yaml.'),
      adviceToDrop(row) ?? TO_REMOVE,
    ),
  };
}

/** Explains a row that matches no declared BE: either a node's port has changed, or nobody declared the node. */
function explainUndeclaredBackend(view: ClusterView, row: BackendRow): UndeclaredMember {
  const { host, heartbeat_port: port } = row;
  const isCompute = row.is_compute_node === true;
  const noun = nodeKindOfMember(row);
  const node = view.backends.find(
    backend =>
      backend.host.address === host && backend.row === null && isComputeNode(backend) === isCompute,
  );

  if (node !== undefined) {
    return {
      code: 'E_BE_PORT_MOVED',
      row,
      candidateNodes: [node],
      message: `The ${noun} of ${host} is registered with heartbeat_service_port ${port}, but cluster.yaml has another port.`,
      ...anyOf(
        way`Its address and heartbeat_service_port are its identity: ${oldPort('heartbeat_service_port', port)},`,
        way`or take the ${noun} out (${yamlLine(isCompute ? 'cn' : 'be', 'none')}), ${DEPLOY} until it is gone, and add it with the new port.`,
      ),
    };
  }

  const adviceToDeclare = isCompute
    ? way`Write ${yamlLine('cn', true)} at its host in cluster.yaml.`
    : singleWay({ edit: 'add-host', host }, 'Add it to cluster.yaml.');
  const code = isCompute ? 'E_COMPUTE_NODES' : 'E_UNKNOWN_MEMBER';
  return {
    code,
    row,
    candidateNodes: [],
    message: describeUnknownMember(row),
    ...anyOf(adviceToDeclare, adviceToDrop(row) ?? TO_REMOVE),
  };
}
