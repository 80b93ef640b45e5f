import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Verb } from '#deploy/base/verbs.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { type RunEnding, RunTracker } from '#deploy/planner/plan/run-tracker.ts';
import {
  abandonedRunWarning,
  isLeftover,
  leftoversText,
  unfinishedRunsOf,
} from '#deploy/planner/verify/unfinished-runs.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { FULL_DEPLOY, type RunRequest, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { LockOwner } from '#deploy/planner/world/machines/observed-machine.ts';
import type { OpenRun, OpenRuns } from '#deploy/planner/world/runs/open-runs.ts';
import { newestOpenRuns } from '#deploy/planner/world/runs/succession.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { parseOpenRuns } from '#deploy/remote/machine/records/open-runs.ts';
import { withOpenRuns } from '#deploy/run/records/open-run-recorder.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyWorld,
  meets,
  stopped,
  withBlacklists,
  withContainer,
  withMachine,
} from '../plan/worlds.ts';

const old = cluster([{}, {}, {}], { version: '4.1.7' });
const next = cluster([{}, {}, {}], { version: '4.1.8' });
const at = (hour: number, minute = 0): string =>
  new Date(Date.UTC(2030, 2, 4, hour, minute)).toISOString();

interface Play {
  readonly desired?: ClusterJson;
  readonly mode?: Verb;
  readonly request?: RunRequest;
  readonly hour?: number;
  /** The run comes no further than the begin of the wave with this step. */
  readonly until?: RegExp;
  /** Without it, a run with `until` is killed. */
  readonly ending?: RunEnding;
}

/** Plays a run, and returns the world that it leaves. */
function play(
  world: World,
  { desired = next, mode = 'deploy', request = FULL_DEPLOY, hour = 10, ...end }: Play,
): World {
  const { waves, worldAfter } = makePlan(desired, world, request);
  const origin = {
    mode,
    run: 'ada@laptop',
    actor: 'ada',
    commit: 'c0ffee'.repeat(3),
    started: at(hour),
  };
  const tracker = new RunTracker({
    desired,
    request,
    world,
    steps: waves.flatMap(({ steps }) => steps),
    origin,
  });

  tracker.begin(at(hour, 2));
  for (const { steps, worldBefore } of waves) {
    const list = tracker.beginWave(steps, worldBefore, at(hour, 5));
    if (steps.some(step => end.until?.test(stepTitle(step))))
      return withOpenRuns(
        worldBefore,
        end.ending === undefined ? list : tracker.end(end.ending, at(hour, 9)),
      );
  }
  expect(end.until, 'a step that the plan lacks').toBeUndefined();
  return withOpenRuns(
    worldAfter,
    tracker.end(end.ending ?? { isComplete: true, faults: [] }, at(hour, 9)),
  );
}

const told = (world: World, desired = next): string[] =>
  unfinishedRunsOf(readOnlyView(desired, world)).map(
    ({ statement, hint }) => `${statement} ${hint}`,
  );

const requestOf = (intent: RunRequest['intent']): RunRequest => ({ ...FULL_DEPLOY, intent });

const errorsIn = (world: World) =>
  verifyCluster(next, null, world, new Set()).filter(({ severity }) => severity === 'error');

const FAILURE: RunEnding = { isComplete: false, faults: [] };
const before = becomes(next, old);
const killed = play(before, { until: /^upgrade starrocks-be on 10.0.0.3/ });
const STOPPED = 'The upgrade to 4.1.8 stopped at node 3 of 6. Deploy to finish it, or revert.';

/** Returns the killed upgrade's world, with the record of another kind of run. */
function withKilledRun(changes: Partial<OpenRun>): World {
  const list = newestOpenRuns(next.cluster, killed.hosts) as OpenRuns;
  return withOpenRuns(killed, {
    ...list,
    runs: list.runs.map(({ goal: _, ...run }) => ({ ...run, ...changes })),
  });
}

describe('an unfinished run', () => {
  it('has a name, a position, a way on and an author', () => {
    expect(told(killed)).toEqual([STOPPED]);
    expect(unfinishedRunsOf(readOnlyView(next, killed))[0]?.origin).toBe(
      'ada@laptop began it at 2030-03-04 10:00 UTC, from commit c0ffeec0ffee.',
    );
  });

  it('is the same after a cancellation, and in a clone with the old release', () => {
    expect(
      told(play(before, { until: /^upgrade starrocks-be on 10.0.0.3/, ending: FAILURE })),
    ).toEqual([STOPPED]);
    expect(told(meets(old, killed), old)).toEqual([STOPPED]);
  });

  it('is nothing if it has failed with only uploads, but not if it was killed there', () => {
    expect(told(play(before, { until: /^prepare/, ending: FAILURE }))).toEqual([]);
    expect(told(play(before, { until: /^prepare/ }))[0]).toContain(
      'stopped before its first node.',
    );
  });

  it.each([
    ['restart', /^restart starrocks-be on 10.0.0.2/],
    ['reboot', /^reboot 10.0.0.3/],
    ['stop', /^stop starrocks-be/],
  ] as const)('of the verb %s is to be repeated for its own hosts', (mode, until) => {
    const hosts = mode === 'stop' ? ['10.0.0.2'] : ['10.0.0.2', '10.0.0.3'];
    const request: RunRequest = { intent: mode, hosts: new Set(hosts), service: null };
    const world = play(deployed(next), { mode, request, until });

    expect(told(world)).toMatchSnapshot();
    expect(unfinishedRunsOf(readOnlyView(next, world))[0]?.ways_out).toContainEqual([
      { run: mode, host: hosts.join(',') },
    ]);
    expect(told(play(world, { mode, request, hour: 11 }))).toEqual([]);

    const down = stopped(world, '10.0.0.2', 'starrocks-be');
    const started = play(down, {
      mode: 'start',
      request: { ...request, intent: 'start' },
      hour: 11,
    });
    expect([told(started), errorsIn(started)]).toEqual([[], []]);
  });

  it('of the verb stop ends with a restart, which brings all nodes back', () => {
    const halted = play(deployed(next), {
      mode: 'stop',
      request: requestOf('stop'),
      until: /^stop starrocks-fe/,
    });
    const restarted = play(halted, { mode: 'restart', request: requestOf('restart'), hour: 11 });

    expect(told(halted)).toHaveLength(1);
    expect([told(restarted), errorsIn(restarted)]).toEqual([[], []]);
  });

  it('of the verb rejoin says what finishing it costs', () => {
    const world = withKilledRun({
      mode: 'rejoin',
      scope: { hosts: ['10.0.0.2'], service: 'starrocks-be' },
    });
    expect(told(world)).toEqual([expect.stringContaining("that moves the node's data aside")]);
  });

  it('of the verb reboot is named by the deploy that closes it halfway', () => {
    const world = play(deployed(next), {
      mode: 'reboot',
      request: requestOf('reboot'),
      until: /^reboot 10.0.0.3/,
    });
    const warningsOf = (mode: 'deploy' | 'start'): string[] => {
      const origin = { mode, run: 'bob@laptop', actor: 'bob', commit: '', started: at(11) };
      const tracker = new RunTracker({
        desired: next,
        request: FULL_DEPLOY,
        world,
        steps: [],
        origin,
      });
      tracker.end({ isComplete: true, faults: [] }, at(11, 1));
      return tracker.abandonedRuns.map(abandonedRunWarning);
    };

    expect(warningsOf('deploy')).toEqual([
      'The reboot stopped at machine 2 of 3, and this deploy has not finished it. Run `npm run repair -- reboot` to finish it.',
    ]);
    expect(warningsOf('start')).toEqual([]);
  });

  it('cannot be reverted if it is the first deploy', () => {
    expect(told(play(emptyWorld(next), { until: /^bootstrap/ }))).toEqual([
      'The first deploy stopped at the step "bootstrap the cluster on 10.0.0.1". Deploy to finish it.',
    ]);
  });
});

describe('a run is in progress', () => {
  const lockedBy = (since: string, ...addresses: string[]): World => {
    const lock: LockOwner = { run: 'ada@laptop', actor: 'ada', commit: '', since };
    return addresses.reduce(
      (world, address) => withMachine(world, address, machine => ({ ...machine, lock })),
      killed,
    );
  };

  it('while it holds the FE machines', () => {
    expect(told(lockedBy(at(10, 1), '10.0.0.1', '10.0.0.2'))).toEqual([
      'The upgrade to 4.1.8 is in progress, at node 3 of 6. Wait until it ends.',
    ]);
  });

  it('no longer while one machine finishes its last operation', () => {
    expect(told(lockedBy(at(10, 1), '10.0.0.3'))).toEqual([STOPPED]);
  });

  it('no longer while a later run from the same terminal holds them', () => {
    expect(told(lockedBy(at(11), '10.0.0.1', '10.0.0.2', '10.0.0.3'))).toEqual([STOPPED]);
  });
});

describe('a stopped run', () => {
  it('ends with the deploy that finishes it, and with the one that reverts it', () => {
    expect(told(play(killed, { hour: 11 }))).toEqual([]);
    expect(told(play(meets(old, killed), { desired: old, hour: 11 }), old)).toEqual([]);
  });

  it('outlasts a repair, a deploy of other hosts, and a deploy that fails before a change', () => {
    const start: RunRequest = { ...FULL_DEPLOY, intent: 'start' };
    expect(told(play(killed, { mode: 'start', request: start, hour: 11 }))).toEqual([STOPPED]);
    expect(
      told(play(killed, { request: { ...FULL_DEPLOY, hosts: new Set(['10.0.0.1']) }, hour: 11 })),
    ).toEqual([STOPPED]);

    const uploading = play(before, { until: /^prepare/ });
    expect(told(play(uploading, { until: /^prepare/, ending: FAILURE, hour: 11 }))).toEqual(
      told(uploading),
    );
  });

  it('outlasts a deploy that has left out one of its machines', () => {
    const ending = { isComplete: true, faults: [{ host: '10.0.0.2' }] };
    expect(told(play(killed, { ending, hour: 11 }))).toHaveLength(1);
  });

  it('is one piece of work with the next attempt, which counts on', () => {
    const again = play(killed, { until: /^upgrade starrocks-fe/, hour: 11 });
    expect(told(again)).toEqual([STOPPED.replace('node 3', 'node 4')]);
    expect(unfinishedRunsOf(readOnlyView(next, again))[0]?.origin).toMatch(
      /^ada@laptop began it at 2030-03-04 10:00 UTC, .*, and ada@laptop tried again at 2030-03-04 11:00 UTC/,
    );
  });

  it('gives way to a revert that has stopped too', () => {
    const reverting = play(meets(old, killed), { desired: old, until: /^downgrade/, hour: 11 });
    expect(told(reverting, old)).toEqual([
      expect.stringMatching(/^The downgrade to 4.1.7 stopped at node 1 of 2/),
    ]);
  });

  it('does not come back with a machine that has missed its end', () => {
    const stale = newestOpenRuns(next.cluster, killed.hosts) as OpenRuns;
    const world = withMachine(play(killed, { hour: 11 }), '10.0.0.1', machine => ({
      ...machine,
      open_runs: stale,
    }));
    expect(told(world)).toEqual([]);
  });

  it('is certain while one FE machine of three is silent, and only possible while two are', () => {
    const away = unknownWithReason('timed out');
    expect(told({ ...killed, hosts: { ...killed.hosts, '10.0.0.1': away } })).toEqual([STOPPED]);
    expect(
      told({ ...killed, hosts: { ...killed.hosts, '10.0.0.1': away, '10.0.0.2': away } }),
    ).toEqual(['The upgrade to 4.1.8 may be unfinished. Deploy to finish it, or revert.']);
  });

  it('of the verb recover keeps its position while the lost machines are silent', () => {
    const away = unknownWithReason('timed out');
    const world = withKilledRun({ mode: 'recover', scope: { lost: ['10.0.0.1', '10.0.0.2'] } });
    expect(
      told({ ...world, hosts: { ...world.hosts, '10.0.0.1': away, '10.0.0.2': away } }),
    ).toEqual([expect.stringContaining('The recovery stopped at node 3 of 6.')]);
  });

  it('is forgotten after a deploy by a version without the list', () => {
    const marker = { cluster: next.cluster, repository: '', commit: '', run: 'bob@laptop' };
    const deployedBy = (more: { readonly time: string; readonly format?: 2 }) =>
      told(
        withMachine(killed, '10.0.0.2', machine => ({
          ...machine,
          last_deploy: { ...marker, ...more },
        })),
      );

    expect(deployedBy({ time: at(11) })).toEqual([]);
    expect([deployedBy({ time: at(9) }), deployedBy({ time: at(11), format: 2 })]).toEqual([
      [STOPPED],
      [STOPPED],
    ]);
  });
});

describe('the leftovers of a killed upgrade', () => {
  const atFrontend = play(before, { until: /^upgrade starrocks-fe on 10.0.0.2/ });
  const world = stopped(atFrontend, '10.0.0.2', 'starrocks-fe');

  const unexplained = (seen: World): string[] =>
    verifyCluster(next, null, seen, new Set())
      .filter(
        deviation =>
          deviation.severity === 'error' && !isLeftover(readOnlyView(next, seen), deviation),
      )
      .map(({ node, kind }) => `${node} ${kind}`);
  const causes = (seen: World): string[] =>
    diagnoseCluster(next, seen, new Map()).map(({ cause }) => cause);

  it('are its stopped FE, the mixed releases and the balancing', () => {
    expect(unexplained(world)).toEqual([]);
    expect(leftoversText(readOnlyView(next, world))).toBe(
      'Meanwhile, starrocks-fe on 10.0.0.2 is stopped, the nodes have 4.1.7 and 4.1.8, and tablet balancing may be off.',
    );
    expect(causes(world)).toEqual([expect.stringContaining('An unfinished run has stopped it')]);
  });

  it('include that FE if Docker has restarted it in the middle of its stop', () => {
    const restarted = withContainer(world, '10.0.0.2', 'starrocks-fe', {
      started_at: at(10, 6),
      restarts: 1,
    });
    expect(unexplained(restarted)).toEqual([]);
  });

  it('do not include a node that the run has not stopped', () => {
    expect(unexplained(stopped(atFrontend, '10.0.0.3', 'starrocks-be'))).toContain(
      '10.0.0.3/starrocks-be dead',
    );
  });

  it('do not include that FE after somebody has started and stopped it', () => {
    const later = withContainer(world, '10.0.0.2', 'starrocks-fe', { started_at: at(10, 6) });
    expect(unexplained(later)).toContain('10.0.0.2/starrocks-fe dead');
    expect(causes(later)).toEqual([expect.stringContaining('Somebody stopped it')]);
  });
});

it('a BE that a run has left on the blacklists is cured by a command for that BE alone', () => {
  const { waves } = makePlan(next, withBlacklists(next, deployed(next)), requestOf('restart'));
  const world = waves.find(({ steps }) => steps.some(({ action }) => action === 'readmit'))
    ?.worldBefore as World;
  const [remedy] = errorsIn(world).flatMap(({ ways_out = [] }) => ways_out.flat());
  expect(remedy).toEqual({ run: 'start', host: '10.0.0.1', service: 'starrocks-be' });

  const request: RunRequest = {
    intent: 'start',
    hosts: new Set(['10.0.0.1']),
    service: 'starrocks-be',
  };
  expect(errorsIn(makePlan(next, world, request).worldAfter)).toEqual([]);
});

describe('the stored list', () => {
  const list = newestOpenRuns(next.cluster, killed.hosts) as OpenRuns;

  it('is read as it was written', () => {
    expect(parseOpenRuns(JSON.stringify(list))).toEqual({ open_runs: list });
  });

  it.each([null, '', '{"format":1,"clus', 'null', '[]', JSON.stringify({ ...list, format: 2 })])(
    'is none: %s',
    text => {
      expect(parseOpenRuns(text)).toEqual({});
    },
  );

  it.each([
    { mode: 'teleport' },
    { started: 'noon' },
    { scope: null },
    { last_steps: 3 },
    { position: null },
  ])('leaves out a run with %o', damage => {
    const runs = [null, { ...list.runs[0], ...damage }, ...list.runs];
    expect(parseOpenRuns(JSON.stringify({ ...list, runs }))).toEqual({ open_runs: list });
  });
});
