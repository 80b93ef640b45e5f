import { expect, it } from 'vitest';
import { foldLines, writeMessage } from '#compiler/command/fold-lines.ts';
import { wrapText } from '#deploy/report/terminal-text.ts';

const FINGERPRINT = `SHA256:${'a'.repeat(43)}`;

it('a fingerprint that does not fit goes to the next line whole', () => {
  expect(foldLines(`[192.168.1.10]:19022  ssh-ed25519  ${FINGERPRINT}\n`, 80)).toBe(
    `[192.168.1.10]:19022  ssh-ed25519\n  ${FINGERPRINT}\n`,
  );
});

it('a command stays on one line, even if it is wider than the terminal', () => {
  expect(foldLines('    First run `npm run compile`, then commit.', 18)).toBe(
    '    First run\n    `npm run compile`,\n    then commit.',
  );
});

it('colours take no room, and a quoted line of a file keeps its columns', () => {
  const text = '\x1b[91merror\x1b[0m: bad\n12 | hosts: [a, b, c]';
  expect(foldLines(text, 10)).toBe(text);
});

it.each([
  [{ isTTY: true, columns: 5 }, 'one\n  two'],
  [{ isTTY: true, columns: 0 }, 'one two'],
  [{}, 'one two'],
])('only a terminal of known width gets folded lines: %j', (stream, expected) => {
  const written: string[] = [];
  writeMessage(
    { ...stream, write: (text: string) => written.push(text) > 0 } as NodeJS.WriteStream,
    'one two',
  );
  expect(written).toEqual([expected]);
});

it('a screen never splits a word of a command', () => {
  const path = `/${'x'.repeat(90)}`;
  expect(wrapText(`Run \`rm -r ${path}\` there.`, 0)).toEqual([
    'Run `rm -r',
    `${path}\``,
    'there.',
  ]);
});
