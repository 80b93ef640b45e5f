import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { approvalForPlan, unapprovedSteps } from '#deploy/planner/plan/approval.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { withNewLeader } from '#deploy/planner/world/build-world.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  type HostSketch,
  meets,
  plannedSteps,
  story,
} from '../../plan/worlds.ts';

const two = (leader: HostSketch = {}, follower: HostSketch = {}, policy = {}) =>
  cluster([{ ...leader, be: 0 }, { ...follower, be: 0 }, { fe: null }], {
    allow_outage: true,
    ...policy,
  });
const running = deployed(two());

/** The first wave that stops an FE. A step behind `then` waits for those before it. */
function outageOf(
  desired: ReturnType<typeof two>,
  world: World,
  request: RunRequest = everything,
): string[] {
  const plan = makePlan(desired, world, request);
  expect([plan.problems, provePlan(desired, world, request, plan).problem]).toEqual([[], null]);
  const wave = plan.waves.find(({ steps }) => steps.some(({ action }) => action === 'halt'));
  return (
    wave?.steps.map(step => `${step.waitsForEarlierSteps ? 'then ' : ''}${stepTitle(step)}`) ?? []
  );
}

describe('in a cluster of two FE followers, the leader', () => {
  const changed = two({}, { fe_conf: 'x' });

  it('is stopped before the other follower restarts, and started again afterwards', () => {
    expect(outageOf(changed, meets(changed, running))).toEqual([
      'stop the leader on 10.0.0.1 first',
      'then restart starrocks-fe on 10.0.0.2',
      'then start starrocks-fe on 10.0.0.1 again',
    ]);
  });

  it('is upgraded in the same outage, after the other follower', () => {
    const newer = two({}, {}, { version: '3.3.19' });
    expect(outageOf(newer, meets(newer, running))).toEqual([
      'stop the leader on 10.0.0.1 first',
      'then upgrade starrocks-fe on 10.0.0.2',
      'then upgrade starrocks-fe on 10.0.0.1',
    ]);
  });

  it.each([
    ['restart', 'restart starrocks-fe on 10.0.0.2'],
    ['reboot', 'reboot 10.0.0.2'],
  ] as const)('is stopped first even for a %s of only the other follower', (intent, title) => {
    expect(
      outageOf(two(), running, { ...everything, intent, hosts: new Set(['10.0.0.2']) }),
    ).toEqual([
      'stop the leader on 10.0.0.1 first',
      `then ${title}`,
      'then start starrocks-fe on 10.0.0.1 again',
    ]);
  });

  it("is stopped during the other follower's pre-reboot command, which may restart Docker", () => {
    const request = {
      ...everything,
      intent: 'reboot',
      commandBeforeReboot: 'apt-get -y upgrade',
    } as const;
    expect(outageOf(two(), running, { ...request, hosts: new Set(['10.0.0.2']) })).toContain(
      'then run your command on 10.0.0.2',
    );
  });

  it('may change after the plan was approved without needing a new approval', () => {
    const both = two({ fe_conf: 'x' }, { fe_conf: 'x' });
    const approval = approvalForPlan(both, makePlan(both, meets(both, running), everything));
    const steps = plannedSteps(both, withNewLeader(meets(both, running), '10.0.0.2'));
    expect(unapprovedSteps(approval, both, steps)).toEqual([]);
  });

  it("blocks the other follower's restart if the run cannot reach it to stop it", () => {
    const world = meets(changed, running);
    const away = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.1': unknownWithReason('it does not answer') },
    };
    expect(story(changed, away)).toEqual([
      ['prepare 10.0.0.2'],
      ['later: E_CANNOT_START 10.0.0.2'],
    ]);
    // No clock is compared with that of a machine in maintenance.
    const resting = two({ maintenance: true }, { fe_conf: 'x' });
    expect(story(resting, away)).toEqual([['prepare 10.0.0.2'], ['later: E_GATE 10.0.0.2']]);
  });

  it('fails the safety check if it keeps running, stops at the same time, or starts again too early', () => {
    const world = meets(changed, running);
    const steps = plannedSteps(changed, world).filter(({ service }) => service === 'starrocks-fe');
    const [halt, restart, wake] = steps;
    if (halt === undefined || restart === undefined || wake === undefined)
      throw new Error('three steps are needed');
    const { waitsForEarlierSteps: _, ...together } = restart;
    const wrong = [[restart], [halt, together, wake], [halt, wake, restart]];
    expect(
      wrong.map(one => invariantViolations(changed, { world, downMachinesByAddress: {} }, one)),
    ).toEqual(wrong.map(() => ['the leader loses its quorum while it runs']));
  });
});

describe('when the whole cluster is stopped, the leader', () => {
  const stop: RunRequest = { ...everything, intent: 'stop' };
  const five = cluster([{}, { be: 0 }, { be: 0 }, { be: 0 }, { be: 0 }, { be: 0, fe: 'observer' }]);
  const stops = (...hosts: number[]) => hosts.map(host => `stop starrocks-fe on 10.0.0.${host}`);

  it('keeps its majority until it stops, and leaves too few followers to elect another', () => {
    const plan = makePlan(five, deployed(five), stop);
    expect(story(five, deployed(five), stop).slice(1)).toEqual([stops(4, 5, 6), stops(1, 2, 3)]);
    expect(provePlan(five, deployed(five), stop, plan).problem).toBeNull();
  });

  it('fails the safety check if the plan stops it last', () => {
    const { waves } = makePlan(five, deployed(five), stop);
    const reversed = waves.map(wave => ({ ...wave, steps: wave.steps.toReversed() }));
    expect(provePlan(five, deployed(five), stop, { waves: reversed }).problem?.message).toContain(
      'loses its quorum',
    );
  });

  it('blocks the stop of its followers if the run cannot reach it', () => {
    const world = deployed(five);
    const away = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.1': unknownWithReason('it does not answer') },
    };
    expect(story(five, away, stop)).toEqual([['E_GATE']]);
  });
});
