/** Says for the work that waits whether a scheduled run will do it, and when. Every command reads this one answer. */

import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { FREEZE } from '#compiler/contract/restart-window.ts';
import { type Opening, openingForRollout } from '../../base/window-times.ts';
import { type Approval, type ApprovedStep, unapprovedSteps } from '../plan/approval.ts';
import { makePlan } from '../plan/plan.ts';
import type { UnfinishedRun } from '../verify/unfinished-runs.ts';
import { FULL_DEPLOY } from '../world/cluster-view.ts';
import type { World } from '../world/world.ts';
import { runThatHoldsSchedule } from './held-schedule.ts';
import {
  expectedPlanSeconds,
  nodesOfScheduledRun,
  placeKeyOf,
  stepsToApprove,
  type WaitingWork,
} from './waiting-work.ts';

/** The approval that the FE machines keep. */
export interface SavedApproval {
  readonly approval: Approval;
  /** The opening that the approving run has announced. */
  readonly opening: Opening;
  /** A later commit that changes generated/ needs its own approval. */
  readonly isForThisCheckout: boolean;
}

/** Why a scheduled run leaves a node as it is. */
export type Hindrance =
  | { readonly kind: 'freeze' | 'no-approval' | 'other-commit' | 'unread' }
  | { readonly kind: 'held'; readonly run: UnfinishedRun }
  /** The restarts would change the secret in these variables, which the approval does not name. */
  | { readonly kind: 'further-secret'; readonly variables: readonly string[] }
  /** The run would first have to take this step, and would be refused as a whole. */
  | { readonly kind: 'further-step'; readonly step: ApprovedStep };

export interface Due extends WaitingWork {
  /** The places, as `placeKeyOf` names them, whose steps the scheduled run takes. */
  readonly approvedPlaces: ReadonlySet<string>;
  /** Why it does not take the other steps; null if there are no others. */
  readonly hindrance: Hindrance | null;
  /** The next opening in which the work can be done; null during a freeze. */
  readonly opening: Opening | null;
  /** The announced opening, if it has passed without the approved steps. */
  readonly missedOpening: Opening | null;
}

export interface DueFacts {
  readonly desired: ClusterJson;
  /** The cluster as a scheduled run would find it now. */
  readonly world: World;
  /** null if no approval is in force. */
  readonly saved: SavedApproval | null | 'unread';
  /** The variables whose value differs from the secret of a waiting node. */
  readonly changedSecrets: readonly string[];
  readonly nowMs: number;
}

export function whatIsDue(work: WaitingWork, facts: DueFacts): Due {
  const { saved, nowMs } = facts;
  const { approvedPlaces, hindrance } = approvalOfWork(work, facts);

  const announced =
    approvedPlaces.size > 0 && saved !== null && saved !== 'unread' ? saved.opening : null;
  const isMissed = announced !== null && announced.closesAtMs <= nowMs;
  return {
    ...work,
    approvedPlaces,
    hindrance,
    opening: announced === null || isMissed ? openingForWork(work, nowMs) : announced,
    missedOpening: isMissed ? announced : null,
  };
}

/** Returns the first opening from this time on in which the work can begin; null during a freeze. */
export const openingForWork = (
  { window, planForWindow }: WaitingWork,
  fromMs: number,
): Opening | null => openingForRollout(window, fromMs, expectedPlanSeconds(planForWindow) * 1000);

/** Plans the scheduled run, so that "approved" is a prediction of what that run does. */
function approvalOfWork(
  { window, nodes, planForWindow }: WaitingWork,
  { desired, world, saved, changedSecrets }: DueFacts,
): Pick<Due, 'approvedPlaces' | 'hindrance'> {
  const hinderedBy = (hindrance: Hindrance) => ({ approvedPlaces: new Set<string>(), hindrance });
  if (window === FREEZE) return hinderedBy({ kind: 'freeze' });

  const run = runThatHoldsSchedule(desired, world);
  if (run !== undefined) return hinderedBy({ kind: 'held', run });
  if (saved === 'unread') return hinderedBy({ kind: 'unread' });
  if (saved === null) return hinderedBy({ kind: 'no-approval' });
  if (!saved.isForThisCheckout) return hinderedBy({ kind: 'other-commit' });

  const variables = changedSecrets.filter(
    variable => saved.approval.secrets?.includes(variable) !== true,
  );
  if (variables.length > 0) return hinderedBy({ kind: 'further-secret', variables });

  const scheduled = makePlan(desired, world, {
    ...FULL_DEPLOY,
    ...nodesOfScheduledRun(desired, world, saved.approval),
  });
  const [step] = unapprovedSteps(
    saved.approval,
    desired,
    scheduled.waves.flatMap(wave => wave.steps),
  );
  if (step !== undefined) return hinderedBy({ kind: 'further-step', step });

  // A node without a step waits for an obstacle to go, and stays approved. A release changes on all nodes or on none.
  const placesWithSteps = new Set(stepsToApprove(planForWindow).map(placeKeyOf));
  const scheduledPlaces = new Set(stepsToApprove(scheduled).map(placeKeyOf));
  const savedPlaces = new Set(saved.approval.steps.map(placeKeyOf));
  const places = [...new Set([...nodes.map(placeKeyOf), ...placesWithSteps])];
  const approved = places.filter(place =>
    (placesWithSteps.has(place) ? scheduledPlaces : savedPlaces).has(place),
  );

  return {
    approvedPlaces: new Set(approved),
    hindrance: approved.length < places.length ? { kind: 'no-approval' } : null,
  };
}
