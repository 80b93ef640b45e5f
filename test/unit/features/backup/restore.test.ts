import { beforeEach, describe, expect, it } from 'vitest';
import { loseRows, spoilValues } from '../../../backup-model/staged-starrocks.ts';
import {
  bucketFor,
  clock,
  clusterWithBucket,
  desired,
  fe,
  manifests,
  restored,
  run,
  starrocks,
} from './cluster-with-bucket.ts';
import { PlayedCatalog } from './played-catalog.ts';

clusterWithBucket();
let catalog: PlayedCatalog;
beforeEach(() => {
  catalog = new PlayedCatalog();
});

const restore = (what: string, from = '', dryRun = false) =>
  restored({ scopeText: what, backupName: from }, { dryRun });
const restores = () => fe.statements.filter(sql => sql.startsWith('RESTORE'));
/** Leaves a backup that has not proven itself. */
const backUp = async () => {
  await run();
  await bucketFor(desired.cluster).remove(`${(await manifests())[0]?.name}/proof.json`);
  fe.statements.length = 0;
};

describe('a restore', () => {
  it('puts the table beside an existing one as a _restored copy, and compares its rows', async () => {
    await backUp();
    const report = await restore('sales.orders');
    expect([report.outcome, report.headline]).toEqual([
      'changed',
      expect.stringMatching(/^restored sales.orders as sales.orders_restored from the backup \w+$/),
    ]);
    expect(report.steps).toMatchObject([
      {
        title: 'restore sales.orders as sales.orders_restored',
        reason: '1 partition has all rows',
      },
      { title: 'restore replicas and colocation, and no grants', outcome: 'done' },
    ]);
    expect(restores()).toEqual([expect.stringContaining(' ON (`orders` AS `orders_restored`) ')]);
    expect([report.beside, report.dangers, report.advice]).toEqual([
      'sales.orders',
      [],
      [expect.stringMatching(/sales.orders --swap$/)],
    ]);
    expect(await manifests()).toMatchObject([{ proven: true }]);
  });

  it('of an empty table does not mark the backup as proven', async () => {
    await backUp();
    expect((await restore('sales.items')).outcome).toBe('changed');
    expect(await manifests()).toMatchObject([{ proven: false }]);
  });

  it('in a dry run lists its steps and sends no RESTORE', async () => {
    await backUp();
    const report = await restore('sales', '', true);
    expect([report.outcome, report.steps.map(({ title }) => title), restores()]).toEqual([
      'differs',
      ['restore sales as sales_restored', 'restore replicas and colocation, and no grants'],
      [],
    ]);
  });

  it('fails if rows are lost, although StarRocks calls it finished', async () => {
    await backUp();
    starrocks.faults.onRestored = loseRows;
    const report = await restore('sales.orders');
    expect(report).toMatchObject({
      outcome: 'failed',
      problems: [
        {
          code: 'E_ROWS_LOST',
          message: 'sales.orders_restored is not whole: partition p1 has 0 of 3 rows.',
        },
      ],
    });
    expect([report.beside, report.dangers]).toEqual([undefined, []]);
    expect(await manifests()).toMatchObject([{ proven: false, damaged: { by: 'restore' } }]);
  });

  it('brings the data back if the bucket has lost the row counts, and reports it as not compared', async () => {
    await backUp();
    await bucketFor(desired.cluster).remove(`${(await manifests())[0]?.name}/rows.json`);
    const { outcome, dangers, results } = await restore('sales.orders');
    expect([outcome, dangers[0]]).toEqual([
      'differs',
      expect.stringContaining('is damaged: rows.json is missing'),
    ]);
    expect(results).toContainEqual(
      expect.objectContaining({ name: 'sales.orders_restored', kind: 'not-compared' }),
    );
    expect(starrocks.rowCounts['sales']).toMatchObject({ orders_restored: 3 });
  });

  it('that cannot count rows exits with 2, and the next run compares without restoring again', async () => {
    await backUp();
    starrocks.refuse = sql => (sql.startsWith('SELECT 0 AS part') ? 'in the blacklist' : undefined);
    const first = await restore('sales.orders');
    expect([
      first.outcome,
      first.undone,
      first.results?.[0],
      (await manifests())[0]?.proven,
    ]).toMatchObject([
      'differs',
      true,
      {
        kind: 'not-compared',
        message: expect.stringContaining('counting failed (in the blacklist)'),
      },
      false,
    ]);
    starrocks.refuse = () => undefined;
    const second = await restore('sales.orders');
    expect([second.outcome, second.beside, restores().length]).toEqual([
      'changed',
      'sales.orders',
      1,
    ]);
  });

  it('from a backup that could not count its rows exits with 2, as that backup did', async () => {
    starrocks.refuse = sql =>
      sql.includes('partitions_meta') ? 'deserialize chunk data failed' : undefined;
    const made = await run();
    expect([made.outcome, made.dangers[0]]).toEqual([
      'differs',
      expect.stringContaining('deserialize chunk data failed'),
    ]);
    starrocks.refuse = () => undefined;
    expect(await restore('sales.orders')).toMatchObject({
      outcome: 'differs',
      results: [{ kind: 'not-compared' }, {}],
    });
  });

  it('from a backup that failed its test restore needs --from, and never exits with 0', async () => {
    starrocks.faults.onRestored = spoilValues;
    await run();
    const { name = '' } = (await manifests())[0] ?? {};
    expect((await restore('hr')).outcome).toBe('refused');
    const { outcome, results } = await restore('hr', name);
    expect([outcome, results?.map(({ kind }) => kind)]).toEqual([
      'differs',
      ['damaged', 'not-compared', 'present'],
    ]);
    expect(await manifests()).toMatchObject([{ proven: false }]);
  });

  it('of `all` is refused the second time, and sends no user or grant again', async () => {
    catalog.sql('CREATE USER fired', 'GRANT db_admin TO fired');
    await backUp();
    catalog.lose();
    expect((await restore('all')).dangers.join()).toContain("'fired'@'%'");
    fe.statements.length = 0;
    expect((await restore('all')).outcome).toBe('refused');
    expect(fe.statements.filter(sql => !/^(SHOW|SELECT)/.test(sql))).toEqual([]);
  });

  it('of an already restored table makes a copy, even if no row has changed since', async () => {
    await backUp();
    catalog.sql('DROP TABLE IF EXISTS `sales`.`orders` FORCE');
    await restore('sales.orders');
    expect([(await restore('sales.orders')).beside, restores().length]).toEqual([
      'sales.orders',
      2,
    ]);
  });

  it('sends no second RESTORE when the answer to the first is lost', async () => {
    await backUp();
    const answer = fe.answer;
    fe.answer = sql => [answer(sql), 'cut' as const][Number(sql.startsWith('RESTORE'))] ?? [];
    expect([(await restore('sales.orders')).outcome, restores().length]).toEqual(['changed', 1]);
  });

  it('brings the data back if the bucket has lost the definitions, and says so', async () => {
    await backUp();
    await bucketFor(desired.cluster).remove(`${(await manifests())[0]?.name}/definitions.json`);
    catalog.lose();
    const { outcome, dangers } = await restore('all');
    expect([outcome, starrocks.rowCounts]).toEqual([
      'differs',
      { sales: { orders: 3, items: 0 }, hr: { people: 7 } },
    ]);
    expect(dangers).toContainEqual(
      expect.stringContaining('The backup has no users, grants, views or settings'),
    );
  });

  it('warns in its dry run of the tables that the backup lacks', async () => {
    starrocks.refuse = sql =>
      /^BACKUP SNAPSHOT `sales`(?!.*ON \(`orders`\))/.test(sql)
        ? 'Table: items can not support backup'
        : undefined;
    await backUp();
    const told = async (what: string) => (await restore(what, '', true)).dangers;
    expect([await told('sales'), await told('hr')]).toEqual([
      [expect.stringContaining(' lacks sales.items. ')],
      [],
    ]);
  });

  it('checks again right before it writes, and stops if the table was created meanwhile', async () => {
    await backUp();
    starrocks.catalog.databases.clear();
    const stop = fe.answer;
    fe.answer = sql => {
      if (sql.startsWith('CREATE DATABASE')) starrocks.load('hr', { people: 1 });
      return stop(sql);
    };
    const report = await restore('hr.people');
    expect(report.problems).toMatchObject([
      { message: expect.stringContaining('has created hr.people meanwhile') },
    ]);
    expect(restores()).toEqual([]);
  });

  it('writes over nothing: `all` refuses a cluster with data', async () => {
    await backUp();
    const report = await restore('all');
    expect(report).toMatchObject({ outcome: 'refused', problems: [{ code: 'E_RESTORE' }] });
    expect(restores()).toEqual([]);
  });

  it('reports that the requested backup does not exist', async () => {
    const report = await restore('all', '20200101T000000Z');
    expect(report.problems).toMatchObject([
      { message: 'The bucket has no backup 20200101T000000Z.' },
    ]);
  });
});

describe('restoring a dropped table', () => {
  it('first advises RECOVER, since the table may still be in the recycle bin', async () => {
    await backUp();
    catalog.sql('DROP TABLE IF EXISTS `sales`.`orders` FORCE', 'DROP DATABASE IF EXISTS `hr`');
    const first = async (what: string) =>
      (await restore(what, '', true)).dangers[0]?.replace(/.*: /, '');
    expect([
      await first('sales.orders'),
      await first('hr.people'),
      await first('sales.items'),
    ]).toEqual(['RECOVER TABLE `sales`.`orders`;', 'RECOVER DATABASE `hr`;', undefined]);
  });

  it.each([
    [
      'TABLE',
      'sales.orders',
      '`sales`.`orders`',
      'ALTER TABLE `sales`.`orders_restored` RENAME `orders`;',
    ],
    ['DATABASE', 'hr', '`hr`', 'ALTER DATABASE `hr_restored` RENAME `hr`;'],
  ])(
    'says that FORCE leaves nothing to recover, and how the %s gets its name back',
    async (kind, what, name, undo) => {
      await backUp();
      catalog.sql('DROP TABLE IF EXISTS `sales`.`orders` FORCE', 'DROP DATABASE IF EXISTS `hr`');
      const advice = (await restore(what)).dangers.find(text => text.includes('RECOVER'));
      expect(advice).toContain('without FORCE, StarRocks may still have it');
      expect(advice?.split(`RECOVER ${kind} ${name};`)[1]).toBe(` If RECOVER fails: ${undo}`);
    },
  );

  it('does not advise RECOVER if no backup has that name', async () => {
    await backUp();
    const { problems, dangers } = await restore('orders', '', true);
    expect([problems[0]?.hint, dangers]).toEqual(['Did you mean sales.orders?', []]);
  });

  it('points to an older backup if the table was dropped before the latest one', async () => {
    await backUp();
    const [older] = await manifests();
    catalog.sql('DROP TABLE IF EXISTS `sales`.`orders` FORCE');
    await run();
    const { problems, dangers } = await restore('sales.orders');
    expect(problems).toMatchObject([
      { code: 'E_RESTORE', hint: expect.stringContaining(`--from ${older?.name}`) },
    ]);
    expect(dangers).toEqual([expect.stringContaining('RECOVER TABLE')]);
  });
});

describe('if a restore is killed after its RESTORE statement, the next run', () => {
  /** The run ends at the first statement that looks at a restored table. */
  async function killed(what: string): Promise<void> {
    starrocks.refuse = sql =>
      sql.startsWith('SHOW CREATE TABLE') ? 'The runner is gone' : undefined;
    expect((await restore(what)).outcome).toBe('failed');
    starrocks.refuse = () => undefined;
    fe.statements.length = 0;
  }

  beforeEach(async () => {
    catalog.sql(
      "ALTER TABLE sales.orders SET ('partition_ttl' = '2 DAY')",
      'GRANT SELECT ON TABLE sales.orders TO ROLE public',
    );
    await backUp();
  });

  it.each([
    ['all', () => catalog.lose(), 1],
    ['sales', () => catalog.sql('DROP DATABASE IF EXISTS `sales`'), 0],
    ['sales.orders', () => catalog.sql('DROP TABLE IF EXISTS `sales`.`orders` FORCE'), 0],
  ])(
    'finishes the restore of %s, including partition expiry and grants',
    async (what, lose, others) => {
      lose();
      await killed(what);
      const { outcome, steps } = await restore(what);
      expect([outcome, restores().length]).toEqual(['changed', others]);
      expect(steps[0]).toMatchObject({
        title: expect.stringMatching(/^finish the restore of sales/),
        reason: expect.stringMatching(/^[12] partitions? ha(s|ve) all rows$/),
      });
      expect(catalog.propertiesOf('sales.orders')['partition_ttl']).toBe('0 DAY');
      expect(catalog.grantsOf('ROLE public')).toEqual([
        "GRANT SELECT ON TABLE sales.orders TO ROLE 'public'",
      ]);
    },
  );

  it('counts the restored rows, and fails if some are lost', async () => {
    catalog.lose();
    await killed('all');
    loseRows(starrocks.catalog.table('sales', 'orders'));
    expect((await restore('all')).problems).toMatchObject([{ code: 'E_ROWS_LOST' }]);
    expect((await manifests()).map(({ proven, damaged }) => [proven, damaged])).toMatchObject([
      [false, { by: 'restore' }],
    ]);
  });

  it.each([
    ['written to', () => starrocks.load('sales', { orders: 3 })],
    ['altered', () => starrocks.catalog.table('sales', 'orders').schemaVersion++],
  ])(
    'does not verify a table that was %s since, and leaves its partition expiry alone',
    async (_, change) => {
      catalog.sql('DROP TABLE IF EXISTS `sales`.`orders` FORCE');
      await killed('sales.orders');
      clock.pass(60_000);
      change();
      const { outcome, results } = await restore('sales.orders');
      expect([outcome, results?.[0]?.kind]).toEqual(['differs', 'not-compared']);
      expect(catalog.propertiesOf('sales.orders')['partition_ttl']).toBe('2 DAY');
      expect((await restore('sales.orders')).steps[0]?.title).toBe(
        'restore sales.orders as sales.orders_restored',
      );
    },
  );

  it('reads partition times in the time zone in which StarRocks 4.1 shows the end of a job', () => {
    expect(fe.sessions).toContainEqual(expect.stringContaining("time_zone = '+08:00'"));
  });

  it('verifies a _restored copy before it offers the swap', async () => {
    await killed('sales.orders');
    const report = await restore('sales.orders');
    expect([report.outcome, report.beside, restores()]).toEqual(['changed', 'sales.orders', []]);
  });

  it('does not mistake tables that existed all along for restored ones', async () => {
    await restore('sales.items');
    starrocks.drop('hr');
    expect((await restore('all')).problems).toMatchObject([
      { message: expect.stringContaining('has tables in sales') },
    ]);
    expect(catalog.propertiesOf('sales.orders')['partition_ttl']).toBe('2 DAY');
  });

  it('starts a new restore once somebody has written to the table', async () => {
    catalog.sql('DROP TABLE IF EXISTS `sales`.`orders` FORCE');
    await restore('sales.orders');
    starrocks.load('sales', { orders: 9 });
    expect((await restore('sales.orders')).beside).toBe('sales.orders');
  });
});
