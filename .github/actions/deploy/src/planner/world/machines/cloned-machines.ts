import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isFrontend,
  type ReachedMachine,
} from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { hasEmptyFolders, hasMembershipRecord } from '../nodes/node-state.ts';
import { isProxyOrMonitoringService } from '../nodes/placement.ts';
import { findOriginal, formerAddress, mustKeepTabletsOnReaddress } from './moved-machines.ts';

/** A declared machine with the data of another member's machine, as a cloned VM has. */
export interface ClonedMachine extends ReachedMachine {
  readonly original: CompiledHost;
  /** The nodes that are members under this machine's own address. They exist if only some folders were copied. */
  readonly ownNodes: readonly ClusterNode[];
}

export const clonedMachines = memoize((view: ClusterView): readonly ClonedMachine[] =>
  view.desired.hosts.flatMap(host => {
    const machine = view.machines.get(host.address);
    if (machine?.differing_file_texts === undefined) return [];

    const nodes = [
      view.frontends,
      view.backends,
      view.leavingFrontends,
      view.leavingBackends,
    ].flatMap((nodesOfKind: readonly (FeNode | BeNode)[]) =>
      nodesOfKind.filter(node => node.machine === machine),
    );
    const ownNodes = nodes.filter(node => isOwnNode(view, node));

    const copiedNodes = nodes.filter(node => hasCopiedData(view, node));
    const [originalOfNodes] = copiedNodes.flatMap(node => findOriginal(view, node)?.host ?? []);
    const original =
      originalOfNodes ??
      (ownNodes.length === 0
        ? originalOfUndeclaredNodes(view, { host, machine }, nodes)
        : undefined);
    return original === undefined ? [] : { host, machine, original, ownNodes };
  }),
);

/** Whether cluster.yaml has the clone in the place of its original. */
export const replacesOriginal = ({ desired }: ClusterView, { original }: ClonedMachine): boolean =>
  desired.hosts.every(({ address }) => address !== original.address);

export const findClone = (
  view: ClusterView,
  { address }: CompiledHost,
): ClonedMachine | undefined => clonedMachines(view).find(({ host }) => host.address === address);

/** A clone may have an FE's metadata although it declares no FE, so no node of the view tells this. */
export const hasAnyFeMetadata = ({ machine }: Pick<ReachedMachine, 'machine'>): boolean =>
  machine.fe.metadata !== 'empty';

const isOwnNode = (view: ClusterView, node: ClusterNode): boolean =>
  (node.container !== null || !hasEmptyFolders(node)) &&
  (formerAddress(node) === null || (node.row !== null && findOriginal(view, node) === null));

/** A clone of the root disk alone has only a BE's records. A copied cache does no harm. */
const hasCopiedData = (view: ClusterView, node: FeNode | BeNode): boolean =>
  isFrontend(node)
    ? !hasEmptyFolders(node)
    : mustKeepTabletsOnReaddress(view, node) &&
      (!hasEmptyFolders(node) || hasMembershipRecord(node));

/** No run reads the env file of an undeclared node. But that file has the address, so its hash tells the original. */
function originalOfUndeclaredNodes(
  view: ClusterView,
  { host, machine }: ReachedMachine,
  declared: readonly ClusterNode[],
): CompiledHost | undefined {
  const serviceNames = machine.containers.map(({ service }) => service);
  if (hasAnyFeMetadata({ machine })) serviceNames.push('starrocks-fe');

  const paths = serviceNames
    .filter(
      name =>
        !isProxyOrMonitoringService(name) && declared.every(({ service }) => service.name !== name),
    )
    .map(name => `${name}.env`)
    .filter(path => path in machine.file_hashes);

  const hasSameFile = (candidate: CompiledHost, path: string): boolean =>
    view.machines.get(candidate.address)?.file_hashes[path] === machine.file_hashes[path] &&
    candidate.files.some(file => file.path === path);
  return view.desired.hosts.find(
    candidate => candidate !== host && paths.some(path => hasSameFile(candidate, path)),
  );
}
