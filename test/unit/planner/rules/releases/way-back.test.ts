import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { machineStep } from '#deploy/planner/rules/step-builders.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { updateFeData, withNewLeader } from '#deploy/planner/world/build-world.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import type { FeData } from '#deploy/planner/world/disks/node-data.ts';
import { type Operation, worldAfterOperation } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  meets,
  plannedSteps,
  silent,
  stopped,
  story,
  withContainer,
  withFrontends,
  withMachine,
} from '../../plan/worlds.ts';

const FE = 'starrocks-fe';
const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const at = (version: string) => cluster([{}, {}, {}], { version });

/** 4.0.4 cannot load what 4.1 has written. */
const [older, newer] = [at('4.0.4'), at('4.1.8')];
const CREATE_IMAGE: Operation = {
  kind: 'sql',
  statement: { kind: 'createImage', phase: 'before' },
};

const settled = (desired: ClusterJson, world: World, ...operations: Operation[]): World =>
  worldAfterHeartbeats(
    desired,
    operations.reduce((now, operation) => worldAfterOperation(operation, desired, now), world),
  );

const finished = (desired: ClusterJson, world: World): World => {
  const { problems, isStuckWaiting, worldAfter } = simulateRun(
    desired,
    meets(desired, world),
    everything,
  );
  expect([problems, isStuckWaiting]).toEqual([[], false]);
  return worldAfter;
};

/** The world in which a run is about to change the release of its FE number `count + 1`. */
function afterFrontends(count: number, desired = newer, world = deployed(older)): World {
  const { waves } = simulateRun(desired, meets(desired, world), everything);
  const changes = waves.filter(({ steps }) =>
    steps.some(step => step.service === FE && /grade$/.test(step.action)),
  );
  const wave = changes[count];
  if (wave === undefined) throw new Error('the plan has no such step');
  return wave.worldBefore;
}

const withFeData = (world: World, change: (fe: FeData) => FeData, hosts = HOSTS): World =>
  hosts.reduce(
    (now, host) => withMachine(now, host, machine => updateFeData(machine, change)),
    world,
  );

/** The same world as version 0.10.0 leaves it, which had no guard. */
const unguarded = (world: World): World => ({
  ...withFeData(world, ({ state: { image_guard: _, ...state }, ...fe }) => ({ ...fe, state })),
  leader_writes_images_by_fe: Object.fromEntries(HOSTS.map(host => [host, false])),
});

/** Version 0.10.0 has asked for an image, and the FE on 10.0.0.2 has gone back and failed to load it. */
function failedRollback(upgradedFrontends: number): World {
  const withImage = settled(older, unguarded(afterFrontends(upgradedFrontends)), CREATE_IMAGE);
  const noted = withFeData(withImage, fe => ({
    ...fe,
    state: { ...fe.state, settings_before_upgrade: null, reads_newer_journal: true },
  }));
  const { image, digest } = older.hosts[1]?.fe ?? { image: '', digest: '' };
  const refused = withFeData(
    withContainer(noted, '10.0.0.2', FE, { image, digest, health: 'unhealthy' }),
    ({ metadata_copies: _, ...fe }) => ({
      ...fe,
      state: { ...fe.state, joining: true, metadata_refused: true },
    }),
    ['10.0.0.2'],
  );
  return worldAfterHeartbeats(older, refused);
}

const proofOf = (desired: ClusterJson, world: World) =>
  provePlan(desired, world, everything, makePlan(desired, world, everything)).problem;

const violationsOf = (desired: ClusterJson, world: World, ...operations: Operation[]): string[] =>
  invariantViolations(desired, { world, downMachinesByAddress: {} }, [
    machineStep(null, 'image', '', operations),
  ]).map(sentence => sentence.replace(/^.*?: /, ''));

const strandedIn = (desired: ClusterJson, world: World) =>
  verifyCluster(desired, null, world, new Set()).filter(({ kind }) => kind === 'cannot-start');

function expectNothingLeft(desired: ClusterJson, world: World): void {
  expect(story(desired, world)).toEqual([]);
  expect(verifyCluster(desired, null, world, new Set())).toEqual([]);
  expect(Object.values(world.leader_writes_images_by_fe ?? {})).toEqual([false, false, false]);
  expect(
    Object.values(world.upgrade_overrides_by_fe).map(
      settings => settings.metadata_ignore_unknown_operation_type,
    ),
  ).toEqual(['false', 'false', 'false']);
  for (const host of HOSTS)
    expect(world.hosts[host]).toMatchObject({
      value: { fe: { state: { settings_before_upgrade: null } } },
    });
  expect(JSON.stringify(world.hosts)).not.toMatch(/image_guard|reads_newer_journal/);
}

describe('the proof', () => {
  const activation = (desired: ClusterJson): Operation => ({
    kind: 'activate',
    host: '10.0.0.2',
    service: FE,
    expected_digest: null,
    digest: desired.hosts[1]?.fe?.digest ?? '',
  });

  it('forbids an image that a newer follower may write under an older leader', () => {
    expect(violationsOf(older, unguarded(afterFrontends(2)), CREATE_IMAGE)).toEqual([
      'a newer FE may write the image that an older leader asks for',
    ]);
    expect(violationsOf(older, afterFrontends(2), CREATE_IMAGE)).toEqual([]);
  });

  it('takes the name of a branch for no release, and so permits the restart of such a build', () => {
    const world = withFrontends(deployed(newer), () => true, { version: 'main-abc1234' });
    expect(violationsOf(newer, world, activation(newer))).toEqual([]);
  });

  it('forbids a first newer FE while any older follower would let it write, now or after a restart', () => {
    const ready = afterFrontends(0);
    const onlyLive = {
      ...unguarded(ready),
      leader_writes_images_by_fe: ready.leader_writes_images_by_fe ?? {},
    };
    const onlyLeader = {
      ...ready,
      leader_writes_images_by_fe: { '10.0.0.1': true, '10.0.0.3': false },
    };
    const exposure = (world: World) =>
      violationsOf(newer, world, activation(newer)).filter(text => /image/.test(text));

    expect(exposure(onlyLive)).toEqual([
      'a newer FE may write an image whenever 10.0.0.1 or 10.0.0.3 leads',
    ]);
    expect(exposure(onlyLeader)).toEqual(['a newer FE may write an image whenever 10.0.0.3 leads']);
    expect(exposure(ready)).toEqual([]);
  });

  it.each([
    ['image', () => settled(older, unguarded(afterFrontends(2)), CREATE_IMAGE)],
    [
      'journal',
      () => withNewLeader(settled(older, withNewLeader(afterFrontends(2), '10.0.0.3')), '10.0.0.1'),
    ],
  ])('forbids the start of an FE that cannot load the %s of a newer one', (_, world) => {
    expect(violationsOf(older, world(), activation(older))).toContain(
      'an FE of 4.0.4 starts, and cannot load what 4.1.8 has written',
    );
  });
});

describe('an upgrade', () => {
  it('lets only the leader write images before the first FE changes, and restores that after the last', () => {
    const titles = story(newer, meets(newer, deployed(older))).map(([title]) => title);
    expect(
      titles.slice(titles.indexOf('upgrade starrocks-be on 10.0.0.3') + 1).slice(0, 3),
    ).toEqual([
      'save the setting for metadata images on 10.0.0.1',
      'let only the leader write metadata images',
      'upgrade starrocks-fe on 10.0.0.2',
    ]);
    expect(proofOf(newer, meets(newer, deployed(older)))).toBeNull();
    expectNothingLeft(newer, finished(newer, deployed(older)));
  });

  it('gives a cluster its own `checkpoint_only_on_leader: true` back', () => {
    const own = {
      ...deployed(older),
      leader_writes_images_by_fe: Object.fromEntries(HOSTS.map(host => [host, true])),
    };
    expect(Object.values(finished(newer, own).leader_writes_images_by_fe ?? {})).toEqual([
      true,
      true,
      true,
    ]);
  });

  it('keeps the guard when it fails, and an older FE that restarts has it again', () => {
    const tidied = simulateRun(newer, afterFrontends(1), {
      ...everything,
      intent: 'rebalance',
    }).worldAfter;
    const restarted = settled(newer, tidied, {
      kind: 'restart',
      host: '10.0.0.3',
      service: FE,
      expected_digest: '',
    });
    const withImage = settled(newer, withNewLeader(restarted, '10.0.0.3'), CREATE_IMAGE);
    expect(withImage.simulated_writers?.image).toBe('4.0.4');
  });

  it('first replaces a start script that would ignore the guard', () => {
    const script = {
      path: 'run/bin/fe-entrypoint.sh',
      sha256: 'new',
      mode: '0755',
      service: FE,
    } as const;
    const desired = {
      ...newer,
      hosts: newer.hosts.map(host => ({ ...host, files: [...host.files, script] })),
    };
    const step = plannedSteps(desired, meets(desired, deployed(older))).find(
      ({ action }) => action === 'guard',
    );
    expect(step?.operations).toMatchObject([
      { kind: 'refresh', only_paths: [script.path] },
      { kind: 'writeRecord', name: 'image-guard' },
    ]);
  });

  it('that 0.10.0 has interrupted gets the guard before a replaced FE joins with the newer release', () => {
    const world = withMachine(unguarded(afterFrontends(0)), '10.0.0.2', machine => ({
      ...updateFeData(machine, fe => ({ ...fe, metadata: 'empty', image_journal_id: null })),
      containers: machine.containers.filter(({ service }) => service !== FE),
    }));
    const actions = plannedSteps(newer, worldAfterHeartbeats(newer, world)).map(
      ({ action }) => action,
    );
    expect(actions.slice(0, 5)).toEqual(['guard', 'guard', 'guard', 'confine', 'join']);
  });

  it('keeps the guard while the machine of an FE is unseen, whose release may have changed', () => {
    const done = finished(older, afterFrontends(0));
    const guarded = withFeData(done, fe => ({
      ...fe,
      state: { ...fe.state, image_guard: { own_setting: false } },
    }));
    const cutOff = {
      ...guarded,
      hosts: { ...guarded.hosts, '10.0.0.2': { known: false, reason: 'cut off' } as const },
    };
    expect(plannedSteps(older, guarded).map(({ action }) => action)).toContain('guard');
    expect(plannedSteps(older, cutOff).map(({ action }) => action)).not.toContain('guard');
  });
});

describe.each([0, 1, 2])('an upgrade that stopped after %i FEs', count => {
  it('rolls back, also after StarRocks has written an image by itself', () => {
    const world = meets(older, settled(newer, afterFrontends(count), CREATE_IMAGE));
    expect(proofOf(older, world)).toBeNull();
    expectNothingLeft(older, finished(older, world));
  });

  it('rolls back if 0.10.0 has left it, and no image was written since', () => {
    const world = meets(older, unguarded(afterFrontends(count)));
    expect(strandedIn(older, world)).toEqual([]);
    expect(proofOf(older, world)).toBeNull();
    expectNothingLeft(older, finished(older, world));
  });
});

describe.each([
  [
    'an image under 0.10.0',
    () => settled(newer, unguarded(afterFrontends(2)), CREATE_IMAGE),
    ['10.0.0.1'],
  ],
  ['a failed rollback of two FEs by 0.10.0', () => failedRollback(2), ['10.0.0.1', '10.0.0.2']],
  [
    'a newer FE has led for a while',
    () =>
      withFeData(
        afterFrontends(2),
        fe => ({ ...fe, state: { ...fe.state, has_written_under_guard: true } }),
        ['10.0.0.2'],
      ),
    ['10.0.0.1'],
  ],
  [
    'an image while the leader had lost the setting',
    () =>
      settled(
        newer,
        { ...afterFrontends(2), leader_writes_images_by_fe: { '10.0.0.1': false } },
        CREATE_IMAGE,
      ),
    ['10.0.0.1'],
  ],
  ['a failed rollback of one FE by 0.10.0', () => failedRollback(1), HOSTS],
  [
    'the election of a newer leader',
    () => settled(newer, withNewLeader(afterFrontends(1), '10.0.0.2')),
    ['10.0.0.1', '10.0.0.3'],
  ],
])('after %s', (_, makeWorld, strandedHosts) => {
  const world = makeWorld();

  it('the verification names each FE that cannot start again, and the way on', () => {
    const found = strandedIn(older, world);
    expect(found.map(({ node }) => node)).toEqual(strandedHosts.map(host => `${host}/${FE}`));
    expect(found[0]?.hint).toContain('set `starrocks.version` to 4.1.8');
  });

  it('a rollback is refused before any step, with the way on', () => {
    const { waves, problems } = makePlan(older, meets(older, world), everything);
    expect(waves).toEqual([]);
    expect(problems).toMatchObject([
      { code: 'E_VERSION_PATH', hint: expect.stringContaining('set `starrocks.version` to 4.1.8') },
    ]);
  });

  it('the diagnosis begins with these FEs, and with the way on', () => {
    const first = diagnoseCluster(older, world, new Map()).slice(0, strandedHosts.length);
    expect(first).toMatchObject(
      strandedHosts.map(host => ({
        node: `${host}/${FE}`,
        code: 'D_NEWER_META',
        todo: expect.stringContaining('to 4.1.8'),
      })),
    );
  });

  it('a newer patch repairs the cluster too, and starts no FE with the old release', () => {
    const patch = at('4.1.9');
    const operations = plannedSteps(patch, meets(patch, world)).flatMap(step => step.operations);
    expect(operations.map(({ kind }) => kind)).not.toContain('restart');
    expect(proofOf(patch, meets(patch, world))).toBeNull();
    expectNothingLeft(patch, finished(patch, world));
  });

  it('no command restarts an older FE', () => {
    const request = { hosts: new Set(['10.0.0.1']), service: FE, intent: 'restart' } as const;
    expect(makePlan(older, world, request)).toMatchObject({
      waves: [],
      problems: [{ code: 'E_CANNOT_START' }],
    });
  });

  it('one deploy of the newer release repairs the cluster, and asks no older leader for an image', () => {
    const actions = plannedSteps(newer, meets(newer, world)).map(({ action }) => action);
    expect(actions.slice(0, actions.lastIndexOf('upgrade'))).not.toContain('image');
    expect(proofOf(newer, meets(newer, world))).toBeNull();
    expectNothingLeft(newer, finished(newer, world));
  });

  it('a repair that was killed still knows that the way back is gone', () => {
    const { waves } = simulateRun(newer, meets(newer, world), everything);
    const guarded =
      waves[waves.findIndex(({ steps }) => steps[0]?.action === 'guard') + 1]?.worldBefore ?? world;
    const underOldLeader = meets(older, withNewLeader(guarded, '10.0.0.1'));
    expect(makePlan(older, underOldLeader, everything).problems).toMatchObject([
      { code: 'E_VERSION_PATH' },
    ]);
  });
});

describe('the rollback of an upgrade that 0.10.0 has left with two newer FEs', () => {
  it('keeps them from writing its image', () => {
    const problem = proofOf(older, meets(older, unguarded(afterFrontends(2))));
    expect(problem, problem?.message).toBeNull();
  });

  it('moves no metadata aside if one of them may have written the last image', () => {
    const world = meets(older, settled(newer, unguarded(afterFrontends(2)), CREATE_IMAGE));
    expect(plannedSteps(older, world)).toEqual([]);
  });
});

describe('an FE that cannot load the metadata', () => {
  it('is not told to rejoin, because it would copy the same metadata', () => {
    const request = { hosts: new Set(['10.0.0.2']), service: FE, intent: 'rejoin' } as const;
    expect(makePlan(older, failedRollback(2), request).problems).toMatchObject([
      {
        code: 'E_REJOIN',
        message: expect.stringContaining('an FE of 4.1.8 may have written the metadata'),
      },
    ]);
  });

  it('gets the newer release in a cold start', () => {
    const withImage = settled(newer, unguarded(afterFrontends(1)), CREATE_IMAGE);
    const off = worldAfterHeartbeats(
      newer,
      HOSTS.reduce((world, host) => stopped(world, host, FE), withImage),
    );
    expect(story(newer, off)[0]).toEqual([
      'upgrade starrocks-fe on 10.0.0.1',
      'upgrade starrocks-fe on 10.0.0.3',
    ]);
    expectNothingLeft(newer, finished(newer, off));
  });

  it.each([
    [2, '10.0.0.1', '10.0.0.3'],
    [1, '10.0.0.3', '10.0.0.1'],
  ])(
    'gets the newer release first if it has crashed too, while the last FE still shows rows (%i)',
    (count, crashed, last) => {
      const before = withNewLeader(failedRollback(count), last);
      const world = {
        ...withContainer(before, crashed, FE, {
          state: 'restarting',
          health: 'unhealthy',
          restarts: 9,
        }),
        node_answers: { ...before.node_answers, [`${crashed}/${FE}`]: knownValue(false) },
      };
      expect(story(newer, world)[0]).toEqual([`upgrade starrocks-fe on ${crashed}`]);
      expect(proofOf(newer, world)).toBeNull();
      expectNothingLeft(newer, finished(newer, world));
    },
  );

  it('is named as a reason if an old leader writes no image for a rollback', () => {
    const world = meets(older, afterFrontends(2));
    const progress = {
      ...initialRunProgress(world),
      images_before_checkpoint: { before: { '10.0.0.2': [99] } },
    };
    const wait = decideNext(buildView({ desired: older, world, request: everything, progress }));
    expect(wait).toMatchObject({
      kind: 'wait',
      advice: { hint: expect.stringMatching(/^If the leader logs.* to 4\.1\.8/) },
    });
  });
});

describe('FEs that crash in the middle of an upgrade to the next series, so that no leader answers', () => {
  const crashing = (world: World, hosts: readonly string[]): World => ({
    ...hosts.reduce(
      (now, host) =>
        withContainer(now, host, FE, { state: 'restarting', health: 'unhealthy', restarts: 9 }),
      HOSTS.reduce(
        (now, host) =>
          withContainer(silent(now, `${host}/${FE}`), host, FE, { health: 'unhealthy' }),
        world,
      ),
    ),
    cluster: unknownWithReason('no FE leads'),
  });

  it.each([
    ['a patch of the newer series', 2, ['10.0.0.2', '10.0.0.3'], '4.1.9'],
    ['a patch of the older series', 0, HOSTS, '4.0.9'],
  ])('get %s first', (_, count, hosts, version) => {
    const world = meets(at(version), crashing(afterFrontends(count), hosts));
    const [firstWave] = story(at(version), world).filter(
      ([title]) => !title?.startsWith('prepare'),
    );
    expect(firstWave).toEqual(hosts.map(host => `upgrade starrocks-fe on ${host}`));
    expect(proofOf(at(version), world)).toBeNull();
    expectNothingLeft(at(version), finished(at(version), world));
  });

  it('are not taken for a wrong image while their rows still show the old release', () => {
    const world = withFrontends(deployed(newer), host => host === '10.0.0.2', {
      version: '4.0.4-0fee310',
    });
    const progress = {
      ...initialRunProgress(world),
      started_nodes: { [`10.0.0.2/${FE}`]: { start_time: null } },
    };
    expect(
      decideNext(buildView({ desired: newer, world, request: everything, progress })).kind,
    ).not.toBe('blocked');
  });
});

describe('an interrupted rollback', () => {
  const readable = at('4.0.9');
  const interrupted = () =>
    simulateRun(readable, afterFrontends(1, readable, deployed(newer)), {
      ...everything,
      intent: 'rebalance',
    }).worldAfter;

  it.each([
    ['given up', newer],
    ['finished', readable],
  ])('leaves nothing behind when it is %s', (_, desired) => {
    expectNothingLeft(desired, finished(desired, interrupted()));
  });

  it('leaves nothing behind when 0.10.0 has already gone forward again', () => {
    const left = withFeData(deployed(newer), fe => ({
      ...fe,
      state: { ...fe.state, reads_newer_journal: true },
    }));
    expectNothingLeft(newer, finished(newer, left));
  });
});

describe('the limits of a rollback', () => {
  const rolledBack = () => finished(at('4.0.9'), deployed(newer));
  const problemsOf = (version: string, world: World) =>
    makePlan(at(version), meets(at(version), world), everything).problems.map(
      ({ message }) => message,
    );
  const withoutCopies = (world: World) => withFeData(world, ({ metadata_copies: _, ...fe }) => fe);
  const withoutRecord = (world: World, hosts = HOSTS) =>
    withFeData(world, ({ newest_release_run: _, ...fe }) => fe, hosts);
  const REFUSAL =
    'StarRocks 4.0.9 cannot change to 4.0.4: the cluster has run 4.1.8, and from 4.1.0 on, metadata can be read by 4.0.6 and later only.';

  it('follow the newest release that the cluster has run, by its record or by its copies', () => {
    expect(problemsOf('4.0.4', withoutCopies(rolledBack()))).toEqual([REFUSAL]);
    expect(problemsOf('4.0.4', withoutRecord(rolledBack()))).toEqual([REFUSAL]);
    expect(problemsOf('4.0.6', rolledBack())).toEqual([]);
    expect(problemsOf('3.5.21', rolledBack())).toEqual([REFUSAL.replace('4.0.4', '3.5.21')]);
    expect(problemsOf('4.0.4', deployed(at('4.0.9')))).toEqual([]);
  });

  it('are copied to an FE that lacks them', () => {
    expect(story(at('4.0.9'), withoutRecord(withoutCopies(rolledBack()), ['10.0.0.3']))).toEqual([
      ['save on 10.0.0.3 the newest release that the cluster has run'],
    ]);
  });

  it('do not bind a cluster that 0.10.0 has already taken below them', () => {
    const copy = { release: '4.1.8', image_journal_id: null };
    const below = withFeData(deployed(older), fe => ({ ...fe, metadata_copies: [copy] }));
    expect(story(older, below)).toEqual([]);
    expect([problemsOf('4.0.5', below), problemsOf('4.0.3', below)]).toEqual([[], []]);
  });

  it('do not count a release that only followers have run under an older leader', () => {
    expect(problemsOf('4.0.3', finished(older, afterFrontends(2)))).toEqual([]);
  });
});
