import {
  type Advice,
  anyOf,
  command,
  DEPLOY,
  RUN_AGAIN,
  revertKey,
  waiting,
  way,
} from '#compiler/base/way-out.ts';
import { adviceToAcceptCanary, canaryTroubleText } from '#compiler/health/canary-check.ts';
import { hasReleaseChangeBegun } from '../../due/now/what-runs-now.ts';
import { pendingCanaryChanges } from '../../world/canary/canary.ts';
import { earlierRatingText } from '../../world/canary/canary-comparison.ts';
import type { ClusterView } from '../../world/cluster-view.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';

/** A promotion that has begun must end, because a cluster must not stay between two releases. */
export const isPromotionAhead = (view: ClusterView): boolean =>
  pendingCanaryChanges(view).some(({ kind }) => kind === 'promote') && !hasReleaseChangeBegun(view);

/** Refuses to promote a canary that is or was worse, or that may be worse because it could not be read, unless a person accepts it. */
export function promotionProblems(view: ClusterView): Refusal[] {
  const comparison = view.world.canary_comparison;
  if (comparison === undefined || comparison.accepted || !isPromotionAhead(view)) return [];

  const { verdict, version } = comparison;
  const isTrouble = verdict === 'worse' || verdict === 'unknown';
  const earlier = earlierRatingText(comparison);
  const troubles = [...(isTrouble ? [canaryTroubleText(comparison)] : []), ...earlier];
  if (troubles.length === 0) return [];

  const advice = anyOf(
    verdict === 'unknown' && earlier.length === 0 ? adviceForUnreadNodes(view) : null,
    way`To promote nothing, ${revertKey('starrocks.version', 'set `starrocks.version` back')}, and ${DEPLOY}.`,
    adviceToAcceptCanary(version),
  );
  return [
    planProblem(
      'E_CANARY_HELD',
      null,
      `The promotion waits for a person. ${troubles.join(' ')}`,
      advice,
    ),
  ];
}

/** A refused deploy starts no node. */
const adviceForUnreadNodes = ({ backends }: ClusterView): Advice =>
  backends.some(({ state }) => state.process === 'stopped')
    ? way`Run ${command('start')}, and ${RUN_AGAIN}.`
    : way`${waiting('wait until the nodes answer')}, and ${RUN_AGAIN}.`;
