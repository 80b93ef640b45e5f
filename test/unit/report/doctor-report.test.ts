import { expect, it } from 'vitest';
import { lineFix } from '#deploy/diagnose/machine-checks.ts';
import { type DoctorCheck, renderDoctorSummary } from '#deploy/report/doctor-report.ts';

const machines = Array.from({ length: 30 }, (_, at) => `10.0.0.${at + 1}`);
const onAll = (
  check: string,
  level: DoctorCheck['level'],
  seen: (host: string) => string,
  more: Partial<DoctorCheck> = {},
): DoctorCheck[] =>
  machines.map(host => ({
    host,
    check,
    level,
    seen: seen(host),
    fix: lineFix('a command'),
    ...more,
  }));

const changes = [{ kind: 'setting', name: 'vm.swappiness', value: '0' }] as const;
const all: DoctorCheck[] = [
  ...onAll('a setting', 'warn', host => `vm.swappiness is 60 on ${host}, not 0.`, { changes }),
  ...Array.from({ length: 12 }, (_, at) =>
    onAll(
      `check ${at}`,
      'warn',
      host => `Number ${at} of ${host} is ${'not as it should be and '.repeat(9)}more.`,
    ),
  ).flat(),
  ...onAll('root', 'fail', host => `ada is not root on ${host}.`),
  {
    host: 'here',
    check: 'host keys',
    level: 'fail',
    seen: 'unknown for all',
    fix: lineFix('npm run trust'),
  },
  ...onAll('well', 'ok', () => 'ok'),
];

it('the doctor report of thirty machines with many warnings fits on one screen and lists deploy blockers first', () => {
  const lines = renderDoctorSummary(all, ['npm run doctor -- --fix'], 'never').split('\n');
  expect(lines.length).toBeLessThanOrEqual(23);
  expect(lines.filter(line => line.length > 80)).toEqual([]);
  expect(lines.slice(0, 6)).toEqual([
    'A deploy needs 2 things first.',
    '',
    '✗ 10.0.0.1–30: ada is not root on the machine.',
    '  a command',
    '✗ host keys: unknown for all',
    '  npm run trust',
  ]);
  // What `--fix` does is in its own list.
  expect(lines.join(' ')).not.toContain('swappiness');
  expect(lines.slice(-2)).toEqual([
    'npm run doctor -- --fix',
    expect.stringMatching(
      /^Not shown: \d+ more messages\. --details shows all \d+ checks, with commands\.$/,
    ),
  ]);
});

it('the doctor report says that a deploy has all it needs when every check passes', () => {
  expect(
    renderDoctorSummary(
      onAll('well', 'ok', () => 'ok'),
      [],
      'never',
    ),
  ).toMatch(/^A deploy has all that it needs\.\n/);
});
