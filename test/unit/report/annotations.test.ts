import { expect, test } from 'vitest';
import { reportJson } from '#deploy/report/run-report.ts';
import { runAnnotations } from '#deploy/report/workflow-log.ts';
import { hostile, report } from './sample.ts';

const problem = (at: number) => ({
  code: 'E_SSH' as const,
  host: `10.88.0.${at}`,
  step: 'observe',
  message: 'It does not answer.',
  hint: 'Look.',
});

test('problems become error annotations, findings keep their severity, and dangers become warnings', () => {
  const finding = {
    node: '10.88.0.13/starrocks-be',
    expected: 'Alive true',
    found: 'Alive false',
    hint: 'Start it.',
  };
  expect(
    runAnnotations(
      report({
        problems: [problem(1)],
        findings: [{ kind: 'dead', severity: 'warning', ...finding }],
        dangers: ['The leader restarts.'],
      }),
    ),
  ).toEqual([
    { level: 'error', title: 'E_SSH, 10.88.0.1, observe', message: 'It does not answer. Look.' },
    {
      level: 'warning',
      title: 'dead, 10.88.0.13/starrocks-be',
      message: 'Expected Alive true, found Alive false. Start it.',
    },
    { level: 'warning', title: 'analytics', message: 'The leader restarts.' },
  ]);
});

test('with more than ten annotations, the tenth says how many more there are', () => {
  const all = runAnnotations(
    report({ problems: Array.from({ length: 25 }, (_, at) => problem(at)) }),
  );
  expect(all).toHaveLength(10);
  expect(all[9]?.message).toBe('… and 16 more; the job summary has them all.');
  expect(
    runAnnotations(report({ problems: Array.from({ length: 10 }, (_, at) => problem(at)) }))[9]
      ?.title,
  ).toContain('10.88.0.9');
});

test("no annotation message exceeds GitHub's length limit", () => {
  expect(
    Math.max(...runAnnotations(hostile('x'.repeat(10_000))).map(({ message }) => message.length)),
  ).toBeLessThan(4096);
});

test('the JSON report parses back to the same report, even with special characters', () => {
  const odd = hostile('"\u2028\u001b</script>\\');
  expect(JSON.parse(reportJson(odd))).toEqual(odd);
});
