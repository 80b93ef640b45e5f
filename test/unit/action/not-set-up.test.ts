import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { setClusterOfCommands } from '#compiler/base/command-text.ts';
import { missingSetupSteps, wasClusterSetUp } from '#deploy/action/not-set-up.ts';
import { BUNDLED_WORKFLOWS } from '#deploy/features/install/program-files.ts';
import { createGitHubClient } from '#deploy/remote/github/client.ts';
import { fetchRepositoryFeatures } from '#deploy/remote/github/repository-features.ts';
import { Project } from '../../e2e/project.ts';
import { GitHubServer } from '../../github/server.ts';
import { keyPair } from '../../sandbox/key-pair.ts';

let api: GitHubServer;

beforeEach(async () => {
  api = await GitHubServer.start();
});

afterEach(() => api.stop());

const github = () =>
  createGitHubClient({ token: 'token', repository: 'acme/infra', apiUrl: api.url });

function ran(
  workflow: string,
  name: string,
  how: 'with the key' | 'without a key' | 'failed',
): void {
  const conclusion = how === 'failed' ? 'failure' : 'success';
  const steps = [
    { name: 'Not set up yet', conclusion: how === 'without a key' ? 'success' : 'skipped' },
  ];
  api.runs.push({ workflow, head_sha: '', conclusion, jobs: [{ name, conclusion, steps }] });
}

describe('a cluster whose workflow has no SSH key', () => {
  it('counts as never set up if no earlier run had a key', async () => {
    expect(await wasClusterSetUp(github(), '')).toBe(false);
    ran('deploy.yml', 'cluster / plan', 'failed');
    ran('drift.yml', 'drift ', 'without a key');
    expect(await wasClusterSetUp(github(), '')).toBe(false);
  });

  it('counts as set up if an earlier run had a key, however many runs have failed since', async () => {
    ran('deploy.yml', 'cluster / plan', 'without a key');
    ran('drift.yml', 'drift', 'with the key');
    for (let count = 0; count < 200; count += 1) ran('drift.yml', 'drift', 'failed');
    expect(await wasClusterSetUp(github(), '')).toBe(true);
  });

  it('counts as set up only by its own runs, not by those of another cluster', async () => {
    ran('deploy.yml', 'staging / plan', 'with the key');
    ran('deploy.yml', 'cluster / plan', 'without a key');
    const answers = await Promise.all(
      ['', 'staging', 'eu'].map(folder => wasClusterSetUp(github(), folder)),
    );
    expect(answers).toEqual([false, true, false]);
  });

  it('causes an error, instead of counting as new, if GitHub refuses to list the runs', async () => {
    api.instead.push({ status: 403, value: { message: 'Resource not accessible by integration' } });
    await expect(wasClusterSetUp(github(), '')).rejects.toMatchObject({ status: 403 });
  });
});

it('the setup instructions for a cluster list only the missing steps, with the SSH key last', async () => {
  setClusterOfCommands(() => ['--cluster', 'eu']);
  onTestFinished(() => setClusterOfCommands(null));
  const project = new Project('');
  const declare = (host: string) =>
    project.compile(`cluster: lab
starrocks: { version: 4.1.8, password: true }
master_host: 10.0.0.1
default_replication_num: 1
hosts: [${host}]
`);
  const commands = async (isDone: boolean) => {
    const facts = {
      features: await fetchRepositoryFeatures(github(), 'acme/infra', 'github.com'),
      clusterFolder: 'eu',
      clusterYamlPath: join(project.folder, 'cluster.yaml'),
      generatedFolder: project.generated,
      workflows: new Map(Object.entries(BUNDLED_WORKFLOWS)),
      knownHostsFile: '',
      hasPassword: isDone,
      isSelfHosted: isDone,
    };
    return (await missingSetupSteps(github(), facts)).map(({ command }) => command);
  };
  try {
    declare('10.0.0.1');
    expect(await commands(false)).toEqual(
      [
        'npm run trust -- --cluster eu',
        '.github/operators',
        "environments/starrocks-eu'",
        'rulesets',
        'environments/starrocks-eu-approval',
        'STARROCKS_RUNNER',
        'STARROCKS_PASSWORD --env starrocks-eu',
        'SSH_PRIVATE_KEY --env starrocks-eu',
      ].map(part => expect.stringContaining(part)),
    );
    api.settings.plan = 'free';
    expect((await commands(false)).join()).not.toMatch(/environments|--env|rulesets/);
    api.settings.plan = 'enterprise';
    declare(
      `{ address: 10.0.0.1, ssh: { host_key: "${keyPair().public.split(' ', 2).join(' ')}" } }`,
    );
    api.settings.protect('starrocks-eu');
    expect(await commands(true)).toEqual([expect.stringContaining('SSH_PRIVATE_KEY')]);
  } finally {
    project.remove();
  }
});
