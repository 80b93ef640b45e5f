/*
 * Only an election shows whether an FE can lead with its definition, and able-to-lead.ts knows only some of the reasons
 * why it cannot. So each FE's machine keeps the definition that a rollout replaces. If the FEs then exit instead of
 * leading, all of them fall back to it. The old leader alone would not do, because it may lose every election.
 * The record of the run names the last leader, so that the next deploy can do this for a run that was killed.
 */
import { joinWithAnd } from '#compiler/base/message-text.ts';
import { DEPLOY, way, worded } from '#compiler/base/way-out.ts';
import { openRunsOf } from '../../verify/unfinished-runs.ts';
import { type ClusterView, type FeNode, isSelectedAndReachable } from '../../world/cluster-view.ts';
import { foldersMovedByHand, pendingDataMoves } from '../../world/disks/data-moves.ts';
import { formerAddress } from '../../world/machines/moved-machines.ts';
import { frontendsThatExited, restartCountsOf } from '../../world/nodes/exited-frontends.ts';
import { isAnswering, isServing } from '../../world/nodes/node-state.ts';
import { canElectLeaderWithout, quorumOf } from '../../world/nodes/quorum.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import type { LastLeader } from '../../world/runs/open-runs.ts';
import { LEADER_SETTINGS } from '../../world/settings/leader-settings.ts';
import { confPath } from '../../world/settings/live-changes.ts';
import type { Step } from '../../world/step.ts';
import { provenLeader, runningLeader } from '../restarts/leader-first.ts';
import { nodeStep } from '../step-builders.ts';

/**
 * Returns the last leader of a deploy that has ended halfway; null if there is none, if its FEs have fallen back, or if
 * it changes the release, which has its own way back.
 */
export function lastLeaderOfOpenRuns(view: ClusterView): LastLeader | null {
  const run = openRunsOf(view).find(
    ({ last_leader, digests_unable_to_lead }) => last_leader ?? digests_unable_to_lead,
  );
  if (run?.digests_unable_to_lead !== undefined || run?.goal !== undefined) return null;
  return run?.last_leader ?? null;
}

/** Returns the leader to which the FEs would fall back. While FEs keep exiting, a new leader may be the next to exit. */
export function lastLeaderIn(view: ClusterView, earlier: LastLeader | null): LastLeader | null {
  const leader = provenLeader(view);
  const areAllBack = earlier === null || frontendsThatExited(view, earlier).every(isServing);
  if (leader?.container?.digest == null || !areAllBack) return earlier;

  return {
    node: leader.key,
    digest: leader.container.digest,
    started_at: leader.container.started_at,
    containers: restartCountsOf(view),
    ...(changesConfOfOnlyFollower(view) && { may_exit_after_rollout: true }),
  };
}

function changesConfOfOnlyFollower({ frontends, world }: ClusterView): boolean {
  const [follower, ...others] = frontends.filter(({ service }) => service.role === 'follower');
  if (follower === undefined || others.length > 0) return false;

  const { host, service } = follower;
  return (
    world.change_texts_by_conf?.[`${host.address}/${confPath(host, service.name)}`] !== undefined
  );
}

/** Whether that leader is gone, and only time can tell whether another FE stays the leader. */
export function isSuccessorInDoubt(view: ClusterView, led: LastLeader): boolean {
  const leader = runningLeader(view);
  if (leader?.key === led.node && leader.container?.started_at === led.started_at) return false;
  return led.may_exit_after_rollout === true || frontendsThatExited(view, led).length > 0;
}

/** Whether no FE leads, and the FEs that have exited since that leader leave no quorum for one that the run cannot see. */
function haveExitsLeftNoLeader(view: ClusterView, led: LastLeader): boolean {
  if (runningLeader(view) !== null) return false;

  // An FE that has exited once and answers again may well vote for a leader.
  const stillOut = frontendsThatExited(view, led).filter(node => !isAnswering(node));
  return quorumOf(view).source !== 'roles' && !canElectLeaderWithout(view, stillOut);
}

/** Whether a deploy has replaced the leader's definition and ended halfway, and the FEs have kept exiting since. */
export function hasUnfinishedDeployLeftNoLeader(view: ClusterView): boolean {
  const led = lastLeaderOfOpenRuns(view);
  if (led === null) return false;

  const container = view.frontends.find(({ key }) => key === led.node)?.container;
  return container?.digest !== led.digest && haveExitsLeftNoLeader(view, led);
}

/**
 * Returns the digest under which the machine keeps the FE's present definition; null if the FE cannot return to it. An
 * earlier release may be unable to read what a later one has written, and an earlier folder holds outdated metadata.
 */
export function leaderDigestToKeep(
  view: ClusterView,
  node: FeNode,
  led: LastLeader | null,
): string | null {
  const { container, service, machine } = node;
  if (container === null || container.is_adopted === true || container.image !== service.image)
    return null;

  const isMoving = pendingDataMoves(service, machine).length + foldersMovedByHand(node).length > 0;
  if (isMoving || formerAddress(node) !== null) return null;

  // The metadata keeps a setting that a leader has added, and every later leader needs it.
  const { declared, installed } = view.world.leader_settings_by_fe?.[node.host.address] ?? {};
  if (
    LEADER_SETTINGS.some(
      ({ name, canBeAdded }) => canBeAdded && declared?.[name] && !installed?.[name],
    )
  )
    return null;

  return led?.digest ?? null;
}

/**
 * Returns the steps that put the earlier definitions back; [] if they cannot help, or could harm. They stop all
 * followers at once, so the exits must prove that no leader has a quorum, not even one that this run cannot see.
 */
export function fallbackSteps(
  view: ClusterView,
  led: LastLeader,
  lockedHosts: ReadonlySet<string>,
): Step[] {
  if (!haveExitsLeftNoLeader(view, led)) return [];

  const isInReach = ({ host, container }: FeNode): boolean =>
    container !== null && lockedHosts.has(host.address);
  const outOfReach = [...view.frontends.filter(node => !isInReach(node)), ...view.leavingFrontends];
  if (!canElectLeaderWithout(view, outOfReach)) return [];

  const leader_digest = led.digest;
  return view.frontends
    .filter(node => isInReach(node) && node.service.role === 'follower')
    .map(node =>
      nodeStep(node, 'fallback', 'no FE could lead with the new one', [
        { kind: 'fallBack', host: node.host.address, service: node.service.name, leader_digest },
      ]),
    );
}

export const REVERT_DEFINITION = way`${worded({ edit: 'revert-commit' }, 'Revert that change')}, and ${DEPLOY}.`;

/** Refuses to cause the same outage again, as the next merge or restart window would. */
export function failedDefinitionProblems(view: ClusterView): Refusal[] {
  const failedDigests = openRunsOf(view).flatMap(run => run.digests_unable_to_lead ?? []);
  const nodes = view.frontends.filter(
    node =>
      isSelectedAndReachable(node) &&
      failedDigests.includes(node.service.digest) &&
      node.container?.digest !== node.service.digest,
  );
  if (nodes.length === 0) return [];

  const hosts = joinWithAnd(nodes.map(({ host }) => host.address));
  const message = `An earlier deploy gave the FE on ${hosts} this definition, and took it back because no FE could lead.`;
  return [planProblem('E_CANNOT_LEAD', null, message, REVERT_DEFINITION)];
}
