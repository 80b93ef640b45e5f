import { describe, expect, it } from 'vitest';
import { provesBackup } from '#deploy/features/backup/decide/item-results.ts';
import type { ItemResult } from '#deploy/report/item-result.ts';

describe('a restore', () => {
  const orders: ItemResult = { item: 'table', name: 'sales.orders', kind: 'verified', rows: 3 };

  it('marks its backup as proven if the tables match, even if a user differs', () => {
    expect(
      provesBackup([orders, { item: 'definition', name: 'ann', kind: 'differs', message: '' }]),
    ).toBe(true);
  });

  it.each<[string, ItemResult]>([
    [
      'the backup is damaged',
      { item: 'backup', name: '20261224T010000Z', kind: 'damaged', message: '' },
    ],
    [
      'another table was not compared',
      { item: 'table', name: 'sales.items', kind: 'not-compared', message: '' },
    ],
  ])('does not mark its backup as proven if %s', (_, result) =>
    expect(provesBackup([orders, result])).toBe(false),
  );
});
