import { nullOnDeployError } from '../../base/error.ts';
import { type GitHub, GitHubError } from './client.ts';
import { isHostedByGitHub } from './server.ts';

/** The features that the owner's GitHub plan offers to a repository. */
export interface RepositoryFeatures {
  /** null for the repository of a user. */
  readonly organization: string | null;
  readonly name: string;
  readonly defaultBranch: string;
  readonly isPublic: boolean;
  readonly hasIssues: boolean;
  readonly hasHostedRunners: boolean;
  /** Environments and protected branches, which a private repository lacks on Free. */
  readonly hasProtection: boolean;
  /** Required reviewers, which a private repository has only on Enterprise; null if the token may not read the plan. */
  readonly hasReviewers: boolean | null;
}

interface Repository {
  readonly name: string;
  readonly visibility: 'public' | 'private' | 'internal';
  readonly default_branch: string;
  readonly has_issues: boolean;
  readonly owner: { readonly login: string; readonly type: string };
}

/**
 * https://docs.github.com/en/actions/reference/workflows-and-actions/deployments-and-environments
 * @param repository `owner/name`
 * @throws GitHubError
 */
export async function fetchRepositoryFeatures(
  github: GitHub,
  repository: string,
  server: string,
): Promise<RepositoryFeatures> {
  const { name, default_branch, visibility, has_issues, owner } = await github.get<Repository>(
    `/repos/${repository}`,
  );
  const organization = owner.type === 'Organization' ? owner.login : null;
  const features = {
    organization,
    name,
    defaultBranch: default_branch,
    isPublic: visibility === 'public',
    hasIssues: has_issues,
    hasHostedRunners: isHostedByGitHub(server),
  };

  if (visibility !== 'private' || server !== 'github.com')
    return { ...features, hasProtection: true, hasReviewers: true };
  if (await isOnFreePlan(github)) return { ...features, hasProtection: false, hasReviewers: false };
  if (organization === null) return { ...features, hasProtection: true, hasReviewers: false };

  const plan = (
    await nullOnDeployError(github.get<{ plan?: { name: string } }>(`/orgs/${organization}`))
  )?.plan?.name;
  if (plan === 'enterprise') return { ...features, hasProtection: true, hasReviewers: true };
  return { ...features, hasProtection: true, hasReviewers: plan === 'team' ? false : null };
}

/** Only an owner may read the plan, but GitHub offers the upgrade to every token that asks for rules. */
const isOnFreePlan = (github: GitHub): Promise<boolean> =>
  github.get('rules/branches/main').then(
    () => false,
    error => {
      if (error instanceof GitHubError && error.status === 403 && /upgrade/i.test(error.message))
        return true;
      throw error;
    },
  );

/** Returns false also if the token may not ask. */
export async function isAdministrator(github: GitHub, login: string): Promise<boolean> {
  const path = `collaborators/${encodeURIComponent(login)}/permission`;
  return (
    (await nullOnDeployError(github.get<{ readonly permission: string }>(path)))?.permission ===
    'admin'
  );
}
