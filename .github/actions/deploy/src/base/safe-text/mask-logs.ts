/*
 * The masker for text that a node or its machine has written: logs, errors, and messages in rows. Call it where that text
 * enters the program, before anything cuts or escapes it, because a part of a secret cannot be recognised.
 */
import { findHeadlessSecrets, findSecrets } from './find-secrets.ts';
import { knownSecretsPattern, MASK } from './redact.ts';
import { matchesOf, rangeOf, type TextRange } from './text-search.ts';

/**
 * The line break in front of a log's next entry, which begins with the time of an FE, its JVM or a BE. No value goes on
 * beyond it, or into a stack trace.
 */
const END_OF_ENTRY =
  /\n(?= ?\[?\d{4}-\d\d-\d\d[ T]\d\d:|\{"@timestamp"|[IWEF]\d{4,8} \d\d:|\tat )/g;

/** A stream remembers so many characters of its last entry. A private key has about 3,000. */
const REMEMBERED_CHARACTERS = 32_768;

/** Takes whole lines, and returns as many. */
export type LogMasker = (lines: string) => string;

/**
 * Returns a masker for texts that do not continue each other.
 * @param secrets the values that the run knows; they are masked wherever they appear
 */
export function createLogMasker(secrets: readonly string[]): LogMasker {
  const known = knownSecretsPattern(secrets);
  return text => maskFrom(0, text, known);
}

/** Returns a masker for the consecutive parts of one log, each of which ends with a line break. */
export function createLogStreamMasker(secrets: readonly string[]): LogMasker {
  const known = knownSecretsPattern(secrets);

  let lastEntry = '';
  return lines => {
    const text = lastEntry + lines;
    const masked = maskFrom(lastEntry.length, text, known);
    lastEntry = text.slice(-REMEMBERED_CHARACTERS).split(END_OF_ENTRY).at(-1) ?? '';
    return masked;
  };
}

/** Returns the text from `offset` on. Both searches read the unmasked text, or one would hide a part from the other. */
function maskFrom(offset: number, text: string, known: RegExp | null): string {
  const ranges = [
    ...unknownSecrets(text),
    ...(known === null ? [] : matchesOf(known, text).map(rangeOf)),
  ];

  let masked = '';
  let copiedUpTo = offset;
  for (const { start, end } of mergeRanges(ranges)) {
    if (end <= copiedUpTo) continue;
    masked +=
      text.slice(copiedUpTo, start) +
      text.slice(Math.max(copiedUpTo, start), end).replace(/[^\n]+/g, MASK);
    copiedUpTo = end;
  }

  return masked + text.slice(copiedUpTo);
}

function unknownSecrets(text: string): TextRange[] {
  const ranges = findHeadlessSecrets(text);
  let offset = 0;
  for (const entry of text.split(END_OF_ENTRY)) {
    for (const { start, end } of findSecrets(entry))
      ranges.push({ start: offset + start, end: offset + end });
    offset += entry.length + 1;
  }
  return ranges;
}

function mergeRanges(ranges: readonly TextRange[]): TextRange[] {
  const merged: { start: number; end: number }[] = [];
  for (const range of ranges.toSorted((a, b) => a.start - b.start)) {
    const last = merged.at(-1);
    if (last !== undefined && range.start <= last.end) last.end = Math.max(last.end, range.end);
    else merged.push({ ...range });
  }
  return merged;
}
