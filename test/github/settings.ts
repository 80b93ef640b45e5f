import { codeOwnersGap } from '#deploy/remote/repository/code-owners.ts';
import { parseOperators } from '#deploy/remote/repository/operators.ts';

/** The settings of acme/infra, as each plan of GitHub shows them. */
export type GitHubPlan = 'free' | 'team' | 'enterprise';

export const WITH_REVIEWERS = {
  protection_rules: [{ type: 'required_reviewers', reviewers: [{ type: 'User' }] }],
};

export class RepositorySettings {
  plan: GitHubPlan = 'enterprise';
  visibility: 'private' | 'public' = 'private';
  defaultBranch = 'main';
  /** GitHub's default for a new repository is false. */
  workflowsMayOpenPullRequests = true;
  /** Everybody else has write access. */
  readonly administrators = new Set<string>();
  /** The reviews of the current run, in all its attempts. */
  reviews: object[] = [];
  /** Further answers by path, such as `environments/starrocks`. A number is the status of a refusal. */
  readonly answers = new Map<string, object | number>();

  review(login: string, state: 'approved' | 'rejected', environment = 'starrocks-approval'): void {
    this.reviews.push({ state, user: { login }, environments: [{ name: environment }] });
  }

  /** Returns null for a path that is none of its own. */
  answer(path: string): { readonly status: number; readonly value: unknown } | null {
    if (this.plan === 'free' && this.visibility === 'private' && /^(rules|branches)\//.test(path))
      return {
        status: 403,
        value: {
          message: 'Upgrade to GitHub Pro or make this repository public to enable this feature.',
        },
      };
    const value = this.answers.get(path) ?? this.#usual(path);
    if (typeof value === 'number')
      return { status: value, value: { message: 'Resource not accessible by integration' } };
    return value === null ? null : { status: 200, value };
  }

  #usual(path: string): object | null {
    if (path === '/repos/acme/infra')
      return {
        name: 'infra',
        default_branch: this.defaultBranch,
        visibility: this.visibility,
        has_issues: true,
        owner: { login: 'acme', type: 'Organization' },
      };
    if (path === '/orgs/acme') return { plan: { name: this.plan } };
    if (path === 'rules/branches/main') return [];
    if (path === 'actions/permissions/workflow')
      return {
        default_workflow_permissions: 'read',
        can_approve_pull_request_reviews: this.workflowsMayOpenPullRequests,
      };
    if (/^actions\/runs\/\d+\/approvals$/.test(path)) return this.reviews;
    const login = /^collaborators\/(.+)\/permission$/.exec(path)?.[1];
    return login === undefined
      ? null
      : { permission: this.administrators.has(login) ? 'admin' : 'write' };
  }

  /** Puts the list on main, with the CODEOWNERS that `compile` writes from it. */
  listOperators(text: string): void {
    this.answers
      .set('contents/.github/operators', { content: btoa(text) })
      .set('contents/.github/CODEOWNERS', {
        content: btoa(codeOwnersGap(parseOperators(text), null)?.text ?? ''),
      });
  }

  /** Does what `POST rulesets` does for a ruleset of main. */
  addRuleset({
    rules,
    bypass_actors,
  }: {
    readonly rules: readonly object[];
    readonly bypass_actors: readonly object[];
  }): void {
    const earlier = (this.answers.get('rules/branches/main') ?? []) as readonly object[];
    const ruleset_id = 100 + earlier.length;
    this.answers
      .set('rules/branches/main', [...earlier, ...rules.map(rule => ({ ...rule, ruleset_id }))])
      .set(`rulesets/${ruleset_id}`, { id: ruleset_id, bypass_actors });
  }

  /** Makes the settings that limit who can reach the cluster of an environment. */
  protect(environment: string): void {
    const checks = {
      strict_required_status_checks_policy: true,
      required_status_checks: [{ context: 'gate' }],
    };
    const reviews = {
      required_approving_review_count: 1,
      require_code_owner_review: true,
      dismiss_stale_reviews_on_push: true,
    };
    this.listOperators('olga\nrita\n');
    this.answers
      .set(`environments/${environment}`, {
        deployment_branch_policy: { custom_branch_policies: true },
      })
      .set(`environments/${environment}/deployment-branch-policies`, {
        branch_policies: [{ id: 1, name: 'main', type: 'branch' }],
      })
      .set(`environments/${environment}-approval`, WITH_REVIEWERS)
      .set('rules/branches/main', [
        { type: 'pull_request', parameters: reviews, ruleset_id: 1 },
        { type: 'required_status_checks', parameters: checks, ruleset_id: 2 },
      ]);
  }
}
