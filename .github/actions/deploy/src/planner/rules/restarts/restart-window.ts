import { type Advice, anyOf, command, waiting, way } from '#compiler/health/way-out.ts';
import {
  type BeNode,
  type ClusterView,
  type FeNode,
  frontendRoleDiffers,
  holdsNoTablets,
  isComputeNode,
  isFrontend,
  isSelectedAndReachable,
  needsNewContainerDefinition,
} from '../../world/cluster-view.ts';
import { memoize } from '../../world/memoize.ts';
import { isDownOrDead } from '../../world/nodes/node-state.ts';
import { stopProblem } from '../../world/refusal.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import { newestOpenRuns } from '../../world/runs/succession.ts';
import { postponeChanges, type Rule } from '../rule.ts';

/*
 * While the restart window is closed, a deploy neither restarts nor removes a node that works. The run reads the clock, and
 * tells the planner only whether the window is closed. Without a leader nothing works, so nothing waits.
 */

const isWindowClosed = ({ request, rows }: ClusterView): boolean => request.isWindowClosed === true && rows !== null;

/** A release change has begun when a node has run the other release, and lasts until its last node works. */
const hasReleaseChangeBegun = memoize((view: ClusterView): boolean => {
  const { desired, frontends, backends } = view;

  // A new container has its release at once, although StarRocks shows the old one until the next heartbeat.
  const releases = new Set(
    [...frontends, ...backends].flatMap(node =>
      node.container?.image === node.service.image ? desired.version : (releaseAt(node) ?? []),
    ),
  );
  if (releases.size > 1) return true;

  // The balancing settings are saved before the first node, so they alone prove nothing.
  const areSettingsSaved = frontends.some(({ machine }) => machine?.fe.state.settings_before_upgrade != null);
  return areSettingsSaved && (releases.has(desired.version) || hasLastNodeFailed(view, releases));
});

/** Whether an unfinished run has given all containers their release, and a node does not work with it. */
function hasLastNodeFailed(
  { desired, world, frontends, backends }: ClusterView,
  releases: ReadonlySet<string>,
): boolean {
  const runs = newestOpenRuns(desired.cluster, world.hosts)?.runs ?? [];
  const isGoalReached = runs.some(
    ({ goal }) => goal !== undefined && goal.kind !== 'bootstrap' && releases.has(goal.release),
  );
  return isGoalReached && [...frontends, ...backends].some(isDownOrDead);
}

/** Like `mustReleaseChangeWait`, but also true of a cluster that must first get a leader back. */
export const willReleaseChangeWait = (view: ClusterView): boolean =>
  view.request.isWindowClosed === true && !hasReleaseChangeBegun(view);

/** A release change waits as a whole until its first node has changed. Then it goes on, forward or back. */
export const mustReleaseChangeWait = (view: ClusterView): boolean =>
  isWindowClosed(view) && willReleaseChangeWait(view);

/** Whether a deploy must leave this node running for now. */
export function waitsForWindow(view: ClusterView, node: FeNode | BeNode): boolean {
  if (!isWindowClosed(view) || node.row === null || isDownOrDead(node)) return false;

  // No client reads from a BE that has given up all its tablets.
  const isDrained = !isFrontend(node) && !isComputeNode(node) && holdsNoTablets(node);
  const holdsUpReleaseChange = hasReleaseChangeBegun(view) && releaseAt(node) !== view.desired.version;
  return !isDrained && !holdsUpReleaseChange;
}

export const IGNORE_WINDOW = command('deploy', {}, { 'ignore-window': '', reason: 'urgent' });

export const adviceForClosedWindow = (whenToGoOn: string): Advice =>
  anyOf(way`${waiting(whenToGoOn)}.`, way`If it cannot wait, run ${IGNORE_WINDOW}.`);

/** Lists the nodes that the other rules have left alone. The run adds their steps, and when these are due. */
export const postponeUntilWindowRule: Rule = view => {
  if (!isWindowClosed(view)) return null;

  const changing = [
    ...view.backends.filter(needsNewContainerDefinition),
    ...view.frontends.filter(
      node => needsNewContainerDefinition(node) || (isSelectedAndReachable(node) && frontendRoleDiffers(node)),
    ),
    ...view.leavingFrontends.filter(node => node.isSelectedForRun),
    ...view.leavingBackends.filter(node => node.isSelectedForRun && node.row?.system_decommissioned === false),
  ];

  const problems = changing
    .filter(node => waitsForWindow(view, node))
    .map(node => {
      const message = `The change of ${node.service.name} on ${node.host.address} waits for the restart window.`;
      return stopProblem(node, 'E_WINDOW', message, adviceForClosedWindow('deploy while the window is open'));
    });
  return problems.length === 0 ? null : postponeChanges(problems);
};
