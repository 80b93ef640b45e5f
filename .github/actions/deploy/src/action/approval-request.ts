/** A run by hand on GitHub has two steps: a dry run that a person approves, and the run that is held to it. */
import { sha256 } from '#compiler/emit/sha256.ts';
import { DeployError } from '../base/error.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import type { ClusterCommandInput } from '../features/dispatch.ts';
import type { Approval } from '../planner/plan/approval.ts';
import type { ProcessEnvironment } from '../remote/github/client.ts';
import { repositoryClusters } from '../remote/repository/repository-clusters.ts';
import { codeFence, escapeMarkdown } from '../report/markdown.ts';
import type { RunReport } from '../report/run-report.ts';
import { runResultSentence } from '../report/run-result.ts';
import { decodeApproval, outdatedApprovalProblem } from '../run/inputs/approval.ts';
import { requireReasonIfManualRun, verbInputsOf } from '../run/prepare-run.ts';
import { invalidInputError } from './job.ts';

/**
 * Refuses a request before anybody is asked to approve it.
 * @param folder the input `cluster-name` with its spaces, as the workflow has put it into the names of environments
 * @throws DeployError E_INPUT, E_NO_REASON
 */
export function checkApprovalRequest(
  input: ClusterCommandInput,
  folder: string,
  env: ProcessEnvironment,
): void {
  if (!input.dryRun) throw invalidInputError('for-approval', 'needs dry-run');
  // Any other name of the same cluster would lead to an environment that GitHub creates at once, without reviewers.
  if (folder !== '' && repositoryClusters('.').every(cluster => cluster.folderName !== folder))
    throw invalidInputError(
      'cluster-name',
      'must be a folder in clusters/, or empty for the cluster at the top',
    );
  requireReasonIfManualRun({ ...input, dryRun: false }, env);
}

/** Returns the lines of the job summary that show the approver all that was asked for. */
export function approvalRequestLines(input: ClusterCommandInput, actor: string): string[] {
  const { before: beforeRebootCommand, ...otherInputs } = verbInputsOf(input);
  const lines = Object.entries(otherInputs).flatMap(([name, value]) =>
    value === '' ? [] : [`${name}: ${value}`],
  );
  return [
    `${escapeMarkdown(actor)} asks for an approval of \`${input.mode}\`.`,
    ...codeFence(wrapWithoutLoss(lines)),
    ...(beforeRebootCommand === ''
      ? []
      : ['', '**This command runs as root on each machine before it reboots:**']),
    ...codeFence(
      wrapWithoutLoss(beforeRebootCommand === '' ? [] : beforeRebootCommand.split('\n')),
      'sh',
    ),
    '',
  ];
}

/** Breaks lines after 100 characters, so that no part of a command is cut off or hides behind a scroll bar. */
const wrapWithoutLoss = (lines: readonly string[]): string[] =>
  lines.flatMap(line => escapeControlCharacters(line).match(/.{1,100}/gu) ?? ['']);

/** Stands for the digest of generated/ in the approval of a run without the planner, such as a restore. */
const NOT_PLANNED = '';

/** Returns what the approver of a dry run allows. For a run without the planner, that is exactly what it has shown. */
export const approvalOfDryRun = ({
  approval,
  mode,
  cluster,
  headline,
  steps,
}: RunReport): Approval =>
  approval ?? {
    format: 1,
    tree: NOT_PLANNED,
    digest: sha256(JSON.stringify([mode, cluster, headline, steps.map(({ title }) => title)])),
    steps: [],
  };

/**
 * Checks that a run without the planner would still do what was approved. For example, a night may have brought a newer
 * backup, which has the damage that the restore is to undo. The planner checks its own runs, before each wave.
 * @throws DeployError E_APPROVAL, E_NOT_APPROVED
 */
export async function checkTaskIsApproved(
  input: ClusterCommandInput,
  run: (input: ClusterCommandInput) => Promise<RunReport>,
): Promise<void> {
  const approved = decodeApproval(input.encodedApproval);
  if (approved?.tree !== NOT_PLANNED) return;

  const currentPlan = await run({ ...input, dryRun: true });
  if (approvalOfDryRun(currentPlan).digest === approved.digest) return;
  throw new DeployError(
    outdatedApprovalProblem(`This is not what was approved: ${runResultSentence(currentPlan)}`),
  );
}
