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
import type { ClusterView } from '../../world/cluster-view.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import { pendingCanaryChanges } from '../../world/releases/canary.ts';

/** A promotion that has begun must end, because a cluster must not stay between two releases. */
export const isPromotionAhead = (view: ClusterView): boolean =>
  pendingCanaryChanges(view).some(({ kind }) => kind === 'promote') && !hasReleaseChangeBegun(view);

/** Refuses to promote a canary that is worse, or that may be worse because it could not be read, unless a person accepts it. */
export function promotionProblems(view: ClusterView): Refusal[] {
  const comparison = view.world.canary_comparison;
  if (comparison === undefined || comparison.accepted || !isPromotionAhead(view)) return [];

  const { verdict, version } = comparison;
  if (verdict !== 'worse' && verdict !== 'unknown') return [];

  const advice = anyOf(
    verdict === 'unknown' ? adviceForUnreadNodes(view) : null,
    way`To promote nothing, ${revertKey('starrocks.version', 'set `starrocks.version` back')}, and ${DEPLOY}.`,
    adviceToAcceptCanary(version),
  );
  return [
    planProblem(
      'E_CANARY_HELD',
      null,
      `The promotion waits for a person. ${canaryTroubleText(comparison)}`,
      advice,
    ),
  ];
}

/** A refused deploy starts no node. */
const adviceForUnreadNodes = ({ backends }: ClusterView): Advice =>
  backends.some(({ state }) => state.process === 'stopped')
    ? way`Run ${command('start')}, and ${RUN_AGAIN}.`
    : way`${waiting('wait until the nodes answer')}, and ${RUN_AGAIN}.`;
