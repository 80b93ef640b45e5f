/** Names for characters that people cannot see, or mistake for others. */

import { isMap, isNode, isScalar, parseDocument, visit } from 'yaml';
import { abbreviateList } from '../base/message-text.ts';
import { type ClusterYamlFinding, uniqueBy } from '../diagnostics/diagnostic.ts';
import { parseDurationMs } from '../forms/value-kinds.ts';
import { schemaKeys } from '../schema/keys.ts';
import type { Span } from './node.ts';
import { yamlTokens } from './tokens.ts';

interface CharacterName {
  /** The character's name with its code point, such as `a no-break space (U+00A0)`. */
  readonly name: string;
  /** The ASCII character that the user probably meant; '' if there is none. */
  readonly asciiReplacement: string;
}

const SPACE_NAMES: Readonly<Record<string, string>> = {
  '\u00a0': 'a no-break space',
  '\u2007': 'a figure space',
  '\u202f': 'a narrow no-break space',
  '\u3000': 'an ideographic space',
};

const INVISIBLE_CHARACTER_NAMES: Readonly<Record<string, string>> = {
  '\0': 'a NUL',
  '\u0008': 'a backspace',
  '\u000b': 'a vertical tab',
  '\u000c': 'a form feed',
  '\r': 'a carriage return without a line feed',
  '\u001a': 'an end-of-file mark of DOS',
  '\u001b': 'an escape character, as terminals use for colours',
  '\u007f': 'a delete character',
  '\u0085': 'a next-line character',
  '\u00ad': 'a soft hyphen',
  '\u200b': 'a zero-width space',
  '\u200c': 'a zero-width non-joiner',
  '\u200d': 'a zero-width joiner',
  '\u200e': 'a left-to-right mark',
  '\u200f': 'a right-to-left mark',
  '\u2028': 'a line separator',
  '\u2029': 'a paragraph separator',
  '\u2060': 'a word joiner',
  '\ufeff': 'a byte order mark in the middle of the file',
};

/** Each character of `characters` looks like the one at the same position in `asciiTwins`. */
const LOOK_ALIKES: readonly (readonly [
  description: string,
  characters: string,
  asciiTwins: string,
])[] = [
  ['a curly quote', '‘’‚‛′´', "''''''"],
  ['a curly quote', '“”„‟″«»', '"""""""'],
  ['a dash', '‐‑‒–—―−', '-------'],
  ['a bullet', '•‣◦▪●∙', '------'],
  ['an ideographic full stop', '。｡', '..'],
  ['an ideographic comma', '、､', ',,'],
  ['an ideographic bracket', '【】', '[]'],
  ['a Cyrillic letter', 'аеорсухіјѕһԁԛԝАВЕКМНОРСТУХІЈЅ', 'aeopcyxijshdqwABEKMHOPCTYXIJS'],
  ['a Greek letter', 'αινορυΑΒΕΖΗΙΚΜΝΟΡΤΥΧ', 'aivopuABEZHIKMNOPTYX'],
];

export const ZERO_WIDTH_CHARACTERS = /[\u00ad\u200b-\u200f\u2060\ufeff]/g;

/** Replaces typographic dashes, quotes, blanks and full-width forms in a text that must be ASCII, such as a key. */
export const normalizeToAscii = (text: string): string =>
  text
    .replaceAll(ZERO_WIDTH_CHARACTERS, '')
    .replaceAll(/[\p{Pd}−]/gu, '-')
    .replaceAll(/[“”„‟″]/g, '"')
    .replaceAll(/[‘’‚‛′]/g, "'")
    .replaceAll(/\p{Zs}/gu, ' ')
    .replaceAll(/[！-～]/g, wide => wide.normalize('NFKC'));

export function describeCharacter(character: string): CharacterName {
  const code = `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
  const named = (description: string, asciiReplacement: string): CharacterName => ({
    name: `${description} (${code})`,
    asciiReplacement,
  });

  const spaceName =
    SPACE_NAMES[character] ?? (/\p{Zs}/u.test(character) ? 'a typographic space' : undefined);
  if (spaceName !== undefined) return named(spaceName, ' ');

  const invisibleName =
    INVISIBLE_CHARACTER_NAMES[character] ??
    (/[\p{C}\p{Zl}\p{Zp}]/u.test(character) ? 'an invisible character' : undefined);
  if (invisibleName !== undefined) return named(invisibleName, '');

  for (const [description, characters, asciiTwins] of LOOK_ALIKES) {
    const twin = asciiTwins.charAt(characters.indexOf(character));
    if (characters.includes(character))
      return named(`${description} that looks like \`${twin}\``, twin);
  }

  // Use Unicode normalization (NFKC) to find the plain character for bold letters and for the full-width forms that
  // East Asian input methods type. Skip characters such as `²`, which does not mean 2, and `…`, which marks omitted
  // text.
  const plain = /[\p{No}…‥]/u.test(character) ? character : character.normalize('NFKC');
  const isFullWidth = /[\uff01-\uff5e]/.test(character);
  if (/^[\x21-\x7e]+$/.test(plain))
    return named(
      isFullWidth ? `a full-width \`${plain}\`` : `a special form of \`${plain}\``,
      plain,
    );
  return named(`the character \`${character}\``, '');
}

/**
 * Matches the characters that are forbidden everywhere, even in comments. Bidirectional overrides show a reviewer
 * another text than the compiler reads, and control characters would end up in env and conf files. Tabs, line feeds and
 * `\r` before a line feed are allowed, as in YAML.
 */
const FORBIDDEN_CHARACTERS =
  /(?![\t\n\r])\p{Cc}|\r(?!\n)|[\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** Matches non-ASCII and control characters, which no key or value of cluster.yaml needs. */
const FOREIGN_CHARACTERS = /[^\t-\r -~]/gu;

/** Keys whose entries embed files for other programs. */
export const EMBEDDED_FILE_KEYS: readonly string[] = ['fe_files', 'be_files', 'alertmanager_files'];

/** Keys whose entries name databases or tables. */
export const SQL_NAME_KEYS: readonly string[] = ['databases', 'scratch_tables', 'accounts'];

/**
 * Finds characters that cluster.yaml may not contain. Comments, names of anchors and of databases, and the text of files
 * may be in any language.
 */
export function checkFileCharacters(text: string): ClusterYamlFinding[] {
  const forbidden = findCharacters(text, FORBIDDEN_CHARACTERS, 0);
  const hasForbidden = forbidden.length > 0;
  const refused = hasForbidden ? forbidden : untilSyntaxError(text, findNonAsciiCharacters(text));
  const variables = hasForbidden || refused.length === 0 ? [] : locateEnvVariableValues(text);

  // Describe similar characters with the name of the first one, so that their messages are equal and get merged later.
  const firstNameByKind = new Map<string, CharacterName>();
  const findings = refused.map(({ character, at }) => {
    const name = describeCharacter(character);
    const hasAsciiTwin = name.asciiReplacement !== '';
    const variable = variables.find(span => beginsWithin(at, span));
    if (!hasAsciiTwin && VISIBLE.test(character))
      return variable === undefined
        ? meaningfulCharacterError(text, at)
        : needsEscapesError(text, variable);
    if (hasAsciiTwin && variable !== undefined)
      return lookAlikeInVariableError(character, name, at);

    const kind = /^\w/.test(name.asciiReplacement) ? 'letters' : name.asciiReplacement || name.name;
    const firstName = firstNameByKind.get(kind) ?? name;
    firstNameByKind.set(kind, firstName);
    return characterError(firstName, at);
  });

  return uniqueBy(findings, ({ at }) => at.start);
}

const beginsWithin = (inner: Span, { start, end }: Span): boolean =>
  start <= inner.start && inner.start < end;

/** A character outside printable ASCII, and its place. */
export interface NonAsciiCharacter {
  readonly character: string;
  readonly at: Span;
  /** True inside `"` or `'` quotes. */
  readonly isQuoted?: boolean;
}

/** Returns the non-ASCII characters outside comments, embedded files and names of databases, in the order of the file. */
export function findNonAsciiCharacters(text: string): NonAsciiCharacter[] {
  // Skip the slow tokenizing for a file that is all ASCII, as most are.
  const characters = text.search(FOREIGN_CHARACTERS) < 0 ? [] : findOutsideOfComments(text);
  if (characters.length === 0) return [];

  const databaseNames = locateDatabaseNames(text);
  const isLetterOfDatabaseName = (character: NonAsciiCharacter): boolean =>
    databaseNames.some(span => beginsWithin(character.at, span)) && isOwnLetter(character, text);
  return outsideOfFiles(text, characters).filter(character => !isLetterOfDatabaseName(character));
}

function locateDatabaseNames(text: string): Span[] {
  const spans: Span[] = [];
  if (!SQL_NAME_KEYS.some(key => text.includes(key))) return spans;

  visit(parseDocument(text, { uniqueKeys: false, resolveKnownTags: false }), {
    Pair(_, { key, value }) {
      const [start, end] = isNode(value) ? (value.range ?? [0, 0]) : [0, 0];
      if (isScalar(key) && SQL_NAME_KEYS.includes(String(key.value))) spans.push({ start, end });
    },
  });
  return spans;
}

/** Whether a character is a letter of its own language. A Cyrillic `а` is none in a word of Latin letters. */
function isOwnLetter({ character, at }: NonAsciiCharacter, text: string): boolean {
  if (!/[\p{L}\p{M}\p{Nd}]/u.test(character)) return false;
  if (describeCharacter(character).asciiReplacement === '') return true;

  const before = /\p{L}*$/u.exec(text.slice(Math.max(at.start - NEARBY, 0), at.start));
  const after = /^\p{L}*/u.exec(text.slice(at.start, at.start + NEARBY));
  return (
    /[\p{Script=Cyrillic}\p{Script=Greek}]/u.test(character) && !/[a-z]/i.test(`${before}${after}`)
  );
}

/** How many characters around a place are read for its word or its key. One line may list all machines. */
const NEARBY = 100;

/**
 * Drops the characters that were found after the line of the first YAML syntax error, because embedded files, which may
 * hold them, cannot be recognised there. The user sees the syntax error first.
 */
function untilSyntaxError(
  text: string,
  characters: readonly NonAsciiCharacter[],
): readonly NonAsciiCharacter[] {
  if (characters.length === 0) return characters;

  const [error] = parseDocument(text, { uniqueKeys: false, prettyErrors: false }).errors;
  const lineEnd = error === undefined ? -1 : text.indexOf('\n', error.pos[0]);
  return lineEnd < 0 ? characters : characters.filter(({ at }) => at.start < lineEnd);
}

function findCharacters(text: string, pattern: RegExp, offset: number): NonAsciiCharacter[] {
  return [...text.matchAll(pattern)].map(match => {
    const start = offset + match.index;
    return { character: match[0], at: { start, end: start + match[0].length } };
  });
}

/**
 * Drops the characters that are inside files embedded in cluster.yaml.
 * @param characters in the order of the file
 */
function outsideOfFiles(
  text: string,
  characters: readonly NonAsciiCharacter[],
): NonAsciiCharacter[] {
  const files = locateInlineFileContents(text);
  let nextFile = 0;
  return characters.filter(({ at }) => {
    while ((files[nextFile]?.end ?? Number.POSITIVE_INFINITY) <= at.start) nextFile += 1;
    return at.start < (files[nextFile]?.start ?? Number.POSITIVE_INFINITY);
  });
}

/** Returns the position in cluster.yaml of each file that is embedded there, as under `fe_files`, in order. */
export const locateInlineFileContents = (text: string): Span[] =>
  valuesBelow(EMBEDDED_FILE_KEYS, text);

/** Returns the spans of all values under `fe_env` and `be_env`, without their quotes. */
export const locateEnvVariableValues = (text: string): Span[] =>
  valuesBelow(['fe_env', 'be_env'], text).map(({ start, end }) =>
    /["']/.test(text.charAt(start)) ? { start: start + 1, end: end - 1 } : { start, end },
  );

function valuesBelow(keys: readonly string[], text: string): Span[] {
  const spans: Span[] = [];
  if (!keys.some(key => text.includes(key))) return spans;

  visit(parseDocument(text, { uniqueKeys: false, resolveKnownTags: false }), {
    Pair(_, { key, value }) {
      if (!isScalar(key) || !keys.includes(String(key.value)) || !isMap(value)) return;
      for (const { value: entry } of value.items) {
        const [start, end] = isScalar(entry) ? (entry.range ?? [0, 0]) : [0, 0];
        spans.push({ start, end });
      }
    },
  });
  return spans;
}

function findOutsideOfComments(text: string): NonAsciiCharacter[] {
  const characters: NonAsciiCharacter[] = [];
  for (const { token, offset, inScalar } of yamlTokens(text)) {
    const isCommentOrAnchor = !inScalar && /^[#&*]/.test(token);
    if (isCommentOrAnchor) continue;

    // If the closing quote is missing, it is probably one of the look-alikes, so the token does not count as quoted.
    const isQuoted = /^(["']).*\1$/s.test(token);
    const inToken = findCharacters(token, FOREIGN_CHARACTERS, offset);
    characters.push(
      ...inToken.map(character => (isQuoted ? { ...character, isQuoted } : character)),
    );
  }

  return characters;
}

/**
 * Describes the character to type, for a hint. For a colon it also asks for a blank, which YAML needs and which input
 * methods do not add after a full-width colon.
 */
function describeKeystrokes(ascii: string): string {
  if (ascii === ' ') return 'an ordinary space';
  return `\`${ascii}\`${ascii === ':' ? ' and a space' : ''}`;
}

const characterError = (
  { name, asciiReplacement }: CharacterName,
  at: Span,
): ClusterYamlFinding => ({
  code: 'E_FILE_CHARACTER',
  at,
  message: `This is ${name}, which cluster.yaml may not contain here.`,
  hint:
    asciiReplacement === ''
      ? 'Delete it, or type the line again.'
      : `Type ${describeKeystrokes(asciiReplacement)} in its place, or the line again.`,
});

const VISIBLE = /[\p{L}\p{N}\p{P}\p{S}]/u;

const CHINESE_TIME_UNITS = {
  毫秒: 'ms',
  秒钟: 's',
  秒: 's',
  分钟: 'm',
  个小时: 'h',
  小时: 'h',
  天: 'd',
  周: 'w',
};

/**
 * Reports the value around a character that has a meaning and no twin in ASCII. No hint may say to delete it: `10分钟`
 * would become ten seconds.
 */
function meaningfulCharacterError(text: string, at: Span): ClusterYamlFinding {
  const before = text.slice(Math.max(at.start - NEARBY, 0), at.start);
  const [, key, head = ''] = /(?:([\w.]+): +)?([^\s,:[{][^\n,:[{]*)?$/.exec(before) ?? [];
  const [tail = ''] = /^[^\n,#\]}]*/.exec(text.slice(at.start, at.start + NEARBY)) ?? [];
  const value = `${head}${tail}`.trimEnd();

  const asciiValue = Object.entries(CHINESE_TIME_UNITS).reduce(
    (replaced, [unit, sign]) => replaced.replaceAll(unit, sign),
    value,
  );
  const schemaKey = schemaKeys().find(({ name }) => name === key);
  const takesTime =
    schemaKey === undefined
      ? key !== undefined
      : schemaKey.kind === 'seconds' || schemaKey.kind === 'period';
  if (takesTime && parseDurationMs(asciiValue) !== undefined) {
    const start = at.start - head.length;
    return {
      code: 'E_FILE_CHARACTER',
      at: { start, end: start + value.length },
      message: `\`${value}\` has a unit outside ASCII, which cluster.yaml may not contain here.`,
      hint: `Write \`${asciiValue}\`.`,
    };
  }

  return {
    code: 'E_FILE_CHARACTER',
    at,
    message: `This is ${describeCharacter(text.slice(at.start, at.end)).name}, which cluster.yaml may not contain here.`,
    hint: 'Write this in ASCII. Only comments, files and names of databases may be in any language.',
  };
}

/**
 * Reports a look-alike character in an environment variable. The program that reads the variable may need this very
 * character or its ASCII twin, so the user must choose.
 */
const lookAlikeInVariableError = (
  character: string,
  name: CharacterName,
  at: Span,
): ClusterYamlFinding => ({
  ...characterError(name, at),
  hint: `Type ${describeKeystrokes(name.asciiReplacement)} in its place. To keep it, write \`${unicodeEscape(character)}\` between double quotes.`,
});

/** Reports all such characters of one environment variable together. The value may be secret, so it is not repeated. */
function needsEscapesError(text: string, value: Span): ClusterYamlFinding {
  const characters = new Set(
    text.slice(value.start, Math.min(value.end, value.start + NEARBY)).match(FOREIGN_CHARACTERS),
  );
  const escapes = [...characters]
    .filter(character => VISIBLE.test(character))
    .map(character => `\`${unicodeEscape(character)}\` for \`${character}\``);

  return {
    code: 'E_FILE_CHARACTER',
    at: value,
    message:
      'This variable has characters outside ASCII, which cluster.yaml may contain here only as escapes.',
    hint: `Put the value between double quotes, and write ${abbreviateList(escapes, 8) || 'each as `\\uXXXX`'}.`,
  };
}

const unicodeEscape = (character: string): string =>
  character.replaceAll(/./gs, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
