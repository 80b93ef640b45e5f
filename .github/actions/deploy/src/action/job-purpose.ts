/** Tells a dry run and a request for approval from a real run. */
import { isReadOnlyVerb, VERB_DESCRIPTIONS, type Verb } from '../base/verbs.ts';
import type { ClusterCommandInput } from '../features/dispatch.ts';
import { FLAGS_IN_WHAT } from '../report/repair-form.ts';
import type { RunReport } from '../report/run-report.ts';
import type { JobPurpose } from '../report/summary-opening.ts';
import { hasWorkToApprove } from '../report/window-waits.ts';
import { verbInputsOf } from '../run/prepare-run.ts';
import { approvalRequestLines } from './approval-request.ts';
import { booleanInput } from './job.ts';

export const asksForApproval = (verb: Verb): boolean =>
  booleanInput('for-approval') && !isReadOnlyVerb(verb);

export function purposeOfJob(input: ClusterCommandInput, report: RunReport): JobPurpose {
  const { mode } = input;
  if (asksForApproval(mode))
    return { kind: 'approval', request: approvalRequestLines(input, report.actor ?? 'Somebody') };

  if (VERB_DESCRIPTIONS[mode].isPreview) {
    // The workflow `deploy` goes on by itself after its plan.
    const isBeforeDeploy = process.env['GITHUB_WORKFLOW_REF']?.includes('/deploy.yml@') === true;
    if (isBeforeDeploy && hasWorkToApprove(report)) return { kind: 'approval', request: [] };
    return { kind: 'dry-run', realRun: ['deploy', ...argumentsOfInput(input)] };
  }

  const isDryRun = input.dryRun && !isReadOnlyVerb(mode);
  return isDryRun
    ? { kind: 'dry-run', realRun: [mode, ...argumentsOfInput(input)] }
    : { kind: 'run' };
}

/** Returns the arguments of the command that has the same inputs. */
function argumentsOfInput(input: ClusterCommandInput): string[] {
  const { what, ...options } = verbInputsOf(input);
  return [
    ...Object.entries(options).flatMap(([name, value]) => {
      if (value === '') return [];
      return FLAGS_IN_WHAT.some(flag => flag === name) ? `--${name}` : `--${name}=${value}`;
    }),
    ...(what === '' ? [] : ['--', what]),
  ];
}
