import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyMachine,
  everything,
  meets,
  silent,
  skippedBy,
  stopped,
  story,
  uploaded,
  withBackends,
  withDisksLost,
  withMachine,
  withUnhealthy,
} from './worlds.ts';

const before = deployed(cluster([{}, {}, {}]));
const declared = cluster([{ be_conf: 'x' }, {}, {}]);
const desired = withDisksLost(declared, '10.0.0.3');
const torn = (world: World): World => withUnhealthy(world, 30);

/** The third machine died, and a new one has its address. */
const replaced = (): World => {
  const dead = ['starrocks-fe', 'starrocks-be'].reduce(
    (at, service) => stopped(at, '10.0.0.3', service),
    before,
  );
  const world = meets(desired, torn(withBackends(dead, '10.0.0.3', { tablet_num: 30 })));
  return { ...world, hosts: { ...world.hosts, '10.0.0.3': knownValue(emptyMachine()) } };
};

describe('a new machine at the address of one that died', () => {
  it('gets no empty BE while the leader counts tablets on it, unless cluster.yaml says that they are lost', () => {
    expect(skippedBy(declared, replaced())).toMatchSnapshot([
      { code: 'E_STORAGE_LOST', host: '10.0.0.3' },
    ]);
  });

  it('gets no FE meanwhile, whose disk may be unmounted too', () => {
    expect(makePlan(declared, replaced(), everything).hosts).not.toContain('10.0.0.3');
  });

  it('gets no BE if only some of its disks are mounted', () => {
    const partial = {
      'starrocks-be': { storage: 'partial', cluster_id: 'new', joined_cluster_id: null },
    } as const;
    const world = withMachine(replaced(), '10.0.0.3', machine => ({ ...machine, be: partial }));
    expect(skippedBy(declared, world).map(({ code }) => code)).toEqual(['E_STORAGE_LOST']);
    expect(story(declared, world).flat()).not.toContain('add starrocks-be on 10.0.0.3');
  });

  it('gets an empty BE once the leader counts no tablet on it', () => {
    const world = withBackends(replaced(), '10.0.0.3', { tablet_num: 0 });
    expect(story(declared, world)).toContainEqual(['add starrocks-be on 10.0.0.3']);
  });

  it('is not wrongly detected when an existing BE has only just got its first tablets', () => {
    const world = withMachine(
      withBackends(before, '10.0.0.3', { tablet_num: 30 }),
      '10.0.0.3',
      machine => ({
        ...machine,
        be: {},
      }),
    );
    expect(story(cluster([{}, {}, {}]), silent(world, '10.0.0.3/starrocks-be'))).toEqual([]);
  });

  it('creates no second cluster while a leaving machine has the metadata of the first', () => {
    const [two, one] = [cluster([{}, {}]), cluster([{}])];
    const world = withMachine(becomes(one, two), '10.0.0.1', emptyMachine);
    expect(
      story(one, { ...world, node_answers: {}, cluster: unknownWithReason('no FE answers') }).at(
        -1,
      ),
    ).toEqual(['E_MAJORITY_LOST']);
  });

  it('gets its FE and BE back before another BE restarts', () => {
    expect(story(desired, replaced())).toEqual([
      ['prepare 10.0.0.1', 'prepare 10.0.0.3'],
      ['join starrocks-fe on 10.0.0.3'],
      ['add starrocks-be on 10.0.0.3'],
      ['restart starrocks-be on 10.0.0.1'],
    ]);
  });

  it('has all its tablets again before another BE restarts, though they were unhealthy when the run began', () => {
    const progress = initialRunProgress(replaced());
    const copying = uploaded(desired, torn(meets(desired, before)));
    const reason = '10.0.0.1/starrocks-be may be restarted';
    expect(
      decideNext(buildView({ desired, world: copying, request: everything, progress })),
    ).toMatchObject({
      kind: 'wait',
      reason,
    });
    const whole = uploaded(desired, meets(desired, before));
    expect(
      decideNext(buildView({ desired, world: whole, request: everything, progress })).kind,
    ).toBe('wave');
  });
});
