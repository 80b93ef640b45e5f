import { quoteCommand } from '../base/command-text.ts';
import { replaceControlCharacters } from '../base/message-text.ts';
import { maskSecrets } from '../diagnostics/mask-secrets.ts';
import { isSafeVariableName } from '../rules/secret-variables.ts';
import { describeCharacter } from '../source/file-characters.ts';
import { lineNumberAt, type Span } from '../source/node.ts';
import type { ValueSpellingFix } from './clean-form.ts';

const COLUMNS = 80;

const oneLine = (text: string): string =>
  replaceControlCharacters(text.trim().replaceAll(/\s+/g, ' '));

function describeText(text: string): string {
  if (text === '') return 'nothing';
  return text.trim() === '' ? 'a space' : oneLine(text);
}

const withoutQuotes = (text: string): string => text.replace(/^(["'])(.*)\1$/, '$2');

/**
 * Returns a value as the user wrote it and in its canonical spelling, each on one line. Long values are shortened
 * around their first difference, and secrets are masked.
 * @param text the whole file
 * @param width the most characters that both may have together
 */
export function valueBeforeAndAfterFormatting(
  text: string,
  { at, canonicalYaml }: ValueSpellingFix,
  width: number,
): readonly [written: string, clean: string] {
  // Mask a possible secret, unless it is clearly a variable name. That needs an underscore, because a single word in
  // capitals may be a password.
  const isName = isSafeVariableName(canonicalYaml) && canonicalYaml.includes('_');
  if (!isName && mayBeSecret(text, at)) return ['***', '***'];

  const written = text.slice(at.start, at.end);
  const after = describeText(canonicalYaml);
  // Describe a non-ASCII character by its name, because in print it would look the same as its replacement.
  if (/^[^ -~]$/u.test(written)) {
    const { name } = describeCharacter(written);
    const codePoint = /U\+\w+/.exec(name)?.[0] ?? name;
    return [name.length + after.length <= width ? name : codePoint, after];
  }

  const before = describeText(written);
  if (before.length + after.length <= width) return [before, after];

  // Compare without quotes, or a quote on only one side would count as the first difference.
  const bareBefore = withoutQuotes(before);
  const bareAfter = withoutQuotes(after);
  return bareBefore === bareAfter
    ? cutAtDifference(before, after, width)
    : cutAtDifference(bareBefore, bareAfter, width);
}

function mayBeSecret(text: string, { start, end }: Span): boolean {
  const lines = text.split('\n');
  const maskedLine = maskSecrets(lines, []);
  const firstLine = lineNumberAt(text, start);
  const masked = lines
    .slice(0, lineNumberAt(text, end))

    .map((line, index) => (index + 1 < firstLine ? line : maskedLine(index + 1)));
  return masked.join('\n').slice(start, end) !== text.slice(start, end);
}

function cutAtDifference(before: string, after: string, width: number): readonly [string, string] {
  const half = Math.floor(width / 2);
  const from = startOfDifference(before, after, Math.floor(half / 3));
  const restOf = (text: string): string => (from === 0 ? text : `…${text.slice(from)}`);

  const shownBefore = cut(restOf(before), Math.max(half, width - restOf(after).length));
  return [shownBefore, cut(restOf(after), width - shownBefore.length)];
}

/**
 * Returns the offset from which to show two texts, so that their first difference is visible.
 * @param context the most characters to show before the difference
 */
function startOfDifference(before: string, after: string, context: number): number {
  let commonLength = 0;
  while (commonLength < before.length && before.charAt(commonLength) === after.charAt(commonLength))
    commonLength += 1;
  if (commonLength <= context) return 0;

  const wordStart = before.slice(commonLength - context, commonLength).search(/\W\w*$/);
  return commonLength - context + Math.max(wordStart, 0);
}

const cut = (text: string, width: number): string =>
  text.length > width ? `${text.slice(0, width - 1)}…` : text;

/**
 * Returns an 80-column message that shows the first value that the compiler respelled, and counts the others. Returns
 * null if there is none.
 */
export function summarizeSpellingFixes(
  fixes: readonly ValueSpellingFix[],
  text: string,
): string | null {
  const [first] = fixes;
  if (first === undefined) return null;

  const prefix = `line ${lineNumberAt(text, first.at.start)}: read `;
  const suffix = `${fixes.length > 1 ? `, and ${fixes.length - 1} more` : ''}; see ${quoteCommand('format')}`;
  const width = COLUMNS - prefix.length - ' as '.length - suffix.length;
  return `${prefix}${valueBeforeAndAfterFormatting(text, first, width).join(' as ')}${suffix}`;
}
