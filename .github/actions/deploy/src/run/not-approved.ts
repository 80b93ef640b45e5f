import type { Problem } from '../error.ts';
import type { Approval, ApprovedStep } from '../plan/approval.ts';
import { stepTitle } from '../world/step.ts';

/** Returns the problem of a run that needs more steps than were approved. Fewer steps are always allowed. */
export const notApprovedProblem = (more: readonly ApprovedStep[], approved: Approval): Problem => ({
  code: 'E_NOT_APPROVED',
  host: null,
  step: 'plan',
  message: `This run needs steps that were not approved: ${more.map(approvedStepText).join(', ')}.`,
  hint: 'Run it again to see and approve the new plan.',
  detail: [
    ...approved.steps.map(step => `approved: ${approvedStepText(step)}`),
    ...more.map(step => `not approved: ${approvedStepText(step)}`),
  ],
});

const approvedStepText = (step: ApprovedStep): string =>
  step.outage === null ? stepTitle(step) : `${stepTitle(step)} with an outage of ${step.outage}`;
