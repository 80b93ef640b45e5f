/**
 * The grammar of each kind of value: the forms in which people write it, and the clean form that each of them means. A
 * form matches the whole text. It never joins two numbers or words, and drops only characters that carry no meaning.
 */

const mebi = 1024;
/** KiB per unit. Counted in KiB, every realistic size is an exact number. */
const KIB_PER_UNIT: Readonly<Record<string, number>> = { K: 1, M: mebi, G: mebi ** 2, T: mebi ** 3 };

/**
 * Writes an amount of memory or disk as StarRocks reads it: a whole number of the largest unit that needs no fraction.
 * @param unit `K`, `M`, `G`, `T`, or '' for bytes
 * @param accepts some keys take only some units
 */
export function normalizeSize(amount: string, unit: string, accepts: (text: string) => boolean): string | undefined {
  const kibibytes = Number(amount) * (KIB_PER_UNIT[unit.charAt(0).toUpperCase()] ?? 1 / 1024);
  const units = ['T', 'G', 'M'].map(name => ({ name, count: kibibytes / (KIB_PER_UNIT[name] ?? 1) }));
  // The unit that the user chose stays: 1024G is not written as 1T.
  const own = units.filter(({ name }) => name === unit.charAt(0).toUpperCase());
  const whole = [...own, ...units].filter(({ count }) => Number.isInteger(count));
  const least = units.filter(({ name, count }) => name === 'M' && count >= 1);
  return [...whole, ...least].map(({ name, count }) => `${Math.floor(count)}${name}`).find(accepts);
}

/** Returns the bytes of an amount with the unit `K`, `M`, `G` or `T`, or '' for bytes. They may have a fraction. */
export const amountInBytes = (amount: string, unit: string): number =>
  multiplyDecimal(amount, (KIB_PER_UNIT[unit.charAt(0).toUpperCase()] ?? 1 / 1024) * 1024);

/** Multiplies a decimal number without the error of binary fractions, in which 1.1 hours are no whole seconds. */
function multiplyDecimal(amount: string, factor: number): number {
  const [whole = '', fraction = ''] = amount.split('.');
  return (Number(whole + fraction) * factor) / 10 ** fraction.length;
}

const durations: readonly (readonly [unit: string, milliseconds: number])[] = [
  ['ms|msecs?|millis|milliseconds?', 1],
  ['s|secs?|seconds?', 1000],
  ['m|mins?|minutes?', 60_000],
  ['h|hrs?|hours?', 3_600_000],
  ['d|days?', 86_400_000],
  ['w|weeks?', 7 * 86_400_000],
  ['y|yrs?|years?', 365 * 86_400_000],
];

/** Makes a pattern case-insensitive without a flag, because patterns in a JSON schema cannot have flags. */
export const caseInsensitivePattern = (pattern: string): string =>
  pattern.replaceAll(/[a-z]/gi, letter => `[${letter.toUpperCase()}${letter.toLowerCase()}]`);

const DURATION_PART = `(?:(?:[0-9]+(?:\\.[0-9]+)?|\\.[0-9]+) *(?:${caseInsensitivePattern(durations.map(([unit]) => unit).join('|'))}))`;

/** `5m`, `1h30m`, `90 seconds`. */
export const durationPattern = `${DURATION_PART}(?: *${DURATION_PART})*`;
const duration = new RegExp(`^ *${durationPattern} *$`);

/** Returns the milliseconds of a text such as `5m` or `1h 30min`, or undefined for one without units. */
export function parseDurationMs(text: string): number | undefined {
  if (!duration.test(text)) return undefined;
  const parts = [...text.matchAll(/([\d.]+) *([a-z]+)/gi)];
  return parts.reduce((sum, [, amount = '', unit = '']) => {
    const [, length = 0] = durations.find(([names]) => new RegExp(`^(?:${names})$`, 'i').test(unit)) ?? [];
    return sum + multiplyDecimal(amount, length);
  }, 0);
}

/**
 * Writes a duration as a whole number of hours, days, weeks or years.
 * @param accepts some keys take only some units
 */
export function normalizePeriod(text: string, accepts: (text: string) => boolean): string | undefined {
  // Beside days and years, `M` may be a month.
  if (/[\d ]M(?![A-Za-z])/.test(text)) return undefined;
  // The unit that the user chose stays: 7 days are not written as 1w.
  const own = /([hdwy])[a-z]*$/i.exec(text)?.slice(1, 2) ?? [];
  return [...own, 'd', 'h']
    .map(unit => ({
      unit: unit.toLowerCase(),
      count: (parseDurationMs(text) ?? 0) / (parseDurationMs(`1${unit}`) ?? 1),
    }))
    .filter(({ count }) => Number.isInteger(count))
    .map(({ unit, count }) => `${count}${unit}`)
    .find(accepts);
}
