/**
 * Grammars for the kinds of values in cluster.yaml, such as sizes and durations. Each lists the spellings ("forms")
 * that people write, and converts them to the canonical spelling ("clean form"). A form matches the whole text. It
 * never joins two numbers or words, and drops only characters that carry no meaning.
 */

import { bytesPerUnit } from '../base/byte-size.ts';
import { shortIpv6 } from '../contract/address.ts';
import { ENV_NAME_PATTERN } from '../rules/secret-detection.ts';
import { parseIpAddress, parseMachineAddress } from './address.ts';

/**
 * Converts an amount of memory or disk to StarRocks' spelling: a whole number with `T`, `G` or `M`.
 * @param unit `K`, `M`, `G`, `T`, or '' for bytes
 * @param accepts tells whether the key allows a spelling, because some keys allow only some units
 */
function normalizeSize(
  amount: string,
  unit: string,
  accepts: (text: string) => boolean,
): string | undefined {
  const bytes = Number(amount) * bytesPerUnit(unit.charAt(0));
  const units = ['T', 'G', 'M'].map(name => ({ name, count: bytes / bytesPerUnit(name) }));

  // The unit that the user chose stays: 1024G is not written as 1T.
  const inWrittenUnit = units.filter(({ name }) => name === unit.charAt(0).toUpperCase());
  const exact = [...inWrittenUnit, ...units].filter(({ count }) => Number.isInteger(count));
  const roundedToMebibytes = units.filter(({ name, count }) => name === 'M' && count >= 1);
  return [...exact, ...roundedToMebibytes]
    .map(({ name, count }) => `${Math.floor(count)}${name}`)
    .find(accepts);
}

/** Returns the bytes of an amount with the unit `K`, `M`, `G` or `T`, or '' for bytes. They may have a fraction. */
const amountInBytes = (amount: string, unit: string): number =>
  multiplyDecimal(amount, bytesPerUnit(unit.charAt(0)));

/** Multiplies a decimal number given as text, without floating-point error: 1.1 hours must be exactly 3960 seconds. */
function multiplyDecimal(amount: string, factor: number): number {
  const [whole = '', fraction = ''] = amount.split('.');
  return (Number(whole + fraction) * factor) / 10 ** fraction.length;
}

const TIME_UNITS: readonly (readonly [unit: string, milliseconds: number])[] = [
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

const DURATION_PART = `(?:(?:[0-9]+(?:\\.[0-9]+)?|\\.[0-9]+) *(?:${caseInsensitivePattern(TIME_UNITS.map(([unit]) => unit).join('|'))}))`;

/** Matches a duration such as `5m`, `1h30m` or `90 seconds`. */
const DURATION_PATTERN = `${DURATION_PART}(?: *${DURATION_PART})*`;
const DURATION = new RegExp(`^ *${DURATION_PATTERN} *$`);

/** Returns the milliseconds of a text such as `5m` or `1h 30min`, or undefined for one without units. */
export function parseDurationMs(text: string): number | undefined {
  if (!DURATION.test(text)) return undefined;

  const parts = [...text.matchAll(/([\d.]+) *([a-z]+)/gi)];
  return parts.reduce((sum, [, amount = '', unit = '']) => {
    const [, unitMs = 0] =
      TIME_UNITS.find(([names]) => new RegExp(`^(?:${names})$`, 'i').test(unit)) ?? [];
    return sum + multiplyDecimal(amount, unitMs);
  }, 0);
}

/**
 * Converts a duration to a whole number of hours, days, weeks or years.
 * @param accepts tells whether the key allows a spelling, because some keys allow only some units
 */
function normalizePeriod(text: string, accepts: (text: string) => boolean): string | undefined {
  // Refuse a capital `M` as ambiguous: it may mean months as well as minutes.
  if (/[\d ]M(?![A-Za-z])/.test(text)) return undefined;

  // The unit that the user chose stays: 7 days are not written as 1w.
  const writtenUnit = /([hdwy])[a-z]*$/i.exec(text)?.slice(1, 2) ?? [];
  return [...writtenUnit, 'd', 'h']
    .map(unit => ({
      unit: unit.toLowerCase(),
      count: (parseDurationMs(text) ?? 0) / (parseDurationMs(`1${unit}`) ?? 1),
    }))
    .filter(({ count }) => Number.isInteger(count))
    .map(({ unit, count }) => `${count}${unit}`)
    .find(accepts);
}

type FormReader = (
  groups: readonly string[],
  accepts: (text: string) => boolean,
) => string | undefined;

/**
 * One accepted spelling of a value: a pattern for the whole text, and a function that converts a match to the canonical
 * spelling. The schema for editors uses the pattern too.
 */
type Form = readonly [pattern: string, read: FormReader];

const AMOUNT_PATTERN = '([0-9]+(?:\\.[0-9]+)?)';

/** An amount and its unit. */
const AMOUNT_WITH_UNIT_PATTERNS = [
  `${AMOUNT_PATTERN} *([KMGTkmgt])[Ii]?[Bb]?`,
  `${AMOUNT_PATTERN} *(${caseInsensitivePattern('kilo|mega|giga|tera|kibi|mebi|gibi|tebi')})${caseInsensitivePattern('bytes?')}`,
];

const SIZE_WITH_UNIT_FORMS = AMOUNT_WITH_UNIT_PATTERNS.map(
  (pattern): Form => [
    pattern,
    ([amount = '', unit = ''], accepts) => normalizeSize(amount, unit, accepts),
  ],
);

/** A number without a unit counts as bytes only from seven digits on. With fewer, the unit is ambiguous. */
const BYTE_COUNT_PATTERN = '([0-9]{7,16}) *[Bb]?';

const SIZE_FORMS: readonly Form[] = [
  ...SIZE_WITH_UNIT_FORMS,
  [BYTE_COUNT_PATTERN, ([amount = ''], accepts) => normalizeSize(amount, '', accepts)],
];

/**
 * Whether a memory size without a unit may be in KiB, as `free` prints it, rather than in bytes. For machines of up to
 * 3 TiB, such a number is below 3 * 2^30, and hardly ever a multiple of 2^20.
 */
const mayBeKibibytes = (count: number): boolean => count < 3 * 2 ** 30 && count % 2 ** 20 !== 0;

/** A comma-separated list. Blanks are allowed only around its separators. */
const listForm = (entry: string, separators: RegExp): Form => [
  `(${entry}(?: *, *${entry})*)`,
  ([list = '']) => list.replaceAll(separators, '$1'),
];

const PERIODS: Readonly<Record<string, string>> = {
  hourly: '1h',
  daily: '1d',
  nightly: '1d',
  weekly: '1w',
};

const WHOLE_NUMBER_FORMS: readonly Form[] = [
  // At most two zeros after the point, because many countries write thirteen thousand as `13.000`.
  ['\\+?([0-9]+(?:_[0-9]{3,4})*)(?:\\.0{1,2})?', ([digits = '']) => plainNumber(digits)],
  ['(0x[0-9A-Fa-f]+|0o[0-7]+)', ([digits = '']) => String(Number(digits))],
  ['([1-9][0-9]{0,2}(?:,[0-9]{3})+)', ([digits = '']) => plainNumber(digits)],
  [
    '([0-9]+(?:\\.[0-9]+)?[Ee]\\+?[0-9]+)',
    ([text]) => (Number.isSafeInteger(Number(text)) ? String(Number(text)) : undefined),
  ],
  ['-1', () => '-1'],
];

const FRACTION_FORM: Form = [
  '(0?\\.[0-9]{1,2}0*)',
  ([share = '']) => `${Math.round(Number(share) * 100)}%`,
];
const PERCENTAGE_FORM: Form = [
  `([0-9]+)(?:\\.0+)? *(?:%|${caseInsensitivePattern('percent')})`,
  ([percent = '']) => `${Number(percent)}%`,
];

const KINDS = {
  truth: [
    [caseInsensitivePattern('(yes|on|y|true|enabled?|1)'), () => 'true'],
    [caseInsensitivePattern('(no|off|n|false|disabled?|0)'), () => 'false'],
  ],
  whole: WHOLE_NUMBER_FORMS,
  limit: [...WHOLE_NUMBER_FORMS, [caseInsensitivePattern('unlimited|infinity'), () => '-1']],
  seconds: [
    ...WHOLE_NUMBER_FORMS,
    [
      `(${DURATION_PATTERN})`,
      ([text = '']) => {
        const seconds = (parseDurationMs(text) ?? 0) / 1000;
        return Number.isInteger(seconds) ? String(seconds) : undefined;
      },
    ],
  ],
  period: [
    [`(${DURATION_PATTERN})`, ([text = ''], accepts) => normalizePeriod(text, accepts)],
    [
      `@?(${caseInsensitivePattern(Object.keys(PERIODS).join('|'))})`,
      ([word = '']) => PERIODS[word.toLowerCase()],
    ],
  ],
  size: SIZE_FORMS,
  /** The memory of a whole machine. */
  memory: [
    ...SIZE_WITH_UNIT_FORMS,
    [
      BYTE_COUNT_PATTERN,
      ([count = ''], accepts) =>
        mayBeKibibytes(Number(count)) ? undefined : normalizeSize(count, '', accepts),
    ],
  ],
  /** A size that is converted to an exact number of bytes. */
  bytes: [...AMOUNT_WITH_UNIT_PATTERNS, '([0-9]+) *[Bb]'].map(
    (pattern): Form => [
      pattern,
      ([amount = '', unit = '']) =>
        Number.isInteger(amountInBytes(amount, unit))
          ? `${amountInBytes(amount, unit)}`
          : undefined,
    ],
  ),
  cpus: [
    [
      `\\+?([0-9]*\\.?[0-9]+)(?: *${caseInsensitivePattern('(?:v?cpus?|cores?)')})?`,
      ([count]) => count,
    ],
    // Millicores, as in Kubernetes: `500m` is half a CPU.
    ['([0-9]+)m', ([count]) => String(Number(count) / 1000)],
  ],
  /** A count, or a share of all. */
  portion: [...WHOLE_NUMBER_FORMS, PERCENTAGE_FORM, FRACTION_FORM],
  share: [PERCENTAGE_FORM, FRACTION_FORM, ...SIZE_FORMS],
  path: [['(?:file://)?(/.*)', ([path = '']) => path]],
  variable: [
    [`\\$?(${ENV_NAME_PATTERN})`, ([name = '']) => name],
    [`\\$\\{(${ENV_NAME_PATTERN})\\}`, ([name = '']) => name],
    [`\\$\\{\\{ *(?:secrets|vars|env)\\.(${ENV_NAME_PATTERN}) *\\}\\}`, ([name = '']) => name],
  ],
  version: [
    [
      `(?:${caseInsensitivePattern('starrocks')}[ -]?)?[Vv]?([0-9]+)\\.([0-9]+)\\.([0-9]+)(?:-?${caseInsensitivePattern('rc')}([0-9]+))?`,
      ([major, minor, patch, candidate]) =>
        `${Number(major)}.${Number(minor)}.${Number(patch)}${candidate === undefined ? '' : `-rc${candidate}`}`,
    ],
  ],
  image: [
    [
      '(?:docker pull |docker://|https?://)?([^/ ]+/)?([^ :@]+)(|[:@][^ ]+)',
      // Docker refuses capitals in the name of a repository, but not in that of a registry or in a tag.
      ([first = '', name = '', end = '']) =>
        `${/[.:]|^localhost\//.test(first) ? first : first.toLowerCase()}${name.toLowerCase()}${end}`,
    ],
  ],
  name: [
    [
      '([A-Za-z][A-Za-z0-9_. -]*)',
      ([name = '']) =>
        name
          .toLowerCase()
          .replace(/[_. ]+$/, '')
          .replaceAll(/[_. ]+/g, '-'),
    ],
  ],
  /** The name of a database, also as SQL writes it. */
  database: [
    ['(?:default_catalog\\.)?(?:`([^`]+)`|([^`]+))', ([quoted, plain]) => quoted ?? plain],
  ],
  label: [
    [
      '([A-Za-z0-9_]+) *[:=] *([A-Za-z0-9_]+)',
      ([key = '', value = '']) => `${key.toLowerCase()}:${value.toLowerCase()}`,
    ],
  ],
  location: [
    // Leave an HDFS URL as it is: `hdfs://` is followed by a server, and `hdfs:///` means Hadoop's default server.
    ['((?:web)?hdfs://.*|viewfs://.*)', ([place = '']) => place],
    [
      '([A-Za-z0-9]+):/+([^\\s"\'\\\\/][^\\s"\'\\\\]*)',
      ([scheme = '', place = '']) => `${scheme.toLowerCase().replace(/^s3[an]$/, 's3')}://${place}`,
    ],
  ],
  server: [
    ['\\[([0-9A-Fa-f:.]+)\\]', ([host]) => host],
    [
      '(?:ssh://)?([A-Za-z0-9_.:-]+?)[./]?',
      ([host = '']) => (/^[\d.]+$/.test(host) ? parseIpAddress(host) : host),
    ],
  ],
  address: [['(.*)', ([text = '']) => parseMachineAddress(text)]],
  /** An IP address, or a range of them. */
  network: [
    [
      '([0-9A-Fa-f:.]+)(/[0-9]+|)',
      ([address = '', prefix = '']) => `${shortIpv6(address) ?? address}${prefix}`,
    ],
  ],
  /** CPUs or NUMA nodes, as Docker takes them. */
  cpuset: [listForm('[0-9]+(?: *- *[0-9]+)?', / *([,-]) */g)],
  servers: [listForm('[A-Za-z0-9_.:-]+', / *(,) */g)],
  /** A numeric user id with an optional group id, such as `1000:1000`. */
  owner: [
    [
      '([0-9]+)(?: *: *([0-9]+))?',
      ([user, group]) => (group === undefined ? user : `${user}:${group}`),
    ],
  ],
  registry: [
    [
      '(docker://|https?://)?([^/ ]+)((?:/[^/ ]+)*)(/)?',
      // Refuse a URL whose path begins with `/v2`: that may be the registry's API prefix, or a real folder.
      ([scheme, server = '', folder = '', slash]) =>
        (scheme ?? slash) !== undefined && /^\/v2(\/|$)/.test(folder)
          ? undefined
          : `${server}${folder.toLowerCase()}`,
    ],
  ],
} satisfies Readonly<Record<string, readonly Form[]>>;

const plainNumber = (digits: string): string =>
  digits.replaceAll(/[_,]/g, '').replace(/^0+(?=\d)/, '');

const FORMS_BY_KIND: ReadonlyMap<string, readonly Form[]> = new Map(Object.entries(KINDS));
const formRegExps = new Map<string, RegExp>();

/**
 * Returns patterns for the stray quotes, commas and blanks before and after a pasted value. Around a variable name only
 * blanks are allowed, because a quoted text may be the secret itself rather than its name.
 */
const delimiterPatterns = (kind: string): readonly [before: string, after: string] =>
  kind === 'variable' ? ['\\s*', '\\s*'] : ['[\\s"\']*', '[\\s"\',;]*'];

/** Removes the quotes, commas and blanks around a value that was copied from another format. */
export const trimQuotesAndSeparators = (text: string, kind = ''): string =>
  kind === 'variable' ? text.trim() : text.replaceAll(/^[\s"']+|[\s"',;]+$/g, '');

/** Longer texts are not normalized: no real value is that long, and the patterns are slow on a megabyte of blanks. */
const MAX_VALUE_LENGTH = 1000;

/**
 * Converts a value as a person wrote it to its canonical spelling, such as `50 GB` to `50G` for the kind `size`.
 * @param accepts tells whether the key allows a canonical spelling
 * @returns undefined if the text is ambiguous, or not of this kind
 */
export function normalizeValueOfKind(
  kind: string,
  text: string,
  accepts: (text: string) => boolean = () => true,
): string | undefined {
  if (text.length > MAX_VALUE_LENGTH) return undefined;

  const bare = trimQuotesAndSeparators(text, kind);
  for (const [pattern, read] of FORMS_BY_KIND.get(kind) ?? []) {
    const form = formRegExps.get(pattern) ?? new RegExp(`^${pattern}$`);
    formRegExps.set(pattern, form);

    const match = form.exec(bare);
    const clean = match === null ? undefined : read(match.slice(1), accepts);
    if (clean !== undefined && accepts(clean)) return clean;
  }

  return undefined;
}

/** Returns a pattern for all texts that `normalizeValueOfKind` may take, or undefined for a kind that takes any. */
export const regexSourceForValueKind = (kind: string): string | undefined => {
  const patterns = FORMS_BY_KIND.get(kind)?.map(([pattern]) => pattern);
  return patterns === undefined
    ? undefined
    : patternAllowingSurroundingQuotes(patterns.join('|'), kind);
};

/** Anchors a pattern, and allows the characters around it that `trimQuotesAndSeparators` removes. */
export const patternAllowingSurroundingQuotes = (pattern: string, kind = ''): string =>
  `^${delimiterPatterns(kind).join(`(?:${pattern})`)}$`;

/** Returns what a word such as `yes` or `off` meant in YAML 1.1, or undefined for any other text. */
export function parseBooleanWord(text: string): boolean | undefined {
  if (/^(yes|on|y|true)$/i.test(text)) return true;
  return /^(no|off|n|false)$/i.test(text) ? false : undefined;
}
