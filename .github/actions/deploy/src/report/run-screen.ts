import { quoteCommand } from '#compiler/base/command-text.ts';
import { joinWithAnd } from '#compiler/base/message-text.ts';
import { type ColourMode, styledText } from '#compiler/base/styled-text.ts';
import { metadataObstacle } from '#compiler/releases/upgrade-path.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { VERB_DESCRIPTIONS } from '../base/verbs.ts';
import { areAllFrontendsDown } from '../diagnose/assessment/machine-states.ts';
import { causeText, type Diagnosis, isBlockedMachine } from '../diagnose/diagnosis.ts';
import { withoutLogPrefix, withoutNumbers } from '../diagnose/logs.ts';
import { isOutage } from '../planner/plan/impact.ts';
import type { Review } from '../planner/review/review.ts';
import { type Deviation, isAboutHostOf, isUnreadFact } from '../planner/verify/deviation.ts';
import { roughDuration } from '../planner/verify/time-span.ts';
import type { StepAction } from '../planner/world/step.ts';
import { addressRangeText } from './addresses.ts';
import { canaryRatingLines } from './canary-text.ts';
import { capacityLines } from './capacity-text.ts';
import { briefInterruptionText } from './interruption-text.ts';
import { machineTable } from './machine-table.ts';
import { followsFromNewAddress } from './new-address.ts';
import {
  avoidRepeatingHostInNote,
  diagnosisNote,
  mergedFindingNotes,
  mergedProblemNotes,
  mergeNotes,
  type Note,
  noticeNote,
  postponedChangeNotes,
  splitNodeKey,
  warningNote,
} from './note.ts';
import {
  changesAccounts,
  describeImpactOnClients,
  groupWavesIntoPhases,
  toWaveReport,
} from './phases.ts';
import { isRepeatedByProblem, withoutFailedChecks } from './repeated-causes.ts';
import type { RunReport, WaveReport } from './run-report.ts';
import {
  hasBegunSteps,
  isFailedOutcome,
  isPlanRefused,
  isVerdictTheResult,
  runHeadlines,
  warningsBesideHeadline,
} from './run-result.ts';
import { renderScreen, type ScreenContent, type TerminalSize } from './screen-layout.ts';
import { firstLines, wrapText, wrapWithHangingIndent } from './terminal-text.ts';
import { uncommittedNotes } from './uncommitted.ts';
import { ownFindings, unfinishedRunNotes } from './unfinished-notes.ts';

const MAX_PHASES = 6;

/** Renders a run's report for one screen of a terminal: the result, and the most important notes. */
export function renderRunSummaryScreen(
  report: RunReport,
  colour: ColourMode,
  terminal: TerminalSize = {},
): string {
  const { waves, statements } = report;
  const isPlan = isOpenPlan(report);
  const plan = isPlan ? waves : [];

  // A script may be longer than the screen, so it comes first, and only once: when a deploy has made it necessary.
  const script =
    hasBegunSteps(report) && statements !== undefined
      ? `${statements.map(escapeControlCharacters).join('\n')}\n\n`
      : '';
  const stopsNodes = plan.some(({ impact }) => impact?.is_routine === true);

  const screen = renderScreen(
    {
      ...planContent([...runHeadlines(report), ...planBelowVerdict(report, plan)], plan),
      isPlan,
      machineTable: machineTable(report, (style, text) => styledText(colour, style, text)),
      windowLines:
        VERB_DESCRIPTIONS[report.mode].isPreview || report.mode === 'deploy'
          ? windowLines(report)
          : [],
      canary: splitCanaryLines(canaryRatingLines(report)),
      capacity: capacityLines(report, 'screen'),
      notes: runNotes(report, plan),
      whereToFindMore: stopsNodes
        ? '--details shows each step, and what one more failure would cost.'
        : '',
    },
    isFailedOutcome(report.outcome) ? 'red' : 'bold',
    colour,
    terminal,
  );
  return `${script}${screen}`;
}

/** The figures begin with their header, which is the first indented line. */
function splitCanaryLines(lines: readonly string[]): NonNullable<ScreenContent['canary']> {
  const header = lines.findIndex(line => line.startsWith(' '));
  const end = header < 0 ? lines.length : header;
  return { rating: lines.slice(0, end), figures: lines.slice(end) };
}

/** A verdict does not introduce the steps that `drift` lists below it. */
const planBelowVerdict = (report: RunReport, plan: readonly WaveReport[]): string[] =>
  plan.length > 0 && isVerdictTheResult(report)
    ? [`A deploy ${report.headline ?? 'takes these steps'}.`]
    : [];

/** Whether the report proposes steps that can still be taken. */
const isOpenPlan = (report: RunReport): boolean =>
  report.steps.length > 0 &&
  !hasBegunSteps(report) &&
  (report.machines ?? []).length === 0 &&
  !(isFailedOutcome(report.outcome) && isPlanRefused(report));

/**
 * Leaves out the warnings that the person has read in the plan.
 * @param plan the dry run before this one; null if there was none
 */
export function withoutWarningsOfPlan(report: RunReport, plan: RunReport | null): RunReport {
  if (plan === null || !isOpenPlan(plan)) return report;

  // Once the run has begun, a warning may come without the advice that followed it in the plan.
  const isNew = (danger: string): boolean => plan.dangers.every(read => !read.startsWith(danger));
  const uncommitted = report.uncommitted === true && plan.uncommitted !== true;
  return { ...report, uncommitted, dangers: report.dangers.filter(isNew) };
}

/**
 * Renders the result of `review`, a plan that is made without contacting any machine, for an 80 × 24 terminal.
 * @param base names the commit with which the review has compared
 */
export function renderReviewSummaryScreen(
  { clusterName, headline, ...review }: Review,
  colour: ColourMode,
  base: string,
): string {
  const waves = review.waves.map(toWaveReport);
  const notes = [
    ...mergedProblemNotes(review.problems),
    ...postponedChangeNotes(review.postponed),
    ...review.dangers.map(warningNote),
    ...effectNotes(waves),
  ];

  const content = {
    ...planContent([`${clusterName}: ${headline}.`], waves),
    isPlan: true,
    machineTable: [],
    notes,
    whereToFindMore: `Compared with ${base}.`,
  };
  return renderScreen(content, review.problems.length > 0 ? 'red' : 'bold', colour);
}

/** Warns of the nodes that the cluster cannot spare, and once of all that its clients notice. */
function effectNotes(waves: readonly WaveReport[]): Note[] {
  const failures = [
    ...new Set(
      waves.flatMap(({ impact }) => (impact?.is_routine ? [] : (impact?.next_failure ?? []))),
    ),
  ];

  // Drop a warning whose text is contained in another, longer warning.
  const isPartOfAnother = (text: string): boolean =>
    failures.some(
      longer =>
        longer !== text && longer.toLowerCase().includes(text.toLowerCase().replace(/\.$/, '')),
    );

  const noticed = describeImpactOnClients(waves);
  return [
    ...failures.filter(text => !isPartOfAnother(text)).map(warningNote),
    ...(noticed.length === 0 ? [] : [warningNote(noticed.join(' '))]),
  ];
}

/** Keeps only the first diagnosis of each node, which is its most likely cause, unless the whole cluster has that cause. */
const mostLikelyCauses = (diagnoses: RunReport['diagnoses']): RunReport['diagnoses'] =>
  diagnoses
    .filter(
      ({ node }, index) => diagnoses.findIndex(diagnosis => diagnosis.node === node) === index,
    )
    .filter(
      ({ node, cause }, _, kept) =>
        node === 'cluster' ||
        !kept.some(other => other.node === 'cluster' && other.cause === cause),
    );

/**
 * Turns a diagnosis into a short note without a code. If the diagnosis is about the whole machine, the message says what
 * was seen, and the note has no detail lines, except those that name blocked ports.
 */
function briefCause(diagnosis: Diagnosis): Note {
  const note = { ...diagnosisNote(diagnosis), code: null };
  return splitNodeKey(diagnosis.node).service === null && !isBlockedMachine(diagnosis)
    ? { ...note, message: causeText(diagnosis), detail: [] }
    : { ...note, detail: note.detail.map(withoutLogPrefix) };
}

/** Begins a note with its nodes, such as `FE and BE on 10.0.0.11–13`, because a cause calls its node only "it". */
function withNodesNamed(note: Note): Note {
  const nodes = note.places.map(splitNodeKey);
  if (nodes.some(({ service }) => service === null))
    return avoidRepeatingHostInNote({ ...note, places: nodes.map(({ host }) => host) });

  const kinds = [...Map.groupBy(nodes, ({ service }) => service ?? '')].map(([service, group]) => ({
    name: /^starrocks-(fe|be|cn)$/.exec(service)?.[1]?.toUpperCase() ?? service,
    hosts: addressRangeText(group.map(({ host }) => host)),
  }));

  const named = [...Map.groupBy(kinds, ({ hosts }) => hosts)].map(
    ([hosts, group]) => `${joinWithAnd(group.map(({ name }) => name))} on ${hosts}`,
  );
  return { ...note, places: [], message: `${named.join('; ')}: ${note.message}` };
}

/** The steps that end a difference which a change of cluster.yaml has made. */
const ACTIONS_BY_DIFFERENCE: Partial<Record<Deviation['kind'], readonly StepAction[]>> = {
  missing: ['add', 'join'],
  stranger: ['drain', 'drop'],
  'wrong-role': ['convert'],
  'wrong-version': ['upgrade', 'downgrade'],
};

/** Whether the finding only says that a change is not deployed yet. The screen names that change instead. */
const isUndeployedChange = ({ machines, waves }: RunReport, finding: Deviation): boolean =>
  machines !== undefined &&
  finding.severity === 'warning' &&
  waves
    .flatMap(({ steps }) => steps)
    .some(
      step =>
        ACTIONS_BY_DIFFERENCE[finding.kind]?.includes(step.action) && isAboutHostOf(finding)(step),
    );

/** Whether a diagnosis is about the machine or about one of its nodes. */
const isDiagnosedHost = ({ diagnoses }: RunReport, host: string | null): boolean =>
  diagnoses.some(
    diagnosis => splitNodeKey(diagnosis.node).host === host && !isBlockedMachine(diagnosis),
  );

/** Returns the notes of the findings that neither a diagnosis nor the plan explains. */
function unexplainedFindingNotes(report: RunReport): Note[] {
  const { diagnoses, machines } = report;

  // If the FEs lost their quorum or were all stopped, that diagnosis explains the missing leader, so it needs no note.
  const areFrontendsStopped =
    diagnoses.some(({ code }) => code === 'D_STOPPED') &&
    machines !== undefined &&
    areAllFrontendsDown(machines);
  const isLeaderExplained =
    areFrontendsStopped ||
    diagnoses.some(({ code }) => code === 'D_QUORUM_LOST' || code === 'D_MAJORITY_LOST');

  const clusterCause = diagnoses.find(({ node }) => node === 'cluster');
  const findings = ownFindings(report)
    .filter(({ node }) => node === null || !isDiagnosedHost(report, splitNodeKey(node).host))
    .filter(({ node, kind }) => node !== null || kind !== clusterCause?.check)
    .filter(finding => !isRepeatedByProblem(finding, report))
    .filter(finding => !followsFromNewAddress(report, finding))
    .filter(
      finding =>
        !(isLeaderExplained && finding.kind === 'unknown') && !isUndeployedChange(report, finding),
    );

  // An unread fact has no repair but another look, so it must not push a table off the screen.
  return [
    ...mergedFindingNotes(
      findings.filter(finding => !isUnreadFact(finding)),
      'The cluster',
    ),
    ...mergedFindingNotes(findings.filter(isUnreadFact), 'The cluster').map(
      (note): Note => ({ ...note, severity: 'notice' }),
    ),
  ];
}

/** Returns the notes of a run's screen, the most important first. */
function runNotes(report: RunReport, plan: readonly WaveReport[]): Note[] {
  const { diagnoses, headline, waiting = [], machines, steps } = report;
  const isDiagnosed = (host: string | null): boolean => isDiagnosedHost(report, host);

  // Merge the diagnoses of several nodes only if their evidence (`detail`) is the same, apart from numbers.
  const causes = mergeNotes(mostLikelyCauses(diagnoses).map(briefCause), ({ detail }) =>
    withoutNumbers(detail.join()),
  );
  const deviations = unexplainedFindingNotes(report);
  const deviationsOf = (level: Note['severity']): Note[] =>
    deviations.filter(({ severity }) => severity === level);

  // Skip problems of diagnosed machines, except those with detail lines, which have the log of a node.
  const problems = report.problems
    .filter(({ host, detail = [] }) => !isDiagnosed(host) || detail.length > 0)
    // A refusal may repeat the failure of a health check.
    .filter(({ message }) =>
      diagnoses.every(({ check, seen }) => check === undefined || seen !== message),
    );
  // A diagnosis sees only what a failed step has left behind, so the step's own error comes before it.
  const failedTitles = new Set(
    steps.flatMap(({ title, outcome }) => (outcome === 'failed' ? title : [])),
  );
  const problemsOfFailedSteps = report.problems.filter(
    problem => failedTitles.has(problem.step ?? '') && !problems.includes(problem),
  );

  // The person has just watched the run that has stopped here.
  const unfinished = hasBegunSteps(report) ? [] : unfinishedRunNotes(report);

  return [
    ...uncommittedNotes(report),
    ...mergedProblemNotes(problemsOfFailedSteps),
    ...unfinished.map(note => ({ ...note, detail: [] })),
    ...causes.map(withNodesNamed),
    ...mergedProblemNotes(problems),
    ...deviationsOf('error'),
    ...postponedChangeNotes(
      withoutFailedChecks(report, waiting).filter(
        ({ host, message }) =>
          !isDiagnosed(host) && diagnoses.every(({ seen }) => seen !== message),
      ),
    ),
    ...warningsBesideHeadline(report).map(warningNote),
    // Leave out the effects of stopping the whole cluster, because the confirmation question names them.
    ...(stopsWholeCluster(report) ? [] : effectNotes(plan)),
    ...deviationsOf('warning'),
    ...(machines !== undefined && headline !== undefined
      ? [noticeNote(`A deploy ${headline}.`)]
      : []),
    ...deviationsOf('notice'),
    ...(report.interruption === undefined
      ? []
      : [noticeNote(briefInterruptionText(report.interruption))]),
    ...report.advice.map(noticeNote),
  ];
}

/** Returns the headlines, which end with the duration of these waves, and the list of their phases. */
const planContent = (
  headlines: readonly string[],
  waves: readonly WaveReport[],
): Pick<ScreenContent, 'headlines' | 'phases'> => ({
  headlines: headlines.with(-1, `${headlines.at(-1)}${durationSentence(waves)}`),
  // A person must see every loss of an account before agreeing to it.
  phases: changesAccounts(waves)
    ? phaseLines(waves, Number.POSITIVE_INFINITY)
    : firstLines(MAX_PHASES + 2, phaseLines(waves)),
});

/** Lists the phases of the window in their order; [] if no step waits. */
export function windowLines({ window }: RunReport): string[] {
  if (window === undefined || window.waves.length === 0) return [];

  const heading = `In the restart window (${window.approval}), in this order.${durationSentence(window.waves)}`;
  return [...wrapText(heading, 0), ...firstLines(MAX_PHASES + 2, phaseLines(window.waves))];
}

function phaseLines(waves: readonly WaveReport[], limit = MAX_PHASES): string[] {
  const phases = groupWavesIntoPhases(waves);
  const lines = phases.slice(0, limit).flatMap(({ title, hosts }, index) => {
    const where = hosts.length < 2 ? '' : `: ${addressRangeText(hosts)}`;
    return wrapWithHangingIndent(`  ${index + 1}. `, `${title}${where}`);
  });
  return phases.length > limit ? [...lines, `  … and ${phases.length - limit} more`] : lines;
}

/** Returns a sentence with the expected duration. It excludes uploads and image pulls, whose time is unpredictable. */
function durationSentence(waves: readonly WaveReport[]): string {
  const phases = groupWavesIntoPhases(waves);
  if (phases.length === 0) return '';

  const seconds = phases.map(phase => phase.expectedSeconds);
  // A step without an estimate makes the sum unknown.
  if (seconds.includes(null)) return '';

  const sum = seconds.reduce<number>((total, estimate) => total + (estimate ?? 0), 0);
  return ` Takes about ${roughDuration(Math.ceil(sum / 10) * 10)}.`;
}

/**
 * Returns the confirmation question that is asked before a run changes anything. It warns of an outage, or of an
 * upgrade that cannot be undone.
 */
export function confirmationQuestion(report: RunReport): string {
  const { mode, cluster, version, from_version: from } = report;
  const question = report.question ?? VERB_DESCRIPTIONS[mode].confirmationQuestion ?? 'Go on?';
  if (stopsWholeCluster(report))
    return `This switches the WHOLE cluster ${cluster} off: no query and no load until ${quoteCommand('start')}. Go on?`;

  const rollbackObstacle = from === undefined ? null : metadataObstacle(version, from);
  if (rollbackObstacle !== null) {
    const isAssumed = rollbackObstacle.consent !== undefined;
    return `${from} ${isAssumed ? 'may be unable to' : 'cannot'} read the metadata afterwards. Upgrade without a rollback?`;
  }

  return causesOutage(report.waves)
    ? `Clients cannot use the cluster meanwhile. ${question}`
    : question;
}

/** Whether a `stop` leaves no node running. */
const stopsWholeCluster = ({ mode, waves }: Pick<RunReport, 'mode' | 'waves'>): boolean =>
  VERB_DESCRIPTIONS[mode].intent === 'stop' && causesOutage(waves);

const causesOutage = (waves: readonly WaveReport[]): boolean =>
  waves.some(({ impact }) => impact !== null && isOutage(impact));
