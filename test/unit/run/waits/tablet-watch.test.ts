import { expect, it } from 'vitest';
import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { timeoutProblem } from '#deploy/planner/plan/timeout.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { UnhealthyTabletMonitor } from '#deploy/run/waits/tablet-waits.ts';
import { cluster, deployed, tabletOn, withLateReplicas } from '../../planner/plan/worlds.ts';

const desired = cluster([{}, {}, {}]);

/** The tables d.t0, d.t1, … are unhealthy, and lag by so many versions. */
const lagging = (...lags: number[]): World => ({
  ...deployed(desired),
  replicas: knownValue({
    unhealthy: [tabletOn([1, 2], { tables: lags.map((_, at) => `d.t${at}`) })],
    healthy: NOT_READ,
    versions_behind_by_table: Object.fromEntries(
      lags.flatMap((lag, at) => (lag > 0 ? [[`d.t${at}`, lag]] : [])),
    ),
  }),
});

const monitor = () =>
  new UnhealthyTabletMonitor(async () => 'consecutive full clone needs to delay', 0);
const explained = (world: World) =>
  monitor().explain(
    timeoutProblem(readOnlyView(desired, world), {
      kind: 'wait',
      reason: 'a BE may stop',
      replica_obstacle: 'tablets need it',
      hosts_to_observe: [],
      service: null,
      limit_seconds: 1,
      limit_key: 'be_ready',
    }),
    readOnlyView(desired, world),
  );

it("a wait for tablets times out with the name of the lagging table, a hint, and StarRocks' own error message", async () => {
  expect(await explained(lagging(40))).toMatchObject({
    message: expect.stringContaining('d.t0 lags by 40 versions'),
    hint: expect.stringMatching(
      /"consecutive full clone needs to delay".*Pause the loads into d\.t0.*timeouts\.be_ready/,
    ),
  });
});

it('a wait for a late answer times out with the key that gives the leader more time', async () => {
  expect((await explained(withLateReplicas(lagging()))).hint).toContain('timeouts.query');
});

it('the progress message names the tables that lag most, and whether each lag grows', () => {
  const watch = monitor();
  expect(
    [lagging(5, 9, 0), lagging(12, 9, 0), lagging(0)].map(world => watch.describe(world)),
  ).toEqual([
    'd.t1 lags by 9 versions, d.t0 lags by 5 versions and 1 more',
    'd.t0 lags by 12 versions (growing), d.t1 lags by 9 versions (unchanged) and 1 more',
    'd.t0 waits for new replicas',
  ]);
});
