import { beforeEach, describe, expect, it } from 'vitest';
import { lostManifestPlaceholder } from '#deploy/features/backup/decide/manifest.ts';
import { isScratchTable } from '#deploy/features/backup/decide/scratch-tables.ts';
import { NO_DEFINITIONS } from '#deploy/features/backup/definitions/definitions.ts';
import { tablesOwedBy } from '#deploy/features/backup/missing-tables.ts';
import { loseRows, type StagedStarRocks } from '../../../backup-model/staged-starrocks.ts';
import { type Partition, rename } from '../../../backup-model/starrocks/catalog.ts';
import { Warehouse } from '../../../backup-model/warehouse.ts';

let warehouse: Warehouse;
let starrocks: StagedStarRocks;
beforeEach(() => {
  warehouse = new Warehouse();
  starrocks = warehouse.starrocks;
  starrocks.load('dw', { model: 2, raw: 3 }, ['p1', 'p2']);
});

const model = () => starrocks.catalog.table('dw', 'model');
const drop = () => starrocks.drop('dw.model');
const create = () => starrocks.load('dw', { model: 5 });
const WHOLE = { code: 0, tables: ['dw.model', 'dw.raw'], missing: [] };
const NAMED = { code: 1, tables: ['dw.raw'], missing: ['dw.model'] };

/** Makes each thing happen, in this order, right before the next statement that matches. */
function happen(...events: (readonly [before: RegExp, act: () => unknown])[]): void {
  starrocks.refuse = sql => void (events[0]?.[0].test(sql) && events.shift()?.[1]());
}

describe('a table that is dropped and created again during a backup', () => {
  it('is waited for if it is absent when the snapshot is due', async () => {
    happen([/^DESC/, drop], [/^SHOW BACKUP/, create]);
    expect(await warehouse.backUp()).toMatchObject(WHOLE);
  });

  it('is named as missing if it is absent at the very moment of the BACKUP', async () => {
    happen([/^BACKUP/, drop], [/^SHOW BACKUP/, create]);
    expect(await warehouse.backUp()).toMatchObject(NAMED);
  });

  it('is named as missing if only the definitions have seen it before', async () => {
    drop();
    happen([/^SHOW ROLES/, create], [/^SHOW BACKUP/, drop], [/partitions_meta/, create]);
    expect(await warehouse.backUp()).toMatchObject(NAMED);
  });

  it('is named as missing if it is absent from the start, as long as the last backup has held or missed it', async () => {
    await warehouse.backUp();
    for (const _night of [1, 2]) {
      drop();
      happen([/partitions_meta/, create]);
      expect(await warehouse.backUp()).toMatchObject(NAMED);
    }
  });

  it('is named as missing if it returns seconds after the copy', async () => {
    let endedAt = Number.POSITIVE_INFINITY;
    starrocks.faults.hold = (_, state) => {
      if (state === 'UPLOAD_INFO') endedAt = starrocks.clock.now;
      return undefined;
    };
    starrocks.refuse = sql =>
      void (sql.startsWith('BACKUP') ? drop() : starrocks.clock.now > endedAt + 5000 && create());
    expect(await warehouse.backUp()).toMatchObject(NAMED);
  });

  it.each([
    [8, WHOLE],
    [1000, NAMED],
  ])(
    'and makes StarRocks cancel up to %i jobs costs no other table its backup',
    async (times, ending) => {
      let jobs = 0;
      starrocks.faults.hold = (database, state) =>
        void (database === 'dw' && state === 'PENDING' && jobs++ < times && drop());
      starrocks.refuse = sql => void (sql.startsWith('SHOW BACKUP') && create());
      expect(await warehouse.backUp()).toMatchObject(ending);
    },
  );

  it('leaves no gap if its count fails for that reason', async () => {
    happen([/COUNT.*model/, drop], [/COUNT/, create]);
    expect(await warehouse.backUp()).toMatchObject(WHOLE);
  });
});

describe('a scratch table that exists at both ends of a backup, and not at the moment of its snapshot', () => {
  /** The tables are dropped right before the BACKUP, and are back right after it. */
  function comeAndGo(...tables: readonly string[]): void {
    const make = () => starrocks.load('dw', Object.fromEntries(tables.map(table => [table, 1])));
    make();
    happen(
      [/^BACKUP/, () => tables.map(table => starrocks.drop(`dw.${table}`))],
      [/^SHOW BACKUP/, make],
    );
  }

  it.each(['model__dbt_tmp', 'model__dbt_backup'])(
    "gets only a note if it has dbt's name %s",
    async table => {
      for (const _night of [1, 2]) {
        comeAndGo(table);
        const text = expect.stringContaining(`scratch tables are not in the backup: dw.${table}.`);
        expect(await warehouse.backUp()).toMatchObject({ ...WHOLE, text });
      }
    },
  );

  it('fails the backup under another name, until cluster.yaml lists it as the hint says', async () => {
    comeAndGo('tmp_1');
    const text = expect.stringContaining('`backup.scratch_tables`');
    expect(await warehouse.backUp()).toMatchObject({ code: 1, missing: ['dw.tmp_1'], text });
    comeAndGo('tmp_1');
    expect(await warehouse.backUp(['dw.tmp_*'])).toMatchObject(WHOLE);
  });

  it('is no excuse for a real table that is absent too', async () => {
    comeAndGo('model__dbt_tmp', 'model');
    expect(await warehouse.backUp()).toMatchObject(NAMED);
  });

  it("is no excuse for a model that the snapshot meets between dbt's two renames", async () => {
    starrocks.load('dw', { model__dbt_tmp: 5 });
    const move = (from: string, to: string) => () =>
      rename(starrocks.catalog.table('dw', from), to);
    happen(
      [/^BACKUP/, move('model', 'model__dbt_backup')],
      [/^SHOW BACKUP/, move('model__dbt_tmp', 'model')],
    );
    expect(await warehouse.backUp()).toMatchObject({ code: 1, missing: ['dw.model'] });
  });
});

it.each([
  ['dw.tmp_1', 'dw.tmp_*', true],
  ['dw.a$b', 'dw.a$b', true],
  ['销售.临时1', '销售.临时*', true],
  ['dw.tmp_1', 'dw.tmp', false],
  ['dw.TMP_1', 'dw.tmp_*', false],
  ['old_dw.tmp_1', 'dw.tmp_*', false],
  ['dw_tmp.orders', 'dw.tmp*', false],
  ['dw.orders__dbt_tmp_kept', 'dw.tmp', false],
])('%s is a scratch table by the pattern %s: %s', (name, pattern, isScratch) => {
  expect(isScratchTable(name, [pattern])).toBe(isScratch);
});

it('a table that is dropped for good during a backup is named, and the backup is whole', async () => {
  happen([/^BACKUP/, drop]);
  expect(await warehouse.backUp()).toMatchObject({
    ...WHOLE,
    tables: ['dw.raw'],
    text: expect.stringContaining('are not in the backup: dw.model.'),
  });
});

it('a table of the last backup that has become a view is not expected as a table', () => {
  const dw = { snapshot: 's', timestamp: '', as_of: '', tables: ['model', 'raw'] };
  const last = { ...lostManifestPlaceholder(''), proven: false, databases: { dw } };
  const views = [{ database: 'dw', table: 'model', type: 'VIEW', text: '' }];
  expect(
    tablesOwedBy({ name: 'dw', id: '1', tables: [] }, { ...NO_DEFINITIONS, views }, [last]),
  ).toEqual(['raw']);
});

it('scratch tables with ever new names cost no table its backup', async () => {
  let count = 0;
  starrocks.refuse = sql =>
    void (sql.startsWith('SHOW BACKUP') && starrocks.load('dw', { [`tmp${count}`]: 1 }));
  starrocks.faults.hold = (_, state) =>
    void (state === 'PENDING' && starrocks.drop(`dw.tmp${count++}`));
  expect(await warehouse.backUp()).toMatchObject(WHOLE);
});

describe('an INSERT OVERWRITE during a backup', () => {
  const begin = () =>
    Object.assign(model(), {
      temporaryPartition: { name: 't', id: 9, version: 1, written: 0, rows: [] },
    });
  const end = () => Object.assign(model(), { temporaryPartition: undefined });

  it('is waited for, also if it has ended before the run can ask which table it was', async () => {
    happen([/^BACKUP/, begin], [/partitions_meta/, end], [/^BACKUP/, begin], [/^SHOW PROC/, end]);
    expect(await warehouse.backUp()).toMatchObject(WHOLE);
  });

  it('costs only its own table if it lasts', async () => {
    begin();
    expect(await warehouse.backUp()).toMatchObject({
      ...NAMED,
      text: expect.stringContaining('INSERT OVERWRITE'),
    });
  });

  it('that lasts fails the backup also if a pattern of scratch tables is too wide', async () => {
    begin();
    expect(await warehouse.backUp(['dw.*'])).toMatchObject(NAMED);
  });

  it.each([
    [4, WHOLE],
    [1000, { code: 1, text: expect.stringContaining('tablet not found') }],
  ])(
    'that takes a tablet away from up to %i jobs starts them again, but not for ever',
    async (times, ending) => {
      const error = 'make_snapshot failed. status: Runtime error: tablet not found';
      starrocks.faults.hold = (_, state) =>
        state === 'SNAPSHOTING' && starrocks.snapshots.size <= times ? error : undefined;
      expect(await warehouse.backUp()).toMatchObject(ending);
    },
  );
});

describe('a later backup counts', () => {
  const counted = async () =>
    (await warehouse.backUp()).statements.flatMap(
      sql => (sql.includes(' AS part,') && sql.match(/dw\.\w+ PARTITION \(\w+\)/g)) || [],
    );
  const changeFirst = (change: Partial<Partition>) => {
    model().partitions = model().partitions.map((one, at) =>
      at === 0 ? { ...one, ...change } : one,
    );
  };

  it('no partition that has not changed, and still has their counts for its test restore', async () => {
    expect([(await counted()).length, await counted(), await counted()]).toEqual([4, [], []]);
    starrocks.clock.pass(8 * 86_400_000);
    expect((await warehouse.backUp()).text).toContain('came back with all 5 rows');
  });

  it.each([
    ['has another version', () => changeFirst({ version: 3 })],
    ['was replaced by one with the same version', () => changeFirst({ id: 7 })],
    [
      'has got the same version again, after a recovery',
      () => changeFirst({ written: starrocks.clock.now }),
    ],
  ])('only the partition that %s', async (_, change) => {
    await warehouse.backUp();
    change();
    expect(await counted()).toEqual(['dw.model PARTITION (p1)']);
  });

  it('a table whose columns have changed', async () => {
    await warehouse.backUp();
    model().schemaVersion++;
    expect(await counted()).toEqual(['dw.model PARTITION (p1)', 'dw.model PARTITION (p2)']);
  });

  it('no other table if one was dropped while the schemas were read', async () => {
    await warehouse.backUp();
    happen([/^DESC/, drop]);
    expect(await counted()).toEqual([]);
  });

  it('everything after a backup that has failed its test restore', async () => {
    starrocks.faults.onRestored = loseRows;
    await warehouse.backUp();
    expect(await counted()).toHaveLength(4);
  });

  it('everything on another cluster, whose partitions have the same ids and versions', async () => {
    await warehouse.backUp();
    Object.assign(starrocks.catalog, { id: '2' });
    expect(await counted()).toHaveLength(4);
  });
});
