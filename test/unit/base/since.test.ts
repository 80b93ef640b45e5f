import { expect, it } from 'vitest';
import { readInputValue, startOfAge } from '#deploy/base/input-kinds.ts';

const since = (text: string) =>
  startOfAge(readInputValue('age', text, '--since'), Date.parse('2027-01-03T05:00Z'));

it.each([
  ['2h', '2027-01-03T03:00Z'],
  ['yesterday', '2027-01-02T00:00Z'],
  ['2026-12-31', '2026-12-31T00:00Z'],
  ['2026-12-31 18:00', '2026-12-31T18:00Z'],
  ['2026-12-31T18:00:00+08:00', '2026-12-31T10:00Z'],
])('--since %s begins at %s', (text, start) => expect(since(text)).toBe(Date.parse(start)));

it.each(['2026-02-30', '2026-13-01', '2026-12-31T25:00', '01/02/2026'])(
  '--since %s is refused',
  text => expect(() => since(text)).toThrow('--since'),
);
