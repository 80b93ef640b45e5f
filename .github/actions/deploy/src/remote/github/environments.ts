import type { GitHub } from './client.ts';

/** Returns the environment with a cluster's secrets. @param folder in `clusters/`; '' for the cluster at the top */
export const environmentOfCluster = (folder: string): string =>
  folder === '' ? 'starrocks' : `starrocks-${folder}`;

export const approvalEnvironmentOf = (environment: string): string => `${environment}-approval`;

export interface GitHubEnvironment {
  readonly deployment_branch_policy?: { readonly custom_branch_policies?: boolean } | null;
  readonly protection_rules?: readonly { readonly reviewers?: readonly unknown[] }[];
}

/** Returns null if there is no such environment. @throws GitHubError */
export const fetchEnvironment = (github: GitHub, name: string): Promise<GitHubEnvironment | null> =>
  github.find(`environments/${encodeURIComponent(name)}`);

export const hasRequiredReviewers = (environment: GitHubEnvironment | null): boolean =>
  environment?.protection_rules?.some(({ reviewers = [] }) => reviewers.length > 0) === true;

interface DeploymentReview {
  readonly state: string;
  readonly user: { readonly login: string };
  readonly environments: readonly { readonly name: string }[];
}

/**
 * Returns who has approved a run, except for other clusters. The token needs `actions: read`. GitHub does not say for which
 * attempt an approval was, so it counts only while its environment has reviewers, who then had to approve this attempt too.
 * @throws GitHubError
 */
export async function fetchApprovers(
  github: GitHub,
  runId: string,
  environment: string,
): Promise<string[]> {
  const own = [environment, approvalEnvironmentOf(environment)];
  // A workflow of the user's own may have an environment of any name.
  const isOfOtherCluster = (name: string): boolean =>
    /^starrocks(-|$)/i.test(name) && !own.includes(name.toLowerCase());

  const reviews = await github.get<DeploymentReview[]>(`actions/runs/${runId}/approvals`);

  const approvers = new Set<string>();
  for (const { state, user, environments } of reviews) {
    for (const { name } of environments) {
      if (state !== 'approved' || isOfOtherCluster(name)) continue;
      if (hasRequiredReviewers(await fetchEnvironment(github, name))) approvers.add(user.login);
    }
  }

  return [...approvers];
}
