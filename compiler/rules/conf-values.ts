import { gibibyte, mebibyte } from '../base/byte-size.ts';
import type { ClusterYamlFinding, MessageAndHint } from '../diagnostics/diagnostic.ts';
import { normalizeValueOfKind, parseBooleanWord, parseDurationMs } from '../forms/value-kinds.ts';
import {
  type ConfFile,
  type ConfValueKind,
  confValueKind,
  maxConfInteger,
} from '../releases/known-settings.ts';
import type { ConfMappingKind } from '../schema/keys.ts';
import { type ConfLine, confValueText } from '../schema/settings.ts';
import { isCompilerOwnedKey, MAX_CONF_VALUE_LENGTH } from './conf.ts';
import { type ConfLineOfRelease, confLinesByRelease, wrongTypeFinding } from './node-releases.ts';
import { parseSize } from './size.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** The result of checking a conf value. Both fields are absent if StarRocks reads the value as intended. */
export interface ConfValueCheckResult {
  /** The text to write instead, so that StarRocks reads the intended value. */
  readonly correctedText?: string;
  readonly problem?: MessageAndHint;
}

/** Refuses values that StarRocks reads in another way than people, or with which a node does not start. */
export const checkConfValues = (draft: UnvalidatedCluster): ClusterYamlFinding[] => [
  ...confLinesByRelease(draft).flatMap(checkConfLine),
  ...[draft.shared_data, draft.backup]
    .flatMap(bucket => bucket?.properties ?? [])
    .flatMap(checkVolumeProperty),
];

function checkConfLine({ name, value, file, release }: ConfLineOfRelease): ClusterYamlFinding[] {
  const kind = confValueKind(file, name, release);
  const result = readConfValue(name, confValueText(value), file, release);
  // Values were corrected by their kind in the oldest release. If this release has another kind, a correction may be due.
  const isUncorrected = result.correctedText !== undefined && kind !== confValueKind(file, name);
  const problem = isUncorrected
    ? {
        message: `StarRocks does not read \`${name}: ${confValueText(value)}\` as you mean it.`,
        hint: `Write \`${result.correctedText}\`.`,
      }
    : result.problem;
  if (problem === undefined) return [];

  return kind === undefined
    ? [{ code: 'E_TYPE', at: value.at, ...problem }]
    : [wrongTypeFinding({ at: value.at, ...problem }, release, 'W_CONF_KEY')];
}

function checkVolumeProperty({ name, value }: ConfLine): ClusterYamlFinding[] {
  const { problem } = readConfValue(name, confValueText(value), 'volume');
  return problem === undefined ? [] : [{ code: 'E_TYPE', at: value.at, ...problem }];
}

/** Keys whose values other rules check. */
const CHECKED_BY_OTHER_RULES = /(_port|log_roll_(num|size_mb))$/;

/**
 * Checks whether StarRocks reads a conf value as the user meant it.
 * @param name the key, which determines the kind of value
 */
export function readConfValue(
  name: string,
  text: string,
  reader: ConfMappingKind,
  release?: string,
): ConfValueCheckResult {
  // `checkConf` already refuses a value that is too long.
  if (
    text === '' ||
    text.length > MAX_CONF_VALUE_LENGTH ||
    text.includes('${') ||
    isCompilerOwnedKey(name)
  )
    return {};

  const kind = kindOf(name, reader, release);
  if (kind === undefined || kind === 'truth')
    return readBoolean(name, text, reader, kind === 'truth');

  // Write `30.0` as `30` for a duration: a BE holds durations as integers, which take no fraction.
  const isDuration = TIME_UNIT_SUFFIXES.some(([suffix]) => suffix.test(name));
  const integer = isDuration ? /^0*(\d+)(?:\.0{1,2})?$/.exec(text)?.[1] : undefined;
  if (integer !== undefined && integer !== text) return { correctedText: integer };

  const correctedText = NUMBER_FORMS[kind].pattern.test(text)
    ? text
    : plainNumberForKey(text, kind, name);
  if (correctedText !== undefined) {
    const hasLimits = reader !== 'volume' && kind === 'whole' && !CHECKED_BY_OTHER_RULES.test(name);
    const problem = hasLimits
      ? whyIntegerIsOutOfRange(name, text, correctedText, { file: reader, release })
      : undefined;
    if (problem !== undefined) return { problem };
    return correctedText === text ? {} : { correctedText };
  }

  if (CHECKED_BY_OTHER_RULES.test(name) && Number.isNaN(Number(text))) return {};

  const effect = kind === 'memory' ? 'does not read' : 'does not start with';
  const message = `\`${name}\` is ${NUMBER_FORMS[kind].description}, and ${nodeThatReads(reader)} ${effect} \`${text}\`.`;
  return { problem: { message, hint: hintForUnreadNumber(text, kind) } };
}

const nodeThatReads = (reader: ConfMappingKind): string =>
  reader === 'be_conf' ? 'a BE' : 'an FE';

/**
 * Returns the problem with an integer that does not fit into the type of its key, or undefined if it fits.
 * @param text the value as it is written
 * @param integer the same value without a unit
 */
function whyIntegerIsOutOfRange(
  name: string,
  text: string,
  integer: string,
  { file, release }: { readonly file: ConfFile; readonly release: string | undefined },
): MessageAndHint | undefined {
  const largest = maxConfInteger(file, name, release);
  const smallest = -largest - 1n;
  const fits =
    NUMBER_FORMS.whole.pattern.test(integer) &&
    BigInt(integer) >= smallest &&
    BigInt(integer) <= largest;
  if (fits) return undefined;

  const { limit, bound, side } = integer.startsWith('-')
    ? { limit: smallest, bound: 'least', side: 'more' }
    : { limit: largest, bound: 'most', side: 'less' };
  return {
    message: `\`${name}\` is at ${bound} ${limit}, and ${nodeThatReads(file)} does not start with \`${text}\`.`,
    hint: `Write ${limit} or ${side}.`,
  };
}

function kindOf(
  name: string,
  reader: ConfMappingKind,
  release?: string,
): ConfValueKind | undefined {
  if (reader === 'volume') return /\.(enable|use)_/.test(name) ? 'truth' : undefined;
  return confValueKind(reader, name, release);
}

/**
 * Checks that StarRocks reads a boolean conf value as the user meant it. An FE reads only `true`, in any case, as true,
 * and silently reads every other text as false. A BE also reads 1 and 0, and does not start with any other text
 * (ConfigBase.java, configbase.cpp).
 * @param isKnown true if the key is known to be boolean; for other keys, `1` may be a number
 */
function readBoolean(
  name: string,
  text: string,
  reader: ConfMappingKind,
  isKnown: boolean,
): ConfValueCheckResult {
  const normalized = isKnown ? normalizeValueOfKind('truth', text) : undefined;
  const intended = normalized === undefined ? parseBooleanWord(text) : normalized === 'true';
  const isReadAsIntended =
    reader === 'be_conf'
      ? /^(true|false|1|0)$/i.test(text)
      : /^true$/i.test(text) || intended === false;
  if (isReadAsIntended || (intended === undefined && !isKnown)) return {};

  if (isKnown && intended !== undefined) return { correctedText: String(intended) };

  const message = `\`${name}\` is the text \`${text}\`, which StarRocks does not read as ${intended ?? '`true` or `false`'}.`;
  const hint =
    intended === undefined ? 'Write `true` or `false`.' : `Write \`${intended}\`, without quotes.`;
  return { problem: { message, hint } };
}

const NUMBER_FORMS = {
  whole: { pattern: /^-?\d+$/, description: 'a whole number' },
  number: { pattern: /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i, description: 'a number' },
  // The syntax of a memory amount in StarRocks' parse_util.cpp; -1 means no limit.
  memory: {
    pattern: /^(-1|\d+ *[B%]?|\d*\.?\d+ *[KMGT])$/i,
    description: 'an amount of memory or a percentage',
  },
};

/** Suffixes of conf keys that name a unit of time, such as `_seconds`, each with that unit's length in milliseconds. */
const TIME_UNIT_SUFFIXES: readonly (readonly [suffix: RegExp, milliseconds: number])[] = [
  [/_(ms|millis|milliseconds?)$/, 1],
  [/_(s|secs?|seconds?)$/, 1000],
  [/_(min|mins|minutes?)$/, 60_000],
  [/_hours?$/, 3_600_000],
  [/_days?$/, 86_400_000],
];

/** Suffixes of conf keys that name a unit of size, such as `_mb`, each with the number of bytes in that unit. */
const SIZE_UNIT_SUFFIXES: readonly (readonly [suffix: RegExp, bytes: number])[] = [
  [/_bytes$/, 1],
  [/_(mb|mbytes)$/, mebibyte],
  [/_gb$/, gibibyte],
];

/**
 * Converts a value such as `30s` or `2G` to the plain number that StarRocks reads, in the unit that the key's name ends
 * with. Returns undefined if it cannot.
 */
export function plainNumberForKey(
  text: string,
  kind: keyof typeof NUMBER_FORMS,
  name: string,
): string | undefined {
  const isRead = (clean: string): boolean => NUMBER_FORMS[kind].pattern.test(clean);

  if (kind === 'memory') {
    const [, amount, unit] = /^(\d*\.?\d+) *([KMGT])i?b$/i.exec(text) ?? [];
    return amount === undefined ? normalizeValueOfKind('share', text, isRead) : `${amount}${unit}`;
  }

  // `1,500` is ambiguous where fractions are allowed: many countries write 1.5 that way.
  if (kind === 'number' && /^\d+,\d+$/.test(text)) return undefined;
  const whole = normalizeValueOfKind('whole', text, isRead);
  if (whole !== undefined) return whole;

  const [, bytesPerUnit = Number.NaN] =
    SIZE_UNIT_SUFFIXES.find(([suffix]) => suffix.test(name)) ?? [];
  const size = (bytesIn(text) ?? Number.NaN) / bytesPerUnit;
  if (Number.isInteger(size)) return String(size);

  const [, msPerUnit] = TIME_UNIT_SUFFIXES.find(([suffix]) => suffix.test(name)) ?? [];
  const duration =
    msPerUnit === undefined ? Number.NaN : (parseDurationMs(text) ?? Number.NaN) / msPerUnit;
  if (Number.isInteger(duration)) return String(duration);

  if (!/_percent(age)?$/.test(name)) return undefined;

  const [, percent] =
    /^(\d+(?:\.\d+)?) *%$/.exec(normalizeValueOfKind('share', text) ?? text) ?? [];
  return percent !== undefined && Number(percent) > 0 && isRead(percent) ? percent : undefined;
}

/** Returns the bytes of an amount. One such as `1.1G`, which is not a whole number of bytes, is rounded down to MiB. */
function bytesIn(text: string): number | undefined {
  const exact = normalizeValueOfKind('bytes', text);
  return exact === undefined ? parseSize(normalizeValueOfKind('size', text) ?? '') : Number(exact);
}

function hintForUnreadNumber(text: string, kind: keyof typeof NUMBER_FORMS): string {
  if (kind === 'memory') return 'For example `50G`.';

  const bytes = bytesIn(text);
  return bytes === undefined
    ? `Write ${NUMBER_FORMS[kind].description}.`
    : `Write ${bytes}, if it counts bytes.`;
}
