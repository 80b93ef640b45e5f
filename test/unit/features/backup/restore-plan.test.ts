import { describe, expect, it } from 'vitest';
import { decideRestore, type RestoreWorld } from '#deploy/features/backup/decide/decide-restore.ts';
import type { Backup } from '#deploy/features/backup/decide/manifest.ts';
import { parseRestoreScope } from '#deploy/features/backup/decide/restore-plan.ts';
import {
  newestRestoreRecord,
  type RecordedRestore,
  type RestoreJob,
  recordWithRestores,
} from '#deploy/features/backup/decide/restore-record.ts';

const copied = (...tables: readonly string[]) => ({
  snapshot: 's',
  timestamp: 't',
  as_of: '',
  tables,
});
const nameOf = (day: number) => `202612${day}T010000Z`;
const backup = (day: number, more: Partial<Backup> = {}): Backup => ({
  format: 2,
  name: nameOf(day),
  cluster: 'a',
  cluster_id: '1',
  release: '4.1.8',
  repository: 'r',
  missing: [],
  proven: false,
  databases: { sales: copied('orders', 'a.b'), hr: copied('people') },
  ...more,
});
const tablesOf = (present: Readonly<Record<string, readonly string[]>>) =>
  new Map(
    Object.entries(present).map(([name, tables]) => [
      name,
      new Map(tables.map(table => [table, 1])),
    ]),
  );

function decide(
  what: string,
  world: Partial<RestoreWorld> = {},
  backupName = '',
  databases?: readonly string[],
) {
  const seen = {
    backups: [backup(24)],
    tables: new Map(),
    restores: [],
    lastJobByDatabase: new Map(),
    ...world,
  };
  return decideRestore({ scope: parseRestoreScope(what, databases), backupName, databases }, seen);
}

function refusal(...asked: Parameters<typeof decide>) {
  try {
    return decide(...asked);
  } catch (error) {
    return (error as { problem: unknown }).problem;
  }
}

const planned = (
  what: string,
  present: Readonly<Record<string, readonly string[]>>,
  databases?: readonly string[],
) => decide(what, { tables: tablesOf(present) }, '', databases).steps.map(({ plan: one }) => one);
const plan = (
  what: string,
  present: Readonly<Record<string, readonly string[]>> = {},
  databases?: readonly string[],
) => {
  try {
    return planned(what, present, databases).map(
      ({ sourceDatabase, targetDatabase, tables, isWholeDatabase }) =>
        `${sourceDatabase} → ${targetDatabase}${isWholeDatabase ? '' : `: ${tables.map(table => `${table.nameInBackup} → ${table.restoredName}`).join(', ')}`}`,
    );
  } catch (error) {
    return [String(error)];
  }
};

describe('a restore plan', () => {
  it('restores data under its original name if nothing has that name', () => {
    expect(plan('all')).toEqual(['sales → sales', 'hr → hr']);
    expect(plan('sales', { hr: ['people'], sales: [] })).toEqual(['sales → sales']);
    expect(plan('sales.a.b', { sales: ['orders'] })).toEqual(['sales → sales: a.b → a.b']);
  });

  it('restores data under a _restored name if the table or database already has data', () => {
    expect(plan('sales.orders', { sales: ['orders'] })).toEqual([
      'sales → sales: orders → orders_restored',
    ]);
    expect(plan('sales', { sales: ['new'] })).toEqual([
      'sales → sales_restored: orders → orders, a.b → a.b',
    ]);
  });

  it('never overwrites existing tables, not even those of an earlier restore', () => {
    const there = { sales: ['orders', 'orders_restored'], sales_restored: ['orders'] };
    expect(plan('sales.orders', there)).toEqual([
      expect.stringContaining('sales.orders_restored already exists'),
    ]);
    expect(plan('sales', there)).toEqual([
      expect.stringContaining('sales_restored already exists'),
    ]);
    expect(plan('all', { hr: ['x'] })).toEqual([
      expect.stringContaining('has tables in hr, which `all` would overwrite'),
    ]);
  });
});

it('a restore of a table that is not in the backup is refused', () => {
  expect(plan('sales.nothing')).toEqual([
    expect.stringContaining('has no database and no table sales.nothing'),
  ]);
});

it('a restore accepts backquoted names, and suggests the right name if only the case differs', () => {
  expect(plan('`sales`.`a.b`')).toEqual(['sales → sales: a.b → a.b']);
  expect(() => planned('SALES.ORDERS', {})).toThrow(
    expect.objectContaining({
      problem: expect.objectContaining({ hint: 'Did you mean sales.orders?' }),
    }),
  );
  expect(plan('constructor')).toEqual([
    expect.stringContaining('has no database and no table constructor'),
  ]);
});

it('a restore of chosen databases works while other databases have tables', () => {
  expect(plan('all', { sales: ['orders'] }, ['hr'])).toEqual(['hr → hr']);
  expect(plan('all', {}, ['hr', 'typo'])).toEqual([
    expect.stringContaining('has no database and no table typo'),
  ]);
  expect(plan('sales', {}, ['hr'])).toEqual([expect.stringContaining('Only `all` takes a choice')]);
});

describe('choosing the backup to restore', () => {
  const damaged = { why: 'in sales.orders, 7.hdr is missing', by: 'check' } as const;
  const lost = backup(20, { foreign: true, cluster_id: '9' });

  it('is left to a person if the newest is damaged, with the command for it and for the newest sound one', () => {
    const backups = [backup(24, { damaged }), backup(23, { damaged }), backup(22), backup(21)];
    expect(refusal('sales.a.b', { backups })).toMatchObject({
      code: 'E_RESTORE',
      detail: [
        'DAMAGED, 2 databases, 3 tables of this cluster:',
        `  npm run restore -- sales.a.b --from ${nameOf(24)}`,
        '2 databases, 3 tables of this cluster:',
        `  npm run restore -- sales.a.b --from ${nameOf(22)}`,
      ],
    });
  });

  const ofSales = { chosen: ['sales'], databases: { sales: copied('orders') } };

  it('is left to a person if a database has a newer backup than the full one, and each can come from its own', () => {
    const backups = [backup(26, ofSales), backup(25, ofSales), backup(24)];
    expect(refusal('all', { backups })).toMatchObject({
      detail: [
        '2 databases, 3 tables of this cluster:',
        `  npm run restore -- all --from ${nameOf(24)}`,
        '1 database, 1 table (only sales) of this cluster:',
        `  npm run restore -- all --from ${nameOf(26)}`,
      ],
    });
    expect(['sales', 'hr'].map(one => decide('all', { backups }, '', [one]).backup.name)).toEqual(
      [26, 24].map(nameOf),
    );
  });

  it('takes the full backup if the newer one of a database is damaged', () => {
    expect(
      decide('all', { backups: [backup(25, { ...ofSales, damaged }), backup(24)] }).backup.name,
    ).toBe(nameOf(24));
  });

  it("takes this cluster's backup beside the newer one of a later cluster, and names that", () => {
    expect(
      decide('hr', { backups: [backup(25, { foreign: true, cluster_id: '9' }), backup(24)] }),
    ).toMatchObject({
      backup: { name: nameOf(24) },
      notes: [expect.stringContaining(nameOf(25))],
    });
  });

  it('accepts a damaged backup that is named explicitly, and reports the damage', () => {
    const { results } = decide('hr', { backups: [backup(24, { damaged })] }, nameOf(24));
    expect(results).toMatchObject([{ item: 'backup', name: nameOf(24), kind: 'damaged' }]);
  });

  it.each([
    ['scratch data', { scratch: copied('t') }],
    ['tables of the same names', lost.databases],
  ])(
    "is left to a person if a new cluster has backed up %s beside the lost one's backup",
    (_, databases) => {
      expect(refusal('all', { backups: [backup(24, { databases }), lost] })).toMatchObject({
        detail: expect.arrayContaining(
          [24, 20].map(day => `  npm run restore -- all --from ${nameOf(day)}`),
        ),
      });
    },
  );

  it("picks this cluster's newest once it has restored the lost cluster's data and backed that up", () => {
    const chosen = (started: string) => {
      const restores = [
        entry({ what: 'sales', backup: lost.name, started, todo: [], isVerified: true }),
      ];
      return refusal('sales.orders', { backups: [backup(24), lost], restores });
    };
    expect(chosen('2026-12-21T00:00:00.000Z')).toMatchObject({ backup: { name: nameOf(24) } });
    expect(chosen('2026-12-25T00:00:00.000Z')).toMatchObject({ code: 'E_RESTORE' });
  });

  it("skips a backup of release 0.4.0 that holds only this program's test rows", () => {
    const databases = { starrocks_ha_write_check: copied('loaded') };
    expect(decide('all', { backups: [backup(24, { databases }), lost] }).backup).toBe(lost);
  });

  it('points to the older backup that has a missing table, also when a whole database is requested', () => {
    const backups = [backup(24, { databases: { sales: copied('a.b') } }), backup(23)];
    expect(refusal('sales.orders', { backups })).toMatchObject({
      hint: expect.stringContaining(`npm run restore -- sales.orders --from ${nameOf(23)}`),
    });
    expect(decide('sales', { backups }).notes).toEqual([
      expect.stringContaining(`sales.orders (${nameOf(23)})`),
    ]);
  });

  it('says why a backup lacks a database', () => {
    const backups = [backup(24, { missing: [{ what: 'Half', why: 'no healthy replica' }] })];
    expect(refusal('Half', { backups })).toMatchObject({
      message: `The backup ${nameOf(24)} could not copy Half: no healthy replica.`,
    });
  });

  it('shell-quotes the table name in the suggested command', () => {
    const backups = [backup(24, { damaged, databases: { sales: copied('Ticket $No') } })];
    expect(refusal('sales.Ticket $No', { backups })).toMatchObject({
      detail: [expect.any(String), `  npm run restore -- 'sales.Ticket $No' --from ${nameOf(24)}`],
    });
  });
});

const entry = (more: Partial<RecordedRestore> = {}): RecordedRestore => ({
  what: 'hr',
  into: 'hr',
  backup: nameOf(24),
  started: '2026-12-24T02:00:00.000Z',
  isCopy: false,
  earlierJob: '7 finished',
  todo: ['rows', 'definitions'],
  ...more,
});

describe('an interrupted restore', () => {
  const job = (more: Partial<RestoreJob> = {}) =>
    new Map([
      ['hr', { id: 8, snapshotName: 's', state: 'finished', finishedAt: '', ...more } as const],
    ]);
  const goesOn = (world: Partial<RestoreWorld>) =>
    decide('hr', {
      tables: tablesOf({ hr: ['people'] }),
      restores: [entry()],
      lastJobByDatabase: job(),
      ...world,
    }).steps[0]?.restoreToResume !== null;

  it('is resumed if it is recorded as unfinished, and its job exists or was seen to end', () => {
    expect([
      goesOn({}),
      goesOn({
        lastJobByDatabase: job({ id: -1, state: 'running' }),
        tables: tablesOf({ hr: [] }),
      }),
      goesOn({ lastJobByDatabase: new Map(), restores: [entry({ digests: {} })] }),
    ]).toEqual([true, true, true]);
  });

  it.each([
    ['there is no record', { restores: [] }],
    ['the record calls it finished', { restores: [entry({ todo: [] })] }],
    ['the job is the one from before the record', { lastJobByDatabase: job({ id: 7 }) }],
    ['the job is of another snapshot', { lastJobByDatabase: job({ snapshotName: 'other' }) }],
    ['the job was cancelled', { lastJobByDatabase: job({ state: 'cancelled' }) }],
    ['StarRocks has forgotten the job', { lastJobByDatabase: new Map() }],
    ['its tables were dropped', { tables: tablesOf({ hr: [] }) }],
  ])('is not resumed if %s', (_, world) => expect(goesOn(world)).toBe(false));

  it('leaves the choice to a person once there is a newer backup, and each choice works', () => {
    const world = {
      backups: [backup(25), backup(24)],
      tables: tablesOf({ hr: ['people'] }),
      lastJobByDatabase: job(),
      restores: [entry()],
    };
    expect(refusal('hr', world)).toMatchObject({
      detail: expect.arrayContaining(
        [25, 24].map(day => `  npm run restore -- hr --from ${nameOf(day)}`),
      ),
    });
    expect([24, 25].flatMap(day => decide('hr', world, nameOf(day)).steps)).toMatchObject([
      { restoreToResume: { what: 'hr' } },
      { restoreToResume: null, plan: { targetDatabase: 'hr_restored' } },
    ]);
  });

  it('needs --from if its backup was found damaged since', () => {
    const backups = [backup(24, { damaged: { why: '__meta is missing', by: 'check' } })];
    expect(() => goesOn({ backups })).toThrow('is damaged');
  });

  it('resumes without repeating the grants if only the row comparison is left', () => {
    const world = {
      tables: tablesOf({ hr: ['people'] }),
      restores: [entry({ todo: ['rows'], digests: {} })],
    };
    expect(decide('hr', world)).toMatchObject({
      restoresDefinitions: false,
      steps: [{ restoreToResume: { what: 'hr' } }],
    });
  });
});

describe('the record of restores', () => {
  const empty = newestRestoreRecord([], '1');

  it('is read from the newest valid copy that belongs to this cluster', () => {
    const first = recordWithRestores(empty, [entry()]);
    const second = recordWithRestores(first, [entry({ todo: [] })]);
    const texts = [first, second, { ...second, cluster_id: '2', revision: 9 }].map(one =>
      JSON.stringify(one),
    );
    expect(newestRestoreRecord(['', '{"format', 'null', ...texts, texts[0] ?? ''], '1')).toEqual(
      second,
    );
    expect(second.restores).toEqual([entry({ todo: [] })]);
  });

  it('drops an unfinished restore whose job another one replaces', () => {
    const { restores } = recordWithRestores(recordWithRestores(empty, [entry()]), [
      entry({ what: 'hr.people' }),
    ]);
    expect(restores.map(({ what }) => what)).toEqual(['hr.people']);
  });

  const uncounted = (more: Partial<RecordedRestore> = {}) =>
    entry({ todo: ['rows'], digests: {}, ...more });
  const namesAfter = (...entries: readonly RecordedRestore[]) =>
    entries
      .reduce((record, one) => recordWithRestores(record, [one]), empty)
      .restores.map(({ what }) => what);

  it('drops an unfinished restore whose table a later one brings back anew', () => {
    expect(namesAfter(uncounted(), entry({ what: 'hr.people' }))).toEqual(['hr.people']);
    expect(namesAfter(uncounted({ what: 'hr.people' }), entry())).toEqual(['hr']);
  });

  it.each([
    ['puts a copy beside its table', uncounted(), entry({ what: 'hr.people', isCopy: true })],
    ['is of another table', uncounted({ what: 'hr.people' }), entry({ what: 'hr.pay' })],
    [
      'goes into another database',
      uncounted({ what: 'hr.people' }),
      entry({ into: 'hr_restored', isCopy: true }),
    ],
  ])('keeps an unfinished restore if a later one %s', (_, earlier, later) => {
    expect(namesAfter(earlier, later)).toEqual([later.what, earlier.what]);
  });

  it('keeps an unfinished restore when an earlier one is finished', () => {
    const copy = entry({ what: 'hr.people', isCopy: true });
    expect(namesAfter(uncounted(), copy, entry({ todo: [] }))).toEqual(['hr', 'hr.people']);
  });
});

describe('the arguments of `restore`', () => {
  const backups = [backup(25, { name: '20261225T170212Z' }), backup(25), backup(24)];

  it.each([
    ['2026-12-24', nameOf(24)],
    ['2026-12-25 17:02 UTC', '20261225T170212Z'],
    ['2026-12-25T01:00:00Z', nameOf(25)],
    ['2026-12-25 17:02 UTC  20261225T170212Z  2 databases, 3 tables', '20261225T170212Z'],
  ])('--from %s selects the backup %s', (from, name) => {
    expect(decide('sales', { backups }, from).backup.name).toBe(name);
  });

  it('a day with two backups is refused, with the command for each', () => {
    const commands = ['20261225T170212Z', nameOf(25)].map(
      name => `  npm run restore -- sales --from ${name}`,
    );
    expect(refusal('sales', { backups }, '2026-12-25')).toMatchObject({
      detail: expect.arrayContaining(commands),
    });
  });

  it('a time without a backup is refused, with the backups that are there', () => {
    expect(refusal('sales', { backups }, '2026-12-25 18:02')).toMatchObject({
      hint: expect.stringContaining('20261225T170212Z'),
    });
  });

  it.each([
    ['orders', 'sales.orders'],
    ['ALL', 'all'],
  ])('the unknown name %s is refused with the suggestion %s', (what, meant) => {
    expect(refusal(what)).toMatchObject({ hint: `Did you mean ${meant}?` });
  });

  it('a list of tables is refused with the advice to take one at a time', () => {
    expect(refusal('sales.orders, hr.people')).toMatchObject({
      hint: 'Restore one table or database at a time.',
    });
  });

  it('`--databases all` chooses every database', () => {
    expect(parseRestoreScope('all', ['all'])).toEqual(parseRestoreScope('all'));
  });

  it('a table name may have a default_catalog prefix', () => {
    expect(parseRestoreScope('default_catalog.sales.orders')).toEqual(
      parseRestoreScope('sales.orders'),
    );
  });
});
