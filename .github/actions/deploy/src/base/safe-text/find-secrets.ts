/*
 * Finds secrets that the run does not know, by the name or the statement in front of them. The person who reads a log
 * may not have a catalog's key, and nobody has an earlier password.
 */
import { isAwsAccessKey } from '#compiler/rules/secret-detection.ts';
import { isSecretName, PART_OF_SECRET_NAME } from './secret-names.ts';

/** The characters of a text from `start` up to, but without, `end`. */
export interface TextRange {
  readonly start: number;
  readonly end: number;
}

const SUSPECT = new RegExp(`${PART_OF_SECRET_NAME.source}|ident|authorization|A[KS]IA|://|jdbc:|[?&]sig=`, 'i');

/** White space, also as JSON and the audit log escape it. */
const SPACE = String.raw`(?:\s|\\{1,4}[nrt])`;
const GAP = `${SPACE}{0,200}`;

/** `name = `, `"name": ` and the like. The lookahead takes a word whole, so that the search does not try its parts. */
const NAME = new RegExp(String.raw`(?<![\w.-])(?=([\w.-]{2,200}))\1\\{0,7}["'\`]?${GAP}(?:=|:(?![:/]))(${GAP})`, 'g');

/** The words in front of a password. An FE logs a statement with a typo as it was sent, so IDENTIFIED may have one. */
const SQL_PASSWORD = new RegExp(
  [
    String.raw`IDENT\w{0,9}${GAP}(?:WITH${GAP}\S{1,80}${GAP})?(?:BY|AS)${GAP}(?:PASSWORD${GAP})?`,
    String.raw`PASSWORD${GAP}\(${GAP}`,
    `PASSWORD${GAP}FOR${SPACE}[^=]{1,200}=${GAP}`,
  ]
    .map(words => String.raw`${words}(?=\\{0,7}["'])`)
    .join('|'),
  'gi',
);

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
  // The hash of a password.
  /(?<value>\*[0-9A-F]{40})\b/dg,
];

const HARMLESS_VALUE = /^(?:true|false|yes|no|null|\$\{\w+\}?|PASSWORD(?:\(.*)?)$/i;

/** Finds the secrets in one entry of a log. A value that does not end, because StarRocks has cut it, takes the rest. */
export function findSecrets(entry: string): TextRange[] {
  if (!SUSPECT.test(entry)) return [];

  const passwords = matchesOf(SQL_PASSWORD, entry).flatMap(words => quotedValue(entry, rangeOf(words).end) ?? []);
  const awsKeys = matchesOf(/\bA\w{19}\b/g, entry).filter(([word]) => isAwsAccessKey(word));
  return [
    ...namedValues(entry),
    ...passwords,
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

/** Returns all matches of a global pattern that matches no empty text. `matchAll` would copy the pattern for each text. */
export function matchesOf(pattern: RegExp, text: string): RegExpExecArray[] {
  const matches: RegExpExecArray[] = [];
  for (let match = matchFrom(pattern, text, 0); match !== null; match = pattern.exec(text)) matches.push(match);
  return matches;
}

export const rangeOf = ({ index, 0: text }: RegExpExecArray): TextRange => ({ start: index, end: index + text.length });

function matchFrom(pattern: RegExp, text: string, start: number): RegExpExecArray | null {
  pattern.lastIndex = start;
  return pattern.exec(text);
}

const valuesOfForm = (form: RegExp, entry: string): TextRange[] =>
  matchesOf(form, entry).flatMap(({ groups = {}, indices }) => {
    const { name, value = '' } = groups;
    const [start, end] = indices?.groups?.['value'] ?? [0, 0];
    const isSecret = (name === undefined || isSecretName(name)) && !HARMLESS_VALUE.test(value);
    return isSecret ? { start, end } : [];
  });

function namedValues(entry: string): TextRange[] {
  const values: TextRange[] = [];
  for (const lead of matchesOf(NAME, entry)) {
    const [, name = ''] = lead;
    const isInsideValue = rangeOf(lead).end < (values.at(-1)?.end ?? 0);
    if (isInsideValue || !isSecretName(name)) continue;

    const value = quotedValue(entry, rangeOf(lead).end) ?? unquotedValue(entry, lead);
    if (value !== null && !HARMLESS_VALUE.test(entry.slice(value.start, value.end))) values.push(value);
  }
  return values;
}

const OPENING_QUOTE = /\\{0,7}["']/y;
const ANY_QUOTE = /(?<!\\)\\*["']/g;

/** Returns the inside of the quotes that open at `at`; null if none do. JSON may have escaped them, also repeatedly. */
function quotedValue(entry: string, at: number): TextRange | null {
  const [quote] = matchFrom(OPENING_QUOTE, entry, at) ?? [];
  if (quote === undefined) return null;

  const start = at + quote.length;
  for (let found = matchFrom(ANY_QUOTE, entry, start); found !== null; found = ANY_QUOTE.exec(entry)) {
    const { end } = rangeOf(found);
    // An escaped backslash is twice as long as the quote. Any other number of backslashes escapes the quote.
    const isUnescaped = found[0].endsWith(quote) && (found[0].length - quote.length) % (2 * quote.length) === 0;
    if (!isUnescaped) continue;

    // At the very end, a second quote closes the statement that an error quotes.
    const isDoubled = entry.startsWith(quote, end) && end + quote.length + '.'.length < entry.length;
    if (isDoubled) ANY_QUOTE.lastIndex += quote.length;
    // Java's toString() escapes nothing, so a quote in the middle of a word is a part of the value.
    else if (!/\w/.test(entry.charAt(end))) return { start, end: end - quote.length };
  }
  return { start, end: entry.length };
}

/** Java prints a map as `{a=1, b=2}`, and escapes nothing. A brace in the middle of a word does not close it. */
const END_IN_MAP = /, [\w.-]+=|\}(?!, [\w.-]+=)(?=[\]})"',.;:]{0,20}(?:\s|$|\|\w+=|,"))|$/g;
const END_IN_LIST = /, [\w.-]+=|$/gm;
const END_IN_URL = /[&;][\w.-]+=|[,;)\]}]{0,9}(?:\s|$|\|\w+=|\\{0,7}["'](?!\w))/g;
const END_OF_WORD = /,\\{0,7}["']|[,;.)\]}]{0,9}(?:\s|$|\|\w+=|\\{0,7}["'](?!\w))/g;

/** The text in front of the name tells where a value without quotes ends. */
function unquotedValue(entry: string, lead: RegExpExecArray): TextRange | null {
  const [written, name, gap = ''] = lead;
  const before = entry.slice(Math.max(0, lead.index - 2), lead.index);
  const start = rangeOf(lead).end;
  const upTo = (end: RegExp): TextRange => ({ start, end: matchFrom(end, entry, start)?.index ?? entry.length });

  const isInList = written === `${name}=${gap}` && /(?:\{|, )$/.test(before);
  if (isInList) return upTo(entry.lastIndexOf('{', lead.index) < 0 ? END_IN_LIST : END_IN_MAP);
  // In a conf file, the line after `password =` is the next setting.
  if (gap.includes('\n')) return null;
  return upTo(/[?&;]$/.test(before) ? END_IN_URL : END_OF_WORD);
}
