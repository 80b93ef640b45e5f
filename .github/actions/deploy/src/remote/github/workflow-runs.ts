import type { GitHub } from './client.ts';

export interface WorkflowRun {
  readonly id: number;
  readonly head_sha: string;
  /** null while it runs or waits. */
  readonly conclusion: string | null;
}

/**
 * Returns the last 100 runs of a workflow on main, the newest first. The token needs `actions: read`.
 * @param file such as `deploy.yml`
 * @throws GitHubError
 */
export async function fetchWorkflowRuns(
  github: GitHub,
  file: string,
  only?: 'success',
): Promise<readonly WorkflowRun[]> {
  const path = `actions/workflows/${file}/runs?branch=main${only ? `&status=${only}` : ''}&per_page=100`;
  return (await github.get<{ readonly workflow_runs: readonly WorkflowRun[] }>(path)).workflow_runs;
}

export interface WorkflowJob {
  /** As GitHub shows it, after the name of the job that has called its workflow: `staging / plan`. */
  readonly name: string;
  readonly conclusion: string | null;
  readonly steps?: readonly { readonly name: string; readonly conclusion: string | null }[];
}

/** Returns the jobs of a run's last attempt. @throws GitHubError */
export const fetchJobsOfRun = async (
  github: GitHub,
  { id }: WorkflowRun,
): Promise<readonly WorkflowJob[]> =>
  (
    await github.get<{ readonly jobs: readonly WorkflowJob[] }>(
      `actions/runs/${id}/jobs?per_page=100`,
    )
  ).jobs;
