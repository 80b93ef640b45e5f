import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import {
  buildView,
  initialRunProgress,
  type RunRequest,
} from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  farBehind,
  meets,
  plannedSteps,
  story,
  withMachine,
  withoutRoom,
  withWrongClock,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const running = deployed(three);
const [A, B, C] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const only = (intent: RunRequest['intent'], host: string): RunRequest => ({
  intent,
  hosts: new Set([host]),
  service: intent === 'reboot' ? null : 'starrocks-fe',
});
const codesOf = (desired: ClusterJson, world: World, request: RunRequest): string[] => {
  const { problems, postponed } = makePlan(desired, world, request);
  return [...problems, ...postponed].map(({ code }) => code);
};
const violationsOf = (world: World, request: RunRequest): string[] =>
  invariantViolations(
    three,
    { world, downMachinesByAddress: {} },
    plannedSteps(three, running, request).filter(({ action }) => action === request.intent),
  );

describe.each([
  ['has no room', withoutRoom(three, running, C), 'E_DISK_FULL'],
  ['has a wrong clock', withWrongClock(running, C), 'E_CLOCK'],
])('an FE that %s', (_, world, code) => {
  it.each(['restart', 'reboot', 'stop'] as const)(
    'does not count towards the majority during a %s of another FE',
    intent => {
      expect(codesOf(three, world, only(intent, B))).toEqual(['E_GATE']);
    },
  );

  it('does not count towards the majority during a deploy', () => {
    const desired = cluster([{}, { fe_conf: 'x' }, {}]);
    expect(codesOf(desired, meets(desired, world), only('converge', B))).toEqual(['E_GATE']);
  });

  it(`is neither restarted, rebooted nor upgraded: ${code}`, () => {
    const newer = cluster([{}, {}, {}], { version: '3.3.19' });
    expect([
      codesOf(three, world, only('restart', C)),
      codesOf(three, world, only('reboot', C)),
      codesOf(newer, meets(newer, world), everything),
    ]).toEqual([[code], [code], [code]]);
  });

  it('is stopped on request, with a warning', () => {
    expect(plannedSteps(three, world, only('stop', C))).toMatchObject([
      { host: C, reason: expect.stringContaining('could not start again') },
    ]);
  });

  it('does not block the restart of BEs', () => {
    expect(
      codesOf(three, world, { ...everything, intent: 'restart', service: 'starrocks-be' }),
    ).toEqual([]);
  });

  it('makes the safety check reject a restart of that FE or of another follower', () => {
    expect([B, C].flatMap(host => violationsOf(world, only('restart', host)))).toEqual([
      expect.stringContaining('the quorum rests on followers that fail a health check'),
      expect.stringContaining('an FE stops that could not start again'),
    ]);
  });
});

describe('two of three FEs with full disks', () => {
  const full = (desired: ClusterJson): World =>
    withoutRoom(desired, withoutRoom(desired, meets(desired, running), B), C);
  const moved = cluster([{ fe_conf: 'x' }, { meta: '/data1' }, { meta: '/data1' }]);

  it('block a restart of the third FE, and the error names them', () => {
    expect(makePlan(three, full(three), only('restart', A)).problems).toMatchSnapshot([
      { code: 'E_GATE', host: A },
    ]);
  });

  it('move to a larger disk before the third restarts', () => {
    const plan = makePlan(moved, full(moved), everything);
    expect(
      story(moved, full(moved))
        .flat()
        .filter(title => /^(move|restart|later)/.test(title)),
    ).toEqual([
      `move the data of starrocks-fe on ${B}`,
      `move the data of starrocks-fe on ${C}`,
      `restart starrocks-fe on ${A}`,
    ]);
    expect([plan.problems, provePlan(moved, full(moved), everything, plan).problem]).toEqual([
      [],
      null,
    ]);
  });

  it('are refused a restart on their full disk, even if cluster.yaml names a new disk', () => {
    for (const intent of ['restart', 'reboot'] as const)
      expect(codesOf(moved, full(moved), only(intent, B))).toEqual(['E_CANNOT_START']);
  });
});

describe('an FE that lags far behind the leader', () => {
  it('must catch up before another FE is stopped', () => {
    const world = farBehind(running, C);
    const v = buildView({
      desired: three,
      world,
      request: only('restart', B),
      progress: initialRunProgress(world),
    });
    expect(decideNext(v)).toMatchObject({ kind: 'wait', hosts_to_observe: [C] });
    expect(story(three, world, only('restart', B))).toEqual([[`restart starrocks-fe on ${B}`]]);
    expect(violationsOf(world, only('restart', B))).toEqual([
      expect.stringContaining('fail a health check'),
    ]);
  });

  it('waits for its restart if a second one is behind too, because it still votes', () => {
    const desired = cluster([{}, { fe_conf: 'heap' }, { fe_conf: 'heap' }]);
    const plan = makePlan(desired, farBehind(farBehind(meets(desired, running), B), C), everything);
    expect([
      plan.waitsForRecovery,
      plan.waves.filter(({ title }) => title === 'restart an FE').length,
    ]).toEqual([true, 2]);
  });

  it('is not stopped beside an FE with a full disk, and neither is one with a wrong clock', () => {
    const beside = withoutRoom(three, running, C);
    for (const world of [farBehind(beside, B), withWrongClock(beside, B)]) {
      expect(codesOf(three, world, only('stop', B))).toEqual(['E_GATE']);
      expect(violationsOf(world, only('stop', B))).toEqual([
        expect.stringContaining('fail a health check'),
      ]);
    }
  });
});

describe('a running BE whose data folder may be an outdated copy', () => {
  it('is not restarted', () => {
    const doubtful = [{ path: '/data1/be', evidence: 'stamp', epoch_seconds: 100 }] as const;
    const be = {
      'starrocks-be': {
        storage: 'whole',
        cluster_id: 'new',
        joined_cluster_id: 'new',
        possibly_older_folders: doubtful,
      },
    } as const;
    const world = withMachine(running, C, machine => ({ ...machine, be }));
    expect(codesOf(three, world, { ...only('restart', C), service: 'starrocks-be' })).toEqual([
      'E_CANNOT_START',
    ]);
  });
});

it('of two followers that leave, the one with a full disk goes first, because the quorum needs the other', () => {
  const one = cluster([{}, { fe: null }, { fe: null }]);
  const world = becomes(one, three, withoutRoom(three, running, C));
  expect(
    story(one, world)
      .flat()
      .filter(title => title.startsWith('remove')),
  ).toEqual([C, B].map(host => `remove starrocks-fe on ${host}`));
});
