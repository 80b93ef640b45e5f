import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { decodeText } from '#compiler/base/decode-text.ts';
import { nearestMatch } from '#compiler/diagnostics/nearest.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';

export const OPERATORS_FILE = '.github/operators';

/** The people who may change a cluster from GitHub, and who are notified of its failures. */
export interface Operators {
  readonly logins: readonly string[];
  /** Lines that hold more than user names, and so allow nobody. A workflow's token cannot read the members of a team. */
  readonly ignoredLines: readonly string[];
  /** The path of a file that was meant as the list, but has another name. It allows nobody. */
  readonly misnamedFile?: string;
}

const LOGIN = /^(["']?)@?([a-z\d][\w-]*(?:\[bot\])?)\1$/i;
/** The start of a YAML document, or the key above its list. */
const YAML_HEAD = /^(---$|operators *:)/i;
const BULLET = /^[-*+](\s+|$)/;

/** Reads user names: one or several on a line, or as a list in YAML or Markdown. `#` begins a comment. */
export function parseOperators(saved: string | Uint8Array): Operators {
  const logins = new Map<string, string>();
  const ignoredLines: string[] = [];
  // The items below a key such as `former:` are not operators.
  let isBelowOtherKey = false;

  for (const written of decodeText(saved).split('\n')) {
    const line = written.replace(/#.*/s, '').trim();
    if (line.endsWith(':')) isBelowOtherKey = !YAML_HEAD.test(line);

    const names = isBelowOtherKey && BULLET.test(line) ? null : loginsOnLine(line);
    if (names === null) ignoredLines.push(line);
    for (const name of names ?? []) logins.set(name.toLowerCase(), name);
  }

  return { logins: [...logins.values()], ignoredLines };
}

/** Returns null unless every word is a user name, so that `olga (on call)` does not list a user `on`. */
function loginsOnLine(line: string): string[] | null {
  const list = line.replace(YAML_HEAD, '').replace(BULLET, '').trim();
  const words = (/^\[(.*)\]$/.exec(list)?.[1] ?? list).split(/[\s,;]+/).filter(word => word !== '');
  const logins = words.flatMap(word => LOGIN.exec(word)?.[2] ?? []);
  return logins.length === words.length ? logins : null;
}

/** Whether a file has nearly the name of the list: in another case, with an extension or a dot, or with a typo. */
export const isNamedLikeOperators = (name: string): boolean =>
  nearestMatch(/[^.]+/.exec(name)?.[0] ?? '', [posix.basename(OPERATORS_FILE)], 1) !== undefined;

/**
 * Reads the list of a checkout, which in our workflows is the head of main.
 * @returns null if nobody has tried to write one
 */
export function readOperators(top = '.'): Operators | null {
  const stat = (path: string) => statSync(join(top, path), { throwIfNoEntry: false });
  const pathsIn = (folder: string): string[] =>
    stat(folder)?.isDirectory()
      ? readdirSync(join(top, folder)).map(name => posix.join(folder, name))
      : [];
  const read = (path: string): Operators | null =>
    stat(path)?.isFile() ? parseOperators(readFileSync(join(top, path))) : null;

  // Look at the listing, because macOS and Windows would also open `OPERATORS`, which a runner does not.
  const pathsBesideList = pathsIn(posix.dirname(OPERATORS_FILE));
  const list = pathsBesideList.includes(OPERATORS_FILE) ? read(OPERATORS_FILE) : null;
  if (list !== null) return list;

  // A file in another folder, or with a longer name, may also be a runbook. It counts only if it holds nothing but names.
  const holdsOnlyNames = (operators: Operators | null): boolean =>
    operators !== null && operators.logins.length > 0 && operators.ignoredLines.length === 0;
  const misnamedFile =
    pathsBesideList.find(path => isNamedLikeOperators(posix.basename(path))) ??
    [...pathsBesideList, ...pathsIn('.'), ...pathsIn('.github/workflows')].find(
      path => /operator/i.test(path) && holdsOnlyNames(read(path)),
    );

  return misnamedFile === undefined ? null : { logins: [], ignoredLines: [], misnamedFile };
}

/** Returns a message for each mistake in the list. */
export function mistakesInOperators(operators: Operators | null): string[] {
  const { ignoredLines = [], misnamedFile } = operators ?? {};
  if (misnamedFile !== undefined) {
    return [
      `${escapeControlCharacters(misnamedFile)} is not read, and allows nobody. The list must be the file ${OPERATORS_FILE}.`,
    ];
  }

  return ignoredLines.map(
    line =>
      `${OPERATORS_FILE}: ${JSON.stringify(line)} is not a user name, so this line allows nobody.`,
  );
}

export const isBotLogin = (login: string): boolean => /\[bot\]$/i.test(login);

/** Returns the operators without the bots. */
export const humanOperators = (operators: Operators | null): string[] =>
  operators?.logins.filter(login => !isBotLogin(login)) ?? [];

export const isOperator = ({ logins }: Operators, login: string): boolean =>
  logins.some(operator => operator.toLowerCase() === login.toLowerCase());
