import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  meets,
  stopped,
  story,
  uploaded,
  withBackends,
} from './worlds.ts';

/** The last of the machines is in maintenance, so nobody has looked at it. */
const away = (sketches: readonly HostSketch[]): HostSketch[] =>
  sketches.map((sketch, index) =>
    index === sketches.length - 1 ? { ...sketch, maintenance: true } : sketch,
  );

function unseen(world: World, address: string): World {
  const answers = Object.fromEntries(
    Object.entries(world.node_answers).filter(([key]) => !key.startsWith(`${address}/`)),
  );
  return {
    ...world,
    node_answers: answers,
    hosts: { ...world.hosts, [address]: unknownWithReason('it is in maintenance') },
  };
}

const three = [{}, {}, {}];

describe('a machine in maintenance', () => {
  it('gets no step, even if its compiled files have changed', () => {
    const desired = cluster(away([{}, {}, { fe_conf: 'x', be_conf: 'y' }]));
    expect(story(desired, unseen(meets(desired, deployed(cluster(three))), '10.0.0.3'))).toEqual(
      [],
    );
  });

  it('counts as down for the quorum: with three followers, no other one is stopped', () => {
    const desired = cluster(away([{ fe_conf: 'x' }, {}, {}]));
    const world = unseen(meets(desired, deployed(cluster(three))), '10.0.0.3');
    const { postponed, waves } = makePlan(desired, world, everything);
    // Nothing is uploaded for a restart that has to wait.
    expect(waves).toEqual([]);
    expect(postponed).toMatchSnapshot([{ code: 'E_GATE', host: '10.0.0.1' }]);
  });

  it('counts as down for the quorum: with five followers, the other four restart one by one', () => {
    const changed = { fe_conf: 'x' };
    const desired = cluster(away([changed, changed, changed, changed, changed]));
    const world = unseen(meets(desired, deployed(cluster([{}, {}, {}, {}, {}]))), '10.0.0.5');
    expect(
      story(desired, world)
        .flat()
        .filter(title => title.startsWith('restart')),
    ).toEqual([
      'restart starrocks-fe on 10.0.0.2',
      'restart starrocks-fe on 10.0.0.3',
      'restart starrocks-fe on 10.0.0.4',
      'restart starrocks-fe on 10.0.0.1',
    ]);
  });

  it('counts as the one BE that may be down, so other BE restarts are postponed', () => {
    const desired = cluster(away([{ be_conf: 'y' }, {}, {}]));
    const world = unseen(meets(desired, deployed(cluster(three))), '10.0.0.3');
    const { postponed } = makePlan(desired, world, everything);
    expect(postponed.map(problem => [problem.code, problem.host, problem.message])).toEqual([
      [
        'E_GATE',
        '10.0.0.1',
        'starrocks-be on 10.0.0.1 cannot be restarted now: 2 BEs would be down (10.0.0.3/starrocks-be, 10.0.0.1/starrocks-be), but 3 replicas allow only 1.',
      ],
    ]);
  });

  it.each([
    ['is waited for, and not in the way once it is empty', 4, [], ['restart BEs']],
    ['is not waited for where the others cannot take what it holds', 3, ['E_GATE'], []],
  ])(
    'with a BE that is being decommissioned: before other BEs restart, that BE %s',
    (_, count, codes, titles) => {
      const plain = Array.from({ length: count }, () => ({}));
      const last = `10.0.0.${count}`;
      const desired = cluster(away(plain.map((_, index) => (index === 0 ? { be_conf: 'y' } : {}))));
      const world = withBackends(
        unseen(uploaded(desired, meets(desired, deployed(cluster(plain)))), last),
        last,
        {
          system_decommissioned: true,
          tablet_num: 5,
        },
      );
      const { waves, postponed, waitsForDrain } = makePlan(desired, world, everything);
      expect(postponed.map(one => one.code)).toEqual(codes);
      expect(waitsForDrain).toBe(codes.length === 0);
      expect(waves.map(wave => wave.title)).toEqual(titles);
    },
  );

  it('keeps its FE and BE registered: they are neither reported as unknown nor dropped', () => {
    const desired = cluster(away([...three, {}]));
    const world = unseen(meets(desired, deployed(cluster([...three, {}]))), '10.0.0.4');
    const still = stopped(deployed(cluster([...three, {}])), '10.0.0.4', 'starrocks-fe');
    expect(story(desired, { ...world, cluster: still.cluster })).toEqual([]);
  });

  it("blocks creating a new cluster, since it may hold the existing cluster's metadata", () => {
    const desired = cluster(away(three));
    const { problems, waves } = makePlan(
      desired,
      unseen(emptyWorld(desired), '10.0.0.3'),
      everything,
    );
    expect(waves.flatMap(wave => wave.steps.map(step => step.action))).toEqual([
      'prepare',
      'prepare',
    ]);
    expect(problems).toMatchSnapshot([{ code: 'E_FOUNDING_REFUSED' }]);
  });
});
