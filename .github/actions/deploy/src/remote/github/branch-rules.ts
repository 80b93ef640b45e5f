/** The rules that protect main: rulesets, and the older branch protection. */
import type { GitHub } from './client.ts';

export interface BranchRule {
  readonly type: string;
  readonly ruleset_id: number;
  readonly parameters?: {
    readonly required_approving_review_count?: number;
    readonly require_code_owner_review?: boolean;
    readonly dismiss_stale_reviews_on_push?: boolean;
    readonly strict_required_status_checks_policy?: boolean;
    readonly required_status_checks?: readonly { readonly context: string }[];
  };
}

export interface BranchProtection {
  readonly required_pull_request_reviews?: {
    readonly required_approving_review_count?: number;
    readonly require_code_owner_reviews?: boolean;
    readonly dismiss_stale_reviews?: boolean;
  };
  readonly required_status_checks?: {
    readonly strict?: boolean;
    readonly contexts?: readonly string[];
  };
  readonly enforce_admins?: { readonly enabled: boolean };
}

/** Returns the rules of all rulesets together. Every token may read them. @throws GitHubError */
export const fetchRulesOfMain = async (github: GitHub): Promise<readonly BranchRule[]> =>
  (await github.find<readonly BranchRule[]>('rules/branches/main?per_page=100')) ?? [];

/**
 * Whether anybody may bypass a ruleset; null if GitHub hides that, as it does from a token that may not edit the ruleset.
 * https://docs.github.com/en/rest/repos/rules#get-a-repository-ruleset
 * @throws GitHubError
 */
export async function fetchBypassOfRuleset(github: GitHub, id: number): Promise<boolean | null> {
  const actors = (
    await github.find<{ readonly bypass_actors?: readonly unknown[] }>(`rulesets/${id}`)
  )?.bypass_actors;
  return actors === undefined ? null : actors.length > 0;
}

/** Only an administrator may read it. @throws GitHubError */
export const fetchProtectionOfMain = async (github: GitHub): Promise<BranchProtection> =>
  (await github.find<BranchProtection>('branches/main/protection')) ?? {};

/** Whether a code owner must have approved the very commit that is merged. Otherwise anybody can push after the approval. */
export function requiresCodeOwnerReview(
  rules: readonly BranchRule[],
  protection: BranchProtection = {},
): boolean {
  const parametersOfRules = rules.flatMap(({ parameters }) => parameters ?? []);
  const { require_code_owner_reviews = false, dismiss_stale_reviews = false } =
    protection.required_pull_request_reviews ?? {};

  const needsCodeOwner =
    require_code_owner_reviews || parametersOfRules.some(rule => rule.require_code_owner_review);
  const dismissesStaleReviews =
    dismiss_stale_reviews || parametersOfRules.some(rule => rule.dismiss_stale_reviews_on_push);
  return needsCodeOwner && dismissesStaleReviews;
}
