import { capitalize } from '#compiler/base/message-text.ts';
import { escapeControlCharacters, shortenText } from '../base/safe-text/visible.ts';
import {
  affectedHostsText,
  mergedFindingNotes,
  type Note,
  postponedChangeNotes,
  problemNote,
  warningNote,
} from './note.ts';
import type { RunReport } from './run-report.ts';

/**
 * Makes text safe for a workflow's log. The runner executes `##[…]` anywhere in a line and `::…::` at its start, and
 * `##[stop-commands]` in an error message would silence every later annotation.
 */
export const escapeWorkflowCommands = (text: string): string =>
  text.replaceAll('##[', '# #[').replace(/^(\s*):(?=:)/gm, '$1: ');

/** The arguments of `error`, `warning` and `notice` in @actions/core. */
export interface Annotation {
  readonly level: 'error' | 'warning' | 'notice';
  readonly title: string;
  readonly message: string;
  /** Place in the repository, counted from 1; absent if the annotation is about the whole run. */
  readonly file?: string;
  readonly startLine?: number;
  readonly endLine?: number;
  readonly startColumn?: number;
  readonly endColumn?: number;
}

/** GitHub keeps ten annotations per level and step, and cuts longer messages, both silently. */
const MAX_PER_LEVEL = 10;
const MAX_MESSAGE_LENGTH = 4096;

/** Returns problems, findings and dangers as annotations, the worst first, at most as many as GitHub keeps. */
export function runAnnotations(report: RunReport): Annotation[] {
  const notes = [
    ...report.problems.map(problemNote),
    ...postponedChangeNotes(report.waiting),
    ...mergedFindingNotes(report.findings, report.cluster),
    ...report.dangers.map(danger => ({ ...warningNote(danger), places: [report.cluster] })),
  ];
  return limitAnnotations(notes.map(noteAsAnnotation));
}

/** Returns at most ten annotations per level, because GitHub keeps no more. The tenth says how many are missing. */
export const limitAnnotations = (annotations: readonly Annotation[]): Annotation[] =>
  (['error', 'warning', 'notice'] as const).flatMap(level =>
    limitOneLevel(annotations.filter(annotation => annotation.level === level)),
  );

function noteAsAnnotation(note: Note): Annotation {
  const { severity, step, kind, code, message, detail, hint } = note;
  const title = [code, kind, affectedHostsText(note), step]
    .filter(part => part !== null)
    .join(', ');

  // The message of a note with a `kind` starts in lower case, because it normally follows that kind. Here the kind is
  // in the title, so capitalize the message.
  const sentence = kind === null ? message : capitalize(message);

  return {
    level: severity,
    title: shortenText(escapeControlCharacters(title), 200),
    message: shortenText(
      [`${sentence} ${hint}`.trimEnd(), ...detail].map(escapeControlCharacters).join('\n'),
      MAX_MESSAGE_LENGTH - 100,
    ),
  };
}

function limitOneLevel(annotations: readonly Annotation[]): readonly Annotation[] {
  const last = annotations[MAX_PER_LEVEL - 1];
  if (last === undefined || annotations.length <= MAX_PER_LEVEL) return annotations;

  const message = `… and ${annotations.length - MAX_PER_LEVEL + 1} more; the job summary has them all.`;
  return [
    ...annotations.slice(0, MAX_PER_LEVEL - 1),
    { ...last, title: 'More of the same level', message },
  ];
}
