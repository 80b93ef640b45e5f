import { expect, it } from 'vitest';
import { memberChangesTable, unchangedNodeCountSentence } from '#deploy/report/member-changes.ts';

const change = { row: 'BE 10.0.0.1:9050', before: null, after: 'backend' };

it.each([
  [0, 4, 'All 4 rows stay as they are: a restart does not change them.'],
  [1, 6, '6 rows stay as before.'],
  [1, 1, '1 row stays as before.'],
  // A first bootstrap.
  [2, 0, 'There are no other rows.'],
])(
  'with %i changed and %i unchanged node rows, the plan says how many rows stay as they are',
  (changed, unchanged, text) => {
    expect(
      unchangedNodeCountSentence({
        changes: Array.from({ length: changed }, () => change),
        unchanged,
      }),
    ).toBe(text);
  },
);

it.each([
  ['10.0.0.1', '10.0.0.2', '10.0.0.1–2'],
  ['[fd00::11]', '[fd00::12]', 'fd00::11–12'],
])(
  'the BEs %s and %s share one line in the table of changes if they change in the same way',
  (one, other, range) => {
    const changes = [one, other].map(host => ({ ...change, row: `BE ${host}:9050` }));
    expect(memberChangesTable({ changes, unchanged: 0 }).body).toEqual([
      `| BE ${range}, port 9050 | — | backend |`,
    ]);
  },
);
