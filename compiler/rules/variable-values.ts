import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { normalizeValueOfKind, trimQuotesAndSeparators } from '../forms/value-kinds.ts';
import {
  isInt32Variable,
  SQL_MODES,
  takesWordDefault,
  UNCHECKED_VARIABLE_WORDS,
  VARIABLE_RANGES,
  type VariableKind,
  variableKind,
  variableUnit,
  ZONES_WITHOUT_REGION,
} from '../releases/variable-kinds.ts';
import { confValueText } from '../schema/settings.ts';
import type { ListNode, ScalarNode } from '../source/node.ts';
import { MAX_CONF_VALUE_LENGTH } from './conf.ts';
import { type ConfValueCheckResult, plainNumberForKey } from './conf-values.ts';
import { releaseOfCluster, wrongTypeFinding } from './node-releases.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Refuses values under `variables` that SET GLOBAL would refuse, or read in another way than people. */
export const checkVariableValues = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  draft.variables.flatMap(({ name, value }) => {
    if (value.kind === 'list' && name === 'sql_mode') return checkListOfModes(value);
    if (value.kind === 'map') {
      const hint = 'Write each variable directly below `variables`, as `name: value`.';
      return [
        {
          code: 'E_TYPE',
          at: value.at,
          message: `\`${name}\` has a mapping in place of a value.`,
          hint,
        },
      ];
    }

    // The schema reports a missing value and a list.
    if (value.kind !== 'scalar' || value.value === null) return [];

    const release = releaseOfCluster(draft);
    const { problem, isWrongType } = readVariableValue(name, confValueText(value), release);
    if (problem !== undefined && isWrongType)
      return [wrongTypeFinding({ at: value.at, ...problem }, release, 'W_VARIABLE')];
    if (problem !== undefined) return [{ code: 'E_TYPE', at: value.at, ...problem }];
    return name === 'sql_mode' ? warnOfUnknownMode(value) : [];
  });

function warnOfUnknownMode(value: ScalarNode): ClusterYamlFinding[] {
  const modes = confValueText(value).match(/\w+/g) ?? [];
  const unknown = modes.find(mode => !SQL_MODES.includes(mode.toUpperCase()));
  if (unknown === undefined) return [];

  const nearest = nearestMatch(unknown, SQL_MODES, 2);
  const hint =
    nearest === undefined
      ? 'The deploy fails unless your release has it.'
      : `Its name is ${nearest}.`;
  return [
    {
      code: 'W_VARIABLE',
      at: value.at,
      message: `\`sql_mode\` has the unknown mode \`${unknown}\`.`,
      hint,
    },
  ];
}

function checkListOfModes({ items, at }: ListNode): ClusterYamlFinding[] {
  const modes = items.map(confValueText);
  if (!modes.every(mode => /^\w+$/.test(mode))) return [];

  return [
    {
      code: 'E_TYPE',
      at,
      message: '`sql_mode` is one text, not a list.',
      hint: `Write \`"${modes.join()}"\`.`,
    },
  ];
}

/** Java reads the names of time zones only with their capitals. */
const TIME_ZONE = new RegExp(
  String.raw`^(\d\d?:\d\d|(UTC?|GMT)?[+-]\d[\d:]*|[A-Z]\w+(/[A-Z][\w+-]*)+|${ZONES_WITHOUT_REGION.join('|')})$`,
);

/** The texts that SET GLOBAL takes for each kind (VariableMgr.java). They reach it as they are written. */
const TAKEN_AS_WRITTEN: Readonly<
  Record<Exclude<VariableKind, 'text'>, { pattern: RegExp; validValuesText: string }>
> = {
  truth: { pattern: /^(true|false|on|off|1|0)$/i, validValuesText: '`true` or `false`' },
  whole: { pattern: /^[+-]?\d{1,19}$/, validValuesText: 'a whole number' },
  number: { pattern: /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i, validValuesText: 'a number' },
  time: {
    pattern: /^(\d+ *([nN]anos|[mM]icros|[mM][sS]|[smhdSHD])|0+|-1)$/,
    validValuesText: 'a time with its unit, such as `30s`',
  },
  zone: { pattern: TIME_ZONE, validValuesText: 'a time zone, such as `Asia/Shanghai` or `+08:00`' },
  words: {
    pattern: /^([\w+:/.-]+( *, *[\w+:/.-]+)*)?$/,
    validValuesText: 'a word, or several with commas between them',
  },
};

const UNIT_TEXTS = {
  seconds: ' of seconds',
  ms: ' of milliseconds',
  bytes: ' of bytes',
  share: ' from 0 to 1',
};

interface VariableCheckResult extends ConfValueCheckResult {
  /** Set if the problem follows from the type in the table of settings alone. */
  readonly isWrongType?: boolean;
}

/** Reads the value of a SQL variable by its kind, with the forms of `fe_conf`. */
export function readVariableValue(
  name: string,
  text: string,
  release?: string,
): VariableCheckResult {
  const kind = variableKind(name, release);
  if (kind === 'text') return {};

  const refuse = (why: string, hint: string) => ({
    problem: { message: `\`${name}\` ${why}.`, hint },
  });
  if (/^default;?$/i.test(text) && !takesWordDefault(name))
    return refuse(
      'has the word `DEFAULT` as its value',
      "Delete the line: a deploy then sets StarRocks' default.",
    );
  if (text.length > MAX_CONF_VALUE_LENGTH)
    return refuse('is too long', `Write ${TAKEN_AS_WRITTEN[kind].validValuesText}.`);

  // Half of the world reads `14,400` as a fraction.
  const clean = kind !== 'words' && /\d,\d/.test(text) ? undefined : cleanValue(name, kind, text);
  const words = UNCHECKED_VARIABLE_WORDS.get(name);
  if (words !== undefined && !words.includes(clean?.toLowerCase() ?? ''))
    return refuse(
      `cannot be \`${text.slice(0, 60)}\``,
      `Write one of ${words.map(word => `\`${word}\``).join(', ')}.`,
    );

  if (clean !== undefined) {
    const range = violatedRange(name, Number(clean));
    const refuseOutside = (limits: string) =>
      refuse(`is ${clean}, but must be ${limits}`, `Write a number that is ${limits}.`);
    if (range !== undefined) return refuseOutside(range);

    const overflows = isInt32Variable(name, release) && Number(clean) !== (Number(clean) | 0);
    if (overflows)
      return { ...refuseOutside(`from ${-(2 ** 31)} to ${2 ** 31 - 1}`), isWrongType: true };
    return clean === text ? {} : { correctedText: clean };
  }

  const hasSecondAssignment = /[,;] *[\w ]+=/.test(text);
  if (hasSecondAssignment)
    return refuse('has another variable after its value', 'Give each variable a line of its own.');

  const unit = variableUnit(name);
  const expected = `${TAKEN_AS_WRITTEN[kind].validValuesText}${unit === undefined ? '' : UNIT_TEXTS[unit]}`;
  const withoutComment = cleanValue(name, kind, text.replace(/\s(--|\/\/|\/\*).*/s, ''));
  const isUsable =
    withoutComment !== undefined &&
    withoutComment !== '' &&
    violatedRange(name, Number(withoutComment)) === undefined;
  const refusal = refuse(
    `is ${expected}, not \`${text.slice(0, 60)}\``,
    isUsable ? `Write \`${withoutComment}\`.` : `Write ${expected}.`,
  );
  return { ...refusal, isWrongType: kind !== 'zone' };
}

function cleanValue(
  name: string,
  kind: keyof typeof TAKEN_AS_WRITTEN,
  written: string,
): string | undefined {
  const text = trimQuotesAndSeparators(written);
  if (TAKEN_AS_WRITTEN[kind].pattern.test(text)) return text;
  if (kind === 'words') return undefined;
  if (kind === 'zone')
    return ZONES_WITHOUT_REGION.find(zone => zone.toLowerCase() === text.toLowerCase());
  if (kind === 'time')
    return /[a-z]/i.test(text) ? normalizeValueOfKind('seconds', text)?.concat('s') : undefined;
  if (kind === 'truth') return normalizeValueOfKind('truth', text);

  const unit = variableUnit(name);
  if (unit !== 'share')
    return plainNumberForKey(text, kind, unit === undefined ? name : `_${unit}`);

  const percent = plainNumberForKey(/%|percent/i.test(text) ? text : '', kind, '_percent');
  // Move the point by an exponent, because 0.7 / 100 is not exact.
  return percent === undefined ? undefined : String(Number(`${percent}e-2`));
}

/** Returns the range that a number is outside of, such as `from 1 to 259200`. */
function violatedRange(name: string, value: number): string | undefined {
  const [minimum, maximum] = VARIABLE_RANGES.get(name) ?? [-Infinity, Infinity];
  if (value < minimum || value > maximum)
    return maximum === Infinity ? `at least ${minimum}` : `from ${minimum} to ${maximum}`;

  // StarRocks takes 8 for eight bytes, and then fails every query.
  if (name.endsWith('_mem_limit') && value > 0 && value < 1024 && variableUnit(name) === 'bytes')
    return 'in bytes or with a unit, such as 8G';
  // StarRocks takes 80 for a share, and then never reaches it.
  return variableUnit(name) === 'share' && value >= 2 ? 'a share, such as 0.8 or 80%' : undefined;
}
