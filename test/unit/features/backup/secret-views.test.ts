import { describe, expect, it, vi } from 'vitest';
import { clusterWithBucket, fe, run, starrocks } from './cluster-with-bucket.ts';

clusterWithBucket();

const PLAIN = 'CREATE VIEW `v` (`a`) AS SELECT 1';
const SECRET = 'CREATE VIEW `v` (`a`) AS SELECT a FROM FILES("my.key" = "sesame")';
const ONLY_TABLES = ' ON (`orders`, `items`)';

/** The model has neither views nor functions. This gives them to the database `sales`. */
function playView(textNow: () => string | undefined, functions: readonly string[] = []): void {
  const answer = starrocks.answer.bind(starrocks);
  const listing = `SHOW PROC '/dbs/${starrocks.catalog.database('sales').id}'`;
  vi.spyOn(starrocks, 'answer').mockImplementation(sql => {
    const text = textNow();
    if (sql === 'SHOW FUNCTIONS FROM `sales`') return functions.map(Name => ({ Name }));
    if (text === undefined) return answer(sql);
    if (sql === 'SHOW CREATE TABLE `sales`.`v`') return [{ View: 'v', 'Create View': text }];
    const row = { TableId: '9999', TableName: 'v', State: 'NORMAL', Type: 'VIEW' };
    return sql === listing ? [...answer(sql), row] : answer(sql);
  });
}

/** Returns the objects that each BACKUP of this database lists; '' for the whole database. */
const listedFor = (database: string): string[] =>
  fe.statements.flatMap(
    sql => new RegExp(`^BACKUP SNAPSHOT .${database}.* TO .\\w+.(.*) PROP`).exec(sql)?.[1] ?? [],
  );

describe('the snapshot of a database', () => {
  it('is whole beside a view without a secret', async () => {
    playView(() => PLAIN);

    await run();

    expect(listedFor('sales')).toEqual(['']);
  });

  it('has only the tables beside a view with a secret, and other databases stay whole', async () => {
    playView(() => SECRET);

    await run();

    expect([listedFor('sales'), listedFor('hr')]).toEqual([[ONLY_TABLES], ['']]);
  });

  it('keeps the functions beside such a view', async () => {
    playView(() => SECRET, ['twice']);
    starrocks.refuse = sql => (sql.includes('ALL FUNCTIONS') ? 'no healthy replica' : undefined);

    await run();

    expect(listedFor('sales')).toEqual([' ON (`orders`, `items`, ALL FUNCTIONS)']);
  });

  it('asks for the functions if StarRocks refuses their list', async () => {
    playView(() => SECRET);
    starrocks.refuse = sql => (/FUNCTIONS( FROM|\))/.test(sql) ? 'not today' : undefined);

    await run();

    expect(listedFor('sales')).toEqual([' ON (`orders`, `items`, ALL FUNCTIONS)']);
  });

  it('lacks a view that is between its DROP and its CREATE', async () => {
    playView(() => PLAIN);
    starrocks.refuse = sql => (sql.endsWith('`sales`.`v`') ? "Unknown table 'v'" : undefined);

    await run();

    expect(listedFor('sales')).toEqual([ONLY_TABLES]);
  });

  it.each([
    ['created', undefined],
    ['altered', PLAIN],
  ])('lacks such a view that was %s after the definitions were read', async (_, before) => {
    const areRead = () => fe.statements.some(sql => sql.startsWith('SHOW FILE FROM'));
    playView(() => (areRead() ? SECRET : before));

    await run();

    expect(listedFor('sales')).toEqual([ONLY_TABLES]);
  });

  it('lacks such a view that was created between two tries', async () => {
    playView(() => (listedFor('sales').length > 0 ? SECRET : undefined));
    const isFirstTry = (sql: string) =>
      sql.startsWith('BACKUP SNAPSHOT `sales`') && listedFor('sales').length <= 1;
    starrocks.refuse = sql => (isFirstTry(sql) ? "Unknown table 'staging'" : undefined);

    await run();

    expect(listedFor('sales')).toEqual(['', ONLY_TABLES]);
  });

  it('lacks a view whose text StarRocks refuses to show, and the backup reports the gap', async () => {
    playView(() => PLAIN);
    starrocks.refuse = sql => (sql.endsWith('`sales`.`v`') ? 'not today' : undefined);

    const { dangers } = await run();

    expect([listedFor('sales'), dangers]).toEqual([
      [ONLY_TABLES],
      ['The backup has no definition of sales.v: not today.'],
    ]);
  });
});
