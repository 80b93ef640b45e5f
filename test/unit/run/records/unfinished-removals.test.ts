import { expect, it } from 'vitest';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { simulateClusterAtBaseCommit } from '#deploy/planner/review/review.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { unfinishedRemovals } from '#deploy/run/records/unfinished-removals.ts';
import type { RunState } from '#deploy/run/run-state.ts';
import { cluster } from '../../planner/plan/worlds.ts';

it('a run records a removed machine for later runs while a proxy is left there', () => {
  const three = cluster([{}, {}, {}]);
  const begun = simulateClusterAtBaseCommit(
    cluster([{}, {}, {}, { fe: null, proxy: '' }, { fe: null }]),
    three,
  );
  const recorded = (world: World) => unfinishedRemovals(three, { world } as RunState);
  expect(recorded(begun)).toEqual(['10.0.0.4']);
  expect(recorded(simulateRun(three, begun, FULL_DEPLOY).worldAfter)).toEqual([]);
});
