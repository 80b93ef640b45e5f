import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { timeoutProblem } from '#deploy/planner/plan/timeout.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { upgradeOrderViolations } from '#deploy/planner/prove/step-invariants.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import { recordOperationInRunProgress } from '#deploy/planner/world/operation.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  type HostSketch,
  machineOf,
  meets,
  plannedSteps,
  silent,
  story,
  withContainer,
  withMachine,
} from '../../plan/worlds.ts';

const followers = (count: number): HostSketch[] => Array.from({ length: count }, () => ({}));
const THREE = followers(3);
const address = (host: number) => `10.0.0.${host}`;

type Trouble = (world: World, address: string) => World;
const crashes: Trouble = (world, at) =>
  withContainer(world, at, 'starrocks-fe', { state: 'restarting', restarts: 7 });
const hasExited: Trouble = (world, at) =>
  withContainer(world, at, 'starrocks-fe', { state: 'exited' });
const lacksContainer: Trouble = (world, at) =>
  withMachine(world, at, machine => ({
    ...machine,
    containers: machine.containers.filter(({ service }) => service !== 'starrocks-fe'),
  }));

/** The first FEs have these troubles, and no FE leads. */
function withoutLeader(world: World, troubles: readonly Trouble[]): World {
  const troubled = troubles.reduce(
    (before, trouble, index) =>
      silent(trouble(before, address(index + 1)), `${address(index + 1)}/starrocks-fe`),
    world,
  );
  return { ...troubled, cluster: unknownWithReason('no FE leads'), upgrade_overrides_by_fe: {} };
}

function change(
  sketches: readonly HostSketch[],
  from: string,
  to: string,
  policy: Partial<ClusterJson> = {},
) {
  const replicas = { default_replication_num: sketches.length < 3 ? 1 : 3 };
  const desired = cluster(sketches, { ...replicas, ...policy, version: to });
  return {
    desired,
    world: meets(desired, deployed(cluster(sketches, { ...replicas, version: from }))),
  };
}

/** Returns the plan, which must be accepted by the planner and by the proof. */
function provenPlan(desired: ClusterJson, world: World) {
  const plan = makePlan(desired, world, everything);
  expect(plan.problems).toEqual([]);
  expect(provePlan(desired, world, everything, plan).problem).toBeNull();
  return plan;
}

/** The world in which the files and images are on the machines. */
const prepared = (desired: ClusterJson, world: World): World =>
  simulateRun(desired, world, everything).waves[1]?.worldBefore ?? world;

const imagesOf = ({ hosts }: ClusterJson, world: World): Set<string> =>
  new Set(
    hosts.flatMap(host => machineOf(world, host.address).containers.map(({ image }) => image)),
  );

describe('FEs that cannot start', () => {
  it.each<[string, HostSketch[], Trouble[], number[]]>([
    ['all three crash', THREE, [crashes, crashes, crashes], [1, 2, 3]],
    ['two of three crash', THREE, [crashes, crashes], [1, 2]],
    ['three of five crash', followers(5), [crashes, crashes, crashes], [1, 2, 3]],
    [
      'an observer crashes too',
      [...THREE, { fe: 'observer' }],
      [crashes, crashes, crashes, crashes],
      [1, 2, 3],
    ],
    [
      'their containers are gone',
      THREE,
      [lacksContainer, lacksContainer, lacksContainer],
      [1, 2, 3],
    ],
    [
      'one crashes, one is gone and one has exited',
      THREE,
      [crashes, lacksContainer, hasExited],
      [1, 2],
    ],
  ])(
    'get a newer patch first, each after a copy of its metadata, if %s',
    (_, sketches, troubles, patched) => {
      const { desired, world } = change(sketches, '4.1.7', '4.1.8');

      const { waves, postponed, worldAfter } = provenPlan(desired, withoutLeader(world, troubles));

      expect(
        waves[1]?.steps.map(step => [step.host, ...step.operations.map(({ kind }) => kind)]),
      ).toEqual(patched.map(host => [address(host), 'copyMetadata', 'activate']));
      expect(postponed).toEqual([]);
      expect(imagesOf(desired, worldAfter)).toEqual(
        new Set(['starrocks/fe-ubuntu:4.1.8', 'starrocks/be-ubuntu:4.1.8']),
      );
    },
  );

  it.each([
    ['newer', '4.1.7', '4.1.8', 'upgrade'],
    ['older', '4.1.8', '4.1.7', 'downgrade'],
  ])(
    'get the %s patch without `allow_outage`, which only the single BE needs',
    (_, from, to, action) => {
      const { desired, world } = change([{}], from, to);
      const crashed = withoutLeader(world, [crashes]);

      provenPlan(desired, crashed);

      expect(story(desired, crashed).slice(1)).toEqual([
        [`${action} starrocks-fe on 10.0.0.1`],
        ['later: E_OUTAGE 10.0.0.1'],
      ]);
    },
  );

  it.each<[string, string, Trouble[]]>([
    ['the others can elect a leader', '4.1.8', [crashes, hasExited, hasExited]],
    ['the series changes', '4.2.0', [crashes, crashes, crashes]],
  ])('wait for the BEs if %s', (_, to, troubles) => {
    const { desired, world } = change(THREE, '4.1.7', to);

    const { waves } = makePlan(desired, withoutLeader(world, troubles), everything);

    expect(waves.flatMap(wave => wave.steps).find(step => step.action === 'upgrade')?.service).toBe(
      'starrocks-be',
    );
  });

  it('are not waited for once they crash in the old container that this run has started', () => {
    const { desired, world } = change(THREE, '4.1.7', '4.1.8');
    const crashed = silent(crashes(prepared(desired, world), '10.0.0.3'), '10.0.0.3/starrocks-fe');
    const progress = {
      started_nodes: { '10.0.0.3/starrocks-fe': { start_time: null } },
      unhealthy_tablets_before: 0,
    };

    expect(
      decideNext(buildView({ desired, world: crashed, request: everything, progress })),
    ).toMatchObject({
      steps: [{ action: 'image' }],
    });
  });

  it.each<[string, string, Trouble[]]>([
    ['the others could elect a leader', '4.1.8', [crashes]],
    ['it only has exited', '4.1.8', [hasExited, crashes, crashes]],
    ['it gets a newer series', '4.2.0', [crashes, crashes, crashes]],
  ])('fail the proof if one goes before the BEs although %s', (_, to, troubles) => {
    const patch = change(THREE, '4.1.7', '4.1.8');
    const { waves } = simulateRun(
      patch.desired,
      withoutLeader(patch.world, [crashes, crashes, crashes]),
      everything,
    );
    const { desired, world } = change(THREE, '4.1.7', to);
    const truth = { world: withoutLeader(world, troubles), downMachinesByAddress: {} };

    expect(upgradeOrderViolations(desired, truth, waves[1]?.steps.slice(0, 1) ?? [])).toEqual([
      'upgrade starrocks-fe on 10.0.0.1: an FE is upgraded before every BE is',
    ]);
  });
});

describe('a release that writes no image', () => {
  const SKIP = { skip_metadata_image: true } as const;
  const actionsOf = (desired: ClusterJson, world: World) =>
    plannedSteps(desired, world).map(({ action }) => action);
  const skippingOf = (world: World) =>
    [1, 2, 3].map(host => [
      machineOf(world, address(host)).fe.state.reads_newer_journal === true,
      world.upgrade_overrides_by_fe[address(host)]?.metadata_ignore_unknown_operation_type,
    ]);
  const SKIPPING = Array(3).fill([true, 'true']);

  it('ends the deploy with the line of cluster.yaml that goes on without one', () => {
    const { desired, world: start } = change(THREE, '4.1.7', '4.1.8');
    const { waves } = simulateRun(desired, start, everything);
    const upgradesFrontend = ({ action, service }: Step) =>
      action === 'upgrade' && service === 'starrocks-fe';
    const world = waves.find(wave => wave.steps.some(upgradesFrontend))?.worldBefore ?? start;
    const progress = initialRunProgress(world);
    recordOperationInRunProgress(
      progress,
      { kind: 'sql', statement: { kind: 'createImage', phase: 'before' } },
      world,
    );
    const view = buildView({ desired, world, request: everything, progress });

    const wait = decideNext(view);

    expect(wait.kind === 'wait' && timeoutProblem(view, wait).ways_out.at(-1)).toEqual([
      { edit: 'set', key: 'skip_metadata_image', value: '4.1.8' },
      { run: 'deploy' },
    ]);
  });

  it.each([
    ['4.1.7', '4.1.8'],
    ['4.1.7', '4.1.6'],
    ['4.0.18', '4.1.8'],
    ['4.1.7', '4.0.18'],
  ])('is left from %s to %s with `skip_metadata_image`, and each FE keeps a copy', (from, to) => {
    const { desired, world } = change(THREE, from, to, SKIP);

    const { waves, worldAfter } = provenPlan(desired, world);

    const steps = waves.flatMap(wave => wave.steps);
    expect(steps.map(({ action }) => action)).not.toContain('image');
    expect(
      steps.flatMap(step => step.operations).filter(({ kind }) => kind === 'copyMetadata'),
    ).toHaveLength(3);
    expect(imagesOf(desired, worldAfter)).toEqual(
      new Set([`starrocks/fe-ubuntu:${to}`, `starrocks/be-ubuntu:${to}`]),
    );
    expect(actionsOf(desired, worldAfter)).toEqual([]);
  });

  describe('after a rollback to an older series', () => {
    const rollback = change(THREE, '4.1.7', '4.0.17', SKIP);
    const rolledBack = simulateRun(rollback.desired, rollback.world, everything).worldAfter;

    it('leaves the FEs skipping the newer entries, also through the next patch', () => {
      const patched = cluster(THREE, { version: '4.0.18', ...SKIP });

      expect(skippingOf(rolledBack)).toEqual(SKIPPING);
      expect(skippingOf(provenPlan(patched, rolledBack).worldAfter)).toEqual(SKIPPING);
    });

    it.each(['4.0.17', '4.0.18'])(
      'lets a deploy of %s without the key end the skipping, after an image',
      version => {
        const desired = cluster(THREE, { version });

        const { waves, worldAfter } = provenPlan(desired, rolledBack);

        expect(waves.flatMap(wave => wave.steps).map(({ action }) => action)).toContain('image');
        expect(skippingOf(worldAfter)).toEqual(Array(3).fill([false, 'false']));
        expect(actionsOf(desired, worldAfter)).toEqual([]);
      },
    );

    it('leaves the FEs skipping if the run times out, and restores only the balancing', () => {
      const { desired, world } = change(THREE, '4.1.7', '4.0.17');
      const { waves } = simulateRun(desired, world, everything);
      const timedOut =
        waves.findLast(wave => wave.steps[0]?.action === 'image')?.worldBefore ?? world;

      const { worldAfter } = simulateRun(desired, timedOut, { ...everything, intent: 'rebalance' });

      expect(machineOf(worldAfter, '10.0.0.1').fe.state.settings_before_upgrade).toBeNull();
      expect(skippingOf(worldAfter)).toEqual(SKIPPING);
    });
  });
});
