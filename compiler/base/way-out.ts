/** Ways out of a trouble as values, from which refusals, diagnoses and health checks write their hints. */

import type { ServiceName } from '../contract/cluster-json.ts';
import { quoteCommand } from './command-text.ts';
import { capitalize } from './message-text.ts';

/** A machine, or one node on it. Without `host`, a remedy is for the place of the trouble, or for the whole cluster. */
export interface RemedyPlace {
  readonly host?: string;
  readonly service?: ServiceName;
}

export type AdvisedVerb =
  | ('deploy' | 'status' | 'drift' | 'doctor' | 'trust' | 'backup' | 'restore')
  | ('start' | 'stop' | 'restart' | 'reboot' | 'rejoin' | 'register' | 'drop' | 'adopt' | 'recover')
  | ('diagnose' | 'logs');

/** Work that no command of this program does. `other` is work that only the hint describes. */
export type ManualTask =
  | ('reconnect' | 'mount' | 'free-space' | 'set-clock')
  | ('accept-older-copy' | 'move-data-aside' | 'restore-metadata-copy' | 'restore-snapshot')
  | ('stop-container' | 'remove-container' | 'unblacklist' | 'drop-tables')
  | 'other';

/** An edit of cluster.yaml. A `key` is a path such as `starrocks.version`, from the top or from a host's entry. */
type Edit =
  /** Without `value`, the person chooses it. */
  | { readonly edit: 'set'; readonly key: string; readonly value?: string | number | boolean }
  /** Back to what is deployed. Without `key`: all that the host's entry says of its nodes. */
  | { readonly edit: 'revert'; readonly key?: string }
  /** Back to the last commit whose deploy has succeeded. */
  | { readonly edit: 'revert-to-deployed' }
  | { readonly edit: 'revert-commit' | 'add-host' | 'remove-host' | 'replace-host' };

/** A single action of a person. */
export type Remedy = RemedyPlace &
  (
    | {
        /** `again` repeats the command that has failed. */
        readonly run: AdvisedVerb | 'again';
        /** Further options of the command, by name. An empty name stands for its argument, an empty value for a flag. */
        readonly options?: Readonly<Record<string, string>>;
      }
    | Edit
    | { readonly fix: ManualTask }
    | { readonly wait: true }
  );

/** Remedies that end a trouble, in their order. */
export type WayOut = readonly Remedy[];

export interface Advice {
  /** The ways out, in words. */
  readonly hint: string;
  /** A person takes the first one that is possible, so a way that gives up data comes after those that keep it. */
  readonly ways_out: readonly WayOut[];
}

/** Remedies, with their words inside a sentence. */
export interface RemedyPhrase {
  readonly remedies: WayOut;
  readonly text: string;
}

/** A template tag that joins remedies and plain text into one phrase. */
export function phrase(
  texts: TemplateStringsArray,
  ...parts: readonly (RemedyPhrase | string)[]
): RemedyPhrase {
  let text = texts[0] ?? '';
  for (const [index, part] of parts.entries()) {
    if (typeof part === 'string') text += part;
    else text += text.endsWith('. ') ? capitalize(part.text) : part.text;
    text += texts[index + 1];
  }

  const remedies = parts.flatMap(part => (typeof part === 'string' ? [] : part.remedies));
  return { text, remedies };
}

/**
 * A template tag for one way out: way`If a disk is not mounted, ${byHand('mount', 'mount it')} and ${DEPLOY}.`
 * @throws if the sentence has no remedy
 */
export function way(
  texts: TemplateStringsArray,
  ...parts: readonly (RemedyPhrase | string)[]
): Advice {
  const { text, remedies } = phrase(texts, ...parts);
  if (remedies.length === 0) throw new Error(`this is no way out: ${text}`);

  const beginsWithPart = texts[0] === '';
  return { hint: beginsWithPart ? capitalize(text) : text, ways_out: [remedies] };
}

/** Joins alternatives, the best one first. A string is an explanation, and null is left out. */
export function anyOf(...parts: readonly (Advice | string | null)[]): Advice {
  const given = parts.filter(part => part !== null);
  return {
    hint: given.map(part => (typeof part === 'string' ? part : part.hint)).join(' '),
    ways_out: given.flatMap(part => (typeof part === 'string' ? [] : part.ways_out)),
  };
}

/** Returns the advice with its edits and manual work at this machine, for a trouble that is reported elsewhere. */
export const adviceAt = (host: string, { hint, ways_out }: Advice): Advice => ({
  hint,
  ways_out: ways_out.map(remedies =>
    remedies.map(remedy => ('run' in remedy ? remedy : { host, ...remedy })),
  ),
});

export const worded = (remedy: Remedy, text: string): RemedyPhrase => ({
  remedies: [remedy],
  text,
});

export const DEPLOY = worded({ run: 'deploy' }, 'deploy');
export const RUN_AGAIN = worded({ run: 'again' }, 'run this again');

/** A command to copy, such as `starrocks-ha stop --hosts 10.0.0.1`. */
export function command(
  run: AdvisedVerb,
  place: RemedyPlace = {},
  options?: Readonly<Record<string, string>>,
): RemedyPhrase {
  const text = quoteCommand(run, ...argumentsOf(place, options));
  return worded({ run, ...place, ...(options && { options }) }, text);
}

const argumentsOf = (
  { host, service }: RemedyPlace,
  options?: Readonly<Record<string, string>>,
): string[] =>
  Object.entries({ hosts: host, service, ...options }).flatMap(([name, value]) =>
    value === undefined ? [] : [name && `--${name}`, value].filter(Boolean),
  );

/** Returns the name and the arguments of a remedy's command; undefined if it names none. */
export const wordsOfRemedy = (remedy: Remedy): string[] | undefined =>
  'run' in remedy && remedy.run !== 'again'
    ? [remedy.run, ...argumentsOf(remedy, remedy.options)]
    : undefined;

/** A line of cluster.yaml, such as `allow_outage: true`. */
export const yamlLine = (
  key: string,
  value: string | number | boolean,
  place: RemedyPlace = {},
): RemedyPhrase => worded({ edit: 'set', key, value, ...place }, `\`${key}: ${value}\``);

/** A key of cluster.yaml whose value the person chooses. */
export const yamlKey = (key: string): RemedyPhrase => worded({ edit: 'set', key }, `\`${key}\``);

/** The same for a key in a section: `fe_heap` under `resources`. */
export const yamlKeyUnder = (section: string, key: string): RemedyPhrase =>
  worded({ edit: 'set', key: `${section}.${key}` }, `\`${key}\` under \`${section}\``);

export const revertKey = (key: string, text: string): RemedyPhrase =>
  worded({ edit: 'revert', key }, text);

export const byHand = (fix: ManualTask, text: string, place: RemedyPlace = {}): RemedyPhrase =>
  worded({ fix, ...place }, text);

export const waiting = (text: string): RemedyPhrase => worded({ wait: true }, text);

/** A way out that is all manual work. */
export const manualWay = (hint: string, fix: ManualTask = 'other'): Advice => ({
  hint,
  ways_out: [[{ fix }]],
});

/** A way out that is one remedy, with words of its own. */
export const singleWay = (remedy: Remedy, hint: string): Advice => ({ hint, ways_out: [[remedy]] });
