/** Says which steps are approved for the restart window once a run has ended. */

import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { FREEZE } from '#compiler/contract/restart-window.ts';
import { presentOpening } from '../../base/window-times.ts';
import {
  type Approval,
  type ApprovedStep,
  approvalForPlan,
  desiredStateDigest,
  isForDeclaredDefinition,
} from '../plan/approval.ts';
import type { Plan } from '../plan/plan.ts';
import type { Step } from '../world/step.ts';
import type { World } from '../world/world.ts';
import { openingForWork, type SavedApproval } from './due.ts';
import { placeKeyOf, stepsToApprove, type WaitingWork } from './waiting-work.ts';

/** The effect of a run on the approval. */
export type EffectOnApproval =
  /** A person has deployed the whole cluster, and so approves all that waits, with the secrets in these variables. */
  | { readonly kind: 'approves'; readonly secrets: readonly string[] }
  /** A deploy for some nodes, or a scheduled run, approves nothing new. `hasUsedWindow`: a scheduled run has restarted a node. */
  | { readonly kind: 'keeps'; readonly hasUsedWindow: boolean }
  /** After a `stop` or a failure, a person must look before anything is tried again. */
  | { readonly kind: 'ends' };

interface EndedRun {
  readonly desired: ClusterJson;
  readonly world: World;
  readonly ending: EffectOnApproval;
  /** The work that still waits; null if none does. */
  readonly work: WaitingWork | null;
  /** A BE is being drained, and a later run removes it. */
  readonly isDraining: boolean;
  readonly nowMs: number;
}

/** Returns the approval that the run leaves in force; `before` itself if it stays as it is. */
export function approvalAfterRun(
  before: SavedApproval | null,
  run: EndedRun,
): SavedApproval | null {
  const { desired, ending, work, nowMs } = run;
  if (ending.kind === 'ends' || desired.restart_window === FREEZE) return null;

  const kept = before === null ? [] : untouchedSteps(before, run);
  const added =
    ending.kind === 'approves' && work !== null && stepsToApprove(work.planForWindow).length > 0
      ? approvalForPlan(desired, work.planForWindow, ending.secrets)
      : null;
  if (added === null && kept.length === 0) return null;

  const keepsDate = added === null && !(ending.kind === 'keeps' && ending.hasUsedWindow);
  if (
    keepsDate &&
    before?.isForThisCheckout === true &&
    kept.length === before.approval.steps.length
  )
    return before;

  // A missed opening keeps its date, so that the drift check sees the miss. A run that approves or pauses has had the present one.
  const isMissed = keepsDate && before !== null && before.opening.closesAtMs <= nowMs;
  const fromMs =
    keepsDate || work === null ? nowMs : (presentOpening(work.window, nowMs)?.closesAtMs ?? nowMs);
  const opening =
    isMissed || work === null ? (before?.opening ?? null) : openingForWork(work, fromMs);
  if (opening === null) return null;

  const addedPlaces = new Set(added?.steps.map(placeKeyOf));
  const keptSteps = kept.filter(step => !addedPlaces.has(placeKeyOf(step)));
  const keptSecrets = keptSteps.length === 0 ? [] : (before?.approval.secrets ?? []);
  const secrets = [...new Set([...(added?.secrets ?? []), ...keptSecrets])];

  const approval: Approval = {
    format: 1,
    tree: desiredStateDigest(desired),
    digest: work?.planForWindow.digest ?? before?.approval.digest ?? '',
    steps: [...(added?.steps ?? []), ...keptSteps],
    ...(secrets.length > 0 && { secrets }),
  };
  return { approval, opening, isForThisCheckout: true };
}

/** Returns the approved steps that are still to be taken, and would give their node the very definition that was approved. */
function untouchedSteps(
  { approval, isForThisCheckout }: SavedApproval,
  { desired, world, work, isDraining }: EndedRun,
): readonly ApprovedStep[] {
  if (work === null && isDraining && isForThisCheckout) return approval.steps;

  const stepsOf = (plan?: Plan): Step[] => plan?.waves.flatMap(wave => wave.steps) ?? [];
  // No approval lists these steps, so a scheduled run would take them from a commit that is deployed only in part.
  const hasUnlistedChange = stepsOf(work?.planForNow).some(
    ({ action }) => action === 'filter' || action === 'volume',
  );
  if (!isForThisCheckout && hasUnlistedChange) return [];

  // No plan has the steps of a machine that is away.
  const planned = [
    ...(work?.nodes ?? []),
    ...stepsOf(work?.planForNow),
    ...stepsOf(work?.planForWindow),
  ];
  const openPlaces = new Set(planned.map(placeKeyOf));
  const isOpen = (step: ApprovedStep): boolean =>
    openPlaces.has(placeKeyOf(step)) || world.hosts[step.host ?? '']?.known === false;
  const isSame = (step: ApprovedStep): boolean =>
    isForThisCheckout || (step.service !== null && isForDeclaredDefinition(desired, step));

  // A release changes on all nodes or on none.
  const isReleaseTouched = approval.steps.some(
    step => (step.action === 'upgrade' || step.action === 'downgrade') && !isSame(step),
  );
  return isReleaseTouched ? [] : approval.steps.filter(step => isOpen(step) && isSame(step));
}
