import { plural } from '#compiler/diagnostics/message-text.ts';
import type { Problem } from '../base/error.ts';
import { groupBy } from '../base/group-by.ts';
import type { Diagnosis } from '../diagnose/diagnosis.ts';
import type { Deviation } from '../planner/verify/deviation.ts';
import { addressRangesAsMarkdown } from './addresses.ts';
import { adviceAsMarkdown, sentenceAsMarkdown } from './github-advice.ts';
import { interruptionText } from './interruption-text.ts';
import { logSections } from './log-sections.ts';
import {
  alertBox,
  allOrNothingPageSection,
  codeFence,
  EMPTY_PAGE_SECTION,
  escapeMarkdown,
  JOB_SUMMARY_LIMIT,
  markdownHeader,
  markdownPage,
  markdownRow,
  type PageSection,
  workflowRunLink,
} from './markdown.ts';
import { memberChangesTable } from './member-changes.ts';
import { healthColumns } from './node-table.ts';
import { diagnosisNote, mergeNotes, type Note, noteFromDeviation, problemNote } from './note.ts';
import { noteAsListItem, noteAsParagraphs, postponedChangesBox } from './note-renderers.ts';
import { phaseTable } from './phases.ts';
import type { HostOutcome, RunReport, StepOutcome } from './run-report.ts';
import { type JobPurpose, summaryOpening } from './summary-opening.ts';
import { ownFindings, unfinishedRunNotes } from './unfinished-notes.ts';
import { hostOutcomeCountsText, hostOutcomeText, isFailedOutcome, stepDurationText } from './verdict.ts';

/**
 * Renders a run's report as a GitHub job summary: its result, problems, steps, hosts, and the FE and BE tables.
 * @param limit in bytes; longer text is cut between lines, with a note
 */
export function jobSummary(
  report: RunReport,
  limit = JOB_SUMMARY_LIMIT,
  purpose: JobPurpose = { kind: 'run' },
): string {
  const bad = isFailedOutcome(report.outcome);
  const sections = [
    allOrNothingPageSection(0, summaryOpening(report, purpose)),
    allOrNothingPageSection(
      0,
      report.why === null
        ? []
        : [`By ${escapeMarkdown(report.actor ?? 'somebody')}: ${escapeMarkdown(report.why)}`, ''],
    ),
    allOrNothingPageSection(0, report.authorization === undefined ? [] : [escapeMarkdown(report.authorization), '']),
    allOrNothingPageSection(
      1,
      unfinishedRunNotes(report).flatMap(({ message, hint }) => [adviceAsMarkdown(`${message} ${hint}`.trimEnd()), '']),
    ),
    ...(bad ? failureSections(report) : []),
    allOrNothingPageSection(
      1,
      report.interruption === undefined ? [] : [escapeMarkdown(interruptionText(report.interruption)), ''],
    ),
    postponedChangesBox(2, report.waiting),
    alertBox('WARNING', 3, report.dangers.map(sentenceAsMarkdown)),
    ...(bad
      ? []
      : [problemsSection(report.problems), diagnosesSection(report.diagnoses), findingsSection(ownFindings(report))]),
    ...logSections(report, limit),
    statementsSection(report),
    phaseTable(report.waves, report.steps),
    ...(bad ? [folded(plural(report.findings.length, 'finding'), findingsSection(report.findings))] : []),
    memberChangesTable(report.rows),
    hostsSection(report),
    stepsSection(report),
    nodeRowsSection('SHOW FRONTENDS', 7, report.frontends, bad),
    nodeRowsSection('SHOW BACKENDS', 8, report.backends, bad),
    nodeRowsSection('SHOW COMPUTE NODES', 8, report.compute_nodes ?? [], bad),
    nodeRowsSection('For clients', 8, report.proxies ?? [], bad),
    nodeRowsSection('Monitoring', 8, report.tools ?? [], bad),
    allOrNothingPageSection(
      6,
      report.advice.flatMap(advice => [adviceAsMarkdown(advice), '']),
    ),
    allOrNothingPageSection(1, footer(report)),
  ];
  return markdownPage(sections, limit, 'the log of this step has all');
}

const folded = (title: string, section: PageSection): PageSection =>
  section.body.length === 0
    ? EMPTY_PAGE_SECTION
    : {
        ...section,
        linesBefore: [
          '<details>',
          `<summary>${title}</summary>`,
          '',
          ...section.linesBefore.filter(line => line.startsWith('|')),
        ],
        linesAfter: ['', '</details>', ''],
      };

function listSection(cutPriority: number, nounForLines: string, title: string, body: readonly string[]): PageSection {
  return body.length === 0
    ? EMPTY_PAGE_SECTION
    : { cutPriority, nounForLines, linesBefore: [`### ${title}`, ''], body, linesAfter: [''] };
}

function tableSection(
  cutPriority: number,
  nounForLines: string,
  title: string,
  names: readonly string[],
  body: readonly string[],
): PageSection {
  if (body.length === 0) return EMPTY_PAGE_SECTION;
  return {
    cutPriority,
    nounForLines,
    linesBefore: [`### ${title}`, '', ...markdownHeader(names)],
    body,
    linesAfter: [''],
  };
}

const problemsSection = (all: readonly Problem[]): PageSection =>
  listSection(2, 'problems', 'Problems', all.map(problemNote).map(noteAsListItem));

const findingsSection = (all: readonly Deviation[]): PageSection =>
  tableSection(
    4,
    'findings',
    'Differences from cluster.yaml',
    ['Node', 'Kind', 'Expected', 'Found', 'What to do'],
    all.map(({ node, kind, severity, expected, found, hint, ways_out }) =>
      markdownRow([
        escapeMarkdown(node ?? 'cluster'),
        severity === 'warning' ? `${kind} (warning)` : kind,
        ...[expected, found].map(sentenceAsMarkdown),
        adviceAsMarkdown(hint, ways_out),
      ]),
    ),
  );

function statementsSection({ statements = [] }: RunReport): PageSection {
  const [, open = '', ...body] = codeFence(statements, 'sql');
  const close = body.pop();
  if (close === undefined) return EMPTY_PAGE_SECTION;
  return { cutPriority: 9, nounForLines: 'statements', linesBefore: [open], body, linesAfter: [close, ''] };
}

/** A list, because a phone would show only the first columns of a table. */
const diagnosesSection = (all: RunReport['diagnoses']): PageSection =>
  listSection(
    3,
    'diagnoses',
    'Most likely causes',
    all.map(({ node, code, seen, cause, todo, ways_out }) =>
      [
        `- **${escapeMarkdown(node)}:** ${sentenceAsMarkdown(cause)} \`${code}\``,
        `Seen: ${escapeMarkdown(seen)}`,
        adviceAsMarkdown(todo, ways_out),
      ].join('<br>'),
    ),
  );

const HOST_EMOJIS: Record<HostOutcome, string> = {
  applied: '✅',
  unchanged: '➖',
  failed: '❌',
  'not-reached': '⏹️',
  maintenance: '🔧',
  planned: '📝',
};

/** Returns the collapsed table of hosts and their outcomes. Hosts with the same outcome share a row. */
function hostsSection(report: RunReport): PageSection {
  // The names of actions are internal, and the table of steps has their titles.
  const all = report.hosts.map(host => (['applied', 'planned'].includes(host.outcome) ? { ...host, why: '' } : host));
  const groups = groupBy(all, ({ outcome, services, why }) => JSON.stringify([outcome, services, why]));
  const body = [...groups.values()].map(([{ address, outcome, services, why }, ...others]) =>
    markdownRow([
      addressRangesAsMarkdown([address, ...others.map(host => host.address)]),
      `${HOST_EMOJIS[outcome]} ${hostOutcomeText(outcome)}`,
      services.map(escapeMarkdown).join(', '),
      escapeMarkdown(why),
    ]),
  );
  return folded(plural(all.length, 'host'), tableSection(5, 'hosts', '', ['Host', 'Outcome', 'Services', 'Why'], body));
}

const STEP_LABELS: Record<StepOutcome, string> = {
  planned: '📝 planned',
  running: '⏳ running',
  done: '✅ done',
  failed: '❌ failed',
  'not-begun': '⏹️ not begun',
};

const stepsSection = ({ steps: all }: RunReport): PageSection =>
  folded(
    `${plural(all.length, 'step')}, with reasons and times`,
    tableSection(
      6,
      'steps',
      '',
      ['#', 'Step', 'Why', 'Outcome', 'Took'],
      all.map((step, at) =>
        markdownRow([
          String(at + 1),
          escapeMarkdown(step.title),
          escapeMarkdown(step.reason),
          STEP_LABELS[step.outcome],
          stepDurationText(step),
        ]),
      ),
    ),
  );

function nodeRowsSection(
  statement: string,
  cutPriority: number,
  all: RunReport['frontends'],
  closed: boolean,
): PageSection {
  if (all.length === 0) return EMPTY_PAGE_SECTION;
  const names = healthColumns(all);
  return {
    cutPriority,
    nounForLines: `rows of ${statement}`,
    linesBefore: [
      closed ? '<details>' : '<details open>',
      `<summary>${statement}</summary>`,
      '',
      ...markdownHeader(names.map(escapeMarkdown)),
    ],
    body: all.map(one => markdownRow(names.map(name => escapeMarkdown(one[name] ?? '')))),
    linesAfter: ['', '</details>', ''],
  };
}

function footer({ mode, version, commit, run, plan_digest, counters }: RunReport): string[] {
  const facts = [
    escapeMarkdown(`${mode} of StarRocks ${version}`),
    commit === null ? null : escapeMarkdown(`commit ${commit}`),
    run === null ? null : `run ${workflowRunLink(run)}`,
    plan_digest === null ? null : escapeMarkdown(`plan ${plan_digest}`),
    ...Object.entries(counters).map(([name, count]) => escapeMarkdown(`${count} ${name}`)),
  ];
  return [`<sub>${facts.filter(fact => fact !== null).join(' · ')}</sub>`];
}

/** How many problems the summary shows openly. The rest go into a collapsed section. */
const UNFOLDED_PROBLEMS = 3;

/** Returns the first problems with cause, next action and log lines, and then the other problems, folded. */
function failureSections(report: RunReport): PageSection[] {
  const all = mergeNotes(failureReasons(report));
  if (all.length === 0 && (report.assessment?.verdict.length ?? 0) > 0) return [];

  const first = all.slice(0, UNFOLDED_PROBLEMS);
  const others = all.slice(UNFOLDED_PROBLEMS);
  const paragraphs = (note: Note) => noteAsParagraphs(note, causeOf(note, report.diagnoses));
  return [
    {
      cutPriority: 1,
      nounForLines: 'problems',
      linesBefore: ['> [!CAUTION]'],
      body: first.map(note => `> ${paragraphs(note).join('\n> \n> ')}`),
      linesAfter: [
        '',
        ...first.flatMap(({ detail }) => codeFence(detail)),
        '',
        `${hostOutcomeCountsText(report)}.`,
        '',
      ],
    },
    {
      cutPriority: 2,
      nounForLines: 'problems',
      linesBefore:
        others.length === 0 ? [] : ['<details>', `<summary>${plural(others.length, 'more problem')}</summary>`, ''],
      body: others.map(note => `- ${paragraphs(note).join(' ')}`),
      linesAfter: others.length === 0 ? [] : ['', '</details>', ''],
    },
  ];
}

/** Returns why a run failed: its problems or, if it has none, the errors that the final check of the cluster found. */
function failureReasons(report: RunReport): Note[] {
  if (report.problems.length > 0) return report.problems.map(problemNote);
  return ownFindings(report)
    .filter(({ severity }) => severity === 'error')
    .map(finding => ({ ...noteFromDeviation(finding, 'The cluster'), code: 'E_VERIFY' }));
}

/**
 * Finds the diagnosis that explains a note. The diagnosis of a single node counts only if the note names that node's
 * service, because other nodes on the machine may fail for other reasons.
 */
function causeOf({ places: [place], step, message }: Note, diagnoses: readonly Diagnosis[]): Note | undefined {
  if (place === undefined) return undefined;
  const isNamed = (node: string): boolean =>
    node.startsWith(`${place}/`) && `${step} ${message}`.includes(node.slice(place.length + 1));
  const diagnosis = diagnoses.find(({ node }) => node === place || isNamed(node));
  return diagnosis === undefined ? undefined : diagnosisNote(diagnosis);
}
