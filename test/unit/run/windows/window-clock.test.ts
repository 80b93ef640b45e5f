import { expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { withWindowDecided } from '#deploy/run/windows/window-clock.ts';
import { becomes, cluster, everything, type HostSketch } from '../../planner/plan/worlds.ts';

/** The BEs of this cluster need more than six minutes to restart, and its window is open for 25. */
const large = (each: HostSketch = {}, policy: Partial<ClusterJson> = {}): ClusterJson =>
  cluster(
    Array.from({ length: 24 }, (_, index) => ({ ...each, fe: index < 3 ? 'follower' : null })),
    { restart_window: '02:00-02:25 UTC', ...policy },
  );

function beginsAt(minute: number, desired: ClusterJson): boolean {
  const options = {
    mode: 'deploy',
    desired: { cluster: desired },
    request: everything,
    approval: null,
    windowUse: 'only-waiting',
  };
  const nowMs = Date.UTC(2027, 0, 5, 2, minute);
  return (
    withWindowDecided(options as RunOptions, becomes(desired, large()), nowMs).request
      .isWindowClosed !== true
  );
}

it('the first run that a late scheduler delivers begins restarts that will pause, and a later run does not', () => {
  expect([20, 21, 25].map(minute => beginsAt(minute, large({ be_conf: 'x' })))).toEqual([
    true,
    false,
    false,
  ]);
});

it('such a run begins no upgrade, which would go on outside the window', () => {
  expect([2, 20].map(minute => beginsAt(minute, large({}, { version: '3.3.19' })))).toEqual([
    true,
    false,
  ]);
});
