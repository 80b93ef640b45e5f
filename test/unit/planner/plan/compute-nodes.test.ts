import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { newBackendRow } from '#deploy/planner/world/build-world.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import { whyGateFails } from '#deploy/planner/world/gates/gates.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  meets,
  plannedStatements,
  rowsOf,
  stopped,
  story,
  withBackends,
  withRows,
} from './worlds.ts';

/** Three machines with an FE and a BE, and others with nothing but a compute node. */
const lake = (nodes: readonly string[]): HostSketch[] => [
  ...Array.from({ length: 3 }, () => ({})),
  ...nodes.map(text => ({ fe: null, be: 0, cn: text })),
];

const cnOn = (host: number): string => `starrocks-cn on 10.0.0.${host}`;

const statements = (world: World, desired = cluster(lake(['a']))) =>
  plannedStatements(desired, world);

it('the planner adds a compute node together with the BEs, and registers it as a compute node', () => {
  const desired = cluster(lake(['a']));
  const wave =
    story(desired, emptyWorld(desired)).find(titles => titles.includes(`add ${cnOn(4)}`)) ?? [];
  expect(wave.filter(title => title.startsWith('add'))).toEqual([
    ...[1, 2, 3].map(host => `add starrocks-be on 10.0.0.${host}`),
    `add ${cnOn(4)}`,
  ]);
  expect(statements(emptyWorld(desired))).toContainEqual({
    kind: 'addComputeNode',
    host: '10.0.0.4',
    port: 9052,
  });
  expect(
    rowsOf(deployed(desired)).backends.filter(({ is_compute_node }) => is_compute_node),
  ).toMatchObject([{ alive: true }]);
});

it('the planner restarts a third of the compute nodes at a time', () => {
  const restarts = (nodes: number): string[][] => {
    const was = deployed(cluster(lake(Array.from({ length: nodes }, () => 'a'))));
    const desired = cluster(lake(Array.from({ length: nodes }, () => 'b')));
    return story(desired, meets(desired, was)).slice(1);
  };
  expect(restarts(1)).toEqual([[`restart ${cnOn(4)}`]]);
  expect(restarts(2)).toEqual([[`restart ${cnOn(4)}`], [`restart ${cnOn(5)}`]]);
  expect(restarts(6)).toEqual([
    [`restart ${cnOn(4)}`, `restart ${cnOn(5)}`],
    [`restart ${cnOn(6)}`, `restart ${cnOn(7)}`],
    [`restart ${cnOn(8)}`, `restart ${cnOn(9)}`],
  ]);
});

it('the planner restarts no compute node while too many others are down', () => {
  const desired = cluster(lake(['a', 'a']));
  const world = stopped(deployed(desired), '10.0.0.5', 'starrocks-cn');
  const v = buildView({ desired, world, request: everything, progress: initialRunProgress(world) });
  const without = (host: number) =>
    whyGateFails({ kind: 'compute-without', nodes: [`10.0.0.${host}/starrocks-cn`] }, v);
  expect(without(4)).toContain('2 of 2 compute nodes would be down');
  expect(without(5)).toBeNull();
});

describe('on object storage, the only compute node that has joined', () => {
  const shared_data = { location: 's3://lake', properties: {}, secrets: {} };
  const declared = (nodes: readonly HostSketch[], policy = {}) =>
    cluster([{ be: 0 }, ...nodes.map(node => ({ fe: null, be: 0, ...node }))], {
      default_replication_num: 1,
      shared_data,
      ...policy,
    });
  const was = declared([{ cn: 'a' }]);
  const desired = declared([{ cn: 'b' }, { cn: 'b' }]);
  const world = meets(desired, deployed(was));
  const withoutNewMachine = {
    ...world,
    hosts: { ...world.hosts, '10.0.0.3': { known: false, reason: 'off' } as const },
  };

  it('restarts after a new one has joined, and the proof accepts that plan', () => {
    expect(story(desired, world).slice(1)).toEqual([[`add ${cnOn(3)}`], [`restart ${cnOn(2)}`]]);
    expect(
      provePlan(desired, world, everything, makePlan(desired, world, everything)).problem,
    ).toBeNull();
  });

  it('keeps running while the new machine is away, and the hint names that machine', () => {
    const { waves, postponed } = makePlan(desired, withoutNewMachine, everything);
    expect(
      waves.flatMap(({ steps }) => steps).filter(({ action }) => action === 'restart'),
    ).toEqual([]);
    expect(postponed).toMatchObject([{ code: 'E_GATE', host: '10.0.0.2' }]);
    expect(postponed[0]?.ways_out[0]).toEqual([
      { fix: 'reconnect', host: '10.0.0.3' },
      { run: 'again' },
    ]);
  });

  it('restarts with an allowed outage if the new machine is in maintenance', () => {
    const resting = [{ cn: 'b' }, { cn: 'b', maintenance: true }];
    expect(story(declared(resting), withoutNewMachine).at(-1)).toEqual([
      'later: E_OUTAGE 10.0.0.2',
    ]);
    expect(story(declared(resting, { allow_outage: true }), withoutNewMachine).at(-1)).toEqual([
      `restart ${cnOn(2)}`,
    ]);
  });
});

it('the planner restarts BEs before compute nodes, and even while a compute node is down', () => {
  const was = deployed(cluster(lake(['a', 'a'])));
  const desired = cluster([{ be_conf: 'x' }, ...lake(['b', 'a']).slice(1)]);
  const dead = {
    ...meets(desired, was),
    hosts: { ...was.hosts, '10.0.0.5': { known: false, reason: 'off' } as const },
  };
  const world = withBackends(dead, '10.0.0.5', { alive: false });
  expect(story(desired, world).slice(1)).toEqual([
    ['restart starrocks-be on 10.0.0.1'],
    ['later: E_GATE 10.0.0.4'],
  ]);
  expect(story(desired, meets(desired, was)).slice(1)).toEqual([
    ['restart starrocks-be on 10.0.0.1'],
    [`restart ${cnOn(4)}`],
  ]);
});

it('the planner drops a compute node at once, without draining it', () => {
  const [was, desired] = [cluster(lake(['a', 'a'])), cluster(lake(['a']))];
  const world = becomes(desired, was);
  expect(story(desired, world)).toEqual([[`remove ${cnOn(5)}`]]);
  expect(statements(world, desired)).toEqual([
    { kind: 'dropComputeNode', host: '10.0.0.5', port: 9052 },
  ]);
});

it("the planner does not count compute nodes as holders of a leaving BE's replicas", () => {
  const was = cluster([...lake(['a', 'a', 'a'])]);
  const desired = cluster([{}, {}, { be: 0 }, ...lake(['a', 'a', 'a']).slice(3)]);
  expect(story(desired, becomes(desired, was))).toEqual([['later: E_GATE 10.0.0.3']]);
});

it('the planner upgrades compute nodes with the BEs, before the FEs', () => {
  const was = cluster(lake(['a']));
  const desired = cluster(lake(['a']), { version: '3.4.10' });
  const upgrades = story(desired, meets(desired, deployed(was)))
    .flat()
    .filter(title => title.startsWith('upgrade'));
  expect(upgrades).toEqual([
    ...[1, 2, 3].map(host => `upgrade starrocks-be on 10.0.0.${host}`),
    `upgrade ${cnOn(4)}`,
    ...[2, 3, 1].map(host => `upgrade starrocks-fe on 10.0.0.${host}`),
  ]);
});

it('the planner refuses a compute node that is not in cluster.yaml, and names it', () => {
  const strange = newBackendRow('10.0.0.8', 9050, 'cn');
  const world = withRows(deployed(cluster(lake([]))), rows => ({
    ...rows,
    backends: [...rows.backends, strange],
  }));
  const { waves, problems } = makePlan(cluster([{}, {}, { be_conf: 'x' }]), world, everything);
  expect([
    waves,
    problems.map(({ code, message }) => [code, message.includes('10.0.0.8:9050')]),
  ]).toEqual([[], [['E_COMPUTE_NODES', true]]]);
});
