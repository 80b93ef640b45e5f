import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { exploreStates } from '#deploy/planner/prove/prove.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { buildView, initialRunProgress, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { whyGateFails } from '#deploy/planner/world/gates/gates.ts';
import { failuresAmongPostponedChanges } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { RunningJobWaiter } from '#deploy/run/waits/job-waits.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  meets,
  plannedSteps,
  prepared,
  rowsOf,
  skippedBy,
  stopped,
  story,
  tabletOn,
  uploaded,
  withBackends,
  withDisksLost,
  withFrontends,
  withLateReplicas,
  withMachine,
  withTablets,
  withUnhealthy,
} from '../../plan/worlds.ts';

const disks = { disks: 3 };
const three = cluster([disks, disks, disks]);
const four = cluster([disks, disks, disks, disks]);
const folder = (disk: number): string =>
  `/opt/starrocks-ha/data/be-0/storage${disk === 0 ? '' : `-${disk}`}`;

interface Loss {
  readonly disks?: readonly number[];
  /** Tablets with too few healthy replicas elsewhere; null if nobody knows. */
  readonly scarce?: number | null;
  readonly unmounted?: boolean;
}

/** The folders are empty, and the start script refuses to start the BE: its container runs, and nothing answers. */
function without(
  world: World,
  host: string,
  { disks = [1], scarce = 0, unmounted = false }: Loss = {},
): World {
  const emptied = withMachine(stopped(world, host, 'starrocks-be'), host, machine => ({
    ...machine,
    containers: machine.containers.map(one => ({ ...one, state: 'running' as const })),
    be: {
      'starrocks-be': {
        storage: disks.length === 3 ? 'empty' : 'partial',
        cluster_id: disks.length === 3 ? null : 'new',
        joined_cluster_id: 'new',
        lost_folders: disks.map(disk => ({ path: folder(disk), unmounted })),
      },
    },
  }));
  const holding = withBackends(emptied, host, { tablet_num: 30 });
  if (scarce === null) return withLateReplicas(holding);
  const others = [1, 2, 3, 4].filter(at => `10.0.0.${at}` !== host);
  const alsoOn = (count: number, tablet_count: number) =>
    tablet_count === 0
      ? []
      : [tabletOn(others.slice(0, count), { tablet_count, flawed_backend_ids: [`${host}:9050`] })];
  return withTablets(holding, ...alsoOn(1, scarce), ...alsoOn(2, 30 - scarce));
}

const problemsOf = (
  desired: typeof three,
  world: World,
): (readonly [string, string | null, string])[] =>
  skippedBy(desired, world).map(({ code, host, message }) => [code, host, message]);

describe.each([
  ['three', three],
  ['four', four],
])('in a cluster of %s BEs, a BE that has lost a disk', (_, desired) => {
  it.each([[[1]], [[0, 2]]])(
    'starts without the disk if other BEs have its tablets (disks %j)',
    lost => {
      const world = without(deployed(desired), '10.0.0.2', { disks: lost });
      const { waves, problems, worldAfter } = simulateRun(desired, world, everything);
      expect(problems).toEqual([]);
      expect(
        waves.map(wave => wave.steps.map(step => step.operations.map(one => one.kind))),
      ).toEqual([[['stop', 'forgetDisks']], [['activate']]]);
      expect(waves[0]?.steps[0]?.operations[1]).toMatchObject({ folders: lost.map(folder) });
      expect(rowsOf(worldAfter).backends.every(row => row.alive)).toBe(true);
      expect(makePlan(desired, worldAfter, everything).waves).toEqual([]);
    },
  );

  it.each<[string, Loss, string]>([
    [
      'tablets have too few replicas elsewhere',
      { scarce: 4 },
      '4 of its tablets have too few healthy replicas',
    ],
    ['nobody knows what the others have', { scarce: null }, 'it is unknown whether'],
    ['the disk is only not mounted', { unmounted: true }, 'it is not mounted'],
  ])('is not touched while %s', (_what, loss, reason) => {
    const world = without(deployed(desired), '10.0.0.2', loss);
    expect(makePlan(desired, world, everything).waves).toEqual([]);
    expect(problemsOf(desired, world)).toEqual([
      ['E_DISK_LOST', '10.0.0.2', expect.stringContaining(reason)],
    ]);
  });

  it('starts without the disk if cluster.yaml declares the data lost, even if replicas are too few', () => {
    const world = without(deployed(desired), '10.0.0.2', { scarce: 4 });
    expect(story(withDisksLost(desired, '10.0.0.2'), world)).toEqual([
      ['give up the lost data of starrocks-be on 10.0.0.2'],
      ['start starrocks-be on 10.0.0.2'],
    ]);
    const unmounted = without(deployed(desired), '10.0.0.2', { unmounted: true });
    expect(problemsOf(withDisksLost(desired, '10.0.0.2'), unmounted).map(([code]) => code)).toEqual(
      ['E_DISK_LOST'],
    );
  });

  it('is not started if all its disks are lost, until cluster.yaml declares the data lost', () => {
    const world = without(deployed(desired), '10.0.0.2', { disks: [0, 1, 2] });
    expect(problemsOf(desired, world).map(([code]) => code)).toEqual(['E_STORAGE_LOST']);
    const { waves, worldAfter } = simulateRun(
      withDisksLost(desired, '10.0.0.2'),
      world,
      everything,
    );
    expect(waves.map(({ title }) => title)).toEqual([
      'give up lost disks',
      'start BEs that are down',
    ]);
    expect(rowsOf(worldAfter).backends.map(row => [row.id, row.alive])).toEqual(
      rowsOf(world).backends.map(row => [row.id, true]),
    );
  });

  it('is repaired only after another BE that is down has been started', () => {
    const world = stopped(without(deployed(desired), '10.0.0.2'), '10.0.0.3', 'starrocks-be');
    expect(story(desired, world)).toEqual([
      ['start starrocks-be on 10.0.0.3'],
      ['give up the lost data of starrocks-be on 10.0.0.2'],
      ['start starrocks-be on 10.0.0.2'],
    ]);
  });

  it('is not repaired while another BE is down and unreachable (E_DISK_LOST)', () => {
    const world = stopped(without(deployed(desired), '10.0.0.2'), '10.0.0.3', 'starrocks-be');
    const cut = { ...world, hosts: { ...world.hosts, '10.0.0.3': unknownWithReason('cut off') } };
    expect(problemsOf(desired, cut)).toContainEqual([
      'E_DISK_LOST',
      '10.0.0.2',
      expect.stringContaining('10.0.0.3/starrocks-be is not healthy'),
    ]);
  });
});

/** Nothing tells a running BE that its folders were emptied: it answers, and its row is alive. */
function unnoticed(world: World, host: string, loss: Loss = {}): World {
  const emptied = withBackends(without(world, host, loss), host, { alive: true });
  return {
    ...emptied,
    node_answers: { ...emptied.node_answers, [`${host}/starrocks-be`]: knownValue(true) },
  };
}

describe('a BE that keeps running after it has lost a disk', () => {
  const ALL = { disks: [0, 1, 2] };
  const world = unnoticed(deployed(four), '10.0.0.2');
  const STOP = ['stop starrocks-be on 10.0.0.2'];
  const REPAIR = [
    ['give up the lost data of starrocks-be on 10.0.0.2'],
    ['start starrocks-be on 10.0.0.2'],
  ];

  it.each([
    ['one disk', world],
    ['all disks', unnoticed(deployed(four), '10.0.0.2', ALL)],
    ['one disk, while no FE leads', { ...world, cluster: unknownWithReason('no FE answers') }],
  ])('is reported as a data-lost error when it lacks %s', (_, met) => {
    expect(verifyCluster(four, null, met, new Set())).toContainEqual(
      expect.objectContaining({
        kind: 'data-lost',
        severity: 'error',
        node: '10.0.0.2/starrocks-be',
        found: expect.stringContaining(folder(1)),
      }),
    );
  });

  it.each([world, { ...world, cluster: unknownWithReason('no FE answers') }])(
    'is diagnosed as D_DATA_LOST, also without a leader (%#)',
    met => {
      expect(
        diagnoseCluster(four, met, new Map()).filter(({ node }) => node.endsWith('be')),
      ).toMatchObject([{ node: '10.0.0.2/starrocks-be', code: 'D_DATA_LOST' }]);
    },
  );

  it('is diagnosed before an FE that is unwell for no known reason', () => {
    const met = withFrontends(world, host => host === '10.0.0.3', { alive: false });
    expect(diagnoseCluster(four, met, new Map()).map(({ code }) => code)).toEqual([
      'D_DATA_LOST',
      'D_UNKNOWN',
    ]);
  });

  it.each([
    ['a new disk', { storage: 'partial', cluster_id: 'new', joined_cluster_id: 'new' }],
    ['a first start', { storage: 'empty', cluster_id: null, joined_cluster_id: null }],
  ] as const)('is not confused with %s that is still empty', (_, data) => {
    const met = withMachine(deployed(four), '10.0.0.2', machine => ({
      ...machine,
      be: { 'starrocks-be': data },
    }));
    expect([
      verifyCluster(four, null, met, new Set()),
      diagnoseCluster(four, met, new Map()),
      story(four, met),
    ]).toEqual([[], [], []]);
  });

  it('is stopped before all other work, even before uploads', () => {
    const changed = cluster([{ ...disks, fe_conf: 'x' }, disks, disks, disks]);
    expect(story(changed, meets(changed, world))).toEqual([
      STOP,
      prepared(1),
      ...REPAIR,
      ['restart starrocks-fe on 10.0.0.1'],
    ]);
  });

  it.each([
    ['one disk', world],
    ['all disks', unnoticed(deployed(four), '10.0.0.2', ALL)],
  ])('is stopped although a backup runs, when it lacks %s', async (_, met) => {
    const waiter = new RunningJobWaiter({
      waitLimitMs: 0,
      mayInterruptJobs: false,
      signal: new AbortController().signal,
      readRunningJobs: async () => knownValue({ counts: new Map([['backup', 1]]), loads: [] }),
      onProgress: () => undefined,
    });
    const stop = plannedSteps(four, met).slice(0, 1);

    expect(stop).toMatchObject([{ action: 'stop' }]);
    expect(await waiter.waitBeforeSteps(stop, readOnlyView(four, met))).toBe(false);
  });

  it('is stopped and repaired by a deploy that is limited to its machine', () => {
    expect(story(four, world, { ...everything, hosts: new Set(['10.0.0.2']) })).toEqual([
      STOP,
      ...REPAIR,
    ]);
  });

  it.each<[string, Loss]>([
    ['E_STORAGE_LOST', ALL],
    ['E_DISK_LOST', { scarce: 4 }],
  ])('is stopped even by a run that then fails with %s', (code, loss) => {
    const { waves, problems, postponed } = makePlan(
      four,
      unnoticed(deployed(four), '10.0.0.2', loss),
      everything,
    );
    expect(waves.map(({ title }) => title)).toEqual(['stop a BE that has lost data']);
    expect([problems, failuresAmongPostponedChanges(postponed).map(one => one.code)]).toEqual([
      [],
      [code],
    ]);
  });

  it('is stopped only after another BE that is down has started', () => {
    const met = unnoticed(stopped(deployed(four), '10.0.0.3', 'starrocks-be'), '10.0.0.2');
    expect(story(four, met)).toEqual([['start starrocks-be on 10.0.0.3'], STOP, ...REPAIR]);
  });

  it('is stopped at the cost of an outage only if cluster.yaml allows outages', () => {
    const pair = { ...four, default_replication_num: 2 };
    expect(story(pair, world)).toEqual([['later: E_DISK_LOST 10.0.0.2']]);
    expect(plannedSteps({ ...pair, allow_outage: true }, world)[0]).toMatchObject({
      action: 'stop',
      outage: expect.stringContaining('the data on 10.0.0.2/starrocks-be'),
    });
  });

  it('is refused with the warning that waiting costs further tablets', () => {
    const [refusal] = makePlan(
      { ...four, default_replication_num: 1 },
      world,
      everything,
    ).postponed;
    expect(refusal).toMatchObject({
      message: expect.stringContaining(
        '1 BE would be down (10.0.0.2/starrocks-be), but 1 replica allows only 0',
      ),
      hint: expect.stringContaining('do not wait: StarRocks goes on moving tablets to this BE'),
    });
  });

  it('is left running if the disk is only unmounted, because its container may still see the disk', () => {
    const met = unnoticed(deployed(four), '10.0.0.2', { unmounted: true });
    expect(story(four, met)).toEqual([['later: E_DISK_LOST 10.0.0.2']]);
    expect(problemsOf(four, met)[0]?.[2]).toContain('it is not mounted');
  });

  it('is left running if a second BE has lost a disk too, because the folders may only be hidden', () => {
    expect(story(four, unnoticed(world, '10.0.0.3'))).toEqual([
      ['later: E_DISK_LOST 10.0.0.2', 'later: E_DISK_LOST 10.0.0.3'],
    ]);
  });

  it('blocks restarts of other BEs, in the planner and in the safety check', () => {
    const changed = cluster([disks, disks, { ...disks, be_conf: 'x' }, disks]);
    const met = withUnhealthy(meets(changed, world), 0);
    expect(story(changed, met, { ...everything, hosts: new Set(['10.0.0.3']) })).toEqual([
      prepared(3),
      ['later: E_GATE 10.0.0.3'],
    ]);
    const restart = plannedSteps(changed, meets(changed, deployed(four))).slice(1);
    expect(
      invariantViolations(changed, { world: met, downMachinesByAddress: {} }, restart),
    ).toEqual(['replicas are lost: 2 BEs would be away, and replication allows 1']);
  });

  it('can be stopped on request, but neither restarted nor rebooted: it would not start again', () => {
    const met = withUnhealthy(world, 0);
    const chosen = { hosts: new Set(['10.0.0.2']), service: 'starrocks-be' } as const;
    expect(story(four, met, { ...chosen, intent: 'stop' })).toEqual([STOP]);
    expect(story(four, met, { ...chosen, intent: 'restart' })).toEqual([['E_DATA_MISSING']]);
    expect(story(four, met, { ...chosen, service: null, intent: 'reboot' })).toEqual([
      ['E_DATA_MISSING'],
    ]);
  });

  it('is repaired without breaking a safety rule, even with one failure at any moment', () => {
    const found = exploreStates(four, world, everything, {
      maxFaults: 1,
      maxStates: 20_000,
      safetyOnly: true,
    });
    expect(found).toMatchObject({ exhaustive: true, counterexample: null });
  });
});

describe('the error for a BE that has lost all its disks', () => {
  const refusalIn = (desired: typeof three) =>
    skippedBy(desired, without(deployed(desired), '10.0.0.2', { disks: [0, 1, 2] }))[0];

  it('says when StarRocks will copy its tablets to other BEs', () => {
    expect(refusalIn(four)?.message).toContain(
      'The leader still counts 30 tablets on 10.0.0.2/starrocks-be.',
    );
    expect(refusalIn(four)?.hint).toContain('15 minutes after the BE stopped');
  });

  it('does not advise waiting for tablet repair if there are too few other BEs', () => {
    expect(refusalIn(three)?.hint).toContain('only 2 other BEs');
    expect(refusalIn(three)?.hint).not.toContain('minutes');
  });
});

describe('two BEs that have lost a disk each', () => {
  const world = without(without(deployed(four), '10.0.0.2'), '10.0.0.3');

  it('are not repaired, because each may hold the replicas that the other has lost', () => {
    expect(makePlan(four, withTablets(world), everything).waves).toEqual([]);
    expect(makePlan(four, world, everything).waves).toEqual([]);
    expect(problemsOf(four, world).map(([code, host]) => [code, host])).toEqual([
      ['E_DISK_LOST', '10.0.0.2'],
      ['E_DISK_LOST', '10.0.0.3'],
    ]);
  });

  it('start one after the other if cluster.yaml says that the data is lost', () => {
    expect(story(withDisksLost(four, '10.0.0.2', '10.0.0.3'), world)).toEqual([
      ['give up the lost data of starrocks-be on 10.0.0.2'],
      ['start starrocks-be on 10.0.0.2'],
      ['give up the lost data of starrocks-be on 10.0.0.3'],
      ['start starrocks-be on 10.0.0.3'],
    ]);
  });
});

describe('a BE that has just started without its data, while the leader still shows its replicas as healthy', () => {
  const changed = cluster([disks, disks, { ...disks, be_conf: 'x' }]);
  const reportedAt = (reported: string): World =>
    withBackends(uploaded(changed, becomes(changed, three)), '10.0.0.2', {
      last_start_time: '2026-01-01 10:00:00',
      last_tablet_report: reported,
    });

  describe.each([
    ['this run has given up its disk', changed, without(deployed(three), '10.0.0.2')],
    [
      'a killed run has started it with disks_lost',
      withDisksLost(changed, '10.0.0.2'),
      deployed(three),
    ],
  ])('and %s', (_, desired, atStart) => {
    const decide = (world: World) =>
      decideNext(
        buildView({ desired, world, request: everything, progress: initialRunProgress(atStart) }),
      );

    it('delays the restart of another BE until it has reported its tablets twice', () => {
      expect(decide(reportedAt('2026-01-01 10:00:03'))).toMatchObject({
        kind: 'wait',
        reason: '10.0.0.2/starrocks-be has reported its tablets twice',
      });
      expect(decide(reportedAt('2026-01-01 10:01:03'))).toMatchObject({
        kind: 'wave',
        title: 'restart BEs',
      });
    });
  });
});

describe('a run that starts a BE without its lost disk', () => {
  it('finishes without breaking a safety rule, even with one failure at any moment', () => {
    const world = without(deployed(three), '10.0.0.2');
    expect(
      exploreStates(three, world, everything, { maxFaults: 1, maxStates: 20_000 }),
    ).toMatchObject({
      exhaustive: true,
      counterexample: null,
    });
  });

  it.each<[string, World, string]>([
    [
      'replicas are scarce',
      without(deployed(three), '10.0.0.2', { scarce: 1 }),
      'that other BEs may not have',
    ],
    [
      'nobody knows the replicas',
      without(deployed(three), '10.0.0.2', { scarce: null }),
      'that other BEs may not have',
    ],
    [
      'the disk is not mounted',
      without(deployed(three), '10.0.0.2', { unmounted: true }),
      'merely unmounted',
    ],
    [
      'another BE lacks one too',
      without(without(deployed(three), '10.0.0.2'), '10.0.0.3'),
      'another BE is away',
    ],
    [
      'all data is gone',
      without(deployed(three), '10.0.0.2', { disks: [0, 1, 2] }),
      'nobody has said that it is lost',
    ],
  ])('is rejected by the safety check if %s', (_, world, says) => {
    const [step] =
      makePlan(three, without(deployed(three), '10.0.0.2'), everything).waves[0]?.steps ?? [];
    if (step === undefined) throw new Error('nothing is planned');
    const found = invariantViolations(three, { world, downMachinesByAddress: {} }, [step]);
    expect(found).toEqual([expect.stringContaining(says)]);
  });
});

it.each([
  ['two healthy replicas elsewhere', tabletOn([2, 1, 3]), true],
  [
    'two healthy ones, and a third that is being copied',
    tabletOn([2, 1, 3], { flawed_backend_ids: ['10.0.0.4:9050'] }),
    true,
  ],
  ['only one other replica by its definition', tabletOn([2, 1], { wanted_replicas: 2 }), true],
  ['one of two others damaged', tabletOn([2, 1], { flawed_backend_ids: ['10.0.0.3:9050'] }), false],
  ['one of two others missing', tabletOn([2, 1]), false],
  ['its only other replica damaged', tabletOn([2], { wanted_replicas: 2 }), false],
  ['no other replica', tabletOn([2], { wanted_replicas: 1 }), false],
  ['no replica on that BE', tabletOn([1]), true],
])(
  'the other replicas decide whether a BE may give up a disk: a tablet with %s',
  (_, tablet, may) => {
    const v = readOnlyView(four, withTablets(without(deployed(four), '10.0.0.2'), tablet));
    expect(whyGateFails({ kind: 'disks-spared', node: '10.0.0.2/starrocks-be' }, v) === null).toBe(
      may,
    );
  },
);
