import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { exploreStates, type StateSearchLimits } from '#deploy/planner/prove/prove.ts';
import type { BackendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  addedAgain,
  becomes,
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  heardAt,
  meets,
  stopped,
  uploaded,
  withBackends,
  withBlacklists,
  withMachine,
  withoutFrontend,
  withRows,
} from '../plan/worlds.ts';

const three: HostSketch[] = [{}, {}, {}];
const be: HostSketch = { fe: null };
const plain = cluster(three);
const changed = cluster(three.map(() => ({ fe_conf: 'x', be_conf: 'x' })));
const newer = cluster(three, { version: '3.4.10' });
const large = (): [ClusterJson, World] => {
  const sketches: HostSketch[] = [{ be: 0 }, { be: 0 }, {}, {}, {}, { fe: 'observer', be: 0 }];
  const to = cluster(sketches, { version: '3.4.10' });
  return [to, meets(to, deployed(cluster(sketches)))];
};

const locked = cluster(
  [...three, {}, {}].map(() => ({ be: 0 })),
  { password_env: 'STARROCKS_PASSWORD' },
);

const grown = cluster([...three, {}]);
const leaves = (
  was: ClusterJson,
  now: ClusterJson,
  row: Partial<BackendRow> = {},
): [ClusterJson, World] => [now, withBackends(becomes(now, was), '10.0.0.4', row)];

const off = ['10.0.0.1', '10.0.0.2', '10.0.0.3'].reduce(
  (world, host) => stopped(stopped(world, host, 'starrocks-fe'), host, 'starrocks-be'),
  deployed(plain),
);

const withoutStorage = (world: World, host: string): World =>
  withMachine(world, host, machine => ({
    ...machine,
    be: { 'starrocks-be': { storage: 'empty', cluster_id: null, joined_cluster_id: 'new' } },
  }));

/** FEs without BEs and BEs without FEs, each with this conf. */
const fiveAndSix = (conf: string) =>
  cluster([
    ...Array.from({ length: 5 }, (): HostSketch => ({ be: 0, fe_conf: conf })),
    ...Array.from({ length: 6 }, (): HostSketch => ({ fe: null, be_conf: conf })),
  ]);

/** Each tablet has two replicas, so no BE can be spared. */
const pair = (conf: string) =>
  cluster(
    three.map(() => ({ fe_conf: conf, be_conf: conf })),
    { default_replication_num: 2 },
  );

const racks = (conf: string) =>
  cluster(
    [0, 1, 2, 3, 4].map(at => ({
      be_conf: conf,
      location: `rack:${at < 3 ? 1 : 2}`,
      ...(at > 2 ? { fe: null } : {}),
    })),
    { default_replication_num: 5 },
  );

const lake = (cn: string) =>
  cluster(
    three.map(() => ({ be: 0, cn })),
    {
      default_replication_num: 1,
      shared_data: { location: 's3://lake', properties: {}, secrets: {} },
    },
  );

/** What is met, and how many states two faults lead to at least: fewer mean that something is not looked at any more. */
const SITUATIONS: readonly (readonly [what: string, states: number, ClusterJson, World])[] = [
  ['founds a cluster of three', 1000, plain, emptyWorld(plain)],
  ['founds a cluster of five whose root has a password', 1500, locked, emptyWorld(locked)],
  ['founds a cluster on object storage', 1000, lake(''), emptyWorld(lake(''))],
  [
    'changes the volume and the compute nodes',
    1000,
    lake('x'),
    withRows(meets(lake('x'), deployed(lake(''))), rows => ({ ...rows, volume: null })),
  ],
  ['has nothing to do', 350, plain, deployed(plain)],
  ['changes FEs and BEs', 4000, changed, meets(changed, deployed(plain))],
  [
    'changes FEs and BEs that leave first',
    4000,
    changed,
    meets(changed, withBlacklists(plain, deployed(plain))),
  ],
  [
    'changes five FEs and six BEs',
    20_000,
    fiveAndSix('x'),
    meets(fiveAndSix('x'), deployed(fiveAndSix(''))),
  ],
  [
    'leaves a restart with an outage for later',
    2500,
    pair('x'),
    stopped(meets(pair('x'), deployed(pair(''))), '10.0.0.3', 'starrocks-be'),
  ],
  ['changes BEs in two racks', 5000, racks('x'), meets(racks('x'), deployed(racks('')))],
  [
    'changes FEs and BEs while the leader does not hear of a machine',
    3500,
    changed,
    heardAt(uploaded(changed, meets(changed, deployed(plain))), '2026-11-23 12:00:15', {
      '10.0.0.3/starrocks-fe': '2026-11-23 12:00:02',
      '10.0.0.3/starrocks-be': '2026-11-23 12:00:02',
    }),
  ],
  ['grows by a machine', 3500, grown, meets(grown, deployed(plain))],
  ['starts a cluster that stands still', 1000, plain, off],
  ['takes a BE out', 1000, ...leaves(cluster([...three, be]), plain, { tablet_num: 12 })],
  [
    'takes a BE out that drains already',
    1000,
    ...leaves(cluster([...three, be]), plain, { tablet_num: 12, system_decommissioned: true }),
  ],
  ['takes two BEs out', 2000, ...leaves(cluster([...three, be, be]), plain, { tablet_num: 12 })],
  [
    'is given a BE back that drains',
    700,
    cluster([...three, be]),
    withBackends(deployed(cluster([...three, be])), '10.0.0.4', { system_decommissioned: true }),
  ],
  [
    'gives a BE whose storage is gone a new row',
    1000,
    cluster([...three, be]),
    withoutStorage(
      stopped(deployed(cluster([...three, be])), '10.0.0.4', 'starrocks-be'),
      '10.0.0.4',
    ),
  ],
  ['takes an FE out', 2500, ...leaves(cluster([...three, { be: 0 }]), plain)],
  ['takes two FEs out of five', 5000, ...leaves(cluster([...three, { be: 0 }, { be: 0 }]), plain)],
  [
    'makes an observer a follower',
    3000,
    ...leaves(cluster([...three, { fe: 'observer', be: 0 }]), cluster([...three, { be: 0 }])),
  ],
  [
    'makes a follower an observer',
    2000,
    ...leaves(cluster([...three, { be: 0 }]), cluster([...three, { fe: 'observer', be: 0 }])),
  ],
  [
    'replaces a machine by another',
    5000,
    ...leaves(cluster([...three, be]), cluster([{}, {}, be, {}])),
  ],
  ['upgrades', 13_000, newer, meets(newer, deployed(plain))],
  ['downgrades', 17_000, plain, meets(plain, deployed(newer))],
  ['finds an FE that somebody dropped', 1000, plain, withoutFrontend(deployed(plain), '10.0.0.1')],
  [
    'finds an FE that somebody dropped and added again',
    1000,
    plain,
    addedAgain(deployed(plain), '10.0.0.3'),
  ],
];

const TWO_FAULTS: StateSearchLimits = { maxFaults: 2, maxStates: 200_000 };

// A search computes for a minute where the machine is slow and busy.
describe('an exhaustive state search finds no unsafe step when the planner', {
  timeout: 300_000,
}, () => {
  it.each(SITUATIONS)('%s', (_what, leastStates, desired, world) => {
    const { counterexample, exhaustive, checkedStates } = exploreStates(
      desired,
      world,
      everything,
      TWO_FAULTS,
    );
    expect(counterexample, counterexample?.join('\n')).toBeNull();
    expect(exhaustive).toBe(true);
    expect(checkedStates).toBeGreaterThanOrEqual(leastStates);
  });

  it('upgrades five FEs and an observer, with one fault', () => {
    const [desired, world] = large();
    const { checkedStates, ...found } = exploreStates(desired, world, everything, {
      maxFaults: 1,
      maxStates: 200_000,
    });
    expect(found).toEqual({ exhaustive: true, counterexample: null });
    expect(checkedStates).toBeGreaterThanOrEqual(1500);
  });
});

it.each([
  ['three machines', cluster([{}, {}, {}])],
  [
    'machines with an FE or a BE',
    cluster([{ be: 0 }, { be: 0 }, { be: 0 }, ...[1, 2, 3].map(() => ({ fe: null }))]),
  ],
])(
  'a state search with up to two faults finds no unsafe step in a reboot of %s',
  (_what, desired) => {
    const request = { hosts: null, service: null, intent: 'reboot' } as const;
    const { counterexample, exhaustive } = exploreStates(desired, deployed(desired), request, {
      maxFaults: 2,
      maxStates: 100_000,
    });
    expect(counterexample, counterexample?.join('\n')).toBeNull();
    expect(exhaustive).toBe(true);
  },
);
