import { nodeNeedsVersionChange } from '../../world/canary/canary.ts';
import {
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isSelectedAndReachable,
} from '../../world/cluster-view.ts';
import type { Operation } from '../../world/operation.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import {
  followersStuckWithOtherPatch,
  haveBackendsReachedSeries,
} from '../../world/releases/stuck-followers.ts';
import type { Step } from '../../world/step.ts';
import { type Rule, runStepsDecisionOrNull } from '../rule.ts';
import {
  moveDataAndComposeUpOperations,
  nodeStep,
  observedContainerRef,
} from '../step-builders.ts';
import { pendingVersionChange, turnOf, waitingVersionChange } from './release-turns.ts';

/**
 * Gives the declared patch to the followers that cannot start, although the BEs do not have it yet. BEs change their
 * release only under a leader, and a bug in the replay of the journal can keep every FE from becoming one. An FE never
 * gets a newer series than the BEs this way, because that can crash them (StarRocks' upgrade.md).
 */
export const patchStuckFollowersRule: Rule = view => {
  const change = pendingVersionChange(view);
  if (change?.direction !== 'upgrade' || waitingVersionChange(view) !== null) return null;

  const waitsForBackends = (node: FeNode) => ['keep-old', 'wait'].includes(turnOf(view, node));
  const followers = followersStuckWithOtherPatch(view)
    .filter(isSelectedAndReachable)
    .filter(waitsForBackends);

  const steps = followers.map(node => patchStep(view, node, releaseAt(node) ?? change.fromRelease));
  return runStepsDecisionOrNull(
    'upgrade the FEs that cannot start, because no leader answers',
    steps,
  );
};

function patchStep({ desired }: ClusterView, node: FeNode, fromRelease: string): Step {
  const { host, expected_digest } = observedContainerRef(node);
  const copyMetadata: Operation = {
    kind: 'copyMetadata',
    host,
    expected_digest,
    release: fromRelease,
  };

  const reason = `${fromRelease} becomes ${desired.version} before the BEs, because no FE can lead without it`;
  return nodeStep(node, 'upgrade', reason, [copyMetadata, ...moveDataAndComposeUpOperations(node)]);
}

/** Whether a deploy goes on if this FE keeps crashing, because it will give the FE the declared release anyway. */
export const getsOtherReleaseIfCrashing = (view: ClusterView, node: ClusterNode): boolean =>
  view.request.intent === 'converge' &&
  node.service.kind === 'fe' &&
  nodeNeedsVersionChange(view, node) &&
  (view.rows !== null || haveBackendsReachedSeries(view));
