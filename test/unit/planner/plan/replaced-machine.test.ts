import { describe, expect, it } from 'vitest';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import { knownValue, type World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyMachine,
  everything,
  meets,
  stopped,
  story,
  uploaded,
  withBackends,
  withUnhealthy,
} from './worlds.ts';

const before = deployed(cluster([{}, {}, {}]));
const desired = cluster([{ be_conf: 'x' }, {}, {}]);
const torn = (world: World): World => withUnhealthy(world, 30);

/** The third machine died, and a new one has its address. */
const replaced = (): World => {
  const silent = ['starrocks-fe', 'starrocks-be'].reduce((at, service) => stopped(at, '10.0.0.3', service), before);
  const world = meets(desired, torn(withBackends(silent, '10.0.0.3', { tablet_num: 30 })));
  return { ...world, hosts: { ...world.hosts, '10.0.0.3': knownValue(emptyMachine()) } };
};

describe('a new machine at the address of one that died', () => {
  it('gets its FE and BE back before another BE restarts', () => {
    expect(story(desired, replaced())).toEqual([
      ['prepare 10.0.0.1', 'prepare 10.0.0.3'],
      ['join starrocks-fe on 10.0.0.3'],
      ['add starrocks-be on 10.0.0.3'],
      ['restart starrocks-be on 10.0.0.1'],
    ]);
  });

  it('has all its tablets again before another BE restarts, though they were unhealthy when the run began', () => {
    const memory = initialRunProgress(replaced());
    const copying = uploaded(desired, torn(meets(desired, before)));
    const reason = '10.0.0.1/starrocks-be may be restarted';
    expect(decideNext(buildView({ desired, world: copying, request: everything, memory }))).toMatchObject({
      kind: 'wait',
      reason,
    });
    const whole = uploaded(desired, meets(desired, before));
    expect(decideNext(buildView({ desired, world: whole, request: everything, memory })).kind).toBe('wave');
  });
});
