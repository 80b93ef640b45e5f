import { plural } from '#compiler/diagnostics/wording.ts';
import { machineTable, nodeCounts } from '../../report/machine-table.ts';
import { type Note, newNote } from '../../report/note.ts';
import { renderNoteForTerminal } from '../../report/note-screen.ts';
import {
  type ColourMode,
  styledText,
  type TextStyle,
  wrapText,
  wrapWithHangingIndent,
} from '../../report/terminal-text.ts';
import type { ClusterAssessment } from './assessment.ts';
import type { AssessmentFinding } from './findings.ts';

/** Renders the result of `look` for a terminal of 80 columns. */
export function renderClusterAssessment(assessment: ClusterAssessment, colour: ColourMode): string {
  const { findings, next_release, bring_over, unseen } = assessment;
  const paint = (style: TextStyle, text: string) => styledText(colour, style, text);
  const sections = [
    wrapText(headline(assessment), 0),
    machineTable(assessment.machines, paint),
    findings.flatMap(finding => renderNoteForTerminal(findingNote(finding), colour)),
    next_release.length === 0 ? [] : [paint('bold', 'Releases'), ...next_release.flatMap(line => wrapText(line, 2))],
    bring_over.length === 0 ? [] : [paint('bold', 'From processes to containers'), ...bring_over.flatMap(numberedStep)],
    unseen.length === 0
      ? []
      : [paint('bold', 'Not seen'), ...unseen.flatMap(({ what, why }) => wrapText(`${what}: ${why}.`, 2))],
  ];
  return `${sections
    .filter(lines => lines.length > 0)
    .map(lines => lines.join('\n'))
    .join('\n\n')}\n`;
}

function headline({ asked, releases, machines, findings }: ClusterAssessment): string {
  const count = (kind: 'BE' | 'CN') =>
    machines.flatMap(nodeCounts).reduce((sum, nodes) => sum + (nodes.kind === kind ? nodes.count : 0), 0);
  const nodes = [
    plural(machines.filter(({ fe }) => fe !== null).length, 'FE'),
    ...(['BE', 'CN'] as const).flatMap(kind => (count(kind) > 0 ? [plural(count(kind), kind)] : [])),
  ];
  const broken = findings.filter(({ level }) => level === 'bad').length;
  const state = broken === 0 ? 'all run' : plural(broken, 'problem');
  return `StarRocks ${releases.join(' and ')} at ${asked}: ${nodes.join(', ')}; ${state}.`;
}

const findingNote = ({ level, text, todo }: AssessmentFinding): Note =>
  newNote({ severity: level === 'bad' ? 'error' : 'warning', message: text, hint: todo });

const numberedStep = (text: string, index: number): string[] => wrapWithHangingIndent(`  ${index + 1}. `, text);
