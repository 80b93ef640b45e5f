import { beforeEach, describe, expect, it } from 'vitest';
import { clusterWithBucket, restored, run, starrocks } from './cluster-with-bucket.ts';
import { PlayedCatalog } from './played-catalog.ts';

clusterWithBucket();
let catalog: PlayedCatalog;
beforeEach(() => {
  catalog = new PlayedCatalog();
});

describe("after a restore, a table's partition expiry", () => {
  it.each([
    ['dynamic_partition.enable', 'true', 'false'],
    ['partition_live_number', '3', '-1'],
    ['partition_ttl', '2 DAY', '0 DAY'],
    ['partition_retention_condition', 'd >= current_date()', ''],
  ])(
    'through the property %s is switched off, and the printed statement switches it on again',
    async (key, value, held) => {
      catalog.sql(`ALTER TABLE hr.people SET ('${key}' = '${value}')`);
      await run();
      catalog.lose();
      const { outcome, dangers } = await restored({ scopeText: 'all' });
      expect([outcome, dangers.length, catalog.propertiesOf('hr.people')[key]]).toEqual([
        'changed',
        1,
        held,
      ]);
      catalog.sql(dangers.join().replace(/.* again: /, ''));
      expect(catalog.propertiesOf('hr.people')[key]).toBe(value);
    },
  );

  it('causes a warning if StarRocks refuses to switch it off', async () => {
    catalog.sql("ALTER TABLE hr.people SET ('partition_ttl' = '2 DAY')");
    await run();
    starrocks.refuse = sql =>
      sql.includes('partition_ttl') ? 'Unknown table property' : undefined;
    const { outcome, dangers } = await restored({ scopeText: 'hr' });
    expect([outcome, dangers]).toEqual([
      'differs',
      [expect.stringContaining('so it may soon delete old partitions')],
    ]);
  });
});
