import { parseDocument } from 'yaml';
import {
  describeCharacter,
  findNonAsciiCharacters,
  locateEnvVariableValues,
  locateInlineFileContents,
  type NonAsciiCharacter,
  ZERO_WIDTH_CHARACTERS,
} from './file-characters.ts';
import {
  applyEdits,
  mapEditOffsets,
  mergeEditsDroppingOverlaps,
  type Span,
  type TextEdit,
} from './node.ts';
import { yamlTokens } from './tokens.ts';

/** cluster.yaml after look-alike characters have been replaced. */
export interface NormalizedSource {
  readonly text: string;
  /** The replacements, with offsets into the original file. */
  readonly replacements: readonly TextEdit[];
  /** Maps a span of `text` back to the original file. */
  readonly toOriginalSpan: (at: Span) => Span;
}

/**
 * Repairs text that only looks like YAML: blanks and quotes from a web page, colons from an input method, dashes from a
 * word processor, `=` in a pasted conf file, and commas inside a value between braces.
 * Characters without a clear meaning are left alone. So are comments, embedded files and the values of container
 * variables.
 */
export function normalizeSource(written: string): NormalizedSource {
  // Remove all byte order marks. Concatenating files leaves them in the middle, where editors do not show them.
  const marks = [...written.matchAll(/\ufeff/g)].map(({ index }) => ({
    from: index,
    to: index + 1,
    text: '',
  }));
  let source = applyCharacterEdits(written, marks);

  // Three passes, because comments and embedded files can be recognised only after the text before them is repaired.
  for (const read of [readBlank, readSign, readLetter]) {
    const edits = characterEdits(source, read);
    if (edits.length > 0) source = applyCharacterEdits(written, [...source.replacements, ...edits]);
  }

  // These edits replace any character edit that they overlap, such as a no-break space beside `=`.
  for (const findEdits of [pastedConfEdits, quoteFlowValues]) {
    const edits = findEdits(source.text).map(edit => mapEditOffsets(edit, source.toOriginalSpan));
    if (edits.length > 0)
      source = applyCharacterEdits(written, mergeEditsDroppingOverlaps(source.replacements, edits));
  }

  return source.replacements.length === 0 ? source : sparingUserTexts(written, source);
}

/** Returns an edit of the original file for each non-ASCII character that `read` replaces. */
function characterEdits(source: NormalizedSource, read: CharacterReader): TextEdit[] {
  return findNonAsciiCharacters(source.text).flatMap((nonAscii): TextEdit[] => {
    const text = read(nonAscii, source.text);
    const { start } = source.toOriginalSpan(nonAscii.at);
    return text === undefined ? [] : [{ from: start, to: start + nonAscii.character.length, text }];
  });
}

/**
 * Replaces the blanks of web pages, and the colons and comment signs of input methods, in the file of another tool. Its
 * letters stay, because its values may be in any language.
 */
export function normalizeBlanksAndSigns(written: string): string {
  return [readBlank, readSign].reduce(
    (text, read) =>
      text.replaceAll(/[^\t-\r -~]/gu, (character: string, start: number) => {
        const at = { start, end: start + character.length };
        return read({ character, at }, text) ?? character;
      }),
    written,
  );
}

/**
 * Drops the edits that would change an embedded file (except its indentation) or replace a character in a container
 * variable. This runs last, because only the normalized text shows where these values begin.
 */
function sparingUserTexts(
  written: string,
  { text, replacements, toOriginalSpan }: NormalizedSource,
): NormalizedSource {
  const files = locateInlineFileContents(text).map(toOriginalSpan);
  const isInFile = ({ from }: TextEdit): boolean =>
    files.some(({ start, end }) => start <= from && from < end);
  const isIndent = ({ from, to }: TextEdit): boolean =>
    lineBefore(written, { start: from, end: to }).trim() === '';

  const variables = locateEnvVariableValues(text).map(toOriginalSpan);
  const changesVariable = ({ from, to, text: inserted }: TextEdit): boolean =>
    to > from && inserted !== '' && variables.some(({ start, end }) => start <= from && to <= end);

  const kept = replacements.filter(edit =>
    isInFile(edit) ? isIndent(edit) && edit.text.trim() === '' : !changesVariable(edit),
  );
  return kept.length === replacements.length
    ? { text, replacements, toOriginalSpan }
    : applyCharacterEdits(written, kept);
}

function applyCharacterEdits(written: string, edits: readonly TextEdit[]): NormalizedSource {
  if (edits.length === 0)
    return { text: written, replacements: edits, toOriginalSpan: span => span };

  const replacements = edits.toSorted((a, b) => a.from - b.from);
  const origins = originsOf(written, replacements);
  const toOriginalSpan = ({ start, end }: Span): Span => ({
    start: origins[start] ?? start,
    end: origins[end] ?? end,
  });
  return { text: applyEdits(written, replacements), replacements, toOriginalSpan };
}

/** Returns for each offset of the edited text, and for its end, the offset in the text as it was written. */
function originsOf(written: string, edits: readonly TextEdit[]): number[] {
  const origins: number[] = [];

  let offset = 0;
  for (const { from, to, text } of edits) {
    while (offset < from) origins.push(offset++);
    for (let added = 0; added < text.length; added += 1) origins.push(from);
    offset = to;
  }

  while (offset <= written.length) origins.push(offset++);
  return origins;
}

type CharacterReader = (nonAscii: NonAsciiCharacter, text: string) => string | undefined;

const readBlank: CharacterReader = ({ character, at }, text) => {
  if (character.replace(ZERO_WIDTH_CHARACTERS, '') === '') return '';
  if (!/\p{Zs}/u.test(character)) return undefined;
  // In indentation, a full-width blank becomes two spaces, because it is displayed that wide.
  return character === '\u3000' && lineBefore(text, at).trim() === '' ? '  ' : ' ';
};

/**
 * The most characters that `lineBefore` returns. No key or indentation is longer, and without a limit it would be slow
 * on a single line that lists all machines.
 */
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
  const { asciiReplacement } = describeCharacter(character);
  // Leave a look-alike quote or backslash inside a quoted value alone: its ASCII form would end or alter the value.
  if (asciiReplacement === '' || (isQuoted && /["'\\]/.test(asciiReplacement))) return undefined;

  const isDash =
    asciiReplacement === '-' &&
    lineBefore(text, at).trim() === '' &&
    /[^\p{Pd}−]/u.test(text.charAt(at.end));
  return isDash ? withBlank(asciiReplacement, text, at) : asciiReplacement;
};

/** A key that takes the lines of a conf or env file, with no value on its line except an optional `|` or `>`. */
const CONF_BLOCK_HEAD =
  /^( *(?:- +)*)(?:(?:fe|be)_(?:conf|env)|properties|variables):(?: +&\S+)?( +[|>][+-]?)?(?= +#|\s*$)/;

/** The words with which a shell or SQL sets a variable. */
const ASSIGNING_WORDS = /(?:export +|SET +(?:GLOBAL +|@@GLOBAL\.)?)/i;

/** Matches `key = value`. The key may be quoted, as properties are in SQL. */
const CONF_ASSIGNMENT = new RegExp(
  String.raw`^( *${ASSIGNING_WORDS.source}?(?:[A-Z_][\w.]*|"[\w.]+"))([ \t]*=[ \t]*)(.*?)(?:[ \t]+#.*|\s*)$`,
  'i',
);

/**
 * Returns the edits that turn a conf file pasted below `fe_conf:` into YAML: a colon for each `=`, and quotes where a
 * value needs them. Comments, order and line numbers stay, so messages point to the right line.
 */
function pastedConfEdits(text: string): TextEdit[] {
  const edits: TextEdit[] = [];
  let block: {
    readonly keyColumn: number;
    entryColumn?: number;
    isPastedConfLine?: boolean;
  } | null = null;
  let nextLineStart = 0;

  for (const line of text.split('\n')) {
    const start = nextLineStart;
    nextLineStart += line.length + 1;

    const column = line.search(/\S/);
    if (column < 0 || line.charAt(column) === '#') continue;

    if (block !== null && column > block.keyColumn) {
      block.entryColumn ??= column;
      if (column === block.entryColumn)
        block.isPastedConfLine = confLineEdits(line, start).length > 0;
      if (block.isPastedConfLine !== true) continue;
      // Remove extra indentation: a conf file ignores it, but YAML would append such a line to the value above.
      if (column > block.entryColumn)
        edits.push({ from: start + block.entryColumn, to: start + column, text: '' });
      edits.push(...confLineEdits(line, start));
      continue;
    }

    const [head, keyPrefix = '', sign] = CONF_BLOCK_HEAD.exec(line) ?? [];
    block = head === undefined ? null : { keyColumn: keyPrefix.length };
    if (head !== undefined && sign !== undefined)
      edits.push({ from: start + head.length - sign.length, to: start + head.length, text: '' });
  }

  return edits;
}

function confLineEdits(line: string, start: number): TextEdit[] {
  // Skip lines over 4096 characters: no conf line is that long, and the pattern is slow on a megabyte of blanks.
  const [, key, sign = '', value = ''] =
    line.length > 4096 ? [] : (CONF_ASSIGNMENT.exec(line) ?? []);
  if (key === undefined) return [];

  const from = start + key.length + sign.length;
  const colon = { from: start + key.length, to: from, text: value === '' ? ':' : ': ' };
  const { 0: assigningWords = '', index: wordsOffset = 0 } = ASSIGNING_WORDS.exec(key) ?? {};
  const hasTrailingSeparator = /^(["']).*\1[,;]$/.test(value);

  const edits: TextEdit[] = [];
  if (assigningWords !== '')
    edits.push({
      from: start + wordsOffset,
      to: start + wordsOffset + assigningWords.length,
      text: '',
    });
  edits.push(colon);
  if (hasTrailingSeparator)
    edits.push({ from: from + value.length - 1, to: from + value.length, text: '' });
  if (value === '' || /^["'#]/.test(value) || needsNoQuotes(value)) return edits;

  // Insert quotes around the value instead of replacing it, because the compiler prints replaced text and the value may
  // be a secret.
  const quoteOffsets = [0, ...[...value.matchAll(/'/g)].map(({ index }) => index), value.length];
  return [
    ...edits,
    ...quoteOffsets.map(offset => ({ from: from + offset, to: from + offset, text: "'" })),
  ];
}

/** Whether YAML reads the unquoted value as a string, number or boolean. The compiler keeps the text of all three. */
function needsNoQuotes(value: string): boolean {
  if (/^(~|null)$/i.test(value) || /^[[{&*!|>]/.test(value)) return false;
  return parseDocument(`key: ${value}`).errors.length === 0;
}

/**
 * Values that YAML would cut short between braces: `0,1`, `0-7,16-23`, `${S3_KEY}`, `${{ secrets.S3_KEY }}`, and
 * the words of `sql_mode`.
 */
const SPLIT_IN_FLOW_STYLE =
  /(?<=: +)(?:\d+(?:-\d+)?(?:, *\d+(?:-\d+)?)+|\$\{\{ *[\w.]+ *\}\}|\$\{\w+\}[\w./-]*|(?<=\bsql_mode: +)[A-Z_]+(?:, *[A-Z_]+)+)(?= *(?:[,}]|\r?\n| #))/g;

/** Returns edits that quote such values, so that they mean the same between braces as on a line of their own. */
function quoteFlowValues(text: string): TextEdit[] {
  const values = new Map(
    [...text.matchAll(SPLIT_IN_FLOW_STYLE)].map(({ 0: value, index }) => [index, value]),
  );
  // Skip the slow tokenizing if no value needs quotes, as in most files.
  if (values.size === 0) return [];

  return [...yamlTokens(text)].flatMap(({ token, offset, inScalar }) => {
    const value = values.get(offset);
    if (value === undefined || !inScalar || token.length >= value.length) return [];
    return [{ from: offset, to: offset + value.length, text: `"${value}"` }];
  });
}
