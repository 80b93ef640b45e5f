import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { healthDeviations } from '#deploy/planner/verify/health-deviations.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { type FeNode, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import {
  whyNodeCouldNotStart,
  whyNodeDoesNotCount,
} from '#deploy/planner/world/health/frontend-failures.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { emptyMachine } from '../plan/worlds.ts';
import { desired, feRow, host, one, rows, three, two, withFe, world } from '../verify/cluster.ts';

const GIB = 2 ** 30;
const META = { use: 'meta', host: '/meta', container: '/opt/starrocks/fe/meta' } as const;
const cluster = desired([host(one), withFe(two, { folders: [META] }), host(three)]);
const key = `${two}/starrocks-fe`;

const diskOf = (path: string, free: number) => ({
  path,
  free_bytes: free * GIB,
  total_bytes: 100 * GIB,
  access: 'writable',
});
const withMachine = (changes: object): World =>
  world(rows(), { hosts: { [two]: knownValue({ ...emptyMachine(), ...changes }) } });
const withFree = (free: number): World => withMachine({ disks: [diskOf('/meta', free)] });

const found = (seen: World, wanted = cluster) =>
  healthDeviations(readOnlyView(wanted, seen)).map(({ kind, severity, node }) => [
    kind,
    severity,
    node,
  ]);

function standing(seen: World) {
  const v = readOnlyView(cluster, seen);
  const node = v.frontends[1] as FeNode;
  return [whyNodeDoesNotCount(v, node)?.check.name, whyNodeCouldNotStart(v, node)?.check.name];
}

describe('the health check of a cluster', () => {
  it("warns when an FE's metadata disk runs low, and reports an error when it is nearly full", () => {
    expect(found(withFree(50))).toEqual([]);
    expect(found(withFree(8))).toEqual([['meta-disk', 'warning', key]]);
    expect(found(withFree(4))).toEqual([['meta-disk', 'error', key]]);
  });

  it('hides a warning listed in accept_warnings, but still reports an error of the same check', () => {
    const accepting = { ...cluster, accept_warnings: ['meta-disk'] };
    expect(found(withFree(8), accepting)).toEqual([]);
    expect(found(withFree(4), accepting)).toEqual([['meta-disk', 'error', key]]);
  });

  it('also runs while there is no leader', () => {
    const leaderless = { ...withFree(4), cluster: unknownWithReason('no FE answers') };
    expect(verifyCluster(cluster, null, leaderless, new Set()).map(({ kind }) => kind)).toContain(
      'meta-disk',
    );
  });

  it('reports unreadable metrics once, however many checks need them', () => {
    const seen = world(rows(), {
      vitals_by_node: { [key]: { metrics: unknownWithReason('no answer within 10 s') } },
    });
    expect(found(seen)).toEqual([['health-unread', 'warning', key]]);
  });

  it("judges a BE's disk by the limits of the leader, not of another FE", () => {
    const stores = host(three);
    const folders = [
      { use: 'storage', host: '/data', container: '/opt/starrocks/be/storage' } as const,
    ];
    const wanted = desired([
      host(one),
      host(two),
      { ...stores, be: stores.be.map(be => ({ ...be, folders })) },
    ]);
    const lowLimitOn = (address: string) =>
      world(rows(), {
        hosts: {
          [three]: knownValue({
            ...emptyMachine(),
            disks: [{ ...diskOf('/data', 15), access: 'writable' }],
          }),
        },
        vitals_by_node: {
          [`${address}/starrocks-fe`]: { settings: { storage_usage_hard_limit_percent: '80' } },
        },
      });
    expect(found(lowLimitOn(two), wanted)).toEqual([]);
    expect(found(lowLimitOn(one), wanted)).toEqual([
      ['disk-full', 'error', `${three}/starrocks-be`],
    ]);
  });

  it("warns of a stalled checkpoint if the leader's newest metadata image is far behind the journal", () => {
    const frontends = [one, two, three].map(address =>
      feRow(address, {
        role: address === one ? 'LEADER' : 'FOLLOWER',
        replayed_journal_id: 900_000,
      }),
    );
    const withImage = (image: number, age_seconds = 3600) => {
      const machine = emptyMachine();
      return world(rows({ frontends }), {
        hosts: {
          [one]: knownValue({
            ...machine,
            fe: { ...machine.fe, image_journal_id: image, image_file: { bytes: 1, age_seconds } },
          }),
        },
      });
    };
    expect(found(withImage(50_000, 120))).toEqual([]);
    expect(found(withImage(850_000))).toEqual([]);
    expect(found(withImage(50_000))).toEqual([['checkpoint', 'warning', `${one}/starrocks-fe`]]);
  });
});

describe('an FE', () => {
  it('with only a disk warning counts towards the majority and may start', () => {
    expect(standing(withFree(8))).toEqual([undefined, undefined]);
  });

  it('with a full disk neither counts towards the majority nor may start', () => {
    expect(standing(withFree(4))).toEqual(['meta-disk', 'meta-disk']);
  });

  it('that lags far behind does not count towards the majority, but may start', () => {
    const frontends = [
      feRow(one, { role: 'LEADER', replayed_journal_id: 20_000 }),
      feRow(two),
      feRow(three),
    ];
    expect(standing(world(rows({ frontends })))).toEqual(['lagging', undefined]);
  });

  it('with a full disk does not count towards the majority, but may start on a larger disk from cluster.yaml', () => {
    const moving = withMachine({
      disks: [diskOf('/meta', 50)],
      disks_of_old_folders: [diskOf('/old', 4)],
      containers: [
        {
          service: 'starrocks-fe',
          state: 'running',
          mount_sources_by_target: { [META.container]: '/old' },
        },
      ],
    });
    expect(standing(moving)).toEqual(['meta-disk', undefined]);
  });
});
