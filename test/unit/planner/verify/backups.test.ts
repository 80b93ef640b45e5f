import { expect, test } from 'vitest';
import {
  describeBackupAge,
  lateBackupDeviations,
  newestBackups,
  type ObservedBackup,
} from '#deploy/planner/verify/backups.ts';

const now = new Date('2026-12-24T12:00:00Z');
const backup = (hours: number, passedTestRestore = false): ObservedBackup => ({
  name: `${hours} h ago`,
  startedAt: new Date(now.getTime() - hours * 3_600_000),
  passedTestRestore,
});
const declared = { location: '', properties: {}, secrets: {}, every: '1d', prove: '1w', keep: 14 };

const late = (...all: ObservedBackup[]) =>
  lateBackupDeviations(declared, all, now).map(({ expected, found }) => `${expected}: ${found}`);

const describe = (...all: ObservedBackup[]): string => describeBackupAge(newestBackups(all, now));

test('the values of the last backup and of the last tested one are each their own', () => {
  expect(newestBackups([backup(5), backup(72, true), backup(96, true)], now)).toEqual({
    known: true,
    last: { name: '5 h ago', started: '2026-12-24T07:00:00.000Z', age_seconds: 18_000 },
    last_tested: { name: '72 h ago', started: '2026-12-21T12:00:00.000Z', age_seconds: 259_200 },
  });
});

test('the status text gives the age of the last backup, and of the last one that passed a test restore', () => {
  expect([describe(), describe(backup(5))]).toMatchSnapshot();
  const text = describe(backup(5), backup(72, true), backup(96, true));
  expect(text).toBe('The last backup is 5 h old, and the last tested one 3 days old.');
});

test('a backup is reported as late only after 1.5 times the interval in cluster.yaml', () => {
  expect(late(backup(36, true))).toEqual([]);
  expect(late(backup(37, true))).toEqual([
    'a backup every 1d: the last one from 2026-12-22 23:00 UTC',
  ]);
});

test('a test restore is reported as late only after 1.5 times its interval, or if there is none', () => {
  expect(late(backup(1), backup(252, true))).toEqual([]);
  expect(late(backup(1), backup(253, true))).toEqual([
    'a test restore every 1w: the last one from 2026-12-13 23:00 UTC',
  ]);
  expect(late(backup(1))).toEqual(['a test restore every 1w: none']);
});

test('a cluster without any backup gets exactly one finding', () => {
  expect(late()).toEqual(['a backup every 1d: none']);
});

test('a late backup or test restore is told in a whole sentence', () => {
  const lists = [[], [backup(1)], [backup(300, true)]];
  const findings = lists.flatMap(backups => lateBackupDeviations(declared, backups, now));
  expect(findings.map(({ message }) => message)).toEqual([
    'There is no usable backup yet, and cluster.yaml asks for one every 1d.',
    'No backup has passed a test restore yet.',
    'The last usable backup is from 2026-12-12 00:00 UTC, and cluster.yaml asks for one every 1d.',
    'The last tested backup is from 2026-12-12 00:00 UTC, and cluster.yaml asks for a test restore every 1w.',
  ]);
});
