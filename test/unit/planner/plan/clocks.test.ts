import { describe, expect, it } from 'vitest';
import { buildView } from '#deploy/planner/world/cluster-view.ts';
import { isServing } from '#deploy/planner/world/nodes/node-state.ts';
import { cluster, deployed, everything, withMachine, withRows } from './worlds.ts';

const desired = cluster([{}, {}, { fe: null }]);

interface Restart {
  /** LastStartTime in the row, by the BE's clock. */
  readonly start: string;
  /** LastHeartbeat in the row, by the leader's clock. */
  readonly heard: string;
  /** When Docker started the container, by the BE's clock. */
  readonly container: string;
  /** Seconds by which the clock of the BE's machine is ahead of the leader's. */
  readonly ahead: number;
}

/** Whether the BE of 10.0.0.3, started at 12:00:00 before, counts as back after this run restarted it. */
function back({ start, heard, container, ahead }: Restart): boolean {
  const started = withMachine(deployed(desired), '10.0.0.3', machine => ({
    ...machine,
    clock_skew_ms: ahead * 1000,
    containers: machine.containers.map(one => ({
      ...one,
      started_at: `2026-12-17T${container}.5Z`,
    })),
  }));
  const times = { last_start_time: `2026-12-17 ${start}`, last_heartbeat: `2026-12-17 ${heard}` };
  const now = withRows(started, rows => ({
    ...rows,
    backends: rows.backends.map(row => ({ ...row, ...times })),
  }));
  const progress = {
    started_nodes: { '10.0.0.3/starrocks-be': { start_time: '2026-12-17 12:00:00' } },
    unhealthy_tablets_before: 0,
  };
  const node = buildView({ desired, world: now, request: everything, progress }).backends.find(
    one => one.host.address === '10.0.0.3',
  );
  return node !== undefined && isServing(node);
}

describe('a BE that this run restarted', () => {
  it('does not count as up while SHOW BACKENDS has its old start time, even if it shows alive', () => {
    const old = { start: '12:00:00', container: '13:00:00', ahead: 0 };
    expect(back({ ...old, heard: '12:59:58' })).toBe(false);
    expect(back({ ...old, heard: '13:00:05' })).toBe(false);
  });

  it("counts as up with a new start time, even if its clock is five minutes ahead of the leader's", () => {
    expect(back({ start: '13:05:01', heard: '13:00:04', container: '13:05:00', ahead: 300 })).toBe(
      true,
    );
  });

  it('counts as up after a new heartbeat if its clock was set back and the old start time remains', () => {
    const setBack = { start: '12:00:00', container: '11:30:00', ahead: 0 };
    expect(back({ ...setBack, heard: '11:30:15' })).toBe(true);
    expect(back({ ...setBack, heard: '11:29:58' })).toBe(false);
  });

  it('does not count as up from an old heartbeat that only its slow clock makes look new', () => {
    expect(back({ start: '12:00:00', container: '12:55:00', heard: '12:59:58', ahead: -300 })).toBe(
      false,
    );
  });
});
