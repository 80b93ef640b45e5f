import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import {
  allFrontends,
  type ClusterNode,
  type ClusterView,
  isComputeNode,
  undeclaredBackendMembers,
} from './cluster-view.ts';
import { membersRegisteredByHostName } from './host-names.ts';
import { memoize } from './memoize.ts';
import { memberEndpoint, nodeKindOfMember } from './rows.ts';
import type { BackendRow, DeployMarker, FrontendRow, ObservedMachine } from './world.ts';

/** Returns the machine's deploy marker if another cluster wrote it; null if the machine is free or in this cluster. */
export const deployMarkerOfOtherCluster = (
  { marker }: ObservedMachine,
  { cluster }: ClusterJson,
): DeployMarker | null => (marker === null || marker.cluster === cluster ? null : marker);

/**
 * Whether the SHOW results came from a machine with StarRocks that this tool did not start. They may then describe
 * another cluster.
 */
export const areRowsFromUnmanagedFe = ({ rows, machines }: ClusterView): boolean =>
  (machines.get(rows?.asked ?? '')?.strangers.length ?? 0) > 0;

/** A registered node that neither cluster.yaml nor its history in git names by the address and port of its row. */
export interface UndeclaredMember {
  readonly code: 'E_RENAMED' | 'E_FE_PORT_MOVED' | 'E_BE_PORT_MOVED' | 'E_COMPUTE_NODES' | 'E_UNKNOWN_MEMBER';
  readonly row: FrontendRow | BackendRow;
  /** The declared nodes that the row may belong to; [] if it belongs to none of them. */
  readonly nodes: readonly ClusterNode[];
  readonly message: string;
  /** Advice for the user. It never suggests dropping a live node, which may be somebody else's or have another name. */
  readonly hint: string;
}

export const undeclaredMembers = memoize((v: ClusterView): readonly UndeclaredMember[] => {
  const { rows } = v;
  if (rows === null) return [];
  const own = new Set<object | null>(allFrontends(v).map(node => node.row));
  const known = new Map(membersRegisteredByHostName(v).map(one => [one.row, one]));
  const all = [...rows.frontends.filter(row => !own.has(row)), ...undeclaredBackendMembers(v)];
  return all.map((row): UndeclaredMember => {
    const found = known.get(row);
    if (found !== undefined) return { code: 'E_RENAMED', ...found };
    return 'edit_log_port' in row ? strangeFrontend(v, row) : strangeBackend(v, row);
  });
});

const inNoFile = (row: FrontendRow | BackendRow): string =>
  `The ${nodeKindOfMember(row)} ${memberEndpoint(row)} is registered${row.alive ? ' and alive' : ''}, but it is neither in cluster.yaml nor in its git history.`;

/** Returns the advice for dropping a node. Use it only for a node that is down, and whose machine is gone for good. */
const dropRow = ({ host }: FrontendRow | BackendRow): string =>
  `\`npm run repair -- drop --hosts ${host} --reason …\` removes its row.`;

function strangeFrontend(v: ClusterView, row: FrontendRow): UndeclaredMember {
  const node = v.frontends.find(one => one.host.address === row.host);
  if (node !== undefined) {
    return {
      code: 'E_FE_PORT_MOVED',
      row,
      nodes: [node],
      message: `The FE of ${row.host} is registered with edit_log_port ${row.edit_log_port}, and cluster.yaml says ${v.desired.fe_ports.edit_log_port}.`,
      hint: "An FE's edit_log_port is part of its identity, and all FEs share it: put the old port back. Another port needs a new cluster: deploy it to other machines (or to another deploy_dir), and move the data with BACKUP and RESTORE.",
    };
  }
  const gone = row.alive ? '' : ` If its machine is gone for good, ${dropRow(row)}`;
  return {
    code: 'E_UNKNOWN_MEMBER',
    row,
    nodes: [],
    message: inNoFile(row),
    hint: `Add its machine to cluster.yaml.${gone}`,
  };
}

/** Explains a row that matches no declared BE: either a node's port has changed, or nobody declared the node. */
function strangeBackend(v: ClusterView, row: BackendRow): UndeclaredMember {
  const { host, heartbeat_port: port } = row;
  const cn = row.computes === true;
  const what = nodeKindOfMember(row);
  const node = v.backends.find(one => one.host.address === host && one.row === null && isComputeNode(one) === cn);
  if (node !== undefined) {
    return {
      code: 'E_BE_PORT_MOVED',
      row,
      nodes: [node],
      message: `The ${what} of ${host} is registered with heartbeat_service_port ${port}, but cluster.yaml has another port.`,
      hint: `Its address and heartbeat_service_port are its identity: put the old port back, or take the ${what} out (\`${cn ? 'cn' : 'be'}: none\`), deploy until it is gone, and add it with the new port.`,
    };
  }
  const unnamed = { row, nodes: [], message: inNoFile(row) };
  const gone = row.alive ? '' : ` If its machine is gone for good, ${cn ? dropRow(row) : dropBackendRow(row)}`;
  return cn
    ? { code: 'E_COMPUTE_NODES', ...unnamed, hint: `Write \`cn: true\` at its host in cluster.yaml.${gone}` }
    : { code: 'E_UNKNOWN_MEMBER', ...unnamed, hint: `Add it to cluster.yaml.${gone}` };
}

const dropBackendRow = (row: BackendRow): string =>
  row.tablet_num === 0
    ? dropRow(row)
    : `let StarRocks copy its ${row.tablet_num} tablets from other BEs with \`ALTER SYSTEM DECOMMISSION BACKEND "${memberEndpoint(row)}"\`. Once none is left, ${dropRow(row)}`;
