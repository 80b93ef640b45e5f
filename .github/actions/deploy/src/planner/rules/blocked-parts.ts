import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  allFrontends,
  type BeNode,
  buildView,
  type ClusterView,
  type FeNode,
  isFrontend,
  requestIncludesHost,
} from '../world/cluster-view.ts';
import { clonedMachines, replacesOriginal } from '../world/machines/cloned-machines.ts';
import { movedNodes } from '../world/machines/moved-machines.ts';
import { memoize } from '../world/memoize.ts';
import {
  clusterIdOf,
  isDownOrDead,
  isFrontendWithoutMetadata,
  isRunningOrRestarting,
} from '../world/nodes/node-state.ts';
import { hasNoNodes, nodeServicesOf } from '../world/nodes/placement.ts';
import { canElectLeaderWithout } from '../world/nodes/quorum.ts';
import type { Refusal } from '../world/refusal.ts';
import { asFailingPostponedChange, type PostponedChange } from '../world/step.ts';
import { nodeKey } from '../world/world.ts';
import { refusalsOfRun } from './refusals.ts';
import { pendingVersionChange } from './releases/release-turns.ts';

/** A run that goes on without the nodes and machines that its guards refuse. */
export interface PartialRun {
  /** The view in which they are not selected. */
  readonly view: ClusterView;
  /** Their refusals; [] if there are none, or if the whole run is refused. */
  readonly skipped: readonly Refusal[];
}

/** An empty node beside a refused one may lack the same disk, and would write its new data below the mount point. */
function holdsNodeBack(refusal: Refusal, node: FeNode | BeNode): boolean {
  if (refusal.host !== node.host.address) return false;
  return (
    refusal.service === node.service.name ||
    (isEmptyNode(node) && refusal.code !== 'E_FILE_MISSING')
  );
}

function isEmptyNode(node: FeNode | BeNode): boolean {
  if (isFrontend(node)) return isFrontendWithoutMetadata(node);
  return node.container === null && clusterIdOf(node) === null;
}

/** Only a deploy and `start` leave nodes out. Another verb does all that a person has asked for, or nothing. */
export const withoutBlockedParts = memoize((view: ClusterView): PartialRun => {
  const { desired, world, request, progress } = view;

  const mayLeaveOut = request.intent === 'converge' || request.intent === 'start';
  const refusals = mayLeaveOut ? refusalsOfRun(view) : [];
  const isWholeRunRefused = refusals.some(({ blocks }) => blocks === 'run');
  if (refusals.length === 0 || isWholeRunRefused) return { view, skipped: [] };

  const skippedNodes = [...view.frontends, ...view.backends]
    .filter(node => refusals.some(refusal => holdsNodeBack(refusal, node)))
    .map(({ key }) => key)
    .concat(request.skippedNodes ?? []);
  const hosts = remainingAddresses(view, refusals, skippedNodes);

  const narrowedRequest = { ...request, hosts, skippedNodes };
  return {
    view: buildView({ desired, world, progress, request: narrowedRequest }),
    skipped: refusals,
  };
});

/** Returns the chosen machines that are not refused as a whole, and of which not every node is skipped. */
function remainingAddresses(
  { desired, world, request }: ClusterView,
  refusals: readonly Refusal[],
  skippedNodeKeys: readonly string[],
): Set<string> {
  const hasWorkLeft = (host: CompiledHost): boolean =>
    hasNoNodes(host) ||
    nodeServicesOf(host).some(({ name }) => !skippedNodeKeys.includes(nodeKey(host.address, name)));
  const isUndeclared = ({ address }: CompiledHost): boolean =>
    !desired.hosts.some(host => host.address === address);
  const hosts = [...desired.hosts.filter(hasWorkLeft), ...world.leaving_hosts.filter(isUndeclared)];

  const refusedAddresses = new Set(
    refusals.filter(({ blocks }) => blocks === 'machine').map(({ host }) => host),
  );
  const addresses = hosts
    .map(({ address }) => address)
    .filter(address => !refusedAddresses.has(address) && requestIncludesHost(request, address));
  return new Set(addresses);
}

/** A data move or a new machine that waits for a person is no failure. All else that a run skips is broken. */
export const asSkipped = (refusal: Refusal): PostponedChange =>
  ['E_DATA_MOVED', 'E_FIREWALL_WAITS'].includes(refusal.code)
    ? refusal
    : asFailingPostponedChange(refusal);

/**
 * Whether a deploy that skips some nodes may do more than start the others. That needs all of these:
 * - The cluster has a leader, or is about to elect one.
 * - The release does not change, because a release change must cover all nodes.
 * - No address changes, because all BEs of a machine must change it together.
 * - No copy replaces its original, because a person may still decide that it takes over that machine's nodes.
 * - No living node is to leave, because its replacement may be among the skipped nodes.
 */
export const mayChangeTheRest = (view: ClusterView): boolean =>
  (view.rows !== null || isElecting(view)) &&
  pendingVersionChange(view) === null &&
  movedNodes(view).length === 0 &&
  !clonedMachines(view).some(clone => replacesOriginal(view, clone)) &&
  [...view.leavingFrontends, ...view.leavingBackends].every(
    node => node.row === null || isDownOrDead(node),
  );

/** Whether the FEs find a leader by themselves, as after a restart of the last one. */
function isElecting(view: ClusterView): boolean {
  const stoppedFrontends = allFrontends(view).filter(node => !isRunningOrRestarting(node));
  return canElectLeaderWithout(view, stoppedFrontends);
}
