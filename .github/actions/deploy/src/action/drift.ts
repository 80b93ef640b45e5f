import { createGitHubClient, type Env, gitHubApiUrl } from '../github/client.ts';
import { syncIssue } from '../github/sync-issue.ts';
import { driftIssue, driftIssueMarker } from '../report/drift-issue.ts';
import type { RunReport } from '../report/run-report.ts';

/** Opens, updates or closes the drift issue. @returns one sentence about it @throws DeployError E_GITHUB… */
export async function publishDriftIssue(report: RunReport, token: string, env: Env): Promise<string> {
  const repository = env['GITHUB_REPOSITORY'];
  if (repository === undefined) return 'No issue was updated, because this is not a workflow run.';
  if (report.outcome === 'locked') return 'The issue was not updated, because another run is changing the cluster.';
  // A check that failed says nothing about differences, so leave the issue as it is.
  if (report.outcome === 'failed') return 'The issue was not updated, because the cluster could not be checked.';
  const github = createGitHubClient({ token, repository, api: gitHubApiUrl(env) });
  const now = new Date().toISOString();
  const farewell = `Nothing differs now${report.run === null ? '' : ` (${report.run})`}.`;
  const done = await syncIssue(
    github,
    driftIssueMarker(report.cluster),
    before => driftIssue(report, before, now),
    farewell,
  );
  return `The drift issue: ${done}.`;
}
