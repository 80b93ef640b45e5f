import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { type KnownOrUnknown, knownValue, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { UnhealthyTablet } from '#deploy/planner/world/unhealthy-tablets.ts';
import { UnhealthyTabletMonitor } from '#deploy/run/tablet-waits.ts';
import { cluster, deployed, meets, plannedSteps, uploaded, withUnhealthy } from '../planner/plan/worlds.ts';

const [one, two, three] = ['10.0.0.1:9050', '10.0.0.2:9050', '10.0.0.3:9050'];
const declared = (be_conf: string, policy: Partial<ClusterJson> = {}) =>
  cluster([{ be_conf }, { be_conf }, { be_conf }], policy);

const lagging = (more: Partial<UnhealthyTablet> = {}): UnhealthyTablet => ({
  table: 'shop.orders',
  is_internal: false,
  wanted_replicas: 3,
  up_to_date_backend_ids: [one, two],
  versions_behind: 40,
  ...more,
});

type Answer = KnownOrUnknown<readonly UnhealthyTablet[]>;

/** The first BE is to restart, while the leader gives these answers; the last one stays. */
function watching(answers: readonly Answer[], { limitMs = 60_000, policy = {}, says = null as string | null } = {}) {
  const desired = declared('x', policy);
  const world = withUnhealthy(uploaded(desired, meets(desired, deployed(declared('')))), 1);
  const told: (string | null)[] = [];
  let asked = 0;
  const watch = new UnhealthyTabletMonitor({
    readUnhealthyTablets: async () => answers[Math.min(asked++, answers.length - 1)] ?? knownValue([]),
    readCloneError: async () => says,
    onProgress: ({ activity }) => void told.push(activity),
    noProgressLimitMs: limitMs,
    pollMs: 0,
    describeEveryMs: 0,
  });
  const v = readOnlyView(desired, world);
  return { told, watch, v, holdsBack: () => watch.waitBeforeSteps(plannedSteps(desired, world).slice(0, 1), v) };
}

describe('the stop of a BE', () => {
  it('waits while it would cost a tablet its majority, though the tablet was unhealthy before the run', async () => {
    const { holdsBack, told } = watching([
      knownValue([lagging()]),
      knownValue([lagging({ versions_behind: 3 })]),
      knownValue([]),
    ]);
    expect([await holdsBack(), await holdsBack(), await holdsBack()]).toEqual([true, true, false]);
    expect(told).toEqual([
      'waiting until 10.0.0.1/starrocks-be may stop: shop.orders lags by 40 versions',
      'waiting until 10.0.0.1/starrocks-be may stop: shop.orders lags by 3 versions (shrinking)',
    ]);
  });

  it('waits while the leader does not show the unhealthy tablets', async () => {
    expect(await watching([unknownWithReason('no answer within 20 s')]).holdsBack()).toBe(true);
  });

  it.each<[string, Partial<UnhealthyTablet>]>([
    ['its own replica is the one that lags', { up_to_date_backend_ids: [two, three] }],
    ['the tablet has no majority to lose', { up_to_date_backend_ids: [one] }],
    ['the table has two replicas', { wanted_replicas: 2 }],
    ["the table is one of StarRocks' own", { is_internal: true }],
  ])('does not wait if %s', async (_why, tablet) => {
    expect(await watching([knownValue([lagging(tablet)])]).holdsBack()).toBe(false);
  });

  it('does not wait if cluster.yaml allows an outage', async () => {
    expect(await watching([knownValue([lagging()])], { policy: { allow_outage: true } }).holdsBack()).toBe(false);
  });

  it("times out with the name of the lagging table, a hint, and StarRocks' own error message", async () => {
    const says = 'consecutive full clone needs to delay';
    expect(await watching([knownValue([lagging()])], { limitMs: 0, says }).holdsBack()).toMatchObject({
      code: 'E_NOT_READY',
      message: expect.stringContaining('shop.orders lags by 40 versions'),
      hint: expect.stringMatching(/"consecutive full clone needs to delay".*Pause the loads into shop\.orders/),
    });
  });
});

it('the progress message names the tables that lag most, and whether each lag grows', async () => {
  const tables = (...lags: number[]) =>
    knownValue(lags.map((lag, at) => lagging({ table: `d.t${at}`, versions_behind: lag })));
  const { watch, v } = watching([tables(5, 9, 0), tables(12, 9, 0), tables(0)]);
  expect([await watch.describe(v), await watch.describe(v), await watch.describe(v)]).toEqual([
    'd.t1 lags by 9 versions, d.t0 lags by 5 versions and 1 more',
    'd.t0 lags by 12 versions (growing), d.t1 lags by 9 versions (unchanged) and 1 more',
    'd.t0 waits for new replicas',
  ]);
});
