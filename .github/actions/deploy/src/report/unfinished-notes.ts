import type { Deviation } from '../planner/verify/deviation.ts';
import { mergedFindingNotes, messageWithHostPrefix, type Note, newNote } from './note.ts';
import type { RunReport } from './run-report.ts';

/** Returns the findings that no unfinished run explains. */
export const ownFindings = ({ findings }: RunReport): Deviation[] =>
  findings.filter(({ leftover }) => leftover !== true);

/**
 * Returns a note for each unfinished run. The verdict has named the newest one, so its note only says who began it, and
 * what the runs have left. Its detail lines are those findings.
 */
export function unfinishedRunNotes({ assessment, findings, cluster }: RunReport): Note[] {
  const leftovers = findings.filter(({ leftover }) => leftover === true);
  return (assessment?.unfinished ?? []).map(
    ({ state, statement, origin, hint, ways_out: waysOut }, index) => {
      const severity = state === 'running' ? 'notice' : 'warning';
      if (index > 0) return newNote({ severity, message: `${statement} ${origin}`, hint, waysOut });

      const message = `${origin} ${assessment?.leftovers ?? ''}`.trimEnd();
      return newNote({
        severity,
        message,
        detail: mergedFindingNotes(leftovers, cluster).map(messageWithHostPrefix),
      });
    },
  );
}
