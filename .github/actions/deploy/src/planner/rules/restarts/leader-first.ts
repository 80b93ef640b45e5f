import { anyOf, command, singleWay, way } from '#compiler/base/way-out.ts';
import { allFrontends, type ClusterView, type FeNode } from '../../world/cluster-view.ts';
import { adviceForAbsentMachine } from '../../world/nodes/node-advice.ts';
import {
  isBetweenExits,
  isCrashLooping,
  isDown,
  wasRestartedOften,
} from '../../world/nodes/node-state.ts';
import { canSpareOneOf, quorumOf } from '../../world/nodes/quorum.ts';
import type { Operation } from '../../world/operation.ts';
import { placeOfNode, stopProblem } from '../../world/refusal.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { postponeChanges } from '../rule.ts';
import { nodeStep, restartOperation, stopOperation } from '../step-builders.ts';

/*
 * A leader tells the BEs to publish a write before its journal has the commit (DatabaseTransactionMgr and
 * PublishVersionDaemon). Without a majority, that commit never gets there. The next leader gives the same version to
 * another write and acknowledges it, and the BEs drop that one (seen on a real cluster). No setting changes this. So no
 * step takes the majority from a leader that runs: the leader stops first.
 */

/** Returns the leader if it runs; null if there is none, or if cluster.yaml and its history do not name it. */
export const runningLeader = (view: ClusterView): FeNode | null =>
  allFrontends(view).find(node => node.host.address === view.rows?.leader && !isDown(node)) ?? null;

/** Like `runningLeader`, but null while the FEs keep exiting: an FE answers as the leader before it compares its settings. */
export function provenLeader(view: ClusterView): FeNode | null {
  const leader = runningLeader(view);
  if (leader === null || !wasRestartedOften(leader)) return leader;

  return isBetweenExits(leader) || view.frontends.some(isCrashLooping) ? null : leader;
}

/** Returns the leader if it has no majority without this FE, however healthy the others are; otherwise null. */
export function leaderThatNeeds(view: ClusterView, node: FeNode): FeNode | null {
  const quorum = quorumOf(view);
  const isVoteNeeded = quorum.includes(node) && !canSpareOneOf(quorum.voters.length);
  if (!isVoteNeeded || isDown(node)) return null;

  const leader = runningLeader(view);
  return leader === node ? null : leader;
}

/** Postpones the stop of `node`, which takes the majority from this leader, if the run cannot stop the leader first. */
export function postponeIfLeaderCannotStop(
  view: ClusterView,
  leader: FeNode,
  node = leader,
): PlannerDecision | null {
  if (leader.container !== null) return null;

  const message = `The leader on ${leader.host.address} would lose its quorum, which can cost an acknowledged write, and this run cannot stop it first.`;
  const advice = anyOf(
    leader.machine === null
      ? adviceForAbsentMachine(leader.host, view)
      : way`Run ${command('adopt')} first.`,
    singleWay({ fix: 'stop-container', ...placeOfNode(leader) }, 'Or stop that FE by hand.'),
  );
  return postponeChanges([stopProblem(node, 'E_GATE', message, advice)]);
}

/** Makes each step of a wave wait for the steps before it. */
export const inOrder = (steps: readonly Step[]): Step[] =>
  steps.map((step, index) => (index === 0 ? step : { ...step, waitsForEarlierSteps: true }));

interface LeaderStopOptions {
  /** Operations that still need the leader. */
  readonly operationsBeforeStop?: readonly Operation[];
  /** The step that starts the leader, if that is not its container as it was. */
  readonly finalStep?: Step | undefined;
}

/**
 * Returns the steps that keep the leader down during `step`. The leader need not be among the chosen nodes: without a
 * majority it would exit anyway.
 */
export function withLeaderStopped(
  leader: FeNode,
  step: Step,
  { operationsBeforeStop = [], finalStep }: LeaderStopOptions = {},
): Step[] {
  const reason = `without ${step.host} it has no quorum, and could lose a write`;
  const stopLeader = nodeStep(leader, 'halt', reason, [
    ...operationsBeforeStop,
    stopOperation(leader),
  ]);
  const startLeader =
    finalStep ?? nodeStep(leader, 'wake', 'this run has stopped it', [restartOperation(leader)]);

  return inOrder([stopLeader, step, startLeader]);
}
