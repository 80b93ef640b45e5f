import { NoOperationTraceWriter, parseWorkflow } from '@actions/workflow-parser';
import { describe, expect, it } from 'vitest';
import { BUNDLED_WORKFLOWS } from '#deploy/features/install/program-files.ts';
import { planUpdate } from '#deploy/features/install/repository-update.ts';
import {
  gitHubSecretsOf,
  secretGapsOf,
  withSecretsOfCluster,
} from '#deploy/features/install/workflow-secrets.ts';
import { side, three, yaml } from '../unit/planner/review/sides.ts';

const bucket = (name: string, keys: string): string =>
  `{ location: s3://${name}/all, properties: { aws.s3.region: eu-west-1 }, secrets: { aws.s3.access_key: ${keys}_ID, aws.s3.secret_key: ${keys}_KEY } }`;

const clusterWith = (more: string) =>
  side(yaml(three, more).replace('3.3.18', '4.1.8, password: DB_PASSWORD')).json;
const withLogin = clusterWith('images: { login: { user: ci, password: REGISTRY_TOKEN } }\n');
const withAll = clusterWith(`images: { login: { user: ci, password: REGISTRY_TOKEN } }
defaults: { fe_secrets: { a_password: LDAP_PASSWORD } }
shared_data: ${bucket('lake', 'LAKE')}
backup: ${bucket('copies', 'COPY')}
`);

const released = new Map(Object.entries(BUNDLED_WORKFLOWS));
const DEPLOY = '.github/workflows/deploy-cluster.yml';
const deploy = released.get(DEPLOY) ?? '';
const DEPLOY_STEP = '      - id: deploy\n';

const gapsIn = (text: string) =>
  secretGapsOf(withLogin, new Map([[DEPLOY, text]])).map(({ job }) => job);
const withStepKey = (key: string): string =>
  deploy.replace(DEPLOY_STEP, () => `${DEPLOY_STEP}        ${key}\n`);

describe('the secrets that the workflows must pass', () => {
  it('are only those that each job needs', () => {
    const lacking = secretGapsOf(withAll, released).map(
      ({ path, job, missing }) =>
        `${path.split('/').at(-1)} ${job}: ${Object.keys(missing).toSorted().join(' ')}`,
    );
    expect(lacking).toEqual([
      'backup.yml backup: COPY_ID COPY_KEY',
      'deploy-cluster.yml plan: LAKE_ID LAKE_KEY',
      'deploy-cluster.yml deploy: LAKE_ID LAKE_KEY LDAP_PASSWORD REGISTRY_TOKEN',
      'drift.yml drift: COPY_ID COPY_KEY',
      'repair.yml plan: COPY_ID COPY_KEY LAKE_ID LAKE_KEY',
      'repair.yml repair: COPY_ID COPY_KEY LAKE_ID LAKE_KEY LDAP_PASSWORD REGISTRY_TOKEN',
    ]);
  });

  it('include those of the scheduled run once the cluster has a restart window', () => {
    const gaps = secretGapsOf({ ...withLogin, restart_window: '02:00-05:00 UTC' }, released);
    expect(gaps.map(({ job }) => job)).toEqual(['deploy', 'repair', 'window']);
  });

  it.each([
    ['the step', withStepKey('env: { REGISTRY_TOKEN: "${{ env.REGISTRY_TOKEN }}" }'), []],
    [
      'a variable of this cluster alone',
      withStepKey('env: { REGISTRY_TOKEN__ANALYTICS: "${{ secrets.A }}" }'),
      [],
    ],
    ['the whole workflow', `${deploy}env:\n  REGISTRY_TOKEN: \${{ secrets.A }}\n`, []],
    [
      'an expression that computes all variables',
      withStepKey('env: ${{ fromJSON(secrets.ALL) }}'),
      [],
    ],
    ['only a comment', withStepKey('# REGISTRY_TOKEN: ${{ secrets.REGISTRY_TOKEN }}'), ['deploy']],
    [
      'only another job',
      deploy.replace('  plan:\n', '  plan:\n    env: { REGISTRY_TOKEN: a }\n'),
      ['deploy'],
    ],
  ])('are judged if they come from %s', (_, text, jobs) => {
    expect(gapsIn(text)).toEqual(jobs);
  });

  it('include the password, if somebody has removed its input', () => {
    const text = deploy.replace(/^.*starrocks-password.*\n/m, '');
    expect(secretGapsOf(withLogin, new Map([[DEPLOY, text]]))[0]).toMatchObject({
      job: 'plan',
      missing: { DB_PASSWORD: '${{ secrets.STARROCKS_PASSWORD }}' },
    });
  });

  it('are not taken for passed in a file that is no YAML', () => {
    expect(() => gapsIn(withStepKey('  env: a: b'))).toThrow(
      /deploy-cluster\.yml is not valid YAML in line \d+/,
    );
  });
});

it.each([
  ['as released', deploy, ['STARROCKS_PASSWORD', 'REGISTRY_TOKEN']],
  [
    'another secret',
    withStepKey('env: { REGISTRY_TOKEN: "${{secrets.HUB}}" }'),
    ['STARROCKS_PASSWORD', 'HUB'],
  ],
  [
    'no secret',
    withStepKey('env: { REGISTRY_TOKEN: "${{ env.FROM_VAULT }}" }'),
    ['STARROCKS_PASSWORD'],
  ],
])('GitHub needs the secrets that the workflows name: %s', (_, text, names) => {
  expect(gitHubSecretsOf(withLogin, new Map([[DEPLOY, text]]))).toEqual(names);
});

describe('the lines that pass secrets', () => {
  it.each([
    ...released,
    ['crlf.yml', deploy.replaceAll('\n', '\r\n')],
    ['flow.yml', withStepKey('env: { A: b }')],
    ['empty-flow.yml', withStepKey('env: {}')],
  ])("close every gap of %s once, in a form that GitHub's parser takes", (name, text) => {
    const content = withSecretsOfCluster(name, text, withAll);
    expect(secretGapsOf(withAll, new Map([[name, content]]))).toEqual([]);
    expect(
      parseWorkflow({ name, content }, new NoOperationTraceWriter()).context.errors.getErrors(),
    ).toEqual([]);
    expect(withSecretsOfCluster(name, content, withAll)).toBe(content);
    expect(new Set(content.match(/\r?\n/g)).size).toBe(1);
  });

  it('are left to a person in a step with an alias', () => {
    const text = withStepKey('env: *ours').replace(
      'permissions: {}\n',
      'permissions: {}\nenv: &ours { A: b }\n',
    );
    expect(() => withSecretsOfCluster(DEPLOY, text, withLogin)).toThrow('does not edit');
  });

  it('stay through an update, which still replaces the workflows', () => {
    const edited = (texts: ReadonlyMap<string, string>) =>
      new Map([...texts].map(([path, text]) => [path, withSecretsOfCluster(path, text, withAll)]));
    const newer = new Map([...released].map(([path, text]) => [path, `# A new line\n${text}`]));
    const releaseOf = (texts: ReadonlyMap<string, string>) => ({
      version: '9.9.9',
      changelog: '',
      action: {},
      workflows: Object.fromEntries(texts),
    });
    expect(
      planUpdate(releaseOf(released), releaseOf(newer), edited(released), {
        mayWriteWorkflows: true,
      }),
    ).toEqual({
      filesToWrite: edited(newer),
      filesToRemove: [],
      manualWorkflowChanges: [],
    });
    expect(
      planUpdate(releaseOf(newer), releaseOf(newer), edited(newer), { mayWriteWorkflows: true })
        .filesToWrite.size,
    ).toBe(0);
  });
});
