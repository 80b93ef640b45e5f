import { quoteFlowValues } from './between-braces.ts';
import { describeCharacter, ZERO_WIDTH_CHARACTERS } from './character-name.ts';
import { applyEdits, overlayEdits, relocateEdit, type TextEdit } from './edit.ts';
import { embeddedFileSpans, envValueSpans, findNonAsciiCharacters, type NonAsciiCharacter } from './file-characters.ts';
import { pastedConfEdits } from './pasted-conf.ts';
import type { Span } from './span.ts';

/** cluster.yaml after look-alike characters have been replaced. */
export interface NormalizedSource {
  readonly text: string;
  /** The replacements, with offsets into the original file. */
  readonly characters: readonly TextEdit[];
  /** Maps a span of `text` back to the original file. */
  readonly placed: (at: Span) => Span;
}

/**
 * Repairs text that only looks like YAML: blanks and quotes from a web page, colons from an input method, dashes from a
 * word processor, `=` in a pasted conf file, and commas inside a value between braces.
 * Characters without a clear meaning are left alone. So are comments, embedded files and the values of container
 * variables.
 */
export function normalizeSource(written: string): NormalizedSource {
  // Byte order marks end up in the middle when files are joined, and editors do not show them.
  const marks = [...written.matchAll(/\ufeff/g)].map(({ index }) => ({ from: index, to: index + 1, text: '' }));
  let meant = applyCharacterEdits(written, marks);
  // Three passes, because comments and embedded files can be recognised only after the text before them is repaired.
  for (const read of [readBlank, readSign, readLetter]) {
    const found = findNonAsciiCharacters(meant.text).flatMap((one): TextEdit[] => {
      const text = read(one, meant.text);
      const { start } = meant.placed(one.at);
      return text === undefined ? [] : [{ from: start, to: start + one.character.length, text }];
    });
    if (found.length > 0) meant = applyCharacterEdits(written, [...meant.characters, ...found]);
  }
  const pasted = pastedConfEdits(meant.text).map(one => relocateEdit(one, meant.placed));
  // These edits replace some characters anyway, such as a no-break space beside `=`.
  if (pasted.length > 0) meant = applyCharacterEdits(written, overlayEdits(meant.characters, pasted));
  const quotes = quoteFlowValues(meant.text).map(one => relocateEdit(one, meant.placed));
  if (quotes.length > 0) meant = applyCharacterEdits(written, overlayEdits(meant.characters, quotes));
  return meant.characters.length === 0 ? meant : sparingUserTexts(written, meant);
}

/**
 * Drops the edits that would change an embedded file (except its indentation) or replace a character in a container
 * variable. This runs last, because only the normalized text shows where these values begin.
 */
function sparingUserTexts(written: string, { text, characters, placed }: NormalizedSource): NormalizedSource {
  const files = embeddedFileSpans(text).map(placed);
  const isInFile = ({ from }: TextEdit): boolean => files.some(({ start, end }) => start <= from && from < end);
  const isIndent = ({ from, to }: TextEdit): boolean => lineBefore(written, { start: from, end: to }).trim() === '';
  const variables = envValueSpans(text).map(placed);
  const changesVariable = ({ from, to, text: put }: TextEdit): boolean =>
    to > from && put !== '' && variables.some(({ start, end }) => start <= from && to <= end);
  const wanted = characters.filter(one =>
    isInFile(one) ? isIndent(one) && one.text.trim() === '' : !changesVariable(one),
  );
  return wanted.length === characters.length ? { text, characters, placed } : applyCharacterEdits(written, wanted);
}

function applyCharacterEdits(written: string, found: readonly TextEdit[]): NormalizedSource {
  if (found.length === 0) return { text: written, characters: found, placed: at => at };
  const characters = found.toSorted((a, b) => a.from - b.from);
  const origins = originsOf(written, characters);
  const placed = ({ start, end }: Span): Span => ({ start: origins[start] ?? start, end: origins[end] ?? end });
  return { text: applyEdits(written, characters), characters, placed };
}

/** Returns for each offset of the edited text, and for its end, the offset in the text as it was written. */
function originsOf(written: string, edits: readonly TextEdit[]): number[] {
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

type CharacterReader = (found: NonAsciiCharacter, text: string) => string | undefined;

const readBlank: CharacterReader = ({ character, at }, text) => {
  if (character.replace(ZERO_WIDTH_CHARACTERS, '') === '') return '';
  if (!/\p{Zs}/u.test(character)) return undefined;
  // A full-width blank is as wide as two others, with which it has to align.
  return character === '\u3000' && lineBefore(text, at).trim() === '' ? '  ' : ' ';
};

/** No key or indentation is longer. The limit matters because one line may list all machines. */
const MAX_LINE_PREFIX = 130;

/** Returns the text from the start of the line to the span. A long text is cut at the front and begins with `…`. */
function lineBefore(text: string, { start }: Span): string {
  const before = text.slice(Math.max(start - MAX_LINE_PREFIX, 0), start);
  const lineEnd = before.lastIndexOf('\n');
  return lineEnd < 0 && start > MAX_LINE_PREFIX ? `…${before}` : before.slice(lineEnd + 1);
}

/**
 * Reads a full-width colon after a key, and a full-width `#` before a comment. Input methods type no blank after the
 * colon, so one is added.
 */
const readSign: CharacterReader = ({ character, at }, text) => {
  const before = lineBefore(text, at);
  if (character === '＃') return /(^|\s)$/.test(before) ? '#' : undefined;
  const isKey = /(^[\s\p{Pd}•‣◦▪●∙]*|[{,，｛]\s*)["'“”]?[\w./-]+["'“”]?\s*$/u.test(before);
  const isPort = /\d$/.test(before) && /\d/.test(text.charAt(at.end));
  return character === '：' && isKey && !isPort ? withBlank(':', text, at) : undefined;
};

const withBlank = (sign: string, text: string, { end }: Span): string =>
  /^\s/.test(text.charAt(end)) || end === text.length ? sign : `${sign} `;

const readLetter: CharacterReader = ({ character, at, isQuoted }, text) => {
  const { meant } = describeCharacter(character);
  // A quote within quotes would end them.
  if (meant === '' || (isQuoted && /["'\\]/.test(meant))) return undefined;
  const isDash = meant === '-' && lineBefore(text, at).trim() === '' && /[^\p{Pd}−]/u.test(text.charAt(at.end));
  return isDash ? withBlank(meant, text, at) : meant;
};
