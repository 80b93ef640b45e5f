import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { assessDeclaredCluster } from '#deploy/diagnose/assessment/assessment.ts';
import { lastStarRocksError } from '#deploy/diagnose/logs.ts';
import { RunTracker } from '#deploy/planner/plan/run-tracker.ts';
import {
  failedDefinitionProblems,
  fallbackSteps,
  isSuccessorInDoubt,
  lastLeaderIn,
  lastLeaderOfOpenRuns,
  leaderDigestToKeep,
} from '#deploy/planner/rules/settings/fallback.ts';
import { FULL_DEPLOY, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { LastLeader } from '#deploy/planner/world/runs/open-runs.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { parseOpenRuns } from '#deploy/remote/machine/records/open-runs.ts';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
import { withOpenRuns } from '#deploy/run/records/open-run-recorder.ts';
import { silent, withContainer } from '../../plan/worlds.ts';
import { three } from '../../review/sides.ts';
import { Compiled } from '../../world/compiled.ts';

const [LEADER, SECOND, THIRD] = ['192.168.1.10', '192.168.1.11', '192.168.1.12'] as const;
const before = new Compiled();
const changed = new Compiled('defaults: { fe_env: { A: b } }\n');
const LED_DIGEST = before.desired.cluster.hosts[0]?.fe?.digest;

describe("the machine keeps an FE's definition", () => {
  function digestsFor(declared: Compiled, world = declared.runningAs(before)): (string | null)[] {
    const view = readOnlyView(declared.desired.cluster, world);
    return view.frontends.map(node => leaderDigestToKeep(view, node, lastLeaderIn(view, null)));
  }

  it('under the digest of the leader', () => {
    expect(digestsFor(changed)).toEqual([LED_DIGEST, LED_DIGEST, LED_DIGEST]);
  });

  it.each([
    ['the release changes', new Compiled('', { version: '4.1.9' })],
    ['the metadata moves', new Compiled('defaults: { folders: { fe_meta: /meta/fe } }\n')],
  ])('not if %s', (_, declared) => {
    expect(digestsFor(declared)).toEqual([null, null, null]);
  });

  it('not while the leader may be about to exit once more', () => {
    const world = withContainer(changed.runningAs(before), LEADER, 'starrocks-fe', {
      restarts: 6,
      health: 'starting',
    });
    expect(digestsFor(changed, world)).toEqual([null, null, null]);
  });

  it('not if the change adds a master key, without which no FE could lead afterwards', () => {
    const keyed = new Compiled('defaults: { fe_secrets: { default_master_key: KEY } }\n');
    const seen = keyed.runningAs(before);
    expect(
      digestsFor(keyed, { ...seen, ...diffSettingsAgainstMachines(keyed.desired, seen) }),
    ).toEqual([null, null, null]);
  });

  it('not if a person has made its container', () => {
    const world = withContainer(changed.runningAs(before), SECOND, 'starrocks-fe', {
      is_adopted: true,
    });
    expect(digestsFor(changed, world)).toEqual([LED_DIGEST, null, LED_DIGEST]);
  });
});

const withLeader = changed.runningAs(before);
const withoutLeader: World = { ...withLeader, cluster: unknownWithReason('no FE leads') };

const viewOf = (world: World) => readOnlyView(changed.desired.cluster, world);
const leaderOf = (world: World) => lastLeaderIn(viewOf(world), null) as LastLeader;
const restartedOnce = (world: World, host: string): World =>
  withContainer(world, host, 'starrocks-fe', { restarts: 1 });
const exited = (world: World, ...hosts: string[]): World =>
  hosts.reduce((soFar, host) => silent(restartedOnce(soFar, host), `${host}/starrocks-fe`), world);

describe('the followers fall back', () => {
  function hostsIn(
    world: World,
    { led = withLeader, locked = three as readonly string[] } = {},
  ): (string | null)[] {
    return fallbackSteps(viewOf(world), leaderOf(led), new Set(locked)).map(({ host }) => host);
  }

  it('all together, once their exits leave no quorum', () => {
    expect(hostsIn(exited(withoutLeader, SECOND, THIRD))).toEqual([LEADER, SECOND, THIRD]);
  });

  it('not while a leader that the run cannot see may have a quorum', () => {
    expect(hostsIn(exited(withoutLeader, SECOND))).toEqual([]);
  });

  it('not if the FEs that have exited answer again', () => {
    expect(hostsIn([SECOND, THIRD].reduce(restartedOnce, withoutLeader))).toEqual([]);
  });

  it('not for exits from before the last leader', () => {
    expect(
      hostsIn(exited(withoutLeader, SECOND, THIRD), { led: exited(withLeader, SECOND, THIRD) }),
    ).toEqual([]);
  });

  it('not while an FE leads', () => {
    expect(hostsIn(exited(withLeader, SECOND, THIRD))).toEqual([]);
  });

  it('only on locked machines, and only if these have a quorum', () => {
    const world = exited(withoutLeader, SECOND, THIRD);
    expect(hostsIn(world, { locked: [SECOND, THIRD] })).toEqual([SECOND, THIRD]);
    expect(hostsIn(world, { locked: [SECOND] })).toEqual([]);
  });
});

describe('after a deploy was killed during the handover', () => {
  const led = leaderOf(withLeader);
  const NEW_DIGEST = changed.desired.cluster.hosts[0]?.fe?.digest ?? '';

  function trackerAt(world: World, hour: number): RunTracker {
    const started = `2030-03-04T${hour}:00:00.000Z`;
    const origin = {
      mode: 'deploy',
      run: 'ada@laptop',
      actor: 'ada',
      commit: '',
      started,
    } as const;
    const desired = changed.desired.cluster;
    return new RunTracker({ desired, request: FULL_DEPLOY, world, steps: [], origin });
  }

  const tracker = trackerAt(withLeader, 10);
  tracker.rememberLeader(led);
  const text = JSON.stringify(tracker.beginWave([], withLeader, '2030-03-04T10:05:00.000Z'));
  const withRecord = (world: World, record = text): World => {
    const { open_runs } = parseOpenRuns(record);
    return open_runs === undefined ? world : withOpenRuns(world, open_runs);
  };
  const redefined = (world: World): World =>
    three.reduce(
      (soFar, host) =>
        withContainer(soFar, host, 'starrocks-fe', {
          digest: NEW_DIGEST,
          started_at: '2030-03-04T10:06:00.000Z',
        }),
      withRecord(world),
    );
  const crashing = exited(redefined(withoutLeader), SECOND, THIRD);
  const betweenExits = exited(redefined(withLeader), SECOND);

  it('the next deploy knows the definition that last led', () => {
    expect(lastLeaderOfOpenRuns(viewOf(crashing))).toEqual(led);
    expect(fallbackSteps(viewOf(crashing), led, new Set(three))).toMatchObject(
      three.map(() => ({ operations: [{ kind: 'fallBack', leader_digest: LED_DIGEST }] })),
    );
  });

  it('no FE falls back from an upgrade', () => {
    const upgrade = text.replace(
      '"scope":',
      '"goal":{"kind":"upgrade","release":"4.1.9"},"scope":',
    );
    expect(lastLeaderOfOpenRuns(viewOf(withRecord(withoutLeader, upgrade)))).toBeNull();
  });

  it('a damaged record counts as none', () => {
    const damaged = text.replace('"containers":', '"other":');
    expect(parseOpenRuns(damaged).open_runs?.runs).toEqual([]);
  });

  it('the machines keep that definition, although an FE with the new one leads between two exits', () => {
    expect(lastLeaderIn(viewOf(crashing), led)).toEqual(led);
    expect(lastLeaderIn(viewOf(betweenExits), led)).toEqual(led);
    expect(lastLeaderIn(viewOf(redefined(withLeader)), led)?.digest).toBe(NEW_DIGEST);
  });

  it('the next deploy watches a new leader only if FEs have exited', () => {
    const worlds = [betweenExits, redefined(withLeader), exited(withLeader, SECOND)];
    expect(worlds.map(world => isSuccessorInDoubt(viewOf(world), led))).toEqual([
      true,
      false,
      false,
    ]);
  });

  it('it also watches an only follower that has not exited yet', () => {
    const alone = { ...led, may_exit_after_rollout: true } as const;
    const worlds = [redefined(withLeader), withLeader];
    expect(worlds.map(world => isSuccessorInDoubt(viewOf(world), alone))).toEqual([true, false]);
  });

  it('the verdict asks for the revert, although no diagnosis knows the cause', () => {
    const verdictOf = (world: World) => assessDeclaredCluster(viewOf(world)).verdict;
    const FINISH = 'Deploy to finish it, or revert.';

    expect(verdictOf(crashing)).toContain('Revert that change, and deploy.');
    expect(verdictOf(redefined(withoutLeader))).toContain(FINISH);
    expect(verdictOf(exited(withRecord(withoutLeader), SECOND, THIRD))).toContain(FINISH);
  });

  it('a deploy that only falls back stays open, so that no later one repeats the outage', () => {
    const next = trackerAt(crashing, 11);
    next.fallBack([NEW_DIGEST], '2030-03-04T11:05:00.000Z');
    const list = next.end({ isComplete: false, faults: [] }, '2030-03-04T11:06:00.000Z');

    const view = viewOf(withOpenRuns(withLeader, list));
    expect(failedDefinitionProblems(view)).toMatchObject([{ code: 'E_CANNOT_LEAD' }]);
    expect(lastLeaderOfOpenRuns(view)).toBeNull();
  });
});

it("the report quotes the FE's reason to exit, although its next start has complained since", () => {
  const reason =
    "2027-01-05 18:15:52.566Z ERROR (state-change-executor|92) [GlobalStateMgr.checkCaseInsensitive():2831] The configuration of 'enable_table_name_case_insensitive' does not support modification";
  const complaint = 'Warn: update max user processes failed';

  expect(lastStarRocksError(`${reason}\n${complaint}\n`)).toBe(reason);
  expect(lastStarRocksError(`${complaint}\n`)).toBe(complaint);
});
