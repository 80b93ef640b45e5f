import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { SqlRow } from '#deploy/remote/starrocks/rows.ts';
import { countTabletsAtRiskByBe, findOtherReplicas } from '#deploy/remote/starrocks/table-replicas.ts';
import { type Answer, type FakeFe, fakeFe } from './fake-fe.ts';

let fe: FakeFe;
let answers: Record<string, Answer>;
beforeEach(async () => {
  fe = await fakeFe(sql => answers[sql] ?? 'ok');
  answers = {
    "SHOW PROC '/dbs'": [
      { DbId: '10', DbName: 'shop' },
      { DbId: '20', DbName: 'empty' },
    ],
    "SHOW PROC '/dbs/10'": [
      { TableId: '11', TableName: 'orders', Type: 'OLAP' },
      { TableId: '12', TableName: 'orders_by_day', Type: 'MATERIALIZED_VIEW' },
    ],
    "SHOW PROC '/dbs/10/11/partitions'": [partition('new', 3), partition('old', 2)],
    [status('new')]: replicas('1 OK', '2 OK'),
    [status('old')]: replicas('1 OK', '2 OK'),
  };
});
afterEach(() => fe.close());

const partition = (name: string, count: number): SqlRow => ({ PartitionName: name, ReplicationNum: String(count) });
const status = (name: string): string =>
  `ADMIN SHOW REPLICA STATUS FROM \`shop\`.\`orders\` PARTITION (\`${name}\`) WHERE STATUS != "MISSING"`;
const replicas = (...all: readonly string[]): SqlRow[] =>
  all.map(one => ({ TabletId: '7', BackendId: one.slice(0, 1), Status: one.slice(2) }));

const ask = { address: '127.0.0.1', clock_skew_ms: 0, forward: () => fe.connect() };
const observe = () =>
  countTabletsAtRiskByBe(ask, ['1', '3'], { query_port: 9030, user: 'root', password: null, timeoutMs: 3000 });

it('a tablet counts as at risk according to the replica count of its own partition', async () => {
  // Of three replicas, one is missing: without BE 1, only one is left. The old partition wants only two.
  expect(await observe()).toEqual({ 1: 1, 3: 0 });
});

it('the count of at-risk tablets skips a table that is dropped meanwhile', async () => {
  answers["SHOW PROC '/dbs/20'"] = [{ TableId: '21', TableName: 'gone', Type: 'OLAP' }];
  answers["SHOW PROC '/dbs/20/21/partitions'"] = {
    error:
      'Getting analyzing error. Detail message: Unknown proc node path: /dbs/20/21/partitions. msg: unknown table id or name "21".',
  };
  expect(await observe()).toEqual({ 1: 1, 3: 0 });
  answers["SHOW PROC '/dbs/20/21/partitions'"] = { error: 'Unexpected exception: null' };
  expect(await observe()).toEqual({});
});

it('no count of at-risk tablets is returned if StarRocks sends rows with too few values', async () => {
  answers[status('new')] = {
    columns: ['TabletId', 'BackendId', 'Status'],
    sent: [
      ['7', '-1'],
      ['7', '1', 'OK'],
    ],
  };
  expect(await observe()).toEqual({});
});

describe('the other replicas of the tablets of a BE', () => {
  const ORDERS = 'ADMIN SHOW REPLICA STATUS FROM `shop`.`orders` WHERE STATUS != "MISSING"';
  const VIEW = "SHOW PROC '/dbs/10/12/partitions'";
  const tablet = (id: string, ...all: readonly string[]) => replicas(...all).map(row => ({ ...row, TabletId: id }));
  const find = () => findOtherReplicas(ask, '1', { query_port: 9030, user: 'root', password: null, timeoutMs: 3000 });

  it('include only replicas that have missed no write, with each set of BEs listed once per table', async () => {
    answers[VIEW] = [partition('all', 3)];
    answers[ORDERS] = [
      ...tablet('4', '1 DEAD', '3 OK', '2 OK'),
      ...tablet('5', '1 DEAD', '2 OK', '3 OK'),
      ...tablet('6', '1 OK', '2 VERSION_ERROR', '3 DEAD'),
      ...tablet('7', '4 OK'),
    ];
    expect(await find()).toEqual([
      { table: 'shop.orders', healthy_backend_ids: ['2', '3'] },
      { table: 'shop.orders', healthy_backend_ids: [] },
    ]);
  });

  it('are none for a materialized view with one replica', async () => {
    answers[VIEW] = [partition('new', 3), partition('old', 1)];
    answers[ORDERS] = tablet('7', '4 OK');
    expect(await find()).toEqual([{ table: 'shop.orders_by_day', healthy_backend_ids: [] }]);
  });

  it('are unknown if one table cannot be read', async () => {
    answers[VIEW] = [partition('all', 3)];
    answers[ORDERS] = { error: 'Unexpected exception: null' };
    expect(await find()).toBeNull();
  });
});
