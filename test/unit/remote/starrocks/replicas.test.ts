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

describe('the tablets that a BE has and other BEs could not replace', () => {
  it.each([
    ['two healthy replicas elsewhere', 3, ['1 DEAD', '2 OK', '3 OK'], 0],
    ['two healthy ones, and a third that is being copied', 3, ['1 DEAD', '2 OK', '3 OK', '4 VERSION_ERROR'], 0],
    ['the only other one is healthy', 2, ['1 DEAD', '2 OK'], 0],
    ['one of two others is damaged', 3, ['1 DEAD', '2 OK', '3 VERSION_ERROR'], 1],
    ['one of two others is missing', 3, ['1 DEAD', '2 OK'], 1],
    ['the only other one is damaged', 2, ['1 DEAD', '2 VERSION_ERROR'], 1],
    ['no other one exists', 1, ['1 DEAD'], 1],
    ['it has no replica of the tablet', 3, ['2 DEAD', '3 DEAD'], 0],
  ])('%s', (_, wanted, replicas, scarce) => {
    expect(
      countTabletsAtRiskWithoutBe('1', [...tablet('7', ...replicas), ...tablet('8', '1 OK', '2 OK', '3 OK')], wanted),
    ).toBe(scarce);
  });
});

describe('the questions for replicas', () => {
  it('are about tables with data, whatever their names are', () => {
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

  it('are asked by the number of replicas that there should be', () => {
    const rows = ['3', '2', '3'].map((ReplicationNum, at) => ({ PartitionName: `p${at}`, ReplicationNum }));
    rows.push({ PartitionName: 'p1', ReplicationNum: '2' });
    expect([...partitionNamesByReplicaCount(rows)]).toEqual([
      [3, new Set(['p0', 'p2'])],
      [2, new Set(['p1'])],
    ]);
    expect(() => partitionNamesByReplicaCount([{ PartitionName: 'p' }])).toThrow('has no column ReplicationNum');
  });
});
