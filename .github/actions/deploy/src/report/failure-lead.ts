import { plural } from '#compiler/diagnostics/counted.ts';
import type { Diagnosis } from '../diagnose/diagnosis.ts';
import { codeFence, type PageSection } from './markdown.ts';
import { deviationNote, diagnosisNote, mergeNotes, type Note, problemNote } from './note.ts';
import { noteAsParagraphs } from './note-markdown.ts';
import type { RunReport } from './run-report.ts';
import { hostCountsText } from './verdict.ts';

/** Problems that are visible at once. The others are folded. */
const UNFOLDED_PROBLEMS = 3;

/** Returns the first problems with cause, next action and log lines, and then the other problems, folded. */
export function failureSections(report: RunReport): PageSection[] {
  const all = mergeNotes(failureReasons(report));
  const first = all.slice(0, UNFOLDED_PROBLEMS);
  const others = all.slice(UNFOLDED_PROBLEMS);
  const paragraphs = (note: Note) => noteAsParagraphs(note, causeOf(note, report.diagnoses));
  return [
    {
      rank: 1,
      lines: 'problems',
      before: ['> [!CAUTION]'],
      body: first.map(note => `> ${paragraphs(note).join('\n> \n> ')}`),
      after: ['', ...first.flatMap(({ detail }) => codeFence(detail)), '', `${hostCountsText(report)}.`, ''],
    },
    {
      rank: 2,
      lines: 'problems',
      before:
        others.length === 0 ? [] : ['<details>', `<summary>${plural(others.length, 'more problem')}</summary>`, ''],
      body: others.map(note => `- ${paragraphs(note).join(' ')}`),
      after: others.length === 0 ? [] : ['', '</details>', ''],
    },
  ];
}

/** If there are no problems, the errors that the verification found are the reasons. */
function failureReasons({ problems, findings }: RunReport): Note[] {
  if (problems.length > 0) return problems.map(problemNote);
  return findings
    .filter(({ severity }) => severity === 'error')
    .map(finding => ({ ...deviationNote(finding, 'The cluster'), code: 'E_VERIFY' }));
}

/** A node's diagnosis counts only if the note names its service: the machine's other nodes may fail differently. */
function causeOf({ places: [place], step, message }: Note, diagnoses: readonly Diagnosis[]): Note | undefined {
  if (place === undefined) return undefined;
  const isNamed = (node: string): boolean =>
    node.startsWith(`${place}/`) && `${step} ${message}`.includes(node.slice(place.length + 1));
  const diagnosis = diagnoses.find(({ node }) => node === place || isNamed(node));
  return diagnosis === undefined ? undefined : diagnosisNote(diagnosis);
}
