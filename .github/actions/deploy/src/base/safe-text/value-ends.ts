/** Finds where the values in an entry of a log end. */
import { matchFrom, rangeOf, type TextRange } from './text-search.ts';

/** The place where a value begins. */
export interface ValueStart {
  readonly offset: number;
  /** A global pattern that finds the end of a value without quotes; null if only a value in quotes counts. */
  readonly unquotedEnd: RegExp | null;
}

const OPENING_QUOTE = /\\{0,7}["']/y;
const QUOTES = /[\\"']*/y;
const ANY_QUOTE = /(?<!\\)\\*["']/g;

/** Returns the quote that opens at `offset`, if one does. JSON may have escaped it, also repeatedly. */
export const openingQuoteAt = (entry: string, offset: number): string | undefined =>
  matchFrom(OPENING_QUOTE, entry, offset)?.[0];

/**
 * Returns the values, without their quotes. A value that does not end, because StarRocks has cut it, takes the rest.
 * The entry is read from left to right: a value that begins inside another one of its kind shares that one's end.
 */
export function valuesAt(entry: string, starts: readonly ValueStart[]): TextRange[] {
  const lastValueByKind = new Map<string | RegExp, TextRange>();

  return starts
    .toSorted((a, b) => a.offset - b.offset)
    .flatMap(({ offset, unquotedEnd }) => {
      const quote = openingQuoteAt(entry, offset);
      const kind = quote ?? unquotedEnd;
      if (kind === null) return [];

      const start = offset + (quote?.length ?? 0);
      const last = lastValueByKind.get(kind);
      if (last?.start === start) return [];

      // The outer value may have paired the opening quote with the next one, and so have ended among these quotes.
      const isInsideLast =
        last !== undefined && (quote === undefined ? start : endOfQuotes(entry, start)) <= last.end;
      const value = { start, end: isInsideLast ? last.end : endOfValue(entry, start, kind) };
      lastValueByKind.set(kind, value);
      return value;
    });
}

const endOfQuotes = (entry: string, start: number): number =>
  start + (matchFrom(QUOTES, entry, start)?.[0].length ?? 0);

const endOfValue = (entry: string, start: number, kind: string | RegExp): number =>
  typeof kind === 'string'
    ? closingQuote(entry, start, kind)
    : (matchFrom(kind, entry, start)?.index ?? entry.length);

function closingQuote(entry: string, start: number, quote: string): number {
  for (
    let match = matchFrom(ANY_QUOTE, entry, start);
    match !== null;
    match = ANY_QUOTE.exec(entry)
  ) {
    const { end } = rangeOf(match);
    // An escaped backslash is twice as long as the quote. Any other number of backslashes escapes the quote.
    const isUnescaped =
      match[0].endsWith(quote) && (match[0].length - quote.length) % (2 * quote.length) === 0;
    if (!isUnescaped) continue;

    // At the very end, a second quote closes the statement that an error quotes.
    const isDoubled =
      entry.startsWith(quote, end) && end + quote.length + '.'.length < entry.length;
    if (isDoubled) ANY_QUOTE.lastIndex += quote.length;
    // Java's toString() escapes nothing, so a quote in the middle of a word is a part of the value.
    else if (!/\w/.test(entry.charAt(end))) return end - quote.length;
  }
  return entry.length;
}
