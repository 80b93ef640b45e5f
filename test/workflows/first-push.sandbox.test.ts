import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { clusterInSandbox } from '../e2e/cluster-in-sandbox.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { GitHubServer } from '../github/server.ts';
import { hasTools, type Ran, Repository } from './act.ts';
import { PASSED_STORY_JOBS } from './story-jobs.ts';

/** Each cluster of these stories has one of its machines. */
const machines = await clusterInSandbox({ env: { STANDIN_SPEED: '4' } });

const NOT_SET_UP = { clusters: 'success', plan: 'success', approve: 'skipped', deploy: 'skipped' };
const DEPLOYED = { ...NOT_SET_UP, approve: 'success', deploy: 'success' };
const NO_TESTS = { scope: 'success', test: 'skipped', lab: 'skipped', stories: 'skipped' };

describe.skipIf(!hasTools)('the workflows in a new GitHub account, under a real runner', () => {
  let api: GitHubServer;
  let repository: Repository;

  function beginWith(start: 'project' | 'template' | 'init'): void {
    beforeAll(async () => {
      api = await GitHubServer.start();
      repository = new Repository(api, {}, start);
      // The project's tests install packages and start containers, so here they only say that they would run.
      for (const name of ['npm', 'docker', 'sudo'])
        repository.tool(name, `echo "${name} $*" >>'${repository.folder}/said'`);
    });
    afterAll(async () => {
      repository?.remove();
      await api?.stop();
    });
  }

  const ref = 'refs/heads/main';
  const pushed = (workflow: string): Promise<Ran> =>
    repository.act('push', workflow, { ref, before: '0'.repeat(40) });
  const scheduled = (workflow: string, isPrivate = false): Promise<Ran> =>
    repository.act('schedule', workflow, {
      ref,
      schedule: 'x',
      repository: { private: isPrivate },
    });
  const proposed = (workflow: string): Promise<Ran> =>
    repository.act('pull_request', workflow, { action: 'opened', ...repository.propose(7) });
  const merged = (): Promise<Ran> => {
    repository.push();
    return pushed('deploy.yml');
  };
  const setKey = () =>
    repository.setSecrets({ SSH_PRIVATE_KEY: readFileSync(machines.project.keepKey(), 'utf8') });

  /** Edits cluster.yaml, compiles and commits. */
  function declare(machine: number, percent: number, staging = ''): void {
    const defaults = { be_conf: { load_process_max_memory_limit_percent: String(percent) } };
    const more = { cluster: staging || 'lab', allow_outage: true };
    const text = clusterYaml(machines, { hosts: [machines.host(machine)], defaults, more });
    repository.compile(text, staging && `clusters/${staging}`);
    repository.commit('the cluster');
  }

  const percentOn = (machine: number): number => {
    const conf = readFileSync(join(machines.host(machine).deployDir, 'conf/be/be.conf'), 'utf8');
    return Number(/load_process_max_memory_limit_percent = (\d+)/.exec(conf)?.[1]);
  };

  async function expectNotSetUp(): Promise<string> {
    const { jobs, summaries, annotations, log } = await pushed('deploy.yml');
    expect(jobs, log).toEqual(NOT_SET_UP);
    expect(annotations.map(({ level }) => level)).toEqual(['notice']);
    expect(summaries).toEqual([expect.stringContaining('is not set up yet')]);
    return summaries.join();
  }

  async function expectTwoMerges(machine: number): Promise<void> {
    setKey();
    const first = await merged();
    expect([first.jobs, percentOn(machine)], first.log).toEqual([DEPLOYED, 20]);
    declare(machine, 21);
    const second = await merged();
    expect([second.jobs, percentOn(machine)], second.log).toEqual([DEPLOYED, 21]);
  }

  describe('this repository, pushed as it is', () => {
    beginWith('project');

    it('runs its tests', async () => {
      const { jobs, log } = await pushed('ci.yml');
      expect(jobs, log).toEqual({
        scope: 'success',
        test: 'success',
        lab: 'success',
        ...PASSED_STORY_JOBS,
      });
      expect(repository.said()).toContainEqual(expect.stringMatching(/ --only lint,quick$/));
    });

    it('deploys nothing, and says which steps are missing, with their commands', async () => {
      const summary = await expectNotSetUp();
      expect(summary).toMatch(
        /npm run trust.*environments\/starrocks-approval.*gh secret set SSH_PRIVATE_KEY/s,
      );
    });

    it('starts no long job at night while it is private', async () => {
      const { jobs, summaries, log } = await scheduled('nightly.yml', true);
      const started = Object.keys(jobs).filter(job => jobs[job] !== 'skipped');
      expect([started, summaries], log).toEqual([
        ['scope'],
        [expect.stringContaining('STARROCKS_NIGHTLY')],
      ]);
    });

    it.each(['drift.yml', 'backup.yml', 'update.yml'])(
      'runs the scheduled %s without a failure, an issue or a comment',
      async workflow => {
        const { jobs, summaries, log } = await scheduled(workflow);
        expect(Object.values(jobs), log).not.toContain('failure');
        expect([summaries.length, api.changes]).toEqual([1, []]);
      },
    );

    it("comments on a pull request with real machines that it creates a cluster, and skips the project's tests", async () => {
      declare(0, 20);
      const { jobs, log } = await proposed('pull-request.yml');
      expect(jobs, log).toEqual({
        check: 'success',
        plan: 'success',
        compile: 'skipped',
        gate: 'success',
      });
      expect(api.comments[0]?.body).toContain('lab: bootstraps the cluster on 1 machine');
      const tests = await proposed('ci.yml');
      expect([tests.jobs, tests.summaries], tests.log).toEqual([
        NO_TESTS,
        [expect.stringContaining('about the cluster')],
      ]);
    });

    it('deploys two merges in a row once the SSH key secret is set', () => expectTwoMerges(0));

    it('skips the nightly tests once it manages a real cluster', async () => {
      const { jobs, summaries, log } = await scheduled('nightly.yml');
      expect(
        Object.keys(jobs).filter(job => jobs[job] !== 'skipped'),
        log,
      ).toEqual(['scope']);
      expect(summaries).toEqual([expect.stringContaining('looks after a real cluster')]);
    });

    it('fails the deploy and drift workflows if the SSH key secret is removed later', async () => {
      repository.setSecrets({});
      expect((await pushed('deploy.yml')).jobs).toEqual({ ...NOT_SET_UP, plan: 'failure' });
      const { jobs, log } = await scheduled('drift.yml');
      expect([jobs['drift'], log]).toEqual([
        'failure',
        expect.stringContaining('Earlier runs have reached'),
      ]);
    });
  });

  describe('a repository made from the template', () => {
    beginWith('template');

    it('skips the tests of starrocks-ha itself, and says why', async () => {
      const { jobs, summaries, log } = await pushed('ci.yml');
      expect([jobs, summaries], log).toEqual([
        NO_TESTS,
        [expect.stringContaining('made from the template')],
      ]);
    });

    it('skips the deploy with a notice that it is not set up yet', async () => {
      await expectNotSetUp();
    });
  });

  describe('a repository made by `init`', () => {
    beginWith('init');

    it('skips the deploy with a notice that it is not set up yet, even before its first compile', async () => {
      expect(await expectNotSetUp()).toContain('npm run compile');
    });

    it('deploys two merges in a row once it has a cluster and the SSH key secret', async () => {
      declare(1, 20);
      await expectTwoMerges(1);
    });

    it('deploys the revert of a failed deploy to its second cluster', async () => {
      // This team needs the artifact, so that its upload can fail the job.
      const workflow = '.github/workflows/deploy-cluster.yml';
      repository.write(
        workflow,
        readFileSync(join(repository.clone, workflow), 'utf8').replaceAll(
          /^ +continue-on-error.*\n/gm,
          '',
        ),
      );
      declare(2, 20, 'staging');
      const first = await merged();
      expect(first.jobs['deploy (staging)'], first.log).toBe('success');
      declare(2, 30, 'staging');
      // The job fails at its last step, when the machine has the change already.
      const artifact = join(repository.folder, 'artifacts/deploy-staging-1');
      rmSync(artifact, { recursive: true });
      writeFileSync(artifact, '');
      expect([(await merged()).jobs['deploy (staging)'], percentOn(2)]).toEqual(['failure', 30]);
      rmSync(artifact);
      repository.git('revert', '--no-edit', 'HEAD');
      const { jobs, summaries, log } = await merged();
      expect([jobs['deploy (staging)'], jobs['plan'], percentOn(2)], log).toEqual([
        'success',
        undefined,
        20,
      ]);
      expect(summaries[0]).toContain('Left out, as unchanged since the last successful run: lab');
    });
  });
});
