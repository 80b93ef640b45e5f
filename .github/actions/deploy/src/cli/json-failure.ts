/** With `--json`, a script reads only standard output. So a failure that has no report gets a small one there. */
import { makeProblem, type Problem } from '../base/error.ts';
import { printLine } from './output.ts';

let isJsonWanted = false;

/** Decides by the words and not by the parsed options, because the parsing itself may fail. */
export function noteWhetherJsonIsWanted(words: readonly string[]): void {
  const ownWords = words.includes('--') ? words.slice(0, words.indexOf('--')) : words;
  // `exec` has no JSON, and passes its words on to another program.
  isJsonWanted = words[0] !== 'exec' && ownWords.includes('--json');
}

export const failureReport = (problems: readonly Problem[]) =>
  ({ format: 1, outcome: 'failed', problems }) as const;

/** Does nothing without `--json`. The caller prints the text for people, on standard error. */
export function printJsonFailure(problem: Parameters<typeof makeProblem>[0]): void {
  if (isJsonWanted) printLine(JSON.stringify(failureReport([makeProblem(problem)]), null, 2));
}
