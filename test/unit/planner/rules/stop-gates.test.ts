import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { nodeStep, restartOperation } from '#deploy/planner/rules/step-builders.ts';
import { withGuardedStops } from '#deploy/planner/rules/stop-gates.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { PlannerDecision } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, stopped } from '../plan/worlds.ts';
import { B, C, FE, three } from './recovery/recoveries.ts';

const BE = 'starrocks-be';
const healthy = deployed(three);

/** Plays a rule that restarts these nodes together, and has forgotten their gates. */
function carelessRestart(world: World, ...keys: string[]): PlannerDecision {
  const v = readOnlyView(three, world);
  const steps = [...v.frontends, ...v.backends]
    .filter(({ key }) => keys.includes(key))
    .map(node => nodeStep(node, 'restart', 'for a test', [restartOperation(node)]));
  return withGuardedStops(v, { kind: 'wave', title: 'restart', steps });
}

const POSTPONED = { kind: 'blocked', problems: [{ code: 'E_GATE', host: B }] };

it('lets the gate of a reboot with an outage cover the BE that stops with the leader', () => {
  const two = { ...cluster([{}, {}]), allow_outage: true };
  const plan = makePlan(two, deployed(two), {
    intent: 'reboot',
    hosts: new Set([B]),
    service: null,
  });
  expect(plan.problems).toEqual([]);
  expect(plan.waves.map(({ steps }) => steps.map(({ action }) => action))).toContainEqual([
    'halt',
    'reboot',
    'wake',
  ]);
});

describe.each([
  [FE, 'quorum-without'],
  [BE, 'replicas-without'],
])('a step that stops %s without a gate', (service, kind) => {
  it('gets the usual gate', () => {
    expect(carelessRestart(healthy, `${B}/${service}`)).toMatchObject({
      steps: [{ gates: [{ kind }] }],
    });
  });

  it('is postponed while another such node is down', () => {
    expect(carelessRestart(stopped(healthy, C, service), `${B}/${service}`)).toMatchObject(
      POSTPONED,
    );
  });

  it('is postponed if its wave stops another such node', () => {
    expect(carelessRestart(healthy, `${B}/${service}`, `${C}/${service}`)).toMatchObject(POSTPONED);
  });

  it('needs none if the node is down', () => {
    expect(carelessRestart(stopped(healthy, B, service), `${B}/${service}`)).toMatchObject({
      steps: [{ gates: [] }],
    });
  });
});
