/** Who can read the secrets, change main, and start a run that changes the cluster. */
import { nullOnDeployError } from '../../base/error.ts';
import { adviceFix, lineFix, type MachineCheck } from '../../diagnose/machine-checks.ts';
import type { GitHub } from '../../remote/github/client.ts';
import {
  approvalEnvironmentOf,
  fetchEnvironment,
  hasRequiredReviewers,
} from '../../remote/github/environments.ts';
import type { RepositoryFeatures } from '../../remote/github/repository-features.ts';
import { checkRulesOfMain } from './branch-checks.ts';
import { environmentCommand, ghApiCommand, reviewersCommand } from './commands.ts';
import { checkCodeOwnersOnMain, checkOperatorsOnMain } from './operator-checks.ts';
import { checkSetting, type SettingJudgement } from './setting-check.ts';

/** Returns the checks in the order of the set-up, without those that the plan does not offer. */
export async function checkGitHubAccess(
  github: GitHub,
  features: RepositoryFeatures,
  environment: string,
): Promise<MachineCheck[]> {
  const approval = approvalEnvironmentOf(environment);
  const readReviewers = async () =>
    features.hasReviewers !== false &&
    hasRequiredReviewers(await fetchEnvironment(github, approval));
  const isReviewed = (await nullOnDeployError(readReviewers())) === true;
  const operators = await checkOperatorsOnMain(github, isReviewed ? 'warn' : 'fail');
  if (!features.hasProtection) return [operators];

  const judgeReviewers = async (): Promise<SettingJudgement> => {
    if (await readReviewers()) return ['ok', 'has reviewers'];
    const finding = 'has no reviewers, so no run waits for an approval';
    if (features.hasReviewers === null)
      return ['warn', `${finding}. Skip this unless you are on Enterprise`];
    return [operators.level === 'fail' ? 'fail' : 'warn', finding];
  };

  return Promise.all([
    operators,
    ...(await checkCodeOwnersOnMain(github)),
    checkSetting(`environment ${environment}`, lineFix(environmentCommand(environment)), () =>
      judgeEnvironment(github, environment),
    ),
    checkRulesOfMain(github, features),
    ...(features.hasReviewers === false
      ? []
      : [
          checkSetting(
            `environment ${approval}`,
            lineFix(reviewersCommand(environment)),
            judgeReviewers,
          ),
        ]),
  ]);
}

interface BranchPolicies {
  readonly branch_policies: readonly {
    readonly id: number;
    readonly name: string;
    readonly type?: string;
  }[];
}

async function judgeEnvironment(github: GitHub, name: string): Promise<SettingJudgement> {
  const environment = await fetchEnvironment(github, name);
  if (environment === null) return ['fail', 'is missing'];
  if (hasRequiredReviewers(environment))
    return [
      'fail',
      'has reviewers, for whom every plan and drift run waits',
      adviceFix(`Move them to ${approvalEnvironmentOf(name)}, under Settings, Environments.`),
    ];

  const openToAllFinding =
    'can be used from every branch, so everybody who can push can read the secrets';
  const branchPolicy = environment.deployment_branch_policy;
  if (!branchPolicy) return ['fail', openToAllFinding];
  if (branchPolicy.custom_branch_policies !== true) {
    // With "Protected branches only", GitHub admits every branch until one has a protection rule. A ruleset is none.
    const isProtected = (await github.find('branches/main/protection')) !== null;
    return isProtected
      ? ['warn', 'can be used from every protected branch, not only from main']
      : ['fail', openToAllFinding];
  }

  const path = `environments/${name}/deployment-branch-policies`;
  const { branch_policies: policies } = await github.get<BranchPolicies>(`${path}?per_page=100`);
  const otherPolicies = policies.filter(policy => policy.name !== 'main' || policy.type === 'tag');
  const lacksMain = otherPolicies.length === policies.length;
  const fixes = [
    ...(lacksMain ? [`${ghApiCommand('POST', path)} -f name=main`] : []),
    ...otherPolicies.map(({ id }) => ghApiCommand('DELETE', `${path}/${id}`)),
  ];
  if (fixes.length === 0) return ['ok', 'is only for main'];

  return [
    'fail',
    `must be only for the branch main, but allows ${policies.map(policy => policy.name).join(', ') || 'none'}`,
    lineFix(fixes.join(' && ')),
  ];
}
