import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { findClusters } from '#compiler/command/find-clusters.ts';
import { compile } from '#compiler/compile.ts';
import {
  clustersChangedSinceLastSuccess,
  hasBackupConfigured,
} from '#deploy/action/changed-clusters.ts';
import { GitHubServer } from '../../github/server.ts';
import { gitIn } from '../remote/repository/git-in.ts';

const before = process.cwd();
let folder: string;
let api: GitHubServer;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-touched-'));
  process.chdir(folder);
  git('init', '-q', '-b', 'main');
  commit('cluster.yaml', 'clusters/staging/cluster.yaml', 'clusters/staging-eu/cluster.yaml');
  api = await GitHubServer.start();
  ran('success');
});

afterEach(async () => {
  process.chdir(before);
  rmSync(folder, { recursive: true });
  await api.stop();
});

const git = (...args: string[]) => gitIn(folder, ...args);

const ran = (conclusion: 'success' | 'failure', head_sha = git('rev-parse', 'HEAD')) =>
  api.runs.push({ workflow: 'deploy.yml', head_sha, conclusion });

function commit(...files: string[]): void {
  for (const file of files) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, `a change of ${file}\n`, { flag: 'a' });
  }
  git('add', '-A');
  git('commit', '-q', '--no-gpg-sign', '-m', 'a change');
}

/** The clusters that a run visits; '' is the one at the top. */
async function touched(more: Readonly<Record<string, string>> = {}): Promise<string[]> {
  const env = {
    GITHUB_API_URL: api.url,
    GITHUB_REPOSITORY: 'acme/infra',
    GITHUB_EVENT_NAME: 'push',
    GITHUB_WORKFLOW_REF: 'acme/infra/.github/workflows/deploy.yml@refs/heads/main',
    ...more,
  };
  return (await clustersChangedSinceLastSuccess(findClusters('.'), 'token', env)).map(
    cluster => cluster.folderName ?? '',
  );
}

const ALL = ['', 'staging', 'staging-eu'];

describe('the deploy workflow selects', () => {
  it('the clusters whose files have changed since the last successful deploy', async () => {
    commit('README.md');
    expect(await touched()).toEqual([]);
    commit('clusters/staging/cluster.yaml', 'clusters/staging/generated/cluster.json');
    commit('README.md');
    expect(await touched()).toEqual(['staging']);
    commit('generated/README.md');
    expect(await touched()).toEqual(['', 'staging']);
  });

  it('the cluster of a failed deploy after its commit is reverted, although the files are as before', async () => {
    commit('clusters/staging/cluster.yaml');
    ran('failure');
    git('revert', '--no-edit', '--no-gpg-sign', 'HEAD');
    expect(await touched()).toEqual(['staging']);
    ran('success');
    commit('README.md');
    expect(await touched()).toEqual([]);
  });

  it('all clusters if a force push has removed the commit of a failed deploy', async () => {
    commit('clusters/staging/cluster.yaml');
    ran('failure');
    git('reset', '-q', '--hard', 'HEAD~1');
    expect(await touched()).toEqual(ALL);
  });

  it('only the cluster that a merged branch changed, not one that main changed and deployed meanwhile', async () => {
    git('branch', 'side');
    commit('cluster.yaml');
    ran('success');
    git('checkout', '-q', 'side');
    commit('clusters/staging/cluster.yaml');
    git('checkout', '-q', 'main');
    git('merge', '-q', '--no-gpg-sign', '-m', 'a merge', 'side');
    expect(await touched()).toEqual(['staging']);
  });

  it('both clusters when a file moves from one cluster to another', async () => {
    commit('clusters/staging/generated/host');
    ran('success');
    mkdirSync('clusters/staging-eu/generated');
    renameSync('clusters/staging/generated/host', 'clusters/staging-eu/generated/host');
    commit();
    expect(await touched()).toEqual(['staging', 'staging-eu']);
  });

  it('all clusters if the trusted host keys have changed', async () => {
    commit('.github/known_hosts');
    expect(await touched()).toEqual(ALL);
  });

  it('all clusters if it is started by hand or the last deployed commit is unknown', async () => {
    expect(await touched({ GITHUB_EVENT_NAME: 'workflow_dispatch' })).toEqual(ALL);
    api.runs = [];
    expect(await touched()).toEqual(ALL);
    ran('success', '0123456789012345678901234567890123456789');
    expect(await touched()).toEqual(ALL);
    api.instead.push({ status: 403, value: { message: 'Resource not accessible by integration' } });
    expect(await touched()).toEqual(ALL);
  });

  it('the only cluster of a repository at every push', async () => {
    git('rm', '-r', '-q', 'clusters');
    commit('README.md');
    ran('success');
    expect(await touched()).toEqual(['']);
  });
});

it('the backup workflow selects clusters with a backup location, and those whose cluster.json is invalid', () => {
  const bucket =
    'backup: { location: "s3://b/a", properties: { aws.s3.region: eu-central-1 }, secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY } }';
  const declared = `cluster: lab
starrocks: { version: 4.1.8 }
master_host: 10.0.0.1
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
`;
  const json = (text: string) =>
    compile({ file: 'cluster.yaml', text, previous: null }).clusterJson;
  const compiled = { one: json(declared), two: json(`${declared}${bucket}`), three: 'broken' };
  for (const [name, content] of Object.entries(compiled)) {
    mkdirSync(name);
    writeFileSync(join(name, 'cluster.json'), JSON.stringify(content));
  }
  const names = [...Object.keys(compiled), 'never-compiled'];
  expect(names.filter(generated => hasBackupConfigured({ generatedFolder: generated }))).toEqual([
    'two',
    'three',
  ]);
});
