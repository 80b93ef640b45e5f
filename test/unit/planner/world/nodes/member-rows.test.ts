import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { expectedMemberChanges } from '#deploy/planner/world/nodes/member-rows.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { becomes, cluster, deployed, emptyWorld, everything, meets } from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const contract = (desired: ClusterJson, world: World) =>
  expectedMemberChanges(world, makePlan(desired, world, everything).worldAfter);

describe('the SHOW FRONTENDS and SHOW BACKENDS rows that a plan predicts', () => {
  it('are all new in a first bootstrap', () => {
    const { changes, unchanged } = contract(three, emptyWorld(three));
    expect(unchanged).toBe(0);
    expect(changes.slice(2, 4)).toEqual([
      { row: 'FE 10.0.0.3:9010', before: null, after: 'follower, 3.3.18' },
      { row: 'BE 10.0.0.1:9050', before: null, after: 'backend, 3.3.18' },
    ]);
    expect(changes.length).toBe(6);
  });

  it('are unchanged when nodes only restart, whatever build suffix their version has', () => {
    const world = deployed(three);
    if (!world.cluster.known) throw new Error(world.cluster.reason);
    const frontends = world.cluster.value.frontends.map(row => ({
      ...row,
      version: '3.3.18-0fee310',
    }));
    const told = { ...world, cluster: knownValue({ ...world.cluster.value, frontends }) };
    const desired = cluster([{ fe_conf: 'x' }, { be_conf: 'x' }, {}]);
    expect(contract(desired, meets(desired, told))).toEqual({ changes: [], unchanged: 6 });
  });

  it('show removed nodes and changed roles', () => {
    const was = cluster([{}, {}, {}, { be: 0 }, {}]);
    const desired = { ...cluster([{}, {}, {}, { fe: 'observer', be: 0 }]) };
    expect(contract(desired, becomes(desired, was))).toEqual({
      changes: [
        { row: 'FE 10.0.0.4:9010', before: 'follower, 3.3.18', after: 'observer, 3.3.18' },
        { row: 'FE 10.0.0.5:9010', before: 'follower, 3.3.18', after: null },
        { row: 'BE 10.0.0.5:9050', before: 'backend, 3.3.18', after: null },
      ],
      unchanged: 6,
    });
  });

  it('show the new version of every node in an upgrade', () => {
    const desired = cluster([{}, {}, {}], { version: '3.3.19' });
    const { changes, unchanged } = contract(desired, meets(desired, deployed(three)));
    expect(unchanged).toBe(0);
    expect(changes.map(change => [change.before, change.after])).toEqual([
      ...Array.from({ length: 3 }, () => ['follower, 3.3.18', 'follower, 3.3.19']),
      ...Array.from({ length: 3 }, () => ['backend, 3.3.18', 'backend, 3.3.19']),
    ]);
  });
});
