import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { type RunRequest, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { isCrashLooping } from '#deploy/planner/world/nodes/node-state.ts';
import { stoppedNodes } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  plannedSteps,
  silent,
  stopped,
  uploaded,
  withContainer,
  withMachine,
} from '../../plan/worlds.ts';
import { A, B, C, FE, leaderless, three } from '../recovery/recoveries.ts';

const onAll = (world: World, change: (world: World, host: string) => World): World =>
  [A, B, C].reduce(change, world);

const adopted = onAll(deployed(three), (world, host) =>
  withContainer(world, host, FE, { health: 'none' }),
);
const unanswered = leaderless(onAll(adopted, (world, host) => silent(world, `${host}/${FE}`)));
const listening = (world: World): World =>
  onAll(world, (at, host) =>
    withMachine(at, host, machine => ({
      ...machine,
      listeners: [{ port: three.fe_ports.http_port, owner_process: 'java (7)', service: FE }],
    })),
  );

describe("a running FE without Docker's health check", () => {
  const edited = cluster([{ fe_conf: 'x' }, { fe_conf: 'x' }, { fe_conf: 'x' }]);

  it('is not restarted with all others because it is silent on the declared port', () => {
    const { waves } = makePlan(edited, uploaded(edited, unanswered), everything);
    const stops = waves.map(
      ({ steps }) => stoppedNodes(steps.flatMap(step => step.operations)).size,
    );
    expect(Math.max(...stops)).toBe(1);
  });

  it('shows by its open HTTP port that query_port has changed', () => {
    expect(makePlan(edited, listening(unanswered), everything).problems).toMatchObject([
      {
        code: 'E_FE_PORT_MOVED',
        hint: expect.stringContaining('as `query_port` under `defaults.ports`'),
      },
    ]);
  });

  it('keeps its vote while the leader has its heartbeats, although it refuses SQL', () => {
    const request: RunRequest = { intent: 'stop', hosts: new Set([B]), service: FE };
    expect(plannedSteps(three, silent(stopped(adopted, C, FE), `${B}/${FE}`), request)).toEqual([]);
  });

  it('is in a crash loop if Docker has restarted it often, and it has no open port', () => {
    const restarted = withContainer(unanswered, A, FE, { restarts: 9 });
    const looping = (world: World) =>
      readOnlyView(three, world).frontends.filter(isCrashLooping).length;
    expect([looping(restarted), looping(listening(restarted))]).toEqual([1, 0]);
  });
});
