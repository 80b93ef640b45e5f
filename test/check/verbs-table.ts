import { VERB_DESCRIPTIONS, VERB_NAMES } from '#deploy/base/verbs.ts';
import { code, table } from './markdown-table.ts';

/** `verify` does the work of `status` there, and drift has a workflow of its own. */
const IN_WORKFLOWS = VERB_NAMES.filter(verb => VERB_DESCRIPTIONS[verb].inTerminal !== true);

export const CHOICES: readonly string[] = [...IN_WORKFLOWS, 'destroy'];

const linkTo = (text: string, page: string | undefined): string => (page === undefined ? text : `[${text}](${page})`);

export const verbsTable = (): string =>
  table(
    ['verb', 'use it to'],
    [
      ...IN_WORKFLOWS.map(verb => [code(verb), linkTo(VERB_DESCRIPTIONS[verb].does, VERB_DESCRIPTIONS[verb].page)]),
      [code('destroy'), 'print the commands that delete a cluster; only you can run them'],
    ],
  );

/** Returns repair.yml with every verb to choose from. */
export const withChoices = (workflow: string): string =>
  workflow.replace(/(description: What to do\n[\s\S]*?options: )\[.*\]/, `$1[${CHOICES.join(', ')}]`);

/** Returns action.yml with every verb in the description of its input `mode`. */
export function withModes(action: string): string {
  const names = (change: boolean) =>
    VERB_NAMES.filter(verb => (VERB_DESCRIPTIONS[verb].kind === 'change') === change)
      .map(code)
      .join(', ');
  return action.replace(
    /( +)Looking only: [^.]*\.\s+Changing: [^.]*\./,
    `$1Looking only: ${names(false)}.\n$1Changing: ${names(true)}.`,
  );
}
