import { plural } from '#compiler/diagnostics/counted.ts';
import { causeText, type Diagnosis } from '../diagnose/diagnosis.ts';
import { gist, withoutNumbers } from '../diagnose/excerpt.ts';
import { withoutStamp } from '../diagnose/log-lines.ts';
import type { Problem } from '../error.ts';
import type { Review } from '../review/review.ts';
import { span } from '../verify/time-span.ts';
import { addressAt } from './address-in-text.ts';
import { addressRange } from './address-range.ts';
import { type Colour, type Style, styled } from './colour.ts';
import { clientText } from './impact-text.ts';
import { interruptionText } from './interruption-text.ts';
import { type MachineState, machineTable } from './machine-table.ts';
import { phases } from './phases.ts';
import { plannedStep } from './planned-step.ts';
import { stopsAll } from './question.ts';
import type { RunReport, WaveReport } from './run-report.ts';
import { alsoOn, sameProblems } from './same-problems.ts';
import { isBad, verdict } from './verdict.ts';
import { marked, wrapped } from './wrapped.ts';

/** Lines of the smallest terminal, without those that a question and the next prompt take. */
const LINES = 21;
const PHASES = 6;
/** Lines of the screen for the details of one problem, and for one line of them. */
const DETAIL = 6;
const ONE_DETAIL = 3;

type Mark = 'bad' | 'warning' | 'fact';

/** Something that a person has to know. */
interface Note {
  readonly mark: Mark;
  readonly text: string;
  /** The advice; '' if the text gives it. */
  readonly todo: string;
  /** Lines of logs that explain it. */
  readonly detail: readonly string[];
}

const MARKS: Record<Mark, readonly [string, Style]> = {
  bad: ['✗', 'red'],
  warning: ['!', 'yellow'],
  fact: ['·', 'dim'],
};

interface Page {
  readonly answer: string;
  /** [] once a step has run. */
  readonly waves: readonly WaveReport[];
  readonly machines: readonly MachineState[];
  /** The most important first: the last ones may not fit. */
  readonly notes: readonly Note[];
  /** Where everything stands that is left out here. */
  readonly more: string;
}

/** Returns a run on one screen of 80 × 24: the answer, what a person has to know, and where to read more. */
export function screen(report: RunReport, colour: Colour): string {
  const { waves, steps, machines = [] } = report;
  const hasRun = steps.some(({ started }) => started !== null);
  const plan = hasRun || machines.length > 0 ? [] : waves;
  return rendered(
    {
      answer: verdict(report),
      waves: plan,
      machines,
      notes: notesOf(report, plan),
      more: '--details shows every step, machine and row.',
    },
    isBad(report.outcome) ? 'red' : 'bold',
    colour,
  );
}

/** The same for a change that no machine has been asked about. */
export function reviewScreen({ cluster, headline, ...review }: Review, colour: Colour): string {
  const waves = review.waves.map(wave => ({ ...wave, steps: wave.steps.map(plannedStep) }));
  const notes = [
    ...sharedNotes('bad', review.problems),
    ...sharedNotes('warning', review.waiting),
    ...review.dangers.map(text => note('warning', text)),
    ...effectsOf(waves),
  ];
  const page = { answer: `${cluster}: ${headline}.`, waves, machines: [], notes, more: '' };
  return rendered(page, review.problems.length > 0 ? 'red' : 'bold', colour);
}

const note = (mark: Mark, text: string, todo = '', detail: readonly string[] = []): Note => ({
  ...{ mark, text, todo, detail },
});

/** Tells the same trouble of several machines once. */
const sharedNotes = (mark: Mark, problems: RunReport['problems']): Note[] =>
  sameProblems(problems).map(({ problem: { code, message, hint, detail }, hosts }) => {
    return note(mark, `${located(message, hosts)} ${code}`, hint, detail);
  });

function located(text: string, hosts: readonly string[]): string {
  const [host, ...others] = hosts;
  if (host === undefined) return text;
  return addressAt(text, host) < 0 ? `${addressRange(hosts)}: ${text}` : alsoOn(text, others);
}

const effectsOf = (waves: readonly WaveReport[]): Note[] => {
  const failures = [...new Set(waves.flatMap(({ impact }) => impact?.next_failure ?? []))];
  // One wave may risk what another one risks besides more.
  const isPart = (text: string) => (other: string) =>
    other !== text && other.toLowerCase().includes(text.toLowerCase().replace(/\.$/, ''));
  return [...failures.filter(text => !failures.some(isPart(text))), ...clientText(waves)].map(text =>
    note('warning', text),
  );
};

/** The first cause of each node is the most likely one. */
const mostLikely = (all: RunReport['diagnoses']): RunReport['diagnoses'] =>
  all.filter(({ node }, at) => all.findIndex(other => other.node === node) === at);

/** Nodes share a note if the same was seen of them. The cause of a whole machine says itself what was seen. */
function asProblem({ node, seen, cause, todo }: Diagnosis): Problem {
  const [host = node, service] = node.split('/');
  const sign = service === undefined ? [] : [withoutStamp(seen)];
  const message = service === undefined ? causeText({ seen, cause }) : cause;
  return { code: 'E_VERIFY', host, step: withoutNumbers(sign.join()), message, hint: todo, detail: sign };
}

const UNCOMMITTED = 'This change is in no commit: the next deploy from main takes it back.';

function notesOf(report: RunReport, plan: readonly WaveReport[]): Note[] {
  const { diagnoses, findings, headline, waiting = [], machines } = report;
  const causes = sameProblems(mostLikely(diagnoses).map(asProblem));
  const told = new Set(causes.flatMap(({ hosts }) => hosts));
  const isTold = (host: string | null): boolean => host !== null && told.has(host);
  // That no FE leads is what the lost majority causes, or the stop of all FEs.
  const isStopped =
    diagnoses.some(({ code }) => code === 'D_STOPPED') &&
    machines?.every(({ fe }) => fe === null || fe === 'down') === true;
  const isToldByCause = isStopped || diagnoses.some(({ code }) => code === 'D_QUORUM_LOST');
  const differing = findings
    .filter(({ node, kind }) => !isTold(node?.split('/')[0] ?? null) && !(isToldByCause && kind === 'unknown'))
    .map(({ node, severity, expected, found, hint }) =>
      note(
        severity === 'error' ? 'bad' : 'warning',
        `${node ?? 'The cluster'}: expected ${expected}, found ${found}.`,
        hint,
      ),
    );
  return [
    ...(report.uncommitted === true && plan.length > 0 ? [note('warning', UNCOMMITTED)] : []),
    ...causes.map(({ problem, hosts }) =>
      note('bad', located(problem.message, [...new Set(hosts)]), problem.hint, problem.detail),
    ),
    ...sharedNotes(
      'bad',
      // Only a problem has the log of a failed step.
      report.problems.filter(({ host, detail = [] }) => !isTold(host) || detail.length > 0),
    ),
    ...differing.filter(({ mark }) => mark === 'bad'),
    ...(machines !== undefined && headline !== undefined ? [note('warning', `A deploy ${headline}.`)] : []),
    ...sharedNotes(
      'warning',
      waiting.filter(({ host }) => !isTold(host)),
    ),
    ...report.dangers.map(text => note('warning', text)),
    // The question says it.
    ...(stopsAll(report) ? [] : effectsOf(plan)),
    ...differing.filter(({ mark }) => mark === 'warning'),
    ...(report.interruption === undefined ? [] : [note('fact', interruptionText(report.interruption))]),
    ...report.advice.map(text => note('fact', text)),
  ];
}

function rendered({ answer, waves, machines, notes, more }: Page, style: Style, colour: Colour): string {
  const paint = (one: Style, text: string) => styled(colour, one, text);
  const fixed = [
    first(4, wrapped(`${answer}${timeOf(waves)}`, 0)).map(line => paint(style, line)),
    first(PHASES + 2, phaseLines(waves)),
    machines.length === 0 ? [] : first(12, machineTable(machines, paint)),
  ].filter(lines => lines.length > 0);
  let room = LINES - fixed.flat().length - fixed.length - 2;
  const shown: string[][] = [];
  for (const one of notes) {
    const lines = noteLines(one, paint);
    if (shown.length > 0 && lines.length > room) break;
    shown.push(lines.slice(0, room));
    room -= lines.length;
  }
  const left = notes.length - shown.length;
  const rest = [left === 0 ? '' : `${left} more to know. `, more].join('');
  return `${[...fixed, shown.flat(), rest === '' ? [] : [paint('dim', rest)]]
    .filter(lines => lines.length > 0)
    .map(lines => lines.join('\n'))
    .join('\n\n')}\n`;
}

/** A longer text would hide what comes after it. */
const first = (count: number, lines: readonly string[]): readonly string[] =>
  lines.length <= count ? lines : [...lines.slice(0, count - 1), '…'];

function noteLines({ mark, text, todo, detail }: Note, paint: (style: Style, text: string) => string): string[] {
  const [sign, tint] = MARKS[mark];
  const next = todo === '' ? [] : wrapped(todo, 2);
  return [...marked(paint(tint, sign), text), ...[...detailLines(detail), ...next].map(line => paint('dim', line))];
}

/** Shows fewer lines rather than parts of lines: the cause often stands at the end of one. */
function detailLines(detail: readonly string[]): string[] {
  const shown: string[][] = [];
  for (const line of gist(detail)) {
    const [head = '', ...rest] = first(ONE_DETAIL, wrapped(withoutStamp(line).trim(), 4));
    if (shown.flat().length + 1 + rest.length > DETAIL) break;
    shown.push([`  | ${head.trimStart()}`, ...rest.map(part => `    ${part.trimStart()}`)]);
  }
  const left = detail.length - shown.length;
  return [...shown.flat(), ...(left > 0 ? [`  | … ${plural(left, 'more line')}`] : [])];
}

function phaseLines(waves: readonly WaveReport[]): string[] {
  const all = phases(waves);
  const lines = all.slice(0, PHASES).flatMap(({ what, hosts }, at) => {
    const where = hosts.length < 2 ? '' : `: ${addressRange(hosts)}`;
    const [first = '', ...rest] = wrapped(`${what}${where}`, 5);
    return [`  ${at + 1}. ${first.trimStart()}`, ...rest];
  });
  return all.length > PHASES ? [...lines, `  … and ${all.length - PHASES} more`] : lines;
}

/** Uploads and pulls are not included: nobody can predict their time. */
function timeOf(waves: readonly WaveReport[]): string {
  const all = phases(waves);
  if (all.length === 0) return '';
  const seconds = all.map(phase => phase.seconds);
  // A step without an estimate makes the sum unknown.
  if (seconds.includes(null)) return '';
  const sum = seconds.reduce<number>((all, one) => all + (one ?? 0), 0);
  return ` Takes about ${span(Math.ceil(sum / 10) * 10)}.`;
}
