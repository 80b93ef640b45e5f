import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { gitHubSetupSteps } from '#deploy/cli/github-setup/commands.ts';
import { checkGitHubSettings, type GitHubSetup } from '#deploy/cli/github-setup/settings.ts';
import { checkAsJson } from '#deploy/diagnose/machine-checks.ts';
import { BUNDLED_WORKFLOWS } from '#deploy/features/install/program-files.ts';
import type { BranchRule } from '#deploy/remote/github/branch-rules.ts';
import { gitUrlRepository } from '#deploy/remote/github/server.ts';
import { GitHubServer } from '../../github/server.ts';
import { WITH_REVIEWERS } from '../../github/settings.ts';
import { side, three, yaml } from '../planner/review/sides.ts';

const clusterWith = (more: string) =>
  side(yaml(three, more).replace('3.3.18', '4.1.8, password: true')).json;
const cluster = clusterWith('');
const behindBastion = clusterWith(
  'defaults: { ssh: { bastion: { host: bastion.example, user: jump, port: 2222 } } }\n',
);
const workflows = new Map(Object.entries(BUNDLED_WORKFLOWS));
const usual = { repository: 'acme/infra', environment: 'starrocks', cluster, workflows };
const runner = { status: 'online', labels: [{ name: 'starrocks' }] };
const secrets = { secrets: [{ name: 'SSH_PRIVATE_KEY' }, { name: 'STARROCKS_PASSWORD' }] };
const GROUPS = '/orgs/acme/actions/runner-groups';
const OPERATORS = 'contents/.github/operators';
const OWNERS = 'contents/.github/CODEOWNERS';
const VARIABLE = 'actions/variables/STARROCKS_RUNNER';

let api: GitHubServer;

beforeEach(async () => {
  api = await GitHubServer.start();
  api.settings.protect('starrocks');
  const selected_workflows = ['acme/infra/.github/workflows/deploy.yml@refs/heads/main'];
  api.settings.answers
    .set('environments/starrocks/secrets', secrets)
    .set(VARIABLE, { value: 'starrocks' })
    .set('actions/runners', { runners: [] })
    .set(GROUPS, { runner_groups: [{ id: 2, restricted_to_workflows: true, selected_workflows }] })
    .set(`${GROUPS}/2/runners`, { runners: [runner, runner] });
});

afterEach(() => api.stop());

type Answers = Readonly<Record<string, object | number>>;

/** Returns all that is not ok. */
async function look(changes: Answers = {}, setup: Partial<GitHubSetup> = {}): Promise<string[]> {
  for (const [path, answer] of Object.entries(changes)) api.settings.answers.set(path, answer);
  const env = { GH_TOKEN: 'marked-token', GITHUB_API_URL: api.url };
  const all = await checkGitHubSettings({ ...usual, ...setup }, env);
  return all
    .map(checkAsJson)
    .flatMap(({ level, check, seen, mend }) =>
      level === 'ok' ? [] : `${level} ${check}: ${seen} → ${mend}`,
    );
}

const rulesetsIn = (found: readonly string[]) =>
  [...found.join().matchAll(/echo '(.*?)' \|/g)].map(([, json = '']) => JSON.parse(json));

function addPrintedRulesets(found: readonly string[]): void {
  for (const ruleset of rulesetsIn(found)) api.settings.addRuleset(ruleset);
}

const like = (...patterns: RegExp[]) => patterns.map(one => expect.stringMatching(one));

describe('the check of the GitHub settings that the workflows need', () => {
  it('passes on a complete setup, and changes nothing', async () => {
    expect([await look(), api.changes]).toEqual([[], []]);
  });

  it.each<[string, Answers, RegExp[]]>([
    [
      'no environment',
      { 'environments/starrocks': 404 },
      [/^fail environment starrocks: is missing → gh api/],
    ],
    [
      'an environment for every branch',
      { 'environments/starrocks': {} },
      [/^fail .*from every branch/],
    ],
    [
      '"protected branches only" without a protected branch',
      { 'environments/starrocks': { deployment_branch_policy: { protected_branches: true } } },
      [/^fail .*from every branch/],
    ],
    [
      'a pattern of branches',
      {
        'environments/starrocks/deployment-branch-policies': {
          branch_policies: [{ id: 7, name: '*' }],
        },
      },
      [/^fail .*allows \* → .*name=main && .*DELETE .*\/7'$/],
    ],
    [
      'reviewers for the secrets',
      { 'environments/starrocks': WITH_REVIEWERS },
      [/^fail .*every plan and drift run waits/],
    ],
    [
      'operators without reviewers',
      { 'environments/starrocks-approval': {} },
      [/^warn environment starrocks-approval/],
    ],
    ['reviewers without operators', { [OPERATORS]: 404 }, [/^warn .*a failure mentions nobody/]],
    [
      'neither, and no secret, with the key last',
      {
        [OPERATORS]: 404,
        'environments/starrocks-approval': 404,
        'environments/starrocks/secrets': 404,
      },
      [
        /^fail file/,
        /^fail environment starrocks-approval/,
        /^fail secret STARROCKS_PASSWORD/,
        /^fail secret SSH_PRIVATE_KEY.*ssh-keygen/,
      ],
    ],
    [
      'an unprotected main',
      { 'rules/branches/main': [] },
      [/^warn branch main: .*a review.*gate.*up-to-date/],
    ],
    [
      'a protection rule with a merge queue',
      {
        'rules/branches/main': [{ type: 'merge_queue' }],
        'branches/main/protection': {
          required_pull_request_reviews: {
            required_approving_review_count: 1,
            require_code_owner_reviews: true,
            dismiss_stale_reviews: true,
          },
          required_status_checks: { contexts: ['gate'] },
        },
      },
      [],
    ],
    ['no CODEOWNERS', { [OWNERS]: 404 }, [/^warn file CODEOWNERS: is missing.* → npm run compile/]],
    [
      'a CODEOWNERS of its own at the top',
      { [OWNERS]: 404, 'contents/CODEOWNERS': { content: btoa('* @will\n') } },
      [/^warn file CODEOWNERS: has no block.* >> CODEOWNERS && npm run compile/],
    ],
    [
      'an operator whom CODEOWNERS lacks',
      { [OPERATORS]: { content: btoa('olga rita will') } },
      [/^warn file CODEOWNERS: does not match/],
    ],
    [
      'an operator without write access',
      {
        'codeowners/errors': {
          errors: [{ kind: 'Unknown owner', line: 2, path: '.github/CODEOWNERS' }],
        },
      },
      [/^warn file CODEOWNERS: .*Unknown owner in line 2/],
    ],
    [
      'a list in UTF-16',
      { [OPERATORS]: { content: Buffer.from('\ufeffolga\r\nrita', 'utf16le').toString('base64') } },
      [],
    ],
    [
      'a list with nearly the right name',
      { [OPERATORS]: 404, 'contents/.github': [{ name: 'workflows' }, { name: 'OPERATORS' }] },
      [/^fail file .*\.github\/OPERATORS is not read/],
    ],
    [
      'no runner for private addresses',
      { [VARIABLE]: 404 },
      [/^fail variable STARROCKS_RUNNER.*github\.md#self-hosted-runners/],
    ],
    [
      'a variable of the organization',
      {
        [VARIABLE]: 404,
        'actions/organization-variables': {
          variables: [{ name: 'STARROCKS_RUNNER', value: 'starrocks' }],
        },
      },
      [],
    ],
    [
      'one runner of the repository',
      { 'actions/runners': { runners: [runner] } },
      [/^warn number of runners: one/, /^warn access to the runners: any branch can/],
    ],
    [
      'runners that the token may not read',
      { [GROUPS]: 403 },
      [/^unknown number/, /^warn access.*could not be checked/],
    ],
    [
      'pull requests on the same runners',
      { 'actions/variables/STARROCKS_PULL_REQUEST_RUNNER': { value: 'starrocks' } },
      [/^warn variable STARROCKS_PULL/],
    ],
    [
      'Issues that are switched off',
      {
        '/repos/acme/infra': {
          default_branch: 'main',
          visibility: 'internal',
          has_issues: false,
          owner: { login: 'acme', type: 'Organization' },
        },
      },
      [/^warn Issues/],
    ],
    [
      'a token without access, and does not print it',
      { '/repos/acme/infra': 403 },
      [/^unknown (?!.*marked-token)/],
    ],
  ])('judges %s', async (_what, changes, expected) => {
    expect(await look(changes)).toEqual(like(...expected));
  });

  it.each([{ dismiss_stale_reviews_on_push: true }, { require_code_owner_review: true }])(
    'warns of a review rule that has only %j, and passes once the printed ruleset is added',
    async parameters => {
      const [, gate] = api.settings.answers.get('rules/branches/main') as object[];
      const rules = [
        { type: 'pull_request', parameters: { required_approving_review_count: 1, ...parameters } },
        gate,
      ];
      const found = await look({ 'rules/branches/main': rules });
      expect(found).toEqual(like(/^warn branch main: .*code owners/));
      addPrintedRulesets(found);
      expect(await look()).toEqual([]);
    },
  );

  it('prints a review that only administrators bypass, by a pull request, and a gate that nobody bypasses', async () => {
    const found = await look({ 'rules/branches/main': [] });
    expect(
      rulesetsIn(found).map(({ rules, bypass_actors }) => [
        rules.map(({ type }: BranchRule) => type),
        bypass_actors,
      ]),
    ).toEqual([
      [
        ['pull_request'],
        [{ actor_type: 'RepositoryRole', actor_id: 5, bypass_mode: 'pull_request' }],
      ],
      [['required_status_checks'], []],
    ]);
    addPrintedRulesets(found);
    expect(await look()).toEqual([]);
  });

  it.each<[string, object, number]>([
    ['a bypass', { bypass_actors: [{ actor_type: 'RepositoryRole', actor_id: 5 }] }, 1],
    ['a bypass that the token may not see', {}, 1],
    ['no bypass', { bypass_actors: [] }, 0],
  ])(
    'judges the one ruleset of 0.7.0 with %s, and passes once the printed one is added',
    async (_, ruleset, count) => {
      const both = (api.settings.answers.get('rules/branches/main') as object[]).map(rule => ({
        ...rule,
        ruleset_id: 1,
      }));
      const found = await look({ 'rules/branches/main': both, 'rulesets/1': ruleset });
      expect(found).toEqual(
        like(...Array(count).fill(/^warn branch main: .*skip the check gate too/)),
      );
      expect(rulesetsIn(found).map(({ name }) => name)).toEqual(
        Array(count).fill('starrocks-ha gate'),
      );
      addPrintedRulesets(found);
      expect(await look()).toEqual([]);
    },
  );

  it('needs the protection rule, which only administrators may read, only if the rulesets lack something', async () => {
    expect(await look({ 'branches/main/protection': 403 })).toEqual([]);
    expect(await look({ 'rules/branches/main': [] })).toEqual(like(/^unknown branch main/));
  });

  it('warns of a protection rule that lets administrators skip the gate', async () => {
    const [review] = api.settings.answers.get('rules/branches/main') as object[];
    const protection = (enabled: boolean) => ({
      'rules/branches/main': [review],
      'branches/main/protection': {
        required_status_checks: { strict: true, contexts: ['gate'] },
        enforce_admins: { enabled },
      },
    });
    expect([await look(protection(false)), await look(protection(true))]).toEqual([
      like(/skip the check gate too/),
      [],
    ]);
  });

  it('warns of a single operator, and asks them to be an administrator, who can merge without a review', async () => {
    api.settings.listOperators('olga\ngithub-merge-queue[bot]\n');
    expect(await look()).toEqual(
      like(/^warn file CODEOWNERS: names only olga.*make olga an administrator/),
    );
    api.settings.administrators.add('olga');
    expect(await look()).toEqual(
      like(/^warn file CODEOWNERS: names only olga.*another writer.*write access\.$/),
    );
  });

  it('fails for another default branch, and renames it unless there is a main', async () => {
    api.settings.defaultBranch = "olga's/master";
    expect(await look()).toEqual(
      like(/^fail default branch: .*branches\/olga'\\''s%2Fmaster\/rename' -f new_name=main/),
    );
    api.main = () => 'a'.repeat(40);
    expect(await look()).toEqual(
      like(/^fail default branch: .* → gh repo edit --default-branch main$/),
    );
  });

  it('warns if workflows may not create pull requests, and does not call that known if it may not ask', async () => {
    api.settings.workflowsMayOpenPullRequests = false;
    expect(await look()).toEqual(
      like(/^warn workflow permissions: .*-F can_approve_pull_request_reviews=true$/),
    );
    expect(await look({ 'actions/permissions/workflow': 403 })).toEqual(
      like(/^unknown workflow permissions/),
    );
  });

  it('asks Team for operators, and not for reviewers', async () => {
    api.settings.plan = 'team';
    expect(await look({ 'environments/starrocks-approval': 404 })).toEqual([]);
    expect(await look({ [OPERATORS]: 404 })).toEqual(like(/^fail file/));
  });

  it('does not fail for reviewers if the token may not read the plan', async () => {
    expect(await look({ '/orgs/acme': {}, 'environments/starrocks-approval': 404 })).toEqual(
      like(/^warn .*unless you are on Enterprise/),
    );
  });

  it('asks Free for secrets of the repository, and for no environment', async () => {
    api.settings.plan = 'free';
    expect(await look({ 'environments/starrocks': 404 })).toEqual(
      like(/^warn repository/, /set STARROCKS_PASSWORD$/, /set SSH_PRIVATE_KEY < /),
    );
    expect(await look({ 'actions/secrets': secrets })).toEqual(like(/^warn repository/));
  });

  it('warns a public repository of forks on its runners', async () => {
    api.settings.visibility = 'public';
    expect(await look({ [GROUPS]: { runner_groups: [{ id: 2 }] } })).toEqual(
      like(/^warn repository: is public/, /any branch or fork/),
    );
  });

  it('warns that self-hosted runners need Docker to send images', async () => {
    const cluster = clusterWith('images: { over_ssh: true }\n');
    expect(await look({}, { cluster })).toEqual(like(/^warn Docker on the runners/));
  });

  it('needs no runner behind a bastion, except on Enterprise Server', async () => {
    expect(await look({ [VARIABLE]: 404 }, { cluster: behindBastion })).toEqual([]);
    expect(await look({}, { cluster: behindBastion, host: 'ghe.example' })).toEqual(
      like(/^fail .*STARROCKS_RUNNER/, /^fail .*PULL_REQUEST_RUNNER/),
    );
  });

  it('asks for the keys of the backups', async () => {
    const backup =
      'backup: { location: s3://backups/all, properties: { aws.s3.region: eu-west-1 }, secrets: { aws.s3.access_key: BACKUP_ACCESS_KEY, aws.s3.secret_key: BACKUP_SECRET_KEY } }\n';
    expect(await look({}, { cluster: clusterWith(backup) })).toEqual(
      like(/^fail secret BACKUP_ACCESS_KEY/, /^fail secret BACKUP_SECRET_KEY/),
    );
  });

  it('asks for every other secret of cluster.yaml, and first for the lines that pass it', async () => {
    const more =
      'images: { login: { user: ci, password: REGISTRY_TOKEN } }\ndefaults: { fe_secrets: { a_password: LDAP_PASSWORD } }\n';
    expect(await look({}, { cluster: clusterWith(more) })).toEqual(
      like(
        /^fail workflows: .*--github --fix$/,
        /^fail secret LDAP_PASSWORD/,
        /^fail secret REGISTRY_TOKEN/,
      ),
    );
  });

  it('uses the GitHub environments of the given cluster', async () => {
    expect(await look({}, { environment: 'starrocks-staging' })).toEqual(
      like(
        /→ .*starrocks-staging'/,
        /→ .*starrocks-staging-approval'/,
        /--env starrocks-staging$/,
        /--env starrocks-staging </,
      ),
    );
    // No command for one cluster touches the environment of another.
    const lines = gitHubSetupSteps('starrocks-staging', ['S3_KEY']).filter(line =>
      /^ {2}.*(environments|--env)/.test(line),
    );
    expect(lines.filter(line => !line.includes('starrocks-staging'))).toEqual([]);
  });

  it('is skipped, with a note, if there is no token or no git origin', async () => {
    expect(await checkGitHubSettings(usual, {})).toMatchObject([
      { level: 'unknown', seen: expect.stringContaining('nothing was checked') },
    ]);
    expect([await look({}, { repository: null }), api.requests]).toEqual([
      like(/^unknown .*no origin/),
      0,
    ]);
  });

  it('contacts only the server of the git origin, and sends no token until it is known to be a GitHub server', async () => {
    const reached: string[] = [];
    const proxy = createServer().on('connect', (request, socket) => {
      reached.push(request.url ?? '');
      socket.end('HTTP/1.1 502 Bad Gateway\r\n\r\n');
    });
    await new Promise<void>(done => proxy.listen(0, '127.0.0.1', done));
    vi.stubEnv('https_proxy', `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
    try {
      const found = await checkGitHubSettings(
        { ...usual, host: 'ghe.example' },
        { GH_TOKEN: 'marked-token' },
      );
      expect(found).toMatchObject([
        { level: 'unknown', seen: expect.stringContaining('so it got no token') },
      ]);
      expect(new Set(reached)).toEqual(new Set(['ghe.example:443']));
    } finally {
      vi.unstubAllEnvs();
      await new Promise(done => proxy.close(done));
    }
  });

  it.each([
    ['https://github.com/acme/infra.git\n', 'acme/infra'],
    ['git@github.com:acme/infra.git', 'acme/infra'],
    ['ssh://git@ghe.example/acme/infra', 'acme/infra'],
    ['', null],
  ])('derives the repository from the git origin %j', (origin, expected) => {
    expect(gitUrlRepository(origin)).toBe(expected);
  });
});
