import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { escapeControlCharacters } from '#deploy/base/safe-text/visible.ts';
import { driftIssue } from '#deploy/report/drift-issue.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { planComment } from '#deploy/report/plan-comment.ts';
import { hostileReview, hostileTexts } from '../unit/planner/review/hostile.ts';
import { hostile } from '../unit/report/sample.ts';
import { Browser } from './browser.ts';
import { describeInBrowser } from './describe-in-browser.ts';
import { gitHubPage, type Page, type Table, WIDTH } from './github-page.ts';
import { context, growth, pages } from './pages.ts';

/** The folder for pictures of the pages, if a person wants to look at them. */
const pictures = process.env['REPORT_PICTURES'];

describeInBrowser('a report rendered in a browser as GitHub shows it', () => {
  let browser: Browser;

  beforeAll(() => {
    if (pictures !== undefined) mkdirSync(pictures, { recursive: true });
    browser = new Browser();
  });

  afterAll(() => browser?.close());

  async function render(name: string, markdown: string): Promise<Page> {
    const { page, picture } = await gitHubPage(browser, markdown);
    if (pictures !== undefined)
      writeFileSync(join(pictures, `${name.replaceAll(' ', '-')}.png`), picture);
    return page;
  }
  const rendered = new Map<string, Promise<Page>>();
  const pageOf = (name: keyof typeof pages): Promise<Page> => {
    const page = rendered.get(name) ?? render(name, pages[name]);
    rendered.set(name, page);
    return page;
  };

  const cells = (page: Page, column: string, at = 0): (string | undefined)[] => {
    const table = page.tables.filter(one => one.head.includes(column))[at];
    const index = table?.head.indexOf(column) ?? -1;
    return (table?.rows ?? []).map(row => row[index]);
  };

  describe.each(Object.keys(pages) as (keyof typeof pages)[])('the page "%s"', name => {
    let page: Page;
    beforeAll(async () => {
      page = await pageOf(name);
    }, 300_000);

    it('has no active HTML and no links', () => {
      expect([page.acting, page.links]).toEqual([[], []]);
    });

    it("fits the width, except for the tables with StarRocks' many columns", () => {
      const ownTables = page.tables.filter(table => !isTableOfStarRocks(table));
      expect(page.beyond).toBe(0);
      expect(ownTables.filter(table => table.hidden > 0)).toEqual([]);
    });

    it('draws its diagrams', () => {
      for (const { error, links, width } of page.drawings) {
        expect([error, links]).toEqual([null, 0]);
        expect(width).toBeGreaterThan(100);
        expect(width).toBeLessThanOrEqual(WIDTH);
      }
    });

    it('shows no broken table and no raw Markdown', () => {
      expect(page.tables.filter(isRagged)).toEqual([]);
      expect(page.words).not.toMatch(/^\s*\||\| ?---|\*\*|<\/?\w+>|```|\[!/m);
    });

    it('has only the headline and other alerts before a danger', () => {
      const lastDanger = page.order.findLastIndex(part => part === 'WARNING' || part === 'CAUTION');
      const before = page.order.slice(0, Math.max(lastDanger, 0));
      expect(before.filter(part => !/^[A-Z]+$|^h2$/.test(part))).toEqual([]);
    });
  });

  it('the plan to add a machine marks it as new in the diagram, and lists the steps in order', async () => {
    const page = await pageOf('growth of a machine');
    expect(page.headings[0]).toBe(
      '📝 analytics: adds 192.168.1.13 as FE follower and BE; restarts no node',
    );
    expect(page.alerts).toEqual([]);
    expect(cells(page, 'Machine')).toEqual(['192.168.1.13']);
    expect(cells(page, 'What').map(firstLineOf)).toEqual([
      'set the packet filter on 4 machines, together',
      'join starrocks-fe on 192.168.1.13',
      'add starrocks-be on 192.168.1.13',
    ]);
    const [cluster, time] = page.drawings;
    expect(cluster?.words.filter(word => /new/.test(word)).length).toBeGreaterThan(0);
    expect(cluster?.words.join(' ')).toContain('192.168.1.10');
    expect(time?.words).toEqual(
      expect.arrayContaining(['192.168.1.13', 'join starrocks-fe', 'add starrocks-be']),
    );
  });

  it('a plan with an outage shows the warning right under the headline', async () => {
    const page = await pageOf('config change with an outage');
    expect(page.order.slice(0, 3)).toEqual(['h2', 'WARNING', 'h3']);
    expect(page.headings[0]).toBe(
      '⚠️ analytics: restarts 1 FE and 1 BE (qe_max_connection = 2048, load_process_max_memory_limit_percent = 5)',
    );
    expect(page.alerts[0]?.text).toMatch(
      /restart starrocks-fe on 192\.168\.1\.10 causes an outage of the whole cluster/,
    );
    expect(page.folds.map(fold => fold.title)).toEqual([
      '1 machine changes',
      'Drawing of the cluster',
      'Expected time',
      'conf/be/be.conf on 192.168.1.10',
      'conf/fe/fe.conf on 192.168.1.10',
    ]);
  });

  it('an upgrade plan names the old and new release, and lists the steps in order', async () => {
    const page = await pageOf('upgrade');
    expect(page.headings[0]).toContain(
      'upgrades StarRocks from 3.3.18 to 3.4.10; restarts 3 FEs and 3 BEs',
    );
    expect(cells(page, 'What').map(firstLineOf)).toEqual([
      'upgrade 3 BEs, one at a time',
      'upgrade 2 FEs, one at a time',
      'upgrade starrocks-fe on 192.168.1.10',
    ]);
  });

  it('the same change on thirty machines shows as one phase, with every machine in the diagrams', async () => {
    const page = await pageOf('thirty hosts');
    const all = Array.from({ length: 30 }, (_, at) => `192.168.1.${10 + at}`);
    expect(cells(page, 'What').map(firstLineOf)).toEqual(['restart 30 BEs, one at a time']);
    expect(cells(page, 'Machines').map(withoutWordJoiners)).toEqual(['192.168.1.10–39']);
    expect(cells(page, 'Takes about').map(squeezed)).toEqual(['15 min']);
    const drawn = page.drawings.map(({ words }) =>
      all.filter(address => words.some(word => word.includes(address))),
    );
    expect(drawn).toEqual([all, all]);
    expect(page.folds.at(-1)?.title).toBe('conf/be/be.conf on 192.168.1.10–39');
  });

  it('a plan without changes is a single line', async () => {
    const page = await pageOf('nothing to do');
    expect(page.words.trim()).toBe(
      '✅ analytics: changes nothing on any machine For commit 4f2a9c1d0b7e.',
    );
  });

  it('a plan that would be refused shows the reason first', async () => {
    const page = await pageOf('refused');
    expect(page.headings[0]).toMatch(/^❌ analytics: /);
    expect(page.order.slice(0, 3)).toEqual(['h2', 'CAUTION', 'CAUTION']);
    expect(page.alerts[1]?.text).toMatch(/^A deploy would refuse this\.\s*E_FE_PORT_MOVED/);
  });

  it('a failed deploy shows the failed step, its log and the likely cause', async () => {
    const page = await pageOf('deploy that failed');
    expect(page.headings).toEqual(['❌ analytics: deploy failed on 10.88.0.12']);
    expect(squeezed(page.alerts[0]?.text ?? '')).toBe(
      '10.88.0.12, restart starrocks-fe: It was not ready within 300 s. E_FE_NOT_READY Most likely cause: The conf names an environment variable that does not exist. Seen: no such env variable: NOPE Next: Correct it and deploy.',
    );
    expect(page.words).toContain('no such env variable: NOPE\nStarRocksFE start failed');
    expect(page.folds).toEqual(
      [
        '1 finding',
        '3 hosts',
        '3 steps, with reasons and times',
        'SHOW FRONTENDS',
        'SHOW BACKENDS',
      ].map(title => ({
        title,
        closed: true,
      })),
    );
  });

  it('a rollout that failed midway counts the done, failed and unstarted steps', async () => {
    const page = await pageOf('deploy that failed on thirty hosts');
    expect(page.headings[0]).toBe('❌ analytics: deploy failed on 192.168.1.22');
    expect(cells(page, 'Outcome').map(squeezed)[0]).toBe(
      '✅ done: 12 ❌ failed: 1 ⏹️ not begun: 17',
    );
  });

  describe('untrusted text', () => {
    const now = '2026-11-23T12:00:00.000Z';
    const makers: Record<string, (text: string) => string> = {
      comment: text => planComment(hostileReview(growth, text), { ...context, warnings: [text] }),
      summary: text => jobSummary(hostile(text)),
      'drift issue': text => driftIssue(hostile(text), null, now)?.body ?? '',
    };

    it.each(Object.keys(makers))(
      'appears literally in a %s, and injects no HTML, links or structure',
      async name => {
        const make = makers[name] ?? (() => '');
        const texts = hostileTexts.map(text => text.slice(0, 80).trim());
        const innocent = await render(`innocent ${name}`, make('innocent'));
        // All on one page: whatever breaks out of its own part breaks the next one.
        const page = await render(`hostile ${name}`, texts.map(make).join('\n\n'));
        const each = <T>(make: (text: string) => readonly T[]): T[] => texts.flatMap(make);
        const shown = (of: string, text: string): string =>
          squeezed(of.replaceAll('innocent', () => escapeControlCharacters(text)));
        expect([page.acting, page.links, page.beyond]).toEqual([[], [], 0]);
        expect(page.order).toEqual(each(() => innocent.order));
        expect(page.alerts.map(alert => squeezed(alert.text))).toEqual(
          each(text => innocent.alerts.map(alert => shown(alert.text, text))),
        );
        expect(page.tables.map(table => rowsWithHead(table).map(row => row.map(squeezed)))).toEqual(
          each(text =>
            innocent.tables.map(table =>
              rowsWithHead(table).map(row => row.map(cell => shown(cell, text))),
            ),
          ),
        );
        expect(page.drawings.map(({ error, links }) => [error, links])).toEqual(
          each(() => innocent.drawings.map(() => [null, 0])),
        );
        // And it was there to act.
        expect(page.words).toContain('<script>alert(1)</script>');
      },
    );
  });
});

const isRagged = ({ head, rows }: Table): boolean => rows.some(row => row.length !== head.length);

const rowsWithHead = ({ head, rows }: Table): (readonly string[])[] => [head, ...rows];

const squeezed = (text = ''): string => text.replace(/\s+/g, ' ').trim();

const firstLineOf = (text = ''): string => text.split('\n')[0] ?? '';

/** A word joiner keeps a range of addresses on one line. */
const withoutWordJoiners = (text = ''): string => text.replaceAll('\u2060', '');

const isTableOfStarRocks = ({ head }: Table): boolean =>
  head.includes('ClusterId') || head.includes('HeartbeatPort');
