import { type ColourMode, styledText, type TextStyle } from '#compiler/base/styled-text.ts';
import { textWidth } from '#compiler/base/text-columns.ts';
import { PRINTED_BY_STATUS } from '#compiler/health/cluster-checks.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import type { Deviation } from '../planner/verify/deviation.ts';
import { canaryRatingLines } from './canary-text.ts';
import { capacityLines } from './capacity-text.ts';
import { timelineLines } from './gantt.ts';
import { interruptionText } from './interruption-text.ts';
import { machineTable } from './machine-table.ts';
import { unchangedNodeCountSentence } from './member-changes.ts';
import { followsFromNewAddress } from './new-address.ts';
import { nodeTable, type TableWidthLimit, UNLIMITED_TABLE_WIDTH } from './node-table.ts';
import {
  diagnosisNote,
  mergedFindingNotes,
  type Note,
  postponedChangeNotes,
  problemNote,
  splitNodeKey,
  warningNote,
} from './note.ts';
import { renderNoteForLog } from './note-renderers.ts';
import { availabilityImpactPhrases, describeImpactOnClients } from './phases.ts';
import {
  isOnUnreachableMachine,
  isRepeatedByProblem,
  withoutFailedChecks,
} from './repeated-causes.ts';
import type { HostOutcome, RunReport, StepOutcome, StepReport } from './run-report.ts';
import {
  hostOutcomeText,
  hostRemark,
  isFailedOutcome,
  reportsOnCluster,
  runHeadlines,
  stepDurationText,
  verdictText,
  warningsBesideHeadline,
} from './run-result.ts';
import { windowLines } from './run-screen.ts';
import { mysqlTable, padToWidth } from './terminal-text.ts';
import { uncommittedNotes } from './uncommitted.ts';
import { ownFindings, unfinishedRunNotes } from './unfinished-notes.ts';

const HOST_STYLES: Record<HostOutcome, TextStyle> = {
  applied: 'green',
  unchanged: 'dim',
  failed: 'red',
  'not-reached': 'yellow',
  maintenance: 'yellow',
  planned: 'cyan',
};

const STEP_STYLES: Record<StepOutcome, TextStyle> = {
  planned: 'cyan',
  running: 'cyan',
  done: 'green',
  failed: 'red',
  'not-begun': 'yellow',
};

/** Returns the run as plain text for a terminal or a log. Each line about a host names its address. */
export function renderRunAsPlainText(
  report: RunReport,
  colour: ColourMode,
  widthLimit: TableWidthLimit = UNLIMITED_TABLE_WIDTH,
): string {
  const paint = (style: TextStyle, text: string) => styledText(colour, style, text);
  const pointedHere = (note: Note): Note =>
    report.statements === undefined
      ? note
      : { ...note, hint: note.hint.replace(PRINTED_BY_STATUS.text, 'in this report') };
  const logged = (notes: readonly Note[]) =>
    notes.map(note => renderNoteForLog(pointedHere(note), colour));
  const verdict = verdictText(report);
  const asHeadline = (text: string): string =>
    paint(
      isFailedOutcome(report.outcome) || verdict !== '' ? 'red' : 'green',
      escapeControlCharacters(text),
    );

  const headlines = runHeadlines(report).map(asHeadline);
  const troubles = [
    logged([...unfinishedRunNotes(report), ...findingNotes(report)]),
    report.statements?.map(escapeControlCharacters) ?? [],
    logged(report.diagnoses.map(diagnosisNote)),
    windowLines(report),
    logged(postponedChangeNotes(withoutFailedChecks(report, report.waiting))),
    logged(report.problems.map(problemNote)),
  ];
  // A look at a cluster in trouble begins with that trouble. The log of any other run ends with its result.
  const beginsWithTrouble = verdict !== '' && reportsOnCluster(report.mode);

  const blocks = [
    ...(beginsWithTrouble ? [headlines, ...troubles] : []),
    report.steps.map(step => stepLine(step, paint)),
    timelineLines(report.timeline),
    report.timeline.length > 0 ? impactLines(report) : [],
    report.timeline.length > 0 ? clientLines(report) : [],
    report.timeline.length > 0 ? rowLines(report) : [],
    logged([...uncommittedNotes(report), ...warningsBesideHeadline(report).map(warningNote)]),
    hostLines(report, paint),
    machineTable(report, paint),
    canaryRatingLines(report),
    capacityLines(report, 'all'),
    [
      nodeTable('frontends', report.frontends, widthLimit),
      nodeTable('backends', report.backends, widthLimit),
      nodeTable('compute_nodes', report.compute_nodes ?? [], widthLimit),
      mysqlTable(report.proxies ?? []),
      mysqlTable(report.tools ?? []),
    ].filter(table => table !== ''),
    ...(beginsWithTrouble ? [] : troubles),
    report.advice.map(advice => paint('dim', escapeControlCharacters(advice))),
    [
      ...(report.interruption === undefined
        ? []
        : [escapeControlCharacters(interruptionText(report.interruption))]),
      ...(beginsWithTrouble ? [] : headlines),
    ],
  ];

  const paragraphs = blocks.filter(block => block.length > 0).map(block => block.join('\n'));
  return `${paragraphs.join('\n\n')}\n`;
}

type Paint = (style: TextStyle, text: string) => string;

function stepLine(step: StepReport, paint: Paint): string {
  const outcome = paint(STEP_STYLES[step.outcome], padToWidth(step.outcome.replace('-', ' '), 9));
  const duration = stepDurationText(step);
  const title = `${escapeControlCharacters(step.title)}${duration === '' ? '' : ` (${duration})`}`;
  return `${outcome} ${title}: ${escapeControlCharacters(step.reason)}`;
}

/** A diagnosis further down gives the advice for a failed health check, and for a node that is down or has a new address. */
function findingNotes(report: RunReport): Note[] {
  const { diagnoses, cluster } = report;
  const hasDiagnosis = ({ node }: Deviation): boolean =>
    node !== null &&
    diagnoses.some(diagnosis => [node, splitNodeKey(node).host].includes(diagnosis.node));
  const isDiagnosed = (finding: Deviation): boolean =>
    (['dead', 'silent'].includes(finding.kind) && hasDiagnosis(finding)) ||
    diagnoses.some(
      ({ node, check }) => check === finding.kind && node === (finding.node ?? 'cluster'),
    ) ||
    followsFromNewAddress(report, finding);

  return mergedFindingNotes(
    ownFindings(report)
      .filter(
        finding =>
          !isOnUnreachableMachine(finding, report) && !isRepeatedByProblem(finding, report),
      )
      .map(finding => (isDiagnosed(finding) ? { ...finding, hint: '' } : finding)),
    cluster,
  );
}

function impactLines({ waves }: RunReport): string[] {
  const lines = waves.flatMap(({ title, impact }) => {
    const phrases = availabilityImpactPhrases(impact);
    return phrases.length === 0 ? [] : [`${title}: ${phrases.join('; ')}`];
  });
  if (lines.length === 0) return [];

  const shown = lines.slice(0, MAX_WAVES).map(escapeControlCharacters);
  const more =
    lines.length > MAX_WAVES ? [`and ${lines.length - MAX_WAVES} waves more like these`] : [];
  return ['Down during each step, and what is left:', ...shown, ...more];
}

const MAX_WAVES = 12;

function clientLines({ waves }: RunReport): string[] {
  const noticed = describeImpactOnClients(waves).map(escapeControlCharacters);
  return noticed.length === 0 ? [] : ['Clients notice this:', ...noticed];
}

/** Lists how the deploy should change SHOW FRONTENDS and SHOW BACKENDS. The verification later checks these changes. */
function rowLines({ rows }: RunReport): string[] {
  if (rows === null) return [];

  const changes = rows.changes.map(
    ({ row, before, after }) => `${row}: ${before ?? 'no row'} → ${after ?? 'no row'}`,
  );
  return [
    'Rows of the cluster, before and after:',
    ...changes.map(escapeControlCharacters),
    unchangedNodeCountSentence(rows),
  ];
}

function hostLines(report: RunReport, paint: Paint): string[] {
  const { hosts } = report;
  const addressWidth = Math.max(
    0,
    ...hosts.map(host => textWidth(escapeControlCharacters(host.address))),
  );

  return hosts.map(host => {
    const { address, outcome, services } = host;
    const word = paint(HOST_STYLES[outcome], padToWidth(hostOutcomeText(outcome), 14));
    const rest = [services.join(', '), hostRemark(report, host)]
      .filter(part => part !== '')
      .map(escapeControlCharacters);
    return `${padToWidth(escapeControlCharacters(address), addressWidth)}  ${word} ${rest.join(': ')}`.trimEnd();
  });
}
