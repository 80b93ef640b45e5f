import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { buildView, EMPTY_RUN_PROGRESS } from '#deploy/planner/world/cluster-view.ts';
import type { TableReplication } from '#deploy/planner/world/replicas/replica-map.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  machineOf,
  meets,
  rowsOf,
  skippedBy,
  stopped,
  story,
  tableWith,
  uploaded,
  withBackends,
  withLateReplicas,
  withMachine,
  withRows,
  withTables,
  withUnhealthy,
} from '../../plan/worlds.ts';

const four = cluster([{}, {}, {}, { fe: null }]);
const three = cluster([{}, {}, {}]);

const withTablets = (world: World, host: string, tablet_num: number): World =>
  withBackends(world, host, { tablet_num });

describe('a BE whose storage is gone', () => {
  const all = cluster([{}, {}, {}, {}]);
  const lost = (tablets: number, unhealthy: number | null = 0, world = deployed(all)): World => {
    const dead = withTablets(stopped(world, '10.0.0.4', 'starrocks-be'), '10.0.0.4', tablets);
    const emptied = withMachine(dead, '10.0.0.4', machine => ({
      ...machine,
      be: { 'starrocks-be': { storage: 'empty', cluster_id: null, joined_cluster_id: 'new' } },
    }));
    return unhealthy === null ? withLateReplicas(emptied) : withUnhealthy(emptied, unhealthy);
  };

  const cutOff = (world: World): World => ({
    ...world,
    hosts: { ...world.hosts, '10.0.0.3': unknownWithReason('cut off') },
  });

  it('is replaced only after another BE that is down has been started', () => {
    expect(story(all, lost(0, 0, stopped(deployed(all), '10.0.0.3', 'starrocks-be')))).toEqual([
      ['start starrocks-be on 10.0.0.3'],
      ['remove starrocks-be on 10.0.0.4'],
      ['add starrocks-be on 10.0.0.4'],
    ]);
  });

  it('is dropped and added again as a new BE if no tablet needs it', () => {
    const world = lost(0);
    const { waves, worldAfter } = simulateRun(all, world, everything);
    expect(waves.map(wave => wave.steps.map(step => step.operations.map(one => one.kind)))).toEqual(
      [[['stop', 'retire', 'sql']], [['activate', 'sql']]],
    );
    expect(rowsOf(worldAfter).backends.map(row => [row.host, row.alive])).toContainEqual([
      '10.0.0.4',
      true,
    ]);
    expect(makePlan(all, worldAfter, everything).waves).toEqual([]);
  });

  it.each([
    ['while tablets count on it', lost(3)],
    ['while some tablet is not whole', lost(0, 2)],
    ['while nobody knows whether tablets are whole', lost(0, null)],
    [
      'where the others are too few for every replica',
      cutOff(lost(0, 0, stopped(deployed(all), '10.0.0.3', 'starrocks-be'))),
    ],
  ])('is not replaced (E_STORAGE_LOST) %s', (_when, world) => {
    const { waves } = makePlan(all, world, everything);
    expect([waves, skippedBy(all, world).map(one => one.code)]).toEqual([[], ['E_STORAGE_LOST']]);
  });
});

describe('a BE that is removed from cluster.yaml', () => {
  it('is decommissioned first, and dropped from StarRocks only after its container is removed', () => {
    const world = withTablets(becomes(three, four), '10.0.0.4', 12);
    const { waves, worldAfter } = simulateRun(three, world, everything);
    expect(waves.map(wave => wave.steps.map(step => step.operations.map(one => one.kind)))).toEqual(
      [[['writeRecord', 'sql']], [['stop', 'removeContainer', 'retire', 'sql']]],
    );
    expect(story(three, world)).toEqual([
      ['drain starrocks-be on 10.0.0.4'],
      ['remove starrocks-be on 10.0.0.4'],
    ]);
    expect(rowsOf(worldAfter).backends.map(row => row.host)).toEqual([
      '10.0.0.1',
      '10.0.0.2',
      '10.0.0.3',
    ]);
  });

  it('is not dropped while it holds a tablet: the run waits and reports no error', () => {
    const draining = withBackends(withTablets(becomes(three, four), '10.0.0.4', 12), '10.0.0.4', {
      system_decommissioned: true,
      alive: false,
    });
    // With two BEs away, nobody can take its tablets.
    const stuck = stopped(draining, '10.0.0.3', 'starrocks-be');
    const without = {
      ...stuck,
      hosts: { ...stuck.hosts, '10.0.0.3': unknownWithReason('cut off') },
    };
    const { waves, problems, isStuckWaiting } = simulateRun(three, without, everything);
    expect([waves, problems, isStuckWaiting]).toEqual([[], [], true]);
  });

  it('is kept if too few other BEs are up to hold every replica', () => {
    const world = stopped(becomes(three, four), '10.0.0.3', 'starrocks-be');
    const cut = { ...world, hosts: { ...world.hosts, '10.0.0.3': unknownWithReason('cut off') } };
    expect(makePlan(three, cut, everything).postponed.map(one => one.code)).toEqual(['E_GATE']);
  });

  describe('while a table has more replicas than BEs would remain', () => {
    const two = cluster([{}, {}, { be: 0 }], { default_replication_num: 2 });
    const keptBy = (...tables: readonly TableReplication[]) =>
      makePlan(
        two,
        withTables(becomes(two, cluster([{}, {}, {}])), tableWith('sales.notes', 2), ...tables),
        everything,
      ).postponed;
    const orders = tableWith('sales.orders', 3);

    it('is kept, and the plan names the statement that lowers the replica count', () => {
      expect(keptBy()).toEqual([]);
      expect(keptBy(orders)).toMatchSnapshot([
        { code: 'E_TABLE_REPLICAS', host: '10.0.0.3', step: 'plan' },
      ]);
    });

    it('is kept, and the plan lists statements for each table, for existing and future partitions', () => {
      const [problem] = keptBy(
        { ...orders, kind: 'partitioned' },
        { ...orders, table: 'odd name', kind: 'whole' },
        { ...orders, table: 'by_day', kind: 'view' },
      );
      expect(problem?.message).toContain(
        'need more replicas: sales.orders (3), sales.odd name (3), sales.by_day (3).',
      );
      expect(problem?.detail).toEqual([
        'ALTER TABLE `sales`.`orders` MODIFY PARTITION (*) SET ("replication_num" = "2");',
        'ALTER TABLE `sales`.`orders` SET ("default.replication_num" = "2");',
        'ALTER TABLE `sales`.`odd name` MODIFY PARTITION (*) SET ("replication_num" = "2");',
        '-- Drop the materialized view `sales`.`by_day`, and create it again with "replication_num" = "2".',
      ]);
    });
  });

  it('is kept if its data does not fit on the other BEs', () => {
    const sized = (used: string) =>
      withRows(withTablets(becomes(three, four), '10.0.0.4', 12), rows => ({
        ...rows,
        backends: rows.backends.map(row => ({
          ...row,
          raw_columns: {
            DataUsedCapacity: row.host === '10.0.0.4' ? used : '1.000 TB',
            AvailCapacity: '100.000 GB',
          },
        })),
      }));
    const { postponed } = makePlan(three, sized('301.000 GB'), everything);
    expect(postponed).toMatchSnapshot([{ code: 'E_GATE', host: '10.0.0.4' }]);
    expect(makePlan(three, sized('299.000 GB'), everything).postponed).toEqual([]);
  });

  it('waits until a new leader knows the disks, but not for ever', () => {
    const raw_columns = {
      DataUsedCapacity: '0.000 B',
      AvailCapacity: '1.000 TB',
      MaxDiskUsedPct: '0.00 %',
    };
    const world = withRows(withTablets(becomes(three, four), '10.0.0.4', 12), rows => ({
      ...rows,
      backends: rows.backends.map(row => ({ ...row, raw_columns })),
    }));
    const next = (...abandoned_waits_and_tools: string[]) => {
      const progress = { ...EMPTY_RUN_PROGRESS, abandoned_waits_and_tools };
      return decideNext(buildView({ desired: three, world, request: everything, progress }));
    };
    const reason = 'the BEs have reported their disks';

    expect(next()).toMatchObject({ kind: 'wait', reason, optional: true });
    expect(next(reason)).toMatchObject({ steps: [{ action: 'drain' }] });
    expect(makePlan(three, world, everything).waves[0]).toMatchObject({
      steps: [{ action: 'drain' }],
    });
  });

  describe('while a BE that stays has not reported its disks', () => {
    const reported = {
      DataUsedCapacity: '100.000 GB',
      AvailCapacity: '1.000 GB',
      MaxDiskUsedPct: '99.00 %',
    };
    const placeholder = {
      DataUsedCapacity: '0.000 B',
      AvailCapacity: '1.000 B',
      MaxDiskUsedPct: '0.00 %',
    };
    const firstWave = (world: World) => {
      const backends = rowsOf(world).backends.map(row => ({
        ...row,
        tablet_num: 12,
        raw_columns: row.host === '10.0.0.3' ? placeholder : reported,
      }));
      const { waves } = makePlan(
        three,
        withRows(world, rows => ({ ...rows, backends })),
        everything,
      );
      return waves[0]?.steps.map(({ action, host }) => `${action} ${host}`);
    };

    it('is drained in the plan, which leaves the check for room to the run', () => {
      expect(firstWave(becomes(three, four))).toEqual(['drain 10.0.0.4']);
    });

    it('is drained together with a dead one, whose replicas it would get otherwise', () => {
      const five = cluster([{}, {}, {}, { fe: null }, { fe: null }]);
      const world = stopped(becomes(three, five), '10.0.0.5', 'starrocks-be');

      expect(firstWave(world)).toEqual(['drain 10.0.0.4', 'drain 10.0.0.5']);
    });
  });

  it.each(['DataUsedCapacity', 'AvailCapacity'])('is kept if %s cannot be read', column => {
    const raw_columns = {
      DataUsedCapacity: '1.000 GB',
      AvailCapacity: '100.000 GB',
      [column]: 'N/A',
    };
    const unread = withRows(withTablets(becomes(three, four), '10.0.0.4', 12), rows => ({
      ...rows,
      backends: rows.backends.map(row => ({ ...row, raw_columns })),
    }));
    const { postponed } = makePlan(three, unread, everything);
    expect(postponed).toMatchObject([{ code: 'E_GATE', host: '10.0.0.4' }]);
    expect(JSON.stringify(postponed)).toContain(`no readable ${column}`);
  });

  it('has its decommission cancelled when cluster.yaml lists it again', () => {
    const draining = withBackends(deployed(four), '10.0.0.4', { system_decommissioned: true });
    expect(story(four, draining)).toEqual([['cancel the drain of starrocks-be on 10.0.0.4']]);
    const cut = {
      ...draining,
      hosts: { ...draining.hosts, '10.0.0.4': unknownWithReason('cut off') },
    };
    expect(story(four, cut)).toEqual([]);
    expect(simulateRun(four, draining, everything).worldAfter.hosts['10.0.0.4']).toMatchObject({
      value: { be: { 'starrocks-be': expect.not.objectContaining({ drain: expect.anything() }) } },
    });
  });

  describe('and listed again with new settings once it is empty', () => {
    const changed = (default_replication_num: number) =>
      cluster([{}, {}, {}, { fe: null, be_conf: 'x' }], { default_replication_num });
    const drained = (world: World): World =>
      withBackends(withTablets(world, '10.0.0.4', 0), '10.0.0.4', { system_decommissioned: true });
    const expected = [
      ['restart starrocks-be on 10.0.0.4'],
      ['cancel the drain of starrocks-be on 10.0.0.4'],
    ];

    it('restarts before its decommission is cancelled, even while another BE is down', () => {
      const desired = changed(3);
      const down = stopped(
        uploaded(desired, meets(desired, deployed(four))),
        '10.0.0.3',
        'starrocks-be',
      );
      const cut = { ...down, hosts: { ...down.hosts, '10.0.0.3': unknownWithReason('cut off') } };
      expect(story(desired, drained(cut))).toEqual(expected);
    });

    it('restarts without an outage, though each tablet has one replica', () => {
      const desired = changed(1);
      expect(story(desired, drained(uploaded(desired, meets(desired, deployed(four)))))).toEqual(
        expected,
      );
    });
  });

  it('is removed by SQL alone if its machine is unreachable', () => {
    const world = becomes(three, four);
    const gone = { ...world, hosts: { ...world.hosts, '10.0.0.4': unknownWithReason('cut off') } };
    const { waves } = simulateRun(three, gone, everything);
    expect(
      waves.flatMap(wave => wave.steps).map(step => step.operations.map(one => one.kind)),
    ).toEqual([['sql'], ['sql']]);
  });

  it('is decommissioned before other BEs restart if its machine is unreachable', () => {
    const other = cluster([{ be_conf: 'x' }, {}, {}]);
    const world = withTablets(becomes(other, four), '10.0.0.4', 12);
    const answers = Object.entries(world.node_answers).filter(
      ([key]) => !key.startsWith('10.0.0.4/'),
    );
    const hosts = { ...world.hosts, '10.0.0.4': unknownWithReason('cut off') };
    const gone = { ...world, hosts, node_answers: Object.fromEntries(answers) };
    expect(story(other, gone).slice(1)).toEqual([
      ['drain starrocks-be on 10.0.0.4'],
      ['restart starrocks-be on 10.0.0.1'],
      ['remove starrocks-be on 10.0.0.4'],
    ]);
  });

  it('does not count as a spare: restarting the only remaining BE still needs allow_outage', () => {
    const [two, one] = [
      cluster([{}, { fe: null }], { default_replication_num: 1 }),
      cluster([{ be_conf: 'x' }], { default_replication_num: 1 }),
    ];
    const world = withTablets(becomes(one, two), '10.0.0.2', 12);
    const answers = Object.entries(world.node_answers).filter(
      ([key]) => !key.startsWith('10.0.0.2/'),
    );
    const hosts = { ...world.hosts, '10.0.0.2': unknownWithReason('cut off') };
    const { postponed } = makePlan(
      one,
      { ...world, hosts, node_answers: Object.fromEntries(answers) },
      everything,
    );
    expect(postponed.map(({ code }) => code)).toEqual(['E_OUTAGE']);
    const allowed = { ...one, allow_outage: true };
    expect(
      story(allowed, { ...world, hosts, node_answers: Object.fromEntries(answers) }).slice(1),
    ).toEqual([
      ['drain starrocks-be on 10.0.0.2'],
      ['remove starrocks-be on 10.0.0.2'],
      ['restart starrocks-be on 10.0.0.1'],
    ]);
  });

  it('is decommissioned although three other decommissions are already running', () => {
    const eight = cluster([{}, {}, {}, ...Array.from({ length: 5 }, () => ({ fe: null }))]);
    const world = ['10.0.0.4', '10.0.0.5', '10.0.0.6'].reduce(
      (before, host) =>
        withBackends(before, host, { system_decommissioned: true, tablet_num: 100 }),
      becomes(three, eight),
    );
    expect(makePlan(three, world, everything).waves[0]?.steps.map(step => step.action)).toEqual([
      'drain',
      'drain',
    ]);
  });

  it('is removed without touching the other nodes of its machine', () => {
    const two = cluster([{ be: 2 }, {}, {}]);
    expect(story(three, becomes(three, two))).toEqual([
      ['drain starrocks-be-1 on 10.0.0.1'],
      ['remove starrocks-be-1 on 10.0.0.1'],
    ]);
  });

  it('has its container removed by the next run if somebody dropped the BE by hand', () => {
    const two = cluster([{ be: 2 }, {}, {}]);
    const world = becomes(three, two);
    const dropped = withRows(world, rows => ({
      ...rows,
      backends: rows.backends.filter(row => row.heartbeat_port !== 9051),
    }));
    expect(story(three, dropped)[0]).toEqual(['remove starrocks-be-1 on 10.0.0.1']);
  });
});

describe('an FE that is removed from cluster.yaml', () => {
  const five = cluster([{}, {}, {}, { be: 0 }, { be: 0 }]);

  const forgotten = [1, 2, 3].map(at => `save the list of FEs on 10.0.0.${at}`);

  it('is stopped and then dropped, one FE at a time', () => {
    expect(story(three, becomes(three, five))).toEqual([
      ['stop starrocks-fe on 10.0.0.4'],
      ['remove starrocks-fe on 10.0.0.4'],
      ['stop starrocks-fe on 10.0.0.5'],
      ['remove starrocks-fe on 10.0.0.5'],
      forgotten,
    ]);
  });

  it('has its metadata moved aside and its container removed before it is dropped from StarRocks', () => {
    const { waves } = simulateRun(three, becomes(three, five), everything);
    expect(waves[1]?.steps[0]?.operations.map(one => one.kind)).toEqual([
      'stop',
      'asideMetadata',
      'removeContainer',
      'sql',
    ]);
  });

  it('is removed after the other removed FEs if it is the leader', () => {
    const was = withRows(becomes(three, five), rows => ({
      ...rows,
      leader: '10.0.0.4',
      frontends: rows.frontends.map(row => ({
        ...row,
        role: row.host === '10.0.0.4' ? ('LEADER' as const) : ('FOLLOWER' as const),
      })),
    }));
    expect(story(three, was)).toEqual([
      ['stop starrocks-fe on 10.0.0.5'],
      ['remove starrocks-fe on 10.0.0.5'],
      ['stop starrocks-fe on 10.0.0.4'],
      ['remove starrocks-fe on 10.0.0.4'],
      forgotten,
    ]);
  });

  it('is kept if the other followers would have no quorum', () => {
    const world = stopped(
      becomes(three, cluster([{}, {}, {}, { be: 0 }])),
      '10.0.0.3',
      'starrocks-fe',
    );
    const cut = { ...world, hosts: { ...world.hosts, '10.0.0.3': unknownWithReason('cut off') } };
    const { waves, postponed } = makePlan(three, cut, everything);
    expect([waves, postponed.map(one => one.code)]).toEqual([[], ['E_GATE']]);
  });

  it('is removed only after the other FEs have restarted if another follower is unreachable', () => {
    const five = cluster([{}, {}, {}, {}, {}]);
    const four = cluster([{ fe_conf: 'x' }, {}, {}, {}]);
    const world = becomes(four, five);
    const answers = Object.entries(world.node_answers).filter(
      ([key]) => !key.startsWith('10.0.0.3/'),
    );
    const hosts = { ...world.hosts, '10.0.0.3': unknownWithReason('cut off') };
    expect(
      story(four, { ...world, hosts, node_answers: Object.fromEntries(answers) }).slice(1, 4),
    ).toEqual([
      ['restart starrocks-fe on 10.0.0.1'],
      ['stop starrocks-fe on 10.0.0.5'],
      ['remove starrocks-fe on 10.0.0.5'],
    ]);
  });

  it('is kept if the state of the only remaining FE is unknown', () => {
    const alone = cluster([{}, { fe: null }, { fe: null }]);
    const two = becomes(alone, cluster([{}, {}, { fe: null }]));
    const cut = {
      ...two,
      hosts: { ...two.hosts, '10.0.0.1': unknownWithReason('cut off') },
      node_answers: { ...two.node_answers, '10.0.0.1/starrocks-fe': unknownWithReason('cut off') },
    };
    const { waves, postponed } = makePlan(alone, cut, everything);
    expect([waves, postponed.map(one => one.code)]).toEqual([[], ['E_GATE']]);
  });

  it('is removed only after the other FEs have restarted if they need its vote for the majority', () => {
    const two = cluster([{ fe_conf: 'x' }, { fe_conf: 'x' }, { fe: null }]);
    const world = uploaded(two, becomes(two, three));
    expect(story(two, world).slice(0, 4)).toEqual([
      ['restart starrocks-fe on 10.0.0.2'],
      ['restart starrocks-fe on 10.0.0.1'],
      ['stop starrocks-fe on 10.0.0.3'],
      ['remove starrocks-fe on 10.0.0.3'],
    ]);
  });

  it('is dropped despite an unreachable machine only once the leader shows it dead', () => {
    const world = becomes(three, cluster([{}, {}, {}, { be: 0 }]));
    const cut = { ...world, hosts: { ...world.hosts, '10.0.0.4': unknownWithReason('cut off') } };
    expect(makePlan(three, cut, everything).postponed.map(one => one.code)).toEqual([
      'E_UNREACHABLE',
    ]);
    const dead = withRows(cut, rows => ({
      ...rows,
      frontends: rows.frontends.map(row =>
        row.host === '10.0.0.4' ? { ...row, alive: false } : row,
      ),
    }));
    // The FE still answers, so the leader's word does not suffice.
    expect(story(three, dead)).toEqual([['later: E_UNREACHABLE 10.0.0.4']]);
    const { '10.0.0.4/starrocks-fe': _, ...node_answers } = dead.node_answers;
    expect(story(three, { ...dead, node_answers })).toEqual([
      ['remove starrocks-fe on 10.0.0.4'],
      forgotten,
    ]);
  });

  it('is kept while another removed FE is unreachable, and the plan names that machine', () => {
    const two = cluster([{}, {}, { fe: null }]);
    const world = becomes(two, cluster([{}, {}, { fe: null }, { be: 0 }, { be: 0 }]));
    const lost = unknownWithReason('cut off');
    const cut = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.5': lost },
      node_answers: { ...world.node_answers, '10.0.0.5/starrocks-fe': lost },
    };
    const { postponed } = makePlan(two, cut, everything);
    expect(postponed.map(one => [one.code, one.host])).toEqual([['E_UNREACHABLE', '10.0.0.5']]);
  });

  it('is stopped only after its replacement has joined', () => {
    const before = cluster([{}, {}, {}, { fe: null }]);
    const after = cluster([{}, {}, { fe: null }, {}]);
    const titles = story(after, becomes(after, before)).flat();
    expect(titles.indexOf('join starrocks-fe on 10.0.0.4')).toBeLessThan(
      titles.indexOf('stop starrocks-fe on 10.0.0.3'),
    );
    expect(titles).toContain('remove starrocks-fe on 10.0.0.3');
  });
});

describe('an FE whose role changes', () => {
  const observing = cluster([{}, {}, {}, { fe: 'observer' }]);
  const voting = cluster([{}, {}, {}, {}]);

  it('is removed and joins again, from follower to observer and the other way round', () => {
    const [to, from] = [becomes(voting, observing), becomes(observing, voting)];
    const order = [
      ['prepare 10.0.0.4'],
      ['stop starrocks-fe on 10.0.0.4'],
      ['take starrocks-fe on 10.0.0.4 out, to change its role'],
      ['join starrocks-fe on 10.0.0.4'],
    ];
    expect(story(voting, to).slice(0, 4)).toEqual(order);
    expect(story(observing, from).slice(0, 4)).toEqual(order);
    const { worldAfter } = simulateRun(observing, from, everything);
    expect(rowsOf(worldAfter).frontends.map(row => row.role)).toEqual([
      'LEADER',
      'FOLLOWER',
      'FOLLOWER',
      'OBSERVER',
    ]);
  });

  it('is stopped before it is dropped and joins again, also if it is the leader', () => {
    const after = cluster([{ fe: 'observer' }, {}, {}, {}], { master_host: '10.0.0.2' });
    const titles = story(after, becomes(after, voting)).flat();
    expect(titles.slice(0, 4)).toEqual([
      'prepare 10.0.0.1',
      'stop starrocks-fe on 10.0.0.1',
      'take starrocks-fe on 10.0.0.1 out, to change its role',
      'join starrocks-fe on 10.0.0.1',
    ]);
  });
});

describe('an FE that somebody dropped by hand', () => {
  it('has its old metadata moved aside before it joins again', () => {
    const world = withRows(deployed(three), rows => ({
      ...rows,
      frontends: rows.frontends.filter(row => row.host !== '10.0.0.3'),
    }));
    expect(story(three, world)).toEqual([
      ['move the metadata on 10.0.0.3 aside'],
      ['join starrocks-fe on 10.0.0.3'],
    ]);
  });
});

describe('followers that have lost their metadata', () => {
  const wiped = (world: World, address: string): World =>
    withMachine(stopped(world, address, 'starrocks-fe'), address, machine => ({
      ...machine,
      fe: { ...machine.fe, metadata: 'empty', cluster_id: null },
    }));

  it('join again one by one while the intact ones have a quorum', () => {
    expect(story(three, wiped(deployed(three), '10.0.0.2'))).toEqual([
      ['join starrocks-fe on 10.0.0.2'],
    ]);
  });

  it('do not rejoin if they were the majority, even though a leader answers (E_MAJORITY_LOST)', () => {
    const world = wiped(wiped(deployed(three), '10.0.0.2'), '10.0.0.3');
    expect(makePlan(three, world, everything).problems.map(one => one.code)).toEqual([
      'E_MAJORITY_LOST',
    ]);
  });

  it('keep the partial metadata of an interrupted join until a majority lets them join again', () => {
    const cutOff = withMachine(
      stopped(deployed(three), '10.0.0.3', 'starrocks-fe'),
      '10.0.0.3',
      machine => ({
        ...machine,
        fe: { ...machine.fe, state: { ...machine.fe.state, joining: true } },
      }),
    );
    expect(story(three, cutOff)).toEqual([
      ['move the metadata on 10.0.0.3 aside'],
      ['join starrocks-fe on 10.0.0.3'],
    ]);
    const away = {
      ...cutOff,
      hosts: { ...cutOff.hosts, '10.0.0.1': unknownWithReason('it is in maintenance') },
    };
    const world = {
      ...away,
      node_answers: {
        ...away.node_answers,
        '10.0.0.1/starrocks-fe': unknownWithReason('not asked'),
      },
    };
    const { waves, problems } = makePlan(three, world, everything);
    expect([waves, problems.map(one => one.code)]).toEqual([[], ['E_MAJORITY_LOST']]);
    expect(problems[0]?.message).toContain(
      'has metadata of an interrupted join and cannot join again: 1 of 3',
    );
  });

  it('are not replaced by a new cluster when nobody leads', () => {
    const two = wiped(wiped(deployed(three), '10.0.0.2'), '10.0.0.3');
    const world = { ...two, cluster: unknownWithReason('no leader') };
    const { waves, problems } = makePlan(three, world, everything);
    expect([waves, problems.map(one => [one.code, one.hint.includes('recover --lost')])]).toEqual([
      [],
      [['E_MAJORITY_LOST', true]],
    ]);
  });

  describe('while the only other FE is stopped', () => {
    const [one, two] = [cluster([{}, { fe: null }]), cluster([{}, {}])];
    const withoutLeader = (world: World): World => ({
      ...stopped(world, '10.0.0.1', 'starrocks-fe'),
      cluster: unknownWithReason('no leader'),
    });
    const pruned = (world: World): World =>
      withMachine(world, '10.0.0.2', machine => ({
        ...machine,
        containers: machine.containers.filter(({ service }) => service !== 'starrocks-fe'),
      }));
    const unlisted = (world: World): World =>
      withMachine(world, '10.0.0.1', machine => ({
        ...machine,
        fe: { ...machine.fe, state: { ...machine.fe.state, peers: [] } },
      }));

    it('do not count as voters if a deploy has removed them: the other FE starts, and they join again', () => {
      const removal = { ...one, allow_outage: true };
      const { worldAfter } = simulateRun(removal, becomes(removal, two), everything);
      expect(machineOf(worldAfter, '10.0.0.2').fe.state.joined_cluster_id).not.toBeNull();
      const titles = story(
        two,
        withoutLeader({ ...meets(two, worldAfter), leaving_hosts: [] }),
      ).flat();
      expect(titles.filter(title => !/^(prepare|refresh|save)/.test(title))).toEqual([
        'start starrocks-fe on 10.0.0.1',
        'join starrocks-fe on 10.0.0.2',
      ]);
    });

    it.each([
      ['the other FE lists them', pruned],
      ['they still have a container', unlisted],
    ])('count as voters if %s (E_MAJORITY_LOST)', (_, change) => {
      const world = withoutLeader(change(wiped(deployed(two), '10.0.0.2')));
      expect(story(two, world).at(-1)).toEqual(['E_MAJORITY_LOST']);
    });
  });
});
