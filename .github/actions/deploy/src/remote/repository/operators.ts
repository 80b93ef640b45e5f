import { readTextIfExists } from '#compiler/command/compiled-folder.ts';

export const OPERATORS_FILE = '.github/operators';

/** The people who may change a cluster from GitHub, and who are told of its failures. */
export interface Operators {
  readonly logins: readonly string[];
  /** Lines that are not a user name, and so allow nobody. A workflow's token cannot read the members of a team. */
  readonly ignoredLines: readonly string[];
}

const LOGIN = /^@?([a-z\d][\w-]*(?:\[bot\])?)$/i;

/** Reads one user name per line. `#` begins a comment. */
export function parseOperators(text: string): Operators {
  const lines = text.split(/\r?\n/).map(line => line.replace(/#.*/, '').trim());
  return {
    logins: lines.flatMap(line => LOGIN.exec(line)?.[1] ?? []),
    ignoredLines: lines.filter(line => line !== '' && !LOGIN.test(line)),
  };
}

/** Reads the list of this checkout, which in our workflows is the head of main; null if there is none. */
export function readOperators(): Operators | null {
  const text = readTextIfExists(OPERATORS_FILE);
  return text === null ? null : parseOperators(text);
}

export const isOperator = ({ logins }: Operators, login: string): boolean =>
  logins.some(one => one.toLowerCase() === login.toLowerCase());
