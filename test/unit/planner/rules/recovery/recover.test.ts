import { describe, expect, it } from 'vitest';
import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { recoveryDangers } from '#deploy/planner/rules/recovery/recovery-losses.ts';
import {
  emptyObservedMachine,
  updateClusterRows,
  updateFeData,
} from '#deploy/planner/world/build-world.ts';
import { type Operation, operationOutcomes } from '#deploy/planner/world/operation.ts';
import type { UnreadCounter } from '#deploy/planner/world/recovery/recovery-types.ts';
import type { StepAction } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  machineOf,
  meets,
  plannedSteps,
  rowsOf,
  stopped,
  story,
  withBackends,
  withContainer,
  withMachine,
  withoutRoom,
} from '../../plan/worlds.ts';
import {
  A,
  accepting,
  actions,
  B,
  C,
  codes,
  D,
  dead,
  E,
  FE,
  five,
  holding,
  lagging,
  leaderless,
  next,
  recover,
  replaced,
  struck,
  switchedOff,
  three,
  waveOf,
  wiped,
  withStrangers,
} from './recoveries.ts';

describe('a lost majority', () => {
  const reinstalled = [A, B].reduce(
    (world, host) => withMachine(world, host, () => emptyObservedMachine(2 ** 36)),
    wiped,
  );

  it.each([
    ['have lost their metadata', three, wiped],
    ['do not answer', three, dead],
    ['were reinstalled', three, reinstalled],
    ['were replaced', replaced, meets(replaced, dead)],
  ])(
    'is named if two of three machines %s, and its way out ends with a leader',
    (_, desired, world) => {
      const { problems } = makePlan(desired, world, everything);
      expect(problems).toMatchSnapshot([{ code: 'E_MAJORITY_LOST' }]);
      expect(problems[0]?.hint).toContain(`recover --lost ${A},${B} `);
      const diagnoses = diagnoseCluster(desired, world, new Map());
      expect(diagnoses[0]).toMatchObject({ code: 'D_MAJORITY_LOST', todo: problems[0]?.hint });
      expect(diagnoses.map(({ code }) => code)).not.toContain('D_UNKNOWN');
      const plan = makePlan(desired, world, recover(A, B));
      expect([plan.problems, provePlan(desired, world, recover(A, B), plan).problem]).toEqual([
        [],
        null,
      ]);
      expect(rowsOf(plan.worldAfter).frontends.map(({ host }) => host)).toEqual([C]);
      expect(machineOf(plan.worldAfter, C).fe.recovery).toBeUndefined();
    },
  );

  it('is not assumed before a start, if only an outdated list of FEs speaks for it', () => {
    const one = cluster([{}]);
    const off = withMachine(leaderless(stopped(deployed(one), A, FE)), A, machine =>
      updateFeData(machine, fe => ({ ...fe, state: { ...fe.state, peers: [B, C] } })),
    );
    expect([codes(off, everything, one), actions(off, everything, one)]).toEqual([
      [],
      [`start ${A}`],
    ]);
  });

  it('advises the restore if no FE has metadata', () => {
    const { problems } = makePlan(three, struck(three, 'metadata-lost', A, B, C), recover(A, B, C));
    expect(problems).toMatchObject([
      { code: 'E_MAJORITY_LOST', hint: expect.stringContaining('restore -- all') },
    ]);
  });
});

describe('recover', () => {
  it('leaves a cluster that a deploy completes', () => {
    expect(story(three, wiped, recover(A, B))).toMatchSnapshot();
    const { problems, worldAfter } = makePlan(
      three,
      makePlan(three, wiped, recover(A, B)).worldAfter,
      everything,
    );
    expect([problems, rowsOf(worldAfter).frontends.filter(row => row.alive).length]).toEqual([
      [],
      3,
    ]);
  });

  it('refuses while an FE leads, even one that only another machine can reach', () => {
    expect(codes(deployed(three), recover(A, B))).toEqual(['E_RECOVER']);
    expect(next({ ...dead, recovery: { roles_by_host: { [A]: 'LEADER' } } })).toMatchObject({
      problems: [{ code: 'E_RECOVER', host: A }],
    });
  });

  it.each(['FOLLOWER', 'OBSERVER'] as const)(
    'refuses while an FE calls itself %s, as only one with a leader does',
    role => {
      expect(next({ ...dead, recovery: { roles_by_host: { [A]: role } } })).toMatchObject({
        problems: [
          { code: 'E_RECOVER', host: A, message: expect.stringContaining('has a leader') },
        ],
      });
    },
  );

  it('refuses while a majority could be started, whatever a person calls lost', () => {
    for (const lost of [[], [A, B], [A, B, C], [D, E]])
      expect(codes(switchedOff, recover(...lost))).toEqual(['E_RECOVER']);
  });

  it('goes on if the followers that are left run and elect nobody, but only for a machine that is gone', () => {
    const stuck = (world: World, hosts: readonly string[]): World =>
      hosts.reduce(
        (at, host) => withContainer(at, host, FE, { state: 'running', health: 'unhealthy' }),
        world,
      );
    const withoutA = withMachine(switchedOff, A, () => emptyObservedMachine(2 ** 36));
    expect(codes(stuck(withoutA, [B, C]), recover(A))).toEqual([]);
    expect(codes(stuck(withoutA, [B]), recover(A))).toEqual(['E_RECOVER']);
    expect(codes(stuck(switchedOff, [A, B, C]), recover(A))).toEqual(['E_RECOVER']);
  });

  it('takes neither one restart nor those of a stopped container for a crash loop', () => {
    for (const change of [
      { state: 'restarting', restarts: 1 },
      { restarts: 1 },
      { restarts: 9 },
    ] as const) {
      const world = [A, B].reduce((at, host) => withContainer(at, host, FE, change), switchedOff);
      expect(makePlan(three, world, recover(A, B)).problems[0]?.message).toContain(
        '3 of 3 followers',
      );
    }
  });

  it('refuses an address that the cluster never had, and advises the command without it', () => {
    const { problems } = makePlan(three, dead, recover(A, B, '10.0.0.22'));
    expect(problems).toMatchSnapshot([
      { code: 'E_RECOVER', hint: expect.stringContaining(`--lost ${A},${B} `) },
    ]);
    expect(codes({ ...dead, former_addresses: ['10.0.0.22'] }, recover(A, B, '10.0.0.22'))).toEqual(
      [],
    );
  });

  it('counts the lost followers although --lost names the survivor too', () => {
    expect(plannedSteps(three, dead, recover(A, B, C))[0]).toMatchObject({
      action: 'recover',
      host: C,
      reason: expect.stringContaining('although --lost names it'),
    });
  });

  it('refuses until every lost machine is named', () => {
    expect([codes(dead, recover(A)), codes(wiped, recover(A))]).toEqual([
      ['E_RECOVER'],
      ['E_RECOVER'],
    ]);
  });

  it('refuses a survivor that could not start again', () => {
    expect(codes(withoutRoom(three, dead, C), recover(A, B))).toEqual(['E_RECOVER']);
  });

  it('gives up FEs that keep exiting if a person names them, and keeps their metadata', () => {
    const crashing = [A, B].reduce(
      (world, host) => withContainer(world, host, FE, { state: 'restarting', restarts: 9 }),
      switchedOff,
    );
    expect(actions(crashing)).toEqual([
      `stop ${A}`,
      `stop ${B}`,
      `recover ${C}`,
      `wake ${C}`,
      `aside ${A}`,
      `aside ${B}`,
      `reopen ${C}`,
      `conclude ${C}`,
    ]);
  });

  it('names each journal that is given up although it is or may be newer', () => {
    const dangersWith = (ofA: KnownOrUnknown<number>, ofB: number): string[] => {
      const world: World = {
        ...[A, B].reduce(
          (at, host) => withContainer(at, host, FE, { state: 'restarting', restarts: 9 }),
          switchedOff,
        ),
        recovery: {
          journal_ends_by_host: { [A]: ofA, [B]: knownValue(ofB), [C]: knownValue(100) },
        },
      };
      return recoveryDangers(world, plannedSteps(three, world, recover(A, B))).filter(one =>
        one.includes('journal'),
      );
    };
    expect(dangersWith(unknownWithReason('LOG_CHECKSUM'), 9000)).toEqual([
      `The journal on ${A} is given up, and may be newer.`,
      `The newer journal on ${B} is given up: it ends at entry 9000, and that on ${C} at 100.`,
    ]);
    expect(dangersWith(knownValue(100), 99)).toEqual([]);
  });

  const twoOfFive = (ofE: KnownOrUnknown<number>): World => ({
    ...struck(five, 'host-down', A, B, C),
    recovery: { journal_ends_by_host: { [D]: knownValue(1840), [E]: ofE } },
  });

  it('takes the newest journal, and stops the other survivor first', () => {
    expect(actions(twoOfFive(knownValue(1940)), recover(A, B, C), five).slice(0, 2)).toEqual([
      `stop ${D}`,
      `recover ${E}`,
    ]);
  });

  it('passes over an unreadable journal only if a person names it', () => {
    const world = twoOfFive(unknownWithReason('LOG_CHECKSUM'));
    expect(codes(world, recover(A, B, C), five)).toEqual(['E_RECOVER']);
    expect(actions(world, recover(A, B, C, E), five)).toContain(`recover ${D}`);
  });

  it('takes an older copy only if nothing else is left', () => {
    const older = [{ path: '/meta/image', evidence: 'stamp', epoch_seconds: 9 } as const];
    const withOlder = (world: World, host: string): World =>
      withMachine(stopped(world, host, FE), host, machine =>
        updateFeData(machine, fe => ({ ...fe, possibly_older_folders: older })),
      );
    expect(actions([A, B].reduce(withOlder, switchedOff))).toContain(`recover ${C}`);
    expect(codes(withOlder(dead, C), recover(A, B))).toEqual(['E_RECOVER']);
    expect(actions(withOlder(dead, C), recover(A, B, C)).at(-1)).toBe(`conclude ${C}`);
  });

  it('takes an observer if no follower is left', () => {
    const desired = cluster([{}, { fe: 'observer' }, { fe: null }]);
    expect(
      rowsOf(makePlan(desired, struck(desired, 'host-down', A), recover(A)).worldAfter).leader,
    ).toBe(B);
  });

  it('resets once and ends, wherever a run is killed', () => {
    const isReset = (one: Operation): boolean =>
      one.kind === 'writeRecovery' && one.phase === 'reset';
    let resets = 0;
    for (const { steps, worldBefore } of makePlan(three, wiped, recover(A, B)).waves) {
      let world = worldBefore;
      for (const operation of steps.flatMap(step => step.operations)) {
        const { worldIfDone, statesIfCutOff } = operationOutcomes(operation, three, world);
        for (const left of statesIfCutOff) {
          const rest = plannedSteps(three, left, recover(A, B));
          expect([
            resets + rest.flatMap(step => step.operations).filter(isReset).length,
            rest.at(-1)?.action,
          ]).toEqual([1, 'conclude']);
        }
        resets += Number(isReset(operation));
        world = worldIfDone;
      }
    }
    expect(resets).toBe(1);
  });

  it('keeps other verbs from starting anything until it has ended', () => {
    for (const intent of ['converge', 'start', 'restart'] as const)
      expect(codes(holding(), { ...everything, intent })).toEqual(['E_RECOVERING']);
    expect(codes(holding(), { ...everything, intent: 'stop' })).toEqual([]);
  });

  it('restarts a BE that remembers a later election', () => {
    const world = withBackends(holding(), A, { alive: false, err_msg: 'Out-dated epoch' });
    expect(next(world)).toMatchObject({
      steps: [{ host: A, service: 'starrocks-be', operations: [{ kind: 'restart' }] }],
    });
  });

  it('allows no write before all BEs have reported, and the versions are compared', () => {
    expect(next(withBackends(holding(), A, { alive: false })).kind).toBe('wait');
    expect(next({ ...holding(), recovery: {} }).kind).toBe('wait');
    expect(
      next({ ...holding(), recovery: { gap: unknownWithReason('no answer') } }, accepting).kind,
    ).toBe('blocked');
    expect(next(lagging('publishing'), accepting).kind).toBe('wait');
  });

  it('raises the versions before it allows writes', () => {
    expect(actions(lagging('whole'))).toEqual(['raise null', `reopen ${C}`, `conclude ${C}`]);
  });

  it('shows what is lost, and goes on only if a person accepts that', () => {
    const unread = (cause: UnreadCounter['cause']) =>
      holding({ unread_counters: [{ table: 'shop.orders', cause }] });
    const onlyOnLostBackends = holding({ tables_without_replica: ['shop.orders'] });
    for (const world of [
      withStrangers(),
      lagging('torn'),
      onlyOnLostBackends,
      unread('unreadable'),
    ]) {
      expect(codes(world, recover(A, B))).toEqual(['E_RECOVERY_LOSS']);
      expect(makePlan(three, world, recover(A, B)).problems).toMatchSnapshot();
      expect(actions(world, accepting)).toEqual([`discard ${C}`, `conclude ${C}`]);
      expect(
        provePlan(three, world, accepting, makePlan(three, world, accepting)).problem,
      ).toBeNull();
    }
  });

  it('names a table whose rows stay hidden before it allows writes', () => {
    const { problems } = makePlan(
      three,
      holding({ tables_with_hidden_rows: ['shop.orders'] }),
      recover(A, B),
    );
    expect(problems).toMatchObject([
      { code: 'E_RECOVERY_LOSS', detail: [expect.stringContaining('shop.orders hides')] },
    ]);
  });

  const counters = [{ database: 'shop', table: 'orders', highest_id: '300004' }];
  const withCountersAt = (version: string): World =>
    updateClusterRows(
      withContainer(holding({ counters }), C, FE, { image: `starrocks/fe-ubuntu:${version}` }),
      rows => ({
        frontends: rows.frontends.map(row => ({ ...row, version })),
      }),
    );

  it('raises the AUTO_INCREMENT counters before it allows writes', () => {
    expect(
      plannedSteps(three, withCountersAt('3.5.6'), recover(A, B))[0]?.operations,
    ).toMatchObject([
      { statement: { kind: 'raiseCounters', counters } },
      { kind: 'writeRecovery', phase: 'done' },
      { kind: 'restart' },
    ]);
  });

  it('skips the ids of the tablets that are given up, before it allows writes', () => {
    const unknown_tablets = [['9998', '10002'], ['9999']].map(tablet_ids => ({
      owner: 'shop.orders',
      tablet_ids,
      row_count: 5,
    }));
    expect(
      plannedSteps(three, holding({ unknown_tablets }), accepting)[0]?.operations,
    ).toMatchObject([
      { statement: { kind: 'skipCatalogIds', highest_id: 10_002 } },
      { kind: 'writeRecovery', phase: 'done' },
      { kind: 'restart' },
    ]);
  });

  it('names the counters that this release cannot raise', () => {
    expect(next(withCountersAt('3.5.5'))).toMatchObject({
      problems: [
        { code: 'E_RECOVERY_LOSS', detail: [expect.stringMatching(/shop\.orders.*3\.5\.6/)] },
      ],
    });
  });

  it('tells a deploy user how it could repair the counters', () => {
    const world = holding({ unread_counters: [{ table: 'shop.orders', cause: 'no-privilege' }] });
    expect(makePlan({ ...three, user: 'deployer' }, world, recover(A, B)).problems).toMatchSnapshot(
      [{ code: 'E_RECOVERY_LOSS' }],
    );
  });

  it('takes no acceptance in advance', () => {
    expect(codes(wiped, accepting)).toEqual(['E_RECOVER']);
  });

  it('has a proof that objects to each of these mistakes', () => {
    const judged = (world: World, action: StepAction) =>
      invariantViolations(
        three,
        { world, downMachinesByAddress: {} },
        waveOf(wiped, action).steps,
      ).join();
    expect(judged(deployed(three), 'recover')).toMatch(/while one leads.*while another one runs/);
    expect(judged(holding(), 'recover')).toContain('a second time');
    expect(judged(lagging('whole'), 'reopen')).toContain('writes begin before');
    expect(judged(holding({ counters }), 'reopen')).toContain('AUTO_INCREMENT');
    expect(judged(waveOf(dead, 'abandon').worldBefore, 'reopen')).toContain('not compared');
    expect(judged(withStrangers(), 'reopen')).toContain('nobody was asked');
  });
});
