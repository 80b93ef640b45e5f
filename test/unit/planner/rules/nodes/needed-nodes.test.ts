import { expect, it } from 'vitest';
import { availabilityImpactPerWave } from '#deploy/planner/plan/impact.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  plannedSteps,
  tabletOn,
  withoutRoom,
  withTablets,
} from '../../plan/worlds.ts';
import { A, B, C } from '../recovery/recoveries.ts';

const lastReplicaOn = (at: number) => tabletOn([at], { tablet_count: 500 });

it.each(['stop', 'restart'] as const)(
  'with allow_outage, a %s of the BE with a last replica shows that outage',
  intent => {
    const desired = cluster([{}, {}, {}], { allow_outage: true });
    const world = withTablets(deployed(desired), lastReplicaOn(1));
    const plan = makePlan(desired, world, { intent, hosts: new Set([A]), service: 'starrocks-be' });
    const steps = plan.waves[0]?.steps ?? [];
    expect(steps).toMatchObject([{ host: A, outage: expect.stringContaining('shop.orders') }]);
    expect(availabilityImpactPerWave(desired, plan)[0]?.replicas).toMatchObject({ left: 0 });
    const unnamed = steps.map(step => ({ ...step, outage: null }));
    expect(
      invariantViolations(desired, { world, downMachinesByAddress: {} }, unnamed).join(),
    ).toContain('no quorum');
  },
);

it('a rolling restart shows that outage at the needed BE, and at no other', () => {
  const desired = cluster([{ be_conf: 'x' }, { be_conf: 'x' }, { be_conf: 'x' }], {
    allow_outage: true,
  });
  const world = withTablets(becomes(desired, cluster([{}, {}, {}])), lastReplicaOn(3));
  const steps = plannedSteps(desired, world, everything);
  expect(steps.filter(step => step.outage !== null).map(({ host }) => host)).toEqual([C]);
});

it('of two followers, the sound one is not removed while the other cannot write its journal', () => {
  const one = cluster([{}, { fe: null }, { fe: null }]);
  const world = becomes(one, cluster([{}, {}, { fe: null }]));
  const removed = (full: string) =>
    plannedSteps(one, withoutRoom(one, world, full), everything).flatMap(({ action, host }) =>
      action === 'remove' ? host : [],
    );
  expect([removed(A), removed(C)]).toEqual([[], [B]]);
});
