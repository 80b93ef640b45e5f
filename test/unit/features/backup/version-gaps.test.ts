import { beforeEach, describe, expect, it } from 'vitest';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import type { Partition } from '../../../backup-model/starrocks/catalog.ts';
import { clock, clusterWithBucket, fe, restored, run, starrocks } from './cluster-with-bucket.ts';

clusterWithBucket();

const partitionOf = (table: string) => starrocks.catalog.table('sales', table).partitions[0];
const versionChanges = () => fe.statements.filter(sql => sql.startsWith('ADMIN SET TABLE'));
const isPartitionQuery = (sql: string) => sql.includes('partitions_meta');

function change(table: string, to: Partial<Partition>): void {
  const found = starrocks.catalog.table('sales', table);
  found.partitions = found.partitions.map(one => ({ ...one, ...to }));
}

describe('a table that was backed up between the commit and the publication of a load', () => {
  beforeEach(async () => {
    change('orders', { unpublished: 1 });
    await run();
  });

  it('comes back with its rows, and ready for the next load', async () => {
    starrocks.drop('sales');
    const { outcome } = await restored({ scopeText: 'sales' });
    expect([outcome, starrocks.rowCounts['sales']]).toEqual(['changed', { orders: 3, items: 0 }]);
    expect(partitionOf('orders')).toMatchObject({ version: 2, unpublished: 0 });
    expect(versionChanges()).toHaveLength(1);
  });

  it('comes back as a copy that can be swapped in, and the original keeps its committed load', async () => {
    await restored({ scopeText: 'sales.orders' });
    expect([
      partitionOf('orders')?.unpublished,
      partitionOf('orders_restored')?.unpublished,
    ]).toEqual([1, 0]);
    expect((await restored({ scopeText: 'sales.orders', task: 'swap' })).outcome).toBe('changed');
  });

  it('is not swapped in if StarRocks refuses to close the gap, and the printed statement leads to the swap', async () => {
    starrocks.refuse = sql => (sql.startsWith('ADMIN SET TABLE') ? 'Access denied' : undefined);
    const { outcome, dangers, statements = [] } = await restored({ scopeText: 'sales.orders' });
    expect([outcome, dangers]).toEqual([
      'differs',
      [expect.stringMatching(/^Loads into sales.orders_restored hang /)],
    ]);
    expect(await restored({ scopeText: 'sales.orders', task: 'swap' })).toMatchObject({
      outcome: 'refused',
      statements,
    });
    starrocks.refuse = () => undefined;
    for (const statement of statements) starrocks.answer(statement);
    expect(partitionOf('orders_restored')).toMatchObject({ version: 2, unpublished: 0 });
    expect((await restored({ scopeText: 'sales.orders', task: 'swap' })).outcome).toBe('changed');
  });
});

describe('a restored table without a gap', () => {
  /** The rows are compared, and the files of the backup are checked for the last time. */
  let isCompared: boolean;

  function restoreBeside() {
    let isComparing = false;
    const onProgress: ProgressCallback = ({ activity }) => {
      isComparing ||= activity?.startsWith('comparing ') === true;
      isCompared ||= isComparing && activity?.startsWith('checking the files') === true;
    };
    return restored({ scopeText: 'sales.orders' }, { onProgress });
  }

  beforeEach(async () => {
    isCompared = false;
    await run();
  });

  it('keeps a load that a client commits as soon as the job has ended, and gets no warning for it', async () => {
    let polls = 0;
    starrocks.refuse = sql => {
      if (isPartitionQuery(sql) && starrocks.isBusy) {
        for (; starrocks.isBusy; starrocks.work()) clock.pass(3000);
        change('orders_restored', { unpublished: 1 });
      }
      // The load becomes visible after some seconds, and the client has committed the next one by then.
      if (isPartitionQuery(sql) && isCompared && ++polls === 3)
        change('orders_restored', { version: 3 });
      return undefined;
    };
    const { outcome, dangers } = await restoreBeside();
    expect([outcome, dangers, versionChanges()]).toEqual(['changed', [], []]);
    expect(partitionOf('orders_restored')?.version).toBe(3);
  });

  it('gets a warning if the run cannot check for a gap', async () => {
    starrocks.refuse = sql => (isPartitionQuery(sql) && isCompared ? 'Access denied' : undefined);
    const { outcome, dangers } = await restoreBeside();
    expect([outcome, dangers]).toEqual([
      'differs',
      ['The run could not check that the restored tables of sales take loads: Access denied.'],
    ]);
  });
});
