import { visible } from '../safe-text/visible.ts';
import { type Colour, type Style, styled } from './colour.ts';
import { bars } from './gantt.ts';
import { clientText, impactText } from './impact-text.ts';
import { interruptionText } from './interruption-text.ts';
import { machineTable } from './machine-table.ts';
import { ALL, nodeTable, type Room } from './node-table.ts';
import { deviationNote, diagnosisNote, type Note, postponedNotes, problemNote, warningNote } from './note.ts';
import { noteInLog } from './note-log.ts';
import { restOfRows } from './row-table.ts';
import type { HostOutcome, RunReport, StepOutcome } from './run-report.ts';
import { mysqlTable, padded, width } from './table.ts';
import { hostWord, isBad, took, verdict } from './verdict.ts';

const hostStyle: Record<HostOutcome, Style> = {
  applied: 'green',
  unchanged: 'dim',
  failed: 'red',
  'not-reached': 'yellow',
  maintenance: 'yellow',
  planned: 'cyan',
};

const stepStyle: Record<StepOutcome, Style> = {
  planned: 'cyan',
  running: 'cyan',
  done: 'green',
  failed: 'red',
  'not-begun': 'yellow',
};

/** Returns the run as plain text for a terminal or a log. Each line about a host starts with its address. */
export function terminal(report: RunReport, colour: Colour, room: Room = ALL): string {
  const paint = (style: Style, text: string) => styled(colour, style, text);
  const logged = (notes: readonly Note[]) => notes.map(note => noteInLog(note, colour));
  const blocks = [
    report.steps.map(step => {
      const time = took(step);
      const outcome = paint(stepStyle[step.outcome], padded(step.outcome.replace('-', ' '), 9));
      return `${outcome} ${visible(step.title)}${time === '' ? '' : ` (${time})`}: ${visible(step.reason)}`;
    }),
    bars(report.timeline),
    report.timeline.length > 0 ? impactLines(report) : [],
    report.timeline.length > 0 ? clientLines(report) : [],
    report.timeline.length > 0 ? rowLines(report) : [],
    logged(report.dangers.map(warningNote)),
    hostLines(report, paint),
    report.machines === undefined || report.machines.length === 0 ? [] : machineTable(report.machines, paint),
    [
      nodeTable('frontends', report.frontends, room),
      nodeTable('backends', report.backends, room),
      nodeTable('compute_nodes', report.compute_nodes ?? [], room),
      mysqlTable(report.proxies ?? []),
      mysqlTable(report.tools ?? []),
    ].filter(table => table !== ''),
    logged(report.findings.map(finding => deviationNote(finding, report.cluster))),
    logged(report.diagnoses.map(diagnosisNote)),
    logged(postponedNotes(report.waiting)),
    logged(report.problems.map(problemNote)),
    report.advice.map(one => paint('dim', visible(one))),
    [
      ...(report.interruption === undefined ? [] : [visible(interruptionText(report.interruption))]),
      paint(isBad(report.outcome) ? 'red' : 'green', visible(verdict(report))),
    ],
  ];
  return `${blocks
    .filter(block => block.length > 0)
    .map(block => block.join('\n'))
    .join('\n\n')}\n`;
}

const impactLines = ({ waves }: RunReport): string[] => {
  const lines = waves.flatMap(({ title, impact }) => {
    const told = impactText(impact);
    return told.length === 0 ? [] : [`${title}: ${told.join('; ')}`];
  });
  const shown = lines.slice(0, WAVES).map(visible);
  if (lines.length === 0) return [];
  const more = lines.length > WAVES ? [`and ${lines.length - WAVES} waves more like these`] : [];
  return ['Down during each step, and what is left:', ...shown, ...more];
};

const WAVES = 12;

function clientLines({ waves }: RunReport): string[] {
  const noticed = clientText(waves).map(visible);
  return noticed.length === 0 ? [] : ['Clients notice this:', ...noticed];
}

/** The verification compares the cluster with these rows after the deploy. */
function rowLines({ rows }: RunReport): string[] {
  if (rows === null) return [];
  const changes = rows.changes.map(({ row, before, after }) => `${row}: ${before ?? 'no row'} → ${after ?? 'no row'}`);
  return ['Rows of the cluster, before and after:', ...changes.map(visible), restOfRows(rows)];
}

function hostLines({ hosts }: RunReport, paint: (style: Style, text: string) => string): string[] {
  const longest = Math.max(0, ...hosts.map(host => width(visible(host.address))));
  return hosts.map(({ address, outcome, services, why }) => {
    const word = paint(hostStyle[outcome], padded(hostWord(outcome), 14));
    const rest = [services.join(', '), why].filter(part => part !== '').map(visible);
    return `${padded(visible(address), longest)}  ${word} ${rest.join(': ')}`.trimEnd();
  });
}
