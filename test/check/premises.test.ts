import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { sqlReconcilers } from '#deploy/planner/world/by-sql/reconcilers.ts';
import { machineOperations } from '#deploy/planner/world/machine-operations.ts';

const FOLDER = '.github/actions/deploy/src/planner';
const read = (path: string): string => readFileSync(join(FOLDER, path), 'utf8');

const [premises = '', undoable = ''] = read('premises.md').split('\n## ');

/** Returns the names in one column of a table. */
const namesIn = (table: string, column: number): string[] =>
  table.split('\n').flatMap(row => row.split('|')[column + 1]?.match(/(?<=`)\w+(?=`)/g) ?? []);

it('premises.md has each operation: with its premises, or with the way to undo it', () => {
  const statements =
    read('world/sql-operations.ts').match(/(?<=^ {2})\w+(?=: (?:kind|blacklistChange)\b)/gm) ?? [];
  expect(statements).toContain('dropBackend');
  const all = [
    ...Object.keys(machineOperations),
    ...statements,
    ...sqlReconcilers.map(([, { kind }]) => kind),
  ];
  expect([...new Set(namesIn(premises, 0)), ...namesIn(undoable, 1)].sort()).toEqual(all.sort());
});

it('each check that premises.md names is in its file', () => {
  const checks = [...premises.matchAll(/\[`(#?\w+)`\]\((.+?)\)/g)];
  expect(checks).toHaveLength(premises.match(/^\| (?:`|all)/gm)?.length ?? -1);
  const missing = checks.filter(
    ([, name = '', path = '']) => !read(path).match(/#?\w+/g)?.includes(name),
  );
  expect(missing.map(([link]) => link)).toEqual([]);
});
