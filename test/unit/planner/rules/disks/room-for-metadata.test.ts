import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { keepRoomForMetadataRule } from '#deploy/planner/rules/disks/room-for-metadata.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import {
  loadLimitForDisks,
  roomKeptBy,
  STARROCKS_LOAD_LIMIT,
} from '#deploy/planner/world/disks/load-limit.ts';
import { dataPathsOf } from '#deploy/planner/world/nodes/placement.ts';
import { writesRecord } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, everything, plannedSteps, withMachine } from '../../plan/worlds.ts';

const GIB = 2 ** 30;
const three = cluster([{}, {}, {}]);

/** Each machine has one disk of so many GiB, or one for the metadata and one for the tablets. */
function withDisks(...machines: readonly (number | readonly [number, number])[]): World {
  return three.hosts.reduce((world, { address, fe, be }, index) => {
    const sizes = machines[index] ?? 0;
    const [meta, tablets] = typeof sizes === 'number' ? [sizes, sizes] : sizes;
    const disks = [...(fe === null ? [] : [fe]), ...be].flatMap(service =>
      dataPathsOf({ service }).map(path => {
        const total_bytes = (service === fe ? meta : tablets) * GIB;
        return { path, total_bytes, free_bytes: total_bytes, access: 'writable' } as const;
      }),
    );
    return withMachine(world, address, machine => ({ ...machine, disks }));
  }, deployed(three));
}

/** Returns `address percent GiB` for each FE that gets a limit. */
const limitsSavedIn = (world: World): string[] =>
  plannedSteps(three, world)
    .flatMap(({ operations }) => operations)
    .flatMap(one =>
      writesRecord(one, 'load-limit') && one.value !== null
        ? `${one.host} ${one.value.percent} ${one.value.reserve_bytes / GIB}`
        : [],
    );

const onAll = (limit: string): string[] => three.hosts.map(({ address }) => `${address} ${limit}`);

describe('the limit for full disks', () => {
  it.each([40, 1000])('needs no step on equal disks of %i GiB', size => {
    expect(limitsSavedIn(withDisks(size, size, size))).toEqual([]);
  });

  it("reaches an FE that still runs with StarRocks' own on equal small disks, and only once", () => {
    const running = (percent: number, gib: number) => ({
      settings: {
        storage_usage_hard_limit_percent: `${percent}`,
        storage_usage_hard_limit_reserve_bytes: `${gib * GIB}`,
      },
    });
    const vitals_by_node = {
      '10.0.0.1/starrocks-fe': running(25, 8),
      '10.0.0.2/starrocks-fe': running(95, 100),
      // A run was cut off between two settings.
      '10.0.0.3/starrocks-fe': running(95, 8),
    };
    const world = { ...withDisks(40, 40, 40), vitals_by_node };

    expect(limitsSavedIn(world)).toEqual(['10.0.0.2 25 8', '10.0.0.3 25 8']);
    expect(limitsSavedIn(makePlan(three, world, everything).worldAfter)).toEqual([]);
    expect(limitsSavedIn({ ...withDisks(1000, 1000, 1000), vitals_by_node })).toEqual([]);
  });

  it('protects a small shared disk, whichever FE leads, and is set once', () => {
    const world = withDisks(1000, 1000, 40);
    expect(limitsSavedIn(world)).toEqual(onAll('80 50'));
    expect(limitsSavedIn(makePlan(three, world, everything).worldAfter)).toEqual([]);
  });

  describe('beside a disk of 500 GiB that is filling', () => {
    const withFree = (world: World, gib: number): World =>
      withMachine(world, '10.0.0.2', machine => ({
        ...machine,
        disks: machine.disks.map(disk => ({ ...disk, free_bytes: gib * GIB })),
      }));
    const unequal = withDisks(2000, 500, 40);

    it('stops no load into that disk, and still protects the small one', () => {
      const { worldAfter } = makePlan(three, withFree(unequal, 60), everything);

      expect(limitsSavedIn(withFree(unequal, 60))).toEqual(['10.0.0.1 25 8', '10.0.0.2 25 8']);
      expect(limitsSavedIn(worldAfter)).toEqual([]);
      expect(limitsSavedIn(withFree(worldAfter, 200))).toEqual(onAll('80 100'));
    });

    it('is not lowered when that disk reaches it later', () => {
      const { worldAfter } = makePlan(three, unequal, everything);
      expect(limitsSavedIn(withFree(worldAfter, 60))).toEqual([]);
    });
  });

  it('reaches the running FEs before a machine saves it', () => {
    const [step] = plannedSteps(three, withDisks(1000, 1000, 40));
    expect(step?.operations).toMatchObject([
      { statement: { kind: 'setLoadLimit', limit: { percent: 80 } } },
      { kind: 'writeRecord', name: 'load-limit' },
    ]);
  });

  it("is StarRocks' own again where the metadata has a small disk to itself", () => {
    expect(limitsSavedIn(withDisks([40, 1000], 1000, 1000))).toEqual(['10.0.0.1 95 100']);
  });

  it('stays as it is if `fe_conf` has one, or while a machine is unseen', () => {
    const world = withDisks(1000, 1000, 40);
    const hosts = { ...world.hosts, '10.0.0.2': unknownWithReason('no answer') };

    const operations = plannedSteps(three, { ...world, declares_load_limit: true }).flatMap(
      step => step.operations,
    );
    expect(operations.filter(({ kind }) => kind === 'sql')).toEqual([]);
    expect(keepRoomForMetadataRule(readOnlyView(three, { ...world, hosts }))).toBeNull();
  });

  it('comes back when the line in `fe_conf` is deleted, which gives running FEs the default', () => {
    const declared: World = { ...withDisks(40, 40, 40), declares_load_limit: true };
    const { worldAfter } = makePlan(three, declared, everything);
    const { declares_load_limit: _, ...deleted } = worldAfter;

    expect(plannedSteps(three, worldAfter)).toEqual([]);
    expect(limitsSavedIn(deleted)).toEqual(onAll('25 8'));
  });

  it('keeps 8 GiB on each shared disk, and on no disk less than StarRocks would', () => {
    const sizes = [11, 40, 107, 159, 160, 500, 2000, 16_000].map(size => size * GIB);
    for (const first of sizes)
      for (const second of sizes)
        for (const unshared of sizes) {
          const limit = loadLimitForDisks([first, second], [first, second, unshared]);
          for (const size of [first, second])
            expect(roomKeptBy(limit, size)).toBeGreaterThanOrEqual(8 * GIB);
          for (const size of [first, second, unshared])
            expect(roomKeptBy(limit, size)).toBeGreaterThanOrEqual(
              roomKeptBy(STARROCKS_LOAD_LIMIT, size),
            );
        }
  });
});
