import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Note, newNote } from '#deploy/report/note.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import { renderScreen, type ScreenContent } from '#deploy/report/screen-layout.ts';
import { days } from './days.ts';

const lines = (word: string, most: number): fc.Arbitrary<string[]> =>
  fc.nat(most).map(count => Array(count).fill(word));

const notes = (severity: Note['severity'], minLength: number): fc.Arbitrary<Note[]> =>
  fc.array(
    fc
      .nat(90)
      .map(words => newNote({ severity, message: severity, hint: `${'word '.repeat(words)}END` })),
    { minLength, maxLength: 4 },
  );

const contents: fc.Arbitrary<ScreenContent> = fc.record({
  headlines: fc.nat(80).map(words => ['word '.repeat(words + 1)]),
  phases: fc.constant([]),
  isPlan: fc.constant(false),
  notes: fc
    .tuple(notes('error', 1), notes('warning', 0), notes('notice', 0))
    .map(all => all.flat()),
  machineTable: lines('TABLE', 20),
  canary: fc.record({ rating: lines('CANARY', 4), figures: lines('TABLE', 3) }),
  capacity: lines('TABLE', 4),
  whereToFindMore: fc.constant(''),
});

it('a screen of any size has the first error with its whole repair, and no trouble below a table', async () => {
  const sizes = fc.record({ rows: fc.nat(70), columns: fc.constantFrom(0, 40, 80, 200) });
  await fc.assert(
    fc.property(contents, sizes, (content, size) => {
      const screen = renderScreen(content, 'red', 'never', size);
      const [beforeTables = '', ...rest] = screen.split(/TABLE|CANARY/);
      expect(beforeTables).toMatch(/^✗ error\n[^✗!·]*END$/m);
      expect(rest.join()).not.toMatch(/[✗!]/);

      const shownNotes = screen.match(/END$/gm)?.length ?? 0;
      const omittedNotes = Number(/Not shown: (\d+)/.exec(screen)?.[1] ?? 0);
      expect(shownNotes + omittedNotes).toBe(content.notes.length);

      // Only the headline and the first error may overflow.
      const rows = (size.rows || 24) / (size.columns === 40 ? 2 : 1);
      if (shownNotes > 1 || rest.length > 0) expect(screen.split('\n').length).toBeLessThan(rows);
    }),
    { numRuns: 500 },
  );
});

it('`status --details` says the verdict and the cause of a dead machine once, before its tables', () => {
  const report = days(3)['a dead machine'];
  const text = report === undefined ? '' : renderRunAsPlainText(report, 'never');
  expect(text.match(/takes reads and writes|does not answer over SSH|MACHINE +FE/g)).toEqual([
    'takes reads and writes',
    'does not answer over SSH',
    expect.stringMatching(/^MACHINE/),
  ]);
});
