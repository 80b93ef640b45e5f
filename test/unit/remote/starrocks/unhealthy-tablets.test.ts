import { expect, it } from 'vitest';
import type { SqlConnection } from '#deploy/remote/starrocks/client.ts';
import { readTabletCloneError, readUnhealthyTablets } from '#deploy/remote/starrocks/table-replicas.ts';

const replicas = (TabletId: string, failed: string) =>
  ['10001', '10002', '10003'].map(BackendId => ({
    TabletId,
    ReplicaId: `${TabletId}${BackendId}`,
    BackendId,
    State: 'NORMAL',
    Version: BackendId === failed ? '269' : '354',
    LstFailedVersion: BackendId === failed ? '354' : '-1',
  }));

/** A table of three tablets: a replica of the first has missed 85 writes, and one of the second is broken. */
const ANSWERS: Record<string, Record<string, string>[]> = {
  "SHOW PROC '/statistic'": [
    { DbId: '10004', UnhealthyTabletNum: '2' },
    { DbId: '10144', UnhealthyTabletNum: '0' },
    { DbId: 'Total', UnhealthyTabletNum: '2' },
  ],
  "SHOW PROC '/statistic/10004'": [{ UnhealthyTablets: '[10017, 10009]' }],
  'SHOW TABLET 10017': [
    { DbName: 'd', TableName: 't', DbId: '10004', TableId: '10006', PartitionId: '10008', IndexId: '10007' },
  ],
  "SHOW PROC '/dbs/10004/10006/partitions'": [{ PartitionId: '10008', ReplicationNum: '3' }],
  'ADMIN SHOW REPLICA STATUS FROM `d`.`t` WHERE STATUS = "BAD"': [{ ReplicaId: '1001710001' }],
  "SHOW PROC '/dbs/10004/10006/partitions/10008/10007'": [
    ...replicas('10009', '10002'),
    ...replicas('10013', 'none'),
    ...replicas('10017', 'none'),
  ],
};

function leader(answers: typeof ANSWERS) {
  const asked: string[] = [];
  const query = async (text: string) => {
    asked.push(text);
    return answers[text] ?? [];
  };
  return { asked, sql: { query } as unknown as SqlConnection };
}

it('finds the up-to-date replicas of each unhealthy tablet, and queries each partition once', async () => {
  const { sql, asked } = leader(ANSWERS);
  expect(await readUnhealthyTablets(sql)).toEqual([
    {
      table: 'd.t',
      is_internal: false,
      wanted_replicas: 3,
      up_to_date_backend_ids: ['10001', '10003'],
      versions_behind: 85,
    },
    {
      table: 'd.t',
      is_internal: false,
      wanted_replicas: 3,
      up_to_date_backend_ids: ['10002', '10003'],
      versions_behind: 0,
    },
  ]);
  expect(asked).toEqual(Object.keys(ANSWERS));
});

it('fails as busy if StarRocks lists fewer unhealthy tablets than it counts', async () => {
  const { sql } = leader({ ...ANSWERS, "SHOW PROC '/statistic/10004'": [{ UnhealthyTablets: '[]' }] });
  await expect(readUnhealthyTablets(sql)).rejects.toMatchObject({ kind: 'busy' });
});

it("returns the most frequent error message of the tablet scheduler's pending tablets", async () => {
  const says = (...messages: string[]) =>
    readTabletCloneError(
      leader({ "SHOW PROC '/cluster_balance/pending_tablets'": messages.map(ErrMsg => ({ ErrMsg })) }).sql,
    );
  const delay = 'consecutive full clone needs to delay';
  expect([await says('', '', ''), await says('', '', '', 'other', delay, delay)]).toEqual([null, delay]);
});
