/*
 * Finds secrets that the run does not know, by the name or the statement in front of them. The person who reads a log
 * may not have a catalog's key, and nobody has an earlier password.
 */
import { isAwsAccessKey } from '#compiler/rules/secret-detection.ts';
import { isSecretName, PART_OF_SECRET_NAME } from './secret-names.ts';
import { COMMENT_START, SPACE, SPACES, SqlGaps } from './sql-gaps.ts';
import { matchesOf, matchFrom, rangeOf, type TextRange } from './text-search.ts';
import { openingQuoteAt, type ValueStart, valuesAt } from './value-ends.ts';

const SUSPECT = new RegExp(
  `${PART_OF_SECRET_NAME.source}|ident|authorization|A[KS]IA|://|jdbc:|[?&]sig=|aes_128`,
  'i',
);

/** The name in `name = `, `"name": ` and the like. The lookahead takes a word whole, so that its parts are not tried. */
const NAME = new RegExp(
  String.raw`(?<![\w.-])(?=([\w.-]{2,200}))\1\\{0,7}["'\`]?(?=${SPACES}(?:[=:]|${COMMENT_START}))`,
  'g',
);
const ASSIGNMENT = /=|:(?![:/])/y;

/** Matches a word up to `next`, which may follow without a gap, or else up to the first gap. */
const wordBefore = (word: string, next: string): RegExp =>
  new RegExp(`${word}(?=${SPACES}${next})|${word}?(?=${SPACE}|${COMMENT_START})`, 'iy');

const BY_AND_QUOTE = String.raw`(?:BY|AS)${SPACES}(?:PASSWORD${SPACES})?\\{0,7}["']`;
const BY = /BY|AS/iy;

/** Matches the rest of `IDENTIFIED [WITH plugin] BY` after `IDENT`. It allows a typo, because an FE logs those too. */
const IDENTIFIED_BY: readonly (readonly RegExp[])[] = [
  [wordBefore(String.raw`\w{0,9}`, BY_AND_QUOTE), BY],
  [
    wordBefore(String.raw`\w{0,9}`, 'WITH'),
    /WITH/iy,
    wordBefore(String.raw`\S{0,80}`, BY_AND_QUOTE),
    BY,
  ],
];

/** The words in front of a password: the first one, and each list of words that may follow it, with gaps between them. */
const WORDS_BEFORE_PASSWORD: readonly (readonly [RegExp, readonly (readonly RegExp[])[]])[] = [
  [/IDENT/gi, IDENTIFIED_BY.flatMap(words => [words, [...words, /PASSWORD/iy]])],
  [
    /PASSWORD/gi,
    [[/\(/y], [/FOR\b[^=]{1,201}=/iy], [/FOR\b/iy, wordBefore(String.raw`\S{0,80}`, '='), /=/y]],
  ],
];

/** Forms with an end of their own. A form with a `name` counts only if that is a secret's. */
const FIXED_FORMS: readonly RegExp[] = [
  // A line of a conf file, and the lines of an FE and a BE about a changed setting or an HTTP header.
  /^[# \t]{0,40}(?<name>[\w.]+)[ \t]*=[ \t]*(?<value>.+)/dgm,
  /\bset[ _]config (?<name>\w+)(?: to |=)(?<value>.+)/dg,
  /\bkey=(?<name>[\w.-]+), value=(?<value>.+)/dg,
  /authorization(?:, value)?\W{1,9}(?:basic|bearer|negotiate) (?<value>[\w+/=.~-]+)/dgi,
  // Hadoop's conf files, and the errors of S3.
  /<name>(?<name>[\w.-]+)<\/name>\s*<value>(?<value>[^<]+)/dg,
  /<(?<name>\w+)>(?<value>[^<]+)<\/\k<name>>/dg,
  // A password in a URL may hold an `@` or a `/`. Digits with a path or a list after them are a port.
  /:\/\/[^\s/:@"'[]{0,200}:(?!\d{1,5}[/?,;|)\]])(?<value>[^\s"']{1,500})@(?=[\w[])/dg,
  /jdbc:oracle:\w+:\w+\/(?<value>\S{1,500})@/dg,
  /[?&](?:sig|(?:x-amz-|x-goog-)?signature)=(?<value>[\w%+/=-]+)/dgi,
  /-----BEGIN [A-Z ]{0,40}PRIVATE KEY-----(?<value>.*?)(?=-----END|$)/dgs,
  // An FE that refuses another default_master_key logs both keys.
  /\bplain:aes_128:(?<value>[\w+/=]+)/dgi,
  // The hash of a password.
  /(?<value>\*[0-9A-F]{40})\b/dg,
];

const HARMLESS_VALUE = /^(?:true|false|yes|no|null|\$\{\w{1,200}\}?|PASSWORD(?:\(.{0,200})?)$/i;

/** Finds the secrets in one entry of a log, in a time that is linear in its length. */
export function findSecrets(entry: string): TextRange[] {
  if (!SUSPECT.test(entry)) return [];

  const gaps = new SqlGaps(entry);
  const names = endsOfSecretNames(entry, gaps);
  const passwords = endsOfWordsBeforePassword(entry, gaps).map(end => ({ end, unquotedEnd: null }));
  const awsKeys = matchesOf(/\bA\w{19}\b/g, entry).filter(([word]) => isAwsAccessKey(word));
  return [
    ...valuesAfter(names, entry, gaps).filter(
      ({ start, end }) => !HARMLESS_VALUE.test(entry.slice(start, end)),
    ),
    ...valuesAfter(passwords, entry, gaps),
    ...FIXED_FORMS.flatMap(form => valuesOfForm(form, entry)),
    ...awsKeys.map(rangeOf),
  ];
}

/** A value without its name, and the lines of a PEM block without its first one. */
const HEADLESS_FORMS: readonly RegExp[] = [
  /^\s*(?:=\s*)?(["'])(?<value>(?:\\.|(?!\1)[^\\\n]){1,20000})\1(?=[ \t\r]*(?:[,;)\n]|$))/dg,
  /^(?=.*[G-Z])(?<value>[A-Za-z0-9+/]{60,76}(?:\r?\n[A-Za-z0-9+/=]{4,76}){0,200})(?=[\r\n]|$)/dg,
  /^(?<value>[A-Za-z0-9+/=]{4,76})(?=\s+-----END [A-Z ]*PRIVATE KEY)/dg,
];

/** Finds the rest of a secret at the start of a text, whose earlier lines `tail` or `grep` may have left out. */
export const findHeadlessSecrets = (text: string): TextRange[] =>
  HEADLESS_FORMS.flatMap(form => valuesOfForm(form, text));

const valuesOfForm = (form: RegExp, entry: string): TextRange[] =>
  matchesOf(form, entry).flatMap(({ groups = {}, indices }) => {
    const { name, value = '' } = groups;
    const [start, end] = indices?.groups?.['value'] ?? [0, 0];
    const isSecret = (name === undefined || isSecretName(name)) && !HARMLESS_VALUE.test(value);
    return isSecret ? { start, end } : [];
  });

/** The words that announce a secret. */
interface Lead extends Pick<ValueStart, 'unquotedEnd'> {
  readonly end: number;
}

/** A comment in front of a value is a secret too: it may hold the previous value. */
function valuesAfter(leads: readonly Lead[], entry: string, gaps: SqlGaps): TextRange[] {
  // A value without quotes may begin like a comment, so both readings count.
  const starts = leads.map(({ end, unquotedEnd }) => ({
    offset: gaps.endOfSpaces(end),
    unquotedEnd,
  }));
  const comments = starts
    .map(({ offset }) => ({ start: offset, end: gaps.endOfGap(offset) }))
    .filter(({ start, end }) => start < end && openingQuoteAt(entry, end) !== undefined);

  const startsAfterComments = comments.map(({ end }) => ({ offset: end, unquotedEnd: null }));
  return [...comments, ...valuesAt(entry, [...starts, ...startsAfterComments])];
}

function endsOfWordsBeforePassword(entry: string, gaps: SqlGaps): number[] {
  const endOfWords = (start: number, words: readonly RegExp[]): number | [] => {
    let end = start;
    for (const word of words) {
      const match = matchFrom(word, entry, gaps.endOfGap(end));
      if (match === null) return [];
      end = rangeOf(match).end;
    }
    return end;
  };

  return WORDS_BEFORE_PASSWORD.flatMap(([firstWord, lists]) =>
    matchesOf(firstWord, entry).flatMap(match =>
      lists.flatMap(words => endOfWords(rangeOf(match).end, words)),
    ),
  );
}

/** Java prints a map as `{a=1, b=2}`, and escapes nothing. A brace in the middle of a word does not close it. */
const END_IN_MAP = /, [\w.-]+=|\}(?!, [\w.-]+=)(?=[\]})"',.;:]{0,20}(?:\s|$|\|\w+=|,"))|$/g;
const END_IN_LIST = /, [\w.-]+=|$/gm;
const END_IN_URL = /[&;][\w.-]+=|[,;)\]}]{0,9}(?:\s|$|\|\w+=|\\{0,7}["'](?!\w))/g;
const END_OF_WORD = /,\\{0,7}["']|[,;.)\]}]{0,9}(?:\s|$|\|\w+=|\\{0,7}["'](?!\w))/g;

function endsOfSecretNames(entry: string, gaps: SqlGaps): Lead[] {
  const firstBrace = entry.indexOf('{');

  return matchesOf(NAME, entry).flatMap((match): Lead | [] => {
    const { 1: name = '', index } = match;
    const assignment = isSecretName(name)
      ? matchFrom(ASSIGNMENT, entry, gaps.endOfGap(rangeOf(match).end))
      : null;
    if (assignment === null) return [];

    // The text in front of the name tells where a value without quotes ends.
    const { end } = rangeOf(assignment);
    const before = entry.slice(Math.max(0, index - 2), index);
    const isInList = entry.startsWith(`${name}=`, index) && /(?:\{|, )$/.test(before);
    const isInMap = firstBrace !== -1 && firstBrace < index;
    if (isInList) return { end, unquotedEnd: isInMap ? END_IN_MAP : END_IN_LIST };

    // In a conf file, the line after `password =` is the next setting.
    if (entry.slice(end, gaps.endOfSpaces(end)).includes('\n')) return { end, unquotedEnd: null };
    return { end, unquotedEnd: /[?&;]$/.test(before) ? END_IN_URL : END_OF_WORD };
  });
}
