import { isDeepStrictEqual } from 'node:util';
import type { Canary } from '#compiler/contract/cluster-json.ts';
import {
  isAbsentCanaryGivenUp,
  runningCanary,
  withEarlierRating,
} from '../../world/canary/canary.ts';
import { isSelectedAndReachable } from '../../world/cluster-view.ts';
import { isReleaseChangePostponed, pendingVersionChange } from '../releases/release-turns.ts';
import { type Rule, runStepsDecisionOrNull } from '../rule.ts';
import { nodeStep } from '../step-builders.ts';

/**
 * Keeps the record of the canary on the FEs' machines. A new canary is saved before it starts, because the run may end
 * with its crash. The record of a running one stays until its promotion or its way back has ended.
 */
export const recordCanaryRule: Rule = view => {
  const canary = view.desired.canary ?? null;
  const isAboutToStart =
    canary !== null && runningCanary(view) === null && !isReleaseChangePostponed(view);
  if (pendingVersionChange(view) !== null && !isAboutToStart) return null;
  if (view.backends.some(node => isAbsentCanaryGivenUp(view, node))) return null;

  const reason = canary === null ? 'the canary has ended' : `the canary runs ${canary.version}`;
  const record = canary && withEarlierRating(view, canary);
  const namesCanary = (saved: Canary | undefined): boolean =>
    isDeepStrictEqual([saved?.version, saved?.hosts], [canary?.version, canary?.hosts]);

  const steps = view.frontends
    .filter(isSelectedAndReachable)
    .filter(({ machine }) => !namesCanary(machine?.fe.state.canary))
    .map(node =>
      nodeStep(node, 'memo', reason, [
        { kind: 'writeRecord', name: 'canary', host: node.host.address, value: record },
      ]),
    );
  return runStepsDecisionOrNull('save which BEs are a canary', steps);
};
