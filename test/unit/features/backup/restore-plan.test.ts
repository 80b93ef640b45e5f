import { describe, expect, it } from 'vitest';
import type { BackupManifest } from '#deploy/features/backup/decide/manifest.ts';
import {
  originalNameOfRestoredCopy,
  parseRestoreScope,
  planRestoreToOriginalNames,
  resolveRestoreNameConflicts,
} from '#deploy/features/backup/decide/restore-plan.ts';
import { compareRowCountsWithBackup } from '#deploy/features/backup/starrocks/partitions.ts';

const copied = (...tables: readonly string[]) => ({ snapshot: 's', timestamp: 't', as_of: '', tables });
const manifest: BackupManifest = {
  format: 1,
  name: '20261224T010000Z',
  cluster: 'a',
  release: '4.1.8',
  repository: 'r',
  missing: [],
  databases: { sales: copied('orders', 'a.b'), hr: copied('people') },
};
const planned = (what: string, present: Readonly<Record<string, readonly string[]>>, databases?: readonly string[]) => {
  const part = parseRestoreScope(what, databases);
  return resolveRestoreNameConflicts(
    part,
    planRestoreToOriginalNames(part, manifest),
    new Map(Object.entries(present).map(([name, tables]) => [name, new Map(tables.map(table => [table, 1]))])),
  );
};
const plan = (
  what: string,
  present: Readonly<Record<string, readonly string[]>> = {},
  databases?: readonly string[],
) => {
  try {
    return planned(what, present, databases).map(
      ({ from, to, tables, isWhole }) =>
        `${from} → ${to}${isWhole ? '' : `: ${tables.map(table => `${table.from} → ${table.to}`).join(', ')}`}`,
    );
  } catch (error) {
    return [String(error)];
  }
};

describe('data comes back', () => {
  it('as it was where nothing is', () => {
    expect(plan('all')).toEqual(['sales → sales', 'hr → hr']);
    expect(plan('sales', { hr: ['people'], sales: [] })).toEqual(['sales → sales']);
    expect(plan('sales.a.b', { sales: ['orders'] })).toEqual(['sales → sales: a.b → a.b']);
  });

  it('beside what is there', () => {
    expect(plan('sales.orders', { sales: ['orders'] })).toEqual(['sales → sales: orders → orders_restored']);
    expect(plan('sales', { sales: ['new'] })).toEqual(['sales → sales_restored: orders → orders, a.b → a.b']);
  });

  it('never over anything, not even over an earlier restore', () => {
    const there = { sales: ['orders', 'orders_restored'], sales_restored: ['orders'] };
    expect(plan('sales.orders', there)).toEqual([expect.stringContaining('sales.orders_restored is there already')]);
    expect(plan('sales', there)).toEqual([expect.stringContaining('sales_restored is there already')]);
    expect(plan('all', { hr: ['x'] })).toEqual([
      expect.stringContaining('has tables in hr, which `all` would write over'),
    ]);
  });
});

it('names what the backup has if it lacks what is wanted', () => {
  expect(plan('sales.nothing')).toEqual([expect.stringContaining('has no database and no table sales.nothing')]);
});

it('takes names as SQL quotes them, and knows a name in another case', () => {
  expect(plan('`sales`.`a.b`')).toEqual(['sales → sales: a.b → a.b']);
  expect(() => planned('SALES.ORDERS', {})).toThrow(
    expect.objectContaining({ problem: expect.objectContaining({ hint: 'Did you mean sales.orders?' }) }),
  );
  expect(plan('constructor')).toEqual([expect.stringContaining('has no database and no table constructor')]);
});

it('brings chosen databases back, beside others that have tables', () => {
  expect(plan('all', { sales: ['orders'] }, ['hr'])).toEqual(['hr → hr']);
  expect(plan('all', {}, ['hr', 'typo'])).toEqual([expect.stringContaining('has no database and no table typo')]);
  expect(plan('sales', {}, ['hr'])).toEqual([expect.stringContaining('Only `all` takes a choice')]);
});

it('tells which table has a restored one beside it', () => {
  const [one] = planned('sales.orders', { sales: ['orders'] });
  expect(one && originalNameOfRestoredCopy(one)).toBe('sales.orders');
  const [free] = planned('sales.orders', {});
  expect(free && originalNameOfRestoredCopy(free)).toBeNull();
});

const partitionsOf = (versions: Readonly<Record<string, number>>) =>
  new Map(Object.entries(versions).map(([name, version]) => [name, { version }]));

describe('a restored table', () => {
  const before = { p1: [5, 100], p2: [2, 7], p3: [9, 1] } as const;
  const compare = (
    versions: Readonly<Record<string, number>>,
    rows: Readonly<Record<string, readonly [number, number]>>,
  ) => compareRowCountsWithBackup({ name: 't', before }, { name: 't', partitions: partitionsOf(versions), rows });

  it('is whole if each partition of the same version has as many rows', () => {
    expect(compare({ p1: 5, p2: 2, p3: 9 }, { p1: [5, 100], p2: [2, 7], p3: [9, 1] })).toEqual({
      equal: 3,
      rows: 108,
      unknown: 0,
      lost: [],
    });
  });

  it('has lost rows if one has fewer, and if one is missing', () => {
    expect(compare({ p1: 5, p2: 2 }, { p1: [5, 97], p2: [2, 7] })).toEqual({
      equal: 1,
      rows: 7,
      unknown: 0,
      lost: ['partition p1 has 97 of 100 rows', 'partition p3 is missing'],
    });
  });

  it('is not judged by partitions that were written during the backup, or that nobody could count', () => {
    expect(compare({ p1: 6, p2: 2, p3: 9 }, { p1: [6, 120], p2: [2, 7] })).toEqual({
      equal: 1,
      rows: 7,
      unknown: 2,
      lost: [],
    });
  });

  it('without partitions is found under its new name', () => {
    const partitions = partitionsOf({ t_restored: 5 });
    const now = { name: 't_restored', partitions, rows: { t_restored: [5, 3] as const } };
    expect(compareRowCountsWithBackup({ name: 't', before: { t: [5, 4] } }, now).lost).toEqual([
      'partition t has 3 of 4 rows',
    ]);
  });
});
