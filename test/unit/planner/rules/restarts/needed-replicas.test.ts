import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import {
  buildView,
  initialRunProgress,
  type RunRequest,
  readOnlyView,
} from '#deploy/planner/world/cluster-view.ts';
import { whyGateFails } from '#deploy/planner/world/gates/gates.ts';
import { withBlacklistEntry } from '#deploy/planner/world/nodes/blacklists.ts';
import { recordOperationInRunProgress } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { quiet } from '../../../../worlds/damaged.ts';
import {
  cluster,
  deployed,
  emptyMachine,
  everything,
  meets,
  plannedSteps,
  tabletOn,
  withBackends,
  withBlacklists,
  withLateReplicas,
  withMachine,
  withoutFrontend,
  withRows,
  withTablets,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const healthy = deployed(three);

function decide(world: World, intent: RunRequest['intent'] = 'restart', desired = three) {
  const request: RunRequest = { intent, hosts: new Set(['10.0.0.1']), service: 'starrocks-be' };
  return decideNext(buildView({ desired, world, request, progress: initialRunProgress(world) }));
}

describe('the stop of a BE', () => {
  it('waits while it would cost a tablet its majority, though the tablet was unhealthy before the run', () => {
    expect(decide(withTablets(healthy, tabletOn([1, 2])))).toMatchObject({
      kind: 'wait',
      tablets_left: 1,
      replica_obstacle: expect.stringContaining('1 tablet of shop.orders'),
    });
  });

  it('waits if it has the last complete replica of a tablet that should have more', () => {
    expect(decide(withTablets(healthy, tabletOn([1]))).kind).toBe('wait');
    expect(decide(withTablets(healthy, tabletOn([1], { wanted_replicas: 2 }))).kind).toBe('wait');
  });

  describe('beside a BE that has just started, and may be empty,', () => {
    const reported = (time: string, world = healthy): World =>
      withBackends(withTablets(world, tabletOn([1, 2, 3])), '10.0.0.3', {
        last_start_time: '2026-01-01 00:00:00',
        last_tablet_report: `2026-01-01 ${time}`,
      });

    it('waits until that BE has reported its tablets twice', () => {
      expect(decide(reported('00:00:10'), 'stop')).toMatchObject({
        kind: 'wait',
        hosts_to_observe: ['10.0.0.3'],
      });
      expect(decide(reported('00:01:01'), 'stop').kind).toBe('wave');
    });

    it('does not wait if that BE had confirmed its tablets before this run, and still has its data', () => {
      const progress = initialRunProgress(reported('00:01:01'));
      const whyNot = () =>
        whyGateFails(
          { kind: 'replicas-without', nodes: ['10.0.0.1/starrocks-be'] },
          buildView({ desired: three, world: reported('00:00:10'), request: everything, progress }),
        );
      expect(whyNot()).toBeNull();
      const aside = {
        kind: 'asideStorage',
        host: '10.0.0.3',
        service: 'starrocks-be',
        folders: [],
      } as const;
      recordOperationInRunProgress(progress, aside, healthy);
      expect(whyNot()).toContain('10.0.0.3/starrocks-be has yet to confirm its tablets');
    });
  });

  it('waits while the leader does not show the replicas', () => {
    const late = withLateReplicas(healthy);
    const decisions = [
      decide(late),
      decide(late, 'stop'),
      decide(late, 'restart', { ...three, allow_outage: true }),
    ];
    for (const decision of decisions)
      expect(decision).toMatchObject({
        kind: 'wait',
        replica_obstacle: expect.stringContaining('no answer in time'),
      });
  });

  it.each([
    ['its own replica is the one that lags', tabletOn([2, 3])],
    ['the table has two replicas', tabletOn([1, 2], { wanted_replicas: 2 })],
    ['the table has one replica', tabletOn([1], { wanted_replicas: 1 })],
    ["the table is one of StarRocks' own", tabletOn([1, 2], { is_internal: true })],
  ])('does not wait if %s', (_why, tablet) => {
    expect(decide(withTablets(healthy, tablet)).kind).toBe('wave');
  });

  it('does not wait for a repair if cluster.yaml allows an outage', () => {
    expect(
      decide(withTablets(healthy, tabletOn([1, 2])), 'restart', { ...three, allow_outage: true })
        .kind,
    ).toBe('wave');
  });

  it('is refused by the proof if the replicas are unknown, or a tablet needs the BE', () => {
    const decision = decide(healthy);
    const wrong = (world: World) =>
      invariantViolations(
        three,
        { world, downMachinesByAddress: {} },
        decision.kind === 'wave' ? decision.steps : [],
      );
    expect(
      [healthy, withLateReplicas(healthy), withTablets(healthy, tabletOn([1, 2]))].map(wrong),
    ).toEqual([
      [],
      ['a BE stops although the state of the replicas is unknown'],
      ['replicas are lost: tablets of shop.orders would have no quorum'],
    ]);
  });
});

it('an upgrade keeps tablet repair on for a tablet that was unhealthy before, if a BE has to wait for it', () => {
  const newer = cluster([{}, {}, {}], { version: '3.3.19' });
  const steps = plannedSteps(newer, withTablets(meets(newer, healthy), tabletOn([1, 2])));
  expect(steps.filter(({ action }) => action === 'upgrade')).toHaveLength(6);
});

it('the data of a BE does not move while it is unknown whether a table has one replica', () => {
  const moved = cluster([{ data: '/data1' }, {}, {}]);
  const world = { ...meets(moved, healthy), table_replication: unknownWithReason('too slow') };
  expect(makePlan(moved, world, everything).postponed).toMatchObject([
    { code: 'E_OUTAGE', message: expect.stringContaining('too slow') },
  ]);
});

it('no BE stops while a live FE cannot be asked for its blacklist, until its machine is in maintenance', () => {
  const of = (maintenance: boolean) => cluster([{}, {}, { be: 0, maintenance }, { fe: null }]);
  const world = deployed(of(false));
  const lost = unknownWithReason('no route');
  const cut = {
    ...world,
    hosts: { ...world.hosts, '10.0.0.3': lost },
    node_answers: { ...world.node_answers, '10.0.0.3/starrocks-fe': lost },
  };
  expect([false, true].map(maintenance => decide(cut, 'restart', of(maintenance)).kind)).toEqual([
    'blocked',
    'wave',
  ]);
});

it('an FE without a row holds back a BE only if it may be a member by another name', () => {
  const desired = cluster([{}, {}, {}, { fe: 'observer', be: 0 }]);
  const [world, lost] = [deployed(desired), unknownWithReason('no route')];
  const unasked = {
    ...world,
    node_answers: { ...world.node_answers, '10.0.0.4/starrocks-fe': lost },
  };
  const why = (one: World) =>
    whyGateFails(
      { kind: 'replicas-without', nodes: ['10.0.0.1/starrocks-be'] },
      readOnlyView(desired, one),
    );
  for (const one of [unasked, { ...unasked, hosts: { ...world.hosts, '10.0.0.4': lost } }]) {
    const renamed = withRows(one, rows => ({
      ...rows,
      frontends: rows.frontends.map(row =>
        row.host === '10.0.0.4' ? { ...row, host: 'fe4.example' } : row,
      ),
    }));
    expect(why(renamed)).toContain('the FE 10.0.0.4 has on its blacklist');
    expect(why(withoutFrontend(one, '10.0.0.4'))).toBeNull();
  }
});

it('the blacklist of a dropped FE that runs on holds back no BE, as it would not if that FE were silent', () => {
  const desired = cluster([{}, {}, {}, { fe: 'observer', be: 0 }]);
  const entry = { backend_id: '10.0.0.2:9050', automatic: false };
  const world = withBlacklistEntry(
    withBlacklists(desired, deployed(desired)),
    ['10.0.0.4'],
    entry.backend_id,
    entry,
  );
  const why = (one: World) =>
    whyGateFails(
      { kind: 'replicas-without', nodes: ['10.0.0.1/starrocks-be'] },
      readOnlyView(desired, one),
    );
  expect(why(world)).toContain('is on the blacklist of 10.0.0.4');
  expect(why(withoutFrontend(world, '10.0.0.4'))).toBeNull();
});

it('no BE stops while the replicas of a reinstalled machine are rebuilt', () => {
  const five = cluster([{}, {}, {}, { fe: null }, { fe: null }], { default_replication_num: 5 });
  const filled = withRows(deployed(five), rows => ({
    ...rows,
    backends: rows.backends.map(row => ({ ...row, tablet_num: 1 })),
  }));
  const lacking = withTablets(filled, tabletOn([1, 2, 3, 4], { wanted_replicas: 5 }));
  const dead = quiet(lacking, '10.0.0.5', 'starrocks-be');
  expect(decide(dead, 'restart', five).kind).toBe('wave');
  expect(decide(withMachine(dead, '10.0.0.5', emptyMachine), 'restart', five).kind).toBe('wait');
});

it('no BE stops until one that was dead at the start of the run has caught up', () => {
  const desired = cluster([{}, {}, {}, { fe: null }]);
  const world = withTablets(deployed(desired), tabletOn([2, 4]));
  const request: RunRequest = {
    intent: 'restart',
    hosts: new Set(['10.0.0.1']),
    service: 'starrocks-be',
  };
  const after = (start: World) =>
    decideNext(buildView({ desired, world, request, progress: initialRunProgress(start) })).kind;
  expect([after(world), after(quiet(world, '10.0.0.3', 'starrocks-be'))]).toEqual(['wave', 'wait']);
});

it('without a leader, the other nodes do not count as healthy', () => {
  const v = readOnlyView(three, { ...healthy, cluster: unknownWithReason('no FE answers') });
  expect(
    whyGateFails({ kind: 'others-healthy', nodes: ['10.0.0.1/starrocks-be'] }, v),
  ).not.toBeNull();
});
