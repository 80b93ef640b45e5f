import { VERB_DESCRIPTIONS, VERB_NAMES } from '#deploy/base/verbs.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { FORM_VERBS } from '#deploy/report/repair-form.ts';
import { code, table } from './markdown-table.ts';

const IN_WORKFLOWS = VERB_NAMES.filter(verb => FORM_VERBS.includes(verb));

export const CHOICES: readonly string[] = FORM_VERBS;

const linkTo = (text: string, page: string | undefined): string =>
  page === undefined ? text : `[${text}](${page})`;

const isCommand = (verb: string): boolean =>
  COMMANDS.some(({ name, npmScriptDocs }) => name === verb && npmScriptDocs !== undefined);

/** Returns the verbs. Those that are also commands have their rows on the page of the commands. */
export function verbsTable(): string {
  const rows = IN_WORKFLOWS.filter(verb => !isCommand(verb)).map(verb => [
    linkTo(code(verb), VERB_DESCRIPTIONS[verb].manualPage),
    VERB_DESCRIPTIONS[verb].summary,
  ]);
  const destroy = [
    code('destroy'),
    'print the commands that delete a cluster; only you can run them',
  ];
  const commands = FORM_VERBS.filter(verb => verb !== 'destroy' && isCommand(verb))
    .map(code)
    .join(', ');
  return `${table(['verb', 'use it to'], [...rows, destroy])}\n\nThese [commands](commands.md) are verbs too: ${commands}.`;
}

/** Returns repair.yml with every verb to choose from. */
export const withChoices = (workflow: string): string =>
  workflow.replace(/( verb:\n[\s\S]*?options: )\[.*\]/, `$1[${CHOICES.join(', ')}]`);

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
