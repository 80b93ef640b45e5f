import { plural } from '#compiler/diagnostics/counted.ts';
import type { Problem } from '../error.ts';
import { groupBy } from '../group-by.ts';
import type { Deviation } from '../verify/deviation.ts';
import { addressCell } from './address-range.ts';
import { failure } from './failure-lead.ts';
import { interruptionText } from './interruption-text.ts';
import { keyColumns } from './key-columns.ts';
import {
  alerts,
  block,
  escaped,
  head,
  NO_SECTION,
  page,
  row,
  runLink,
  type Section,
  SUMMARY_LIMIT,
} from './markdown.ts';
import { problemNote } from './note.ts';
import { noteAsListItem, postponedBox } from './note-markdown.ts';
import { phaseTable } from './phase-table.ts';
import { rowTable } from './row-table.ts';
import type { HostOutcome, RunReport, StepOutcome } from './run-report.ts';
import { failureTitle, hostWord, isBad, took, verdict } from './verdict.ts';

/**
 * Returns the run as GitHub markdown: the verdict, the reasons, the steps, the hosts, and the FE and BE tables.
 * @param limit in bytes; longer text is cut between lines, with a note
 */
export function summary(report: RunReport, limit = SUMMARY_LIMIT): string {
  const bad = isBad(report.outcome);
  const sections = [
    block(0, [`## ${markOf(report)} ${escaped(bad ? failureTitle(report) : verdict(report))}`, '']),
    block(0, report.why === null ? [] : [`By ${escaped(report.actor ?? 'somebody')}: ${escaped(report.why)}`, '']),
    ...(bad ? failure(report) : []),
    block(1, report.interruption === undefined ? [] : [escaped(interruptionText(report.interruption)), '']),
    postponedBox(2, report.waiting),
    alerts('WARNING', 3, report.dangers),
    ...(bad ? [] : [problems(report.problems), diagnoses(report.diagnoses), findings(report.findings)]),
    phaseTable(report.waves, report.steps),
    ...(bad ? [folded(plural(report.findings.length, 'finding'), findings(report.findings))] : []),
    rowTable(report.rows),
    hosts(report),
    steps(report),
    rows('SHOW FRONTENDS', 7, report.frontends, bad),
    rows('SHOW BACKENDS', 8, report.backends, bad),
    rows('SHOW COMPUTE NODES', 8, report.compute_nodes ?? [], bad),
    rows('For clients', 8, report.proxies ?? [], bad),
    rows('Monitoring', 8, report.tools ?? [], bad),
    block(
      6,
      report.advice.flatMap(one => [escaped(one), '']),
    ),
    block(1, footer(report)),
  ];
  return page(sections, limit, 'the log of this step has all');
}

/** Returns the emoji of the heading. A plan gets 📝, as in the comment on a pull request. */
function markOf({ outcome, waiting, steps }: RunReport): string {
  if (isBad(outcome)) return '❌';
  if (waiting !== undefined) return '⏸️';
  return outcome === 'differs' && steps.some(step => step.outcome === 'planned') ? '📝' : '✅';
}

const folded = (title: string, section: Section): Section =>
  section.body.length === 0
    ? NO_SECTION
    : {
        ...section,
        before: [
          '<details>',
          `<summary>${title}</summary>`,
          '',
          ...section.before.filter(line => line.startsWith('|')),
        ],
        after: ['', '</details>', ''],
      };

function list(rank: number, lines: string, title: string, body: readonly string[]): Section {
  return body.length === 0 ? NO_SECTION : { rank, lines, before: [`### ${title}`, ''], body, after: [''] };
}

function table(rank: number, lines: string, title: string, names: readonly string[], body: readonly string[]): Section {
  if (body.length === 0) return NO_SECTION;
  return { rank, lines, before: [`### ${title}`, '', ...head(names)], body, after: [''] };
}

const problems = (all: readonly Problem[]): Section =>
  list(2, 'problems', 'Problems', all.map(problemNote).map(noteAsListItem));

const findings = (all: readonly Deviation[]): Section =>
  table(
    4,
    'findings',
    'Differences from cluster.yaml',
    ['Node', 'Kind', 'Expected', 'Found', 'What to do'],
    all.map(({ node, kind, severity, expected, found, hint }) =>
      row([
        escaped(node ?? 'cluster'),
        severity === 'warning' ? `${kind} (warning)` : kind,
        ...[expected, found, hint].map(escaped),
      ]),
    ),
  );

const diagnoses = (all: RunReport['diagnoses']): Section =>
  table(
    3,
    'diagnoses',
    'Most likely causes',
    ['Node', 'Seen', 'Cause', 'What to do'],
    all.map(({ node, code, seen, cause, todo }) =>
      row([`${escaped(node)}<br>\`${code}\``, escaped(seen), escaped(cause), `**${escaped(todo)}**`]),
    ),
  );

const hostMark: Record<HostOutcome, string> = {
  applied: '✅',
  unchanged: '➖',
  failed: '❌',
  'not-reached': '⏹️',
  maintenance: '🔧',
  planned: '📝',
};

/** Hosts with the same outcome share a row. */
function hosts({ hosts: all }: RunReport): Section {
  const groups = groupBy(all, ({ outcome, services, why }) => JSON.stringify([outcome, services, why]));
  const body = [...groups.values()].map(([{ address, outcome, services, why }, ...others]) =>
    row([
      addressCell([address, ...others.map(host => host.address)]),
      `${hostMark[outcome]} ${hostWord(outcome)}`,
      services.map(escaped).join(', '),
      escaped(why),
    ]),
  );
  return folded(plural(all.length, 'host'), table(5, 'hosts', '', ['Host', 'Outcome', 'Services', 'Why'], body));
}

const stepMark: Record<StepOutcome, string> = {
  planned: '📝 planned',
  running: '⏳ running',
  done: '✅ done',
  failed: '❌ failed',
  'not-begun': '⏹️ not begun',
};

const steps = ({ steps: all }: RunReport): Section =>
  folded(
    `${plural(all.length, 'step')}, with reasons and times`,
    table(
      6,
      'steps',
      '',
      ['#', 'Step', 'Why', 'Outcome', 'Took'],
      all.map((step, at) =>
        row([String(at + 1), escaped(step.title), escaped(step.reason), stepMark[step.outcome], took(step)]),
      ),
    ),
  );

function rows(statement: string, rank: number, all: RunReport['frontends'], closed: boolean): Section {
  if (all.length === 0) return NO_SECTION;
  const names = keyColumns(all);
  return {
    rank,
    lines: `rows of ${statement}`,
    before: [
      closed ? '<details>' : '<details open>',
      `<summary>${statement}</summary>`,
      '',
      ...head(names.map(escaped)),
    ],
    body: all.map(one => row(names.map(name => escaped(one[name] ?? '')))),
    after: ['', '</details>', ''],
  };
}

function footer({ mode, version, commit, run, plan_digest, counters }: RunReport): string[] {
  const facts = [
    escaped(`${mode} of StarRocks ${version}`),
    commit === null ? null : escaped(`commit ${commit}`),
    run === null ? null : `run ${runLink(run)}`,
    plan_digest === null ? null : escaped(`plan ${plan_digest}`),
    ...Object.entries(counters).map(([name, count]) => escaped(`${count} ${name}`)),
  ];
  return [`<sub>${facts.filter(fact => fact !== null).join(' · ')}</sub>`];
}
