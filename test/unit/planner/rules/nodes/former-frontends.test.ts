import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { rolloutDangers } from '#deploy/planner/review/headline.ts';
import { updateFeData } from '#deploy/planner/world/build-world.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { formerMetadataOf } from '#deploy/planner/world/nodes/former-frontends.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, emptyWorld, everything, machineOf } from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const OLD = '10.9.0.1';
const member = machineOf(deployed(three), '10.0.0.1');
const wiped = updateFeData(member, fe => ({ ...fe, metadata: 'empty' }));
const removed = updateFeData(wiped, fe => ({
  ...fe,
  state: { ...fe.state, joined_cluster_id: null },
}));

/** All declared machines are new. @param old null if the machine of the earlier commit does not answer */
const besides = (old: ObservedMachine | null): World => ({
  ...emptyWorld(three),
  metadata_by_former_frontend: {
    [OLD]: old === null ? unknownWithReason('no route') : knownValue(formerMetadataOf(old, three)),
  },
});

function warningsOfBootstrap(world: World): string[] {
  const { waves } = makePlan(three, world, everything);
  expect(waves.map(({ title }) => title)).toContain('bootstrap the cluster');
  return rolloutDangers(three, world, waves).filter(text => text.includes(OLD));
}

describe('a bootstrap after all addresses have changed', () => {
  it('is refused while a former FE has metadata', () => {
    const { problems } = makePlan(three, besides(member), everything);
    expect(problems).toMatchSnapshot([{ code: 'E_FOUNDING_REFUSED' }]);
    expect(problems[0]?.message).toContain(OLD);
  });

  it('goes on after a total loss, and names the former FEs that may still have metadata', () => {
    expect([null, wiped].map(old => warningsOfBootstrap(besides(old)))).toMatchSnapshot();
  });

  it('says nothing of an FE that a deploy has removed', () => {
    expect(warningsOfBootstrap(besides(removed))).toEqual([]);
  });
});
