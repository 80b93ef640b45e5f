import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { availabilityImpactPerWave } from '#deploy/planner/plan/impact.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { exploreStates } from '#deploy/planner/prove/prove.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import {
  buildView,
  initialRunProgress,
  type RunRequest,
} from '#deploy/planner/world/cluster-view.ts';
import { withBlacklistEntry } from '#deploy/planner/world/nodes/blacklists.ts';
import { type Operation, worldAfterOperations } from '#deploy/planner/world/operation.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { StepRecord } from '#deploy/run/converge-types.ts';
import { withoutBlacklistRemovalSteps } from '#deploy/run/make-report.ts';
import { newRunState } from '#deploy/run/run-state.ts';
import {
  cluster,
  deployed,
  everything,
  type HostSketch,
  machineOf,
  meets,
  plannedSteps,
  stopped,
  story,
  tableWith,
  uploaded,
  withBlacklists,
  withMachine,
  withUnhealthy,
} from '../../plan/worlds.ts';

const [one, two, three] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const all = [one, two, three];
const policy = { version: '4.1.8' };
const declared = (sketch: HostSketch = {}, more: Partial<ClusterJson> = {}) =>
  cluster(
    all.map(() => sketch),
    { ...policy, ...more },
  );
const plain = declared();
const changed = declared({ be_conf: 'x' });
const running = withBlacklists(plain, deployed(plain));
const due = uploaded(changed, meets(changed, running));

const listed = (world: World, host: string, frontends: string[], automatic = false): World =>
  withBlacklistEntry(world, frontends, `${host}:9050`, { backend_id: `${host}:9050`, automatic });

const noted = (world: World, host: string, blacklisted_on_fes: string[]): World =>
  withMachine(world, host, machine => ({
    ...machine,
    be: {
      'starrocks-be': {
        storage: 'whole',
        cluster_id: 'new',
        joined_cluster_id: 'new',
        blacklisted_on_fes,
      },
    },
  }));

/** A run was killed after it had taken this BE out. */
const leftOut = (world: World, host: string): World => listed(noted(world, host, all), host, all);

function kindOf(operation: Operation): string {
  if (operation.kind === 'writeRecord') return `writeRecord ${operation.name}`;
  return operation.kind === 'sql' ? operation.statement.kind : operation.kind;
}

const kindsOf = (desired: ClusterJson, world: World, request = everything) =>
  plannedSteps(desired, world, request).map(({ operations }) => operations.map(kindOf));
const entriesOf = ({ blacklists_by_fe = {} }: World) =>
  Object.entries(blacklists_by_fe).flatMap(([fe, list]) =>
    list.known ? list.value.map(({ backend_id }) => `${fe} ${backend_id}`) : [],
  );
const asking = (intent: RunRequest['intent']): RunRequest => ({ ...everything, intent });
const decision = (desired: ClusterJson, world: World) =>
  decideNext(
    buildView({ desired, world, request: everything, progress: initialRunProgress(world) }),
  );
const clientsOf = (desired: ClusterJson, world: World) =>
  availabilityImpactPerWave(desired, makePlan(desired, world, everything)).flatMap(
    ({ clients }) => clients,
  );

const LEAVES = ['writeRecord blacklisted', 'addToBlacklist', 'awaitLoads'];
const RETURNS = ['removeFromBlacklist', 'awaitLoads', 'writeRecord blacklisted'];

describe('before its planned stop, a BE or compute node', () => {
  it('is blacklisted, and is taken off the blacklist before the next BE stops', () => {
    expect(story(changed, due)).toEqual(
      all.flatMap(host => [
        [`restart starrocks-be on ${host}`],
        [`take starrocks-be on ${host} off the blacklist`],
      ]),
    );
    expect(kindsOf(changed, due).slice(0, 2)).toEqual([[...LEAVES, 'activate'], RETURNS]);
    const { worldAfter } = makePlan(changed, due, everything);
    expect([
      entriesOf(worldAfter),
      machineOf(worldAfter, one).be['starrocks-be']?.blacklisted_on_fes,
    ]).toEqual([[], undefined]);
    expect(clientsOf(changed, due).filter(text => text.includes('fail when'))).toEqual([]);
  });

  it.each<[string, ClusterJson, RunRequest, string]>([
    ['a requested restart', plain, asking('restart'), 'restart'],
    ['a change of release', declared({}, { version: '4.1.9' }), everything, 'activate'],
    ['a reboot', plain, asking('reboot'), 'stop'],
    ['a move of its data', declared({ data: '/data1' }), everything, 'moveData'],
  ])('is blacklisted for %s', (_what, desired, request, stop) => {
    const world = meets(desired, running);
    const leaving = kindsOf(desired, world, request).filter(kinds =>
      kinds.includes('addToBlacklist'),
    );
    expect(leaving.map(kinds => kinds.indexOf('awaitLoads') < kinds.indexOf(stop))).toEqual([
      true,
      true,
      true,
    ]);
    expect(entriesOf(makePlan(desired, world, request).worldAfter)).toEqual([]);
  });

  it('is blacklisted for a `stop` of its machine, and is on no list while it stays down', () => {
    const request = { ...asking('stop'), hosts: new Set([two]) };
    expect(kindsOf(plain, running, request)[0]).toEqual([
      ...LEAVES,
      'stop',
      'removeFromBlacklist',
      'writeRecord blacklisted',
    ]);
    expect(entriesOf(makePlan(plain, running, request).worldAfter)).toEqual([]);
  });

  it('is not blacklisted if it is down already', () => {
    expect(kindsOf(changed, stopped(due, two, 'starrocks-be'))[0]).toEqual(['activate']);
  });

  it.each<[string, Partial<World>, string]>([
    [
      'a table has fewer than three replicas',
      { table_replication: knownValue([tableWith('shop.notes', 2)]) },
      'shop.notes',
    ],
    [
      'the replicas of the tables are unknown',
      { table_replication: unknownWithReason('too slow') },
      'too slow',
    ],
    [
      'the user lacks the privilege',
      { lacks_blacklist_privilege: true, blacklists_by_fe: {} },
      'GRANT BLACKLIST ON SYSTEM',
    ],
  ])('is not blacklisted if %s, and the plan says so', (_why, facts, named) => {
    const world = { ...due, ...facts };
    const allowing = { ...changed, allow_outage: 'table_replication' in facts };
    expect(kindsOf(allowing, world)).toEqual([['activate'], ['activate'], ['activate']]);
    expect(clientsOf(allowing, world)).toContainEqual(expect.stringContaining(named));
  });

  it.each([
    ['3.5.6', false],
    ['4.0.4', true],
  ])(
    'in a shared-data cluster is blacklisted only if the release supports it (StarRocks %s: %s)',
    (version, leaves) => {
      const shared_data = { location: 's3://lake', properties: {}, secrets: {} };
      const lake = (cn: string) =>
        declared({ be: 0, cn }, { version, shared_data, default_replication_num: 1 });
      const world = meets(lake('x'), withBlacklists(lake(''), deployed(lake(''))));
      expect(kindsOf(lake('x'), world).flat().includes('addToBlacklist')).toBe(leaves);
      // With shared data, the blacklist keeps no write away.
      expect(clientsOf(lake('x'), world)).toContainEqual(
        expect.stringMatching(/^Writes can fail when a compute node/),
      );
    },
  );

  it.each([
    ['3.5.6', true],
    ['4.0.4', false],
  ])(
    'gets a plan warning only if it is a compute node that StarRocks %s cannot blacklist (warning: %s)',
    (version, says) => {
      const mixed = (cn: string) => declared({ cn }, { version });
      const world = meets(mixed('x'), withBlacklists(mixed(''), deployed(mixed(''))));
      const told = clientsOf(mixed('x'), world).filter(text => text.startsWith('Writes can fail'));
      expect(told).toEqual(
        says ? expect.arrayContaining([expect.stringContaining('before 4.0.0')]) : [],
      );
    },
  );
});

describe('a blacklist entry that a killed run has left', () => {
  it('is removed by the next run, before another BE stops', () => {
    expect(story(changed, leftOut(due, three)).slice(0, 2)).toEqual([
      [`take starrocks-be on ${three} off the blacklist`],
      [`restart starrocks-be on ${one}`],
    ]);
  });

  it('makes the next run wait for the replicas that have missed writes meanwhile', () => {
    const world = withUnhealthy(leftOut(due, three), 7);
    const progress = initialRunProgress(world);
    const back = worldAfterOperations(
      plannedSteps(changed, world)[0]?.operations ?? [],
      changed,
      world,
      progress,
    );
    expect(
      decideNext(buildView({ desired: changed, world: back, request: everything, progress })),
    ).toMatchObject({
      kind: 'wait',
      tablets_left: 7,
    });
  });

  it('makes a run wait for these replicas too if no machine has a record of it', () => {
    const progress = initialRunProgress(withUnhealthy(listed(due, three, all), 7));
    const world = withUnhealthy(due, 7);
    expect(
      decideNext(buildView({ desired: changed, world, request: everything, progress })),
    ).toMatchObject({
      kind: 'wait',
      tablets_left: 7,
    });
  });

  it('counts as a BE that is down, for a run that may not remove it', () => {
    const request = { ...everything, hosts: new Set([one]) };
    const { waves, postponed } = makePlan(changed, leftOut(due, three), request);
    expect([waves, postponed.map(({ code }) => code)]).toEqual([[], ['E_GATE']]);
    expect(postponed[0]?.message).toContain(
      `${three}/starrocks-be is on the blacklist of ${one}, ${two} and ${three}`,
    );
  });

  it('on an unreachable FE stays on record, and keeps other BEs from stopping', () => {
    const world = leftOut(due, three);
    const answers = { ...world.node_answers, [`${two}/starrocks-fe`]: unknownWithReason('no SSH') };
    const unseen = {
      ...world,
      node_answers: answers,
      hosts: { ...world.hosts, [two]: unknownWithReason('no SSH') },
    };
    const { worldAfter, postponed } = makePlan(changed, unseen, {
      ...everything,
      hosts: new Set([one, three]),
    });
    expect(machineOf(worldAfter, three).be['starrocks-be']?.blacklisted_on_fes).toEqual([two]);
    expect(postponed.map(({ code, host }) => `${code} ${host}`)).toContain(`E_GATE ${one}`);
  });

  it('is removed by the cleanup after a failed run, even if the BE is down', () => {
    const world = stopped(leftOut(due, three), three, 'starrocks-be');
    expect(kindsOf(changed, world, asking('rebalance'))).toEqual([RETURNS]);
  });

  it('is reported as an error by `status`', () => {
    expect(verifyCluster(plain, null, leftOut(running, three), new Set())).toMatchObject([
      { kind: 'blacklisted', severity: 'error', node: `${three}/starrocks-be` },
    ]);
  });
});

describe('a deploy report', () => {
  const titles = (world: World) => {
    const plan = makePlan(changed, world, everything);
    const steps = plan.waves.flatMap(wave => wave.steps);
    const records = steps.map((step, at): StepRecord => {
      return {
        step,
        title: stepTitle(step),
        outcome: at === steps.length - 1 ? 'failed' : 'done',
        startedAtMs: 0,
        endedAtMs: 1,
      };
    });
    const shown = withoutBlacklistRemovalSteps({ ...newRunState(), plan, records });
    return [
      shown.plan?.waves.flatMap(wave => wave.steps),
      shown.records.map(({ step }) => step),
    ].map(list => list?.map(({ action }) => action).join(' '));
  };

  it('lists taking a BE off the blacklist as its own step only if that fails or follows a killed run', () => {
    expect(titles(due)).toEqual(['restart restart restart', 'restart restart restart readmit']);
    expect(titles(leftOut(due, three))[0]).toBe('readmit restart restart restart');
  });
});

describe('a blacklist entry that a person made', () => {
  const world = listed(due, three, [two]);

  it('stays through the restart of its BE, and keeps the other BEs from stopping', () => {
    const { worldAfter, postponed } = makePlan(changed, world, everything);
    expect(story(changed, world)[0]).toEqual([`restart starrocks-be on ${three}`]);
    expect(entriesOf(worldAfter)).toEqual([`${two} ${three}:9050`]);
    expect(postponed.map(({ code, host }) => `${code} ${host}`)).toEqual([
      `E_GATE ${one}`,
      `E_GATE ${two}`,
    ]);
  });

  it('is reported as a warning by `status`, with the statement that removes it', () => {
    expect(verifyCluster(plain, null, listed(running, three, [two]), new Set())).toMatchObject([
      {
        kind: 'blacklisted',
        severity: 'warning',
        hint: expect.stringContaining('DELETE BACKEND BLACKLIST'),
      },
    ]);
  });
});

describe('before it restarts a BE, a run waits', () => {
  const first = uploaded(changed, meets(changed, running));

  it('for blacklist entries that StarRocks made by itself to clear', () => {
    const world = listed(listed(first, three, [one], true), two, [one], true);
    expect(decision(changed, world).kind).toBe('wait');
  });

  it('for an FE that has not returned its blacklist', () => {
    const world = {
      ...first,
      blacklists_by_fe: {
        ...first.blacklists_by_fe,
        [two]: unknownWithReason('no answer within 20 s'),
      },
    };
    expect(decision(changed, world).kind).toBe('wait');
  });
});

describe('the plan safety checker', () => {
  const [restart] = plannedSteps(changed, due);
  const judged = (
    world: World,
    change: (operations: readonly Operation[]) => readonly Operation[] = all => all,
  ) =>
    restart &&
    invariantViolations(changed, { world, downMachinesByAddress: {} }, [
      { ...restart, operations: change(restart.operations) },
    ]);

  it('counts a blacklisted BE as down', () => {
    expect(judged(due)).toEqual([]);
    expect(judged(listed(due, three, [two]))).toEqual([
      expect.stringContaining('2 BEs would be away'),
    ]);
    expect(judged(listed(due, three, [two]), all => all.slice(0, 2))).toHaveLength(1);
  });

  it("refuses blacklisting a BE without recording it, and recording a person's entry as ours", () => {
    expect(judged(due, all => all.slice(1))).toEqual([
      expect.stringContaining('nobody would know by whom'),
    ]);
    expect(judged(listed(due, one, [two]))).toEqual([
      expect.stringContaining('changes while it exists'),
    ]);
  });

  it.each<[string, ClusterJson, World, RunRequest]>([
    ['a deploy', changed, due, everything],
    ['a reboot', plain, running, asking('reboot')],
  ])(
    'finds no point in %s where a fault leaves a BE blacklisted, or two BEs out of service',
    (_what, desired, world, request) => {
      const { counterexample, exhaustive } = exploreStates(desired, world, request, {
        maxFaults: 1,
        maxStates: 20_000,
      });
      expect(counterexample, counterexample?.join('\n')).toBeNull();
      expect(exhaustive).toBe(true);
    },
  );
});
