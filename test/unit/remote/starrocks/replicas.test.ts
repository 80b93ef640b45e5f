import { describe, expect, it } from 'vitest';
import {
  countTabletsAtRiskWithoutBe,
  parseDataTables,
  partitionNamesByReplicaCount,
  showPartitionsStatement,
  showReplicaStatusStatement,
  showTablesStatement,
} from '#deploy/remote/starrocks/replicas.ts';

/** Replicas of one tablet, as `BackendId status`. */
const tablet = (id: string, ...replicas: readonly string[]) =>
  replicas.map(one => {
    const [BackendId = '', Status = ''] = one.split(' ');
    return { TabletId: id, BackendId, Status };
  });

describe('whether a tablet counts as at risk without a given BE', () => {
  it.each([
    ['two healthy replicas elsewhere', 3, ['1 DEAD', '2 OK', '3 OK'], 0],
    ['two healthy ones, and a third that is being copied', 3, ['1 DEAD', '2 OK', '3 OK', '4 VERSION_ERROR'], 0],
    ['the only other one is healthy', 2, ['1 DEAD', '2 OK'], 0],
    ['one of two others is damaged', 3, ['1 DEAD', '2 OK', '3 VERSION_ERROR'], 1],
    ['one of two others is missing', 3, ['1 DEAD', '2 OK'], 1],
    ['the only other one is damaged', 2, ['1 DEAD', '2 VERSION_ERROR'], 1],
    ['no other one exists', 1, ['1 DEAD'], 1],
    ['it has no replica of the tablet', 3, ['2 DEAD', '3 DEAD'], 0],
  ])('is decided by its other replicas: %s', (_, wanted, replicas, scarce) => {
    expect(
      countTabletsAtRiskWithoutBe('1', [...tablet('7', ...replicas), ...tablet('8', '1 OK', '2 OK', '3 OK')], wanted),
    ).toBe(scarce);
  });
});

describe('the replica queries', () => {
  it('cover tables and materialized views but not views, and quote any name safely', () => {
    const rows = ['OLAP', 'VIEW', 'MATERIALIZED_VIEW'].map((Type, at) => ({
      TableId: `2${at}`,
      TableName: `t\`${at}`,
      Type,
    }));
    const [table, view] = parseDataTables('shop', '10', rows);
    if (table === undefined || view === undefined) throw new Error('two of them have data');
    expect([table.isMaterializedView, view.isMaterializedView]).toEqual([false, true]);
    expect(showReplicaStatusStatement(table, null)).toBe(
      'ADMIN SHOW REPLICA STATUS FROM `shop`.`t``0` WHERE STATUS != "MISSING"',
    );
    expect(showReplicaStatusStatement(table, new Set(['p`1', 'p2']))).toContain(
      '`t``0` PARTITION (`p``1`, `p2`) WHERE',
    );
    expect(showPartitionsStatement(view)).toBe("SHOW PROC '/dbs/10/22/partitions'");
    expect(showTablesStatement("10001' OR")).toBe("SHOW PROC '/dbs/10001'");
  });

  it('group partitions by their ReplicationNum, and fail if that column is missing', () => {
    const rows = ['3', '2', '3'].map((ReplicationNum, at) => ({ PartitionName: `p${at}`, ReplicationNum }));
    rows.push({ PartitionName: 'p1', ReplicationNum: '2' });
    expect([...partitionNamesByReplicaCount(rows)]).toEqual([
      [3, new Set(['p0', 'p2'])],
      [2, new Set(['p1'])],
    ]);
    expect(() => partitionNamesByReplicaCount([{ PartitionName: 'p' }])).toThrow('has no column ReplicationNum');
  });
});
