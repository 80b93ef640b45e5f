/**
 * Masks secrets in the lines of cluster.yaml that diagnostics quote, so that they do not reach the logs. A line is
 * masked from its first secret to its end, because in a malformed line the end of a secret is unknown. This module also
 * searches for secrets itself, because a file that is not valid YAML gets no diagnostics about them.
 */

import { maskUrlPasswords } from '../base/message-text.ts';
import { findAlertmanagerSecret } from '../rules/monitoring.ts';
import { fileTextHasSecret, holdsSecret } from '../rules/secret-detection.ts';
import { isPasswordVariable, isSafeVariableName } from '../rules/secret-variables.ts';
import type { Diagnostic, DiagnosticCode } from './diagnostic.ts';

/**
 * A function that returns a line of the file by number (from 1), with `*` in place of everything from its first secret.
 */
export type MaskedLineReader = (number: number) => string;

/**
 * Returns a function that reads lines of the file with their secrets masked.
 * @param diagnostics all diagnostics of the file
 */
export function maskSecrets(
  lines: readonly string[],
  diagnostics: readonly Diagnostic[],
): MaskedLineReader {
  const reported = diagnostics.filter(({ code }) => SECRET_CODES.has(code));
  const parents = parentsOf(lines);

  return number => {
    const line = lines[number - 1] ?? '';
    const parentIndexes = parents[number - 1] ?? [];
    const isUnderSecretsKey = parentIndexes.some(index => OPENS_SECRETS.test(lines[index] ?? ''));
    const isInSecretBlock = parentIndexes.some(index => opensSecret(lines, index));
    const reportedInLine = reported.filter(diagnostic => diagnostic.line === number);

    const start = Math.min(
      line.length,
      ...reportedInLine.map(diagnostic => reportedSecretStart(line, diagnostic)),
      secretValueStart(line),
      firstMatch(line, /[^\s"',{}[\]]+/g, ([word]) => hasFormOfSecret(word)),
      secretsMappingLeakStart(line),
      isUnderSecretsKey ? firstNonVariable(line) : NO_SECRET,
      isInSecretBlock ? indentOf(line) : NO_SECRET,
    );

    return line.slice(0, start).padEnd(line.length, '*');
  };
}

const NO_SECRET = Number.POSITIVE_INFINITY;

/** The codes of diagnostics whose position is a secret, or the key of a secret. */
const SECRET_CODES: ReadonlySet<DiagnosticCode> = new Set([
  'E_PASSWORD',
  'W_PASSWORD_NAME',
  'E_CONF_SECRET',
  'W_CONF_SECRET',
]);

function reportedSecretStart(line: string, { code, column, endColumn }: Diagnostic): number {
  const [colon] = code.endsWith('CONF_SECRET')
    ? (/^\s*[:=]\s*/.exec(line.slice(endColumn - 1)) ?? [])
    : [];
  return colon === undefined ? column - 1 : endColumn - 1 + colon.length;
}

function firstMatch(
  text: string,
  pattern: RegExp,
  isWanted: (match: RegExpExecArray) => boolean,
): number {
  for (const match of text.matchAll(pattern)) if (isWanted(match)) return match.index;
  return NO_SECRET;
}

/**
 * Returns the offset of the first secret value: one under a key such as `password`, or a quoted file that contains a
 * secret. `true`, `false` and the name of a password variable are not secrets.
 */
function secretValueStart(line: string): number {
  for (const { 0: key, 1: name = '', index } of line.matchAll(
    /(?<![\w.-])([\w.-]+)["']?\s*[:=]\s*(?=\S)/g,
  )) {
    const value = line.slice(index + key.length);
    const word = /^\w+(?=\s*([,}#]|$))/.exec(value)?.[0] ?? '';
    if (word === 'true' || word === 'false' || isPasswordVariable(word)) continue;

    const quoted = /^(?:"[^"]*|'[^']*)/.exec(value)?.[0] ?? '';
    if (holdsSecret(name, /^\S*/.exec(value)?.[0] ?? '') || isFileWithSecret(quoted))
      return index + key.length;
  }

  return NO_SECRET;
}

const isFileWithSecret = (text: string): boolean =>
  fileTextHasSecret(text) || findAlertmanagerSecret(text) !== undefined;

/** Whether a word looks like a secret. A word with `=` is left to `secretValueStart`, which keeps its name readable. */
const hasFormOfSecret = (word: string): boolean =>
  (!word.includes('=') && holdsSecret('', word)) || maskUrlPasswords(word) !== word;

/** The value of `secrets`, `fe_secrets`, `be_secrets` or `notify`: up to the brace that ends it, or else the rest of the line. */
const SECRETS_VALUE = /(?<=(?:secrets|\bnotify)["']?\s{0,9}:)\s*(?:\{(?:\$\{+[^}]*\}+|[^}])*|.*)/g;

const OPENS_SECRETS = /(?:secrets|\bnotify)["']?\s*:[\s{[]*(#.*)?$/;

function secretsMappingLeakStart(line: string): number {
  const starts = [...line.matchAll(SECRETS_VALUE)].map(
    ({ 0: value, index }) => index + firstNonVariable(value),
  );
  return starts.find(start => start !== NO_SECRET) ?? NO_SECRET;
}

/** Matches the parts of a YAML line, and captures each word that is not a comment, a key or a `${{ … }}` expression. */
const VALUE = /(?<=^|\s)#.*|[\w.-]+["']?\s*:(?!\S)|\$\{\{[^}]*\}\}|\$?([^\s"',{}[\]$]+)/g;

/**
 * Returns the offset of the first value that is not the name of an environment variable. Under `secrets:` only such
 * names belong, so any other value may be the secret itself.
 */
const firstNonVariable = (text: string): number =>
  firstMatch(text, VALUE, ([, word = '-']) => word !== '-' && !isSafeVariableName(word));

const indentOf = (line: string): number => line.length - line.trimStart().length;

const isEmpty = (line: string): boolean => /^\s*(#|$)/.test(line);

/** Returns for each line the indexes of the lines under which it is indented. */
function parentsOf(lines: readonly string[]): (readonly number[])[] {
  let open: readonly number[] = [];
  return lines.map((line, index) => {
    const parents = open.filter(parent => indentOf(lines[parent] ?? '') < indentOf(line));
    if (!isEmpty(line)) open = [...parents, index];
    return parents;
  });
}

/** Whether this line opens a block that is secret: the value of a key such as `password`, or a file with a secret. */
function opensSecret(lines: readonly string[], index: number): boolean {
  const line = lines[index] ?? '';
  const [, name, block] =
    /(?<![\w.-])([\w.-]+)["']?\s*:\s*([|>][\d+-]*\s*)?(?:#.*)?$/.exec(line) ?? [];
  if (name === undefined) return false;
  if (holdsSecret(name, '')) return true;
  if (block === undefined) return false;

  const endsBlock = (laterLine: string): boolean =>
    !isEmpty(laterLine) && indentOf(laterLine) <= indentOf(line);
  const end = lines.findIndex(
    (laterLine, laterIndex) => laterIndex > index && endsBlock(laterLine),
  );
  const blockLines = lines.slice(index + 1, end < 0 ? undefined : end);
  return isFileWithSecret(blockLines.map(blockLine => blockLine.trimStart()).join('\n'));
}
