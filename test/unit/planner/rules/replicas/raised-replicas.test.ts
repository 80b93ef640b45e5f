import { describe, expect, it } from 'vitest';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { replicaDangers } from '#deploy/planner/review/replica-dangers.ts';
import { buildView, initialRunProgress, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { dataPathsOf } from '#deploy/planner/world/nodes/placement.ts';
import { growsToMoreReplicas } from '#deploy/planner/world/replicas/replica-counts.ts';
import type { TableReplication } from '#deploy/planner/world/replicas/replica-map.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  plannedSteps,
  tabletOn,
  tableWith,
  withMachine,
  withTables,
  withTablets,
} from '../../plan/worlds.ts';

const GIB = 2 ** 30;
const one = cluster([{}], { default_replication_num: 1 });
const three = cluster([{}, {}, {}]);

/** The cluster of one machine, when cluster.yaml names three. The last one has this much of 100 GiB free. */
function growing(tables: readonly TableReplication[], freeGib = 90): World {
  const world = three.hosts.reduce(
    (before, { address, be }, index) => {
      const size = {
        free_bytes: (index === 2 ? freeGib : 90) * GIB,
        total_bytes: 100 * GIB,
        access: 'writable',
      } as const;
      const disks = be
        .flatMap(service => dataPathsOf({ service }))
        .map(path => ({ path, ...size }));
      return withMachine(before, address, machine => ({ ...machine, disks }));
    },
    becomes(three, one),
  );
  return { ...withTables(world, ...tables), replica_raise: 'due' };
}

const allowing = { ...three, allow_outage: true };

const raisesOf = (world: World, desired = allowing): string[] =>
  plannedSteps(desired, world).flatMap(({ action, reason }) =>
    action === 'replicate' ? reason : [],
  );

describe('a cluster that grows from one machine to three', () => {
  it('raises its plain tables once the new BEs have joined', () => {
    const world = growing([
      tableWith('shop.notes', 1),
      tableWith('shop.orders', 1, { kind: 'partitioned' }),
      tableWith('shop.by_day', 1, { kind: 'view' }),
      tableWith('shop.parts', 1, { colocation_group: { name: 'parts', table_count: 1 } }),
    ]);
    const actions = plannedSteps(allowing, world).map(({ action }) => action);

    expect(raisesOf(world)).toEqual(['3 replicas for shop.notes, shop.orders']);
    expect(actions.indexOf('replicate')).toBeGreaterThan(actions.lastIndexOf('add'));
  });

  it('fails no load unless cluster.yaml allows an outage, and then warns of it', () => {
    const single = growing([tableWith('shop.notes', 1)]);
    expect(raisesOf(single, three)).toEqual([]);
    expect(raisesOf(growing([tableWith('shop.notes', 2)]), three)).toEqual([
      '3 replicas for shop.notes',
    ]);
    expect(
      replicaDangers(readOnlyView(allowing, single), plannedSteps(allowing, single)).join(),
    ).toContain('Loads into');
  });

  it('raises a table whose writes need every replica only with `allow_outage`', () => {
    const world: World = {
      ...growing([tableWith('shop.ledger', 2), tableWith('shop.notes', 2)]),
      write_rules: { quorum_by_table: { 'shop.ledger': 'ALL' }, backend_ids_by_group: {} },
    };
    expect(raisesOf(world, three)).toEqual(['3 replicas for shop.notes']);
    expect(raisesOf(world)).toEqual(['3 replicas for shop.ledger, shop.notes']);
  });

  it('leaves a table alone that `accept_warnings` names', () => {
    const world = growing([tableWith('shop.orders', 2), tableWith('shop.scratch', 1)]);
    const accepting = { ...allowing, accept_warnings: ['few-replicas/shop.scratch'] };
    expect(raisesOf(world, accepting)).toEqual(['3 replicas for shop.orders']);
    expect(makePlan(accepting, world, everything).postponed).toEqual([]);
  });

  it('says for each table why it is left, and needs no consent for an empty one', () => {
    const world = growing(
      [
        tableWith('shop.empty', 1, { is_empty: true }),
        tableWith('shop.notes', 1),
        tableWith('shop.by_day', 1, { kind: 'view' }),
        tableWith('shop.large', 2, { bytes: 600 * GIB }),
      ],
      30,
    );
    const saying = (pattern: RegExp) => expect.stringMatching(pattern);

    expect(raisesOf(world, three)).toEqual(['3 replicas for shop.empty']);
    expect(plannedSteps(three, world).find(({ action }) => action === 'replicate')).toMatchObject({
      operations: [{ statement: { only_if_empty: ['shop.empty'] } }],
    });
    expect(makePlan(three, world, everything).postponed).toMatchObject([
      {
        code: 'E_OUTAGE',
        message: saying(/shop.notes .* loads would fail/),
        hint: saying(/--allow-outage/),
      },
      { code: 'E_GATE', message: saying(/shop.by_day .* materialized view/) },
      { code: 'E_GATE', message: saying(/shop.large .* no room/) },
    ]);
  });

  it('raises only the tables for which the smallest machine has room', () => {
    const tables = [
      tableWith('shop.large', 1, { bytes: 60 * GIB }),
      tableWith('shop.small', 1, { bytes: 5 * GIB }),
    ];
    expect(raisesOf(growing(tables))).toEqual(['3 replicas for shop.small, shop.large']);
    expect(raisesOf(growing(tables, 30))).toEqual(['3 replicas for shop.small']);
    expect(raisesOf(growing(tables, 10))).toEqual([]);
  });

  it('waits until StarRocks has copied the replicas, and gives up without a failure', () => {
    const healthy = deployed(three);
    const world: World = { ...withTablets(healthy, tabletOn([1])), replica_raise: 'sent' };
    const decide = (more: object) =>
      decideNext(
        buildView({
          desired: three,
          world,
          request: everything,
          progress: { ...initialRunProgress(healthy), ...more },
        }),
      );

    const wait = decide({});
    expect(wait).toMatchObject({ kind: 'wait', optional: true, tablets_left: 1 });
    expect(decide({ abandoned_waits_and_tools: ['reason' in wait && wait.reason] }).kind).toBe(
      'done',
    );
  });

  it('warns if cluster.yaml still asks for one replica', () => {
    const thin = { ...three, default_replication_num: 1 };
    const world = becomes(thin, one);
    expect(replicaDangers(readOnlyView(thin, world), plannedSteps(thin, world))).toEqual([
      expect.stringContaining('Raise `default_replication_num`'),
    ]);
  });
});

describe('a cluster counts as growing', () => {
  const envWith = (replicas: number) => () => `DEFAULT_REPLICATION_NUM=${replicas}\n`;

  it('while an FE has the old default, or the new BEs have not joined', () => {
    expect(growsToMoreReplicas(three, deployed(three), envWith(1))).toBe(true);
    expect(growsToMoreReplicas(three, growing([tableWith('shop.notes', 1)]), envWith(3))).toBe(
      true,
    );
  });

  it('not if it only gets back the BEs that it has lost', () => {
    const tables = [tableWith('shop.notes', 1), tableWith('shop.orders', 3)];
    expect(growsToMoreReplicas(three, growing(tables), envWith(3))).toBe(false);
  });

  it('not afterwards, so that a table may have one replica on purpose', () => {
    expect(growsToMoreReplicas(three, deployed(three), envWith(3))).toBe(false);
    expect(raisesOf(withTables(deployed(three), tableWith('shop.notes', 1)))).toEqual([]);
  });

  it('not if cluster.yaml accepts few replicas', () => {
    const accepting = { ...three, accept_warnings: ['few-replicas'] };
    expect(growsToMoreReplicas(accepting, becomes(three, one), envWith(1))).toBe(false);
  });
});

describe('a table with one replica in a cluster of three', () => {
  const changed = cluster([{ be_conf: 'x', fe_conf: 'x' }, {}, {}]);
  const world = withTables(becomes(changed, three), tableWith('shop.notes', 1));
  const restartsOf = (desired: typeof changed) =>
    plannedSteps(desired, world).flatMap(({ action, service }) =>
      action === 'restart' ? service : [],
    );

  it('lets the restart of a BE wait for `allow_outage`, and not that of an FE', () => {
    expect(restartsOf(changed)).toEqual(['starrocks-fe']);
    expect(makePlan(changed, world, everything).postponed).toMatchObject([
      { code: 'E_OUTAGE', message: expect.stringContaining('shop.notes') },
    ]);
    expect(restartsOf({ ...changed, allow_outage: true })).toEqual([
      'starrocks-be',
      'starrocks-fe',
    ]);
  });

  it.each(['restart', 'reboot'] as const)('refuses a %s without `allow_outage`', intent => {
    const thin = withTables(deployed(three), tableWith('shop.notes', 1));
    const codesOf = (allow_outage: boolean) =>
      makePlan({ ...three, allow_outage }, thin, { ...everything, intent }).problems.map(
        ({ code }) => code,
      );

    expect([new Set(codesOf(false)), codesOf(true)]).toEqual([new Set(['E_OUTAGE']), []]);
  });
});
