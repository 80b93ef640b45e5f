import { execFileSync, spawn } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { hasRelease, type OldRelease, unpackRelease } from '../old-release.ts';
import { independentTests } from '../story-runner.ts';
import { type ClusterOptions, clusterYaml } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

/** The sample cluster of version 0.1.0 had this release. */
const version = storyRelease('3.3.18');
const PROGRAM = '.github/actions/deploy/dist/index.cjs';

/** A repository and a cluster of an older release go on with this one: nobody touches a container without need. */
function updateRestartsNothing(release: OldRelease, lab: () => Lab): void {
  let folder: string;
  let cluster: LabCluster;
  let before: readonly string[];

  const run = (program: string, ...args: readonly string[]) =>
    new Promise<{ code: number | null; said: string }>(done => {
      const env = {
        PATH: process.env['PATH'],
        HOME: tmpdir(),
        NO_COLOR: '1',
        SSH_PRIVATE_KEY: lab().privateKey,
      };
      const child = spawn(program, args, { cwd: folder, env, stdio: ['ignore', 'pipe', 'pipe'] });
      let said = '';
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', chunk => (said += chunk));
      child.once('close', code => done({ code, said }));
    });
  const succeeds = async (program: string, ...args: readonly string[]): Promise<string> => {
    const { code, said } = await run(program, ...args);
    expect(code, said).toBe(0);
    return said;
  };
  const commit = (message: string): void => {
    const git = (...args: readonly string[]) =>
      execFileSync('git', ['-c', 'user.name=ann', '-c', 'user.email=ann@example.com', ...args], {
        cwd: folder,
      });
    git('add', '-A');
    git('commit', '-q', '--no-gpg-sign', '-m', message);
  };
  const declare = async (options: ClusterOptions): Promise<void> => {
    writeFileSync(join(folder, 'cluster.yaml'), clusterYaml(lab(), { version, ...options }));
    await succeeds('npm', 'run', '-s', 'compile');
    commit('Our cluster');
  };
  const byHand = async (command: string): Promise<void> => {
    for (const host of lab().hosts) {
      const { code, stderr } = await host.run(`cd ${host.deployDir} && ${command}`);
      expect(code, stderr).toBe(0);
    }
  };

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), `starrocks-ha-${release}-`));
    execFileSync('git', ['init', '-q', '-b', 'main'], { cwd: folder });
    cluster = new LabCluster(lab());
    if (release === '0.1.0') {
      unpackRelease(release, folder);
      appendFileSync(join(folder, '.git/info/exclude'), 'node_modules\n');
      symlinkSync(resolve('node_modules'), join(folder, 'node_modules'));
      commit('Copy the project');
      execFileSync('git', ['branch', 'copied'], { cwd: folder });
      return;
    }
    const source = mkdtempSync(join(tmpdir(), 'starrocks-ha-source-'));
    unpackRelease(release, source);
    const addresses = lab().hosts.map(({ address }) => address);
    await succeeds(
      'node',
      join(source, PROGRAM),
      'init',
      '--name',
      'lab',
      '--hosts',
      addresses.join(),
      '--yes',
    );
    rmSync(source, { recursive: true });
  });

  afterAll(() => {
    cluster?.remove();
    rmSync(folder, { recursive: true, force: true });
  });

  it("the old starrocks-ha release deploys a cluster from a repository that also has the user's own files", async () => {
    writeFileSync(join(folder, '.github/workflows/ci.yml'), 'name: ours\n');
    appendFileSync(join(folder, 'README.md'), '\n## Our on-call rota\n');
    await declare({ password: 'default', firewall: 'default' });
    await succeeds('npm', 'run', '-s', 'deploy', '--', ...(release === '0.1.0' ? [] : ['--yes']));
    await cluster.client();
    before = await cluster.containers();
    expect(before).toHaveLength(2 * lab().hosts.length);
  });

  it("updating the repository to this release announces no restart and keeps the user's own files", async () => {
    const said =
      release === '0.1.0'
        ? await succeeds('node', resolve(PROGRAM), 'migrate', '--copied-in', 'copied', '--yes')
        : await succeeds('npm', 'run', '-s', 'update', '--', resolve('.'), '--yes');
    // be.conf has not changed since 0.4.0.
    expect(said.replace(/\s+/g, ' ')).toMatch(
      release === '0.4.0'
        ? /restarts no node\. /
        : /restarts no node; .*3 BEs take over .* at their next restart/,
    );
    if (existsSync(join(folder, 'node_modules'))) rmSync(join(folder, 'node_modules'));
    commit('Update');
    expect(readFileSync(join(folder, '.github/workflows/ci.yml'), 'utf8')).toBe('name: ours\n');
    expect(readFileSync(join(folder, 'README.md'), 'utf8')).toContain('## Our on-call rota');
  });

  it("the first deploy after the update asks for the decisions on root's password and the ports, and no deploy restarts a node", async () => {
    const undecided = await run('npm', 'run', '-s', 'deploy', '--', '--yes');
    expect(undecided).toEqual({ code: 2, said: expect.stringContaining('root has no password') });
    expect(undecided.said).toContain('`firewall: true`');
    await declare({ password: false, firewall: true });
    await succeeds('npm', 'run', '-s', 'deploy', '--', '--yes');
    expect(await cluster.containers()).toEqual(before);
    await succeeds('npm', 'run', '-s', 'plan');
  });

  it('a manual `docker compose up -d` after the update restarts no node', async () => {
    await byHand('docker compose up -d');
    expect(await cluster.containers()).toEqual(before);
  });

  it('containers created by the old release come back with the updated files after `docker restart`', async () => {
    for (const host of lab().hosts) {
      expect((await host.run('docker restart starrocks-be starrocks-fe')).code).toBe(0);
      await expect
        .poll(async () => (await run('npm', 'run', '-s', 'status')).code, {
          timeout: patience(120_000),
        })
        .toBe(0);
    }
    before = await cluster.containers();
  });

  it('after the update, a changed FE setting restarts each FE and no BE, even with a manual `docker compose up`', async () => {
    await declare({ defaults: { fe_env: { TZ: 'UTC' } } });
    await succeeds('npm', 'run', '-s', 'deploy', '--', '--yes');
    await byHand('docker compose up -d');
    const after = await cluster.containers();
    const touched = after
      .filter(line => !before.includes(line))
      .map(line => line.split(' ').slice(0, 2).join(' '));
    expect(touched).toEqual(lab().hosts.map(({ address }) => `${address} starrocks-fe`));
    await cluster.expectAllRows();
  });

  epilogue(() => ({
    hosts: lab().hosts,
    project: { folder, env: { SSH_PRIVATE_KEY: lab().privateKey } },
    client: () => cluster.client(),
  }));
}

describeInLab('an update of starrocks-ha', () => {
  independentTests();

  describe.skipIf(!hasRelease('0.1.0')).each(['0.1.0', '0.2.0', '0.3.0', '0.4.0'] as const)(
    'from release %s',
    release => {
      let lab: Lab;

      beforeAll(async () => {
        lab = await startLab({ hosts: 3, docker: true });
        await importStarRocks(lab, version);
      });

      afterAll(() => lab?.stop());

      updateRestartsNothing(release, () => lab);
    },
  );
});
