import { expect, it } from 'vitest';
import type { AuditRecord } from '#deploy/report/run-report.ts';
import { describeStops } from '#deploy/run/health/stopped-nodes.ts';
import { cluster, deployed, machineOf, stopped } from '../../planner/plan/worlds.ts';

const HOST = '10.0.0.1';
const desired = cluster([{}]);

const record = {
  mode: 'stop',
  actor: 'ann',
  why: 'fsck of the data disk',
  ended: '2026-03-02T10:15:00.000Z',
  steps: ['starrocks-be', 'starrocks-fe'].map(name => ({
    title: `stop ${name} on ${HOST}`,
    outcome: 'done',
  })),
} as unknown as AuditRecord;

/** The warnings if these services are stopped, and were last started at this time. */
function warnings(
  services: readonly ('starrocks-fe' | 'starrocks-be')[],
  started_at: string,
): string[] {
  const machine = machineOf(
    services.reduce((world, service) => stopped(world, HOST, service), deployed(desired)),
    HOST,
  );
  const containers = machine.containers.map(one => ({ ...one, started_at }));
  return desired.hosts.flatMap(host => describeStops(host, { ...machine, containers }, [record]));
}

it('a warning says who has stopped the nodes of a machine, when and why', () => {
  expect(warnings(['starrocks-fe', 'starrocks-be'], '2026-03-01T08:00:00Z')).toMatchSnapshot();
});

it('a stop explains no node that runs, or that has started since', () => {
  expect(warnings([], '2026-03-01T08:00:00Z')).toEqual([]);
  expect(warnings(['starrocks-be'], '2026-03-02T11:00:00Z')).toEqual([]);
});
