import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { lockedKey } from '../e2e/locked-key.ts';
import { AS_DECLARED } from '../e2e/result-sentences.ts';
import { formsOf, keyForms } from '../e2e/secret-forms.ts';
import { GitHubServer } from '../github/server.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { processTable } from '../process-table.ts';
import { GITHUB_TOKEN, hasTools, ILL_NAMED, type Ran, Repository, tools } from './act.ts';

const version = RECOMMENDED_RELEASE;
/** Contains characters that base64 and URLs write differently. */
const PASSWORD = 'marked+password/with=signs';
const PASSPHRASE = 'marked+phrase/of=the-key';

const describeUnderAct = hasTools ? describeInLab : describe.skip;

describeUnderAct('the workflows under a real runner', () => {
  let lab: Lab;
  let api: GitHubServer;
  let repository: Repository;
  let key: string;

  beforeAll(async () => {
    if (!hasTools)
      throw new Error(`act is not in WORKFLOW_TOOLS (${tools || 'not set'}): .ci/run builds it`);
    lab = await startLab({ hosts: 3, docker: true });
    await importStarRocks(lab, version);
    api = await GitHubServer.start();
    api.settings.administrators.add('ada');
    key = lockedKey(lab.privateKey, PASSPHRASE);
    const secrets = {
      SSH_PRIVATE_KEY: key,
      SSH_PASSPHRASE: PASSPHRASE,
      STARROCKS_PASSWORD: PASSWORD,
    };
    repository = new Repository(api, secrets);
  });

  afterAll(async () => {
    repository?.remove();
    await api?.stop();
    await lab?.stop();
  });

  const host = (index: number): LabHost => lab.host(index);
  const yaml = (defaults: Readonly<Record<string, unknown>> = {}, hosts = lab.hosts): string =>
    clusterYaml(lab, { version, hosts, defaults, password: true });
  const limit = (percent: number) => ({
    be_conf: { load_process_max_memory_limit_percent: String(percent) },
  });

  const pullRequest = (number = 7): Promise<Ran> =>
    repository.act('pull_request', 'pull-request.yml', {
      action: 'opened',
      ...repository.propose(number),
    });
  const merge = (told?: (line: string) => void): Promise<Ran> =>
    repository.act('push', 'deploy.yml', { ref: 'refs/heads/main', after: repository.head }, told);
  const repair = (verb: string, more: Record<string, unknown> = {}): Promise<Ran> =>
    repository.act('workflow_dispatch', 'repair.yml', {
      ref: 'refs/heads/main',
      inputs: { verb, hosts: '', service: '', 'dry-run': 'true', reason: 'a test', ...more },
    });
  const drift = (): Promise<Ran> =>
    repository.act('schedule', 'drift.yml', { ref: 'refs/heads/main', schedule: 'x' });

  const sql = (statement: string) =>
    host(0).run(
      `docker exec -e MYSQL_PWD='${PASSWORD}' starrocks-fe mysql -h 127.0.0.1 -P 9030 -u root -e "${statement}"`,
    );

  const forms = (): string[] => [
    ...[PASSWORD, PASSPHRASE, GITHUB_TOKEN].flatMap(formsOf),
    ...[key, lab.privateKey].flatMap(keyForms),
  ];
  /** Returns the forms of secrets that a run shows in its log, outputs, summaries, annotations or artifact. */
  const shownBy = (ran: Ran, artifact: string, ...more: string[]): string[] => {
    const kept = repository.artifacts(artifact).map(file => repository.artifact(artifact, file));
    const told = [
      ran.log,
      JSON.stringify(ran),
      ...kept,
      JSON.stringify([api.comments, api.issues]),
      ...more,
    ].join('\n');
    return forms().filter(form => told.includes(form));
  };

  const all = { clusters: 'success', plan: 'success', approve: 'success', deploy: 'success' };
  const planned = { clusters: 'success', plan: 'success', approve: 'skipped', deploy: 'skipped' };
  const looked = { plan: 'success', approve: 'skipped', repair: 'skipped' };
  const repaired = { plan: 'success', approve: 'success', repair: 'success' };
  const refused = { ...looked, plan: 'failure' };
  const watched = { clusters: 'success', drift: 'success' };

  describe('a pull request', () => {
    const green = { check: 'success', plan: 'success', compile: 'skipped', gate: 'success' };
    const lookAt = (change: () => void): Promise<Ran> => repository.trying(change, pullRequest);

    it('that creates a cluster gets one comment with the plan', async () => {
      repository.compile(yaml());
      repository.commit(ILL_NAMED);
      const { jobs, summaries, log, annotations } = await pullRequest();
      expect(jobs, log).toEqual(green);
      // A shell or the runner would run commands from these names of branch, title and commit.
      expect(annotations.filter(one => one.message.includes('forged'))).toEqual([]);
      expect(repository.everyFile().filter(file => file.endsWith('ill-named'))).toEqual([]);
      expect(api.comments.map(comment => comment.issue)).toEqual([7]);
      expect(api.comments[0]?.body).toContain(
        `bootstraps the cluster on 3 machines, with ${host(0).address} as its first FE`,
      );
      expect(summaries.join('\n')).toContain('**join 2 FEs, add 3 BEs, together**');
      repository.push();
    });

    it('that changes again gets its plan comment updated, and no second comment', async () => {
      await lookAt(() => repository.compile(yaml(limit(5))));
      expect(api.comments.map(comment => comment.body.includes('restarts 3 BEs'))).toEqual([true]);
    });

    it('whose generated/ is stale fails, with the place, the command and the patch', async () => {
      const { jobs, annotations, summaries } = await lookAt(() =>
        repository.write('cluster.yaml', yaml(limit(5))),
      );
      expect(jobs).toEqual({
        check: 'failure',
        plan: 'success',
        compile: 'skipped',
        gate: 'failure',
      });
      expect(annotations).toContainEqual(
        expect.objectContaining({ level: 'error', at: 'cluster.yaml:1' }),
      );
      expect(summaries.join('\n')).toContain('npm run compile');
      expect(repository.artifact('generated.patch', 'generated.patch')).toContain(
        '+load_process_max_memory_limit_percent = 5',
      );
      expect(api.comments[0]?.body).toContain('CAUTION');
    });

    it('that cannot be planned gets its earlier plan comment replaced by the failure', async () => {
      const { jobs, summaries } = await lookAt(() =>
        repository.write('cluster.yaml', `${yaml()}<<<<<<< HEAD`),
      );
      expect(jobs).toEqual({
        check: 'failure',
        plan: 'failure',
        compile: 'skipped',
        gate: 'failure',
      });
      const said = api.comments.map(({ body }) => body);
      expect(said).toEqual([expect.stringContaining('## ❌ lab: planning failed\n')]);
      expect(said[0]).toContain('The earlier plan in this comment is no longer valid.');
      expect(summaries.join('\n')).toContain('E_INVALID_CLUSTER');
    });

    it('whose cluster.yaml does not compile fails with an annotation at the faulty line', async () => {
      const { jobs, annotations } = await lookAt(() =>
        repository.write('cluster.yaml', yaml().replace('cluster:', 'clutser:')),
      );
      expect(jobs).toEqual({
        check: 'failure',
        plan: 'failure',
        compile: 'skipped',
        gate: 'failure',
      });
      expect(annotations).toContainEqual(
        expect.objectContaining({
          at: 'cluster.yaml:1',
          message: expect.stringContaining('clutser'),
        }),
      );
    });

    it('with an invalid address further down in cluster.yaml fails with an annotation at that line', async () => {
      const text = yaml()
        .replace(`"${host(2).address}"`, '"10.0.0.300"')
        .replace(`: ${host(2).address}`, ': 10.0.0.300');
      const line = text.split('\n').findIndex(one => one.includes('10.0.0.300')) + 1;
      expect(line).toBeGreaterThan(1);
      const { jobs, annotations } = await lookAt(() => repository.write('cluster.yaml', text));
      expect(jobs).toEqual({
        check: 'failure',
        plan: 'failure',
        compile: 'skipped',
        gate: 'failure',
      });
      expect(annotations).toContainEqual(
        expect.objectContaining({
          at: `cluster.yaml:${line}`,
          message: expect.stringContaining('10.0.0.300'),
        }),
      );
    });

    it('from a fork, whose token may not comment, gets its plan in the job summary', async () => {
      api.readOnly = true;
      const changes = [...api.changes];
      const { jobs, summaries } = await repository.trying(
        () => repository.compile(yaml(limit(5))),
        () => pullRequest(8),
      );
      api.readOnly = false;
      expect(jobs).toEqual(green);
      expect(api.changes).toEqual(changes);
      expect(summaries.join('\n')).toContain('restarts 3 BEs');
    });

    it('in a merge queue is checked and planned again, without a comment', async () => {
      const changes = [...api.changes];
      const { jobs, summaries, log } = await repository.trying(
        () => repository.compile(yaml(limit(5))),
        () => repository.act('merge_group', 'pull-request.yml', repository.queue()),
      );
      expect(jobs, log).toEqual(green);
      expect(api.changes).toEqual(changes);
      expect(summaries.join('\n')).toContain('restarts 3 BEs');
    });
  });

  describe('a merge', () => {
    it('deploys what was planned and approved, keeps the report, and shows no secret to anybody', async () => {
      const processes = new Set<string>();
      const ran = await merge(() => {
        for (const line of runningCommands()) processes.add(line);
      });
      expect(ran.jobs, ran.log).toEqual(all);
      expect(ran.outputs['deploy.outcome']).toBe('changed');
      // The summary must show the live plan that a person approves.
      const shown = ran.summaries.find(text => text.includes('📝 planned')) ?? '';
      expect(shown).toContain('\n### In this order\n');
      expect(shown).toMatch(/^\| \d+ \| \w+ starrocks-fe on .* \| 📝 planned \|/m);
      expect(repository.artifacts('deploy-1')).toContain('starrocks-ha-deploy/report.json');
      expect(shownBy(ran, 'deploy-1', ...processes)).toEqual([]);
      expect([...processes].some(line => line.includes('dist/index.cjs'))).toBe(true);
      for (const one of lab.hosts) {
        // The brackets keep the search from finding itself. The planted file proves that it finds anything at all.
        const patterns = forms().map(form => `-e '${form.replace(/[a-zA-Z]/g, '[$&]')}'`);
        const search = `grep -rl ${patterns.join(' ')} /opt/starrocks-ha /tmp /root /run /var/log 2>/dev/null`;
        const { stdout } = await one.run(
          `echo '${PASSPHRASE}' >/tmp/planted; ${search}; rm /tmp/planted`,
        );
        expect(stdout).toBe('/tmp/planted\n');
      }
    });

    it('that changes no machine ends after the plan, and asks for no approval', async () => {
      repository.write('README.md', 'hello\n');
      repository.commit('words');
      repository.push();
      const { jobs } = await merge();
      expect(jobs).toEqual(planned);
    });

    it('that a newer commit on main supersedes is not deployed, and the next run deploys the newer commit', async () => {
      repository.compile(yaml(limit(6)));
      repository.commit('first');
      repository.push();
      repository.compile(yaml(limit(7)));
      repository.commit('second');
      const second = repository.head;
      // Push between the plan of the first run and its deploy.
      repository.beforeCheckout(3, `git -C '${repository.clone}' push -q origin ${second}:main`);
      const first = await merge();
      expect(first.jobs, first.log).toEqual(all);
      expect(first.outputs['deploy.outcome']).toBe('superseded');
      expect(first.summaries.join('\n')).toContain('main has a newer commit');
      const next = await merge();
      expect([next.jobs, next.outputs['deploy.outcome']]).toEqual([all, 'changed']);
      const { stdout } = await host(0).run(
        'grep load_process_max /opt/starrocks-ha/conf/be/be.conf',
      );
      expect(stdout).toContain('= 7');
      // Somebody runs the first one again: it finds nothing to do.
      expect((await merge()).jobs).toEqual(planned);
    });

    it('that is cancelled midway says where it stopped, and is finished by the next one, though a runner dies', async () => {
      repository.compile(yaml(limit(8)));
      repository.commit('third');
      repository.push();
      const during = (act: () => void) => {
        let done = false;
        return (line: string) => {
          if (done || !line.includes('"jobID":"deploy"') || !line.includes('restart starrocks-be'))
            return;
          done = true;
          act();
        };
      };
      const cut = await merge(during(() => repository.cancel()));
      expect(cut.jobs).toEqual({ ...all, deploy: 'failure' });
      expect(shownBy(cut, 'deploy-1')).toEqual([]);
      const report = JSON.parse(repository.artifact('deploy-1', 'starrocks-ha-deploy/report.json'));
      expect(report.outcome).toBe('failed');
      expect(report.steps.map((step: { outcome: string }) => step.outcome)).toContain('not-begun');
      const dead = await merge(during(() => repository.die()));
      expect(dead.jobs).toEqual({ ...all, deploy: 'unfinished' });
      const last = await merge();
      expect([last.jobs, last.outputs['deploy.outcome']], last.log).toEqual([all, 'changed']);
      expect((await merge()).jobs).toEqual(planned);
    });

    it('is deployed even if a force push removed the commit that the machines run', async () => {
      repository.git('reset', '-q', '--soft', 'HEAD~1');
      repository.compile(yaml(limit(9)));
      repository.commit('third, written anew');
      repository.push();
      const ran = await merge();
      expect([ran.jobs, ran.outputs['deploy.outcome']], ran.log).toEqual([all, 'changed']);
      expect((await merge()).jobs).toEqual(planned);
    });

    it('on main is the only source of a deploy: a manual run from another branch skips every job', async () => {
      const elsewhere = { ref: 'refs/heads/other', inputs: { verb: 'plan' } };
      for (const workflow of ['deploy.yml', 'repair.yml', 'drift.yml']) {
        const { jobs } = await repository.act('workflow_dispatch', workflow, elsewhere);
        expect(new Set(Object.values(jobs))).toEqual(new Set(['skipped']));
      }
    });
  });

  describe('the manually dispatched repair workflow', () => {
    // The other verbs run in earnest below.
    it.each<[string, string, string]>([
      ['plan', 'converged', AS_DECLARED],
      ['drop', 'converged', 'nothing to drop'],
      ['adopt', 'converged', 'nothing to adopt'],
      ['diagnose', 'converged', 'is healthy'],
      ['stop', 'differs', '6 steps'],
    ])('runs %s as a dry run that changes nothing', async (verb, outcome, sentence) => {
      const ran = await repair(verb);
      expect([ran.jobs, ran.outputs['plan.outcome']], ran.log).toEqual([looked, outcome]);
      expect(ran.summaries.join('\n')).toContain(sentence);
    });

    it('destroy prints what a person would have to run, and runs nothing', async () => {
      const ran = await repair('destroy', { 'dry-run': 'false' });
      expect(ran.jobs).toEqual(looked);
      expect(ran.log).toContain('docker compose --project-directory');
      expect((await repair('verify')).outputs['plan.outcome']).toBe('converged');
    });

    it('logs become an artifact, with the secrets in them redacted', async () => {
      const url = encodeURIComponent(PASSWORD);
      const log = '/opt/starrocks-ha/log/fe/fe.log';
      await host(1).run(
        `cp ${log} /run/kept; echo "SET PASSWORD = '${PASSWORD}' ${url} ${PASSPHRASE} end" >>${log}`,
      );
      const ran = await repair('logs', { hosts: host(1).address });
      await host(1).run(`cat /run/kept >${log}`);
      expect(ran.jobs, ran.log).toEqual(looked);
      expect(
        repository.artifacts('logs-1').filter(file => file.includes('container.log')).length,
      ).toBe(2);
      const kept =
        repository.artifacts('logs-1').find(file => file.endsWith('starrocks-fe/fe.log')) ?? '';
      expect(repository.artifact('logs-1', kept)).toContain("SET PASSWORD = '***' *** *** end");
      expect(shownBy(ran, 'logs-1')).toEqual([]);
    });

    it('restart restarts one service of one host, and records the reason in the history', async () => {
      const wanted = {
        hosts: host(2).address,
        service: 'starrocks-be',
        'dry-run': 'false',
        reason: 'it felt slow',
      };
      const ran = await repair('restart', wanted);
      expect([ran.jobs, ran.outputs['repair.outcome']], ran.log).toEqual([repaired, 'changed']);
      expect(shownBy(ran, 'restart-1')).toEqual([]);
      const { stdout } = await host(2).run(
        'cat /opt/starrocks-ha/state/history/*.json | tail -n 1',
      );
      expect(JSON.parse(stdout)).toMatchObject({
        mode: 'restart',
        why: 'it felt slow',
        outcome: 'changed',
      });
    });

    it('stop and start take the whole cluster down and up again', async () => {
      const down = await repair('stop', { 'dry-run': 'false' });
      expect([down.jobs, down.outputs['repair.outcome']], down.log).toEqual([repaired, 'changed']);
      const up = await repair('start', { 'dry-run': 'false' });
      expect([up.jobs, up.outputs['repair.outcome']], up.log).toEqual([repaired, 'changed']);
      await expect
        .poll(async () => (await repair('verify')).outputs['plan.outcome'], {
          timeout: 60_000,
          interval: 1000,
        })
        .toBe('converged');
    });

    it('register brings back a BE that somebody dropped', async () => {
      await sql(`ALTER SYSTEM DROP BACKEND '${host(1).address}:9050'`);
      const ran = await repair('register', { 'dry-run': 'false' });
      expect([ran.jobs, ran.outputs['repair.outcome']], ran.log).toEqual([repaired, 'changed']);
      expect((await repair('verify')).outputs['plan.outcome']).toBe('converged');
    });

    it('refuses a restart for which no reason is given', async () => {
      const ran = await repair('restart', { 'dry-run': 'false', reason: ' ' });
      expect(ran.jobs).toEqual(refused);
      expect(ran.log).toContain('E_NO_REASON');
      expect(shownBy(ran, 'restart-1')).toEqual([]);
    });
  });

  describe('the drift workflow', () => {
    it('opens no issue while there is no drift', async () => {
      const { jobs, outputs } = await drift();
      expect([jobs, outputs['drift.outcome'], api.issues]).toEqual([watched, 'converged', []]);
    });

    it('opens no issue while the cluster is locked, and `unlock` frees the stale lock', async () => {
      await host(1).run(
        'setsid -f flock /opt/starrocks-ha/.lock sleep 600 </dev/null >/dev/null 2>&1',
      );
      await host(2).run('docker stop starrocks-be');
      const ran = await drift();
      expect([ran.jobs, ran.outputs['drift.outcome'], api.issues]).toEqual([watched, 'locked', []]);
      const shown = await repair('unlock');
      expect([shown.outputs['plan.outcome'], shown.summaries.join('\n')]).toEqual([
        'differs',
        expect.stringContaining(`${host(1).address} is locked by`),
      ]);
      expect((await repair('unlock', { 'dry-run': 'false' })).outputs['repair.outcome']).toBe(
        'changed',
      );
      await host(2).run('docker start starrocks-be');
    });

    it('opens one issue, keeps it up to date, and closes it', async () => {
      await host(1).run('docker stop starrocks-be');
      const first = await drift();
      expect([first.jobs, first.outputs['drift.outcome']], first.log).toEqual([
        { ...watched, drift: 'failure' },
        'differs',
      ]);
      expect(api.issues.map(issue => [issue.state, issue.body.includes(host(1).address)])).toEqual([
        ['open', true],
      ]);
      expect(shownBy(first, 'drift')).toEqual([]);
      await host(2).run('echo "# by hand" >> /opt/starrocks-ha/conf/fe/fe.conf');
      await drift();
      expect(api.issues.map(issue => issue.body.includes('conf/fe/fe.conf'))).toEqual([true]);
      expect((await repair('deploy', { 'dry-run': 'false' })).outputs['repair.outcome']).toBe(
        'changed',
      );
      expect((await drift()).outputs['drift.outcome']).toBe('converged');
      expect(api.issues.map(issue => issue.state)).toEqual(['closed']);
    });
  });

  describe('a second cluster in the same repository', () => {
    /** Nothing answers there, so a run that goes to this cluster cannot be mistaken for one that does not. */
    const staging = `cluster: lab-staging
starrocks: { version: ${version} }
master_host: 127.0.0.241
default_replication_num: 1
hosts: [{ address: 127.0.0.241, ssh: { port: 1, host_key: 'SHA256:2ZRVFwGrqbGm1z1ZqWLTqSvxKpRk0wQSbiD5eLxtdIA' } }]
`;

    it('has a plan, a deploy and an issue of its own, and the first one is left alone', async () => {
      await repository.trying(
        () => repository.compile(staging, 'clusters/staging'),
        async () => {
          const proposed = await pullRequest(9);
          expect(proposed.jobs, proposed.log).toEqual({
            check: 'success',
            plan: 'success',
            compile: 'skipped',
            gate: 'success',
          });
          expect(api.comments.filter(({ issue }) => issue === 9).map(({ body }) => body)).toEqual([
            expect.stringContaining('lab-staging: bootstraps the cluster on 1 machine'),
          ]);
          repository.push();
          const merged = await merge();
          expect(merged.jobs, merged.log).toEqual({
            clusters: 'success',
            'plan (staging)': 'failure',
            approve: 'skipped',
            deploy: 'skipped',
          });
          const seen = await drift();
          expect([seen.jobs, seen.outputs['drift.outcome']], seen.log).toEqual([
            { ...watched, 'drift (staging)': 'failure' },
            'converged',
          ]);
          expect(
            api.issues.filter(({ state }) => state === 'open').map(({ title }) => title),
          ).toEqual([expect.stringContaining('lab-staging')]);
          const asked = await repair('verify', { cluster: 'staging' });
          expect([asked.jobs, asked.log]).toEqual([
            refused,
            expect.stringContaining('127.0.0.241'),
          ]);
        },
      );
      repository.push();
    });
  });
});

const runningCommands = (): string[] => processTable().map(({ command }) => command);
