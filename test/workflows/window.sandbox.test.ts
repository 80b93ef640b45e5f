/** A change is merged at noon, and the workflow `window` restarts its node at night. Each test continues from the one before. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { clusterInSandbox } from '../e2e/cluster-in-sandbox.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { GitHubServer } from '../github/server.ts';
import { WITH_REVIEWERS } from '../github/settings.ts';
import { describeUnless } from '../left-out.ts';
import { hasTools, type Ran, Repository } from './act.ts';

const cluster = await clusterInSandbox({ hosts: 1, env: { STANDIN_SPEED: '4' } });
const { address } = cluster.host(0);

const HOUR_MS = 3_600_000;
/** The story's noon is the real time, and its window lies around the time 12 hours later. */
const timeOfDayIn = (hours: number): string =>
  new Date(Date.now() + hours * HOUR_MS).toISOString().slice(11, 16);
const WINDOW = `${timeOfDayIn(11)}-${timeOfDayIn(15)} UTC`;

const ref = 'refs/heads/main';

describeUnless(
  hasTools ? null : 'act is missing',
  'a cluster with a restart window, under a real runner',
  () => {
    let api: GitHubServer;
    let repository: Repository;
    let containers: string[];

    function declare(restart_window: string, zone: string): void {
      const more = { allow_outage: true, restart_window };
      repository.compile(clusterYaml(cluster, { defaults: { fe_env: { ZONE: zone } }, more }));
      repository.commit(`zone ${zone}`);
    }

    function merge(restart_window: string, zone: string): void {
      declare(restart_window, zone);
      repository.push();
    }

    async function run(event: string, workflow: string, hoursAfterNoon = 0): Promise<Ran> {
      containers = await cluster.containers();
      repository.setClockAhead(hoursAfterNoon * HOUR_MS);
      return repository.act(event, workflow, { ref, schedule: 'x' });
    }

    function deploy(review: 'approved' | 'rejected'): Promise<Ran> {
      repository.reviewer = async () => {
        api.settings.review('olga', review);
        return review === 'approved';
      };
      return run('push', 'deploy.yml');
    }

    const night = () => run('schedule', 'window.yml', 12);
    const touched = () => cluster.touchedSince(containers);
    const openIssues = () =>
      api.issues.filter(({ state }) => state === 'open').map(({ body }) => body);

    beforeAll(async () => {
      api = await GitHubServer.start();
      api.settings.plan = 'enterprise';
      api.settings.answers.set('environments/starrocks-approval', WITH_REVIEWERS);
      repository = new Repository(
        api,
        { SSH_PRIVATE_KEY: readFileSync(cluster.project.keepKey(), 'utf8') },
        'init',
      );
    });

    afterAll(async () => {
      repository?.remove();
      await api?.stop();
    });

    it('a freeze does not hold up the first deploy', async () => {
      merge('never', 'a');
      const { outputs, log } = await deploy('approved');
      expect(outputs['deploy.outcome'], log).toBe('changed');
    });

    it('during the freeze, a stopped BE is repaired while the restart of the FE waits', async () => {
      merge('never', 'b');
      await cluster.host(0).run('docker stop starrocks-be');

      const { outputs, log } = await deploy('approved');

      expect([outputs['deploy.outcome'], await touched()], log).toEqual([
        'differs',
        [`${address} starrocks-be`],
      ]);
      expect(log).toContain('waits for the end of the freeze');
    });

    it('the pull request says that its restart waits for the window', async () => {
      declare(WINDOW, 'c');
      await repository.act('pull_request', 'pull-request.yml', repository.propose(7));
      expect(api.comments.at(-1)?.body).toContain('1 FE waits for the window');
    });

    it('its merge at noon is approved, restarts nothing, and says when the restart is due', async () => {
      repository.push();

      const { jobs, summaries, annotations, log } = await deploy('approved');

      expect([jobs, await touched()], log).toMatchObject([
        { approve: 'success', deploy: 'success' },
        [],
      ]);
      for (const summary of summaries)
        expect(summary).toMatch(/waits for the restart window of \w+ \d{4}/);
      expect(annotations.map(({ message }) => message).join()).toContain(
        'window.yml has other times',
      );
    });

    it('a scheduled run outside the window ends before the job that has the key', async () => {
      const { jobs, log } = await run('schedule', 'window.yml');
      expect(jobs, log).toEqual({ clusters: 'success', window: 'skipped' });
    });

    it('the drift check opens an issue only once the window is missed', async () => {
      const { log } = await run('schedule', 'drift.yml');
      expect(openIssues(), log).toEqual([]);

      const { jobs } = await run('schedule', 'drift.yml', 16);
      expect(jobs).toMatchObject({ drift: 'failure' });
      expect(api.comments.at(-1)?.body).toContain('has missed the restart window');
      expect(openIssues()).toEqual([expect.stringContaining('has missed the restart window')]);
    });

    it('a second merge that nobody has approved is not deployed at night', async () => {
      merge(WINDOW, 'd');
      expect((await deploy('rejected')).jobs).toMatchObject({ deploy: 'skipped' });

      const { outputs, log } = await night();

      expect([outputs['window.outcome'], await touched()], log).toEqual(['idle', []]);
      expect(log).toContain('approved for another commit');
    });

    it('once that is approved, the night restarts the FE, and records who approved it', async () => {
      await deploy('approved');

      const { outputs, log } = await night();

      expect([outputs['window.outcome'], await touched()], log).toEqual([
        'changed',
        [`${address} starrocks-fe`],
      ]);
      expect(
        JSON.parse(repository.artifact('window-1', 'starrocks-ha-deploy/record.json')),
      ).toMatchObject({
        authorization: expect.stringContaining('Started by the schedule.'),
        why: expect.stringContaining('Approved by olga.'),
      });
    });

    it('the next run has nothing to do', async () => {
      const { outputs, log } = await night();
      expect([outputs['window.outcome'], await touched()], log).toEqual(['idle', []]);
    });

    it('an outside timer starts the same run, which takes the approved steps only in the window', async () => {
      merge(WINDOW, 'timer');
      repository.setClockAhead(0);
      await deploy('approved');
      expect((await run('workflow_dispatch', 'window.yml')).jobs).toEqual({
        clusters: 'success',
        window: 'skipped',
      });

      const { outputs, log } = await run('workflow_dispatch', 'window.yml', 12);

      expect([outputs['window.outcome'], await touched()], log).toEqual([
        'changed',
        [`${address} starrocks-fe`],
      ]);
      expect(log).toContain('in place of the schedule');
    });

    it('a person overrides the window with the form', async () => {
      merge(WINDOW, 'e');
      repository.setClockAhead(0);
      containers = await cluster.containers();
      const inputs = {
        verb: 'deploy',
        what: 'ignore-window',
        'dry-run': 'false',
        reason: 'urgent',
      };

      const { outputs, log } = await repository.act('workflow_dispatch', 'repair.yml', {
        ref,
        inputs,
      });

      expect([outputs['repair.outcome'], await touched()], log).toEqual([
        'changed',
        [`${address} starrocks-fe`],
      ]);
    });
  },
);
