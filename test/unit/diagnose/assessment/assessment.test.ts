import { describe, expect, it } from 'vitest';
import { knownValue, NOT_READ, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import {
  assessAfterCutOff,
  assessDeclaredCluster,
  replicaDepthForAssessment,
} from '#deploy/diagnose/assessment/assessment.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { withBlacklistEntry } from '#deploy/planner/world/nodes/blacklists.ts';
import type { WriteRules } from '#deploy/planner/world/replicas/write-rules.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  stopped,
  tabletOn,
  tableWith,
  withBackends,
  withBlacklists,
  withFrontends,
  withMachine,
  withoutRoom,
  withRows,
  withTables,
  withTablets,
  withTabletTotals,
} from '../../planner/plan/worlds.ts';
import { unasked } from '../../report/days.ts';
import { withStoppedUpgrade } from './stopped-upgrade.ts';

const three = cluster([{}, {}, {}]);
const five = cluster([{}, {}, {}, { fe: null }, { fe: null }]);
const at = (host: number): string => `10.0.0.${host}`;

/** A cluster as `status` sees it before it reads any replica. Each BE holds tablets of two tables. */
function loaded(desired: ClusterJson): World {
  const world = withRows(withBlacklists(desired, deployed(desired)), rows => ({
    ...rows,
    backends: rows.backends.map(row => ({ ...row, tablet_num: 10 })),
  }));
  const tables = [tableWith('shop.orders', 3), tableWith('shop.items', 3)];
  return withRules({ ...withTabletTotals(withTables(world, ...tables)), replicas: NOT_READ });
}

/** Each table of these tests has the default quorum, unless `quorums` has another one. */
function withRules(world: World, quorums: WriteRules['quorum_by_table'] = {}, groups = {}): World {
  const defaults = {
    'shop.orders': 'MAJORITY',
    'shop.items': 'MAJORITY',
    'shop.log': 'MAJORITY',
  } as const;
  return {
    ...world,
    write_rules: { quorum_by_table: { ...defaults, ...quorums }, backend_ids_by_group: groups },
  };
}

const PARTITIONS = 'INSERT OVERWRITE, refreshes of views and loads that need a new partition';

const assess = (world: World, desired = three) =>
  assessDeclaredCluster(readOnlyView(desired, world));
const verdictOn = (world: World, desired = three): string =>
  assess(world, desired).verdict.join(' ');
const cellsOf = (world: World): string[] =>
  assess(world).machines.map(({ if_it_fails }) => if_it_fails.why);

const withoutService = (service: string, world: World, hosts: readonly number[]): World =>
  hosts.reduce((before, host) => stopped(before, at(host), service), world);
const withBackendsDown = (world: World, ...hosts: readonly number[]) =>
  withoutService('starrocks-be', world, hosts);

const unreached = (world: World, ...hosts: readonly number[]): World => ({
  ...unasked(world, hosts.map(at)),
  hosts: {
    ...world.hosts,
    ...Object.fromEntries(hosts.map(host => [at(host), unknownWithReason('EHOSTUNREACH')])),
  },
});

const blacklisted = (world: World, host: number, frontends = [1, 2, 3]): World =>
  withBlacklistEntry(world, frontends.map(at), `${at(host)}:9050`, {
    backend_id: `${at(host)}:9050`,
    automatic: false,
  });

const healthy = loaded(three);

it('a healthy cluster has no verdict, and survives the loss of any machine', () => {
  expect(assess(healthy)).toMatchObject({
    state: 'healthy',
    verdict: [],
    reads: { answer: 'yes' },
    writes: { answer: 'yes' },
    table_changes: { answer: 'yes' },
    survives_any_loss: true,
  });
  expect(replicaDepthForAssessment(readOnlyView(three, healthy))).toBeNull();
});

describe('BEs that are down', () => {
  it('one of three costs new partitions, new tables and the reserve', () => {
    expect(verdictOn(withBackendsDown(healthy, 3))).toBe(
      `analytics takes reads and writes, but no new partitions: the BE on 10.0.0.3 is down. ${PARTITIONS} fail. New tables with 3 replicas cannot be created. One more failure can stop the writes.`,
    );
  });

  it('two of three stop all writes, and no cell of the table says that nothing stops', () => {
    const world = withBackendsDown(healthy, 2, 3);
    expect(verdictOn(world)).toBe(
      'analytics cannot take writes: 2 of 3 BEs are down. INSERTs and loads fail. Reads work.',
    );
    expect(assess(world)).toMatchObject({
      state: 'outage',
      writes: { answer: 'no' },
      reads: { answer: 'yes' },
    });
    expect(cellsOf(world)).toEqual([
      'outage: no other BEs run',
      'writes fail even now',
      'writes fail even now',
    ]);
  });

  it('two of three stop all writes before the leader has missed them', () => {
    const world = [2, 3].reduce(
      (all, host) => withBackends(all, at(host), { alive: true }),
      withBackendsDown(healthy, 2, 3),
    );
    expect(verdictOn(world)).toBe(
      'analytics cannot take writes: 2 of 3 BEs are down. INSERTs and loads fail. Reads may fail too.',
    );
  });

  it('two of five stop the writes into the tables that have a tablet on both', () => {
    const world = withBackendsDown(loaded(five), 4, 5);
    expect(verdictOn(world, five)).toBe(
      'analytics may fail writes: 2 of 5 BEs are down. Reads work.',
    );
    expect(replicaDepthForAssessment(readOnlyView(five, world))).toBe('all');

    const read = withTablets(
      world,
      tabletOn([3, 4, 5]),
      tabletOn([1, 2, 5], { tables: ['shop.items'] }),
    );
    expect(verdictOn(read, five)).toBe(
      'analytics cannot take writes into shop.orders: 2 of 5 BEs are down. Reads work.',
    );
    expect(assess(read, five).writes).toEqual({
      answer: 'partly',
      failing: ['shop.orders'],
      at_risk: [],
    });
  });

  it('one stops the reads of a table whose only replica it has', () => {
    const tables = withTables(healthy, tableWith('shop.orders', 3), tableWith('shop.log', 1));
    const single = tabletOn([3], { tables: ['shop.log'], wanted_replicas: 1 });
    expect(verdictOn(withBackendsDown(withTablets(tables, tabletOn([1, 2, 3]), single), 3))).toBe(
      `analytics cannot take writes into shop.log: the BE on 10.0.0.3 is down. Reads of shop.log fail too. ${PARTITIONS} fail for shop.orders.`,
    );
  });

  it('one stops the writes into a tablet whose second replica lags', () => {
    const world = withBackendsDown(healthy, 3);
    expect(replicaDepthForAssessment(readOnlyView(three, world))).toBe('unhealthy');

    const lagging = tabletOn([1, 3], { flawed_backend_ids: ['10.0.0.2:9050'] });
    expect(assess(withTablets(world, lagging)).writes.failing).toEqual(['shop.orders']);
  });
});

describe('the kinds of write', () => {
  const oneDown = withBackendsDown(healthy, 3);

  it('the verdict names the partition that is due first', () => {
    const tables = [
      tableWith('shop.orders', 3, { next_partition_from: '2027-02-01' }),
      tableWith('shop.items', 3, { next_partition_from: '2027-01-06' }),
      tableWith('shop.log', 2, { next_partition_from: '2027-01-05' }),
    ];
    const { verdict, new_partitions } = assess(
      withRules(withTables(oneDown, ...tables), { 'shop.log': 'ONE' }),
    );
    expect(verdict).toContain('shop.items needs a new partition for rows from 2027-01-06 on.');
    expect(new_partitions).toMatchObject({
      answer: 'partly',
      failing: ['shop.items', 'shop.orders'],
    });
  });

  it('write_quorum ALL fails with one BE down, and ONE works with two down', () => {
    const strict = { 'shop.items': 'ALL' } as const;
    expect(assess(withRules(oneDown, strict))).toMatchObject({
      state: 'outage',
      writes: { failing: ['shop.items'] },
    });
    expect(cellsOf(withRules(healthy, strict))).toEqual(
      Array(3).fill('loads may fail: shop.items'),
    );

    const twoDown = withRules(withBackendsDown(healthy, 2, 3), { 'shop.items': 'ONE' });
    expect(assess(twoDown).writes.failing).toEqual(['shop.orders']);
  });

  it('the verdict warns of write_quorum ALL if the user does not see every table', () => {
    const world = withTables(oneDown, tableWith('shop.orders', 3), tableWith('hr.salaries', 3));
    expect(assess(world).verdict).toContain(
      'Tables with write_quorum ALL, if there are any, may take no writes.',
    );
  });

  it('a failed query for write_quorum ends the promise of writes, but no other warning', () => {
    const { verdict, writes } = assess({
      ...withoutService('starrocks-fe', oneDown, [3]),
      write_rules: { quorum_by_table: {}, are_quorums_unread: true, backend_ids_by_group: {} },
    });
    expect(writes.answer).toBe('unknown');
    expect(verdict).toEqual([
      'analytics is degraded: the FE and the BE on 10.0.0.3 are down.',
      `${PARTITIONS} fail.`,
      'Tables with write_quorum ALL, if there are any, may take no writes.',
      'New tables with 3 replicas cannot be created.',
      'One more failure can stop reads and writes.',
    ]);
  });

  it.each([
    [false, 'unknown'],
    [true, 'yes'],
  ])(
    'a blacklisted BE has just died; if it drains (%s), new partitions work: %s',
    (drains, answer) => {
      const world = withBackends(withBackendsDown(blacklisted(loaded(five), 5), 5), at(5), {
        alive: true,
        system_decommissioned: drains,
      });
      expect(assess(world, five).new_partitions.answer).toBe(answer);
    },
  );

  it('a spare BE gives new partitions to all tables but those whose colocation group has the dead BE', () => {
    const colocated = (table: string, name: string) =>
      tableWith(table, 3, { colocation_group: { name, table_count: 1 } });
    const tables = [
      tableWith('shop.orders', 3),
      colocated('shop.items', 'hit'),
      colocated('shop.log', 'spared'),
    ];
    const idsOf = (...hosts: number[]) => hosts.map(host => `${at(host)}:9050`);
    const world = withTables(withBackendsDown(loaded(five), 5), ...tables);

    expect(
      verdictOn(withRules(world, {}, { hit: idsOf(3, 4, 5), spared: idsOf(1, 2, 3) }), five),
    ).toContain(
      `but not every new partition: the BE on 10.0.0.5 is down. ${PARTITIONS} fail for the colocated table shop.items.`,
    );
    expect(assess(world, five).new_partitions).toMatchObject({
      failing: [],
      at_risk: ['shop.items', 'shop.log'],
    });
  });

  it('a maintenance is no trouble, but the new partitions that it stops are named', () => {
    const desired = cluster([{}, {}, {}, { fe: null, maintenance: true }]);
    const world = withTables(
      withBackendsDown(loaded(cluster([{}, {}, {}, { fe: null }])), 4),
      tableWith('shop.orders', 4),
    );
    expect(assess(world, desired)).toMatchObject({
      state: 'warning',
      verdict: [],
      caveat: `${PARTITIONS} fail.`,
    });
  });
});

describe('IF IT FAILS', () => {
  it('says that new partitions fail, unless there is a spare BE', () => {
    expect(cellsOf(healthy)).toEqual([
      'about 60 s without a leader, and new partitions fail',
      'new partitions fail',
      'new partitions fail',
    ]);
    expect(assess(loaded(five), five).machines.at(-1)?.if_it_fails.why).toBe('nothing stops');
  });

  it('agrees with the verdict after that failure, also for five replicas', () => {
    const wide = withTables(loaded(five), tableWith('shop.orders', 5));
    const [one, two] = [withBackendsDown(wide, 5), withBackendsDown(wide, 4, 5)];
    expect(verdictOn(one, five)).not.toContain('One more failure');
    expect(assess(two, five).writes.answer).toBe('yes');
    expect(verdictOn(two, five)).toContain('One more failure can stop the writes.');
  });
});

describe('a BE on blacklists', () => {
  it('allows no promise', () => {
    const { verdict, survives_any_loss } = assess(blacklisted(healthy, 2));
    expect(verdict[0]).toBe(
      'analytics takes reads and writes, but the BE on 10.0.0.2 is blacklisted.',
    );
    expect(survives_any_loss).toBe(false);
  });

  it('stops the writes beside a dead BE, unless the leader, which plans them, does not list it', () => {
    const world = withBackendsDown(healthy, 3);
    expect(assess(blacklisted(world, 2)).writes.answer).toBe('no');
    expect(assess(blacklisted(world, 2, [1])).writes.answer).toBe('no');
    expect(assess(blacklisted(world, 2, [2])).writes.answer).toBe('yes');
  });

  it('may hide behind a list that could not be read', () => {
    const world = withBackendsDown(healthy, 3);
    const blacklists_by_fe = { ...world.blacklists_by_fe, [at(1)]: unknownWithReason('no answer') };
    expect(assess({ ...world, blacklists_by_fe }).writes.answer).toBe('unknown');
  });
});

it('a full disk is sure to stop only new partitions, because real nodes have taken loads beyond both limits', () => {
  const [path = ''] =
    three.hosts[1]?.be[0]?.folders.flatMap(({ use, host }) => (use === 'storage' ? host : [])) ??
    [];
  const world = withMachine(healthy, at(2), machine => ({
    ...machine,
    disks: [{ path, free_bytes: 1e9, total_bytes: 1e12, access: 'writable' }],
  }));
  expect(verdictOn(world)).toBe(
    `analytics may fail writes: the health check disk-full fails. Reads work. ${PARTITIONS} fail.`,
  );
});

describe('the quorum', () => {
  it('is lost although the last FE still calls itself the leader', () => {
    const world = withFrontends(withoutService('starrocks-fe', healthy, [2, 3]), () => true, {
      alive: true,
    });
    expect(verdictOn(world)).toBe(
      'analytics cannot take writes: the FEs have no quorum, and 2 of 3 FEs are down. INSERTs and loads fail. Reads may fail too.',
    );
    expect(assess(world).machines.map(({ fe }) => fe)).toEqual(['no quorum', 'down', 'down']);
    expect(cellsOf(world)).toEqual(Array(3).fill('no quorum even now'));
  });

  it('is lost if two FEs have no room for their journal', () => {
    const world = [2, 3].reduce((all, host) => withoutRoom(three, all, at(host)), healthy);
    expect(assess(world).writes.answer).toBe('no');
  });

  it('is lost without a leader only if the FEs are seen to be down', () => {
    const leaderless = { ...healthy, cluster: unknownWithReason('no answer') };
    expect(assess(withoutService('starrocks-fe', leaderless, [2, 3])).writes.answer).toBe('no');
    expect(assess(unreached(leaderless, 2, 3)).writes.answer).toBe('unknown');
  });
});

describe('not seen is neither down nor fine', () => {
  it('a machine that the leader has not missed yet allows no promise', () => {
    const world = unreached(healthy, 3);
    expect(verdictOn(world)).toBe(
      'analytics may fail reads and writes: the FE and the BE on 10.0.0.3 do not answer.',
    );
    expect(cellsOf(world)).toEqual([
      'not known: an FE may be down',
      'not known: an FE may be down',
      'not known: no answer',
    ]);
    expect(assess(world).survives_any_loss).toBe(false);
  });

  it('a leader whose two followers do not answer is unconfirmed', () => {
    expect(assess(unreached(healthy, 2, 3)).machines.map(({ fe }) => fe)).toEqual([
      'unconfirmed',
      'unknown',
      'unknown',
    ]);
  });

  it('a table that could not be listed may have its only replica on a dead BE', () => {
    const world = {
      ...withBackendsDown(healthy, 3),
      table_replication: unknownWithReason('no answer in time'),
    };
    expect(verdictOn(world)).toBe(
      'analytics may fail reads and writes: the BE on 10.0.0.3 is down.',
    );
  });

  it('beside a dead BE, unread blacklists allow no promise that queries survive the next failure', () => {
    const world = {
      ...withBackendsDown(loaded(five), 4),
      lacks_blacklist_privilege: true,
    } as const;
    expect(assess(world, five).machines.at(-1)?.if_it_fails.why).toBe(
      'not known: blacklists not seen',
    );
  });

  it('beside a BE in maintenance, unread blacklists get a caveat and no verdict', () => {
    const desired = cluster([{}, {}, {}, { fe: null }, { fe: null, maintenance: true }]);
    const world = {
      ...withBackendsDown(loaded(five), 5),
      lacks_blacklist_privilege: true,
    } as const;
    expect(assess(world, desired)).toMatchObject({
      state: 'warning',
      verdict: [],
      caveat: expect.any(String),
    });
  });

  it('blacklists that the user may not read allow no promise', () => {
    expect(assess({ ...healthy, lacks_blacklist_privilege: true }).survives_any_loss).toBe(false);
  });

  it('nodes that answer, and that the leader confirms, run although their machines are unseen', () => {
    const world = { ...unreached(healthy, 1, 2, 3), node_answers: healthy.node_answers };
    expect(assess(world).nodes.map(({ running }) => running)).toEqual([3, 3]);
    expect(assess(world).writes.answer).toBe('yes');
  });

  it('tablets that could not be read allow neither a yes nor an alarm', () => {
    const late = unknownWithReason('no answer in time');
    expect(assess({ ...healthy, tablet_health: { totals: late, troubles: late } })).toMatchObject({
      state: 'warning',
      writes: { answer: 'unknown' },
      survives_any_loss: false,
    });
  });

  it('the nodes of a renamed cluster are not asked, and so not called down', () => {
    const unseen: World = {
      ...[1, 2, 3].reduce(
        (all, host) =>
          withMachine(all, at(host), machine => ({
            ...machine,
            containers: [],
            neighbour_cluster: 'old',
          })),
        healthy,
      ),
      cluster: unknownWithReason('no FE to ask'),
      node_answers: Object.fromEntries(
        Object.keys(healthy.node_answers).map(key => [key, knownValue(false)]),
      ),
    };
    expect(assess(unseen)).toMatchObject({
      verdict: [
        'It is not known whether analytics takes reads and writes: its machines belong to the cluster old.',
      ],
      nodes: [],
    });
  });

  it('a new machine does not prove that no cluster runs on those that did not answer', () => {
    const { hosts, ...world } = emptyWorld(three);
    const unseen = {
      ...world,
      hosts: { ...hosts, [at(1)]: unknownWithReason('it does not answer') },
    };
    expect(assess(unseen)).toMatchObject({ state: 'unknown', reads: { answer: 'unknown' } });
  });

  it('a cluster before its first deploy has no trouble', () => {
    expect(assess(emptyWorld(three))).toMatchObject({ state: 'not-deployed', verdict: [] });
  });
});

describe('unfinished work', () => {
  it('is a state of its own, and its advice is the first step', () => {
    expect(assess(withStoppedUpgrade(three, healthy))).toMatchObject({
      state: 'unfinished',
      verdict: [
        'analytics takes reads and writes. The upgrade to 4.1.8 stopped at node 3 of 6.',
        'Deploy to finish it, or revert.',
      ],
      first_step: { hint: 'Deploy to finish it, or revert.' },
    });
  });

  it('must be reverted, and not finished, if its change has left no leader', () => {
    const ofDiagnoses = [{ hint: 'Revert it.', ways_out: [[{ edit: 'revert-commit' }]] }] as const;
    const verdictWithDiagnosis = (world: World) =>
      assessDeclaredCluster(readOnlyView(three, world), { ofDiagnoses, ofFindings: [] }).verdict;
    const led = withStoppedUpgrade(three, healthy);
    const leaderless = { ...led, cluster: unknownWithReason('no FE leads') };

    expect(verdictWithDiagnosis(leaderless)).toContain('Revert that change, and deploy.');
    expect(verdictWithDiagnosis(led)).toContain('Deploy to finish it, or revert.');
    expect(assess(leaderless).verdict).toContain('Deploy to finish it, or revert.');
  });

  it('is named after a cancellation, which leaves the rest unknown', () => {
    expect(
      assessAfterCutOff(readOnlyView(three, withStoppedUpgrade(three, healthy))).verdict,
    ).toEqual([
      'It is not known whether analytics takes reads and writes: this run ended before it could look again.',
      'The upgrade to 4.1.8 stopped at node 3 of 6.',
      'Deploy to finish it, or revert.',
    ]);
  });

  it('comes after the effect on clients', () => {
    expect(verdictOn(withBackendsDown(withStoppedUpgrade(three, healthy), 2, 3))).toMatch(
      /^analytics cannot take writes: .* The upgrade to 4\.1\.8 stopped at node 3 of 6\./,
    );
  });
});
