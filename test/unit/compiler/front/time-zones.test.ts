import { describe, expect, it } from 'vitest';
import { diagnose, saidOf, withDefaults } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { wayOut } from './to-the-end.ts';

const withTz = (zone: string): string => withDefaults(`be_env: { TZ: "${zone}" }`);

describe('`TZ`', () => {
  it.each([
    ['Asia/Beijing', 'Asia/Shanghai'],
    ['asia/shanghai', 'Asia/Shanghai'],
    ['Asia/Shangai', 'Asia/Shanghai'],
    ['Shanghai', 'Asia/Shanghai'],
    ['America/New York', 'America/New_York'],
    ['CST', 'Asia/Shanghai'],
    ['PST', 'America/Los_Angeles'],
    ['utc', 'UTC'],
    ['+08:00', 'Asia/Shanghai'],
    ['+00:00', 'UTC'],
    ['GMT+8', 'Asia/Shanghai'],
    ['UTC+05:30', 'Asia/Kolkata'],
    ['UTC-5', 'America/Panama'],
    ['Etc/GMT+8', 'Asia/Shanghai'],
    ['CST+8', 'Asia/Shanghai'],
  ])('is refused as %s, and compiles as the proposed %s', (zone, meant) => {
    expect(diagnose(withTz(zone))).toEqual([
      expect.stringMatching(`^8:27 E_TIME_ZONE .* \\| Write \`${meant}\`\\.`),
    ]);
    expect(wayOut(withTz(zone)).slice(1)).toEqual(['compiled']);
  });

  it.each(['Etc/GMT-8', 'Mars/Olympus', 'CET-1CEST,M3.5.0,M10.5.0/3'])('is refused as %s', zone => {
    expectDiagnostics(saidOf(`fe_env: { TZ: "${zone}" }`), ['8:27 E_TIME_ZONE']);
  });

  it.each([
    ...[
      'Asia/Shanghai',
      'Asia/Kolkata',
      'America/Port-au-Prince',
      ':Europe/Berlin',
      'UTC',
      'UTC0',
      'Etc/GMT+0',
      '',
    ],
    ...['CST-8', 'EST5EDT', ':/etc/localtime'],
  ])('may be "%s"', zone => {
    expect(diagnose(withTz(zone))).toEqual([]);
  });
});

describe('`TZ` beside the variable `time_zone`', () => {
  const said = (tz: string, sql: string) =>
    diagnose(`${withTz(tz)}variables: { time_zone: "${sql}" }\n`);

  it.each([
    ['Asia/Shanghai', 'UTC'],
    ['Europe/Berlin', '+01:00'],
    ['CST-8', '-08:00'],
    ['America/Chicago', 'CST'],
  ])('causes one warning as %s and %s', (tz, sql) => {
    expectDiagnostics(said(tz, sql), ['8:27 W_TIME_ZONE @ 9:25']);
  });

  it.each([
    ['Asia/Shanghai', '+08:00'],
    ['Asia/Shanghai', 'CST'],
    ['Asia/Shanghai', 'Etc/GMT-8'],
    ['Asia/Kolkata', '+05:30'],
    ['CST-8', 'UTC+8'],
    ['Europe/Berlin', 'Europe/Paris'],
    ['UTC', '+00:00'],
  ])('agrees as %s and %s', (tz, sql) => {
    expect(said(tz, sql)).toEqual([]);
  });
});
