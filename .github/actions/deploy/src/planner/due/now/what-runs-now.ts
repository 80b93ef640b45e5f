/*
 * cluster.yaml may be ahead of the machines for weeks. This file says what each node shall run meanwhile. The run reads the
 * clock, and tells the planner only whether the restart window is closed.
 */

import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { FREEZE } from '#compiler/contract/restart-window.ts';
import { type Deviation, type DeviationKind, isAboutHostOf } from '../../verify/deviation.ts';
import {
  declaredReleaseOf,
  isCanaryRelease,
  isNeededForReleaseChange,
  nodesOfCanaryOnlyChange,
  releaseOfContainer,
  runsAsCanary,
} from '../../world/canary/canary.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  holdsNoTablets,
  isComputeNode,
  isContainerUpToDate,
  isFrontend,
  observedReleases,
  staleFiles,
} from '../../world/cluster-view.ts';
import { memoize } from '../../world/memoize.ts';
import { isAnswering, isCrashLooping, isDown, isDownOrDead } from '../../world/nodes/node-state.ts';
import { canElectLeaderWithout } from '../../world/nodes/quorum.ts';
import { votesByMetadata } from '../../world/recovery/surviving-metadata.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import { confPath } from '../../world/settings/live-changes.ts';

/**
 * A release change has begun once the nodes have two releases, and lasts until its last node works with the new one. The
 * release of a canary does not count.
 */
export const hasReleaseChangeBegun = memoize((view: ClusterView): boolean => {
  const releasesOf = (node: ClusterNode): (string | null)[] =>
    [
      releaseOfContainer(view, node),
      isAnswering(node) ? null : observedReleases(node).reported,
    ].filter(release => release !== null && !isCanaryRelease(view, node, release));
  return new Set([...view.frontends, ...view.backends].flatMap(releasesOf)).size > 1;
});

/** Whether a release change would wait at some hours. A deploy for some nodes then repairs them with the release that they have. */
export const mayReleaseChangeWait = (view: ClusterView): boolean =>
  view.desired.restart_window !== undefined && !hasReleaseChangeBegun(view);

/** Whether no FE leads, because too many followers crash. Another release may be the cure, and no client is left to spare. */
function areFollowersCrashing(view: ClusterView): boolean {
  const crashing = view.frontends.filter(node => votesByMetadata(node) && isCrashLooping(node));
  return view.rows === null && crashing.length > 0 && !canElectLeaderWithout(view, crashing);
}

/** Whether a canary that is down is to leave its release. That stops no node that works, so it needs no window. */
const isCanaryToBeRepaired = (view: ClusterView): boolean =>
  nodesOfCanaryOnlyChange(view).some(node => isDown(node) && runsAsCanary(view, node));

/**
 * Whether all nodes keep their release in this run. A release change begins only in the window, and only in a deploy that
 * has every machine. Then it goes on at any hour, forward or back.
 */
export const releaseChangeWaits = memoize((view: ClusterView): boolean => {
  const { desired, world, request, frontends, backends } = view;
  const isEmergency =
    isCanaryToBeRepaired(view) || (desired.restart_window !== FREEZE && areFollowersCrashing(view));
  if (request.isWindowClosed === true && !isEmergency) return !hasReleaseChangeBegun(view);

  const isNeeded = ({ address }: CompiledHost): boolean => isNeededForReleaseChange(view, address);
  const hasWholeCluster =
    request.hosts === null &&
    request.service === null &&
    [...frontends, ...backends].every(node => node.isSelectedForRun || !isNeeded(node.host)) &&
    desired.hosts.filter(isNeeded).every(({ address }) => world.hosts[address]?.known === true);
  return request.intent === 'converge' && !hasWholeCluster && mayReleaseChangeWait(view);
});

/** Whether a deploy must leave this node running as it is. Without a leader no node works, so none is spared. */
export function waitsForWindow(view: ClusterView, node: FeNode | BeNode): boolean {
  const isWindowClosed = view.request.isWindowClosed === true && view.rows !== null;
  if (!isWindowClosed || node.row === null || isDownOrDead(node)) return false;

  // No client reads from a BE that has given up all its tablets.
  const isDrained = !isFrontend(node) && !isComputeNode(node) && holdsNoTablets(node);
  const holdsUpReleaseChange =
    hasReleaseChangeBegun(view) && releaseAt(node) !== declaredReleaseOf(view, node);
  return !isDrained && !holdsUpReleaseChange;
}

/**
 * Whether the node keeps its secrets for as long as it keeps its container. Any setting, variable or mounted file that it still
 * lacks may belong to a secret, as a key id does. A release or an amount of memory, which are in the env files, does not.
 */
export function keepsItsSecrets(node: ClusterNode): boolean {
  const { host, service, machine } = node;
  if (isContainerUpToDate(node)) return false;
  if (machine === null || confPath(host, service.name) === '') return true;

  const stalePaths = staleFiles(host, machine);
  const mayBelongToSecret = ({ path, service: reader }: CompiledHost['files'][number]): boolean =>
    path === 'docker-compose.yml' || (reader === service.name && path !== `${service.name}.env`);
  return host.files.some(file => stalePaths.includes(file.path) && mayBelongToSecret(file));
}

/** Deviations that only say that a node still awaits its restart or its removal. */
const ENDED_BY_RESTART: ReadonlySet<Deviation['kind']> = new Set<DeviationKind>([
  'stranger',
  'wrong-role',
  'wrong-version',
  'wrong-ports',
]);

/**
 * Leaves out the deviations that the restart window ends. A report lists those changes with their time, and the hint of the
 * deviation, to deploy again, would be wrong.
 * @param view of a deploy while the window is closed
 */
export function withoutDeviationsThatWait(
  view: ClusterView,
  deviations: readonly Deviation[],
): readonly Deviation[] {
  const waiting = [...allFrontends(view), ...allBackends(view)].filter(node =>
    waitsForWindow(view, node),
  );
  const leaving = [...view.leavingFrontends, ...view.leavingBackends].filter(node =>
    waiting.includes(node),
  );

  const waits = (deviation: Deviation): boolean => {
    // A node that leaves has only its address and port as a name.
    if (deviation.kind === 'stranger')
      return leaving.some(({ host }) => isAboutHostOf(deviation)({ host: host.address }));

    const node = [...view.frontends, ...view.backends].find(({ key }) => key === deviation.node);
    if (node === undefined) return false;
    if (deviation.kind === 'wrong-role') return waiting.includes(node);
    return !isContainerUpToDate(node) && (waiting.includes(node) || releaseChangeWaits(view));
  };
  return deviations.filter(deviation => !ENDED_BY_RESTART.has(deviation.kind) || !waits(deviation));
}

/** A repair gives no node a new definition. So a deviation that only a deploy can end is a warning, and no failure of it. */
export function withUndeployedChangesAsWarnings(
  { frontends, backends }: ClusterView,
  deviations: readonly Deviation[],
): readonly Deviation[] {
  const outdated = [...frontends, ...backends].filter(
    node => node.container !== null && !isContainerUpToDate(node),
  );
  const isUndeployed = ({ kind, node }: Deviation): boolean =>
    ENDED_BY_RESTART.has(kind) && outdated.some(({ key }) => key === node);
  return deviations.map(deviation =>
    isUndeployed(deviation) ? { ...deviation, severity: 'warning' } : deviation,
  );
}
