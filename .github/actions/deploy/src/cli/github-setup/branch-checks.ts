/** Whether main is the default branch, and which rules a merge into it must pass. */

import { nullOnDeployError } from '../../base/error.ts';
import { lineFix, type MachineCheck } from '../../diagnose/machine-checks.ts';
import { fetchBranchTip } from '../../remote/github/branch.ts';
import {
  type BranchProtection,
  type BranchRule,
  fetchBypassOfRuleset,
  fetchProtectionOfMain,
  fetchRulesOfMain,
  requiresCodeOwnerReview,
} from '../../remote/github/branch-rules.ts';
import type { GitHub } from '../../remote/github/client.ts';
import type { RepositoryFeatures } from '../../remote/github/repository-features.ts';
import { REQUIRE_GATE_LINE, renameToMainCommand, requireReviewCommand } from './commands.ts';
import { checkSetting, type SettingJudgement } from './setting-check.ts';

/**
 * Our workflows deploy only main, and GitHub starts scheduled and manual runs only if the default branch has their file:
 * https://docs.github.com/en/actions/reference/workflows-and-actions/events-that-trigger-workflows#schedule
 * @returns [] if main is the default branch
 */
export async function checkDefaultBranch(
  github: GitHub,
  { defaultBranch }: RepositoryFeatures,
): Promise<MachineCheck[]> {
  if (defaultBranch === 'main') return [];

  const rename = lineFix(renameToMainCommand(defaultBranch));
  const judge = async (): Promise<SettingJudgement> =>
    (await fetchBranchTip(github, 'main')) === null
      ? ['fail', `is ${defaultBranch}, but the workflows deploy, watch and back up only from main`]
      : [
          'fail',
          `is ${defaultBranch}, so the scheduled runs for drift and backups do nothing`,
          lineFix('gh repo edit --default-branch main'),
        ];
  return [await checkSetting('default branch', rename, judge)];
}

export function checkRulesOfMain(
  github: GitHub,
  features: RepositoryFeatures,
): Promise<MachineCheck> {
  const requireReview = requireReviewCommand(features);
  return checkSetting(
    'branch main',
    lineFix(`${requireReview} && ${REQUIRE_GATE_LINE}`),
    async () => {
      const rules = await fetchRulesOfMain(github);
      // Only an administrator may read the protection rule. It cannot weaken the rulesets, so they may be enough.
      const protectionRead = fetchProtectionOfMain(github);
      const protection = (await nullOnDeployError(protectionRead)) ?? {};

      const flaws = [
        { clause: reviewFlaw(rules, protection), fix: requireReview },
        { clause: await gateFlaw(github, rules, protection), fix: REQUIRE_GATE_LINE },
      ].filter(({ clause }) => clause !== null);
      if (flaws.length === 0) return PROTECTED;

      // An unread protection rule may have what the rulesets lack, so its error makes the result unknown.
      await protectionRead;

      const finding = flaws.map(({ clause }) => clause).join('. It ');
      return ['warn', finding, lineFix(flaws.map(({ fix }) => fix).join(' && '))];
    },
  );
}

const PROTECTED: SettingJudgement = [
  'ok',
  'requires a review from code owners, and the check gate on an up-to-date branch',
];

/** Returns a clause that continues "The branch main"; null if all is well. */
function reviewFlaw(rules: readonly BranchRule[], protection: BranchProtection): string | null {
  const reviews = [
    ...rules.map(({ parameters }) => parameters),
    protection.required_pull_request_reviews,
  ];
  const requiresReview = reviews.some(review => (review?.required_approving_review_count ?? 0) > 0);
  if (!requiresReview) return 'does not require a review';

  return requiresCodeOwnerReview(rules, protection)
    ? null
    : 'does not require a review from code owners after the last push, so a writer can merge a program that runs with the SSH key';
}

/** Returns a clause that continues "The branch main"; null if all is well. */
async function gateFlaw(
  github: GitHub,
  rules: readonly BranchRule[],
  { required_status_checks: checks, enforce_admins }: BranchProtection,
): Promise<string | null> {
  const gateRules = rules.filter(rule =>
    rule.parameters?.required_status_checks?.some(check => check.context === 'gate'),
  );
  const isInProtection = checks?.contexts?.includes('gate') === true;
  if (gateRules.length === 0 && !isInProtection)
    return 'does not require the check gate on an up-to-date branch';

  const isStrict =
    checks?.strict === true ||
    rules.some(
      ({ type, parameters }) =>
        type === 'merge_queue' || parameters?.strict_required_status_checks_policy,
    );
  if (!isStrict)
    return 'does not require up-to-date branches, so two merges can leave generated/ stale';

  if (isInProtection && enforce_admins?.enabled !== false) return null;
  const bypasses = await Promise.all(gateRules.map(rule => canBeBypassed(github, rule, rules)));
  return bypasses.includes(false)
    ? null
    : 'lets a person who bypasses the review skip the check gate too';
}

/** If this token may not see who can bypass a ruleset, assumes that somebody can if that ruleset holds the review too. */
async function canBeBypassed(
  github: GitHub,
  { ruleset_id }: BranchRule,
  rules: readonly BranchRule[],
): Promise<boolean> {
  const hasBypass = await fetchBypassOfRuleset(github, ruleset_id);
  return (
    hasBypass ?? rules.some(rule => rule.type === 'pull_request' && rule.ruleset_id === ruleset_id)
  );
}
