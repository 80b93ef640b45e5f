import { quoteCommand } from '#compiler/base/command-text.ts';
import { abbreviateList, capitalize, joinWithAnd, plural } from '#compiler/base/message-text.ts';
import type { HealthLevel } from '#compiler/health/health-check.ts';
import type { Problem } from '../base/error.ts';
import { VERB_DESCRIPTIONS, type Verb } from '../base/verbs.ts';
import { UNREAD_BACKENDS } from '../diagnose/assessment/assessment.ts';
import { isMachineDown } from '../diagnose/assessment/machine-states.ts';
import { causeText } from '../diagnose/diagnosis.ts';
import { isBackupDeviation } from '../planner/verify/backups.ts';
import { type Deviation, isHealthTrouble, needsDecision } from '../planner/verify/deviation.ts';
import { addressRangeText, indexOfAddress } from './addresses.ts';
import { affectedHostsText, noteFromDeviation, splitNodeKey } from './note.ts';
import type { HostOutcome, HostReport, RunOutcome, RunReport } from './run-report.ts';

const HOST_OUTCOME_TEXTS: Record<HostOutcome, string> = {
  applied: 'applied',
  unchanged: 'unchanged',
  failed: 'failed',
  'not-reached': 'not reached',
  maintenance: 'in maintenance',
  planned: 'to be changed',
};

export const hostOutcomeText = (outcome: HostOutcome): string => HOST_OUTCOME_TEXTS[outcome];

/** Whether a deploy of this refused plan would still change some hosts before it fails. */
const wouldDeploySomeHostsOnly = ({
  outcome,
  partial,
}: Pick<RunReport, 'outcome' | 'partial'>): boolean => outcome === 'refused' && partial === true;

/** Whether the problem is that a machine did not answer. Such a problem does not stop the run on other machines. */
export const isUnreachedHostProblem = ({ step }: Problem): boolean =>
  step === 'connect' || step === 'observe';

/** Whether a dry run leaves nothing to confirm or approve, because the run would be refused as a whole. */
export const isPlanRefused = (report: RunReport): boolean =>
  !wouldDeploySomeHostsOnly(report) && !report.problems.every(isUnreachedHostProblem);

/** Whether the only problems of a plan are unreachable machines, so that a deploy would still change all the others. */
const lacksOnlyUnreachedHosts = ({ steps, problems }: RunReport): boolean =>
  steps.length > 0 &&
  steps.every(({ outcome }) => outcome === 'planned') &&
  problems.length > 0 &&
  problems.every(problem => problem.host !== null && isUnreachedHostProblem(problem));

/**
 * Whether the workflow job should fail. A plan that can be deployed in part passes, because a failed plan job would
 * block the deploy altogether.
 */
export function failsWorkflowJob(report: RunReport): boolean {
  if (report.undone === true) return true;

  const isPartlyDeployablePlan =
    VERB_DESCRIPTIONS[report.mode].isPreview && wouldDeploySomeHostsOnly(report);
  return isFailedOutcome(report.outcome) && !isPartlyDeployablePlan;
}

/** Whether the run changed something, or found something that a deploy would do now. */
export function hasChanges(report: RunReport): boolean {
  const { outcome, steps, findings, waiting = [] } = report;
  if (outcome === 'changed' || wouldDeploySomeHostsOnly(report)) return true;

  const hasError = findings.some(({ severity }) => severity === 'error');
  const needsPerson = findings.some(
    finding => needsDecision(finding) || finding.kind === 'backup-roles-missing',
  );
  const hasOnlyPostponedChanges =
    (waiting.length > 0 || needsPerson || report.assessment?.backends_unread === true) &&
    steps.length === 0 &&
    !hasError;
  return outcome === 'differs' && !hasOnlyPostponedChanges;
}

export const hasBegunSteps = ({ steps }: RunReport): boolean =>
  steps.some(({ started }) => started !== null);

export const isFailedOutcome = (outcome: RunOutcome): boolean =>
  outcome === 'failed' || outcome === 'refused';

/** Returns the assessment's sentences about the cluster's trouble; '' if it has none. */
export const verdictText = ({ assessment }: RunReport): string =>
  assessment?.verdict.join(' ') ?? '';

/** Whether the command's result is how the cluster is, and not what the command has done or would do. */
export const reportsOnCluster = (mode: Verb): boolean =>
  VERB_DESCRIPTIONS[mode].kind === 'observe' || VERB_DESCRIPTIONS[mode].watchesDrift === true;

const joinSentences = (...sentences: readonly string[]): string =>
  sentences.filter(sentence => sentence !== '').join(' ');

/** Adds the assessment's caveat to a result that has no verdict beside it. */
export function withCaveat({ assessment }: RunReport, result: string): string {
  const caveat = assessment?.verdict.length === 0 ? assessment.caveat : undefined;
  return caveat === undefined || result.includes(caveat)
    ? result
    : `${result.replace(/\.?$/, '.')} ${caveat}`;
}

/** Whether the verdict is the command's result, so that no sentence of the command follows it. */
export const isVerdictTheResult = (report: RunReport): boolean =>
  verdictText(report) !== '' && reportsOnCluster(report.mode) && report.outcome !== 'locked';

/** Returns the paragraphs with which the reports of a run begin: the verdict, and then the result of the command. */
export function runHeadlines(report: RunReport): string[] {
  const verdict = verdictText(report);
  if (isVerdictTheResult(report)) {
    // Beside a failure or an unfinished run, the steps of a deploy are its repair and no changes that wait.
    const { outcome, unhealthy_nodes, assessment } = report;
    const isUnfinished =
      assessment?.state === 'unfinished' || assessment?.unfinished[0] !== undefined;
    const hasWaitingChanges =
      outcome === 'differs' && unhealthy_nodes === undefined && !isUnfinished;
    const waiting = hasWaitingChanges ? undeployedChangesSentence(report) : '';
    return [joinSentences(verdict, capitalize(nodeCountText(report)), waiting)];
  }

  const further = isFailedOutcome(report.outcome)
    ? ''
    : `${healthSentences(report)}${decisionSentence(report)}`;
  const result = `${outcomeSentence(report)}${further}`;
  return verdict === '' ? [withCaveat(report, result)] : [verdict, result];
}

/** Returns the command's own result, with the first reason of a failure or a postponed change. */
export function commandResultSentence(report: RunReport): string {
  const result = runHeadlines(report).at(-1) ?? '';
  if (isVerdictTheResult(report)) return result;
  if (failsOnlyByOutage(report)) return result;
  if (isFailedOutcome(report.outcome))
    return `${failureTitle(report)}: ${firstReason(report, failureTitle(report))}`;

  const [postponed] = report.outcome === 'differs' ? (report.waiting ?? []) : [];
  return joinSentences(result, postponed?.message ?? '');
}

/** Returns the verdict and the command's result, for a place that shows no more. */
export const runResultSentence = (report: RunReport): string =>
  joinSentences(
    isVerdictTheResult(report) ? '' : verdictText(report),
    commandResultSentence(report),
  );

/** Returns the result of a drift check for GitHub. The headline of its plan alone would read as if a repair were under way. */
export function driftResultSentence(report: RunReport): string {
  const { cluster, outcome, headline } = report;
  if (outcome !== 'differs' || headline === undefined || isVerdictTheResult(report))
    return runResultSentence(report);

  return `${cluster} differs from cluster.yaml. The next deploy ${headline}.${postponedText(report)}`;
}

/** Returns the dangers, unless they are the headline. */
export const warningsBesideHeadline = ({ mode, outcome, dangers }: RunReport): readonly string[] =>
  mode === 'unlock' && !isFailedOutcome(outcome) ? [] : dangers;

/** Names the health checks that have found something, each sentence with a space before it; '' if there are none. */
function healthSentences({ findings }: RunReport): string {
  const troubles = findings.filter(isHealthTrouble);
  const sentence = (level: HealthLevel, verb: string): string => {
    const names = [
      ...new Set(troubles.flatMap(({ kind, health }) => (health === level ? kind : []))),
    ];
    return names.length === 0
      ? ''
      : ` ${plural(names.length, `health check ${verb}s`, `health checks ${verb}`)}: ${names.join(', ')}.`;
  };

  const unread = findings.some(({ health }) => health === 'unknown')
    ? ' Some health checks had no data.'
    : '';
  return `${sentence('fail', 'fail')}${sentence('warn', 'warn')}${unread}`;
}

/** Says that cluster.yaml has to decide something, with a space before the sentence; '' if it does not. */
function decisionSentence({ findings }: RunReport): string {
  const count = findings.filter(needsDecision).length;
  return count === 0
    ? ''
    : ` ${plural(count, 'open door needs', 'open doors need')} a decision in cluster.yaml.`;
}

function outcomeSentence(report: RunReport): string {
  const taskResult = singleTaskResult(report);
  if (taskResult !== null) return taskResult;

  const { cluster, outcome } = report;
  const others = otherHostsSentence(report);
  const nodes = nodeCountText(report);
  const changed = changedText(report);

  switch (outcome) {
    case 'converged':
    case 'unchanged':
      return others === ''
        ? joinSentences(`${cluster} is as declared.`, capitalize(nodes))
        : `${cluster}: nothing to do on the chosen hosts. ${others}`;
    case 'changed':
      return others === ''
        ? joinSentences(`${cluster} ${changed} and is as declared.`, capitalize(nodes))
        : `${cluster} ${changed}${areChangedHostsDone(report) ? ', which are now as declared' : ''}. ${others}`;
    case 'differs':
      return differsSentence(report);
    case 'draining':
      return `${cluster} is as declared except for ${drainingText(report)}; a later run finishes that.`;
    case 'superseded':
      return `${cluster} was not changed: main has a newer commit than the approved one, and the run of that commit deploys it.`;
    case 'locked':
      return `${cluster} was not checked: another run is changing it.`;
    case 'refused':
    case 'failed':
      return joinSentences(
        `${failureTitle(report)}.`,
        failsOnlyByOutage(report) ? sentenceAfterSteps(report) : '',
      );
  }
}

/** Whether the command has done its own work, and fails because clients still cannot read or write. */
const failsOnlyByOutage = ({ mode, outcome, problems, findings, assessment }: RunReport): boolean =>
  outcome === 'failed' &&
  assessment?.state === 'outage' &&
  !reportsOnCluster(mode) &&
  problems.length === 0 &&
  findings.every(({ severity }) => severity !== 'error');

/** The result of a backup or a new password holds in spite of the outage, and the person may have to act on it. */
function sentenceAfterSteps(report: RunReport): string {
  const { usesBucket, sentenceAfterChange = '' } = VERB_DESCRIPTIONS[report.mode];
  if (usesBucket || report.mode === 'password')
    return (
      singleTaskResult({ ...report, outcome: hasBegunSteps(report) ? 'changed' : 'converged' }) ??
      ''
    );
  return hasBegunSteps(report) ? sentenceAfterChange : '';
}

const firstFailingFinding = ({ findings }: Pick<RunReport, 'findings'>): Deviation | undefined =>
  findings.find(({ severity }) => severity === 'error') ?? findings.find(isBackupDeviation);

function differsSentence(report: RunReport): string {
  const { cluster, mode, headline, steps, waiting, assessment } = report;
  if (VERB_DESCRIPTIONS[mode].kind === 'observe') {
    const state = joinSentences(nodeCountText(report), undeployedChangesSentence(report));
    return report.diagnoses.length === 0
      ? `${cluster}: ${state}`
      : joinSentences(`${cluster} needs attention.`, capitalize(state));
  }

  const postponed = postponedText(report);
  if (steps.some(step => step.outcome === 'done'))
    return `${cluster} ${changedText(report)}.${postponed}`;

  const onlyEndsUnfinishedRun =
    headline === undefined && waiting === undefined && assessment?.unfinished[0] !== undefined;
  if (onlyEndsUnfinishedRun)
    return `${cluster}: a deploy has no step left, and only ends that run.`;

  const onlyLacksReadings =
    headline === undefined &&
    postponed === '' &&
    assessment?.backends_unread === true &&
    report.problems.length + report.diagnoses.length === 0 &&
    firstFailingFinding(report) === undefined;
  const onlyNeedsDecision =
    headline === undefined &&
    postponed === '' &&
    firstFailingFinding(report) === undefined &&
    report.problems.length + report.diagnoses.length === 0 &&
    report.findings.some(needsDecision);
  if (onlyNeedsDecision || onlyLacksReadings) return `${cluster}: a deploy has no step to take.`;

  const clause = headline ?? (postponed === '' ? firstReason(report) : 'nothing can be done now');
  return `${cluster}: ${clause.replace(/\.$/, '')}.${postponed}`;
}

/** Returns `changed on 2 of 3 hosts`, or what a run has changed that touched no host, such as a global variable. */
function changedText({ hosts, steps }: RunReport): string {
  const applied = hosts.filter(host => host.outcome === 'applied').length;
  if (applied > 0) return `changed on ${applied} of ${plural(hosts.length, 'host')}`;

  const done = steps
    .filter(({ outcome }) => outcome === 'done')
    .map(({ title, reason }) => (reason === '' ? title : `${title}: ${reason}`));
  return done.length === 0 ? 'changed' : `changed (${done.join('; ')})`;
}

/** Returns the title of a failed run without the reason, such as `analytics: deploy failed on 10.88.0.12`. */
export function failureTitle(report: RunReport): string {
  const { cluster, mode, outcome, problems, findings, headline } = report;
  const host =
    problems[0]?.host ?? findings.find(({ severity }) => severity === 'error')?.node ?? null;

  if (wouldDeploySomeHostsOnly(report) || lacksOnlyUnreachedHosts(report))
    return `${cluster}: ${headline ?? 'a deploy does everything else'}, and then fails on ${host}`;
  if (outcome === 'refused')
    return `${cluster}: ${VERB_DESCRIPTIONS[mode].isPreview ? 'a deploy would be' : mode} refused, nothing was changed`;

  if (failsOnlyByOutage(report))
    return hasBegunSteps(report)
      ? `${cluster}: ${mode} has done its steps, but the outage goes on`
      : `${cluster}: ${mode} has no step now that ends the outage`;

  const where = host === null ? '' : ` on ${host}`;
  // A command that has seen the cluster has not failed by finding a fault there.
  if (reportsOnCluster(mode) && report.assessment !== undefined)
    return `${cluster} needs attention${where}`;
  return `${cluster}: ${mode} failed${where}`;
}

/** Puts the assessment's tally into words, such as `all 3 FEs and 3 BEs run.` or `2 of 3 FEs and 3 of 3 BEs run.` */
function nodeCountText({
  assessment,
  machines_after,
  machines = machines_after ?? [],
}: RunReport): string {
  if (assessment?.state === 'not-deployed') return 'no node is deployed.';
  const tallies = assessment?.nodes ?? [];
  if (tallies.length === 0) return '';

  const isWhole = tallies.every(({ count, running }) => running === count);
  // "All 1 FE" is no English.
  const beginsWithSingle = tallies[0]?.count === 1;
  const texts = tallies.map(({ kind, count, running }, index) => {
    if (!isWhole) return `${running} of ${plural(count, kind)}`;
    if (beginsWithSingle && count === 1) return `the ${kind}`;
    return `${index === 0 || beginsWithSingle ? 'all ' : ''}${plural(count, kind)}`;
  });

  // Nodes in an unknown state may be running too.
  const verb = tallies.some(({ unknown }) => unknown > 0) ? 'answer' : 'run';
  const isSingular = isWhole && tallies.length === 1 && beginsWithSingle;
  // A verdict has named the nodes that are down.
  const down =
    assessment?.verdict.length === 0
      ? machines.filter(isMachineDown).map(({ address }) => address)
      : [];
  const where = down.length === 0 ? '' : `, none on ${addressRangeText(down)}`;
  return `${joinWithAnd(texts)} ${verb}${isSingular ? 's' : ''}${where}.`;
}

/** Returns the sentence in which a read-only command, such as `status`, says how much is not deployed yet. One edit may need many steps. */
function undeployedChangesSentence(report: RunReport): string {
  // Count the steps that need approval, which excludes supporting steps. If only supporting steps remain, count those.
  const count = report.approval?.steps.length || report.steps.length;

  if (count === 0) return postponedText(report).trimStart();
  return `${plural(count, 'step is', 'steps are')} not deployed: ${quoteCommand('plan')}.`;
}

/** Says how much is left for a later run; '' if nothing is. */
const postponedText = ({ waiting = [] }: RunReport): string =>
  waiting.length === 0 ? '' : ` ${plural(waiting.length, 'step is', 'steps are')} left for later.`;

/**
 * For a run that was limited to some hosts, returns a sentence that names the other hosts that still differ from
 * cluster.yaml; '' if there are none.
 */
function otherHostsSentence(report: RunReport): string {
  const { elsewhere = [] } = report;
  const cure =
    report.window === undefined ? ' A deploy without --hosts and --service changes them.' : '';
  if (elsewhere.length > 0)
    return `Not yet as declared: ${abbreviateList(elsewhere, MAX_NAMED_HOSTS)}.${cure}`;

  const nodes = nodesLeftOut(report);
  return nodes.length === 0
    ? ''
    : `Left out, and not as declared: ${abbreviateList(nodes, MAX_NAMED_HOSTS)}.`;
}

const nodesLeftOut = ({ findings }: RunReport): string[] => [
  ...new Set(
    findings.flatMap(({ node, left_out }) => (left_out === true && node !== null ? [node] : [])),
  ),
];

/** Whether nothing is left on the hosts that the run changed. A run for one service may leave their other services. */
function areChangedHostsDone(report: RunReport): boolean {
  const remainingPlaces = [...(report.elsewhere ?? []), ...nodesLeftOut(report)].join(' ');
  const changed = report.hosts.filter(({ outcome }) => outcome === 'applied');
  return (
    changed.length > 0 &&
    changed.every(({ address }) => indexOfAddress(remainingPlaces, address) < 0)
  );
}

const MAX_NAMED_HOSTS = 5;

/** Counts the nodes and machines with a diagnosis. A diagnosis of the whole cluster is neither. */
function unhealthyResultSentence({ cluster, diagnoses }: RunReport): string {
  const places = [...new Set(diagnoses.map(diagnosis => diagnosis.node))].filter(
    place => place !== 'cluster',
  );
  const nodes = places.filter(place => splitNodeKey(place).service !== null).length;

  const counts = Object.entries({ node: nodes, machine: places.length - nodes })
    .filter(([, count]) => count > 0)
    .map(([noun, count]) => plural(count, `unhealthy ${noun}`));

  return counts.length === 0
    ? `${cluster} is unhealthy.`
    : `${cluster} has ${counts.join(' and ')}.`;
}

/**
 * Returns the one-sentence result of a single-task command, such as `logs` or `unlock`, which does not check the rest
 * of the cluster. Returns null for other commands, and for a failed run.
 */
function singleTaskResult(report: RunReport): string | null {
  const { cluster, mode, outcome, logs, dangers, headline } = report;
  if (isFailedOutcome(outcome)) return null;

  if (mode === 'diagnose') return diagnoseResult(report);
  if (mode === 'logs') return `${plural(logs.length, 'log')} of ${cluster} read.`;
  if (mode === 'unlock') return dangers.join(' ');
  if (VERB_DESCRIPTIONS[mode].usesBucket) return `${cluster}: ${headline}.`;
  if (mode === 'password') return passwordResult(report);
  return VERB_DESCRIPTIONS[mode].skipsClusterVerification ? repairResult(report) : null;
}

function diagnoseResult(report: RunReport): string {
  const { cluster, diagnoses, findings, assessment } = report;
  if (diagnoses.length > 0) return unhealthyResultSentence(report);

  const isHealthy =
    assessment?.state === 'healthy' && findings.length === 0 && assessment.caveat === undefined;
  return `${cluster} ${isHealthy ? 'is healthy' : 'has no unhealthy node'}.`;
}

function passwordResult({ cluster, outcome, steps, todo }: RunReport): string {
  if (outcome === 'differs')
    return `${cluster}: would ${steps[0]?.title}. No node restarts for it.`;
  return `${cluster}: the new password is in effect${outcome === 'changed' ? '' : ' already'}. ${todo ?? ''}`.trimEnd();
}

/** Returns the result of a repair after which no verification follows, such as `start` or `stop`. */
function repairResult(report: RunReport): string {
  const { cluster, mode, outcome, hosts, steps, headline } = report;
  const { sentenceIfIdle = '', sentenceAfterChange } = VERB_DESCRIPTIONS[mode];
  if (outcome === 'converged') return `${cluster}: nothing to ${mode}. ${sentenceIfIdle}`.trimEnd();
  if (outcome === 'differs')
    return `${cluster}: ${headline ?? `${mode} needs ${plural(steps.length, 'step')}`}.`;

  const appliedCount = hosts.filter(host => host.outcome === 'applied').length;
  const ending = sentenceAfterChange ?? nodesAfterStart(report);
  return `${cluster}: ${mode} finished on ${plural(appliedCount, 'host')}. ${ending}`.trimEnd();
}

/** Says which nodes run after a repair that has started some; '' after any other. */
const nodesAfterStart = (report: RunReport): string =>
  report.machines_after === undefined ? '' : capitalize(nodeCountText(report));

const drainingText = ({ findings }: RunReport): string =>
  findings
    .flatMap(({ kind, node, found }) => (kind === 'draining' ? [`${node}, ${found}`] : []))
    .join('; ');

/** Returns why a host has its outcome; '' if the steps, the problems or the outcome itself say that. */
export function hostRemark(
  { problems, waiting = [] }: RunReport,
  { address, outcome, why }: HostReport,
): string {
  const isExplained = [...problems, ...waiting].some(({ host }) => host === address);
  return (outcome === 'failed' || outcome === 'unchanged') && !isExplained ? why : '';
}

export function hostOutcomeCountsText({ hosts }: Pick<RunReport, 'hosts'>): string {
  const outcomes = [...new Set(hosts.map(host => host.outcome))];
  return outcomes
    .map(
      outcome =>
        `${hosts.filter(host => host.outcome === outcome).length} ${hostOutcomeText(outcome)}`,
    )
    .join(', ');
}

/**
 * Returns the first problem, diagnosis or error of a report as a sentence, prefixed with the machine that it is about.
 * @param title the text that is printed before the sentence; the prefix is left out if either already names the machine
 */
function firstReason({ problems, diagnoses, findings, assessment }: RunReport, title = ''): string {
  const withPlace = (place: string | null, text: string): string =>
    place === null || indexOfAddress(`${title} ${text}`, place) >= 0 ? text : `${place}: ${text}`;

  const [problem] = problems;
  if (problem !== undefined) return withPlace(problem.host, problem.message);

  const [diagnosis] = diagnoses;
  if (diagnosis !== undefined) return withPlace(diagnosis.node, causeText(diagnosis));

  const finding = firstFailingFinding({ findings });
  if (finding === undefined)
    return assessment?.backends_unread === true ? UNREAD_BACKENDS : 'No reason was reported.';

  const note = noteFromDeviation(finding, 'The cluster');
  return withPlace(affectedHostsText(note), note.message);
}

/** Formats milliseconds: `1m 05s`, `12s`, `0.4s`. */
export function durationText(ms: number): string {
  if (!Number.isFinite(ms) || ms < 0) return '';
  if (ms < 10_000) return `${(Math.floor(ms / 100) / 10).toFixed(1)}s`;

  const seconds = Math.floor(ms / 1000);
  if (seconds < 60) return `${seconds}s`;

  const minutes = Math.floor(seconds / 60);
  return `${minutes}m ${String(seconds % 60).padStart(2, '0')}s`;
}

/** Returns the duration of a step; '' if it has not ended. */
export const stepDurationText = (step: {
  readonly started: string | null;
  readonly ended: string | null;
}): string =>
  step.started === null || step.ended === null
    ? ''
    : durationText(Date.parse(step.ended) - Date.parse(step.started));
