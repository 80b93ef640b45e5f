import { describe, expect, it } from 'vitest';
import { LabJudge } from '../../days/judge.ts';
import { type DayResult, isFailure, NOT_PLAYED, summaryOf } from '../../days/summary.ts';

const LOSS_OF_ORDERS = 'shop.orders has tablets that no remaining BE has.';

/** Returns a judge, and the rows that its client finds missing or doubled, each as its table. */
function judgeAndClient() {
  const wrong = { lost: [] as string[], doubled: [] as string[], unreadable: [] as string[] };
  const judge = new LabJudge({
    tables: ['shop.orders', 'shop.orders_2'],
    writeOff: tables => {
      wrong.lost = wrong.lost.filter(table => !tables.includes(table));
    },
    wrongRows: async (tables = []) => {
      const rowsOf = (hurt: string[]) =>
        hurt.filter(table => tables.includes(table)).map(table => `${table} 1`);
      if (rowsOf(wrong.unreadable).length > 0) throw new Error('no replica');
      return { lost: rowsOf(wrong.lost), doubled: rowsOf(wrong.doubled), neverSent: [] };
    },
  });
  return { judge, wrong };
}

/** Returns a judge whose client misses one row in each of these tables. */
function judgeWithout(...hurt: readonly string[]): LabJudge {
  const { judge, wrong } = judgeAndClient();
  wrong.lost.push(...hurt);
  return judge;
}

function acceptLossOfOrders(judge: LabJudge): void {
  judge.show(LOSS_OF_ORDERS);
  judge.agree();
  judge.endCommand();
}

describe('the judge of a day on real machines', () => {
  it('excuses the rows of a table that was named before the person agreed, and of no other', async () => {
    const judge = judgeWithout('shop.orders', 'shop.orders_2');
    acceptLossOfOrders(judge);
    await expect(judge.judgeRows([])).rejects.toThrow('rows that are lost (1): shop.orders_2 1');
    expect(judge.lostRows).toBe(1);
  });

  it.each(['lost', 'doubled'] as const)(
    'objects to a row that is %s after the accepted loss',
    async what => {
      const { judge, wrong } = judgeAndClient();
      acceptLossOfOrders(judge);
      wrong[what].push('shop.orders');
      judge.endCommand();
      await expect(judge.judgeRows([])).rejects.toThrow(`rows that are ${what} (1): shop.orders 1`);
    },
  );

  it('lets only a named table be unreadable', async () => {
    const { judge, wrong } = judgeAndClient();
    wrong.unreadable.push('shop.orders');
    await expect(judge.judgeRows([])).rejects.toThrow('no replica');
    acceptLossOfOrders(judge);
    expect(await judge.judgeRows([])).toEqual(['shop.orders']);
  });

  it('does not excuse a table that is named only after the person has agreed', async () => {
    const judge = judgeWithout('shop.orders');
    judge.agree();
    judge.show(LOSS_OF_ORDERS);
    judge.endCommand();
    await expect(judge.judgeRows([])).rejects.toMatchObject({ kind: 'lost-rows' });
  });

  it('excuses a table that the faults have destroyed only once it is named', async () => {
    const judge = judgeWithout('shop.orders');
    await expect(judge.judgeRows(['shop.orders'])).rejects.toMatchObject({ kind: 'lost-rows' });
    judge.show(LOSS_OF_ORDERS);
    expect(await judge.judgeRows(['shop.orders'])).toEqual(['shop.orders']);
    expect(judge.lostRows).toBe(0);
  });

  it('objects to a second cluster id, also if no FE shows the first one any more', () => {
    const judge = judgeWithout();
    for (const clusterIds of [['7'], [], ['7']]) judge.judgeClusterIds({ clusterIds });
    expect(() => judge.judgeClusterIds({ clusterIds: ['8'] })).toThrow(
      'FEs have shown the cluster ids 7 and 8',
    );
  });

  it('objects to good news while a node does not work', () => {
    judgeWithout().judgeGoodNews('deploy', { troubleOfNodes: undefined });
    expect(() => judgeWithout().judgeGoodNews('deploy', { troubleOfNodes: 'no FE leads' })).toThrow(
      'deploy finds no fault, but no FE leads',
    );
  });
});

it('a day that was not played fails, and counts neither as played nor as predicted', () => {
  const day = { why: '', predicted: 'healthy', seconds: 1, rows: 10, lostRows: 0, story: [] };
  const results: DayResult[] = [
    { ...day, end: 'healthy' },
    { ...day, end: 'general way out' },
    { ...day, end: 'dead-end' },
    { ...day, end: 'harm: lost-rows', lostRows: 3 },
    { ...day, end: 'harm: false-good-news' },
    { ...day, end: NOT_PLAYED },
  ];
  expect(results.map(isFailure)).toEqual([false, false, true, true, true, true]);
  expect(summaryOf(results, 7).trimEnd().split('\n')).toEqual([
    '      5 days played',
    '      2 days not played',
    '     50 rows acknowledged',
    '      3 rows lost',
    '      2 days with harm',
    '      1 of these with false good news',
    '      1 dead ends',
    '      1 days that needed the general way out',
    '      0 days whose faults destroyed a table, which was named',
    '      1 ends that the simulator had predicted',
  ]);
});
