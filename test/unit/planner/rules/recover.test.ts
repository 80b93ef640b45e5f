import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { type KnownOrUnknown, knownValue, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { injectFault } from '#deploy/planner/prove/fault.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { emptyObservedMachine, updateFeData } from '#deploy/planner/world/build-world.ts';
import { buildView, EMPTY_RUN_PROGRESS, type RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { type Operation, operationOutcomes } from '#deploy/planner/world/operation.ts';
import { NO_METADATA_GAP } from '#deploy/planner/world/recovery-facts.ts';
import type { LaggingPartition, MetadataGap } from '#deploy/planner/world/recovery-types.ts';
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
} from '../plan/worlds.ts';

const [A, B, C, D, E] = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4', '10.0.0.5'] as const;
const FE = 'starrocks-fe';
const three = cluster([{}, {}, {}]);
const five = cluster([{}, {}, {}, {}, {}]);

const recover = (...lost: string[]): RunRequest => ({
  ...everything,
  intent: 'recover',
  recovery: { lost: new Set(lost), acceptsLoss: false },
});
const accepting: RunRequest = { ...recover(), recovery: { lost: new Set([A, B]), acceptsLoss: true } };

const leaderless = (world: World): World => ({ ...world, cluster: unknownWithReason('no FE answers') });
const struck = (desired: ClusterJson, kind: 'host-down' | 'metadata-lost', ...hosts: string[]): World =>
  hosts.reduce(
    (world, host) => injectFault({ kind, host }, desired, { world, downMachinesByAddress: {} }).world,
    deployed(desired),
  );

const wiped = struck(three, 'metadata-lost', A, B);
const dead = struck(three, 'host-down', A, B);
const switchedOff = leaderless([A, B, C].reduce((world, host) => stopped(world, host, FE), deployed(three)));
const replaced: ClusterJson = { ...five, master_host: C, hosts: five.hosts.slice(2) };

const codes = (world: World, request: RunRequest, desired = three) =>
  makePlan(desired, world, request).problems.map(({ code }) => code);
const actions = (world: World, request = recover(A, B), desired = three) =>
  plannedSteps(desired, world, request).map(({ action, host }) => `${action} ${host}`);
const next = (world: World, request = recover(A, B)) =>
  decideNext(buildView({ desired: three, world, request, progress: EMPTY_RUN_PROGRESS }));

function waveOf(world: World, action: StepAction) {
  const wave = makePlan(three, world, recover(A, B)).waves.find(({ steps }) => steps[0]?.action === action);
  if (wave === undefined) throw new Error(`no step ${action}`);
  return wave;
}

/** C leads alone without taking writes, and has found this. */
const holding = (gap: Partial<MetadataGap> = {}): World => ({
  ...waveOf(wiped, 'reopen').worldBefore,
  recovery: { gap: knownValue({ ...NO_METADATA_GAP, ...gap }) },
});
const lagging = (state: LaggingPartition['state']): World =>
  holding({ partitions: [{ database: 'shop', table: 'orders', id: '7', fe_version: 2, be_version: 4, state }] });
const withStrangers = () =>
  holding({ unknown_tablets: [{ owner: 'the unknown table 9', tablet_ids: ['11'], row_count: 5 }] });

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
  ])('is named if two of three machines %s, and its way out ends with a leader', (_, desired, world) => {
    const { problems } = makePlan(desired, world, everything);
    expect(problems).toMatchSnapshot([{ code: 'E_MAJORITY_LOST' }]);
    expect(problems[0]?.hint).toContain(`recover --lost ${A},${B} `);
    const diagnoses = diagnoseCluster(desired, world, new Map());
    expect(diagnoses[0]).toMatchObject({ code: 'D_MAJORITY_LOST', todo: problems[0]?.hint });
    expect(diagnoses.map(({ code }) => code)).not.toContain('D_UNKNOWN');
    const plan = makePlan(desired, world, recover(A, B));
    expect([plan.problems, provePlan(desired, world, recover(A, B), plan).problem]).toEqual([[], null]);
    expect(rowsOf(plan.worldAfter).frontends.map(({ host }) => host)).toEqual([C]);
    expect(machineOf(plan.worldAfter, C).fe.recovery).toBeUndefined();
  });

  it('is not assumed before a start, if only an outdated list of FEs speaks for it', () => {
    const one = cluster([{}]);
    const off = withMachine(leaderless(stopped(deployed(one), A, FE)), A, machine =>
      updateFeData(machine, fe => ({ ...fe, state: { ...fe.state, peers: [B, C] } })),
    );
    expect([codes(off, everything, one), actions(off, everything, one)]).toEqual([[], [`start ${A}`]]);
  });

  it('advises the restore if no FE has metadata', () => {
    const { problems } = makePlan(three, struck(three, 'metadata-lost', A, B, C), recover(A, B, C));
    expect(problems).toMatchObject([{ code: 'E_MAJORITY_LOST', hint: expect.stringContaining('restore -- all') }]);
  });
});

describe('recover', () => {
  it('leaves a cluster that a deploy completes', () => {
    expect(story(three, wiped, recover(A, B))).toMatchSnapshot();
    const { problems, worldAfter } = makePlan(three, makePlan(three, wiped, recover(A, B)).worldAfter, everything);
    expect([problems, rowsOf(worldAfter).frontends.filter(row => row.alive).length]).toEqual([[], 3]);
  });

  it('refuses while an FE leads, even one that only another machine can reach', () => {
    expect(codes(deployed(three), recover(A, B))).toEqual(['E_RECOVER']);
    expect(next({ ...dead, recovery: { leading_hosts: [A] } })).toMatchObject({
      problems: [{ code: 'E_RECOVER', host: A }],
    });
  });

  it('refuses while a majority could be started, whatever a person calls lost', () => {
    for (const lost of [[], [A, B], [A, B, C], [D, E]])
      expect(codes(switchedOff, recover(...lost))).toEqual(['E_RECOVER']);
  });

  it('refuses until every lost machine is named', () => {
    expect([codes(dead, recover(A)), codes(wiped, recover(A))]).toEqual([['E_RECOVER'], ['E_RECOVER']]);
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
    expect(rowsOf(makePlan(desired, struck(desired, 'host-down', A), recover(A)).worldAfter).leader).toBe(B);
  });

  it('resets once and ends, wherever a run is killed', () => {
    const isReset = (one: Operation): boolean => one.kind === 'writeRecovery' && one.phase === 'reset';
    let resets = 0;
    for (const { steps, worldBefore } of makePlan(three, wiped, recover(A, B)).waves) {
      let world = worldBefore;
      for (const operation of steps.flatMap(step => step.operations)) {
        const { worldIfDone, statesIfCutOff } = operationOutcomes(operation, three, world);
        for (const left of statesIfCutOff) {
          const rest = plannedSteps(three, left, recover(A, B));
          expect([resets + rest.flatMap(step => step.operations).filter(isReset).length, rest.at(-1)?.action]).toEqual([
            1,
            'conclude',
          ]);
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
    expect(next({ ...holding(), recovery: { gap: unknownWithReason('no answer') } }, accepting).kind).toBe('blocked');
    expect(next(lagging('publishing'), accepting).kind).toBe('wait');
  });

  it('raises the versions before it allows writes', () => {
    expect(actions(lagging('whole'))).toEqual(['raise null', `reopen ${C}`, `conclude ${C}`]);
  });

  it('shows what is lost, and goes on only if a person accepts that', () => {
    for (const world of [withStrangers(), lagging('torn')]) {
      expect(codes(world, recover(A, B))).toEqual(['E_RECOVERY_LOSS']);
      expect(makePlan(three, world, recover(A, B)).problems).toMatchSnapshot();
      expect(actions(world, accepting)).toEqual([`discard ${C}`, `conclude ${C}`]);
      expect(provePlan(three, world, accepting, makePlan(three, world, accepting)).problem).toBeNull();
    }
  });

  it('takes no acceptance in advance', () => {
    expect(codes(wiped, accepting)).toEqual(['E_RECOVER']);
  });

  it('has a proof that objects to each of these mistakes', () => {
    const judged = (world: World, action: StepAction) =>
      invariantViolations(three, { world, downMachinesByAddress: {} }, waveOf(wiped, action).steps).join();
    expect(judged(deployed(three), 'recover')).toMatch(/while one leads.*while another one runs/);
    expect(judged(holding(), 'recover')).toContain('a second time');
    expect(judged(lagging('whole'), 'reopen')).toContain('writes begin before');
    expect(judged(withStrangers(), 'reopen')).toContain('nobody was asked');
  });
});
