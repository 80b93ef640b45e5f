import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { knownValue, mapKnown, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { judgeHealth } from '#compiler/health/health-checks.ts';
import { gateToStopBackends } from '#deploy/planner/rules/restarts/backend-waves.ts';
import { buildView, initialRunProgress, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { whyGateFails } from '#deploy/planner/world/gates/gates.ts';
import { clusterFactsOf } from '#deploy/planner/world/health/health-facts.ts';
import type { BackendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import {
  allTabletGroups,
  countTabletsIn,
  countUnhealthyTablets,
  tablesOfGroups,
} from '#deploy/planner/world/replicas/replica-map.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { LiveCluster } from '#deploy/remote/starrocks/live-cluster.ts';
import type { ReplicaDepth } from '#deploy/remote/starrocks/tablets/read-replica-map.ts';
import { SHOW_STATISTIC } from '#deploy/remote/starrocks/tablets/statistic.ts';
import {
  cluster,
  deployed,
  everything,
  rowsOf,
  tabletOn,
  tableWith,
  withRows,
  withTablets,
} from '../../../planner/plan/worlds.ts';
import { type Answer, fakeFe } from '../fake-fe.ts';
import { recordedReplicaAnswers, TROUBLED } from '../recorded-replicas.ts';
import { recordedText } from '../recorded-troubles.ts';

const plain = cluster([{}, {}, {}, {}]);
const ALL = ['shop.orders', 'shop.paired', 'shop.rolled', 'shop.totals'];

interface Circumstances {
  /** The troubled BE's row; null if it has none. */
  readonly row?: Partial<BackendRow> | null;
  /** Returns what each BE answers to GET /metrics. Without it, their ports are closed. Null asks for a login. */
  readonly metrics?: (address: string) => string | null;
  readonly querySeconds?: number;
  readonly instead?: (sql: string, recorded: Answer) => Answer | undefined;
}

/** A leader that repeats the answers of a real one. */
async function leaderIn(
  state: string,
  { row = {}, querySeconds = 20, instead, metrics }: Circumstances = {},
) {
  const answers = recordedReplicaAnswers(state);
  const fe = await fakeFe(sql => {
    // Each recorded table has one partition, and only the database shop has tablets.
    const recorded =
      answers.get(sql.replace(/ PARTITION \(.*\)/, '')) ??
      (/dbs\/\d+'/.test(sql) ? [] : { error: `unrecorded: ${sql}` });
    return instead?.(sql, recorded) ?? recorded;
  });
  onTestFinished(() => fe.close());
  const desired = { ...plain, timeouts: { ...plain.timeouts, query: querySeconds } };
  const backend = createServer(({ headers }, response) => {
    const text = metrics?.(headers.host?.split(':')[0] ?? '');
    response.writeHead(text === null ? 401 : 200).end(text);
  });
  await once(backend.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void backend.close());
  const forward = async (_: string, port: number) => {
    if (port === plain.fe_ports.query_port) return fe.connect();
    if (metrics === undefined) throw new Error('refused');
    return connect((backend.address() as AddressInfo).port, '127.0.0.1');
  };
  const routes = {
    findRoute: (address: string) => ({ address, clock_skew_ms: 0, forward }),
    lookUp: async () => undefined,
  };
  const { replicas, statements } = new LiveCluster(
    desired,
    routes,
    { user: 'root', password: null },
    undefined,
  );
  const world = withRows({ ...deployed(plain), table_replication: NOT_READ }, rows => ({
    ...rows,
    backends: rows.backends
      .map((one, at) => ({ ...one, id: `${10_001 + at}`, tablet_num: 9 }))
      .flatMap(one => (one.id !== TROUBLED ? one : row === null ? [] : { ...one, ...row })),
  }));
  const read = async (depth: ReplicaDepth = 'unhealthy'): Promise<World> => ({
    ...world,
    ...(await replicas.read(world, depth)),
  });
  const findings = async () => {
    const seen = { ...world, ...(await replicas.health(world, rowsOf(world))) };
    const found = judgeHealth(
      'cluster',
      clusterFactsOf(readOnlyView(desired, seen), seen.tablet_health),
    );
    return found.map(({ check, message }) => `${check.name}: ${message}`);
  };
  return { fe, replicas, statements, read, findings };
}

function unhealthyTables({ replicas }: World): string[] {
  if (!replicas.known) throw new Error(replicas.reason);
  return tablesOfGroups(replicas.value.unhealthy);
}

/** Returns the BackendIds of the BEs that a new run may stop. */
function mayStop(world: World) {
  const v = buildView({
    desired: plain,
    world,
    request: everything,
    progress: initialRunProgress(world),
  });
  return v.backends
    .filter(node => whyGateFails(gateToStopBackends([node]), v) === null)
    .map(({ row }) => row?.id);
}

/** Changes one column in some rows of a recorded answer. */
function withColumn(
  answer: Answer,
  column: string,
  change: (value: string, row: readonly string[]) => string,
): Answer {
  if (typeof answer !== 'object' || !('sent' in answer)) return answer;
  return {
    ...answer,
    sent: answer.sent.map(row =>
      row.map((value, at) => (answer.columns[at] === column ? change(value, row) : value)),
    ),
  };
}

describe('the replicas that a real FE shows', () => {
  it('let any BE stop while all are healthy, for one statement of each table', async () => {
    const { read, fe } = await leaderIn('healthy');
    expect(mayStop(await read())).toHaveLength(4);
    expect(fe.statements.filter(sql => sql.startsWith('ADMIN'))).toEqual(
      Array(4).fill(expect.stringContaining('!= "OK"')),
    );
  });

  it.each(['bad: marked', 'bad: reported', 'in error state', 'lagging'])(
    'keep the other BEs of a tablet running if one is %s',
    async state => {
      const world = await (await leaderIn(state)).read();
      expect(unhealthyTables(world)).toEqual(ALL);
      expect(mayStop(world)).toEqual([TROUBLED]);
    },
  );

  it('say by how many versions a table lags', async () => {
    expect((await (await leaderIn('lagging')).read()).replicas).toMatchObject({
      value: { versions_behind_by_table: { 'shop.orders': 2, 'shop.totals': 2 } },
    });
  });

  it('are complete on a BE that drains, although StarRocks calls them DEAD', async () => {
    const { read } = await leaderIn('the BE is alive, and', {
      row: { system_decommissioned: true },
      instead: asIntact,
    });
    expect(unhealthyTables(await read())).toEqual([]);
  });

  it.each(['the BE is dropped', 'repairs have begun'])('are missing if %s', async state => {
    expect(
      unhealthyTables(await (await leaderIn(state, { row: null, instead: asIntact })).read()),
    ).toEqual(ALL);
  });

  it('have their places, those of rollups and materialized views too', async () => {
    const world = await (await leaderIn('healthy')).read('all');
    const all = mapKnown(allTabletGroups(world.replicas), groups => [
      tablesOfGroups(groups),
      countTabletsIn(groups),
    ]);
    expect(all).toEqual(knownValue([ALL, 10]));
    expect(world.table_replication).toEqual(
      knownValue(
        [
          tableWith('shop.orders', 3, { kind: 'partitioned' }),
          tableWith('shop.paired', 3, { colocation_group: { name: 'pair', table_count: 1 } }),
          tableWith('shop.rolled', 3),
          tableWith('shop.totals', 3, { kind: 'view' }),
        ].map(table => ({ ...table, is_empty: true })),
      ),
    );
  });
});

/** The rows of single tablets were recorded only for those with a troubled replica. */
function asIntact(sql: string, recorded: Answer): Answer | undefined {
  return /partitions(\/\d+){3}'/.test(sql) && JSON.stringify(recorded).includes('unrecorded')
    ? []
    : undefined;
}

describe('a reading of the replicas', () => {
  it.each<[string, Answer, string]>([
    ['late', 'hang', 'timeouts.query'],
    ['an error', { error: 'Unexpected exception: null' }, 'Unexpected exception'],
  ])('lets no BE stop if the answer for one table is %s', async (_, answer, reason) => {
    const { read } = await leaderIn('healthy', {
      querySeconds: 2,
      instead: sql => (sql.includes('`rolled`') ? answer : undefined),
    });
    const world = await read();
    expect([world.replicas, mayStop(world)]).toEqual([
      { known: false, reason: expect.stringContaining(reason) },
      [],
    ]);
  });

  it('gives no empty list of tables if the query is denied', async () => {
    const { read } = await leaderIn('healthy', {
      instead: () => ({ error: 'Access denied; you need the OPERATE privilege(s) on SYSTEM' }),
    });
    expect((await read()).table_replication.known).toBe(false);
  });

  it('finds bad replicas of tables although a second reader has cleared the count', async () => {
    const { read } = await leaderIn('bad: marked', {
      instead: (_, answer) => withColumn(answer, 'UnhealthyTabletNum', () => '0'),
    });
    expect(unhealthyTables(await read())).toContain('shop.orders');
  });

  it('is unknown while a second reader keeps clearing the list of tablets in error state', async () => {
    const { read } = await leaderIn('in error state', {
      instead: (_, answer) => withColumn(answer, 'ErrorStateTablets', () => '[]'),
    });
    expect((await read()).replicas.known).toBe(false);
  });

  it('remembers tablets in error state that a later count hides', async () => {
    let isHidden = false;
    const { read } = await leaderIn('in error state', {
      instead: (_, answer) =>
        withColumn(answer, 'ErrorStateTabletNum', count => (isHidden ? '0' : count)),
    });
    await read();
    isHidden = true;
    expect(unhealthyTables(await read())).toEqual(ALL);
  });

  it('finds a table by its id if it was renamed meanwhile', async () => {
    const gone = { error: 'Table does not exist or is not OLAP table: orders' };
    const { read } = await leaderIn('bad: marked', {
      instead: (sql, answer) => (sql.includes('`orders`') ? gone : asIntact(sql, answer)),
    });
    expect(unhealthyTables(await read())).toEqual(ALL);
  });

  it('skips tables whose database was dropped after they were listed', async () => {
    const before = recordedReplicaAnswers('lagging');
    const { read } = await leaderIn('the database is dropped', {
      instead: sql => (/'\/(dbs(\/\d+)?|statistic)'/.test(sql) ? before.get(sql) : undefined),
    });
    expect(unhealthyTables(await read())).toEqual([]);
  });

  it('reads a large table in parts, and judges each by the replica count of its own partitions', async () => {
    const partitions = [3, 3, 3, 4].map((count, at) => ({
      PartitionId: `${at}`,
      PartitionName: `p${at}`,
      ReplicationNum: `${count}`,
      Buckets: '800',
      VisibleVersion: '1',
    }));
    const isOfOrders = (sql: string, answer: Answer) =>
      sql.endsWith("/partitions'") && JSON.stringify(answer).includes('"p1"');
    const { read, fe } = await leaderIn('healthy', {
      instead: (sql, answer) => (isOfOrders(sql, answer) ? partitions : undefined),
    });
    expect(countUnhealthyTablets((await read('all')).replicas)).toEqual(knownValue(2));
    expect(fe.statements.flatMap(sql => /`orders` PARTITION (.*)/.exec(sql)?.[1] ?? [])).toEqual([
      '(`p0`, `p1`)',
      '(`p2`)',
      '(`p3`)',
    ]);
  });

  it('is followed by polls that ask only the unhealthy tables, and never the count', async () => {
    const { read, replicas, fe } = await leaderIn('lagging');
    const world = await read();
    fe.statements.length = 0;
    await replicas.poll(withTablets(world), 'unhealthy');
    expect(fe.statements).toEqual([]);
    await replicas.poll(withTablets(world, tabletOn([1])), 'unhealthy');
    expect(fe.statements).toEqual(
      ['`orders`', '/partitions', '`orders`'].map(part => expect.stringContaining(part)),
    );
  });
});

describe('a table with one replica that was empty', () => {
  async function leaderWithEmptyTables() {
    const partitions = { version: '1' };
    const leader = await leaderIn('healthy', {
      instead: (sql, answer) => {
        if (sql.startsWith('ALTER')) return [];
        const thin = withColumn(answer, 'ReplicationNum', () => '1');
        return withColumn(thin, 'VisibleVersion', () => partitions.version);
      },
    });
    return { ...leader, partitions, world: await leader.read() };
  }

  it('shows its first rows at the next gate', async () => {
    const { replicas, partitions, world } = await leaderWithEmptyTables();
    const countEmpty = async () =>
      mapKnown(
        (await replicas.read(world, 'unhealthy')).table_replication,
        tables => tables.filter(table => table.is_empty).length,
      );

    expect(await countEmpty()).toEqual(knownValue(4));
    partitions.version = '2';
    expect(await countEmpty()).toEqual(knownValue(0));
  });

  it.each([
    ['1', 1],
    ['2', 0],
  ])('gets at the version %s this many statements without consent: %i', async (version, count) => {
    const { statements, partitions, world, fe } = await leaderWithEmptyTables();
    const tables = [tableWith('shop.rolled', 1, { is_empty: true })];

    partitions.version = version;
    await statements.apply(
      { kind: 'raiseReplicas', tables, replicas: 3, only_if_empty: ['shop.rolled'] },
      {},
      world.cluster,
    );

    expect(fe.statements.filter(sql => sql.startsWith('ALTER'))).toHaveLength(count);
  });
});

describe('a further reading of a large catalog', () => {
  const large = { tablet_num: 300_000 };
  const clean = recordedText('a BE has healthy replicas', 'GET /metrics');
  const damaged = recordedText('a write has met a damaged replica', 'GET /metrics');

  /** The trouble begins after the first count. Returns the tables that the second reading names, and its counts. */
  async function secondReading(state: string, { instead, ...circumstances }: Circumstances) {
    let counts = 0;
    const { read } = await leaderIn(state, {
      row: large,
      ...circumstances,
      instead: (sql, answer) => {
        if (sql === SHOW_STATISTIC && counts++ === 0)
          return recordedReplicaAnswers('healthy').get(sql);
        // Only the troubled tablets have recorded rows of their own.
        if (/partitions(\/\d+){3}'/.test(sql) && !recordedReplicaAnswers(state).has(sql)) return [];
        return instead?.(sql, answer);
      },
    });
    await read();
    return { tables: unhealthyTables(await read()), counts: counts - 1 };
  }

  it('finds bad replicas, those of views too, without the count that locks whole databases', async () => {
    expect(await secondReading('bad: marked', { metrics: () => clean })).toEqual({
      tables: ALL,
      counts: 0,
    });
  });

  it.each<[string, Circumstances]>([
    [
      'one BE has counted one',
      { metrics: address => (address === plain.hosts[2]?.address ? damaged : clean) },
    ],
    ['the BEs lack the metric', { metrics: () => 'starrocks_be_load_bytes 0\n' }],
    ['the BEs do not answer', {}],
    ['a BE is dead', { metrics: () => clean, row: { ...large, alive: false } }],
  ])('finds new replicas in error state if %s', async (_, circumstances) => {
    expect(await secondReading('in error state', circumstances)).toEqual({
      tables: ALL,
      counts: 1,
    });
  });

  it.each([
    [['0', '0', '0', '0'], 0],
    [['0', '1', '0', '0'], 1],
    [['0', '0', '0'], 1],
  ])(
    'asks BEs with a login by SQL, and after the counters %j counts %i times',
    async (values, counts) => {
      const name = 'primary_key_table_error_state_total';
      const rows = values.map((VALUE, at) => ({
        BE_ID: `${10_001 + at}`,
        NAME: name,
        LABELS: '',
        VALUE,
      }));
      const instead = (sql: string) => (sql.includes('be_metrics') ? rows : undefined);
      expect(await secondReading('bad: marked', { metrics: () => null, instead })).toEqual({
        tables: ALL,
        counts,
      });
    },
  );

  it('counts again if the views have too many tablets to ask for each', async () => {
    const instead = (_: string, answer: Answer) => withColumn(answer, 'ReplicaCount', () => '4000');
    expect(await secondReading('bad: marked', { metrics: () => clean, instead })).toEqual({
      tables: ALL,
      counts: 1,
    });
  });
});

describe('the health checks of tablets', () => {
  it('ask for several tables in one round trip, which a gate never does', async () => {
    const { fe, read, findings } = await leaderIn('bad: marked');
    const saved = () => fe.sessions.length + fe.statements.length - fe.roundTrips();
    await read();
    expect(saved()).toBe(0);
    await findings();
    expect(saved()).toBeGreaterThan(3);
  });

  it('count once on a healthy cluster, read the partitions of each table, and list no replica', async () => {
    const { findings, fe } = await leaderIn('healthy');
    expect(await findings()).toEqual([]);
    expect(
      fe.statements.filter(sql => !/'\/(colocation_group|dbs(\/\d+)?)'/.test(sql)).sort(),
    ).toEqual([...Array(5).fill(expect.stringMatching(/\/partitions'$/)), SHOW_STATISTIC]);
  });

  it('name the tables that keep fewer replicas in any partition', async () => {
    const { findings } = await leaderIn('healthy', {
      instead: (_, answer) =>
        withColumn(answer, 'ReplicationNum', (count, row) => (row.includes('p1') ? '1' : count)),
    });
    expect(await findings()).toEqual([
      'few-replicas: 1 table keeps fewer than 3 replicas: shop.orders.',
    ]);
  });

  it('say so if the partitions of a table cannot be read', async () => {
    const { findings } = await leaderIn('healthy', {
      instead: sql =>
        sql.endsWith("/partitions'") ? { error: 'Unexpected exception: null' } : undefined,
    });
    expect(await findings()).toEqual([expect.stringContaining('few-replicas: Could not read')]);
  });

  it.each<[string, string, Circumstances]>([
    ['missing-replicas', 'bad: marked', {}],
    ['missing-replicas', 'the BE is dead for longer', { row: { alive: false } }],
    ['missing-replicas', 'repairs have begun', { row: null }],
    ['replica-error-state', 'in error state', {}],
    ['replicas-differ', 'inconsistent', {}],
  ])('report %s in the real state "%s"', async (check, state, circumstances) => {
    const [first] = await (
      await leaderIn(state, { ...circumstances, instead: asIntact })
    ).findings();
    expect(first).toContain(`${check}:`);
    expect(first).toMatchSnapshot();
  });

  it('name a table as unreadable if all replicas of a tablet are bad', async () => {
    const whole =
      recordedReplicaAnswers('bad: marked').get('ADMIN SHOW REPLICA STATUS FROM `shop`.`orders`') ??
      [];
    const { findings } = await leaderIn('bad: marked', {
      instead: sql =>
        sql.includes('`orders`') ? withColumn(whole, 'IsBad', () => 'true') : undefined,
    });
    expect((await findings())[0]).toBe(
      'unreadable-tablets: 2 tablets have no readable replica, in shop.orders.',
    );
  });
});
