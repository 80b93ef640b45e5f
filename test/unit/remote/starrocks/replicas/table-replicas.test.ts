import { expect, it } from 'vitest';
import { tablesWithAtMostReplicas } from '#deploy/planner/world/replicas/replica-map.ts';
import { surveyTableReplication } from '#deploy/remote/starrocks/replicas/table-replicas.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';

/** Each table has one partition. */
type Table = readonly [buckets: number, replicas: number];

/** Returns the tables with one replica, and the number of tables. */
async function survey(databases: Readonly<Record<string, readonly Table[]>>) {
  const all = Object.entries(databases);
  const query = async (statement: string): Promise<SqlRow[]> => {
    if (statement.endsWith("'/dbs'")) return all.map(([DbName], at) => ({ DbId: `${at}`, DbName }));
    const [, database, table] = /'\/dbs\/(\d+)(?:\/(\d+))?/.exec(statement) ?? [];
    const [, tables = []] = all[Number(database)] ?? [];
    if (table === undefined)
      return tables.map(([buckets, replicas], at) => ({
        TableId: `${at}`,
        TableName: `t${at}`,
        Type: 'OLAP',
        ReplicaCount: `${buckets * replicas}`,
      }));
    return [{ PartitionKey: '', ReplicationNum: `${tables[Number(table)]?.[1]}` }];
  };
  const sql = { query, close: () => undefined };
  const found = await surveyTableReplication({ sql, open: async () => sql });
  return { single: tablesWithAtMostReplicas(found, 1), count: found.length };
}

it('a report reads each partition of a large catalog, even if a surplus of replicas equals the lack', async () => {
  const usual = Array<Table>(600).fill([4, 3]);
  expect(await survey({ shop: [[3, 1], [3, 5], ...usual] })).toEqual({
    single: ['shop.t0'],
    count: 602,
  });
});
