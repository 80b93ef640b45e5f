import { afterEach, beforeEach, expect, it } from 'vitest';
import { waitForRestore } from '#deploy/features/backup/starrocks/restore-job.ts';
import { ClusterSql } from '#deploy/remote/starrocks/session/cluster-sql.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { dial, type FakeFe, fakeFe } from '../../remote/starrocks/fake-fe.ts';

let follower: FakeFe;
let leader: FakeFe;
let sql: ClusterSql;
/** What the leader shows, one after the other; the last one stays. */
let rows: SqlRow[];
let told: string[];

const row = (State: string, more: SqlRow = {}): SqlRow => ({
  JobId: '11303',
  Label: 'sales_1',
  State,
  UnfinishedTasks: '',
  TaskErrMsg: '',
  Status: '[OK]',
  ...more,
});
const failing = (text: string): SqlRow =>
  row('COMMITTING', { UnfinishedTasks: '11371=11312', TaskErrMsg: `[11371: ${text}]` });

beforeEach(async () => {
  told = [];
  follower = await fakeFe(text => (text.startsWith('SHOW') ? [row('COMMIT')] : 'ok'));
  leader = await fakeFe(text =>
    text.startsWith('SHOW') ? (rows.length > 1 ? rows.splice(0, 1) : rows) : 'ok',
  );
  const asks = [follower, leader].map(({ port }) => ({
    address: `${port}`,
    clock_skew_ms: 0,
    forward: () => dial(port),
  }));
  sql = new ClusterSql({
    user: 'root',
    password: null,
    query_port: 9030,
    timeoutMs: 10_000,
    retry: { limitMs: 0, pauseMs: 0 },
    frontends: () => asks,
    findLeaderAddress: async () => `${leader.port}`,
    reconnect: async () => true,
  });
  // The session is with the follower at first.
  await sql.query('SET time_zone = "UTC"');
});

afterEach(async () => {
  sql.close();
  await Promise.all([follower.close(), leader.close()]);
});

const ended = (stallLimitMs = 3_600_000) =>
  waitForRestore(
    {
      sourceDatabase: 'sales',
      targetDatabase: 'sales',
      snapshot: 'sales_1',
      timestamp: '',
      as_of: '',
      tables: [],
      isWholeDatabase: true,
    },
    {
      sql,
      polling: { pollMs: 1, stallLimitMs },
      signal: AbortSignal.timeout(4000),
      reportActivity: what => told.push(what),
    },
  ).then(
    () => null,
    error => error.problem,
  );
const cancels = () => leader.statements.filter(text => text.startsWith('CANCEL'));

it.each([
  '/opt/starrocks/be/storage/snapshot/1/02_0.dat: No such file or directory,Fail to move dir=/opt tablet id=11455',
  'get nothing from remote path: s3://backups/starrocks/__ss_content/__db_10088/__tbl_10623',
  'snapshot file is missing in remote path: s3://backups/starrocks/__ss_content/__db_10088',
  'fail to find header or meta file,Fail to move dir=/opt tablet id=13459',
  'load snapshot failed, tablet updates is in error state: tablet:13572 delta column file: /opt/3_0.cols does not exist: x',
])('a restore is cancelled at once when the leader reports a missing file: %s', async why => {
  rows = [row('PENDING', { JobId: '-1' }), failing(why)];
  expect([await ended(), cancels()]).toMatchObject([
    { code: 'E_ROWS_LOST', detail: [why] },
    ['CANCEL RESTORE FROM `sales`'],
  ]);
});

it('a restore reports its progress and transient errors, and keeps waiting', async () => {
  const downloading = (UnfinishedTasks: string) => row('DOWNLOADING', { UnfinishedTasks });
  rows = [
    downloading('1=9, 2=9'),
    downloading('2=9'),
    failing('Connection refused'),
    row('FINISHED'),
  ];
  expect([await ended(), cancels()]).toEqual([null, []]);
  expect(told).toEqual(
    ['downloading', 'downloading, 50%', 'trying again: Connection refused'].map(
      text => `restoring sales: ${text}`,
    ),
  );
});

it.each([
  [failing('Access Denied'), 'Access Denied'],
  [row('PENDING'), 'it stayed in PENDING for 0 s'],
])('a restore that makes no progress is cancelled', async (still, why) => {
  rows = [still];
  expect([await ended(5), cancels()]).toMatchObject([
    { code: 'E_RESTORE', message: `sales did not come back: ${why}.` },
    ['CANCEL RESTORE FROM `sales`'],
  ]);
});

it('every SQL session disables metadata-only counting, so that row counts scan the real data', async () => {
  rows = [row('FINISHED')];
  await ended();
  for (const { sessions } of [follower, leader])
    expect(sessions).toEqual([
      expect.stringContaining('enable_rewrite_simple_agg_to_meta_scan = false'),
    ]);
});
