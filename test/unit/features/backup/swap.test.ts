import { beforeEach, expect, it } from 'vitest';
import { confirmationQuestion } from '#deploy/report/run-screen.ts';
import { loseRows } from '../../../backup-model/staged-starrocks.ts';
import {
  clusterWithBucket,
  fe,
  play,
  restored,
  restoreRecords,
  run,
  starrocks,
} from './cluster-with-bucket.ts';
import { PlayedCatalog } from './played-catalog.ts';

clusterWithBucket();
let catalog: PlayedCatalog;
beforeEach(async () => {
  catalog = new PlayedCatalog();
  for (const name of ['sales.items', 'hr']) starrocks.drop(name);
  await run();
  starrocks.load('sales', { orders: 5 });
  await restoreBeside();
});

async function restoreBeside() {
  const report = await restored({ scopeText: 'sales.orders' });
  fe.statements.length = 0;
  return report;
}

const swap = (what = 'sales.orders', dryRun = false) =>
  restored({ scopeText: what, task: 'swap' }, { dryRun });
const changes = () => fe.statements.filter(sql => /^(ALTER|GRANT|DROP)/.test(sql));
const refuseCounts = (sql: string) =>
  sql.startsWith('SELECT 0 AS part') ? 'in the blacklist' : undefined;
const SWAPPED = { sales: { orders: 3, orders_replaced: 5 } };

it("a swap's confirmation names the table and both row counts, and nothing changes before the answer", async () => {
  const behind = fe.answer;
  const loads = [
    { Name: 'from_kafka', TableName: 'orders' },
    { Name: 'other', TableName: 'items' },
  ];
  fe.answer = sql => (/^SHOW (CREATE )?ROUTINE LOAD/.test(sql) ? loads : behind(sql));
  const report = await swap('sales.orders', true);
  expect([report.outcome, changes(), confirmationQuestion(report)]).toEqual([
    'differs',
    [],
    'sales.orders has 5 rows, and the restored table has 3 rows. The old one stays as orders_replaced. Replace sales.orders?',
  ]);
  expect(report.dangers).toEqual([
    expect.stringContaining('from_kafka keeps writing into the old table'),
  ]);
});

it('a swap names the columns that were added since the backup, in its question and in its report', async () => {
  starrocks.catalog.table('sales', 'orders').columns = ['id', 'tax', 'v', 'note'];
  const warning = 'sales.orders loses 2 columns that the backup lacks: tax and note.';
  expect(confirmationQuestion(await swap('sales.orders', true))).toContain(warning);
  expect((await swap()).dangers).toContain(warning);
});

it('a swap first gives the restored table exactly the grants of the old table', async () => {
  starrocks.load('hr', { orders: 1 });
  catalog.sql(
    'CREATE USER ann',
    'GRANT SELECT, INSERT ON TABLE sales.orders TO USER ann WITH GRANT OPTION',
    'GRANT DROP ON TABLE hr.orders TO USER ann',
    'GRANT SELECT ON TABLE sales.orders TO ROLE public',
  );
  expect([(await swap()).outcome, starrocks.rowCounts['sales']]).toEqual([
    'changed',
    SWAPPED.sales,
  ]);
  expect(changes()).toEqual([
    'GRANT SELECT ON TABLE `sales`.`orders_restored` TO ROLE `public`',
    "GRANT INSERT ON TABLE `sales`.`orders_restored` TO USER 'ann'@'%' WITH GRANT OPTION",
    "GRANT SELECT ON TABLE `sales`.`orders_restored` TO USER 'ann'@'%' WITH GRANT OPTION",
    'ALTER TABLE `sales`.`orders_restored` RENAME `orders_replaced`',
    'ALTER TABLE `sales`.`orders` SWAP WITH `orders_replaced`',
  ]);
});

it("a swap keeps the old table's colocation, and prints how to switch partition expiry on again", async () => {
  catalog.sql(
    "ALTER TABLE sales.orders SET ('colocate_with' = 'g1')",
    "ALTER TABLE sales.orders SET ('partition_ttl' = '2 DAY')",
  );
  const { outcome, dangers } = await swap('`sales`.`orders`');
  expect([outcome, catalog.propertiesOf('sales.orders')]).toEqual([
    'changed',
    { colocate_with: 'g1', compression: 'LZ4', replication_num: '1' },
  ]);
  expect(dangers.at(-1)).toContain("ALTER TABLE `sales`.`orders` SET ('partition_ttl' = '2 DAY');");
});

it('a swap warns if StarRocks refuses the colocation', async () => {
  catalog.sql("ALTER TABLE sales.orders SET ('colocate_with' = 'g1')");
  starrocks.refuse = sql =>
    sql.includes('colocate_with') ? 'Another number of buckets' : undefined;
  const { outcome, dangers } = await swap();
  expect([outcome, dangers[0]]).toEqual([
    'differs',
    expect.stringContaining('refused the colocation of'),
  ]);
});

it("a swap is not repeated, and so undone, when StarRocks' answer gets lost", async () => {
  const answer = fe.answer;
  fe.answer = sql => {
    const given = answer(sql);
    return sql.includes(' SWAP ') && changes().length === 2 ? 'cut' : given;
  };
  expect([(await swap()).outcome, starrocks.rowCounts]).toEqual(['changed', SWAPPED]);
});

it('a swap that failed halfway is finished by the next run, and a third run does not undo it', async () => {
  starrocks.refuse = sql => (sql.includes(' SWAP ') ? 'The table is busy' : undefined);
  expect((await swap()).problems).toMatchObject([
    { message: 'sales.orders was not replaced: The table is busy.' },
  ]);
  starrocks.refuse = () => undefined;
  expect([(await swap()).outcome, starrocks.rowCounts]).toEqual(['changed', SWAPPED]);
  expect([(await swap()).outcome, starrocks.rowCounts]).toEqual(['refused', SWAPPED]);
});

it.each([
  ['sales.items', {}, 'the cluster has no such table'],
  ['sales', {}, 'the cluster has no such table'],
  ['sales.items', { items: 1 }, 'there is no sales.items_restored'],
  ['sales.orders', { orders_replaced: 1 }, 'sales.orders_replaced is there already'],
])('a swap of %s with the extra tables %j is refused: %s', async (what, more, why) => {
  starrocks.load('sales', more);
  expect([(await swap(what)).problems.map(({ message }) => message), changes()]).toEqual([
    [`${what} was not replaced: ${why}.`],
    [],
  ]);
});

it.each([
  ['was emptied', () => starrocks.load('sales', { orders_restored: 0 }), 'has changed since'],
  [
    'has lost a column',
    () => Object.assign(starrocks.catalog.table('sales', 'orders_restored'), { columns: ['id'] }),
    'has changed since',
  ],
  ['is in no record', () => restoreRecords.clear(), 'was not found equal'],
])('a swap is refused if the restored copy %s', async (_, change, why) => {
  change();
  expect([(await swap()).problems, changes()]).toMatchObject([
    [{ message: expect.stringContaining(why) }],
    [],
  ]);
});

it.each([
  ['has lost rows', () => Object.assign(starrocks.faults, { onRestored: loseRows }), 'failed'],
  ['could not be counted', () => Object.assign(starrocks, { refuse: refuseCounts }), 'differs'],
])('a swap is neither offered nor done if the restored copy %s', async (_, spoil, outcome) => {
  catalog.sql('DROP TABLE IF EXISTS `sales`.`orders_restored` FORCE');
  spoil();
  const report = await restoreBeside();
  expect([report.outcome, report.beside, report.dangers.join()]).toEqual([
    outcome,
    undefined,
    expect.not.stringContaining('--swap'),
  ]);
  expect([(await swap()).outcome, changes()]).toEqual(['refused', []]);
});

it('a swap warns of a grant that only the restored copy had', async () => {
  catalog.sql('CREATE USER ann', 'GRANT SELECT ON TABLE sales.orders_restored TO USER ann');
  expect((await swap()).dangers[0]).toContain(
    "GRANT SELECT ON TABLE `sales`.`orders` TO USER 'ann'@'%'",
  );
});

it('a swap is refused while a deploy runs', async () => {
  play.deploys = true;
  expect([(await swap()).problems.map(({ code }) => code), changes()]).toEqual([['E_LOCKED'], []]);
});
