import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { DeployError, type Problem } from '../../base/error.ts';
import type { Approval, ApprovedStep } from '../../planner/plan/approval.ts';
import { stepTitle } from '../../planner/world/step.ts';

/**
 * Compresses the approved steps of a plan to base64, for the Action's output `approval`. The deploy job receives it in
 * an environment variable, which Linux limits to 128 KiB; plain JSON exceeds that with 900 services.
 */
export const encodeApproval = (approval: Approval): string =>
  deflateRawSync(JSON.stringify(approval), { level: 9 }).toString('base64');

/** Limits the unpacked size, because a short input could unpack to an enormous text. */
const MAX_UNPACKED_BYTES = 64 * 2 ** 20;

/** Reads the text that `encodeApproval` wrote; '' gives null. @throws DeployError E_APPROVAL */
export function decodeApproval(text: string): Approval | null {
  if (text.trim() === '') return null;

  const value = unpack(text);
  if (isApproval(value)) return value;

  throw new DeployError({
    code: 'E_APPROVAL',
    message: 'The input `approved` is not the output of a plan.',
    hint: 'Pass the output `approval` of the plan job, as deploy.yml does.',
  });
}

function unpack(text: string): unknown {
  try {
    const packed = Buffer.from(text.trim(), 'base64');
    return JSON.parse(
      inflateRawSync(packed, { maxOutputLength: MAX_UNPACKED_BYTES }).toString('utf8'),
    );
  } catch {
    return null;
  }
}

export const isApproval = (value: unknown): value is Approval =>
  isRecord(value) &&
  value['format'] === 1 &&
  typeof value['tree'] === 'string' &&
  typeof value['digest'] === 'string' &&
  Array.isArray(value['secrets'] ?? []) &&
  Array.isArray(value['consents'] ?? []) &&
  Array.isArray(value['steps']) &&
  value['steps'].every(isStep);

const isStep = (value: unknown): value is ApprovedStep =>
  isRecord(value) &&
  typeof value['action'] === 'string' &&
  ['host', 'service', 'digest', 'outage'].every(
    name => value[name] === null || typeof value[name] === 'string',
  );

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

/** Returns the problem of a run that is no longer what was approved. */
export const outdatedApprovalProblem = (message: string): Problem => ({
  code: 'E_NOT_APPROVED',
  host: null,
  step: 'plan',
  message,
  hint: 'Run it again to see and approve the new plan.',
  detail: [],
});

/** Returns the problem of a run that needs more steps than were approved. Fewer steps are always allowed. */
export const unapprovedStepsProblem = (
  unapproved: readonly ApprovedStep[],
  approved: Approval,
): Problem => ({
  ...outdatedApprovalProblem(
    `This run needs steps that were not approved: ${unapproved.map(approvedStepText).join(', ')}.`,
  ),
  detail: [
    ...approved.steps.map(step => `approved: ${approvedStepText(step)}`),
    ...unapproved.map(step => `not approved: ${approvedStepText(step)}`),
  ],
});

const approvedStepText = (step: ApprovedStep): string =>
  step.outage === null ? stepTitle(step) : `${stepTitle(step)} with an outage of ${step.outage}`;
