import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { EMBEDDED_FILE_KEYS, SQL_NAME_KEYS } from '../source/file-characters.ts';
import type { Span, YamlNode } from '../source/node.ts';
import { whyConfKeyIsForbidden } from './conf.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

const REFUSED_BY_DEFAULT = /[\p{Cc}$`"'\\]/u;

/** Whether the text has only characters that are allowed under every key. */
export const hasOnlySafeCharacters = (text: string): boolean => !REFUSED_BY_DEFAULT.test(text);

/**
 * Matches the characters that are refused in conf values. `${STARROCKS_HOME}` is allowed, because StarRocks fills it in
 * and its own conf files use it.
 */
const REFUSED_IN_CONF = /[\p{Cc}`"'\\]|\$(?!\{STARROCKS_HOME\})/u;

/**
 * A registry user may hold `$`: Harbor's robot accounts are named `robot$hub+deploy`, and NVIDIA's user is
 * `$oauthtoken`. That is safe, because the name reaches Docker only encoded. `$USER` and `${USER}` are refused: they
 * are meant as variables, and nothing expands them.
 */
const REFUSED_IN_LOGIN = /[\p{Cc}`"'\\]|^\$(?![a-z])|\$[{(]/u;

/** The name of a directory's user may hold a backslash, as in `CORP\ops`, and end with `$`. */
const REFUSED_IN_SSH_USER = /[\p{Cc}`"']|\$(?!$)/u;

/**
 * The keys under which fewer characters are refused, each with the pattern of those that still are. Environment
 * variables and embedded files allow almost all, because only containers read them and the compiler escapes them.
 */
const RELAXED_KEYS: ReadonlyMap<string, RegExp> = new Map([
  ['fe_conf', REFUSED_IN_CONF],
  ['be_conf', REFUSED_IN_CONF],
  ['login', REFUSED_IN_LOGIN],
  ['ssh.user', REFUSED_IN_SSH_USER],
  ['bastion.user', REFUSED_IN_SSH_USER],
  // The schema or a rule has the grammar of these names, and they reach StarRocks only between quotes.
  ...SQL_NAME_KEYS.map(key => [key, /\p{Cc}/u] as const),
  ['fe_env', /\p{Cc}/u],
  ['be_env', /\p{Cc}/u],
  ...EMBEDDED_FILE_KEYS.map(key => [key, /(?![\n\t])\p{Cc}/u] as const),
]);

const CHARACTER_NAMES: Readonly<Record<string, string>> = {
  '\n': 'a line break',
  '\r': 'a line break',
  '\t': 'a tab',
  '\0': 'a NUL',
};

/**
 * Refuses characters that a reader of the compiled files takes as syntax, in every key and value. Values end up in env
 * files, Compose, conf files, SQL and shell arguments, and none of them needs such a character. Environment variables
 * and files of containers may hold them.
 */
export function checkValueCharacters({ root }: UnvalidatedCluster): ClusterYamlFinding[] {
  const findings: ClusterYamlFinding[] = [];
  visitTexts(root, REFUSED_BY_DEFAULT, (value, at, refused) => {
    const match = refused.exec(value);
    if (match !== null) findings.push(characterError(match[0].charAt(0), at));
  });
  return findings;
}

function characterError(character: string, at: Span): ClusterYamlFinding {
  const isControl = character < ' ' || character > '~';
  const name =
    CHARACTER_NAMES[character] ??
    (isControl ? 'a control character' : `the character ${character}`);

  return {
    code: 'E_CHARACTER',
    at,
    message: `The text holds ${name}, which a shell, Compose, SQL or StarRocks would take as syntax.`,
    hint: 'No value of this key can hold that character.',
  };
}

/** Calls `onText` for each key and each text value, with the pattern of the characters that are refused there. */
function visitTexts(
  node: YamlNode,
  refused: RegExp,
  onText: (value: string, at: Span, refused: RegExp) => void,
  parentKey = '',
): void {
  if (node.kind === 'scalar' && typeof node.value === 'string')
    onText(node.value, node.at, refused);
  if (node.kind === 'list') for (const item of node.items) visitTexts(item, refused, onText);
  if (node.kind === 'map') {
    for (const [key, entry] of node.entries) {
      onText(key, entry.key, refused);

      // A conf line that is refused as a whole needs no second error.
      if (refused === REFUSED_IN_CONF && whyConfKeyIsForbidden(key, '') !== undefined) continue;

      const refusedInValue =
        RELAXED_KEYS.get(`${parentKey}.${key}`) ?? RELAXED_KEYS.get(key) ?? refused;
      visitTexts(entry.value, refusedInValue, onText, key);
    }
  }
}
