/** Spells commands for a person to paste on the computer where the program runs. */

import scriptNames from './script-names.json' with { type: 'json' };
import { type ShellFamily, shellLine } from './shell-words.ts';

/** The commands with an npm script of their own, as `npm run docs` lists them. The script `repair` starts all others. */
export const NPM_SCRIPT_NAMES: readonly string[] = scriptNames;

/** Spells the call of any npm script, also of a user's own. */
export const npmScriptCall = (script: string, words = ''): string =>
  `npm run ${script}${words && ` -- ${words}`}`;

/** Spells a command as the manual does. */
export const shortCommand = (words: string): string => `starrocks-ha ${words}`;

/** Spells quoted words for npm. Files for machines always get this spelling, so that they do not depend on the caller. */
export function npmCommand(words: string): string {
  const [name = ''] = words.split(' ');
  return NPM_SCRIPT_NAMES.includes(name)
    ? npmScriptCall(name, words.slice(name.length + 1))
    : npmScriptCall('repair', words);
}

export interface CommandSpelling {
  /** The shell text that starts the program, such as `starrocks-ha`; null for npm. */
  readonly program: string | null;
  readonly shell: ShellFamily;
  /** The program runs in a CI system other than GitHub's, such as GitLab. */
  readonly isInOtherCi?: boolean;
  /** Turns a path of this process into one for the person's shell, which may be in another folder. */
  readonly pathAtPrompt?: (path: string) => string;
}

let spelling: CommandSpelling = { program: null, shell: 'unix' };
let isSpellingInUse = false;

/**
 * Chooses the spelling for the whole process.
 * @throws if a command has been spelled already: modules build some hints while they load
 */
export function spellCommandsWith(chosen: CommandSpelling): void {
  if (isSpellingInUse) throw new Error('a command was spelled before the spelling was chosen');
  spelling = chosen;
}

/** Joins the words of any command, such as git's, and quotes them for the person's shell. */
export function localCommand(...words: readonly string[]): string {
  isSpellingInUse = true;
  return shellLine(words, spelling.shell);
}

/** Returns a part of a hint that is about GitHub, or `otherwise` in another CI system. A terminal gets the former. */
export function adviceForGitHub(text: string, otherwise = ''): string {
  isSpellingInUse = true;
  return spelling.isInOtherCi === true ? otherwise : text;
}

/** Spells a path for `localCommand`. Our own commands need no such change, because npm starts them in the same folder again. */
export const localPath = (path: string): string => spelling.pathAtPrompt?.(path) ?? path;

/** Returns the options that choose a cluster for one of our commands, such as `--cluster staging`. */
export type ClusterOptions = (command: string) => readonly string[];

/** These commands are about the program, the repository, or a cluster that it does not have yet. */
const WITHOUT_CLUSTER: ReadonlySet<string> = new Set([
  'init',
  'update',
  'migrate',
  'import',
  'look',
  'completion',
]);

let clusterOptions: ClusterOptions | null = null;

/** The words of all commands that were spelled, without their cluster, by their text. */
const spelledCommands = new Map<string, readonly string[]>();

/**
 * Returns the name and the arguments of a command that this process has spelled; undefined for any other text. Modules
 * build hints while they load, so a reader with another spelling, such as GitHub's form, begins with these words.
 */
export const wordsOfSpelledCommand = (text: string): readonly string[] | undefined =>
  spelledCommands.get(text);

/** Makes all further commands name a cluster; null if they find it by themselves. */
export function setClusterOfCommands(options: ClusterOptions | null): void {
  clusterOptions = options;
}

/** Runs `work` as if no cluster had been chosen yet. A cluster that `work` chooses stays, as when main.ts loads. */
export function withoutClusterInCommands<T>(work: () => T): T {
  const chosen = clusterOptions;
  clusterOptions = null;
  try {
    return work();
  } finally {
    clusterOptions ??= chosen;
  }
}

function lineWithCluster([name = '', ...rest]: readonly string[]): string {
  const options = WITHOUT_CLUSTER.has(name) ? [] : (clusterOptions?.(name) ?? []);
  return localCommand(name, ...rest, ...options);
}

/** Spells a command that must start the repository's own program, however this one was called. */
export const npmCommandWithCluster = (...words: readonly string[]): string =>
  npmCommand(lineWithCluster(words));

function spellWords(words: readonly string[]): string {
  const { program } = spelling;
  const text =
    program === null ? npmCommandWithCluster(...words) : `${program} ${lineWithCluster(words)}`;
  spelledCommands.set(text, words);
  return text;
}

/** The fields of reports that hold our own advice. Others may hold users' text, such as a reason or a line of a log. */
const ADVICE_FIELDS: ReadonlySet<string> = new Set(['hint', 'todo', 'mend', 'advice', 'dangers']);

/** Adds the cluster to each `quoteCommand` in a report's advice that was spelled before the cluster was known. */
export const withClusterInCommands = <T extends object>(report: T): T =>
  clusterOptions === null ? report : (respelled(report, '') as T);

function respelled(value: unknown, field: string): unknown {
  if (typeof value === 'string' && ADVICE_FIELDS.has(field))
    return value.replace(/(?<=`)[^`]+(?=`)/g, text => {
      const words = spelledCommands.get(text);
      return words === undefined ? text : spellWords(words);
    });

  if (Array.isArray(value)) return value.map(item => respelled(item, field));
  const isPlainObject =
    typeof value === 'object' &&
    value !== null &&
    Object.getPrototypeOf(value) === Object.prototype;
  if (!isPlainObject) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, respelled(item, key)]),
  );
}

/** A text from our source. The type checker refuses one into which a value was put. */
type FixedText<Text extends string> =
  Record<never, never> extends Record<Text, true> ? never : Text;

/**
 * Spells a command as the person has called the program: `starrocks-ha restart`, or `npm run repair -- restart`.
 * @param fixed the first words, with spaces between them
 * @param values each arrives as one argument, whatever it contains
 */
export function spellCommand<Text extends string>(
  fixed: FixedText<Text>,
  ...values: readonly string[]
): string {
  return spellWords([...fixed.split(' '), ...values]);
}

/** The same between backticks, for use in a sentence. */
export const quoteCommand: typeof spellCommand = (fixed, ...values) =>
  `\`${spellCommand(fixed, ...values)}\``;

/** Changes each `quoteCommand` in a text to npm's spelling, for a hint that goes into a file. Never pass it users' text. */
export function withNpmCommands(hint: string): string {
  if (spelling.program === null) return hint;

  const [before = '', ...commands] = hint.split(`\`${spelling.program} `);
  return [before, ...commands.map(rest => rest.replace(/^[^`]*/, npmCommand))].join('`');
}
