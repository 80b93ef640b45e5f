import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { RULES, violations } from './rules.ts';
import { workflowTexts } from './workflow-file.ts';

const real = workflowTexts();
const action = readFileSync('.github/actions/deploy/action.yml', 'utf8');

/** For each rule a change that breaks it: the file, the present text, and a careless replacement. */
const MUTATIONS: readonly (readonly [rule: string, file: string, from: string, to: string])[] = [
  ['only known files and jobs', 'drift.yml', '  drift:\n', '  watch:\n'],
  [
    'events and filters as decided',
    'deploy.yml',
    'branches: [main]',
    'branches: [main]\n    paths: [cluster.yaml]',
  ],
  [
    'events and filters as decided',
    'deploy.yml',
    '    branches: [main]\n',
    '    branches: ["**"]\n',
  ],
  [
    'events and filters as decided',
    'pull-request.yml',
    '  pull_request:\n',
    '  pull_request: { paths: [generated] }\n',
  ],
  [
    'events and filters as decided',
    'pull-request.yml',
    '  merge_group:\n    types: [checks_requested]\n',
    '',
  ],
  [
    'events and filters as decided',
    'repair.yml',
    '  workflow_dispatch:\n',
    '  push:\n  workflow_dispatch:\n',
  ],
  [
    'never pull_request_target or workflow_run',
    'pull-request.yml',
    '  pull_request:\n',
    '  pull_request_target:\n',
  ],
  [
    'never pull_request_target or workflow_run',
    'drift.yml',
    '  workflow_dispatch:',
    '  workflow_run: { workflows: [ci] }',
  ],
  ['no permission at the top', 'ci.yml', 'permissions: {}', 'permissions: read-all'],
  ['no permission at the top', 'ci.yml', 'permissions: {}\n', ''],
  ['the least permission per job', 'pull-request.yml', '      pull-requests: write\n', ''],
  ['the least permission per job', 'deploy-cluster.yml', 'contents: read', 'contents: write'],
  [
    'the least permission per job',
    'drift.yml',
    '      issues: write',
    '      issues: write\n      checks: read',
  ],
  ['the least permission per job', 'pull-request.yml', '    permissions: {}\n', ''],
  [
    'actions of others pinned by commit, their version beside it',
    'ci.yml',
    / # v7\.0\.1/.source,
    '',
  ],
  [
    'actions of others pinned by commit, their version beside it',
    'ci.yml',
    '@[0-9a-f]{40} # v7.0.1',
    '@v7 # v7.0.1',
  ],
  [
    'actions of others pinned by commit, their version beside it',
    'ci.yml',
    'actions/setup-node',
    'someone/setup-node',
  ],
  ['one pin per action', 'ci.yml', 'checkout@3', 'checkout@4'],
  [
    'the one local action, after a checkout',
    'drift.yml',
    './.github/actions/deploy',
    './.github/actions/other',
  ],
  ['the one local action, after a checkout', 'drift.yml', 'actions/checkout', 'actions/cache'],
  [
    'no expression in a script',
    'deploy-cluster.yml',
    "echo 'The next",
    "echo '${{ github.head_ref }} The plan",
  ],
  [
    'no credentials left by a checkout',
    'repair.yml',
    'persist-credentials: false',
    'persist-credentials: true',
  ],
  ['no credentials left by a checkout', 'ci.yml', '          persist-credentials: false\n', ''],
  ['a time limit on every job', 'deploy-cluster.yml', '    timeout-minutes: 5\n', ''],
  [
    'a time limit on every job',
    'deploy-cluster.yml',
    'timeout-minutes: 350',
    'timeout-minutes: 360',
  ],
  ['environments as decided', 'deploy-cluster.yml', '}}-approval', '}}'],
  [
    'environments as decided',
    'deploy-cluster.yml',
    '}}-approval',
    '}}-approval\n      deployment: false',
  ],
  [
    'environments as decided',
    'deploy-cluster.yml',
    '\n      name: ${{ inputs.environment }}',
    ` \${{ fromJSON('{"name":"starrocks"}') }}`,
  ],
  [
    'environments and groups of its own for each cluster',
    'deploy-cluster.yml',
    '${{ inputs.environment }}-approval',
    'starrocks-approval',
  ],
  [
    'environments and groups of its own for each cluster',
    'deploy-cluster.yml',
    '${{ inputs.environment }}-deploy',
    'starrocks-deploy',
  ],
  [
    'environments and groups of its own for each cluster',
    'repair.yml',
    "starrocks${{ inputs.cluster && format('-{0}', inputs.cluster) }}",
    'starrocks',
  ],
  [
    'each cluster deployed with the environment of its name',
    'deploy.yml',
    'cluster: ${{ matrix.cluster }}',
    "cluster: ''",
  ],
  [
    'each cluster deployed with the environment of its name',
    'deploy.yml',
    "environment: starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}",
    'environment: starrocks',
  ],
  [
    'the cluster of the environment, where machines are reached',
    'deploy-cluster.yml',
    '          cluster-name: ${{ inputs.cluster }}\n',
    '',
  ],
  [
    'the cluster of the environment, where machines are reached',
    'drift.yml',
    'cluster-name: ${{ matrix.cluster }}',
    'cluster-name: staging',
  ],
  [
    'secrets in jobs of the environment that holds them alone',
    'deploy-cluster.yml',
    "echo 'The next",
    "echo 'secrets",
  ],
  [
    'secrets in jobs of the environment that holds them alone',
    'drift.yml',
    'permissions: {}',
    'permissions: {}\nenv: { A: "${{ secrets.B }}" }',
  ],
  [
    'no secret for a pull request',
    'pull-request.yml',
    'mode: check',
    'mode: check\n          ssh-key: ${{ secrets.SSH_PRIVATE_KEY }}',
  ],
  [
    'no secret for a pull request',
    'pull-request.yml',
    '    timeout-minutes: 10',
    '    environment: { name: starrocks }\n    timeout-minutes: 10',
  ],
  ['literal concurrency groups, as decided', 'deploy-cluster.yml', '}}-deploy', '}}'],
  [
    'literal concurrency groups, as decided',
    'deploy-cluster.yml',
    'progress: false',
    'progress: true',
  ],
  ['literal concurrency groups, as decided', 'drift.yml', '}}-drift', '}}-deploy'],
  [
    'what a run came to, for other jobs',
    'deploy-cluster.yml',
    '      outcome: ${{ steps.deploy.outputs.outcome }}\n',
    '',
  ],
  [
    'what a run came to, for other jobs',
    'repair.yml',
    'steps.repair.outputs.changed }}',
    'steps.repair.outputs.patch }}',
  ],
  [
    'what a run came to, for other jobs',
    'drift.yml',
    '      changed: ${{ steps.drift.outputs.changed }}\n',
    '',
  ],
  [
    'literal concurrency groups, as decided',
    'drift.yml',
    'cancel-in-progress: false',
    'cancel-in-progress: true',
  ],
  [
    'literal concurrency groups, as decided',
    'deploy-cluster.yml',
    '    timeout-minutes: 5\n',
    '    timeout-minutes: 5\n    concurrency: starrocks-deploy\n',
  ],
  [
    'literal concurrency groups, as decided',
    'repair.yml',
    'permissions: {}',
    'permissions: {}\nconcurrency: starrocks-deploy',
  ],
  [
    'an approval that runs nothing but a word, only when there is something to approve',
    'deploy-cluster.yml',
    "echo 'The next job says who approved this run, if anybody did.'",
    './approve',
  ],
  [
    'an approval that runs nothing but a word, only when there is something to approve',
    'deploy-cluster.yml',
    "    if: needs.plan.outputs.changed == 'true'\n",
    '',
  ],
  [
    'an approval that runs nothing but a word, only when there is something to approve',
    'repair.yml',
    "needs-approval != 'false'",
    "needs-approval == 'true'",
  ],
  ['environments as decided', 'repair.yml', '}}-approval', '}}'],
  ['an approval that counts for one attempt', 'deploy-cluster.yml', ' && exit 1', ''],
  ['an approval that counts for one attempt', 'repair.yml', ' && exit 1', ''],
  [
    'an approval that counts for one attempt',
    'backup.yml',
    "needs.approve.result != 'success' || ",
    '',
  ],
  [
    'nothing but a look or a dry run without an approval',
    'repair.yml',
    '          dry-run: true\n',
    '',
  ],
  [
    'nothing but a look or a dry run without an approval',
    'backup.yml',
    '[clusters, approve]',
    'clusters',
  ],
  [
    'nothing but a look or a dry run without an approval',
    'window.yml',
    '          only-waiting: true\n',
    '',
  ],
  [
    'nothing but a look or a dry run without an approval',
    'drift.yml',
    'mode: drift',
    'mode: deploy',
  ],
  ['a deploy of what was approved', 'repair.yml', 'needs: [plan, approve]', 'needs: plan'],
  ['a deploy of what was approved', 'repair.yml', " || 'lost'", ''],
  ['a deploy of what was approved', 'deploy-cluster.yml', 'needs: [plan, approve]', 'needs: plan'],
  [
    'a deploy of what was approved',
    'deploy-cluster.yml',
    'needs: [plan, approve]',
    'needs: [plan, approve]\n    if: always()',
  ],
  ['a deploy of what was approved', 'deploy-cluster.yml', " || 'lost'", ''],
  [
    'a deploy of what was approved',
    'deploy-cluster.yml',
    "          approved: ${{ needs.plan.outputs.approval || 'lost' }}\n",
    '',
  ],
  [
    'runners of the repository variables, one for pull requests alone',
    'repair.yml',
    "${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}",
    'ubuntu-24.04',
  ],
  [
    'runners of the repository variables, one for pull requests alone',
    'pull-request.yml',
    'vars.STARROCKS_PULL_REQUEST_RUNNER',
    'vars.STARROCKS_RUNNER',
  ],
  [
    'runners of the repository variables, one for pull requests alone',
    'deploy-cluster.yml',
    "    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}\n    timeout-minutes: 5\n",
    '    runs-on: ubuntu-24.04\n    timeout-minutes: 5\n',
  ],
  [
    'runners of the repository variables, one for pull requests alone',
    'ci.yml',
    'on: ubuntu-24.04',
    'on: ubuntu-latest',
  ],
  [
    'a release only after all tests, also on real StarRocks',
    'release.yml',
    'needs: [tests, stories]',
    'needs: tests',
  ],
  [
    'a release only after all tests, also on real StarRocks',
    'release.yml',
    'release.mjs judge',
    'release.mjs pack',
  ],
  [
    'real StarRocks of each series that gets fixes, and the change to the next',
    'nightly.yml',
    '3.5.21',
    '3.5.20',
  ],
  ["the project's own jobs only where `scope` allows them", 'nightly.yml', ' && !inputs.part', ''],
  [
    "the project's own jobs only where `scope` allows them",
    'nightly.yml',
    "== 'public'",
    "!= 'public'",
  ],
  [
    "the project's own jobs only where `scope` allows them",
    'ci.yml',
    "    if: needs.scope.outputs.all == 'true'\n",
    '',
  ],
  [
    "the project's own jobs only where `scope` allows them",
    'release.yml',
    " && needs.tests.result == 'success'",
    '',
  ],
  [
    'a record of each run that was skipped for lack of a key',
    'drift.yml',
    'name: Not set up yet',
    'name: No key',
  ],
  [
    'a record of each run that was skipped for lack of a key',
    'backup.yml',
    '          skip-until-set-up: true\n',
    '',
  ],
  [
    'machines for the head of main only',
    'repair.yml',
    "    if: github.ref == 'refs/heads/main'\n",
    '',
  ],
  [
    'machines for the head of main only',
    'deploy-cluster.yml',
    "    if: github.ref == 'refs/heads/main'\n",
    '',
  ],
  ['machines for the head of main only', 'drift.yml', '          ref: main\n', ''],
  ['machines for the head of main only', 'deploy-cluster.yml', '          fetch-depth: 0\n', ''],
  [
    'inputs that action.yml knows, and all that it requires',
    'repair.yml',
    '          service: ',
    '          services: ',
  ],
  [
    'inputs that action.yml knows, and all that it requires',
    'drift.yml',
    '          mode: drift\n',
    '',
  ],
  ['a mode that exists', 'drift.yml', 'mode: drift', 'mode: watch'],
  [
    'every secret for whoever reaches machines',
    'deploy-cluster.yml',
    '          ssh-passphrase: ${{ secrets.SSH_PASSPHRASE }}\n',
    '',
  ],
  [
    'every secret for whoever reaches machines',
    'repair.yml',
    'secrets.STARROCKS_PASSWORD ',
    'secrets.PASSWORD ',
  ],
  [
    'every secret for whoever reaches machines',
    'repair.yml',
    '          starrocks-password-new: ${{ secrets.STARROCKS_PASSWORD_NEW }}\n',
    '',
  ],
  [
    'the verbs of the program, and a dry run unless somebody says otherwise',
    'repair.yml',
    ', password, history, destroy]',
    ', destroy]',
  ],
  [
    'the verbs of the program, and a dry run unless somebody says otherwise',
    'repair.yml',
    'password, history, destroy]',
    'password, destroy, rollback]',
  ],
  [
    'the verbs of the program, and a dry run unless somebody says otherwise',
    'repair.yml',
    'default: true',
    'default: false',
  ],
  [
    'the verbs of the program, and a dry run unless somebody says otherwise',
    'repair.yml',
    '        type: string\n        required: true',
    '        type: string',
  ],
  [
    'every answer of the person handed on',
    'repair.yml',
    'dry-run: ${{ inputs.dry-run }}',
    'dry-run: "false"',
  ],
  [
    'every answer of the person handed on',
    'repair.yml',
    '          before: ${{ inputs.before }}\n',
    '',
  ],
  [
    'every answer of the person handed on',
    'repair.yml',
    '          reason: ${{ inputs.reason }}\n',
    '',
  ],
  [
    'a gate that waits for all and passes with what succeeded or was skipped',
    'pull-request.yml',
    'always()\n    needs: [check, plan]',
    'always()\n    needs: [check]',
  ],
  [
    'a gate that waits for all and passes with what succeeded or was skipped',
    'pull-request.yml',
    'if: always()',
    'if: success()',
  ],
  [
    'outputs that the Action has',
    'deploy-cluster.yml',
    'steps.plan.outputs.changed',
    'steps.plan.outputs.differs',
  ],
  [
    'the history to compare a pull request with',
    'pull-request.yml',
    '          fetch-depth: 0\n',
    '',
  ],
  [
    'what is left behind kept, also when it failed or runs again',
    'deploy-cluster.yml',
    "if: always() && steps.deploy.outputs.report != ''",
    "if: steps.deploy.outputs.report != ''",
  ],
  [
    'what is left behind kept, also when it failed or runs again',
    'pull-request.yml',
    'if: failure() && ',
    'if: ',
  ],
  [
    'what is left behind kept, also when it failed or runs again',
    'repair.yml',
    'path: ${{ steps.repair.outputs.report }}',
    'path: generated',
  ],
  [
    'what is left behind kept, also when it failed or runs again',
    'deploy-cluster.yml',
    "name: deploy-${{ inputs.cluster && format('{0}-', inputs.cluster) }}",
    'name: deploy-',
  ],
  [
    'what is left behind kept, also when it failed or runs again',
    'repair.yml',
    " || endsWith(github.server_url, '.ghe.com')",
    ' || true',
  ],
  [
    'no failure overlooked',
    'deploy-cluster.yml',
    '      - id: deploy\n',
    '      - id: deploy\n        continue-on-error: true\n',
  ],
  [
    'no work blocked by an upload',
    'repair.yml',
    'continue-on-error: true',
    'continue-on-error: false',
  ],
  [
    'the keys of the bucket for whoever asks it',
    'drift.yml',
    'secrets.BACKUP_SECRET_KEY',
    'secrets.BACKUP_KEY',
  ],
  ['a schedule off the full hour', 'drift.yml', "'17 ", "'0 "],
  [
    'a schedule in a file of its own',
    'drift.yml',
    '  workflow_dispatch:\n',
    '  workflow_dispatch:\n  push:\n',
  ],
];

describe("the project's rules for its GitHub workflows", () => {
  it('are all met by the current workflow files', () => {
    expect(violations(real, action)).toEqual([]);
  });

  it.each(MUTATIONS)('catch an edit that breaks the rule "%s" in %s', (rule, file, from, to) => {
    const before = real.get(file) ?? '';
    const after = replaced(before, from, to);
    expect(after, `${JSON.stringify(from)} does not stand in ${file}`).not.toBe(before);
    const broken = violations(new Map(real).set(file, after), action).map(
      one => one.split(': ')[0],
    );
    expect(broken).toContain(rule);
  });

  it('each have a test edit that breaks them', () => {
    expect([...new Set(MUTATIONS.map(([rule]) => rule))].sort()).toEqual(Object.keys(RULES).sort());
  });
});

/** The digits of a pin change with each release, so a pattern matches them. */
function replaced(text: string, from: string, to: string): string {
  return from.includes('{40}') || from.includes('\\.')
    ? text.replace(new RegExp(from), to)
    : text.replace(from, () => to);
}
