import { bytesPerUnit, mebibyte } from '#compiler/base/byte-size.ts';
import { parseBooleanWord } from '#compiler/forms/value-kinds.ts';

const NEWER_JAVA_OPTS = [
  'JAVA_OPTS_FOR_JDK_11',
  'JAVA_OPTS_FOR_JDK_9_AND_LATER',
  'JAVA_OPTS_FOR_JDK_9',
];

/**
 * Returns the JVM options that the start script uses: the line for a later Java if there is one, else the general line.
 */
export const javaOptionsOf = (conf: ReadonlyMap<string, string>): string =>
  [...NEWER_JAVA_OPTS, 'JAVA_OPTS'].map(name => conf.get(name)).find(text => text !== undefined) ??
  '';

/** Returns the heap in MiB. start_fe.sh uses 8192 MiB if the conf names none; of several, Java uses the last. */
export function heapMib(conf: ReadonlyMap<string, string>): number {
  const lastOption = [...javaOptionsOf(conf).matchAll(/-Xmx(\d+)([kmgt]?)\b/gi)].at(-1);
  if (lastOption === undefined) return 8192;

  const [, amount, unit = ''] = lastOption;
  return (Number(amount) * bytesPerUnit(unit)) / mebibyte;
}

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

type Setting = readonly [name: string, value: string];
type Variables = Readonly<Record<string, string>>;

/** Reads a conf file or an env file that the compiler wrote, and fills in ${VARIABLES} as StarRocks does. */
export const parseCompiledConf = (text: string, env: Variables): Map<string, string> =>
  withVariablesFilledIn(parseAssignments(text), env);

/**
 * Parses a hand-written conf file as the node would. Names in capitals follow the rules of the start script. An FE
 * reads the other lines as Java properties, and a BE or CN reads them one by one (configbase.cpp).
 */
export function parseHandWrittenConf(
  kind: 'fe' | 'be' | 'cn',
  text: string,
  env: Variables,
): Map<string, string> {
  const isScriptSetting = ([name]: Setting): boolean => /^[A-Z][A-Z0-9_]*$/.test(name);
  // The script's `read` joins a line that ends with a backslash to the next one.
  const scriptSettings = parseAssignments(
    text.replace(/\\(.)/gs, (pair, next) => (next === '\n' ? '' : pair)),
  );
  const nodeSettings =
    kind === 'fe'
      ? parseProperties(text)
      : parseAssignments(text).map(
          ([name, value]): Setting => [name.replace(/^doris_/, ''), value],
        );

  return withVariablesFilledIn(
    [
      ...scriptSettings.filter(isScriptSetting),
      ...nodeSettings.filter(setting => !isScriptSetting(setting)),
    ],
    env,
  );
}

const withVariablesFilledIn = (settings: readonly Setting[], env: Variables): Map<string, string> =>
  new Map(
    settings.map(([name, value]) => [
      name,
      value.replace(/\$\{(\w+)\}/g, (whole, variable: string) => env[variable] ?? whole),
    ]),
  );

/**
 * Matches `key = value`. A line with a no-break space or a byte order mark at its key does not match: StarRocks takes
 * these as part of the key, and ignores the line.
 */
const ASSIGNMENT = /^[ \t\f]*([A-Za-z_][\w.]*)[ \t\f]*=[ \t\f]*(.*?)[ \t\f\r]*$/;

/**
 * Matches a line of a Java properties file, where `=`, `:` or a space follows the key. Without `=`, the key must
 * contain `_`, as every setting does, so that a stray sentence does not match.
 */
const PROPERTY =
  /^(?:([A-Za-z_][\w.]*)[ \t\f]*=|([a-z][a-z0-9]*_\w*)(?:[ \t\f]*:|[ \t\f]))[ \t\f]*(.*?)[ \t\f]*$/;

const parseAssignments = (text: string): Setting[] =>
  text.split('\n').flatMap((line): Setting[] => {
    const [, name, value = ''] = ASSIGNMENT.exec(line) ?? [];
    return name === undefined ? [] : [[name, value]];
  });

/** Matches a comment, which cannot be continued, or a line with all its backslash continuations. */
const LOGICAL_LINE = /[#!].*|(?:[^\s\\]|[^\S \t\f\n]|\\[\s\S]?)(?:[^\n\\]|\\[\s\S]?)*/g;

const ESCAPES: Variables = { t: '\t', n: '\n', r: '\r', f: '\f' };

function parseProperties(text: string): Setting[] {
  const lines = text.replace(/\r\n?/g, '\n').match(LOGICAL_LINE) ?? [];
  return lines.flatMap((line): Setting[] => {
    const joined = line.replace(/\\(?:\n[ \t\f]*|$|(.))/g, (pair, escaped) =>
      escaped === undefined ? '' : pair,
    );
    const [, assigned, name = assigned, value = ''] = PROPERTY.exec(joined) ?? [];
    const unescaped = value.replace(
      /\\(?:u([0-9a-fA-F]{4})|(.))/g,
      (_, code: string | undefined, sign: string) =>
        code === undefined
          ? (ESCAPES[sign] ?? sign)
          : String.fromCharCode(Number.parseInt(code, 16)),
    );
    return name === undefined ? [] : [[name, unescaped]];
  });
}
