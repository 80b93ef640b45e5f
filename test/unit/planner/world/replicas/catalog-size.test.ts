import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { planTimeline } from '#deploy/planner/plan/timeline.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, everything, silent, withMachine, withRows } from '../../plan/worlds.ts';

const desired = cluster([{}, {}, {}]);
const small = deployed(desired);
const large = withRows(small, rows => ({
  ...rows,
  backends: rows.backends.map(row => ({ ...row, tablet_num: 300_000 })),
}));
const decisionIn = (world: World) =>
  decideNext(
    buildView({ desired, world, request: everything, progress: initialRunProgress(world) }),
  );

describe('with 900,000 replicas', () => {
  it('the plan expects 87 s for the restart of an FE instead of 16 s, and the same time for a BE', () => {
    const changed = cluster([{ be_conf: 'x' }, { fe_conf: 'x' }, {}]);
    const seconds = (world: World) =>
      planTimeline(makePlan(changed, world, everything).waves).map(({ from, to }) => to - from);
    expect(seconds(small)).toEqual([29, 16]);
    expect(seconds(large)).toEqual([29, 87]);
  });

  it.each([
    ['fe', 584],
    ['be', 300],
  ])('a run waits for a starting %s for %i s', (kind, limit_seconds) => {
    const key = `10.0.0.2/starrocks-${kind}`;
    expect(decisionIn(silent(small, key))).toMatchObject({ limit_seconds: 300 });
    expect(decisionIn(silent(large, key))).toMatchObject({
      limit_seconds,
      limit_key: `${kind}_ready`,
    });
  });

  it('a cold start waits as long, by the size of the image', () => {
    const cold = withMachine(
      { ...small, cluster: unknownWithReason('no FE answers') },
      '10.0.0.2',
      machine => ({
        ...machine,
        fe: { ...machine.fe, image_file: { bytes: 213e6, age_seconds: 60 } },
      }),
    );
    expect(decisionIn(cold)).toMatchObject({ reason: 'a leader answers', limit_seconds: 584 });
  });
});
