/** A saved plan is the output of `plan --json`. A pipeline keeps it while a person approves it, and gives it to `deploy`. */
import { readFile } from 'node:fs/promises';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { jsonField, parseJson } from '#compiler/contract/read-cluster-json.ts';
import { DeployError } from '../base/error.ts';
import { type Approval, desiredStateDigest } from '../planner/plan/approval.ts';
import { readDesiredState } from '../remote/repository/desired-state.ts';
import { isApproval } from '../run/inputs/approval.ts';

const howToPlan = (): string =>
  `Save the output of ${quoteCommand('plan --json')}, and approve that plan.`;

/**
 * Returns the steps that a saved plan allows. On GitHub, a deploy of another generated/ ends quietly, because the newer
 * commit has its own run. Here nothing promises such a run, so it is an error.
 * @throws DeployError E_APPROVAL, E_NOT_APPROVED
 */
export async function readSavedPlan(file: string, generatedFolder: string): Promise<Approval> {
  const report = parseJson(await readFile(file, 'utf8'));
  const approval = jsonField(report, 'approval');

  // `status` and the repair commands print an approval too, but nobody has read theirs as the plan of a deploy.
  const mode = jsonField(report, 'mode');
  if ((mode !== 'plan' && mode !== 'deploy') || !isApproval(approval))
    throw new DeployError({
      code: 'E_APPROVAL',
      message: `${file} holds no plan of a deploy.`,
      hint: howToPlan(),
    });

  const { cluster } = await readDesiredState(generatedFolder);
  if (desiredStateDigest(cluster) === approval.tree) return approval;

  const isOfThisCluster = jsonField(report, 'cluster') === cluster.cluster;
  const message = isOfThisCluster
    ? `${generatedFolder}/ has changed since the plan in ${file} was made.`
    : `${file} is the plan of another cluster than ${cluster.cluster}.`;
  throw new DeployError({
    code: 'E_NOT_APPROVED',
    message: `${message} Nothing was changed.`,
    hint: howToPlan(),
  });
}
