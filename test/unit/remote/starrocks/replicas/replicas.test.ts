import { describe, expect, it } from 'vitest';
import {
  parseDataTables,
  showPartitionsStatement,
  showTablesStatement,
  wantedReplicaCounts,
} from '#deploy/remote/starrocks/replicas/replicas.ts';
import {
  showOddReplicasStatement,
  showReplicaStatusStatement,
} from '#deploy/remote/starrocks/tablets/table-tablets.ts';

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
      'ADMIN SHOW REPLICA STATUS FROM `shop`.`t``0`',
    );
    expect(showOddReplicasStatement(table, ['p`1', 'p2'])).toContain(
      '`t``0` PARTITION (`p``1`, `p2`) WHERE',
    );
    expect(showPartitionsStatement(view)).toBe("SHOW PROC '/dbs/10/22/partitions'");
    expect(showTablesStatement("10001' OR")).toBe("SHOW PROC '/dbs/10001'");
  });

  it('list each ReplicationNum of the partitions once, and fail if that column is missing', () => {
    const rows = ['3', '2', '3'].map((ReplicationNum, at) => ({
      PartitionName: `p${at}`,
      ReplicationNum,
    }));
    rows.push({ PartitionName: 'p1', ReplicationNum: '2' });
    expect(wantedReplicaCounts(rows)).toEqual([3, 2]);
    expect(() => wantedReplicaCounts([{ PartitionName: 'p' }])).toThrow(
      'has no column ReplicationNum',
    );
  });
});
