import { quotesBetweenBraces } from './between-braces.ts';
import { nameCharacter, withoutWidth } from './character-name.ts';
import { type Edit, editAt, edited, overlaid } from './edit.ts';
import { type ForeignCharacter, fileTexts, foreignCharacters, variableTexts } from './file-characters.ts';
import { pastedConf } from './pasted-conf.ts';
import type { Span } from './span.ts';

/** cluster.yaml with the characters that its writer meant. */
export interface Meant {
  readonly text: string;
  /** Each character that was read as another one, at its place in the file as it was written. */
  readonly characters: readonly Edit[];
  /** Returns where a part of `text` stands in the file as it was written. */
  readonly placed: (at: Span) => Span;
}

/**
 * Reads characters that only look like those of YAML as what they look like: blanks and quotes from a web page, colons of
 * an input method, dashes of a word processor, `=` in a pasted conf file, and commas within a value between braces.
 * A character without a clear meaning stays, also in comments, in texts of files and in variables of containers.
 */
export function asMeant(written: string): Meant {
  // Editors write these between two files that they join, and hide them everywhere.
  const marks = [...written.matchAll(/\ufeff/g)].map(({ index }) => ({ from: index, to: index + 1, text: '' }));
  let meant = withCharacters(written, marks);
  // Where comments and texts of files begin shows only after what stands before them has been read.
  for (const read of [readBlank, readSign, readLetter]) {
    const found = foreignCharacters(meant.text).flatMap((one): Edit[] => {
      const text = read(one, meant.text);
      const { start } = meant.placed(one.at);
      return text === undefined ? [] : [{ from: start, to: start + one.character.length, text }];
    });
    if (found.length > 0) meant = withCharacters(written, [...meant.characters, ...found]);
  }
  const pasted = pastedConf(meant.text).map(one => editAt(one, meant.placed));
  // These edits replace some characters anyway, such as a no-break space beside `=`.
  if (pasted.length > 0) meant = withCharacters(written, overlaid(meant.characters, pasted));
  const quotes = quotesBetweenBraces(meant.text).map(one => editAt(one, meant.placed));
  if (quotes.length > 0) meant = withCharacters(written, overlaid(meant.characters, quotes));
  return meant.characters.length === 0 ? meant : withTextsOfUsers(written, meant);
}

/**
 * Leaves the texts of files as they are, but for their indentation, and replaces no character in a variable. Where they begin
 * shows only in the text that was meant.
 */
function withTextsOfUsers(written: string, { text, characters, placed }: Meant): Meant {
  const files = fileTexts(text).map(placed);
  const isInFile = ({ from }: Edit): boolean => files.some(({ start, end }) => start <= from && from < end);
  const isIndent = ({ from, to }: Edit): boolean => lineBefore(written, { start: from, end: to }).trim() === '';
  const variables = variableTexts(text).map(placed);
  const changesVariable = ({ from, to, text: put }: Edit): boolean =>
    to > from && put !== '' && variables.some(({ start, end }) => start <= from && to <= end);
  const wanted = characters.filter(one =>
    isInFile(one) ? isIndent(one) && one.text.trim() === '' : !changesVariable(one),
  );
  return wanted.length === characters.length ? { text, characters, placed } : withCharacters(written, wanted);
}

function withCharacters(written: string, found: readonly Edit[]): Meant {
  if (found.length === 0) return { text: written, characters: found, placed: at => at };
  const characters = found.toSorted((a, b) => a.from - b.from);
  const origins = originsOf(written, characters);
  const placed = ({ start, end }: Span): Span => ({ start: origins[start] ?? start, end: origins[end] ?? end });
  return { text: edited(written, characters), characters, placed };
}

/** Returns for each offset of the edited text, and for its end, the offset in the text as it was written. */
function originsOf(written: string, edits: readonly Edit[]): number[] {
  const origins: number[] = [];
  let at = 0;
  for (const { from, to, text } of edits) {
    while (at < from) origins.push(at++);
    for (let added = 0; added < text.length; added += 1) origins.push(from);
    at = to;
  }
  while (at <= written.length) origins.push(at++);
  return origins;
}

type Read = (found: ForeignCharacter, text: string) => string | undefined;

const readBlank: Read = ({ character, at }, text) => {
  if (character.replace(withoutWidth, '') === '') return '';
  if (!/\p{Zs}/u.test(character)) return undefined;
  // A full-width blank is as wide as two others, with which it has to align.
  return character === '\u3000' && lineBefore(text, at).trim() === '' ? '  ' : ' ';
};

/** No key and no indentation is longer, and all machines may stand on one line. */
const longest = 130;

/** Returns what stands before a place in its line; of a long line, the end with a sign that more stands before it. */
function lineBefore(text: string, { start }: Span): string {
  const before = text.slice(Math.max(start - longest, 0), start);
  const lineEnd = before.lastIndexOf('\n');
  return lineEnd < 0 && start > longest ? `…${before}` : before.slice(lineEnd + 1);
}

/** Reads the colon behind a key, and the sign before a comment. An input method types no blank beside them. */
const readSign: Read = ({ character, at }, text) => {
  const before = lineBefore(text, at);
  if (character === '＃') return /(^|\s)$/.test(before) ? '#' : undefined;
  const isKey = /(^[\s\p{Pd}•‣◦▪●∙]*|[{,，｛]\s*)["'“”]?[\w./-]+["'“”]?\s*$/u.test(before);
  const isPort = /\d$/.test(before) && /\d/.test(text.charAt(at.end));
  return character === '：' && isKey && !isPort ? withBlank(':', text, at) : undefined;
};

const withBlank = (sign: string, text: string, { end }: Span): string =>
  /^\s/.test(text.charAt(end)) || end === text.length ? sign : `${sign} `;

const readLetter: Read = ({ character, at, isQuoted }, text) => {
  const { meant } = nameCharacter(character);
  // A quote within quotes would end them.
  if (meant === '' || (isQuoted && /["'\\]/.test(meant))) return undefined;
  const isDash = meant === '-' && lineBefore(text, at).trim() === '' && /[^\p{Pd}−]/u.test(text.charAt(at.end));
  return isDash ? withBlank(meant, text, at) : meant;
};
