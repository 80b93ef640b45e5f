/** Spells commands for a person to paste on the computer where the program runs. */

import scriptNames from './script-names.json' with { type: 'json' };
import { type ShellFamily, shellLine } from './shell-words.ts';

/** The commands with an npm script of their own, as `npm run docs` lists them. The script `repair` starts all others. */
export const NPM_SCRIPT_NAMES: readonly string[] = scriptNames;

/** Spells the call of any npm script, also of a user's own. */
export const npmScriptCall = (script: string, words = ''): string => `npm run ${script}${words && ` -- ${words}`}`;

/** Spells quoted words for npm. Generated files always get this spelling, so that they do not depend on the caller. */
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

/** A text from our source. The type checker refuses one into which a value was put. */
type FixedText<Text extends string> = Record<never, never> extends Record<Text, true> ? never : Text;

/**
 * Spells a command as the person has called the program: `starrocks-ha restart`, or `npm run repair -- restart`.
 * @param fixed the first words, with spaces between them
 * @param values each arrives as one argument, whatever it contains
 */
export function spellCommand<Text extends string>(fixed: FixedText<Text>, ...values: readonly string[]): string {
  const words = localCommand(...fixed.split(' '), ...values);
  return spelling.program === null ? npmCommand(words) : `${spelling.program} ${words}`;
}

/** The same between backticks, for use in a sentence. */
export const quoteCommand: typeof spellCommand = (fixed, ...values) => `\`${spellCommand(fixed, ...values)}\``;

/** Changes each `quoteCommand` in a text to npm's spelling, for a hint that goes into a file. Never pass it users' text. */
export function withNpmCommands(hint: string): string {
  if (spelling.program === null) return hint;
  const [before = '', ...commands] = hint.split(`\`${spelling.program} `);
  return [before, ...commands.map(rest => rest.replace(/^[^`]*/, npmCommand))].join('`');
}
