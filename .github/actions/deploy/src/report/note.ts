import type { Advice } from '#compiler/base/way-out.ts';
import { bracketIpv6 } from '#compiler/contract/address.ts';
import type { DiagnosticSeverity } from '#compiler/diagnostics/diagnostic.ts';
import type { Problem } from '../base/error.ts';
import type { Diagnosis } from '../diagnose/diagnosis.ts';
import type { Deviation } from '../planner/verify/deviation.ts';
import { addressRangeText, indexOfAddress, removeAddressFromText } from './addresses.ts';

/**
 * A message for the user, with advice on what to do. Problems, diagnoses and differences from cluster.yaml are all
 * converted to notes for display; the JSON report keeps their own types. The texts are not escaped: each renderer
 * escapes them for its own output format.
 */
export interface Note {
  readonly severity: DiagnosticSeverity;
  /** The machines, nodes or lines of a file that the note is about. */
  readonly places: readonly string[];
  /** The step that failed, such as `observe`, or `left for later` for a postponed change. Compact renderers omit it. */
  readonly step: string | null;
  /** For a difference from cluster.yaml, its kind, such as `dead`. The one-screen summary does not show it. */
  readonly kind: Deviation['kind'] | null;
  /** A code that the manual explains, such as `E_NO_LEADER`. */
  readonly code: string | null;
  readonly message: string;
  /** Lines that belong to the message, such as the end of a log, with secrets masked. */
  readonly detail: readonly string[];
  /** The reader's next step; '' if the message says it. */
  readonly hint: string;
  /** The hint as values; absent if it has only words. */
  readonly waysOut?: Advice['ways_out'] | undefined;
  /** A shell command that fixes the problem; '' if there is none. Only `renderNoteForTerminal` shows it. */
  readonly command: string;
}

/** Returns a note in which every field that is not given is empty. */
export const newNote = (given: Pick<Note, 'severity' | 'message'> & Partial<Note>): Note => ({
  places: [],
  step: null,
  kind: null,
  code: null,
  detail: [],
  hint: '',
  command: '',
  ...given,
});

export const warningNote = (message: string): Note => newNote({ severity: 'warning', message });

export const noticeNote = (message: string): Note => newNote({ severity: 'notice', message });

export function problemNote(problem: Problem & Partial<Advice>): Note {
  const { code, host, step, message, hint, detail = [], ways_out: waysOut } = problem;
  return newNote({
    severity: 'error',
    places: host === null ? [] : [host],
    step,
    code,
    message,
    detail,
    hint,
    waysOut,
  });
}

export const diagnosisNote = ({
  node,
  code,
  seen,
  cause,
  todo,
  ways_out: waysOut,
}: Diagnosis): Note =>
  newNote({
    severity: 'error',
    places: [node],
    code,
    message: cause,
    detail: [seen],
    hint: todo,
    waysOut,
  });

/**
 * Converts a difference from cluster.yaml to a note.
 * @param cluster the label to show instead of a node's name if the difference concerns the whole cluster
 */
export function noteFromDeviation(deviation: Deviation, cluster: string): Note {
  const { severity, node, kind, expected, found, hint, health } = deviation;
  if (deviation.in_maintenance === true)
    return node === null
      ? noticeNote(`During the maintenance, ${found}`)
      : maintenanceNote(splitNodeKey(node).host);

  const message =
    deviation.message ?? (health === undefined ? `expected ${expected}, found ${found}.` : found);
  return newNote({
    severity,
    places: [node ?? cluster],
    kind,
    message,
    hint,
    waysOut: deviation.ways_out,
  });
}

const maintenanceNote = (host: string): Note =>
  newNote({
    severity: 'notice',
    places: [host],
    message: 'In maintenance, so no run touches it.',
    hint: 'To bring it back, remove `maintenance: true` from cluster.yaml, and deploy.',
  });

/** Splits `address/service`. The service is null for any other place, such as a machine or the cluster. */
export function splitNodeKey(place: string): {
  readonly host: string;
  readonly service: string | null;
} {
  const [host = '', service = null] = place.split('/');
  return { host, service };
}

/**
 * Converts differences from cluster.yaml to notes. The same service on several machines shares one note, if it has the
 * same trouble and the same way out.
 * @param cluster as for `noteFromDeviation`
 */
export function mergedFindingNotes(findings: readonly Deviation[], cluster: string): Note[] {
  const entries = findings.map(finding => {
    const note = noteFromDeviation(finding, cluster);
    const isSentence = finding.message !== undefined || finding.health !== undefined;
    return { note, isSentence, ...splitNodeKey(note.places[0] ?? '') };
  });
  const groups = Map.groupBy(
    entries,
    ({ note: { severity, kind, message, hint }, host, service }) =>
      JSON.stringify([severity, kind, service, hint, keyWithoutHost(message, host)]),
  );

  return [...groups.values()].map(group => {
    const [{ note, isSentence, host, service }] = group;
    const places = [...new Set(group.map(entry => entry.host))];

    // "expected …, found …" has no subject. Only an address with a port names its node, and others may be any machine's.
    const namesHost = isSentence
      ? indexOfAddress(note.message, host) >= 0
      : note.message.includes(` ${bracketIpv6(host)}:`);
    if (places.length === 1 && !namesHost) return note;

    // A sentence that names its machine also says FE or BE, but not which of several BEs.
    const label = namesHost && !/-\d+$/.test(service ?? '') ? null : service;
    const merged = { ...note, places, message: `${colonSeparatedPrefix(label)}${note.message}` };
    return namesHost ? avoidRepeatingHostInNote(merged) : merged;
  });
}

/** Converts problems to notes. Machines with the same problem share one note. */
export const mergedProblemNotes = (problems: readonly Problem[]): Note[] =>
  mergeNotes(problems.map(problemNote)).map(avoidRepeatingHostInNote);

/** Converts the changes that a deploy postpones to warning notes. Machines with the same reason share one note. */
export const postponedChangeNotes = (waiting: readonly Problem[] = []): Note[] =>
  mergedProblemNotes(waiting).map(note => ({
    ...note,
    severity: 'warning',
    step: 'left for later',
  }));

/**
 * Merges notes that differ only in the machine or node that they are about. The merged note has the first one's texts.
 * @param distinguish returns an extra key; notes with different keys are not merged
 */
export function mergeNotes(
  notes: readonly Note[],
  distinguish: (note: Note) => string = () => '',
): Note[] {
  const groups = Map.groupBy(notes, note =>
    keyWithoutHost(
      [note.code, note.kind, note.step, distinguish(note), note.message].join(' '),
      note.places[0] ?? null,
    ),
  );

  return [...groups.values()].map(group => ({
    ...group[0],
    places: [...new Set(group.flatMap(({ places }) => places))],
  }));
}

/**
 * Avoids printing a host twice. If the note's message already names its first host, clears `places` and appends the
 * other hosts to the message: `… The same on 10.0.0.12–13.`
 */
export function avoidRepeatingHostInNote(note: Note): Note {
  const [first, ...others] = note.places;
  if (first === undefined || indexOfAddress(note.message, first) < 0) return note;
  return { ...note, places: [], message: withOtherHosts(note.message, others) };
}

/** Formats the hosts or nodes that a note is about, such as `10.0.0.11–13`; null if there are none. */
export const affectedHostsText = ({ places }: Note): string | null =>
  places.length === 0 ? null : addressRangeText(places);

/** Returns a note's message, prefixed with the hosts that it is about: `10.0.0.11–13: The disk is full.` */
export const messageWithHostPrefix = (note: Note): string =>
  `${colonSeparatedPrefix(affectedHostsText(note))}${note.message}`;

/** Returns the parts that are not null, each with a colon behind it: `10.0.0.11: observe: `. */
export const colonSeparatedPrefix = (...parts: readonly (string | null)[]): string =>
  parts.map(part => (part === null ? '' : `${part}: `)).join('');

/**
 * Joins sentences that differ only in the machine's address: `… on 10.0.0.11 … The same on 10.0.0.12–13.`
 * @param addresses of all machines
 */
export function mergeSentencesAcrossHosts(
  texts: readonly string[],
  addresses: ReadonlySet<string>,
): string[] {
  const sentences = texts.map(text => ({ text, host: firstAddress(text, addresses) }));
  const groups = Map.groupBy(sentences, ({ text, host }) => keyWithoutHost(text, host));

  return [...groups.values()].map(([{ text }, ...others]) => {
    const hosts = others.flatMap(({ host }) => host ?? []);
    return withOtherHosts(text, hosts);
  });
}

/** Adds the other machines, if there are any, to a sentence about the first one. */
const withOtherHosts = (text: string, others: readonly string[]): string =>
  others.length === 0 ? text : `${text} The same on ${addressRangeText(others)}.`;

/**
 * Returns a grouping key that is equal for texts that differ only in their host. The NUL at its end keeps them apart
 * from texts that have no host.
 */
const keyWithoutHost = (text: string, host: string | null): string =>
  host === null ? text : `${removeAddressFromText(text, host)}\0`;

function firstAddress(text: string, addresses: ReadonlySet<string>): string | null {
  const named = [...addresses].filter(address => indexOfAddress(text, address) >= 0);
  return named.sort((a, b) => indexOfAddress(text, a) - indexOfAddress(text, b))[0] ?? null;
}
