import { expect, test } from 'vitest';
import { jobSummary } from '#deploy/report/job-summary.ts';
import type { PlannedStep } from '#deploy/report/run-report.ts';
import { hostile, report } from './sample.ts';

/** What a reader sees of the markdown: entities turned back. */
const read = (markdown: string): string =>
  markdown
    .replaceAll('<!-- -->', '')
    .replace(/&#(\d+);/g, (_, code) => String.fromCharCode(Number(code)));

test('the job summary begins with the result and ends with the commit and the run that produced it', () => {
  const lines = read(jobSummary(report())).trimEnd().split('\n');
  expect(lines[0]).toBe(
    '## ✅ Done. analytics changed on 1 of 3 hosts and is as declared. All 3 FEs and 3 BEs run.',
  );
  expect(lines.at(-1)).toBe(
    '<sub>deploy of StarRocks 3.3.18 · commit 4f2a9c1 · run https://example.org/runs/7 · plan sha256:abc · 3 connections · 3 commands</sub>',
  );
});

test('the job summary lists each step with its order, reason and duration, and the outcome of every host', () => {
  const text = read(jobSummary(report()));
  expect(text).toContain(
    '| 1 | restart starrocks-be on 10.88.0.11 | be.conf differs | ✅ done | 12s |',
  );
  expect(text).toContain('| 10.88.0.11 | ✅ applied | starrocks-be |  |');
  expect(text).toContain('| 10.88.0.12 | ➖ unchanged |  |  |');
  expect(text).toContain('| 10.88.0.13 | 🔧 in maintenance |  | it is in maintenance |');
});

test('the job summary of a plan lists the steps in their order and marks them as planned', () => {
  const steps = report().steps.map(step => ({
    ...step,
    outcome: 'planned' as const,
    started: null,
    ended: null,
  }));
  const planned: PlannedStep = {
    title: 'restart starrocks-be on 10.88.0.11',
    reason: 'be.conf differs',
    ...({ action: 'restart', host: '10.88.0.11', service: 'starrocks-be', seconds: 16 } as const),
  };
  const noticed = ['CREATE TABLE fails.'];
  const down = ['10.88.0.11/starrocks-be'];
  const impact = { down, quorum: null, replicas: null, next_failure: null, clients: noticed };
  const waves = [{ title: 'restart BEs', steps: [planned], impact }];
  const text = read(jobSummary(report({ mode: 'plan', outcome: 'differs', steps, waves })));
  expect(text).toContain('\n### In this order\n');
  expect(text).toContain('\nClients notice this:\n\n- CREATE TABLE fails.\n');
  expect(text).toContain(
    '| 1 | **restart starrocks-be on 10.88.0.11**<br>be.conf differs | 10.88.0.11 |  | 16&nbsp;s |',
  );
  expect(text).toContain(
    '| 1 | restart starrocks-be on 10.88.0.11 | be.conf differs | 📝 planned |  |',
  );
});

test('the node tables of the job summary have the StarRocks columns that show whether a node is healthy', () => {
  const text = read(jobSummary(report()));
  expect(text).toContain('| IP | Role | Alive | StartTime | Version |');
  expect(text).toContain('| 10.88.0.11 | 9050 | true | 2026-11-23 12:22:33 | 69 |');
  const ailing = [
    { IP: '10.88.0.11', Alive: 'false', SystemDecommissioned: 'true', ErrMsg: 'no route' },
  ];
  expect(read(jobSummary(report({ backends: ailing })))).toContain(
    '| IP | Alive | SystemDecommissioned | ErrMsg |',
  );
});

test('the job summary of a failure shows the cause first, then what to do and the log lines', () => {
  const text = read(
    jobSummary(
      report({
        outcome: 'failed',
        problems: [
          {
            code: 'E_FE_NOT_READY',
            host: '10.88.0.12',
            step: 'start starrocks-fe',
            message: 'It was not ready within 300 s.',
            hint: 'Look at its log.',
            detail: ['ERROR no such env variable: NOPE', 'a line with ``` in it'],
          },
        ],
      }),
    ),
  );
  expect(text.split('\n').slice(0, 7)).toEqual([
    '## ❌ analytics: deploy failed on 10.88.0.12',
    '',
    '> [!CAUTION]',
    '> **10.88.0.12, start starrocks-fe:** It was not ready within 300 s. `E_FE_NOT_READY`',
    '> ',
    '> **Next:** Look at its log.',
    '',
  ]);
  expect(text).toContain('\n````\nERROR no such env variable: NOPE\na line with ``` in it\n````\n');
});

test('the job summary links the URL of a workflow run, but no forged URL that only resembles one', () => {
  const footer = (run: string) => jobSummary(report({ run })).trimEnd().split('\n').at(-1);
  expect(footer('https://ghe.example:8443/acme/infra.git/actions/runs/42')).toContain(
    ' · run [42](https://ghe.example:8443/acme/infra.git/actions/runs/42) · ',
  );
  for (const forged of [
    'https://github.com/acme/infra/actions/runs/42)[click](https://evil.example',
    'https://user@github.com/acme/infra/actions/runs/42',
    'javascript://github.com/acme/infra/actions/runs/42',
    'https://evil.example/#/acme/infra/actions/runs/42',
    'ada@laptop https://github.com/acme/infra/actions/runs/42',
  ])
    expect(footer(forged)).not.toMatch(/\]\(|:\/\//);
});

test('the job summary has no node tables if the run could not query the cluster', () => {
  const text = jobSummary(report({ frontends: [], backends: [] }));
  expect(text).not.toContain('SHOW');
});

const texts = [
  'a | b',
  '`code` ```fence```',
  '@everyone and @org/team',
  '<script>alert(1)</script></details><img src=x>',
  '[link](javascript:x) ![image](http://x) https://x.example #123',
  '**bold** _it_ ~~gone~~ # head',
  'line\nbreak\r\n| new | row |',
  '\u001b[31mred\u0007\u202etxt.exe',
  '&lt;b&gt; &amp; \\| \\',
];

test.each(texts)(
  'the job summary escapes %j, so that it stays plain text in its table cell and on its line',
  text => {
    const plain = jobSummary(hostile('plain'));
    const markdown = jobSummary(hostile(text));
    // The same lines and cells as with an innocent text.
    expect(markdown.split('\n').length).toBe(plain.split('\n').length);
    const cells = (page: string) =>
      page.split('\n').map(line => (line.startsWith('|') ? line.split('|').length : 0));
    expect(cells(markdown)).toEqual(cells(plain));
    const outside = markdown.replace(/^(`{3,})\n[\s\S]*?\n\1$/gm, '');
    expect(outside).not.toMatch(/@\w/);
    expect(outside).not.toMatch(/<(?!\/?(?:details|summary|sub|br)\b|!-- -->)/);
    expect(outside.match(/<\/details>/g)).toHaveLength(7);
    expect(
      outside.replace(/`E_SQL_REFUSED`|`E_OUTAGE`|`D_UNKNOWN`|\[!(WARNING|CAUTION)\]/g, ''),
    ).not.toMatch(/[`[]/);
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must be gone
    expect(markdown).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u202a-\u202e]/);
  },
);

test('a job summary that is too long drops the least important rows first, and says how many were cut', () => {
  const backends = Array.from({ length: 300 }, (_, at) => ({
    IP: `be-${at}`,
    ErrMsg: 'x'.repeat(100),
  }));
  const whole = jobSummary(report({ backends }));
  expect(whole.includes('be-299')).toBe(true);
  const limit = 12_000;
  const text = jobSummary(report({ backends }), limit);
  expect(Buffer.byteLength(text)).toBeLessThanOrEqual(limit);
  const kept = text.match(/^\| be-\d+ \|/gm)?.length ?? 0;
  expect(kept).toBeGreaterThan(10);
  expect(text.trimEnd().split('\n').at(-1)).toBe(
    `_Cut for length: ${300 - kept} more rows of SHOW BACKENDS; the log of this step has all._`,
  );
  expect(text.match(/<details/g)?.length).toBe(text.match(/<\/details>/g)?.length);
  expect(read(text)).toContain('restart starrocks-be on 10.88.0.11');
  expect(text.trimEnd().split('\n').at(-3)).toMatch(/<\/sub>$/);
});

test("the job summary of a thousand hosts with huge errors stays within GitHub's limit of 1 MiB", () => {
  const hosts = Array.from({ length: 1000 }, (_, at) => ({
    address: `10.88.${at >> 8}.${at & 255}`,
    outcome: 'failed' as const,
    why: `${at} ${'y'.repeat(99_998 - `${at}`.length + 1)}`,
    services: [],
  }));
  const text = jobSummary(report({ outcome: 'failed', hosts }));
  expect(Buffer.byteLength(text)).toBeLessThanOrEqual(1024 * 1024);
  expect(text.includes('(98000 more characters)')).toBe(true);
  expect(text.match(/_Cut for length: \d+ more hosts/)).not.toBeNull();
});
