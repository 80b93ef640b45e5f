import { expect, test } from 'vitest';
import { textWidth } from '#compiler/base/text-columns.ts';
import { FEW_REPLICAS } from '#compiler/health/cluster-checks.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { mysqlTable } from '#deploy/report/terminal-text.ts';
import { days } from './days.ts';
import { hostile, report } from './sample.ts';

test('rows are drawn as the mysql client draws them', () => {
  expect(
    mysqlTable([
      { IP: '10.88.0.13', Role: 'LEADER', ErrMsg: '' },
      { IP: '10.88.0.9', Role: 'FOLLOWER', ErrMsg: '' },
    ]),
  ).toBe(
    [
      '+------------+----------+--------+',
      '| IP         | Role     | ErrMsg |',
      '+------------+----------+--------+',
      '| 10.88.0.13 | LEADER   |        |',
      '| 10.88.0.9  | FOLLOWER |        |',
      '+------------+----------+--------+',
    ].join('\n'),
  );
  expect(mysqlTable([])).toBe('');
});

test('a table has the columns of all rows when the rows differ in their columns, as during an upgrade', () => {
  expect(
    mysqlTable([{ IP: 'a' }, { Id: '1', IP: 'b' }])
      .split('\n')
      .slice(1, 2),
  ).toEqual(['| IP | Id |']);
});

test('table columns stay aligned with double-width and combining characters', () => {
  const lines = mysqlTable([{ ErrMsg: '磁盘满了' }, { ErrMsg: 'ok' }, { ErrMsg: 'e\u0301' }]).split(
    '\n',
  );
  expect(new Set(lines.map(textWidth))).toEqual(new Set([12]));
});

test('the run log ends with the result, after the steps, hosts and tables', () => {
  const text = renderRunAsPlainText(report(), 'never');
  expect(text).toContain('done      restart starrocks-be on 10.88.0.11 (12s): be.conf differs\n');
  expect(text).toContain('10.88.0.11  applied        starrocks-be\n10.88.0.12  unchanged\n');
  expect(text).toContain('| 10.88.0.13_9010_1795437612987 | 10.88.0.13 | 9010 ');
  expect(text.trimEnd().split('\n').at(-1)).toBe(
    'analytics changed on 1 of 3 hosts and is as declared. All 3 FEs and 3 BEs run.',
  );
});

test('the run log shows the place, the message and the hint of each finding and problem', () => {
  const text = renderRunAsPlainText(
    report({
      findings: [
        {
          kind: 'dead',
          severity: 'error',
          node: '10.88.0.12/starrocks-be',
          expected: 'Alive true',
          found: 'Alive false',
          hint: 'Look at docker logs.',
        },
      ],
      problems: [
        {
          code: 'E_NO_LEADER',
          host: null,
          step: 'observe',
          message: 'No FE leads.',
          hint: 'Start the others.',
        },
      ],
    }),
    'never',
  );
  expect(text).toContain(
    '10.88.0.12/starrocks-be: dead: expected Alive true, found Alive false.\n    Look at docker logs.\n',
  );
  expect(text).toContain('observe: E_NO_LEADER No FE leads.\n    Start the others.\n');
});

test('the log of a plan shows how the tables of FEs and BEs would change, and the log of a deploy does not', () => {
  const rows = {
    changes: [{ row: 'BE 10.88.0.14:9050', before: null, after: 'backend' }],
    unchanged: 6,
  };
  const bar = {
    host: '10.88.0.14',
    service: 'starrocks-be',
    action: 'add',
    from: 0,
    to: 16,
  } as const;
  const planned = renderRunAsPlainText(report({ rows, timeline: [bar] }), 'never');
  expect(planned).toContain(
    'Rows of the cluster, before and after:\nBE 10.88.0.14:9050: no row → backend\n6 rows stay as before.\n',
  );
  expect(renderRunAsPlainText(report({ rows }), 'never')).not.toContain('Rows of the cluster');
});

test('the run log is coloured only when colour is requested', () => {
  expect(renderRunAsPlainText(report(), 'always')).toContain('\u001b[32manalytics changed');
  expect(renderRunAsPlainText(report(), 'never')).not.toContain('\u001b');
});

test.each(['\u001b[2Jgone', 'a\rb', 'a\nb', '\u0007', '\u009b31m', '\u202eexe.txt'])(
  'the run log escapes the control characters in %j',
  text => {
    const shown = renderRunAsPlainText(hostile(text), 'never');
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must be gone
    expect(shown).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202a-\u202e]/);
    expect(shown.split('\n').length).toBe(
      renderRunAsPlainText(hostile('plain'), 'never').split('\n').length,
    );
  },
);

test('the run log of a plan says which nodes are down during each step and how many replicas are left', () => {
  const wave = { steps: [], impact: null };
  const impact = {
    down: ['10.88.0.11/starrocks-be'],
    quorum: { up: 3, needed: 2, all: 3 },
    replicas: { away: 1, allowed: 1, left: 2, all: 3 },
    next_failure: 'One more BE down could stop writes.',
    clients: ['CREATE TABLE fails.'],
  };
  const planned = report({
    outcome: 'differs',
    timeline: [{ host: '10.88.0.11', service: 'starrocks-be', action: 'restart', from: 0, to: 16 }],
    waves: [
      { ...wave, title: 'upload' },
      { ...wave, title: 'restart BEs', impact },
    ],
  });
  expect(renderRunAsPlainText(planned, 'never')).toContain(
    [
      'Down during each step, and what is left:',
      'restart BEs: 10.88.0.11/starrocks-be; 1 BE away, 2 of 3 replicas left; One more BE down could stop writes.',
      '',
      'Clients notice this:',
      'CREATE TABLE fails.',
    ].join('\n'),
  );
  expect(renderRunAsPlainText(report(), 'never')).not.toContain('what is left');
});

test('the run log and the job summary list each monitoring tool with its URL', () => {
  const tools = [{ Monitoring: 'grafana', URL: 'http://10.88.0.13:3000', State: 'answers' }];
  expect(renderRunAsPlainText(report({ tools }), 'never')).toContain(
    '| grafana    | http://10.88.0.13:3000 | answers |',
  );
  expect(jobSummary(report({ tools }))).toContain(
    '| grafana | http&#58;//10.88.0.13:3000 | answers |',
  );
  expect(renderRunAsPlainText(report(), 'never')).not.toContain('Monitoring');
});

test('a log gives the headline and the cause of a dead machine once', () => {
  const report = days(3)['a dead machine'] ?? expect.unreachable();
  const [headline = '', ...lines] = renderRunAsPlainText(report, 'never').split('\n');

  expect(lines).not.toContain(headline);
  expect(lines.filter(line => /: (dead|silent|D_\w+)\b/.test(line))).toEqual([
    expect.stringContaining('D_UNREACHABLE'),
  ]);
});

test('a deploy, which has no diagnoses, gives the cause of a dead machine once', () => {
  const status = days(3)['a dead machine'] ?? expect.unreachable();
  const report = { ...status, mode: 'deploy', diagnoses: [] } as const;
  expect(report.findings.map(({ kind }) => kind)).toContain('dead');

  for (const render of [renderRunSummaryScreen, renderRunAsPlainText])
    expect(render(report, 'never').match(/E_UNREACHABLE|expected Alive/g)).toEqual([
      'E_UNREACHABLE',
    ]);
});

test('a log that has the statements for more replicas sends nobody to another command for them', () => {
  const finding = {
    kind: 'few-replicas',
    severity: 'warning',
    node: null,
    expected: '3 replicas',
    found: '1',
    ...FEW_REPLICAS.advice,
  } as const;
  const logOf = (more: object) =>
    renderRunAsPlainText(report({ findings: [finding], ...more }), 'never');

  expect(logOf({ statements: ['ALTER TABLE t'] })).toContain('run the statements in this report.');
  expect(logOf({})).toContain('--details` prints');
});
