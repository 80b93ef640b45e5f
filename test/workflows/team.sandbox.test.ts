import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import released from '#deploy/features/install/earlier-releases.json' with { type: 'json' };
import { clusterInSandbox } from '../e2e/cluster-in-sandbox.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { AS_DECLARED } from '../e2e/result-sentences.ts';
import { GitHubServer } from '../github/server.ts';
import { WITH_REVIEWERS } from '../github/settings.ts';
import { hasRelease } from '../old-release.ts';
import { hasTools, type Ran, Repository } from './act.ts';

const machines = await clusterInSandbox({ hosts: 1, env: { STANDIN_SPEED: '4' } });

const ref = 'refs/heads/main';
const GREEN = { check: 'success', plan: 'success', compile: 'skipped', gate: 'success' };
const COMPILED = { check: 'failure', plan: 'success', compile: 'success', gate: 'failure' };
const DEPLOYED = { clusters: 'success', plan: 'success', approve: 'success', deploy: 'success' };

describe.skipIf(!hasTools)('a team on GitHub, under a real runner', () => {
  let api: GitHubServer;
  let repository: Repository;
  let start: string;

  beforeAll(async () => {
    api = await GitHubServer.start();
    repository = new Repository(
      api,
      { SSH_PRIVATE_KEY: readFileSync(machines.project.keepKey(), 'utf8') },
      'init',
    );
    const defaults = {
      be_conf: { load_process_max_memory_limit_percent: 20 },
      be_env: { A: 'a' },
      fe_conf: { qe_slow_log_ms: 5001 },
    };
    repository.compile(
      clusterYaml(machines, {
        defaults,
        more: { allow_outage: true, variables: { query_timeout: 500 } },
      }),
    );
    repository.commit('the cluster');
    start = repository.head;
  });

  afterAll(async () => {
    repository?.remove();
    await api?.stop();
  });

  function resetMain(): void {
    repository.git('checkout', '-q', '-f', '-B', 'main', start);
    repository.push();
  }

  const yaml = (): string => readFileSync(join(repository.clone, 'cluster.yaml'), 'utf8');
  const EDITS = {
    ann: () => yaml().replace('percent: 20', 'percent: 21'),
    bob: () => yaml().replace('5001', '5002'),
  };

  /** Commits to a new branch from main. */
  function branch(name: string, change: () => void): void {
    repository.git('checkout', '-q', '-B', 'main', repository.main);
    change();
    repository.commit('Update cluster.yaml');
    repository.git('push', '-q', '--force', 'origin', `HEAD:refs/heads/${name}`);
  }

  const checks = (name: string, from?: string) =>
    repository.act('pull_request', 'pull-request.yml', repository.proposeBranch(7, name, from));
  const compileOn = (name: string) =>
    repository.act('workflow_dispatch', 'compile.yml', { ref: `refs/heads/${name}` });
  const deploy = () => repository.act('push', 'deploy.yml', { ref });
  const drift = () => repository.act('schedule', 'drift.yml', { ref, schedule: 'x' });
  const repair = (verb: string, more: object = {}) =>
    repository.act('workflow_dispatch', 'repair.yml', {
      ref,
      inputs: { verb, 'dry-run': 'false', reason: 'a test', ...more },
    });

  async function expectJobs(running: Promise<Ran>, jobs: object): Promise<Ran> {
    const ran = await running;
    expect(ran.jobs, ran.log).toMatchObject(jobs);
    return ran;
  }

  const compiledConf = (kind: string): string =>
    repository.git(
      'show',
      `HEAD:generated/hosts/${machines.host(0).address}/conf/${kind}/${kind}.conf`,
    );

  it.each([
    ['ann', 'bob'],
    ['bob', 'ann'],
  ] as const)(
    'merges the pull requests of %s and then %s, which conflict in generated/',
    async (first, second) => {
      resetMain();
      for (const name of [first, second]) branch(name, () => repository.compile(EDITS[name]()));
      repository.mergeBranch(first);
      expect(() => repository.mergeBranch(second)).toThrow();
      await expectJobs(compileOn(second), { compile: 'success' });
      await expectJobs(checks(second), GREEN);
      repository.mergeBranch(second);
      expect(compiledConf('be') + compiledConf('fe')).toMatch(
        /percent = 21.*qe_slow_log_ms = 5002/s,
      );
    },
  );

  it('gives a fork the patch, and no commit', async () => {
    resetMain();
    branch('fork', () => repository.write('cluster.yaml', EDITS.ann()));
    await expectJobs(checks('fork', 'somebody/infra'), { ...COMPILED, compile: 'skipped' });
    expect(repository.artifact('generated.patch', 'generated.patch')).toContain('percent = 21');
  });

  describe('with its cluster', () => {
    it('takes an edit in the browser to a verified deploy', async () => {
      resetMain();
      branch('patch-1', () => repository.write('cluster.yaml', EDITS.ann()));
      const edit = repository.head;
      await expectJobs(checks('patch-1'), COMPILED);
      expect(api.comments.at(-1)?.body).toMatch(/## .*20 → 21.*Approve workflows to run/s);
      // The click on "Approve workflows to run".
      await expectJobs(checks('patch-1'), GREEN);
      repository.mergeBranch('patch-1');
      expect(repository.git('diff', '--name-only', edit, 'HEAD', '--', ':!generated')).toBe('');
      const { summaries } = await expectJobs(deploy(), DEPLOYED);
      expect(summaries.at(-1)).toMatch(
        new RegExp(`${AS_DECLARED}.*Started by ada\\. Nobody approved this run\\.`, 's'),
      );
      expect(readFileSync(join(machines.host(0).deployDir, 'conf/be/be.conf'), 'utf8')).toContain(
        'percent = 21',
      );
    });

    let timeout = 500;
    const nextTimeout = (): string =>
      yaml().replace(/query_timeout: \d+/, `query_timeout: ${++timeout}`);

    function onMain(change: () => void): void {
      change();
      repository.commit('a change');
      repository.push();
    }

    it('watches it while main is stale, and refreshes main by one run', async () => {
      onMain(() => repository.write('cluster.yaml', nextTimeout()));
      const { annotations } = await expectJobs(drift(), { drift: 'success' });
      expect(annotations).toContainEqual(
        expect.objectContaining({
          level: 'warning',
          message: expect.stringContaining('the workflow `compile`'),
        }),
      );
      await expectJobs(compileOn('main'), { compile: 'success' });
      repository.mergeBranch(api.git.pulls[0]?.head ?? '');
      expect(repository.git('show', 'HEAD:generated/cluster.json')).toMatch(
        /"query_timeout": "?501/,
      );
    });

    it('refuses `stop` with a machine in `what` before anybody is asked', async () => {
      const { log } = await expectJobs(repair('stop', { what: machines.host(0).address }), {
        plan: 'failure',
        approve: 'skipped',
      });
      expect(log).toContain('stop does not take `what`');
    });

    it("on Free, refuses a writer's reboot, and with a list lets only the operator repair", async () => {
      api.settings.plan = 'free';
      repository.actor = 'will';
      expect((await expectJobs(repair('reboot'), { repair: 'failure' })).log).toContain(
        'E_NOT_ALLOWED',
      );
      onMain(() => repository.write('.github/operators', 'olga\n'));
      expect((await expectJobs(repair('unlock'), { repair: 'failure' })).log).toContain(
        'E_NOT_ALLOWED',
      );
      repository.actor = 'olga';
      await expectJobs(repair('unlock'), { repair: 'success' });
    });

    it("on Team, deploys a writer's merge only when the operator runs it again", async () => {
      api.settings.plan = 'team';
      api.settings.answers.set('environments/starrocks-approval', { protection_rules: [] });
      repository.actor = 'will';
      expect((await expectJobs(deploy(), { ...DEPLOYED, deploy: 'failure' })).log).toContain(
        'E_NOT_ALLOWED',
      );
      repository.actor = 'olga';
      expect((await expectJobs(deploy(), DEPLOYED)).log).toContain(
        'olga, an operator. Nobody approved',
      );
    });

    it("on Enterprise, deploys a writer's merge that the operator approves, and records both", async () => {
      api.settings.plan = 'enterprise';
      api.settings.answers.set('environments/starrocks-approval', WITH_REVIEWERS);
      repository.actor = 'will';
      repository.reviewer = async () => {
        api.settings.review('olga', 'approved');
        return true;
      };
      onMain(() => repository.compile(nextTimeout()));
      await expectJobs(deploy(), DEPLOYED);
      expect(
        JSON.parse(repository.artifact('deploy-1', 'starrocks-ha-deploy/record.json')),
      ).toMatchObject({
        authorization: 'Started by will. Approved by olga.',
      });
    });

    it.skipIf(!hasRelease('0.1.0')).each(Object.entries(released.releases))(
      'deploys with the workflows of %s, and names them as outdated',
      async (_, commit) => {
        repository.actor = 'olga';
        // Their jobs lack `actions: read`.
        api.settings.answers.set('actions/runs/1/approvals', 403);
        const old = (...args: string[]) => execFileSync('git', args, { encoding: 'utf8' });
        onMain(() => {
          // act knows neither key.
          for (const path of old('ls-tree', '--name-only', commit, '.github/workflows/').match(
            /.*\/deploy.*/g,
          ) ?? [])
            repository.write(
              path,
              old('show', `${commit}:${path}`).replaceAll(/^ +(queue|deployment): .*\n/gm, ''),
            );
          repository.compile(nextTimeout());
        });
        const { outputs, log } = await expectJobs(deploy(), { deploy: 'success' });
        const isNamed = /older than the program.*deploy(-cluster)?\.yml/.test(log);
        expect([outputs['deploy.outcome'], isNamed], log).toEqual(['changed', true]);
      },
    );

    it('tells the operator once that it is dead, and stays red', async () => {
      await machines.host(0).kill();
      for (const _ of ['first', 'second']) {
        const { outputs } = await expectJobs(drift(), { drift: 'failure' });
        expect([
          outputs['drift.outcome'],
          api.comments.filter(({ body }) => body.includes('@olga')).length,
        ]).toEqual(['differs', 1]);
      }
    });
  });
});
