import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { clonedMachines, replacesOriginal } from '../world/cloned-machines.ts';
import {
  allFrontends,
  type BeNode,
  buildView,
  type ClusterView,
  type FeNode,
  isFrontend,
  requestIncludesHost,
} from '../world/cluster-view.ts';
import { memoize } from '../world/memoize.ts';
import { movedNodes } from '../world/moved-machines.ts';
import { clusterIdOf, isDownOrDead, isFrontendWithoutMetadata, isRunningOrRestarting } from '../world/node-state.ts';
import { hasNoNodes, nodeServicesOf } from '../world/placement.ts';
import { canElectLeaderWithout } from '../world/quorum.ts';
import type { Refusal } from '../world/refusal.ts';
import { asFailingPostponedChange, type PostponedChange } from '../world/step.ts';
import { nodeKey } from '../world/world.ts';
import { refusalsOfRun } from './refusals.ts';
import { pendingVersionChange } from './release-turns.ts';

/** A run that goes on without the nodes and machines that its guards refuse. */
export interface PartialRun {
  /** The view in which they are not selected. */
  readonly view: ClusterView;
  /** Their refusals; [] if there are none, or if the whole run is refused. */
  readonly skipped: readonly Refusal[];
}

/** An empty node beside a refused one may lack the same disk, and would write its new data below the mount point. */
const holdsBack =
  (node: FeNode | BeNode) =>
  ({ host, service }: Refusal): boolean =>
    host === node.host.address && (service === node.service.name || isEmpty(node));

const isEmpty = (node: FeNode | BeNode): boolean =>
  isFrontend(node) ? isFrontendWithoutMetadata(node) : node.container === null && clusterIdOf(node) === null;

/** Only a deploy and `start` leave nodes out. Another verb does all that a person has asked for, or nothing. */
export const withoutBlockedParts = memoize((v: ClusterView): PartialRun => {
  const mayLeaveOut = v.request.intent === 'converge' || v.request.intent === 'start';
  const refused = mayLeaveOut ? refusalsOfRun(v) : [];
  if (refused.length === 0 || refused.some(({ blocks }) => blocks === 'run')) return { view: v, skipped: [] };
  const { desired, world, request, progress } = v;
  const machines = new Set(refused.flatMap(({ blocks, host }) => (blocks === 'machine' ? host : [])));
  const skippedNodes = [...v.frontends, ...v.backends]
    .filter(node => refused.some(holdsBack(node)))
    .map(({ key }) => key);
  const hasMore = (host: CompiledHost): boolean =>
    hasNoNodes(host) || nodeServicesOf(host).some(({ name }) => !skippedNodes.includes(nodeKey(host.address, name)));
  const isDeclared = (address: string): boolean => desired.hosts.some(host => host.address === address);
  const hosts = [...desired.hosts.filter(hasMore), ...world.leaving_hosts.filter(host => !isDeclared(host.address))]
    .map(({ address }) => address)
    .filter(address => !machines.has(address) && requestIncludesHost(request, address));
  const rest = { ...request, hosts: new Set(hosts), skippedNodes };
  return { view: buildView({ desired, world, progress, request: rest }), skipped: refused };
});

/** A data move that waits for a person's decision is no failure. All else that a run skips is broken. */
export const asSkipped = (refusal: Refusal): PostponedChange =>
  refusal.code === 'E_DATA_MOVED' ? refusal : asFailingPostponedChange(refusal);

/**
 * Whether a deploy that skips some nodes may do more than start the others. That needs all of these:
 * - The cluster has a leader, or is about to elect one.
 * - The release does not change, because a release change must cover all nodes.
 * - No address changes, because all BEs of a machine must change it together.
 * - No living node is to leave, because its replacement may be among the skipped nodes.
 * - No copy replaces its original, because a person may still decide that it takes over that machine's nodes.
 */
export const mayChangeTheRest = (v: ClusterView): boolean =>
  (v.rows !== null || isElecting(v)) &&
  pendingVersionChange(v) === null &&
  movedNodes(v).length === 0 &&
  !clonedMachines(v).some(clone => replacesOriginal(v, clone)) &&
  [...v.leavingFrontends, ...v.leavingBackends].every(node => node.row === null || isDownOrDead(node));

/** Whether the FEs find a leader by themselves, as after a restart of the last one. */
const isElecting = (v: ClusterView): boolean =>
  canElectLeaderWithout(
    v,
    allFrontends(v).filter(node => !isRunningOrRestarting(node)),
  );
