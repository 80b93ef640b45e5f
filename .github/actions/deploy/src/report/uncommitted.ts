import { VERB_DESCRIPTIONS } from '../base/verbs.ts';
import { type Note, warningNote } from './note.ts';
import type { RunReport } from './run-report.ts';

/** Warns of uncommitted files. A deploy does so even without a step, because `maintenance: true` needs none. */
export function uncommittedNotes(report: RunReport): Note[] {
  const { deploysFiles, kind } = VERB_DESCRIPTIONS[report.mode];
  const usesFiles = deploysFiles === true || (kind !== 'observe' && report.waves.length > 0);
  return report.uncommitted === true && usesFiles && report.outcome !== 'refused'
    ? [warningNote('This change is uncommitted: the next deploy from main reverts it.')]
    : [];
}
