import type { Advice } from '#compiler/base/way-out.ts';
import type { Problem } from '../../base/error.ts';
import type { ClusterNode, ClusterView } from '../world/cluster-view.ts';
import { planProblem, type Refusal } from '../world/refusal.ts';
import type { PlannerDecision, PostponedChange, Step } from '../world/step.ts';

/** A planner rule: returns what to do next in the cluster, or null to let the next rule decide. */
export type Rule = (view: ClusterView) => PlannerDecision | null;

export const runStepsDecisionOrNull = (
  title: string,
  steps: readonly Step[],
): PlannerDecision | null => (steps.length > 0 ? { kind: 'wave', title, steps } : null);

/** Builds a refusal of the whole run, whose cause is at this node. */
export const nodeProblem = (
  node: ClusterNode,
  code: Problem['code'],
  message: string,
  advice: Advice,
): Refusal => planProblem(code, node.host.address, message, advice);

/** Ends the run before its first step if there are problems. */
export const refuseIfAnyProblems = (problems: readonly Refusal[]): PlannerDecision | null =>
  problems.length > 0 ? { kind: 'blocked', problems } : null;

/** Ends the run before its first step. */
export const refuseWithNodeProblem = (
  node: ClusterNode,
  code: Problem['code'],
  message: string,
  advice: Advice,
): PlannerDecision => ({
  kind: 'blocked',
  problems: [nodeProblem(node, code, message, advice)],
});

/** Leaves these changes for a later run. A deploy goes on with the following rules; a repair command ends here. */
export const postponeChanges = (problems: readonly PostponedChange[]): PlannerDecision => ({
  kind: 'blocked',
  problems,
  optional: true,
});

/**
 * Tries the rules in order, and returns the first decision that does not postpone. If there is none, returns all
 * postponed changes as one decision, or null if no rule has decided anything.
 */
export function firstDecisionOfRules(
  rules: readonly Rule[],
  view: ClusterView,
): PlannerDecision | null {
  const postponed: PostponedChange[] = [];

  for (const rule of rules) {
    const decision = rule(view);
    if (decision === null) continue;

    if (decision.kind === 'blocked' && decision.optional === true) {
      postponed.push(...decision.problems);
      continue;
    }

    // A wait carries the changes postponed so far, because the run may end there and must report them.
    return decision.kind === 'wait' && postponed.length > 0 ? { ...decision, postponed } : decision;
  }

  return postponed.length === 0 ? null : postponeChanges(postponed);
}
