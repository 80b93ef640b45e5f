import { expect, it } from 'vitest';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { parseRecentExits } from '#deploy/remote/machine/nodes/exits.ts';
import {
  cluster,
  deployed,
  machineOf,
  withContainer,
  withMachine,
} from '../../../planner/plan/worlds.ts';

const desired = cluster([{}, {}, {}]);
const NOW = Date.parse('2026-12-02T12:00:00Z');
const WEEK = 7 * 24 * 60;
const ago = (minutes: number): string => new Date(NOW - minutes * 60_000).toISOString();

/** All times are minutes before now. */
const USUAL = { restarts: 3, started: 5, created: 2 * WEEK, booted: WEEK, killed: 0, victim: '' };

/** Returns what `status` finds for a BE with this past. */
function findings(past: Partial<typeof USUAL>): string[] {
  const { restarts, started, created, booted, killed, victim } = { ...USUAL, ...past };
  const world = withContainer(deployed(desired), '10.0.0.1', 'starrocks-be', {
    restarts,
    started_at: ago(started),
  });
  const exits = parseRecentExits(
    machineOf(world, '10.0.0.1').containers.map(container => ({
      container,
      createdAt: ago(created),
    })),
    {
      bootFiles: `${booted * 60}.25 9.00\n1 (systemd) S${' 0'.repeat(18)} 4 22 33`,
      kills: `[${(booted - killed) * 60}.000123] Out of memory: Killed process 4711 (${victim}) total-vm:9000000kB`,
      nowMs: NOW,
    },
  );
  const observed = withMachine(world, '10.0.0.1', machine => ({ ...machine, ...exits }));
  return verifyCluster(desired, null, observed, new Set()).map(
    ({ severity, found }) => `${severity}: ${found}`,
  );
}

const EXITED =
  'The BE on 10.0.0.1 has exited 3 times, and Docker last restarted it at 2026-12-02 11:55 UTC.';

it("a BE that the kernel keeps killing is a failure, with the kernel's line", () => {
  expect(findings({ killed: 6, victim: 'starrocks_be' })).toEqual([
    `error: ${EXITED} The kernel killed it: "Out of memory: Killed process 4711 (starrocks_be)".`,
  ]);
});

it.each([
  ['no kill', {}],
  ['the kill of another program', { killed: 6, victim: 'java' }],
  ['a kill of yesterday', { killed: 1000, victim: 'starrocks_be' }],
  ['a boot before its container was made', { booted: 12, created: 10 }],
])('three exits of a BE are a warning after %s', (_, past) => {
  expect(findings(past)).toEqual([`warning: ${EXITED}`]);
});

it.each([
  ['two exits', { restarts: 2 }],
  ['exits that ended over a day ago', { started: 25 * 60 }],
  ['exits in the minutes after a power cut', { restarts: 9, booted: 60, started: 55 }],
])('%s raise nothing', (_, past) => {
  expect(findings(past)).toEqual([]);
});
