import { describe, expect, it } from 'vitest';
import type { Problem } from '#deploy/base/error.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import {
  mergedFindingNotes,
  mergedProblemNotes,
  newNote,
  postponedChangeNotes,
} from '#deploy/report/note.ts';
import {
  fitNotesToScreen,
  noteAsAlertBoxLine,
  noteAsListItem,
  noteAsParagraphs,
  renderNoteForLog,
  renderNoteForTerminal,
} from '#deploy/report/note-renderers.ts';
import { report } from './sample.ts';

const hosts = Array.from({ length: 30 }, (_, at) => `10.0.0.${at + 1}`);

const problemOn = (host: string, message: string): Problem => ({
  code: 'E_OUTAGE',
  host,
  step: 'plan',
  message,
  hint: 'Allow it.',
});

describe('an error note with its hosts, code, message and hint', () => {
  const note = newNote({
    severity: 'error',
    places: hosts,
    step: 'start starrocks-be',
    code: 'E_NOT_READY',
    message:
      'The BE exits soon after each start, and the leader has not shown it alive within 300 s.',
    detail: ['error read config file.'],
    hint: 'Correct be_conf.',
  });

  it('is rendered for the terminal with wrapped lines', () => {
    expect(renderNoteForTerminal(note, 'never').join('\n')).toMatchInlineSnapshot(`
      "✗ 10.0.0.1–30: The BE exits soon after each start, and the leader has not shown
        it alive within 300 s. E_NOT_READY
        | error read config file.
        Correct be_conf."
    `);
  });

  it('is rendered for a log with the step that failed', () => {
    expect(renderNoteForLog(note, 'never')).toMatchInlineSnapshot(`
      "10.0.0.1–30: start starrocks-be: E_NOT_READY The BE exits soon after each start, and the leader has not shown it alive within 300 s.
          | error read config file.
          Correct be_conf."
    `);
  });

  it('is rendered in Markdown as a list item, an alert line or paragraphs', () => {
    const forms = [
      noteAsListItem(note),
      noteAsAlertBoxLine(note),
      ...noteAsParagraphs(note, undefined),
    ];
    expect(forms).toMatchInlineSnapshot(`
      [
        "- \`E_NOT_READY\` 10.0.0.1–30: start starrocks-be: The BE exits soon after each start, and the leader has not shown it alive within 300 s. Correct be&#95;conf.
        
        \`\`\`
        error read config file.
        \`\`\`",
        "> \`E_NOT_READY\` 10.0.0.1–30: The BE exits soon after each start, and the leader has not shown it alive within 300 s. Correct be&#95;conf.  ",
        "**10.0.0.1–30, start starrocks-be:** The BE exits soon after each start, and the leader has not shown it alive within 300 s. \`E_NOT_READY\`",
        "**Next:** Correct be&#95;conf.",
      ]
    `);
  });
});

describe('the same problem on several machines', () => {
  it('becomes one note that names each machine once, if the message names the first machine', () => {
    const notes = mergedProblemNotes(hosts.map(host => problemOn(host, `${host} is full.`)));
    expect(notes).toMatchObject([
      { places: [], message: '10.0.0.1 is full. The same on 10.0.0.2–30.' },
    ]);
  });

  it('becomes one note that lists all machines, if the message names no machine', () => {
    const notes = postponedChangeNotes(hosts.map(host => problemOn(host, 'The disk is full.')));
    expect(notes).toMatchObject([
      { severity: 'warning', places: hosts, message: 'The disk is full.' },
    ]);
  });

  it('does not repeat a machine that reports the problem twice', () => {
    const twice = problemOn('10.0.0.1', '10.0.0.1 is full.');
    expect(mergedProblemNotes([twice, twice])).toMatchObject([{ message: twice.message }]);
  });
});

it('a command stays on one line of the screen, however long it is', () => {
  const command = `echo ${'word '.repeat(30)}end`;
  const note = newNote({ severity: 'error', message: 'Missing.', command });
  expect(renderNoteForTerminal(note, 'never')).toEqual(['✗ Missing.', `  ${command}`]);
});

it('a short note does not take the place of a more important one that does not fit', () => {
  expect(fitNotesToScreen([['a'], ['b', 'b', 'b'], ['c']], 3)).toEqual({
    lines: ['a'],
    omissionNotice: 'Not shown: 2 more messages. ',
  });
  expect(fitNotesToScreen([['a', 'b', 'c']], 2)).toEqual({ lines: ['a', 'b'], omissionNotice: '' });
});

it('an @ before a space is escaped in the collapsed problems of a job summary', () => {
  const problems = ['One.', 'Two.', 'Three.', 'At @ 0x7f.'].map(message =>
    problemOn('10.0.0.1', message),
  );
  expect(jobSummary(report({ outcome: 'failed', problems }))).toContain('At @<!-- --> 0x7f.');
});

it('a finding keeps its node although it lists the address of that machine for another reason', () => {
  const found = 'on the blacklist of 10.0.0.1 and 10.0.0.2';
  const finding = {
    kind: 'blacklisted',
    severity: 'error',
    expected: 'in use',
    found,
    hint: '',
  } as const;
  expect(
    mergedFindingNotes([{ ...finding, node: '10.0.0.2/starrocks-be' }], 'analytics'),
  ).toMatchObject([{ places: ['10.0.0.2/starrocks-be'] }]);
});
