import { type Advice, DEPLOY, way } from '#compiler/base/way-out.ts';
import type { Problem } from '../../base/error.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { adviceToAllowOutage } from '../world/consent.ts';
import { whyAnyGateFails } from '../world/gates/gates.ts';
import { planProblem, type Refusal } from '../world/refusal.ts';
import { type Step, stepTitle } from '../world/step.ts';

/**
 * The last check before a step starts: the cluster may have changed since the plan was made.
 * @param view built from the world that was read right before the wave
 * @param lockedHosts addresses of the hosts whose lock this run holds
 * @returns why the step must not start; null: it may
 */
export function whyStepMustNotStart(
  step: Step,
  view: ClusterView,
  lockedHosts: ReadonlySet<string>,
): Refusal | null {
  const title = stepTitle(step);
  const refuse = (code: Problem['code'], message: string, advice: Advice): Refusal => ({
    ...planProblem(code, step.host, message, advice),
    step: title,
  });

  const gateFailure = whyAnyGateFails(step.gates, view);
  if (gateFailure !== null)
    return refuse(
      'E_GATE',
      `The step "${title}" was not started: ${gateFailure}.`,
      way`The cluster changed during this run. ${DEPLOY} again.`,
    );

  if (step.outage !== null && !view.desired.allow_outage)
    return refuse(
      'E_OUTAGE',
      `${title} causes an outage of ${step.outage}.`,
      adviceToAllowOutage(view),
    );

  // The row of a node whose machine is gone is dropped by SQL alone, which needs no lock there.
  const touchesMachine = step.operations.some(operation => operation.kind !== 'sql');
  if (touchesMachine && step.host !== null && !lockedHosts.has(step.host))
    return refuse(
      'E_PLAN_CHANGED',
      `This run now has to ${title}, but it does not hold the lock of that machine.`,
      way`${DEPLOY} again: the next run makes a new plan.`,
    );

  return null;
}
