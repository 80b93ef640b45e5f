import { describe, expect, it } from 'vitest';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { parseBackendRows, type SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { readDrains } from '#deploy/remote/starrocks/tablets/read-drains.ts';
import { recordedRows } from '../recorded-troubles.ts';

const PENDING = "SHOW PROC '/cluster_balance/pending_tablets'";
const RUNNING = "SHOW PROC '/transactions/11154/running'";
const [PREPARED, STRANDED] = ['a drain waits for a prepared transaction', 'two dead BEs drain'];

type Answers = Readonly<Record<string, readonly SqlRow[]>>;

const backend = (BackendId: string, change: SqlRow = {}): SqlRow => ({
  ...recordedRows('a BE drains', 'SHOW BACKENDS')[0],
  ...{ BackendId, Alive: 'true', SystemDecommissioned: 'false', TabletNum: '4' },
  ...change,
});
const LEAVES = { SystemDecommissioned: 'true' };

const setting = (Key: string, Value: string): Answers => ({
  [`ADMIN SHOW FRONTEND CONFIG LIKE '${Key}'`]: [{ Key, Value }],
});

/** Reads from a leader that refuses every other statement. */
async function read(backends: readonly SqlRow[], given: Answers) {
  const answers: Answers = {
    "SHOW PROC '/tasks'": recordedRows('a backup uploads', "SHOW PROC '/tasks'"),
    "SHOW PROC '/colocation_group'": [],
    [PENDING]: [],
    "SHOW PROC '/dbs'": [],
    ...setting('partition_recycle_retention_period_secs', '600'),
    ...setting('catalog_trash_expire_second', '86400'),
    'SHOW BACKENDS': backends,
    ...given,
  };
  const sql: SqlConnection = {
    async query(statement) {
      const rows = answers[statement];
      if (rows === undefined) throw new Error(`unexpected: ${statement}`);
      return [...rows];
    },
    close: () => undefined,
  };
  return readDrains({ sql, open: async () => sql }, parseBackendRows(backends));
}

describe('a prepared transaction', () => {
  const backends = [backend('10001', LEAVES), backend('10002', LEAVES), backend('10404')];
  const [crashed = {}] = recordedRows(PREPARED, RUNNING);
  const tablet = (id: string): Answers => ({
    [`SHOW TABLET ${id}`]: [
      {
        DbName: 'live',
        PartitionName: 'crashed',
        DbId: '11154',
        TableId: '7',
        PartitionId: '9',
        IndexId: '8',
      },
    ],
    [`SHOW PROC '/dbs/11154/7/partitions/9/8/${id}'`]: [
      { BackendId: '10404' },
      { BackendId: '10001' },
    ],
  });
  const tablesOf = (id: string, ...tables: string[]): Answers => ({
    [`SHOW PROC '/transactions/11154/running/${id}'`]: tables.map(TableId => ({ TableId })),
  });
  const waiting: Answers = {
    [PENDING]: recordedRows(PREPARED, PENDING),
    ...tablet('12458'),
    ...tablet('12462'),
    [RUNNING]: [crashed],
    ...tablesOf('2195', '7'),
    'SHOW FRONTENDS': [
      { ...recordedRows('healthy', 'SHOW FRONTENDS')[0], LastHeartbeat: '2026-12-30 09:45:17' },
    ],
  };
  const idsWith = async (more: Answers) =>
    (await read(backends, { ...waiting, ...more })).holds_by_backend_id['10001']?.flatMap(hold =>
      hold.kind === 'transactions' ? hold.transactions.map(({ id }) => id) : [],
    );

  it('holds the BE that has the waiting replicas, and is named with its database, label and age', async () => {
    const transaction = {
      id: '2195',
      database: { id: '11154', name: 'live' },
      label: 'flink-b7f1b768-02b2-4497-9dbd-d9070bb58456',
      is_prepared: true,
      is_streamed: true,
      age_seconds: 820,
      seconds_until_timeout: 86_400 - 819,
    };
    expect(await read(backends, waiting)).toEqual({
      is_copying: false,
      holds_by_backend_id: {
        10001: [{ kind: 'transactions', transactions: [transaction] }],
        10002: [],
      },
      clone_error: 'wait txn before 2698 to be finished',
    });
  });

  it.each<[string, SqlRow, string[]]>([
    ['writes to another table', { TransactionId: '2100' }, ['5']],
    ['began after the tablets began to wait', { TransactionId: '2699' }, ['7']],
    ['is seconds old', { TransactionId: '2600', PrepareTime: '2026-12-30 09:45:00' }, ['7']],
    [
      'still loads, and shows no table',
      { TransactionId: '2100', TransactionStatus: 'PREPARE' },
      [],
    ],
  ])('is named without one that %s', async (_, other, tables) => {
    const rows = [{ ...crashed, ...other }, crashed];
    expect(
      await idsWith({ [RUNNING]: rows, ...tablesOf(other['TransactionId'] ?? '', ...tables) }),
    ).toEqual(['2195']);
  });

  it('gives way to one that still loads, once it has ended', async () => {
    const loading = { ...crashed, TransactionId: '2100', TransactionStatus: 'PREPARE' };
    expect(await idsWith({ [RUNNING]: [loading], ...tablesOf('2100') })).toEqual(['2100']);
  });

  it('is not looked for on behalf of a tablet in the recycle bin', async () => {
    const recycled = recordedRows(STRANDED, 'SHOW TABLET 10071');
    expect(await idsWith({ 'SHOW TABLET 12458': recycled, 'SHOW TABLET 12462': recycled })).toEqual(
      [],
    );
  });
});

describe('colocated tables', () => {
  const holdsWith = async (disabled: string) => {
    const { holds_by_backend_id } = await read(
      [backend('10001', LEAVES), backend('1000', LEAVES)],
      {
        "SHOW PROC '/colocation_group'": [
          {
            GroupId: '10002.10034',
            GroupName: '10002_parts',
            TableIds: '10030, 10040',
            TableNames: 'part, partsupp',
          },
        ],
        "SHOW PROC '/colocation_group/10002.10034'": [{ BackendIds: '10002, 10004, 10001' }],
        "SHOW PROC '/dbs'": [{ DbId: '10002', DbName: 'tpch' }],
        "ADMIN SHOW FRONTEND CONFIG LIKE 'tablet_sched%'": [
          { Key: 'tablet_sched_colocate_balance_wait_system_stable_time_s', Value: '900' },
          { Key: 'tablet_sched_disable_colocate_balance', Value: disabled },
        ],
      },
    );
    return holds_by_backend_id;
  };

  it('hold the BEs on which their group places a bucket, for as long as the leader is set to wait', async () => {
    expect(await holdsWith('false')).toEqual({
      10001: [{ kind: 'colocated', tables: ['tpch.part', 'tpch.partsupp'], quiet_seconds: 900 }],
      1000: [],
    });
  });

  it('hold them for ever if the leader is set to move none', async () => {
    expect((await holdsWith('true'))['10001']).toMatchObject([{ quiet_seconds: null }]);
  });
});

describe('BEs whose tablets nobody copies', () => {
  const DEAD = { ...LEAVES, Alive: 'false' };
  const backends = [backend('10004', DEAD), backend('10003', DEAD), backend('10002')];
  const replicasOf = (table: string, change = (rows: SqlRow[]) => rows): Answers => {
    const all = `ADMIN SHOW REPLICA STATUS FROM \`_statistics_\`.\`${table}\``;
    const odd = recordedRows(STRANDED, `${all} WHERE STATUS != "OK"`);
    return { [`${all} WHERE STATUS != "OK"`]: odd, [all]: change(odd) };
  };
  const catalog = (...tables: string[]): Answers => ({
    "SHOW PROC '/dbs'": [{ DbId: '10001', DbName: '_statistics_' }],
    "SHOW PROC '/dbs/10001'": tables.map(TableName => ({
      TableName,
      TableId: '1',
      Type: 'OLAP',
      ReplicaCount: '6',
    })),
    ...Object.assign({}, ...tables.map(table => replicasOf(table))),
  });
  const both = catalog('task_run_history', 'predicate_columns');
  const own = (table: string) => ({ database: '_statistics_', table });
  const holdsOf = async (rows: readonly SqlRow[], answers: Answers) =>
    (await read(rows, answers)).holds_by_backend_id['10004'];

  it("are held by the last replicas of StarRocks' own tables, and by a tablet that no table has", async () => {
    expect(await holdsOf(backends, both)).toEqual([
      { kind: 'last-replicas', tables: [own('predicate_columns'), own('task_run_history')] },
      { kind: 'recycle-bin', tablet_count: 1 },
    ]);
  });

  it('are held by the recycle bin alone once those tables are dropped', async () => {
    const now = [backend('10004', { ...DEAD, TabletNum: '1' })];
    expect(await holdsOf(backends, { ...catalog(), 'SHOW BACKENDS': now })).toEqual([
      { kind: 'recycle-bin', tablet_count: 1 },
    ]);
  });

  it('are not held by the recycle bin while a table has a replica that can still be replaced', async () => {
    const copied = replicasOf('predicate_columns', rows => [
      ...rows,
      { ...rows[0], BackendId: '10002', Version: '3' },
    ]);
    expect(await holdsOf(backends, { ...both, ...copied })).toEqual([
      { kind: 'last-replicas', tables: [own('task_run_history')] },
    ]);
  });

  it('have no last replica of a tablet that a BE has which is down and stays', async () => {
    expect(
      await holdsOf([backend('10004', DEAD), backend('10003', { Alive: 'false' })], {
        ...catalog('task_run_history'),
        'SHOW BACKENDS': [backend('10004', { TabletNum: '2' })],
      }),
    ).toEqual([]);
  });

  it('cost no row for each healthy replica while they have many tablets', async () => {
    const statement = 'ADMIN SHOW REPLICA STATUS FROM `_statistics_`.`task_run_history`';
    const { [statement]: rows = [], ...others } = catalog('task_run_history');
    const partition = {
      PartitionId: '9',
      PartitionName: 'p',
      ReplicationNum: '3',
      Buckets: '2',
      VisibleVersion: '1',
    };
    const answers = {
      ...others,
      [`${statement} WHERE STATUS != "OK"`]: rows.filter(row => row['BackendId'] === '10004'),
      "SHOW PROC '/dbs/10001/1/partitions'": [partition],
    };
    expect(await holdsOf([backend('10004', { ...DEAD, TabletNum: '75000' })], answers)).toEqual([]);
  });

  describe('and that are alive', () => {
    const living = (id: string) => [backend(id, LEAVES), backend('10002')];

    it('wait for the recycle bin once no table has a replica on them, for as long as the leader is set to', async () => {
      expect((await read(living('10009'), both)).holds_by_backend_id).toEqual({
        10009: [{ kind: 'expiry', kept_seconds: { replaced: 600, dropped: 86_400 } }],
      });
    });

    it('cost no further statement after the first table that has a replica on them', async () => {
      const first = Object.entries(both).filter(
        ([statement]) => !statement.includes('predicate_columns'),
      );
      expect(await holdsOf(living('10004'), Object.fromEntries(first))).toEqual([]);
    });

    it('are not held if their last tablet has left meanwhile', async () => {
      const now = [backend('10004', { ...LEAVES, TabletNum: '0' })];
      expect(await holdsOf(living('10004'), { ...catalog(), 'SHOW BACKENDS': now })).toEqual([]);
    });
  });

  it('cost no statement for any table while StarRocks copies tablets', async () => {
    const copying = {
      "SHOW PROC '/tasks'": [{ TaskType: 'CLONE', FailedNum: '0', TotalNum: '8' }],
    };
    expect(await read(backends, copying)).toMatchObject({
      is_copying: true,
      holds_by_backend_id: { 10004: [] },
    });
  });
});
