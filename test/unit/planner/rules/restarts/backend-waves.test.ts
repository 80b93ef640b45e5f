import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { mapKnown, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { rolloutDangers } from '#deploy/planner/review/headline.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { qualifiedTableName } from '#deploy/planner/world/replicas/replica-map.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  meets,
  stopped,
  story,
  tabletOn,
  tableWith,
  withTables,
  withTablets,
} from '../../plan/worlds.ts';

/** The machines take turns in three racks: 1, 4, 7, … share one. The first three have FEs. */
const racks = (count: number, policy: Partial<ClusterJson> = {}, sketch: HostSketch = {}) =>
  cluster(
    Array.from({ length: count }, (_, at) => ({
      fe: at < 3 ? ('follower' as const) : null,
      location: `rack:r${(at % 3) + 1}`,
      ...sketch,
    })),
    policy,
  );

const TWO = { max_unavailable: 2 };
const SPREAD = [tabletOn([1, 2, 3]), tabletOn([4, 5, 6]), tabletOn([1, 5, 3])];
const six = withTablets(deployed(racks(6)), ...SPREAD);
const RESTART: RunRequest = { intent: 'restart', hosts: null, service: 'starrocks-be' };
const stop = (...hosts: number[]): RunRequest => ({
  intent: 'stop',
  hosts: new Set(hosts.map(at => `10.0.0.${at}`)),
  service: null,
});

/** Returns the numbers of the machines whose BEs stop together, wave by wave. The proof must accept each wave. */
function wavesOf(desired: ClusterJson, world: World, request = everything): number[][] {
  return makePlan(desired, world, request).waves.flatMap(({ steps, worldBefore }) => {
    if (steps.every(({ gates }) => gates[0]?.kind !== 'replicas-without')) return [];
    expect(
      invariantViolations(desired, { world: worldBefore, downMachinesByAddress: {} }, steps),
    ).toEqual([]);
    return [steps.map(({ host }) => Number(host?.split('.')[3]))];
  });
}

describe('with max_unavailable', () => {
  it('a restart takes the BEs of one rack together, and without it one by one', () => {
    expect(wavesOf(racks(6, TWO), six, RESTART).join(' ')).toBe('1,4 2,5 3,6');
    expect(wavesOf(racks(6), six, RESTART).join(' ')).toBe('1 2 3 4 5 6');
  });

  it('no wave has more BEs than it says', () => {
    expect(wavesOf(racks(9, TWO), deployed(racks(9)), RESTART).join(' ')).toBe('1,4 2,5 3,6 7 8 9');
  });

  it('an upgrade of 300 BEs in three racks takes four waves', () => {
    const newer = racks(300, { max_unavailable: 100, version: '3.3.19' });
    expect(wavesOf(newer, meets(newer, deployed(racks(300)))).map(wave => wave.length)).toEqual([
      1, 100, 100, 99,
    ]);
  });

  it('a new setting meets one BE first', () => {
    const changed = racks(6, TWO, { be_conf: 'x' });
    expect(wavesOf(changed, six).join(' ')).toBe('1 2,5 3,6 4');
  });

  it('a setting that only one rack gets meets one BE of that rack first', () => {
    const own = [3, 6].map(at => [`10.0.0.${at}/starrocks-be.env`, 'mem_limit 2G → 1G']);
    const world = { ...six, change_texts_by_conf: Object.fromEntries(own) };
    expect(wavesOf(racks(6, TWO, { be_conf: 'x' }), world).join(' ')).toBe('1 2,5 3 4 6');
  });

  it('BEs that share a tablet do not stop together, even with allow_outage', () => {
    const world = withTablets(
      six,
      ...SPREAD,
      tabletOn([1, 4, 2]),
      tabletOn([3, 6], { wanted_replicas: 2 }),
    );
    expect(wavesOf(racks(6, { ...TWO, allow_outage: true }), world, RESTART).join(' ')).toBe(
      '1 2,5 3 4 6',
    );
  });

  it('each BE restarts once, and no tablet loses its quorum, wherever the replicas are', async () => {
    const nine = deployed(racks(9));
    const places = fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { minLength: 3, maxLength: 5 });
    await fc.assert(
      fc.property(fc.array(places), fc.integer({ min: 1, max: 4 }), (tablets, max_unavailable) => {
        const world = withTablets(
          nine,
          ...tablets.map(on => tabletOn(on, { wanted_replicas: on.length })),
        );
        const waves = wavesOf(racks(9, { max_unavailable }), world, RESTART);
        expect(waves.flat().sort().join('')).toBe('123456789');
        for (const wave of waves)
          for (const on of tablets)
            expect(2 * on.filter(at => wave.includes(at)).length).toBeLessThan(on.length);
      }),
    );
  });

  it('no BE stops beside another while the places of the replicas are unread', () => {
    const world = {
      ...six,
      replicas: mapKnown(six.replicas, map => ({ ...map, healthy: NOT_READ })),
    };
    expect(wavesOf(racks(6, TWO), world, RESTART).join(' ')).toBe('1 2 3 4 5 6');
    expect(wavesOf(racks(6, TWO), stopped(world, '10.0.0.4', 'starrocks-be'), stop(1))).toEqual([]);
  });

  it('a BE that is down keeps those of other racks running', () => {
    const world = stopped(six, '10.0.0.4', 'starrocks-be');
    expect([stop(1), stop(2)].map(request => wavesOf(racks(6, TWO), world, request))).toEqual([
      [[1]],
      [],
    ]);
  });

  it('the plan names the tables that narrow its waves, with the statement that spreads them', () => {
    const tables = [
      tableWith('shop.old', 3),
      tableWith('shop.older', 3),
      tableWith('shop.daily', 3, { kind: 'view' }),
      tableWith('shop.joined', 3, { colocation_group: { name: 'pairs', table_count: 1 } }),
    ];
    const crowded = tabletOn([1, 4, 2], { tables: tables.map(qualifiedTableName) });
    const dangers = (world: World) =>
      rolloutDangers(racks(6, TWO), world, makePlan(racks(6, TWO), world, RESTART).waves);
    expect(dangers(six)).toEqual([]);
    expect(dangers(withTables(withTablets(six, ...SPREAD, crowded), ...tables))).toMatchSnapshot();
  });

  it('the plan advises no third location for a colocated table, which would ignore it', () => {
    const desired = racks(6, TWO, { location: 'rack:r1' });
    const paired = tableWith('shop.orders', 3, {
      colocation_group: { name: 'pairs', table_count: 1 },
    });
    const world = withTables(withTablets(deployed(desired), ...SPREAD), paired);
    const dangers = rolloutDangers(desired, world, makePlan(desired, world, RESTART).waves).join();
    expect(dangers).toContain('cannot spread colocated tables: shop.orders');
    expect(dangers).not.toContain('labels.location');
  });
});

describe('the stop of a rack', () => {
  it('takes its BEs together if the replicas are spread', () => {
    expect(story(racks(6, TWO), six, stop(3, 6))).toEqual([
      ['stop starrocks-be on 10.0.0.3', 'stop starrocks-be on 10.0.0.6'],
      ['stop starrocks-fe on 10.0.0.3'],
    ]);
  });

  it.each([
    ['max_unavailable is not set', racks(6), six, stop(3, 6)],
    [
      'a tablet has two replicas there',
      racks(6, TWO),
      withTables(withTablets(six, tabletOn([3, 6, 1])), tableWith('shop.orders', 3)),
      stop(3, 6),
    ],
    ['a BE of another rack is chosen too', racks(6, TWO), six, stop(5, 6)],
  ])('is refused before its first step if %s', (_, desired, world, request) => {
    const { waves, problems } = makePlan(desired, world, request);
    expect(waves).toEqual([]);
    expect(problems).toMatchSnapshot([{ code: 'E_GATE' }]);
  });
});

it('with five replicas by default, two BEs that share a tablet of three replicas do not restart together', () => {
  const five = cluster([{}, {}, {}, {}, {}], { default_replication_num: 5 });
  expect(wavesOf(five, withTablets(deployed(five), tabletOn([1, 2, 3])), RESTART).join(' ')).toBe(
    '1,4 2,5 3',
  );
});

it('the first labels of a running cluster come with a warning that its tables ignore them', () => {
  const dangers = (world: World) =>
    rolloutDangers(racks(3), world, makePlan(racks(3), world, everything).waves);
  expect(dangers(deployed(cluster([{}, {}, {}])))).toEqual([
    expect.stringContaining('("labels.location" = "rack:*")'),
  ]);
  expect(dangers(emptyWorld(racks(3)))).toEqual([]);
});

it('BEs that leave all begin to drain together, also beside a dead one, so that none gets the tablets of another', () => {
  const world = becomes(racks(3), racks(7));
  for (const met of [world, stopped(world, '10.0.0.7', 'starrocks-be')])
    expect(story(racks(3), met)[0]).toEqual(
      [4, 5, 6, 7].map(at => `drain starrocks-be on 10.0.0.${at}`),
    );
});
