import { plural } from '#compiler/base/message-text.ts';
import type { Problem } from '../base/error.ts';
import type { Diagnosis } from '../diagnose/diagnosis.ts';
import type { Deviation } from '../planner/verify/deviation.ts';
import { addressRangesAsMarkdown } from './addresses.ts';
import { canarySection } from './canary-text.ts';
import { capacitySection } from './capacity-text.ts';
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
import { withoutFailedChecks } from './repeated-causes.ts';
import type { HostOutcome, RunReport, StepOutcome } from './run-report.ts';
import {
  hostOutcomeCountsText,
  hostOutcomeText,
  isFailedOutcome,
  stepDurationText,
} from './run-result.ts';
import { type JobPurpose, summaryOpening } from './summary-opening.ts';
import { ownFindings, unfinishedRunNotes } from './unfinished-notes.ts';

/**
 * Renders a run's report as a GitHub job summary: its result, problems, steps, hosts, and the FE and BE tables.
 * @param limit in bytes; longer text is cut between lines, with a note
 */
export function jobSummary(
  report: RunReport,
  limit = JOB_SUMMARY_LIMIT,
  purpose: JobPurpose = { kind: 'run' },
): string {
  const hasFailed = isFailedOutcome(report.outcome);
  const { why, actor, authorization } = report;
  const reasonLines =
    why === null ? [] : [`By ${escapeMarkdown(actor ?? 'somebody')}: ${escapeMarkdown(why)}`, ''];

  const sections = [
    allOrNothingPageSection(0, summaryOpening(report, purpose)),
    allOrNothingPageSection(0, reasonLines),
    allOrNothingPageSection(
      0,
      authorization === undefined ? [] : [escapeMarkdown(authorization), ''],
    ),
    allOrNothingPageSection(
      1,
      unfinishedRunNotes(report).flatMap(({ message, hint }) => [
        adviceAsMarkdown(`${message} ${hint}`.trimEnd()),
        '',
      ]),
    ),
    ...(hasFailed ? failureSections(report) : []),
    allOrNothingPageSection(
      1,
      report.interruption === undefined
        ? []
        : [escapeMarkdown(interruptionText(report.interruption)), ''],
    ),
    canarySection(report),
    postponedChangesBox(2, withoutFailedChecks(report, report.waiting)),
    alertBox('WARNING', 3, report.dangers.map(sentenceAsMarkdown)),
    ...(hasFailed
      ? []
      : [
          problemsSection(report.problems),
          diagnosesSection(report.diagnoses),
          findingsSection(ownFindings(report)),
        ]),
    ...logSections(report, limit),
    statementsSection(report),
    phaseTable(report.waves, report.steps),
    windowTable(report),
    ...(hasFailed
      ? [folded(plural(report.findings.length, 'finding'), findingsSection(report.findings))]
      : []),
    capacitySection(report),
    memberChangesTable(report.rows),
    hostsSection(report),
    stepsSection(report),
    ...nodeRowsSections(report),
    allOrNothingPageSection(
      6,
      report.advice.flatMap(advice => [adviceAsMarkdown(advice), '']),
    ),
    allOrNothingPageSection(1, footer(report)),
  ];

  return markdownPage(sections, limit, 'the log of this step has all');
}

function windowTable({ window }: RunReport): PageSection {
  const table = phaseTable(window?.waves ?? []);
  if (window === undefined || table.body.length === 0) return EMPTY_PAGE_SECTION;

  const opening = ['### In the restart window', '', escapeMarkdown(window.summary)];
  return { ...table, linesBefore: [...opening, ...table.linesBefore.slice(1)] };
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

function listSection(
  cutPriority: number,
  nounForLines: string,
  title: string,
  body: readonly string[],
): PageSection {
  return body.length === 0
    ? EMPTY_PAGE_SECTION
    : { cutPriority, nounForLines, linesBefore: [`### ${title}`, ''], body, linesAfter: [''] };
}

interface TableContent {
  readonly title: string;
  readonly names: readonly string[];
  readonly body: readonly string[];
}

function tableSection(
  cutPriority: number,
  nounForLines: string,
  { title, names, body }: TableContent,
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

const problemsSection = (problems: readonly Problem[]): PageSection =>
  listSection(2, 'problems', 'Problems', problems.map(problemNote).map(noteAsListItem));

const findingsSection = (findings: readonly Deviation[]): PageSection =>
  tableSection(4, 'findings', {
    title: 'Differences from cluster.yaml',
    names: ['Node', 'Kind', 'Expected', 'Found', 'What to do'],
    body: findings.map(({ node, kind, severity, expected, found, hint, ways_out }) =>
      markdownRow([
        escapeMarkdown(node ?? 'cluster'),
        severity === 'warning' ? `${kind} (warning)` : kind,
        ...[expected, found].map(sentenceAsMarkdown),
        adviceAsMarkdown(hint, ways_out),
      ]),
    ),
  });

function statementsSection({ statements = [] }: RunReport): PageSection {
  const [, open = '', ...body] = codeFence(statements, 'sql');
  const close = body.pop();
  if (close === undefined) return EMPTY_PAGE_SECTION;

  return {
    cutPriority: 9,
    nounForLines: 'statements',
    linesBefore: [open],
    body,
    linesAfter: [close, ''],
  };
}

/** A list, because a phone would show only the first columns of a table. */
const diagnosesSection = (diagnoses: RunReport['diagnoses']): PageSection =>
  listSection(
    3,
    'diagnoses',
    'Most likely causes',
    diagnoses.map(({ node, code, seen, cause, todo, ways_out }) =>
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
  const hosts = report.hosts.map(host =>
    ['applied', 'planned'].includes(host.outcome) ? { ...host, why: '' } : host,
  );

  const groups = Map.groupBy(hosts, ({ outcome, services, why }) =>
    JSON.stringify([outcome, services, why]),
  );
  const body = [...groups.values()].map(([{ address, outcome, services, why }, ...others]) =>
    markdownRow([
      addressRangesAsMarkdown([address, ...others.map(host => host.address)]),
      `${HOST_EMOJIS[outcome]} ${hostOutcomeText(outcome)}`,
      services.map(escapeMarkdown).join(', '),
      escapeMarkdown(why),
    ]),
  );

  const table = tableSection(5, 'hosts', {
    title: '',
    names: ['Host', 'Outcome', 'Services', 'Why'],
    body,
  });
  return folded(plural(hosts.length, 'host'), table);
}

const STEP_LABELS: Record<StepOutcome, string> = {
  planned: '📝 planned',
  running: '⏳ running',
  done: '✅ done',
  failed: '❌ failed',
  'not-begun': '⏹️ not begun',
};

function stepsSection({ steps }: RunReport): PageSection {
  const body = steps.map((step, index) =>
    markdownRow([
      String(index + 1),
      escapeMarkdown(step.title),
      escapeMarkdown(step.reason),
      STEP_LABELS[step.outcome],
      stepDurationText(step),
    ]),
  );

  const table = tableSection(6, 'steps', {
    title: '',
    names: ['#', 'Step', 'Why', 'Outcome', 'Took'],
    body,
  });
  return folded(`${plural(steps.length, 'step')}, with reasons and times`, table);
}

/** Returns the tables of nodes, proxies and monitoring. After a failure they are collapsed. */
function nodeRowsSections(report: RunReport): PageSection[] {
  const openingTag = isFailedOutcome(report.outcome) ? '<details>' : '<details open>';
  return [
    nodeRowsSection('SHOW FRONTENDS', 7, report.frontends, openingTag),
    nodeRowsSection('SHOW BACKENDS', 8, report.backends, openingTag),
    nodeRowsSection('SHOW COMPUTE NODES', 8, report.compute_nodes ?? [], openingTag),
    nodeRowsSection('For clients', 8, report.proxies ?? [], openingTag),
    nodeRowsSection('Monitoring', 8, report.tools ?? [], openingTag),
  ];
}

function nodeRowsSection(
  title: string,
  cutPriority: number,
  rows: RunReport['frontends'],
  openingTag: string,
): PageSection {
  if (rows.length === 0) return EMPTY_PAGE_SECTION;

  const names = healthColumns(rows);
  return {
    cutPriority,
    nounForLines: `rows of ${title}`,
    linesBefore: [
      openingTag,
      `<summary>${title}</summary>`,
      '',
      ...markdownHeader(names.map(escapeMarkdown)),
    ],
    body: rows.map(row => markdownRow(names.map(name => escapeMarkdown(row[name] ?? '')))),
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
  const notes = mergeNotes(failureReasons(report));
  if (notes.length === 0 && (report.assessment?.verdict.length ?? 0) > 0) return [];

  const first = notes.slice(0, UNFOLDED_PROBLEMS);
  const others = notes.slice(UNFOLDED_PROBLEMS);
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
        others.length === 0
          ? []
          : ['<details>', `<summary>${plural(others.length, 'more problem')}</summary>`, ''],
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
function causeOf(
  { places: [place], step, message }: Note,
  diagnoses: readonly Diagnosis[],
): Note | undefined {
  if (place === undefined) return undefined;

  const isNamed = (node: string): boolean =>
    node.startsWith(`${place}/`) && `${step} ${message}`.includes(node.slice(place.length + 1));
  const diagnosis = diagnoses.find(({ node }) => node === place || isNamed(node));
  return diagnosis === undefined ? undefined : diagnosisNote(diagnosis);
}
