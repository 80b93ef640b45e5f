import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { awaitNodes } from '#deploy/planner/rules/nodes/start-nodes.ts';
import { awaitImageOn } from '#deploy/planner/rules/releases/metadata-image.ts';
import { waitUntil } from '#deploy/planner/rules/wait-limit.ts';
import { type ClusterView, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { PlannerDecision } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { converge } from '#deploy/run/converge.ts';
import { FRESH_MS, type ObservationScope } from '#deploy/run/converge-types.ts';
import { PollSchedule } from '#deploy/run/waits/polls.ts';
import { cluster, deployed, everything, meets, stopped } from '../../planner/plan/worlds.ts';
import { ModelFleet } from '../model-fleet.ts';

const three = cluster([{}, {}, {}]);
const healthy = readOnlyView(three, deployed(three));

/** Counts the observations of a wait that lasts a minute, by what they ask the FEs for. */
function observationsInAMinute(
  wait: PlannerDecision | null,
  view: ClusterView,
): Record<string, number> {
  if (wait?.kind !== 'wait') throw new Error('This is no wait.');

  const schedule = new PollSchedule();
  const counts: Record<string, number> = {};
  for (
    let nowMs = schedule.pauseMs(wait, 0);
    nowMs <= 60_000;
    nowMs += schedule.pauseMs(wait, nowMs)
  ) {
    const { poll = ['everything'] } = schedule.nextScope(wait, view, nowMs);
    const subject = poll.join() || 'nothing';
    counts[subject] = (counts[subject] ?? 0) + 1;
  }
  return counts;
}

describe('a wait of one minute', () => {
  it('for an image asks the FEs only once', () => {
    const wait = awaitImageOn(healthy, healthy.frontends, 'the metadata');

    expect(observationsInAMinute(wait, healthy)).toEqual({ nothing: 34, everything: 1 });
  });

  it('for a node asks for no rows while its port is closed', () => {
    const view = readOnlyView(three, stopped(deployed(three), '10.0.0.1', 'starrocks-be'));

    expect(observationsInAMinute(awaitNodes(view, view.backends.slice(0, 1)), view)).toEqual({
      nothing: 34,
      everything: 1,
    });
  });

  it('for a node that answers asks for the rows', () => {
    const wait = awaitNodes(healthy, healthy.backends.slice(0, 1));

    expect(observationsInAMinute(wait, healthy)).toEqual({ rows: 34, everything: 1 });
  });

  it("for the FEs' settings asks for everything", () => {
    const wait = waitUntil(healthy, 'query', 'the FEs report their settings');

    expect(Object.keys(observationsInAMinute(wait, healthy))).toEqual(['everything']);
  });
});

it('a gate gets new answers after a slow change of settings, and new blacklists after each stop', async () => {
  const desired = cluster([{}, {}, {}], { version: '3.3.19' });
  const fleet = new ModelFleet(desired, meets(desired, deployed(three)));
  const { observe, run } = fleet;
  const events: (ObservationScope | 'stop' | undefined)[] = [];
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  fleet.observe = (before, scope) => {
    events.push(scope);
    return observe(before, scope);
  };
  fleet.run = operation => {
    nowMs += FRESH_MS + 1;
    if (operation.kind === 'activate') events.push('stop');
    return run(operation);
  };

  await converge(desired, fleet, fleet.world, everything, {
    approved: null,
    onProgress() {},
    signal: new AbortController().signal,
  });

  const beside = (offset: number) => events.filter((_, at) => events[at - offset] === 'stop');
  const whole = expect.not.objectContaining({ poll: expect.anything() });
  expect(beside(-1)).toEqual(Array(6).fill(whole));
  expect(beside(1)).toMatchObject(Array(6).fill({ probedHosts: 'all' }));
});

describe('after the first BE has restarted', () => {
  /** Restarts three BEs. From the first restart on, each observation passes through `shown`. */
  async function rollOut(
    desired: ClusterJson,
    shown: (truth: World, scope?: ObservationScope) => World,
  ) {
    const fleet = new ModelFleet(desired, meets(desired, deployed(three)));
    const restarts = () => fleet.done.filter(({ kind }) => kind === 'activate').length;
    const { observe } = fleet;
    fleet.observe = async (before, scope) => {
      const truth = await observe(before, scope);
      return restarts() === 0 ? truth : shown(truth, scope);
    };

    const options = { approved: null, onProgress() {}, signal: new AbortController().signal };
    const { problems } = await converge(desired, fleet, fleet.world, everything, options);
    return { restarts: restarts(), codes: problems.map(({ code }) => code) };
  }

  const changed = { be_conf: 'x' };
  const desired = cluster([changed, changed, changed], {
    timeouts: { ...three.timeouts, be_ready: 1, fe_ready: 1 },
  });
  const withoutLeader = (world: World): World => ({
    ...world,
    cluster: unknownWithReason('no FE leads'),
  });

  it('no second BE stops on good news that only polls have', async () => {
    const result = await rollOut(desired, (truth, scope) =>
      scope?.poll === undefined ? withoutLeader(truth) : truth,
    );

    expect(result).toEqual({ restarts: 1, codes: ['E_NOT_READY'] });
  });

  it('no wait times out on bad news that only polls have', async () => {
    const result = await rollOut(desired, (truth, scope) =>
      scope?.poll === undefined ? truth : withoutLeader(truth),
    );

    expect(result).toEqual({ restarts: 3, codes: [] });
  });
});
