import type { DiagnosticSeverity } from '#compiler/diagnostics/diagnostic.ts';
import type { Problem } from '../base/error.ts';
import { groupBy } from '../base/group-by.ts';
import type { Diagnosis } from '../diagnose/diagnosis.ts';
import type { Deviation, DeviationKind } from '../planner/verify/deviation.ts';
import { addressRangeText, indexOfAddress, withoutAddress } from './addresses.ts';

/**
 * Something that a person has to know, and what to do about it. Problems, deviations, diagnoses and the like become
 * notes before they are shown; JSON has them in their own shapes. All texts are raw, and each renderer escapes them for
 * its medium.
 */
export interface Note {
  readonly severity: DiagnosticSeverity;
  /** The machines, nodes or lines of a file that the note is about. */
  readonly places: readonly string[];
  /** The step that failed, such as `observe`, or `left for later`. Short forms leave it out. */
  readonly step: string | null;
  /** The kind of a deviation. The screen leaves it out. */
  readonly kind: DeviationKind | null;
  /** A code that the manual explains, such as `E_NO_LEADER`. */
  readonly code: string | null;
  readonly message: string;
  /** Lines that belong to the message, such as the end of a log, with secrets masked. */
  readonly detail: readonly string[];
  /** What to do next; '' if the message says it. */
  readonly hint: string;
  /** A shell command that fixes it; '' if there is none. Only the screen shows it. */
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

export const problemNote = ({ code, host, step, message, hint, detail = [] }: Problem): Note =>
  newNote({ severity: 'error', places: host === null ? [] : [host], step, code, message, detail, hint });

export const diagnosisNote = ({ node, code, seen, cause, todo }: Diagnosis): Note =>
  newNote({ severity: 'error', places: [node], code, message: cause, detail: [seen], hint: todo });

/** @param cluster what to call the place of a deviation that is about no single node */
export const deviationNote = ({ severity, node, kind, expected, found, hint }: Deviation, cluster: string): Note =>
  newNote({ severity, places: [node ?? cluster], kind, message: `expected ${expected}, found ${found}.`, hint });

/** Returns the problems with one note for all machines that have the same. */
export const mergedProblemNotes = (problems: readonly Problem[]): Note[] =>
  mergeNotes(problems.map(problemNote)).map(withoutPlaceNamedInMessage);

/** Returns the changes that a deploy leaves for a later run, with one note for all machines that wait for the same. */
export const postponedNotes = (waiting: readonly Problem[] = []): Note[] =>
  mergedProblemNotes(waiting).map(note => ({ ...note, severity: 'warning', step: 'left for later' }));

/**
 * Merges notes that differ only in their place. The first of them gives its texts.
 * @param distinguish returns a further text in which notes must agree
 */
export function mergeNotes(notes: readonly Note[], distinguish: (note: Note) => string = () => ''): Note[] {
  const groups = groupBy(notes, note =>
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

/** If the message already names the first place, the others move to its end: `… The same on 10.0.0.12–13.` */
export function withoutPlaceNamedInMessage(note: Note): Note {
  const [first, ...others] = note.places;
  if (first === undefined || indexOfAddress(note.message, first) < 0) return note;
  return { ...note, places: [], message: withOtherHosts(note.message, others) };
}

/** Returns the places as `10.0.0.11–13`; null if there are none. */
export const notePlacesText = ({ places }: Note): string | null =>
  places.length === 0 ? null : addressRangeText(places);

/** Returns the message behind its places: `10.0.0.11–13: The disk is full.` */
export const messageWithPlaces = (note: Note): string => `${colonPrefix(notePlacesText(note))}${note.message}`;

/** Returns the parts that are not null, each with a colon behind it: `10.0.0.11: observe: `. */
export const colonPrefix = (...parts: readonly (string | null)[]): string =>
  parts.map(part => (part === null ? '' : `${part}: `)).join('');

/**
 * Joins sentences that differ only in the machine's address: `… on 10.0.0.11 … The same on 10.0.0.12–13.`
 * @param addresses of all machines
 */
export function mergeSentences(texts: readonly string[], addresses: ReadonlySet<string>): string[] {
  const told = texts.map(text => ({ text, host: firstAddress(text, addresses) }));
  return [...groupBy(told, ({ text, host }) => keyWithoutHost(text, host)).values()].map(([{ text }, ...others]) => {
    const hosts = others.flatMap(({ host }) => host ?? []);
    return withOtherHosts(text, hosts);
  });
}

/** Adds the other machines, if there are any, to a sentence about the first one. */
const withOtherHosts = (text: string, others: readonly string[]): string =>
  others.length === 0 ? text : `${text} The same on ${addressRangeText(others)}.`;

/** Returns a key that texts share if they differ only in their host. No text without a host has the same key. */
const keyWithoutHost = (text: string, host: string | null): string =>
  host === null ? text : `${withoutAddress(text, host)}\0`;

function firstAddress(text: string, addresses: ReadonlySet<string>): string | null {
  const named = [...addresses].filter(address => indexOfAddress(text, address) >= 0);
  return named.sort((a, b) => indexOfAddress(text, a) - indexOfAddress(text, b))[0] ?? null;
}
