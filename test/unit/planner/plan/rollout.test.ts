import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { availabilityImpactPerWave } from '#deploy/planner/plan/impact.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { worldAfterWait } from '#deploy/planner/world/cluster-model.ts';
import { buildView, FULL_DEPLOY, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import { worldAfterOperations } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { type Recipe, recipe } from '../../../worlds/recipe.ts';
import { triple } from '../../../worlds/triple.ts';
import { becomes, cluster, deployed, heardAt, stopped, story, uploaded } from './worlds.ts';

/** Random clusters in random trouble, in which every BE also gets a new conf. */
const rollout = recipe.map(
  (one): Recipe => ({
    ...one,
    edits: [...one.edits, { kind: 'conf', of: 'be', at: 0, everywhere: true }],
  }),
);

describe('a rollout over BEs', () => {
  it('restarts every BE and ends, even with twelve BEs per machine', () => {
    const twelve = (be_conf: string) =>
      cluster(Array.from({ length: 3 }, () => ({ be: 12, be_conf })));
    const now = twelve('x');
    const lines = story(now, uploaded(now, deployed(twelve(''))));
    expect(lines.filter(([line]) => line?.startsWith('restart starrocks-be'))).toHaveLength(36);
  });

  it('is simulated with the same steps that the planner chooses one decision at a time', async () => {
    const property = fc.property(rollout, one => {
      const { desired, truth } = triple(one);
      const progress = initialRunProgress(truth.world);
      let at = truth.world;
      for (const { title, steps, worldBefore } of simulateRun(desired, truth.world, FULL_DEPLOY)
        .waves) {
        let decision = decideNext(
          buildView({ desired, world: at, request: FULL_DEPLOY, progress }),
        );
        while (decision.kind === 'wait') {
          at = worldAfterWait(desired, at);
          decision = decideNext(buildView({ desired, world: at, request: FULL_DEPLOY, progress }));
        }
        expect(decision).toMatchObject({ title, steps });
        expect(worldBefore).toEqual(at);
        const operations = steps.flatMap(step => step.operations);
        at = worldAfterOperations(operations, desired, at, progress);
      }
    });
    await fc.assert(property, { numRuns: 300 });
  });

  it('has the same impact by the world at its start as by the world before each wave', async () => {
    let sharedWorlds = 0;
    const property = fc.property(rollout, sample => {
      const { desired, truth } = triple(sample);
      const { waves } = simulateRun(desired, truth.world, FULL_DEPLOY);
      sharedWorlds += waves.filter(
        wave => (wave.worldBeforeRollout ?? wave.worldBefore) !== wave.worldBefore,
      ).length;

      const separateWaves = waves.map(({ worldBeforeRollout: _, ...wave }) => wave);
      expect(availabilityImpactPerWave(desired, { waves })).toEqual(
        availabilityImpactPerWave(desired, { waves: separateWaves }),
      );
    });

    await fc.assert(property, { numRuns: 300 });
    expect(sharedWorlds).toBeGreaterThan(0);
  });

  const [slow, dead] = ['10.0.0.5', '10.0.0.6'];
  it.each<[string, (world: World) => World]>([
    [
      'answers',
      world => ({
        ...world,
        node_answers: {
          ...world.node_answers,
          [`${slow}/starrocks-be`]: unknownWithReason('timed out'),
        },
      }),
    ],
    [
      'is heard of',
      world =>
        heardAt(world, '2026-12-23 10:00:30', { [`${slow}/starrocks-be`]: '2026-12-23 10:00:00' }),
    ],
  ])(
    'drains a dead BE that leaves as soon as the last BE that must take its tablets %s',
    (_, slowed) => {
      const five = (be_conf: string) => Array.from({ length: 5 }, () => ({ be_conf }));
      const policy = { default_replication_num: 5 };
      const now = cluster(five('x'), policy);
      const before = becomes(now, cluster([...five(''), { fe: null }], policy));
      const world = uploaded(now, slowed(stopped(before, dead, 'starrocks-be')));
      expect(story(now, world).slice(0, 2)).toEqual([
        [`restart starrocks-be on ${slow}`],
        [`drain starrocks-be on ${dead}`],
      ]);
    },
  );
});
