import { afterEach, beforeEach, expect, it } from 'vitest';
import { findTablesWithTooManyReplicas } from '#deploy/remote/starrocks/table-replicas.ts';
import { type Answer, type FakeFe, fakeFe } from './fake-fe.ts';

let fe: FakeFe;
let answers: Record<string, Answer>;
beforeEach(async () => {
  fe = await fakeFe(sql => answers[sql] ?? 'ok');
});
afterEach(() => fe.close());

const ask = { address: '127.0.0.1', clock_skew_ms: 0, forward: () => fe.connect() };
const observe = () =>
  findTablesWithTooManyReplicas(ask, 2, { query_port: 9030, user: 'root', password: null, timeoutMs: 3000 });

it('finds tables with a partition that needs more BEs than there will be, without those of StarRocks itself', async () => {
  const partition = (count: number, key = '') => ({
    PartitionName: 'p',
    PartitionKey: key,
    ReplicationNum: `${count}`,
  });
  answers = {
    "SHOW PROC '/dbs'": ['shop', '_statistics_'].map((DbName, at) => ({ DbId: `1${at}`, DbName })),
    "SHOW PROC '/dbs/10'": ['orders', 'days', 'notes'].map((TableName, at) => ({
      TableId: `2${at}`,
      TableName,
      Type: 'OLAP',
    })),
    "SHOW PROC '/dbs/11'": [{ TableId: '30', TableName: 'column_statistics', Type: 'OLAP' }],
    "SHOW PROC '/dbs/10/20/partitions'": [partition(3)],
    "SHOW PROC '/dbs/10/21/partitions'": [partition(2, 'day'), partition(3, 'day')],
    "SHOW PROC '/dbs/10/22/partitions'": [partition(2)],
    "SHOW PROC '/dbs/11/30/partitions'": [partition(3)],
  };
  expect(await observe()).toEqual([
    { database: 'shop', table: 'days', replica_count: 3, kind: 'partitioned' },
    { database: 'shop', table: 'orders', replica_count: 3, kind: 'whole' },
  ]);
});

it('returns unknown, not an empty list of tables, if the query is denied', async () => {
  answers = { "SHOW PROC '/dbs'": { error: 'Access denied; you need the OPERATE privilege(s) on SYSTEM' } };
  expect(await observe()).toBeNull();
});
