import type { ClusterYamlFinding, MessageAndHint } from '../diagnostics/diagnostic.ts';
import { normalizeValueOfKind, parseBooleanWord, parseDurationMs } from '../forms/value-kinds.ts';
import { type ConfValueKind, confValueKind, maxConfInteger } from '../releases/known-settings.ts';
import type { ConfMappingKind } from '../schema/keys.ts';
import { type ConfLines, confValueText } from '../schema/settings.ts';
import { isCompilerOwnedKey, MAX_CONF_VALUE_LENGTH } from './conf.ts';
import { parseSize } from './size.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** The result of checking a conf value. Both fields are absent if StarRocks reads the value as intended. */
export interface ConfValueCheckResult {
  /** The text to write instead, so that StarRocks reads the intended value. */
  readonly correctedText?: string;
  readonly problem?: MessageAndHint;
}

/** Refuses values that StarRocks reads in another way than people, or with which a node does not start. */
export const checkConfValues = ({ hosts, shared_data, backup }: UnvalidatedCluster): ClusterYamlFinding[] => [
  ...hosts.flatMap(({ fe_conf, be_conf }) => [...check(fe_conf, 'fe_conf'), ...check(be_conf, 'be_conf')]),
  ...[shared_data, backup].flatMap(bucket => check(bucket?.properties ?? [], 'volume')),
];

const check = (lines: ConfLines, reader: ConfMappingKind): ClusterYamlFinding[] =>
  lines.flatMap(({ name, value }) => {
    const { problem } = readConfValue(name, confValueText(value), reader);
    return problem === undefined ? [] : [{ code: 'E_TYPE', at: value.at, ...problem }];
  });

/** Keys whose values other rules check. */
const CHECKED_BY_OTHER_RULES = /(_port|log_roll_(num|size_mb))$/;

/**
 * Checks whether StarRocks reads a conf value as the user meant it.
 * @param name the key, which determines the kind of value
 */
export function readConfValue(name: string, text: string, reader: ConfMappingKind): ConfValueCheckResult {
  // `checkConf` already refuses a value that is too long.
  if (text === '' || text.length > MAX_CONF_VALUE_LENGTH || text.includes('${') || isCompilerOwnedKey(name)) return {};
  const kind = kindOf(name, reader);
  if (kind === undefined || kind === 'truth') return readBoolean(name, text, reader, kind === 'truth');
  // Write `30.0` as `30` for a duration: a BE holds durations as integers, which take no fraction.
  const [, whole] = TIME_UNIT_SUFFIXES.some(([end]) => end.test(name))
    ? (/^0*(\d+)(?:\.0{1,2})?$/.exec(text) ?? [])
    : [];
  if (whole !== undefined && whole !== text) return { correctedText: whole };
  const correctedText = forms[kind].form.test(text) ? text : plainNumberForKey(text, kind, name);
  const node = reader === 'be_conf' ? 'a BE' : 'an FE';
  if (correctedText !== undefined && reader !== 'volume' && kind === 'whole' && !CHECKED_BY_OTHER_RULES.test(name)) {
    const largest = maxConfInteger(reader, name);
    const [limit, bound, side] = correctedText.startsWith('-')
      ? [-largest - 1n, 'least', 'more']
      : [largest, 'most', 'less'];
    const message = `\`${name}\` is at ${bound} ${limit}, and ${node} does not start with \`${text}\`.`;
    if (
      !forms.whole.form.test(correctedText) ||
      BigInt(correctedText) > largest ||
      BigInt(correctedText) < -largest - 1n
    )
      return { problem: { message, hint: `Write ${limit} or ${side}.` } };
  }
  if (correctedText !== undefined) return correctedText === text ? {} : { correctedText };
  if (CHECKED_BY_OTHER_RULES.test(name) && Number.isNaN(Number(text))) return {};
  const effect = kind === 'memory' ? 'does not read' : 'does not start with';
  const message = `\`${name}\` is ${forms[kind].what}, and ${node} ${effect} \`${text}\`.`;
  return { problem: { message, hint: hintFor(text, kind) } };
}

function kindOf(name: string, reader: ConfMappingKind): ConfValueKind | undefined {
  if (reader === 'volume') return /\.(enable|use)_/.test(name) ? 'truth' : undefined;
  return confValueKind(reader, name);
}

/**
 * Checks that StarRocks reads a boolean conf value as the user meant it. An FE reads only `true`, in any case, as true,
 * and silently reads every other text as false. A BE also reads 1 and 0, and does not start with any other text
 * (ConfigBase.java, configbase.cpp).
 * @param isKnown true if the key is known to be boolean; for other keys, `1` may be a number
 */
function readBoolean(name: string, text: string, reader: ConfMappingKind, isKnown: boolean): ConfValueCheckResult {
  const known = isKnown ? normalizeValueOfKind('truth', text) : undefined;
  const meant = known === undefined ? parseBooleanWord(text) : known === 'true';
  const isRead = reader === 'be_conf' ? /^(true|false|1|0)$/i.test(text) : /^true$/i.test(text) || meant === false;
  if (isRead || (meant === undefined && !isKnown)) return {};
  if (isKnown && meant !== undefined) return { correctedText: String(meant) };
  const message = `\`${name}\` is the text \`${text}\`, which StarRocks does not read as ${meant ?? '`true` or `false`'}.`;
  const hint = meant === undefined ? 'Write `true` or `false`.' : `Write \`${meant}\`, without quotes.`;
  return { problem: { message, hint } };
}

const forms = {
  whole: { form: /^-?\d+$/, what: 'a whole number' },
  number: { form: /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i, what: 'a number' },
  // The syntax of a memory amount in StarRocks' parse_util.cpp; -1 means no limit.
  memory: { form: /^(-1|\d+ *[B%]?|\d*\.?\d+ *[KMGT])$/i, what: 'an amount of memory or a percentage' },
};

/** Suffixes of conf keys that name a unit of time, such as `_seconds`, each with that unit's length in milliseconds. */
const TIME_UNIT_SUFFIXES: readonly (readonly [end: RegExp, milliseconds: number])[] = [
  [/_(ms|millis|milliseconds?)$/, 1],
  [/_(s|secs?|seconds?)$/, 1000],
  [/_(min|mins|minutes?)$/, 60_000],
  [/_hours?$/, 3_600_000],
  [/_days?$/, 86_400_000],
];

/** Suffixes of conf keys that name a unit of size, such as `_mb`, each with the number of bytes in that unit. */
const SIZE_UNIT_SUFFIXES: readonly (readonly [end: RegExp, bytes: number])[] = [
  [/_bytes$/, 1],
  [/_(mb|mbytes)$/, 2 ** 20],
  [/_gb$/, 2 ** 30],
];

/**
 * Converts a value such as `30s` or `2G` to the plain number that StarRocks reads, in the unit that the key's name ends
 * with. Returns undefined if it cannot.
 */
export function plainNumberForKey(text: string, kind: keyof typeof forms, name: string): string | undefined {
  const isRead = (clean: string): boolean => forms[kind].form.test(clean);
  if (kind === 'memory') {
    const [, amount, unit] = /^(\d*\.?\d+) *([KMGT])i?b$/i.exec(text) ?? [];
    return amount === undefined ? normalizeValueOfKind('share', text, isRead) : `${amount}${unit}`;
  }
  // `1,500` is ambiguous where fractions are allowed: many countries write 1.5 that way.
  if (kind === 'number' && /^\d+,\d+$/.test(text)) return undefined;
  const whole = normalizeValueOfKind('whole', text, isRead);
  if (whole !== undefined) return whole;
  const [, bytesOfUnit = Number.NaN] = SIZE_UNIT_SUFFIXES.find(([end]) => end.test(name)) ?? [];
  const amount = (bytesIn(text) ?? Number.NaN) / bytesOfUnit;
  if (Number.isInteger(amount)) return String(amount);
  const [, unit = 0] = TIME_UNIT_SUFFIXES.find(([end]) => end.test(name)) ?? [];
  const count = unit === 0 ? Number.NaN : (parseDurationMs(text) ?? Number.NaN) / unit;
  if (Number.isInteger(count)) return String(count);
  if (!/_percent(age)?$/.test(name)) return undefined;
  const [, percent] = /^(\d+(?:\.\d+)?) *%$/.exec(normalizeValueOfKind('share', text) ?? text) ?? [];
  return percent !== undefined && Number(percent) > 0 && isRead(percent) ? percent : undefined;
}

/** Returns the bytes of an amount. One such as `1.1G`, which is not a whole number of bytes, is rounded down to MiB. */
function bytesIn(text: string): number | undefined {
  const exact = normalizeValueOfKind('bytes', text);
  return exact === undefined ? parseSize(normalizeValueOfKind('size', text) ?? '') : Number(exact);
}

function hintFor(text: string, kind: keyof typeof forms): string {
  if (kind === 'memory') return 'For example `50G`.';
  const bytes = bytesIn(text);
  return bytes === undefined ? `Write ${forms[kind].what}.` : `Write ${bytes}, if it counts bytes.`;
}
