/*
 * Only an election shows whether an FE can lead with its definition, and able-to-lead.ts knows only some of the reasons
 * why it cannot. So each FE's machine keeps the definition that a rollout replaces. If the FEs then exit instead of
 * leading, all of them fall back to it. The old leader alone would not do, because it may lose every election.
 */
import { joinWithAnd } from '#compiler/base/message-text.ts';
import { DEPLOY, way, worded } from '#compiler/base/way-out.ts';
import { openRunsOf } from '../../verify/unfinished-runs.ts';
import { type ClusterView, type FeNode, isSelectedAndReachable } from '../../world/cluster-view.ts';
import { foldersMovedByHand, pendingDataMoves } from '../../world/disks/data-moves.ts';
import { formerAddress } from '../../world/machines/moved-machines.ts';
import { frontendsThatExited } from '../../world/nodes/exited-frontends.ts';
import { isAnswering } from '../../world/nodes/node-state.ts';
import { canElectLeaderWithout, quorumOf } from '../../world/nodes/quorum.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import { LEADER_SETTINGS } from '../../world/settings/leader-settings.ts';
import type { Step } from '../../world/step.ts';
import { provenLeader, runningLeader } from '../restarts/leader-first.ts';
import { nodeStep } from '../step-builders.ts';

/**
 * Returns the digest under which the machine keeps the FE's present definition; null if the FE cannot return to it. An
 * earlier release may be unable to read what a later one has written, and an earlier folder holds outdated metadata.
 */
export function leaderDigestToKeep(view: ClusterView, node: FeNode): string | null {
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

  return provenLeader(view)?.container?.digest ?? null;
}

/**
 * Returns the steps that put the earlier definitions back; [] if they cannot help, or could harm. They stop all
 * followers at once, so the exits must prove that no leader has a quorum, not even one that this run cannot see.
 * @param led the last view in which an FE was the leader
 */
export function fallbackSteps(
  view: ClusterView,
  led: ClusterView,
  lockedHosts: ReadonlySet<string>,
): Step[] {
  const leader_digest = runningLeader(led)?.container?.digest;
  if (leader_digest === undefined || runningLeader(view) !== null) return [];

  // An FE that has exited once and answers again may well vote for a leader.
  const stillOut = frontendsThatExited(view, led).filter(node => !isAnswering(node));
  if (quorumOf(view).source === 'roles' || canElectLeaderWithout(view, stillOut)) return [];

  const isInReach = ({ host, container }: FeNode): boolean =>
    container !== null && lockedHosts.has(host.address);
  const outOfReach = [...view.frontends.filter(node => !isInReach(node)), ...view.leavingFrontends];
  if (!canElectLeaderWithout(view, outOfReach)) return [];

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
