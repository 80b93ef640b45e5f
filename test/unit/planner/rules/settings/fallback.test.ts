import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { lastStarRocksError } from '#deploy/diagnose/logs.ts';
import { fallbackSteps, leaderDigestToKeep } from '#deploy/planner/rules/settings/fallback.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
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
    return view.frontends.map(node => leaderDigestToKeep(view, node));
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

describe('the followers fall back', () => {
  const withLeader = changed.runningAs(before);
  const withoutLeader: World = { ...withLeader, cluster: unknownWithReason('no FE leads') };

  const restartedOnce = (world: World, host: string): World =>
    withContainer(world, host, 'starrocks-fe', { restarts: 1 });
  const exited = (world: World, ...hosts: string[]): World =>
    hosts.reduce(
      (soFar, host) => silent(restartedOnce(soFar, host), `${host}/starrocks-fe`),
      world,
    );

  function hostsIn(
    world: World,
    { led = withLeader, locked = three as readonly string[] } = {},
  ): (string | null)[] {
    const viewOf = (seen: World) => readOnlyView(changed.desired.cluster, seen);
    return fallbackSteps(viewOf(world), viewOf(led), new Set(locked)).map(({ host }) => host);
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

it("the report quotes the FE's reason to exit, although its next start has complained since", () => {
  const reason =
    "2027-01-05 18:15:52.566Z ERROR (state-change-executor|92) [GlobalStateMgr.checkCaseInsensitive():2831] The configuration of 'enable_table_name_case_insensitive' does not support modification";
  const complaint = 'Warn: update max user processes failed';

  expect(lastStarRocksError(`${reason}\n${complaint}\n`)).toBe(reason);
  expect(lastStarRocksError(`${complaint}\n`)).toBe(complaint);
});
