import { describe, expect, it } from 'vitest';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { JOB_SUMMARY_LIMIT } from '#deploy/report/markdown.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { JobPurpose } from '#deploy/report/summary-opening.ts';
import { report } from './sample.ts';

const summaryOf = (changes: Partial<RunReport>, purpose?: JobPurpose) =>
  jobSummary(report(changes), JOB_SUMMARY_LIMIT, purpose);

const planned: Partial<RunReport> = {
  mode: 'start',
  outcome: 'differs',
  headline: 'starts 1 BE',
  steps: report().steps.map(step => ({ ...step, outcome: 'planned', started: null, ended: null })),
};
const problem = {
  code: 'E_OUTAGE',
  host: null,
  step: null,
  message: 'No.',
  hint: 'Later.',
} as const;
const refused: Partial<RunReport> = {
  mode: 'stop',
  outcome: 'refused',
  steps: [],
  problems: [problem],
};
const idle: Partial<RunReport> = { outcome: 'converged', steps: [] };
const unhealthy = { unhealthy_nodes: ['10.88.0.12/starrocks-be'] };
const dryRun: JobPurpose = { kind: 'dry-run', realRun: ['start', '--hosts=10.88.0.11'] };
const approval: JobPurpose = { kind: 'approval', request: [] };

describe('the first line of a summary', () => {
  it.each<[string, Partial<RunReport>, JobPurpose | undefined, string]>([
    ['a dry run', planned, dryRun, '## 📝 Dry run: nothing was changed\n'],
    [
      'a dry run without steps',
      { ...idle, mode: 'start' },
      dryRun,
      '## 📝 Dry run: nothing was changed\n',
    ],
    ['a refused dry run', refused, dryRun, '## ❌ Dry run: nothing was changed\n'],
    ['a request', planned, approval, '## ⏳ Waiting for approval: nothing was changed yet\n'],
    ['a refused request', refused, approval, '## ❌ Dry run: nothing was changed\n'],
    ['a deploy', {}, undefined, '## ✅ Done. analytics changed on 1 of 3 hosts'],
    [
      'a deploy that leaves a change',
      { outcome: 'differs', waiting: [problem] },
      undefined,
      '## ⏸️ Done in part.',
    ],
    [
      'a restore that leaves work',
      { mode: 'restore', undone: true },
      undefined,
      '## ❌ Done in part.',
    ],
    ['a repair beside an unhealthy node', { mode: 'start', ...unhealthy }, undefined, '## ⚠️ Done.'],
    [
      'an idle repair of a hung node',
      { ...idle, mode: 'start', ...unhealthy },
      undefined,
      '## ⚠️ Nothing was changed.',
    ],
    [
      'a healthy diagnosis',
      { ...idle, mode: 'diagnose' },
      undefined,
      '## ✅ Nothing was changed. analytics is healthy.',
    ],
    [
      'logs, which judge nothing',
      { ...idle, mode: 'logs' },
      undefined,
      '## 📄 Nothing was changed.',
    ],
    ['a refusal', refused, undefined, '## ❌ analytics: stop refused, nothing was changed'],
  ])('of %s says what has happened', (_, changes, purpose, beginning) => {
    expect(summaryOf(changes, purpose).slice(0, beginning.length)).toBe(beginning);
  });
});

it('a dry run names the inputs of the real run, unless that would be refused', () => {
  expect(summaryOf(planned, dryRun)).toContain(
    '**Next:** To do this, run **repair** with verb `start`, hosts `10.88.0.11` and the box unticked.',
  );
  expect(summaryOf(refused, dryRun)).not.toContain('unticked');
});

describe('the summary of `logs`', () => {
  const lines = Array.from({ length: 200 }, (_, at) => `line ${at} ${'x'.repeat(300)}`);
  const logsOf = (hosts: number) =>
    Array.from({ length: hosts * 7 }, (_, at) => ({
      name: `10.88.0.${at % hosts}/starrocks-be/${at}.log`,
      text: lines.join('\n'),
    }));

  it("ends each log of 30 machines with its last line, within GitHub's limit, and begins with the unhealthy node", () => {
    const summary = summaryOf({ ...idle, ...unhealthy, mode: 'logs', logs: logsOf(30) });

    expect(summary.match(/^line 199 /gm)).toHaveLength(210);
    expect(Buffer.byteLength(summary)).toBeLessThan(JOB_SUMMARY_LIMIT);
    expect(/<summary>([^/]*)/.exec(summary)?.[1]).toBe('10.88.0.12');
  });

  it.each([
    [
      'github.com',
      'The artifact of run [7](https://github.com/acme/infra/actions/runs/7) has more.',
    ],
    ['git.example.com', 'For more lines, you need a terminal.'],
  ])('on %s says where more lines are', (server, sentence) => {
    const run = `https://${server}/acme/infra/actions/runs/7`;
    expect(summaryOf({ ...idle, mode: 'logs', logs: logsOf(1), run })).toContain(sentence);
  });
});
