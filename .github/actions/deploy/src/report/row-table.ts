import { plural } from '#compiler/diagnostics/counted.ts';
import { groupBy } from '../group-by.ts';
import type { RowChange, RowContract } from '../world/row-contract.ts';
import { addressRange } from './address-range.ts';
import { escaped, head, NO_SECTION, row, type Section } from './markdown.ts';

/** Returns the changes of SHOW FRONTENDS and SHOW BACKENDS as a table. */
export function rowTable(rows: RowContract | null): Section {
  if (rows === null || rows.changes.length === 0) return NO_SECTION;
  return {
    rank: 5,
    lines: 'rows',
    before: [
      `<details><summary>Rows of SHOW FRONTENDS and SHOW BACKENDS: ${rows.changes.length} change</summary>`,
      '',
      ...head(['Row', 'Before', 'After']),
    ],
    body: alike(rows.changes).map(({ names, before, after }) =>
      row([escaped(names), escaped(before ?? '—'), escaped(after ?? '—')]),
    ),
    after: ['', restOfRows(rows), '', '</details>', ''],
  };
}

type Alike = Pick<RowChange, 'before' | 'after'> & { readonly names: string };

/** Groups rows of the same kind and port that change in the same way: `BE 10.0.0.1–30, port 9050`. */
function alike(all: readonly RowChange[]): Alike[] {
  const parsed = all.map(change => {
    const [, kind = change.row, host = '', port] = ROW.exec(change.row) ?? [];
    return { ...change, kind, host, port };
  });
  const groups = groupBy(parsed, ({ kind, port, before, after }) => JSON.stringify([kind, port, before, after]));
  return [...groups.values()].map(group => {
    const [{ row: name, kind, port, before, after }] = group;
    const hosts = group.map(({ host }) => host);
    return { names: hosts.length < 2 ? name : `${kind} ${addressRange(hosts)}, port ${port}`, before, after };
  });
}

/** `BE 10.0.0.1:9050`, or `BE [fd00::1]:9050` */
const ROW = /^([FB]E) \[?(.+?)\]?:(\d+)$/;

export function restOfRows({ changes, unchanged }: RowContract): string {
  if (changes.length === 0) return `All ${plural(unchanged, 'row')} stay as they are: a restart does not change them.`;
  if (unchanged === 0) return 'There are no other rows.';
  return `${plural(unchanged, 'row')} ${unchanged === 1 ? 'stays' : 'stay'} as before.`;
}
