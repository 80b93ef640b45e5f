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
