/** An operator with only a phone begins at the drift issue, and enters only the inputs that the pages name. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { Browser, hasBrowser } from '../browser/browser.ts';
import { gitHubPage } from '../browser/github-page.ts';
import { clusterInSandbox } from '../e2e/cluster-in-sandbox.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { GitHubServer } from '../github/server.ts';
import { describeUnless } from '../left-out.ts';
import { hasTools, type Ran, Repository } from './act.ts';

const FORM = '[**repair**](https://github.com/acme/infra/actions/workflows/repair.yml)';
const PHONE_WIDTH = 390;
/** A phone shows 844 pixels, of which the browser and GitHub's own header take about a third. */
const FIRST_SCREEN = 560;

const cluster = await clusterInSandbox({ env: { STANDIN_TABLES: 'none', STANDIN_SPEED: '4' } });

/** Reads the form's inputs from the next step of a page, as a person does. */
function inputsNamedBy(page: string): Record<string, string> {
  const nextStep = /\*\*Next:\*\* (.*)/.exec(page)?.[1] ?? '';
  const [, advice = ''] = nextStep.split(`${FORM} with `);
  const [phrase = ''] = /^(?:\w+ `[^`]+`(?:, | and )?)+(?:the box unticked)?/.exec(advice) ?? [];
  expect(phrase, page).not.toBe('');

  const fields = [...phrase.matchAll(/(\w+) `([^`]+)`/g)].map(([, name, value]) => [name, value]);
  return { ...Object.fromEntries(fields), 'dry-run': String(!phrase.endsWith('the box unticked')) };
}

const firstLine = (page = ''): string => page.split('\n')[0] ?? '';

describeUnless(
  hasTools && hasBrowser() ? null : 'act or chromium is missing',
  'a night with only GitHub',
  () => {
    let api: GitHubServer;
    let repository: Repository;
    const pages = new Map<string, string>();

    const form = (inputs: object): Promise<Ran> =>
      repository.act('workflow_dispatch', 'repair.yml', {
        ref: 'refs/heads/main',
        inputs: { 'dry-run': 'true', reason: 'the drift issue', ...inputs },
      });

    const drift = (): Promise<Ran> =>
      repository.act('schedule', 'drift.yml', { ref: 'refs/heads/main', schedule: 'x' });

    const openIssues = () => api.issues.filter(({ state }) => state === 'open');

    beforeAll(async () => {
      api = await GitHubServer.start();
      api.settings.administrators.add('ada');
      repository = new Repository(api, {
        SSH_PRIVATE_KEY: readFileSync(cluster.project.keepKey(), 'utf8'),
      });
      repository.compile(clusterYaml(cluster, { more: { timeouts: { query: 10 } } }));
      repository.commit('the cluster');
      repository.push();

      const deployed = await form({ verb: 'deploy', 'dry-run': 'false' });
      expect(deployed.outputs['repair.outcome'], deployed.log).toBe('changed');
    });

    afterAll(async () => {
      repository?.remove();
      await api?.stop();
    });

    async function must(index: number, command: string): Promise<void> {
      const result = await cluster.host(index).run(command);
      expect(result.code, JSON.stringify(result)).toBe(0);
    }

    /** Waits until the leader has noticed, as it has long before a scheduled check. */
    const isShownDead = (statement: string, index: number) =>
      vi.waitFor(
        async () => {
          const rows = await cluster.sql(cluster.host(0), statement);
          expect(rows.find(row => row['IP'] === cluster.host(index).address)?.['Alive']).toBe(
            'false',
          );
        },
        { timeout: 90_000, interval: 500 },
      );

    /** Follows the pages until the cluster is healthy. @returns the verbs that the operator has entered */
    async function playNight(night: string): Promise<string[]> {
      const found = await drift();
      const [issue] = openIssues();
      const comment = api.comments.findLast(one => one.issue === issue?.number)?.body ?? '';
      expect(firstLine(comment), found.log).toContain('has 1 new failure.');
      expect(inputsNamedBy(comment)).toEqual(inputsNamedBy(issue?.body ?? ''));
      pages.set(`${night} issue`, issue?.body ?? '').set(`${night} comment`, comment);
      pages.set(`${night} drift`, found.summaries.at(-1) ?? '');

      const verbs: string[] = [];
      let page = issue?.body ?? '';
      while (verbs.length < 2 && !firstLine(page).startsWith('## ✅ Done.')) {
        const inputs = inputsNamedBy(page);
        const { summaries } = await form(inputs);
        verbs.push(inputs['verb'] ?? '');
        page = summaries.at(-1) ?? '';
        pages
          .set(`${night} ${inputs['verb']} first job`, summaries[0] ?? '')
          .set(`${night} ${inputs['verb']}`, page);
      }
      expect(firstLine(page), page).toMatch(/^## ✅ Done\./);

      const checked = await drift();
      expect(openIssues(), checked.log).toEqual([]);
      return verbs;
    }

    it('a dry run for a stopped BE says that nothing was changed, and names the real run', async () => {
      const { address } = cluster.host(1);
      await must(1, 'docker stop starrocks-be');
      await isShownDead('SHOW BACKENDS', 1);

      const [summary = ''] = (await form({ verb: 'start', hosts: address })).summaries;

      pages.set('dry run', summary);
      expect(firstLine(summary)).toBe('## 📝 Dry run: nothing was changed');
      expect(inputsNamedBy(summary)).toEqual({ verb: 'start', hosts: address, 'dry-run': 'false' });
    });

    it('logs shows the last lines of that BE, and points to the artifact', async () => {
      const { address } = cluster.host(1);

      const [summary = ''] = (await form({ verb: 'logs', hosts: address })).summaries;

      pages.set('logs', summary);
      const [lastLine] = repository
        .artifact('logs-1', `starrocks-ha-logs/logs/${address}/starrocks-be/be.INFO`)
        .trimEnd()
        .split('\n')
        .slice(-1);
      expect(summary).toContain(`${lastLine}\n\`\`\``);
      expect(summary).toMatch(/^## ⚠️ Nothing was changed\.[\s\S]*The artifact of run/);
    });

    it('a stopped BE is started', async () => {
      expect(await playNight('stopped')).toEqual(['start']);
      expect(firstLine(pages.get('stopped start first job'))).toMatch(
        /^## ⏳ Waiting for approval/,
      );
    });

    it('`start` gives a hung BE no green tick, and names `restart`', async () => {
      const { address, engine } = cluster.host(2);
      const backend = () =>
        engine.containers.find(({ service }) => service.name === 'starrocks-be');
      await vi.waitUntil(() => backend()?.health === 'healthy', { timeout: 60_000, interval: 200 });
      process.kill(-(backend()?.pid ?? Number.NaN), 'SIGSTOP');
      await isShownDead('SHOW BACKENDS', 2);

      const summary =
        (await form({ verb: 'start', hosts: address, 'dry-run': 'false' })).summaries.at(-1) ?? '';

      pages.set('start of a hung BE', summary);
      expect(firstLine(summary)).toMatch(
        /^## ⚠️ .* takes reads and writes, but (no new partitions: )?the BE on .* is down\./,
      );
      expect(summary).toContain('Nothing was changed.');
      expect(inputsNamedBy(summary)).toEqual({
        verb: 'restart',
        hosts: address,
        service: 'starrocks-be',
        'dry-run': 'false',
      });
    });

    it('a hung BE is restarted', { timeout: 480_000 }, async () => {
      expect(await playNight('hung')).toEqual(['restart']);
    });

    it('an FE with broken metadata rejoins', async () => {
      const journals = `$(find ${cluster.host(1).deployDir} -name '*.jdb')`;
      await must(1, 'docker stop starrocks-fe');
      await must(
        1,
        `for one in ${journals}; do yes | head -c 4096 | dd of=$one conv=notrunc 2>&1; done`,
      );
      await must(1, 'docker start starrocks-fe');
      await isShownDead('SHOW FRONTENDS', 1);

      expect(await playNight('broken')).toEqual(['rejoin']);
    });

    it('a pruned container is deployed again', async () => {
      await must(2, 'docker stop starrocks-be && docker rm starrocks-be');
      await isShownDead('SHOW BACKENDS', 2);

      expect(await playNight('pruned')).toEqual(['deploy']);
    });

    it('history lists the repairs with their reasons, and needs no approval', async () => {
      const { jobs, summaries, log } = await form({ verb: 'history', 'dry-run': 'false' });

      pages.set('history', summaries[0] ?? '');
      expect(jobs, log).toEqual({ plan: 'success', approve: 'skipped', repair: 'skipped' });
      const verbs = [
        ...(summaries[0] ?? '').matchAll(/by ada \((\w+): changed\): the drift issue/g),
      ];
      expect(verbs.map(([, verb]) => verb)).toEqual([
        'deploy',
        'rejoin',
        'restart',
        'start',
        'deploy',
      ]);
    });

    it('each page has its next step on the first screen of a phone', async () => {
      const pictures = process.env['REPORT_PICTURES'];
      if (pictures !== undefined) mkdirSync(pictures, { recursive: true });
      const browser = new Browser();
      const faults: string[] = [];
      try {
        for (const [name, markdown] of pages) {
          const { page, picture } = await gitHubPage(browser, markdown, 'as written', PHONE_WIDTH);
          if (pictures !== undefined)
            writeFileSync(join(pictures, `${name.replaceAll(' ', '-')}.png`), picture);
          if (page.beyond > 0) faults.push(`${name} is ${page.beyond} pixels too wide`);
          if ((page.nextStepEnd ?? 0) > FIRST_SCREEN)
            faults.push(`the next step of ${name} ends at ${page.nextStepEnd}`);
        }
      } finally {
        await browser.close();
      }
      expect([pages.size > 20, faults]).toEqual([true, []]);
    });
  },
);
