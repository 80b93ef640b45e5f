import { expect, test } from 'vitest';
import { publishDriftIssue } from '#deploy/action/action.ts';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { driftRows } from '#deploy/report/drift-issue.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import { durationText, hasChanges, runResultSentence } from '#deploy/report/run-result.ts';
import { runAnnotations } from '#deploy/report/workflow-log.ts';
import { HEALTHY, report } from './sample.ts';

const hosts = (...outcomes: ('failed' | 'not-reached' | 'applied' | 'planned')[]) =>
  outcomes.map((outcome, at) => ({ address: `10.88.0.${at}`, outcome, why: '', services: [] }));

test('the result of an unchanged, planned, refused or failed run is summarized in one sentence', () => {
  expect(runResultSentence(report({ outcome: 'unchanged' }))).toBe(
    'analytics is as declared. All 3 FEs and 3 BEs run.',
  );
  const headline = 'restarts 1 BE (load_tracking_url_ttl 1 → 2)';
  const planned = { outcome: 'differs', steps: [], headline } as const;
  expect(runResultSentence(report({ mode: 'plan', ...planned }))).toBe(`analytics: ${headline}.`);
  const problems = [
    {
      code: 'E_X' as const,
      host: '10.88.0.1',
      step: null,
      message: 'It is down.',
      hint: 'Start it.',
    },
  ];
  expect(runResultSentence(report({ outcome: 'refused', problems }))).toBe(
    'analytics: deploy refused, nothing was changed: 10.88.0.1: It is down.',
  );
  expect(
    runResultSentence(
      report({ outcome: 'failed', problems, hosts: hosts('failed', 'not-reached', 'failed') }),
    ),
  ).toBe('analytics: deploy failed on 10.88.0.1: It is down.');
});

test('a drift check says that another run is changing the cluster, and does not update the drift issue', async () => {
  const locked = report({ mode: 'drift', outcome: 'locked' });
  expect(runResultSentence(locked)).toBe('analytics was not checked: another run is changing it.');
  const nobody = { GITHUB_REPOSITORY: 'acme/infra', GITHUB_API_URL: 'http://127.0.0.1:1' };
  expect(await publishDriftIssue(locked, 'token', nobody)).toBe(
    'The issue was not updated, because another run is changing the cluster.',
  );
});

test('the result of a run that failed only in verification names the first error, not a warning', () => {
  const finding = { node: null, expected: 'one leader', found: 'none', hint: '' };
  const findings = [
    { kind: 'silent', severity: 'warning', ...finding, node: 'x' },
    { kind: 'no-leader', severity: 'error', ...finding },
  ] as const;
  expect(runResultSentence(report({ outcome: 'failed', findings }))).toContain(
    'The cluster: expected one leader, found none.',
  );
});

test('durations are formatted as 0.4s, 12s or 1m 05s', () => {
  expect([400, 9999, 12_345, 59_999, 65_000, 3_600_000].map(durationText)).toEqual([
    '0.4s',
    '9.9s',
    '12s',
    '59s',
    '1m 05s',
    '60m 00s',
  ]);
  expect(durationText(Number.NaN)).toBe('');
});

test('the result of a deploy to some hosts names the other hosts that still differ from cluster.yaml', () => {
  const elsewhere = ['10.88.0.12', '10.88.0.13'];
  const others =
    'Not yet as declared: 10.88.0.12, 10.88.0.13. A deploy without --hosts and --service changes them.';
  expect(runResultSentence(report({ outcome: 'unchanged', elsewhere }))).toBe(
    `analytics: nothing to do on the chosen hosts. ${others}`,
  );
  expect(runResultSentence(report({ elsewhere }))).toBe(
    `analytics changed on 1 of 3 hosts, which are now as declared. ${others}`,
  );
  const many = Array.from({ length: 30 }, (_, at) => `10.88.1.${at}`);
  expect(runResultSentence(report({ elsewhere: many }))).toContain('10.88.1.4 and 25 more.');
});

test('a deploy that changes no host says what it has changed instead', () => {
  const [step] = report().steps;
  if (step === undefined) throw new Error('the sample has no step');
  const steps = [
    { ...step, host: null, title: 'set global variables', reason: 'query_timeout 300 → 600' },
  ];
  const changed = 'analytics changed (set global variables: query_timeout 300 → 600)';
  const run = report({
    steps,
    hosts: report().hosts.map(host => ({ ...host, outcome: 'unchanged' })),
  });
  expect(runResultSentence(run)).toBe(`${changed} and is as declared. All 3 FEs and 3 BEs run.`);
  expect(runResultSentence({ ...run, outcome: 'differs' })).toBe(`${changed}.`);
  expect(runResultSentence({ ...run, elsewhere: ['10.88.0.12'] })).toContain(
    `${changed}. Not yet as declared`,
  );
});

test('the result of `stop` warns that the next deploy starts the stopped nodes again', () => {
  expect(runResultSentence(report({ mode: 'stop' }))).toBe(
    'analytics: stop finished on 1 host. The next deploy starts these nodes again, unless their host has `maintenance: true` in cluster.yaml.',
  );
});

test("the result of `start` has the assessment's count of nodes, and not that of the leader's rows", () => {
  const after = (running: number) => {
    const nodes = [
      { kind: 'FE', count: 2, running: 2, unknown: 0 },
      { kind: 'BE', count: 2, running, unknown: 0 },
    ] as const;
    return runResultSentence(
      report({ mode: 'start', machines_after: [], assessment: { ...HEALTHY, nodes } }),
    );
  };
  expect([after(2), after(1)]).toEqual([
    'analytics: start finished on 1 host. All 2 FEs and 2 BEs run.',
    'analytics: start finished on 1 host. 2 of 2 FEs and 1 of 2 BEs run.',
  ]);
});

test('a deploy that postpones changes reports them with the reason, and whether it changed anything', () => {
  const waiting = ['10.88.0.11', '10.88.0.12'].map(host => ({
    code: 'E_OUTAGE' as const,
    host,
    step: 'plan',
    hint: 'Allow it.',
    message: `Restarting ${host} causes an outage.`,
  }));
  const left = '2 steps are left for later. Restarting 10.88.0.11 causes an outage.';
  const done = report({ outcome: 'differs', waiting });
  const idle = report({ outcome: 'differs', waiting, steps: [], hosts: [] });
  expect([done, idle].map(runResultSentence)).toEqual([
    `analytics changed on 1 of 3 hosts. ${left}`,
    `analytics: nothing can be done now. ${left}`,
  ]);
  expect([done, idle].map(hasChanges)).toEqual([true, false]);
  expect(exitCodeOfReport(idle)).toBe(2);
  expect(renderRunAsPlainText(idle, 'never')).toContain(
    'left for later: E_OUTAGE Restarting 10.88.0.11 causes an outage. The same on 10.88.0.12.\n    Allow it.\n',
  );
  expect(jobSummary(idle)).toContain(
    '> `E_OUTAGE` Restarting 10.88.0.11 causes an outage. The same on 10.88.0.12. Allow it.',
  );
  expect(runAnnotations(idle)).toMatchObject([
    { level: 'warning', title: 'E_OUTAGE, left for later' },
  ]);
  expect(driftRows(idle).map(({ place, stableId }) => [place, stableId])).toEqual([
    ['10.88.0.11', 'left for later: E_OUTAGE'],
    ['10.88.0.12', 'left for later: E_OUTAGE'],
  ]);
});

test('`rejoin` of a node that works says why it does nothing, and what to do', () => {
  expect(runResultSentence(report({ mode: 'rejoin', outcome: 'converged' }))).toMatch(
    /The node works.*`stop` it first/,
  );
});

test.each([
  [
    ['10.88.0.1/starrocks-be', '10.88.0.1/starrocks-be', 'cluster'],
    'analytics has 1 unhealthy node.',
  ],
  [
    ['10.88.0.1/starrocks-be', '10.88.0.1/starrocks-fe', '10.88.0.2'],
    'analytics has 2 unhealthy nodes and 1 unhealthy machine.',
  ],
  [['cluster'], 'analytics is unhealthy.'],
])('diagnoses of %j are summarized as: %s', (places, sentence) => {
  const diagnoses = places.map(node => ({
    node,
    code: 'D_UNKNOWN' as const,
    seen: '',
    cause: '',
    todo: '',
  }));
  expect(runResultSentence(report({ mode: 'diagnose', outcome: 'differs', diagnoses }))).toBe(
    sentence,
  );
});
