import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { exploreStates } from '#deploy/planner/prove/prove.ts';
import { rolloutDangers } from '#deploy/planner/review/headline.ts';
import { withNewLeader } from '#deploy/planner/world/build-world.ts';
import type { Operation } from '#deploy/planner/world/operation.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import {
  becomes,
  cluster,
  everything,
  type HostSketch,
  plannedSteps,
  rowsOf,
} from '../../plan/worlds.ts';

const none: HostSketch = { fe: null };
const three = cluster([{}, {}, {}]);
const one = cluster([{}, none, none]);
const world = becomes(one, three);

const kinds = ({ operations }: Step): string[] =>
  operations.map(operation =>
    operation.kind === 'sql' ? operation.statement.kind : operation.kind,
  );

describe('shrinking from three followers to one', () => {
  it('takes one run: the last extra follower is dropped while it still runs, and then stopped', () => {
    const [, , last] = plannedSteps(one, world).filter(
      ({ service, action }) => service !== null && action !== 'remember',
    );
    expect(last && [last.host, kinds(last)]).toEqual([
      '10.0.0.3',
      ['dropFollower', 'stop', 'asideMetadata', 'removeContainer'],
    ]);
    const { postponed, worldAfter } = makePlan(one, world, everything);
    expect([postponed, rowsOf(worldAfter).frontends.map(({ host }) => host)]).toEqual([
      [],
      ['10.0.0.1'],
    ]);
  });

  it('also works if the other two become observers', () => {
    const observed = cluster([{}, { fe: 'observer' }, { fe: 'observer' }]);
    const { postponed, worldAfter } = makePlan(observed, becomes(observed, three), everything);
    expect([postponed, rowsOf(worldAfter).frontends.map(({ role }) => role)]).toEqual([
      [],
      ['LEADER', 'OBSERVER', 'OBSERVER'],
    ]);
  });

  it.each([
    ['an old release', {}],
    [
      'object storage',
      { version: '4.2.0', shared_data: { location: 's3://lake', properties: {}, secrets: {} } },
    ],
  ])(
    'makes the follower that stays the leader without SQL, while three still vote: %s',
    (_, more) => {
      const nodes = 'shared_data' in more ? { be: 0, cn: '' } : {};
      const fewer = cluster([nodes, { ...nodes, ...none }, { ...nodes, ...none }], more);
      const led = withNewLeader(becomes(fewer, cluster([nodes, nodes, nodes], more)), '10.0.0.3');
      const { waves, postponed, worldAfter } = makePlan(fewer, led, everything);
      const [first] = plannedSteps(fewer, led).filter(({ service }) => service === 'starrocks-fe');
      expect(first && [first.host, kinds(first)]).toEqual(['10.0.0.3', ['replaceLeader']]);
      expect([postponed, rowsOf(worldAfter).frontends.map(({ host }) => host)]).toEqual([
        [],
        ['10.0.0.1'],
      ]);
      expect(rolloutDangers(fewer, led, waves).join()).not.toContain('becomes the leader');
      expect(
        exploreStates(fewer, led, everything, { maxFaults: 1, maxStates: 9000, safetyOnly: true })
          .counterexample,
      ).toBeNull();
    },
  );

  it('transfers the leadership first on a release that supports it', () => {
    const version = '4.2.0';
    const newer = cluster([{}, none, none], { version });
    const led = withNewLeader(becomes(newer, cluster([{}, {}, {}], { version })), '10.0.0.3');
    const last = plannedSteps(newer, led).findLast(({ action }) => action === 'remove');
    expect(last && kinds(last).slice(0, 3)).toEqual(['transferLeader', 'dropFollower', 'stop']);
    expect(
      exploreStates(newer, led, everything, { maxFaults: 1, maxStates: 9000, safetyOnly: true })
        .counterexample,
    ).toBeNull();
  });

  it('breaks no safety rule, even with one failure at any moment', () => {
    const found = exploreStates(one, world, everything, {
      maxFaults: 1,
      maxStates: 9000,
      safetyOnly: true,
    });
    expect(found).toMatchObject({ exhaustive: true, counterexample: null });
  });
});

it('the only FE stays a member while cluster.yaml allows no outage, unless StarRocks can transfer its role', () => {
  const planFor = (version: string) => {
    const moved = cluster([none, {}, none], { master_host: '10.0.0.2', version });
    const { postponed, worldAfter } = makePlan(
      moved,
      becomes(moved, cluster([{}, none, none], { version })),
      everything,
    );
    return [
      postponed.map(({ code }) => code),
      rowsOf(worldAfter).frontends.map(({ host }) => host),
    ];
  };
  expect(planFor('4.1.8')).toEqual([['E_OUTAGE'], ['10.0.0.1', '10.0.0.2']]);
  expect(planFor('4.2.0')).toEqual([[], ['10.0.0.2']]);
});

it('the only FE moves in one run, and the plan warns of the pause while the old leader restarts', () => {
  const moved = cluster([none, {}, none], { master_host: '10.0.0.2', allow_outage: true });
  const before = becomes(moved, one);
  const { waves, postponed, worldAfter } = makePlan(moved, before, everything);
  const last = plannedSteps(moved, before).findLast(({ action }) => action === 'remove');
  expect(last && kinds(last).slice(0, 3)).toEqual(['replaceLeader', 'dropFollower', 'stop']);
  expect([postponed, rowsOf(worldAfter).frontends.map(({ host }) => host)]).toEqual([
    [],
    ['10.0.0.2'],
  ]);
  expect(rolloutDangers(moved, before, waves).join()).toContain(
    '10.0.0.1 restarts when 10.0.0.2 becomes the leader',
  );
  expect(
    exploreStates(moved, before, everything, { maxFaults: 1, maxStates: 9000, safetyOnly: true })
      .counterexample,
  ).toBeNull();
});

describe('the safety check for dropping a running follower', () => {
  const pair = cluster([{}, {}, none]);
  const two = becomes(one, pair);
  const [step] = plannedSteps(one, two).filter(({ action }) => action === 'remove');
  const judged = (met: typeof two, operations: readonly Operation[] = step?.operations ?? []) =>
    step === undefined
      ? null
      : invariantViolations(one, { world: met, downMachinesByAddress: {} }, [
          { ...step, operations },
        ]);

  it('allows the drop only if exactly two followers are left', () => {
    expect(judged(two)).toEqual([]);
    expect(judged(world)).toEqual([expect.stringContaining('an FE that runs is dropped')]);
  });

  it('rejects the drop if the follower is not stopped right afterwards', () => {
    expect(judged(two, step?.operations.slice(0, 1))).toEqual([
      expect.stringContaining('an FE that runs is dropped'),
    ]);
  });

  it('rejects the drop if the follower is the leader', () => {
    expect(judged(withNewLeader(two, '10.0.0.2'))).toEqual([
      expect.stringContaining('the leader is dropped'),
    ]);
  });
});
