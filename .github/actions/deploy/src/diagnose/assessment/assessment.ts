import { type Advice, DEPLOY, way, worded } from '#compiler/base/way-out.ts';
import { ERROR_STATE } from '#compiler/health/cluster-checks.ts';
import { hasUnfinishedDeployLeftNoLeader } from '../../planner/rules/settings/fallback.ts';
import {
  leftoversText,
  type UnfinishedRun,
  unfinishedRunsOf,
} from '../../planner/verify/unfinished-runs.ts';
import { heldBalanceDeviations } from '../../planner/verify/verify.ts';
import { type ClusterView, wasNodeNeverDeployed } from '../../planner/world/cluster-view.ts';
import { whyNoBackendWasRead } from '../../planner/world/health/unread-backends.ts';
import { causesOfTrouble, causeWithoutFault } from './causes.ts';
import {
  type ClientEffects,
  clientEffectsOf,
  countUnhealthyUserTablets,
  isEndangered,
} from './client-effects.ts';
import { assessmentFactsOf, otherClusterAt } from './facts-of-view.ts';
import { type MachineState, machineStates } from './machine-states.ts';
import {
  type AssessmentFacts,
  allMembers,
  isKnownToRun,
  type Member,
  tabletHolders,
} from './members.ts';
import { type MachineFailureImpact, worstImpact } from './next-failure.ts';
import { dependsOnPlaces } from './table-effects.ts';
import {
  clientSentences,
  reserveSentences,
  specialWriteSentences,
  unreadFactSentences,
} from './verdict-text.ts';

/** The state of the whole cluster, the worst first. A change that waits for its deploy does not alter it. */
export type ClusterState =
  /** Reads or writes are known to fail, at least for some tables. */
  | 'outage'
  /** Reads or writes may fail, or the cluster was not seen. */
  | 'unknown'
  /** A node or a health check has failed, and nothing shows that clients suffer. */
  | 'degraded'
  /** A run has stopped halfway, or is in progress. */
  | 'unfinished'
  /** A health check warns or had no data, or a node is down for its maintenance. */
  | 'warning'
  | 'healthy'
  | 'not-deployed';

/** How many nodes of one kind cluster.yaml declares, and what is known of them. The others are down. */
export interface NodeTally {
  readonly kind: Member['kind'];
  readonly count: number;
  readonly running: number;
  readonly unknown: number;
}

/** The state of a cluster, as every command reports it. Commands only put it into words. */
export interface Assessment extends ClientEffects {
  readonly state: ClusterState;
  /** Sentences about the trouble, the effect on clients first; [] if there is none. */
  readonly verdict: readonly string[];
  /**
   * Sentences about unread facts that could hide a failure, and about the writes that fail although no node has failed,
   * as during a maintenance. They are no trouble by themselves, and end a verdict if there is one.
   */
  readonly caveat?: string;
  /** Set if the run's own queries to the BEs have failed, also after it had looked again. */
  readonly backends_unread?: true;
  readonly nodes: readonly NodeTally[];
  readonly machines: readonly MachineState[];
  /** The worst that the loss of one more machine would cost. */
  readonly next_failure: MachineFailureImpact;
  /** Whether queries, and loads into existing partitions, survive the loss of any one machine. That takes every node that is not down to be seen at work. */
  readonly survives_any_loss: boolean;
  /** The runs that have begun and not ended their work, newest first. */
  readonly unfinished: readonly UnfinishedRun[];
  /** A sentence about what these runs have left; null if they have left nothing. */
  readonly leftovers: string | null;
  /** The first thing to do; null if no trouble has advice. */
  readonly first_step: Advice | null;
}

/** Advice for the troubles that a run has found, the most urgent first in each list. */
interface KnownAdvice {
  readonly ofDiagnoses: readonly Advice[];
  readonly ofFindings: readonly Advice[];
}

/** Assesses a cluster of cluster.yaml. */
export function assessDeclaredCluster(view: ClusterView, advice?: KnownAdvice): Assessment {
  const facts = assessmentFactsOf(view);
  const unfinished = withoutFutileAdvice(view, advice?.ofDiagnoses ?? []);
  const work = unfinished[0] ?? unrecordedReleaseChange(view);
  const assessment =
    allMembers(facts).length === 0
      ? assessUnseenCluster(view, work)
      : assessFacts(view.desired.cluster, facts, work);

  // The nodes that a living run has stopped need no repair.
  const causes = unfinished[0]?.state === 'running' ? [] : (advice?.ofDiagnoses ?? []);
  const [step] = [...causes, ...(work === null ? [] : [work]), ...(advice?.ofFindings ?? [])];
  return {
    ...(whyNoBackendWasRead(view.world) === null ? assessment : withUnreadBackends(assessment)),
    unfinished,
    leftovers: leftoversText(view),
    first_step: adviceOf(step ?? null),
  };
}

export const UNREAD_BACKENDS = 'No BE could be read, which may hide failing reads and writes.';

function withUnreadBackends({ caveat, verdict, ...assessment }: Assessment): Assessment {
  return {
    ...assessment,
    verdict: verdict.length === 0 ? [] : [...verdict, UNREAD_BACKENDS],
    caveat: caveat === undefined ? UNREAD_BACKENDS : `${caveat} ${UNREAD_BACKENDS}`,
    backends_unread: true,
    survives_any_loss: false,
  };
}

const REVERT = way`${worded({ edit: 'revert-commit' }, 'revert that change')}, and ${DEPLOY}.`;

/** Returns the unfinished runs. A deploy cannot be finished if no FE leads, and a diagnosis or the FEs' exits blame its change. */
function withoutFutileAdvice(
  view: ClusterView,
  ofDiagnoses: readonly Advice[],
): readonly UnfinishedRun[] {
  const firstRemedies = ofDiagnoses.flatMap(({ ways_out }) => ways_out[0]?.[0] ?? []);
  const blamesChange =
    hasUnfinishedDeployLeftNoLeader(view) ||
    firstRemedies.some(remedy => 'edit' in remedy && remedy.edit === 'revert-commit');
  const mustRevert = ({ mode, state }: UnfinishedRun): boolean =>
    blamesChange && view.rows === null && mode === 'deploy' && state === 'stopped';

  return unfinishedRunsOf(view).map(run => (mustRevert(run) ? { ...run, ...REVERT } : run));
}

/** For a run that was cut off after a step. Its last observation still shows its record, and may be outdated otherwise. */
export function assessAfterCutOff(view: ClusterView): Assessment {
  const unfinished = unfinishedRunsOf(view);
  const work = unfinished[0] ?? null;
  const unknown = unknownAssessment(
    view.desired.cluster,
    'this run ended before it could look again',
  );

  return {
    ...unknown,
    verdict: [...unknown.verdict, ...sentencesOfWork(work)],
    unfinished,
    first_step: adviceOf(work),
  };
}

const adviceOf = (step: Advice | null): Advice | null =>
  step && { hint: step.hint, ways_out: step.ways_out };

type UnfinishedWork = Pick<UnfinishedRun, 'statement' | keyof Advice>;

/** Runs of 0.10.0 and earlier wrote no record when they began, but the settings that they have saved give them away. */
function unrecordedReleaseChange({ desired, world }: ClusterView): UnfinishedWork | null {
  if (heldBalanceDeviations(desired, world).length === 0) return null;
  return {
    statement: 'A change of the release has not finished.',
    ...way`${DEPLOY} to finish it.`,
  };
}

/** @param cluster the subject of the verdict */
export function assessFacts(
  cluster: string,
  facts: AssessmentFacts,
  work: UnfinishedWork | null = null,
): Assessment {
  const clients = clientEffectsOf(facts);
  const causes = causesOfTrouble(facts);
  const machines = machineStates(facts, clients);
  const nextFailure = worstImpact(machines.map(({ if_it_fails }) => if_it_fails));
  const ownState = stateOf(facts, clients);
  const isWell = ownState === 'healthy' || ownState === 'warning';
  const state = isWell && work !== null ? 'unfinished' : ownState;

  // Only reads count here: an unread `write_quorum` leaves writes unknown, and must not remove the warning of the next failure.
  const servesWhileDegraded = state === 'degraded' && clients.reads.answer === 'yes';
  const reserve = servesWhileDegraded
    ? reserveSentences(clients, nextFailure, facts.defaultReplicas)
    : [];
  const ofClients = clientSentences(cluster, clients, causes, causeWithoutFault(facts));
  const ofSpecialWrites = specialWriteSentences(facts, clients);
  const verdict = isWell
    ? sentencesOfWorkAlone(ofClients[0] ?? `${cluster}:`, work)
    : [...ofClients, ...ofSpecialWrites, ...sentencesOfWork(work), ...reserve];

  const ofUnreadFacts = unreadFactSentences(facts, clients);
  const caveat = [...(isWell ? ofSpecialWrites : []), ...ofUnreadFacts].join(' ') || null;
  const isEachNodeSeen = allMembers(facts).every(
    ({ condition }) => condition === 'up' || condition === 'down',
  );
  const isNextFailureHarmless = ['none', 'partitions', 'pause'].includes(nextFailure.severity);

  return {
    state,
    verdict: caveat === null || verdict.length === 0 ? verdict : [...verdict, caveat],
    ...(caveat !== null && { caveat }),
    ...clients,
    nodes: tallyNodes(facts),
    machines,
    next_failure: nextFailure,
    survives_any_loss: isNextFailureHarmless && isEachNodeSeen && clients.writes.answer === 'yes',
    unfinished: [],
    leftovers: null,
    first_step: null,
  };
}

const sentencesOfWork = (work: UnfinishedWork | null): string[] =>
  work === null ? [] : [work.statement, work.hint];

/** If the work is the only trouble, it belongs to the verdict's first part, which headings and titles show alone. */
const sentencesOfWorkAlone = (opening: string, work: UnfinishedWork | null): string[] =>
  work === null ? [] : [`${opening} ${work.statement}`, work.hint];

function stateOf(facts: AssessmentFacts, { reads, writes }: ClientEffects): ClusterState {
  if ([reads, writes].some(({ answer }) => answer === 'no' || answer === 'partly')) return 'outage';
  if (isEndangered(reads) || isEndangered(writes)) return 'unknown';

  const troubled = allMembers(facts).filter(({ condition }) => condition !== 'up');
  const hasFailed =
    troubled.some(({ isInMaintenance }) => !isInMaintenance) ||
    facts.health.some(({ level }) => level === 'fail') ||
    facts.proxies !== 'up';
  if (hasFailed) return 'degraded';
  return troubled.length > 0 || facts.health.length > 0 ? 'warning' : 'healthy';
}

function tallyNodes(facts: AssessmentFacts): NodeTally[] {
  const declared = allMembers(facts).filter(({ isDeclared }) => isDeclared);
  return (['FE', 'BE', 'CN'] as const).flatMap(kind => {
    const nodes = declared.filter(member => member.kind === kind);
    const unknown = nodes.filter(({ condition }) => condition === 'unknown').length;
    return nodes.length === 0
      ? []
      : { kind, count: nodes.length, running: nodes.filter(isKnownToRun).length, unknown };
  });
}

/** For a cluster of which no node was seen: it does not exist yet, or nobody could ask its machines. */
function assessUnseenCluster(view: ClusterView, work: UnfinishedWork | null): Assessment {
  const { frontends, desired } = view;
  const [otherCluster] = frontends.flatMap(node => otherClusterAt(view, node) ?? []);
  if (otherCluster !== undefined)
    return unknownAssessment(desired.cluster, `its machines belong to the cluster ${otherCluster}`);

  const unknown = unknownAssessment(desired.cluster, 'no FE was reached');
  const mayExist =
    !frontends.some(wasNodeNeverDeployed) || frontends.some(({ machine }) => machine === null);
  if (mayExist) return { ...unknown, verdict: [...unknown.verdict, ...sentencesOfWork(work)] };

  const nothing = { answer: 'no', failing: 'all', at_risk: [] } as const;
  const verdict = sentencesOfWorkAlone(`${desired.cluster}:`, work);
  return {
    ...unknown,
    state: 'not-deployed',
    verdict,
    reads: nothing,
    writes: nothing,
    new_partitions: nothing,
    table_changes: { answer: 'no' },
  };
}

function unknownAssessment(cluster: string, cause: string): Assessment {
  const ability = { answer: 'unknown', failing: [], at_risk: 'all' } as const;
  return {
    state: 'unknown',
    verdict: [`It is not known whether ${cluster} takes reads and writes: ${cause}.`],
    reads: ability,
    writes: ability,
    new_partitions: ability,
    table_changes: { answer: 'unknown' },
    nodes: [],
    machines: [],
    next_failure: { severity: 'unknown', why: 'not known: no node was seen' },
    survives_any_loss: false,
    unfinished: [],
    leftovers: null,
    first_step: null,
  };
}

/**
 * Returns which tablets a run must still read for its assessment: the `unhealthy` ones, `all`, or null for none. A cluster
 * without trouble needs none, and the places of healthy replicas matter only if the numbers leave a doubt.
 */
export function replicaDepthForAssessment(view: ClusterView): 'unhealthy' | 'all' | null {
  const facts = assessmentFactsOf(view);
  const { replicas, leader, isOnObjectStorage } = facts;
  if (leader !== 'shown' || isOnObjectStorage) return null;
  if (dependsOnPlaces(facts)) return replicas.known && replicas.value.healthy.known ? null : 'all';

  const mayHaveFlaws =
    tabletHolders(facts).some(({ condition }) => condition !== 'up') ||
    countUnhealthyUserTablets(facts) > 0 ||
    facts.health.some(({ check, level }) => check === ERROR_STATE && level === 'warn');
  const hasTrouble =
    causesOfTrouble(facts).length > 0 || isEndangered(clientEffectsOf(facts).writes);
  const lacksTablets = hasTrouble && !facts.tabletTotals.known;
  return !replicas.known && (mayHaveFlaws || lacksTablets) ? 'unhealthy' : null;
}

/** Whether a BE or a replica is out of order, so that the rules of each table decide which writes fail. */
export function dependsOnWriteRules(view: ClusterView): boolean {
  const facts = assessmentFactsOf(view);
  const hasFlawedReplicas = facts.replicas.known && facts.replicas.value.unhealthy.length > 0;
  return hasFlawedReplicas || tabletHolders(facts).some(({ condition }) => condition !== 'up');
}
