import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { parseJournalEnd } from '#deploy/remote/machine/recovery/recovery-reads.ts';
import { raiseCounter } from '#deploy/remote/starrocks/recovery/id-counters.ts';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import {
  readMetadataGap,
  storedTabletStatement,
} from '#deploy/remote/starrocks/tablets/metadata-gap.ts';

type Answers = Readonly<Record<string, readonly SqlRow[] | Error>>;

const proc = (path: string): string => `SHOW PROC '/${path}'`;
const REPLICAS = proc('dbs/1/2/partitions/3/4');

/** Each is `tablet BE version`. The BEs 7 and 8 have reported, and 9 is lost. */
const replicas = (...all: string[]): Answers => ({
  [REPLICAS]: all.map(one => {
    const [TabletId = '', BackendId = '', Version = ''] = one.split(' ');
    return { TabletId, BackendId, Version };
  }),
});

const committed = (version: string): Answers => ({
  [proc('transactions/1/running')]: [{ TransactionId: '50', TransactionStatus: 'COMMITTED' }],
  [proc('transactions/1/running/50')]: [{ TableId: '2' }],
  [proc('transactions/1/running/50/2')]: [{ PartitionId: '3', CommittedVersion: version }],
});

const DEFINITION = 'SHOW CREATE TABLE `shop`.`orders`';
const HIGHEST_ID = 'SELECT COALESCE(MAX(`the id`), 0) AS highest FROM `shop`.`orders`';

const definedAs = (column: string): Answers => ({
  [DEFINITION]: [
    {
      'Create Table': `CREATE TABLE \`orders\` (\n  \`n\` bigint(20) NULL COMMENT "",\n  ${column}\n)`,
    },
  ],
});
const withHighestId = (answer: string | Error): Answers => ({
  ...definedAs('`the id` bigint(20) NOT NULL AUTO_INCREMENT COMMENT ""'),
  [HIGHEST_ID]: answer instanceof Error ? answer : [{ highest: answer }],
});

/** The FE has version 5 of its one partition. */
function gapOf(more: Answers, stored: readonly string[] = []) {
  const answers: Answers = {
    [proc('dbs')]: [{ DbId: '1', DbName: 'shop' }],
    [proc('dbs/1')]: [{ TableId: '2', TableName: 'orders', Type: 'OLAP', ReplicaCount: '6' }],
    [proc('dbs/1/2/partitions')]: [
      {
        PartitionId: '3',
        PartitionName: 'p',
        ReplicationNum: '3',
        Buckets: '2',
        VisibleVersion: '5',
      },
    ],
    [proc('dbs/1/2/partitions/3')]: [{ IndexId: '4', State: 'NORMAL' }],
    [proc('transactions')]: [{ DbId: '1' }],
    ...definedAs('`id` bigint(20) NOT NULL COMMENT "not AUTO_INCREMENT"'),
    ...more,
  };
  const query = async (statement: string) => {
    const answer = answers[statement] ?? [];
    if (answer instanceof Error) throw answer;
    return answer;
  };
  const sql = { query } as unknown as SqlConnection;
  return readMetadataGap(
    { sql, open: async () => sql },
    { reportingBackendIds: new Set(['7', '8']), storedTabletIds: new Set(stored) },
  );
}

describe('the comparison of recovered metadata with the BEs', () => {
  it.each([
    ['the same versions', replicas('10 7 5', '11 7 5'), []],
    [
      'missed writes, although one replica lags too',
      replicas('10 7 8', '10 8 6', '11 8 8'),
      ['whole 8'],
    ],
    ['a tablet that only a lost BE had', replicas('10 7 8', '11 9 5'), ['whole 8']],
    ['a write that has reached one tablet', replicas('10 7 8', '11 8 7'), ['torn 8']],
    ['a write that the FE has committed itself', { ...replicas('10 7 6'), ...committed('6') }, []],
    [
      'missed writes after a committed one',
      { ...replicas('10 7 8'), ...committed('6') },
      ['publishing 8'],
    ],
  ])('judges %s', async (_, answers, found) => {
    expect((await gapOf(answers)).partitions.map(one => `${one.state} ${one.be_version}`)).toEqual(
      found,
    );
  });

  it('lists unknown tablets, but not those in the recycle bin or dropped ones', async () => {
    const unknown = (id: string, ...rows: SqlRow[]): Answers => ({
      [`SHOW TABLET ${id}`]: [{ IndexId: '-1' }],
      [storedTabletStatement(id)]: rows,
    });
    const answers = {
      ...replicas('10 7 5'),
      'SHOW TABLET 20': [{ IndexId: '19' }],
      ...unknown('21', { TABLE_ID: '2', NUM_ROW: '4', STATE: 'SHUTDOWN' }),
      ...unknown('22', { TABLE_ID: '2', NUM_ROW: '4', STATE: 'RUNNING' }),
      ...unknown('23'),
    };
    expect((await gapOf(answers, ['10', '20', '21', '22', '23'])).unknown_tablets).toEqual([
      { owner: 'shop.orders', tablet_ids: ['22'], row_count: 4 },
      { owner: 'unknown tables', tablet_ids: ['23'], row_count: null },
    ]);
  });

  it('lists a table with a tablet that only a lost BE or a lost disk had', async () => {
    const onLostDisk = {
      [REPLICAS]: [{ TabletId: '10', BackendId: '7', Version: '5', IsBad: 'true' }],
    };
    const all = [replicas('10 7 5', '10 9 5'), replicas('10 7 5', '11 9 5'), onLostDisk];
    expect(
      await Promise.all(all.map(async one => (await gapOf(one)).tables_without_replica)),
    ).toEqual([[], ['shop.orders'], ['shop.orders']]);
  });

  it('does not trust the highest id of a table whose raised partition still counts as empty', async () => {
    const partition = { PartitionId: '3', PartitionName: 'p', ReplicationNum: '3', Buckets: '2' };
    const gapWith = async (VisibleVersion: string, DataVersion: string) => {
      const shown = {
        [proc('dbs/1/2/partitions')]: [{ ...partition, VisibleVersion, DataVersion }],
      };
      const { tables_with_hidden_rows, unread_counters } = await gapOf({
        ...withHighestId('0'),
        ...shown,
      });
      return [tables_with_hidden_rows, unread_counters];
    };
    expect(await gapWith('7', '1')).toEqual([
      ['shop.orders'],
      [{ table: 'shop.orders', cause: 'unreadable' }],
    ]);
    expect([...(await gapWith('7', '2')), ...(await gapWith('1', '1'))]).toEqual([[], [], [], []]);
  });

  it('reads the highest AUTO_INCREMENT id exactly, once the missed rows are visible', async () => {
    const answers = withHighestId('9007199254740993');
    expect((await gapOf(answers)).counters).toEqual([
      { database: 'shop', table: 'orders', highest_id: '9007199254740993' },
    ]);
    expect((await gapOf({ ...answers, ...replicas('10 7 8') })).counters).toEqual([]);
    expect(await gapOf({})).toMatchObject({ counters: [], unread_counters: [] });
  });

  it.each([
    ['no-privilege', { [DEFINITION]: new SqlFailure('no-privilege', 'Access denied') }],
    ['unreadable', withHighestId(new SqlFailure('does-not-exist', 'Backend node not found'))],
    ['unreadable', withHighestId('9223372036854775807')],
  ])('names a counter that it cannot repair: %s', async (cause, answers) => {
    expect(await gapOf(answers)).toMatchObject({
      counters: [],
      unread_counters: [{ table: 'shop.orders', cause }],
    });
  });

  it('fails as a whole if one statement does', async () => {
    await expect(gapOf({ [REPLICAS]: new SqlFailure('timeout', 'no answer') })).rejects.toThrow(
      'no answer',
    );
  });
});

it('a counter that is above the highest id rises all the same, so that the BEs forget their blocks', async () => {
  const sent: string[] = [];
  const query = async (statement: string) => {
    if (sent.push(statement) > 1) return [];
    throw new SqlFailure(
      'refused',
      'New auto_increment value must be greater than current value: 200001',
    );
  };
  await raiseCounter({ query } as unknown as SqlConnection, {
    database: 'shop',
    table: 'orders',
    highest_id: '19',
  });
  expect(sent).toEqual(
    [20, 200002].map(next => `ALTER TABLE \`shop\`.\`orders\` AUTO_INCREMENT = ${next}`),
  );
});

it('the end of a journal is unknown unless all its files were read', () => {
  const stderr = 'file 0x0 numRepRecords = 1940 firstVLSN = 1 lastVLSN = 1,940\n';
  expect(parseJournalEnd({ exitCode: 0, stdout: '', stderr })).toEqual(knownValue(1940));
  expect(parseJournalEnd({ exitCode: 1, stdout: '', stderr }).known).toBe(false);
  expect(parseJournalEnd({ exitCode: 0, stdout: '', stderr: '' }).known).toBe(false);
});
