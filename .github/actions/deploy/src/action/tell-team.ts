/** Sends the messages of `notify` from a workflow. */
import { DeployError, nullOnDeployError } from '../base/error.ts';
import type { Verb } from '../base/verbs.ts';
import type { ClusterCommandInput } from '../features/dispatch.ts';
import { Team } from '../features/notify/team.ts';
import { createGitHubClient, gitHubApiUrl } from '../remote/github/client.ts';
import { readOpenIssueBody } from '../remote/github/comments-and-issues.ts';
import { mayTellTeam } from '../remote/repository/secrets.ts';
import { driftIssueHtmlMarker } from '../report/drift-issue.ts';
import type { RunReport } from '../report/run-report.ts';
import { toldIdsInIssue } from '../report/told-findings.ts';
import { clusterFromStepInputs } from './inputs.ts';
import { annotateJob, booleanInput } from './job.ts';

/** Returns null if this step sends no message, or its inputs do not say which cluster it is about. */
export function teamOfStep(mode: Verb): Team | null {
  try {
    if (!mayTellTeam({ mode, dryRun: booleanInput('dry-run') })) return null;

    return Team.of({
      generatedFolder: clusterFromStepInputs().generatedFolder,
      env: process.env,
      warn: message => annotateJob([{ level: 'warning', title: 'No message', message }]),
    });
  } catch (error) {
    if (error instanceof DeployError) return null;
    throw error;
  }
}

/**
 * Sends the new findings of a drift check. A runner keeps no file, so the drift issue remembers what the team knows.
 * @returns the ids for that issue; null if it cannot be read, and a file has them
 */
export async function tellTeamOfDrift(
  report: RunReport,
  { githubToken: token, hosts }: ClusterCommandInput,
): Promise<readonly string[] | null> {
  const team = teamOfStep(report.mode);
  if (team === null) return null;

  const { env } = process;
  const repository = env['GITHUB_REPOSITORY'];
  const github =
    token && repository && createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
  const told = github
    ? await nullOnDeployError(
        readOpenIssueBody(github, driftIssueHtmlMarker(report.cluster)).then(toldIdsInIssue),
      )
    : null;

  const scope = hosts.length === 0 ? 'whole cluster' : 'some hosts';
  if (told !== null) return team.tellOfDrift(report, told, scope);

  await team.tellOfDriftByFile(report, scope);
  return null;
}
