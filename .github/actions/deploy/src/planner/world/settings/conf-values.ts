import { parseBooleanWord } from '#compiler/forms/value-kinds.ts';

/** Returns a value as a conf file has it: StarRocks shows a list as `[a, b]`. */
export const toConfSyntax = (shown: string): string =>
  shown.replace(/^\[(.*)\]$/, '$1').replaceAll(', ', ',');

/** Reads the value of a boolean setting; undefined if the text is no boolean. */
export const parseConfBoolean = (value: string): boolean | undefined =>
  /^[01]$/.test(value) ? value === '1' : parseBooleanWord(value);

const WHOLE = /^[+-]?\d+$/;
const FRACTION = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;

/** Whether StarRocks shows the written value as `shown`: `true` for 1, 80 for 080, 5.0E-5 for 0.00005. */
export function confValueEqualsReportedValue(shown: string, written: string): boolean {
  if (shown === 'true' || shown === 'false') return String(parseConfBoolean(written)) === shown;
  if (WHOLE.test(shown) && WHOLE.test(written)) return BigInt(shown) === BigInt(written);
  // A BE prints six digits of a fraction.
  if (FRACTION.test(shown) && FRACTION.test(written))
    return Number(shown).toPrecision(6) === Number(written).toPrecision(6);
  return toConfSyntax(shown) === toConfSyntax(written);
}
