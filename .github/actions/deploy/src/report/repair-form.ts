/** Spells a command as the inputs of the form of the workflow `repair`. */
import { parseArgs } from 'node:util';
import { joinWithAnd } from '#compiler/base/message-text.ts';
import { CONSENTS, isReadOnlyVerb, VERB_DESCRIPTIONS, VERB_NAMES } from '../base/verbs.ts';

/** The choices of the form. `verify` does the work of `status` there, and drift has a workflow of its own. */
export const FORM_VERBS: readonly string[] = [
  ...VERB_NAMES.filter(verb => VERB_DESCRIPTIONS[verb].isTerminalOnly !== true),
  'history',
  'destroy',
];

/** The values that a person enters into the form, apart from a reason. */
export interface FormInputs {
  /** The fields that are not empty, by name, in the order of the form. */
  readonly fields: Readonly<Record<string, string>>;
  /** The box `dry-run` is ticked by default, so only a run that is to change something mentions it. */
  readonly needsUntickedBox: boolean;
}

/** The options without a value. The form takes them as words in its field `what`. */
export const FLAGS_IN_WHAT = [
  'accept-loss',
  'revert-secrets',
  'ignore-window',
  ...CONSENTS,
] as const;

/** The options that the form can express. It always asks for a reason, and its summary always has the details. */
const OPTIONS = {
  hosts: { type: 'string' },
  service: { type: 'string' },
  from: { type: 'string' },
  databases: { type: 'string' },
  before: { type: 'string' },
  lost: { type: 'string' },
  'accept-loss': { type: 'boolean' },
  'revert-secrets': { type: 'boolean' },
  'ignore-window': { type: 'boolean' },
  'allow-outage': { type: 'boolean' },
  'interrupt-jobs': { type: 'boolean' },
  list: { type: 'boolean' },
  cluster: { type: 'string' },
  reason: { type: 'string' },
  details: { type: 'boolean' },
} as const;

/**
 * Returns the inputs that do the same as a command; null if only a terminal can do that.
 * @param words the command's name and arguments
 * @param clusterFolder the cluster's folder in clusters/; '' for the cluster at the top
 */
export function formInputsOf(
  [name = '', ...args]: readonly string[],
  clusterFolder: string,
): FormInputs | null {
  const parsed = parseFormOptions(args);
  if (parsed === null) return null;

  // A dry run of `restore` without a target lists the backups.
  const { values, positionals } = parsed;
  const listsBackups = name === 'backup' && values.list === true;
  const verb = listsBackups ? 'restore' : name.replace(/^status$/, 'verify');
  if (!FORM_VERBS.includes(verb) || positionals.length > (verb === 'restore' ? 1 : 0)) return null;

  const flags = FLAGS_IN_WHAT.filter(option => values[option] === true);
  const { hosts = values.lost, service, from, databases, before } = values;
  const fields = {
    verb,
    hosts,
    service,
    cluster: clusterFolder,
    what: positionals[0] ?? flags.join(','),
    from,
    databases,
    before,
  };
  const filled = Object.entries(fields).flatMap(([field, value]) =>
    value ? [[field, value] as const] : [],
  );

  const onlyListsBackups = verb === 'restore' && fields.what === '';
  const isChange = VERB_NAMES.some(known => known === verb && !isReadOnlyVerb(known));
  return { fields: Object.fromEntries(filled), needsUntickedBox: isChange && !onlyListsBackups };
}

function parseFormOptions(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
  } catch {
    return null;
  }
}

/**
 * Returns a phrase such as "with verb `start`, hosts `10.0.0.12`, and the box unticked".
 * @param asCode marks a value up for the page
 */
export function formInputsPhrase(
  { fields, needsUntickedBox }: FormInputs,
  asCode: (value: string) => string,
): string {
  const entries = Object.entries(fields).map(([field, value]) => `${field} ${asCode(value)}`);
  return `with ${joinWithAnd([...entries, ...(needsUntickedBox ? ['the box unticked'] : [])])}`;
}
