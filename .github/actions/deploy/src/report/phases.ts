import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { compareAddresses } from '#compiler/contract/address.ts';
import type { WaveAvailabilityImpact } from '../planner/plan/impact.ts';
import { expectedSeconds } from '../planner/plan/timeline.ts';
import type { WaveWithImpact } from '../planner/review/review.ts';
import { isProxyOrMonitoringService, nodeNounOf } from '../planner/world/nodes/placement.ts';
import { type Step, type StepAction, stepTitle } from '../planner/world/step.ts';
import { addressRangesAsMarkdown } from './addresses.ts';
import {
  EMPTY_PAGE_SECTION,
  escapeMarkdown,
  markdownHeader,
  markdownRow,
  type PageSection,
} from './markdown.ts';
import type { PlannedStep, StepOutcome, StepReport, WaveReport } from './run-report.ts';

/**
 * A row of the plan as users see it. It merges consecutive waves (groups of steps that run in parallel) that do the
 * same thing to different nodes.
 */
interface PlanPhase {
  /** A summary such as `restart 30 BEs, one at a time`. A phase with a single step has that step's title. */
  readonly title: string;
  readonly hosts: readonly string[];
  readonly reasons: readonly string[];
  /** Titles of the steps. */
  readonly steps: readonly string[];
  /** Phrases that say how many FEs and replicas stay available at the worst moment of the phase. */
  readonly availabilityPhrases: readonly string[];
  /** The titles of supporting steps that run before the phase, such as `switch tablet balancing off`. */
  readonly stepsBefore: readonly string[];
  readonly stepsAfter: readonly string[];
  /** Expected time on nodes with little data; null if it may take days. */
  readonly expectedSeconds: number | null;
}

/** Steps that the plan does not show, because they stop no node and occur in every phase. */
const HIDDEN_ACTIONS: ReadonlySet<StepAction> = new Set([
  'prepare',
  'remember',
  'track',
  'guard',
  'memo',
]);
/** Actions that get no phase of their own. The plan lists them in small print with a neighbouring phase. */
const SUPPORTING_ACTIONS: ReadonlySet<StepAction> = new Set([
  'note',
  'hold',
  'resume',
  'image',
  'confine',
  'unconfine',
  'copy',
  'rename',
  'watch',
]);

interface WaveGroup {
  readonly phaseKey: string;
  readonly waves: WaveReport[];
  readonly stepsBefore: Set<string>;
  readonly stepsAfter: Set<string>;
  /** The titles of the steps that start the nodes of machines which this phase has rebooted. */
  readonly startsAfterReboot: string[];
  /** Expected seconds of the steps outside `waves`. */
  supportingStepSeconds: number;
}

/** Groups the waves of a plan into the phases that people read. Hidden steps appear in no phase. */
export function groupWavesIntoPhases(waves: readonly WaveReport[]): PlanPhase[] {
  const groups: WaveGroup[] = [];
  const listedTitles = new Set<string>();
  // Supporting steps wait here for the phase that follows them.
  let pendingTitles: string[] = [];
  let pendingSeconds = 0;

  for (const wave of waves.flatMap(withAccountStepsApart)) {
    if (hasOnlyActions(wave, HIDDEN_ACTIONS)) continue;

    if (hasOnlyActions(wave, SUPPORTING_ACTIONS)) {
      // List each supporting step only once, although an upgrade switches tablet balancing off again after each FE.
      if (!listedTitles.has(wave.title)) pendingTitles.push(wave.title);
      listedTitles.add(wave.title);
      pendingSeconds += secondsOfWave(wave);
      continue;
    }

    const last = groups.at(-1);
    if (last !== undefined && endsReboot(wave, last)) {
      last.startsAfterReboot.push(...wave.steps.map(({ title }) => title));
      last.supportingStepSeconds += secondsOfWave(wave);
      continue;
    }

    const key = phaseKey(wave);
    const group = last?.phaseKey === key ? last : emptyWaveGroup(key);
    if (group !== last) groups.push(group);
    group.waves.push(wave);

    for (const title of pendingTitles) group.stepsBefore.add(title);
    group.supportingStepSeconds += pendingSeconds;
    pendingTitles = [];
    pendingSeconds = 0;
  }

  const last = groups.at(-1);
  if (last !== undefined) {
    for (const title of pendingTitles) last.stepsAfter.add(title);
    last.supportingStepSeconds += pendingSeconds;
  }

  return groups.map(phaseOf);
}

const ACCOUNT_ACTIONS: ReadonlySet<StepAction> = new Set(['grant', 'revoke']);

export const changesAccounts = (waves: readonly WaveReport[]): boolean =>
  waves.some(wave => hasOnlyActions(wave, ACCOUNT_ACTIONS));

/** Each step on accounts gets a phase of its own, because only its title says who gains or loses what. */
const withAccountStepsApart = (wave: WaveReport): WaveReport[] =>
  hasOnlyActions(wave, ACCOUNT_ACTIONS)
    ? wave.steps.map(step => ({ ...wave, title: step.title, steps: [step] }))
    : [wave];

const hasOnlyActions = ({ steps }: WaveReport, actions: ReadonlySet<StepAction>): boolean =>
  steps.every(({ action }) => actions.has(action));

const emptyWaveGroup = (key: string): WaveGroup => ({
  phaseKey: key,
  waves: [],
  stepsBefore: new Set(),
  stepsAfter: new Set(),
  startsAfterReboot: [],
  supportingStepSeconds: 0,
});

/** Whether the wave only starts the nodes of the machine that has just rebooted. */
const endsReboot = ({ steps }: WaveReport, { waves }: WaveGroup): boolean =>
  steps.every(
    ({ action, host }) =>
      action === 'start' &&
      waves.at(-1)?.steps.some(step => step.action === 'reboot' && step.host === host),
  );

const secondsOfWave = ({ steps }: WaveReport): number =>
  Math.max(...steps.map(step => step.seconds));

/**
 * Returns a key that is equal for waves that belong in one phase. It includes the wave's title, so that the restart of
 * the leader FE gets a phase of its own.
 */
const phaseKey = ({ title, steps }: WaveReport): string =>
  JSON.stringify([
    title,
    [...new Set(steps.map(({ action, service }) => `${action} ${kindOf(service)}`))].sort(),
  ]);

function kindOf(service: string | null): ReturnType<typeof nodeNounOf> | 'tool' | 'machine' {
  if (service === null) return 'machine';
  if (isProxyOrMonitoringService(service)) return 'tool';
  return nodeNounOf(service);
}

function phaseOf({
  waves,
  stepsBefore,
  stepsAfter,
  startsAfterReboot,
  supportingStepSeconds,
}: WaveGroup): PlanPhase {
  const steps = waves.flatMap(wave => wave.steps);
  const hosts = steps.flatMap(({ host }) => host ?? []);
  const seconds = waves.reduce((sum, wave) => sum + secondsOfWave(wave), supportingStepSeconds);

  return {
    title: titleOf(waves),
    // If the hosts are handled one after another, list them in that order; otherwise sort them by address.
    hosts: waves.length > 1 ? hosts : hosts.toSorted(compareAddresses),
    reasons: [...new Set(steps.map(({ reason }) => reason))],
    steps: [...steps.map(({ title }) => title), ...startsAfterReboot],
    availabilityPhrases: remainingCapacity(waves),
    stepsBefore: [...stepsBefore],
    stepsAfter: [...stepsAfter],
    expectedSeconds: steps.some(({ action }) => action === 'drain') ? null : seconds,
  };
}

function titleOf(waves: readonly WaveReport[]): string {
  const steps = waves.flatMap(wave => wave.steps);
  const [first] = steps;
  if (first === undefined || steps.length === 1) return first?.title ?? '';
  if (steps.every(({ service }) => kindOf(service) === 'tool')) return waves[0]?.title ?? '';

  const phrases = steps.map(({ action, service }) => ({
    verb: ACTION_PHRASES[action] ?? actionWord(action),
    kind: kindOf(service),
  }));
  const groups = Map.groupBy(phrases, ({ verb, kind }) => `${verb} ${kind}`);
  const parts = [...groups.values()].map(
    group => `${group[0].verb} ${plural(group.length, group[0].kind)}`,
  );
  return `${parts.join(', ')}, ${paceOf(waves)}`;
}

function paceOf(waves: readonly WaveReport[]): string {
  if (waves.length === 1) return 'together';

  const mostAtOnce = Math.max(...waves.map(wave => wave.steps.length));
  return mostAtOnce === 1 ? 'one at a time' : `up to ${mostAtOnce} at a time`;
}

/** A phase's title uses these phrases for the actions that one verb cannot describe. */
const ACTION_PHRASES: Partial<Record<StepAction, string>> = {
  move: 'move the data of',
  claim: 'write an owner file into the storage folders of',
  close: 'close the data folders on',
  reserve: 'set the limit for full disks in',
  enrol: 'give a login to the Prometheus on',
  exempt: 'note who reads the metrics of',
  readmit: 'end the blacklisting of',
  undrain: 'cancel the drain of',
  convert: 'take out, to change the role,',
  refresh: 'refresh files on',
  filter: 'set the packet filter on',
  set: 'change settings live on',
  aside: 'move the metadata aside on',
  command: 'run your command on',
  forget: 'give up the lost data of',
  clear: 'move the old data aside on',
  readdress: 'register the new address of',
  record: 'save which BEs were not compared on',
  conclude: 'end the recovery on',
};

/**
 * Returns phrases that say how many FEs and replicas stay available at the worst moment of these waves, and which other
 * nodes are down at that time.
 */
function remainingCapacity(waves: readonly WaveReport[]): string[] {
  const impacts = waves.flatMap(({ impact }) =>
    impact === null || impact.down.length === 0 ? [] : [impact],
  );
  const [worst] = impacts.toSorted((a, b) => spareNodes(a) - spareNodes(b));
  if (worst === undefined) return [];

  const ownNodes = new Set(
    waves.flatMap(({ steps }) => steps.map(({ host, service }) => `${host}/${service}`)),
  );
  const others = [...new Set(impacts.flatMap(({ down }) => down))].filter(
    node => !ownNodes.has(node),
  );
  const [, ...remaining] = availabilityImpactPhrases(worst);
  return [...remaining, ...(others.length === 0 ? [] : [`also down: ${others.join(', ')}`])];
}

const spareNodes = ({ quorum, replicas }: WaveAvailabilityImpact): number =>
  Math.min(quorum === null ? 99 : quorum.up - quorum.needed, replicas?.left ?? 99);

/** Converts a planner step to its form in reports, which has a title and an expected duration. */
export function toPlannedStepReport(
  step: Pick<Step, 'action' | 'host' | 'service' | 'reason' | 'operations'>,
): PlannedStep {
  const { action, host, service, reason } = step;
  return { title: stepTitle(step), action, host, service, reason, seconds: expectedSeconds(step) };
}

/** Converts a wave of a review to its form in reports. */
export const toWaveReport = ({ title, steps, impact }: WaveWithImpact): WaveReport => ({
  title,
  steps: steps.map(toPlannedStepReport),
  impact,
});

/** Returns the verb with which the title of such a step begins. The action's own name, such as `found`, is internal. */
export const actionWord = (action: StepAction): string =>
  stepTitle({ action, host: null, service: null }).replace(/ .*/, '');

const MAX_NAMED_NODES = 4;

/**
 * Returns phrases that name the nodes that are down during one wave of parallel steps, and say how many FEs and
 * replicas stay available; [] if no node is down.
 */
export function availabilityImpactPhrases(impact: WaveAvailabilityImpact | null): string[] {
  if (impact === null || impact.down.length === 0) return [];
  const { down, quorum, replicas, next_failure } = impact;

  const where = replicas?.tables === undefined ? '' : ` in ${abbreviateList(replicas.tables, 1)}`;
  const stopsFrontend = down.some(node => node.endsWith('/starrocks-fe'));

  return [
    abbreviateList(down, MAX_NAMED_NODES),
    ...(stopsFrontend && quorum !== null
      ? [`${quorum.up} of ${quorum.all} followers up, ${quorum.needed} needed`]
      : []),
    ...(replicas !== null && replicas.away > 0
      ? [
          `${plural(replicas.away, 'BE')} away, ${replicas.left} of ${replicas.all} replicas left${where}`,
        ]
      : []),
    ...(next_failure === null ? [] : [next_failure]),
  ];
}

/** Returns one sentence for each effect that the plan has on the cluster's clients; [] if there is none. */
export const describeImpactOnClients = (waves: readonly Pick<WaveReport, 'impact'>[]): string[] => [
  ...new Set(waves.flatMap(({ impact }) => impact?.clients ?? [])),
];

/**
 * Returns the phases of a plan in order, with the nodes and what stays available.
 * @param steps outcomes of the steps; [] for a plan that has not run
 */
export function phaseTable(
  waves: readonly WaveReport[],
  steps: readonly StepReport[] = [],
): PageSection {
  const phases = groupWavesIntoPhases(waves);
  if (phases.length === 0) return EMPTY_PAGE_SECTION;

  const begunSteps = steps.filter(({ outcome }) => outcome !== 'planned');
  const outcomes = new Map(begunSteps.map(({ title, outcome }) => [title, outcome]));
  const isPlan = outcomes.size === 0;
  const lastColumn = isPlan ? 'Takes about' : 'Outcome';

  return {
    cutPriority: 4,
    nounForLines: 'phases',
    linesBefore: [
      '### In this order',
      '',
      ...markdownHeader(['#', 'What', 'Machines', 'Still available', lastColumn]),
    ],
    body: phases.map((phase, index) =>
      markdownRow([
        String(index + 1),
        whatCell(phase),
        addressRangesAsMarkdown(phase.hosts),
        phase.availabilityPhrases.map(escapeMarkdown).join('<br>'),
        isPlan ? durationCell(phase.expectedSeconds) : outcomeCell(phase, outcomes),
      ]),
    ),
    linesAfter: ['', ...(isPlan ? [UPLOAD_NOTICE, '', ...clientEffectLines(waves)] : [])],
  };
}

const UPLOAD_NOTICE =
  'First, the deploy uploads files and pulls images on every machine: if that fails, no node is touched. Nodes with much data take longer.';

function clientEffectLines(waves: readonly WaveReport[]): string[] {
  const noticed = describeImpactOnClients(waves).map(sentence => `- ${escapeMarkdown(sentence)}`);
  return noticed.length === 0 ? [] : ['Clients notice this:', '', ...noticed, ''];
}

function whatCell({ title, reasons, stepsBefore, stepsAfter }: PlanPhase): string {
  const smallPrint = (label: string, titles: readonly string[]): string[] =>
    titles.length === 0 ? [] : [`<sub>${label}: ${titles.map(escapeMarkdown).join('; ')}</sub>`];
  const shownReasons = reasons.slice(0, MAX_REASONS).map(escapeMarkdown).join('; ');

  return [
    `**${escapeMarkdown(title)}**`,
    `${shownReasons}${reasons.length > MAX_REASONS ? ' …' : ''}`,
    ...smallPrint('first', stepsBefore),
    ...smallPrint('afterwards', stepsAfter),
  ].join('<br>');
}

const MAX_REASONS = 3;

function durationCell(seconds: number | null): string {
  if (seconds === null) return 'may take days';
  return seconds < 90 ? `${seconds}&nbsp;s` : `${Math.round(seconds / 60)}&nbsp;min`;
}

const OUTCOME_LABELS: readonly (readonly [StepOutcome, string])[] = [
  ['done', '✅&nbsp;done'],
  ['failed', '❌&nbsp;failed'],
  ['running', '⏳&nbsp;running'],
  ['not-begun', '⏹️&nbsp;not&nbsp;begun'],
];

/** Returns `✅ done`, or a count for each outcome if the nodes differ. */
function outcomeCell({ steps }: PlanPhase, outcomes: ReadonlyMap<string, StepOutcome>): string {
  const count = (outcome: StepOutcome) =>
    steps.filter(title => (outcomes.get(title) ?? 'not-begun') === outcome).length;

  const labels = OUTCOME_LABELS.filter(([outcome]) => count(outcome) > 0);
  return labels
    .map(([outcome, label]) => (labels.length === 1 ? label : `${label}:&nbsp;${count(outcome)}`))
    .join('<br>');
}
