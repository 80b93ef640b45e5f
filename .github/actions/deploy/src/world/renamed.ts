import { isName } from '#compiler/contract/address.ts';
import { memoize } from './memoize.ts';
import { numberOf } from './registered.ts';
import { kindOf, placeOf, renameText } from './row.ts';
import {
  type BeNode,
  computing,
  type FeNode,
  fitsCluster,
  members,
  type Node,
  strangeBackends,
  type View,
} from './situation.ts';
import type { BackendRow, FrontendRow } from './world.ts';

/**
 * A row with a host name where cluster.yaml has an address. StarRocks' documentation of host names lets people rename
 * the nodes of a running cluster.
 */
export interface Renamed {
  readonly row: FrontendRow | BackendRow;
  /** The declared nodes that the row may belong to: just one if its name resolves, or if only one node lacks a row. */
  readonly nodes: readonly Node[];
  /** Whether the row cannot be renamed, so that it must be dropped before the node can register by its address. */
  readonly isReplaced: boolean;
  readonly message: string;
  readonly hint: string;
}

/** Returns the rows of declared nodes that are registered under a host name. */
export const renamed = memoize((v: View): readonly Renamed[] => {
  const { rows } = v;
  if (rows === null) return [];
  const own = new Set<object | null>(members(v).map(node => node.row));
  const frontends = rows.frontends
    .filter(row => isNamedOtherwise(v, row) && !own.has(row))
    .map(row => ({
      row,
      nodes: v.frontends.filter(node => node.service.ports.edit_log_port === row.edit_log_port && mayBe(v, node, row)),
    }));
  const backends = strangeBackends(v)
    .filter(row => isNamedOtherwise(v, row))
    .map(row => ({
      row,
      nodes: v.backends.filter(
        node =>
          node.service.ports.heartbeat_service_port === row.heartbeat_port &&
          computing(node) === (row.computes === true) &&
          mayBe(v, node, row),
      ),
    }));
  const all: readonly Claim[] = [...frontends, ...backends].filter(({ nodes }) => nodes.length > 0);
  return all.map(claim => {
    const isCertain =
      claim.nodes.length === 1 && all.filter(one => one.nodes.some(node => claim.nodes.includes(node))).length === 1;
    return { ...claim, isReplaced: !lives(claim) && !canRename(v, claim.row), ...textOf(v, claim, isCertain) };
  });
});

/** Two different addresses can mean the same machine only where host names are in use. */
const isNamedOtherwise = ({ desired }: View, { host }: FrontendRow | BackendRow): boolean =>
  isName(host) || isName(desired.master_host);

type Claim = Pick<Renamed, 'row' | 'nodes'>;

/** Returns the address of the row's machine: the one in cluster.yaml if exactly one node fits, else the row's own. */
export const machineOf = ({ row, nodes: [first, ...more] }: Claim): string =>
  first === undefined || more.length > 0 ? row.host : first.host.address;

/** The leader may not reach a node by its name, though it runs. */
const lives = ({ row, nodes }: Claim): boolean => row.alive || nodes.some(node => node.answers === true);

/**
 * Compares the IPs where the name resolves, as it does on the leader's machine. Otherwise judges by the node's machine.
 */
function mayBe(v: View, node: FeNode | BeNode, row: FrontendRow | BackendRow): boolean {
  if (node.row !== null) return false;
  const address = numberOf(v.rows ?? {}, row.host);
  if (address !== undefined) return address === numberOf(v.rows ?? {}, node.host.address);
  const { machine, service } = node;
  if (machine === null) return true;
  const isThere = node.container !== null || machine.by_hand.some(one => one.service === service.name);
  return isThere && fitsCluster(v, node) && !(row.alive && node.answers === false);
}

const formOf = ({ host }: FrontendRow | BackendRow): string => (isName(host) ? 'a name' : 'an address');

/** StarRocks renames neither compute nodes, observers nor BEs of a cluster on object storage: these hold no data of their own. */
const canRename = ({ desired }: View, row: FrontendRow | BackendRow): boolean =>
  'edit_log_port' in row ? row.role !== 'OBSERVER' : row.computes !== true && desired.shared_data === undefined;

function textOf(v: View, claim: Claim, isCertain: boolean): Pick<Renamed, 'message' | 'hint'> {
  const { row, nodes } = claim;
  const hosts = nodes.map(node => node.host.address).join(' or ');
  if (isCertain) {
    const message = `The ${kindOf(row)} of ${hosts} is registered by ${formOf(row)}, ${placeOf(row)}.`;
    return { message, hint: wayBack(v, claim, hosts) };
  }
  return {
    message: `A ${kindOf(row)} is registered by ${formOf(row)}, ${placeOf(row)}. It may be that of ${hosts}.`,
    hint: `Find out whose name ${row.host} is. ${wayBack(v, claim, 'ADDRESS')}`,
  };
}

/** Says how to give the node its address back. A BE can be renamed while it runs, an FE only while it is stopped. */
function wayBack(v: View, claim: Claim, address: string): string {
  const { row, nodes } = claim;
  const isFrontend = 'edit_log_port' in row;
  const rename = renameText(isFrontend ? 'FRONTEND' : 'BACKEND', row.host, address);
  if (canRename(v, row) && !isFrontend)
    return `Give it back the address that cluster.yaml has: \`${rename}\`. It keeps its data and does not restart.`;
  if (lives(claim)) {
    const [node] = nodes.filter(one => one.container !== null);
    const how =
      node === undefined
        ? ''
        : ` with \`npm run repair -- stop --hosts ${address} --service ${node.service.name} --reason …\``;
    const then = canRename(v, row) ? `run \`${rename}\` on another FE, and deploy` : 'run this again for the next step';
    return `It can get back the address that cluster.yaml has only while it is stopped. Stop it${how}, then ${then}.`;
  }
  return canRename(v, row)
    ? `Give it back the address that cluster.yaml has, \`${rename}\`, and deploy.`
    : `It holds no data of its own. Remove this row with \`npm run repair -- drop --hosts ${row.host} --reason …\`, and deploy: that registers it by its address.`;
}
