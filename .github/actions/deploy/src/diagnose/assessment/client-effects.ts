import {
  type Access,
  type AssessmentFacts,
  isUsedInVain,
  tabletHolders,
  usabilityOf,
} from './members.ts';
import {
  type DuePartition,
  firstDuePartition,
  lossOfNewPartitions,
  newTabletJudge,
} from './new-partitions.ts';
import {
  type Loss,
  lossByReplicas,
  mayMissWriteQuorumAll,
  type TableSet,
} from './table-effects.ts';

/** `partly`: it fails for some tables. `unknown`: it is not known to fail, and not known to work. */
export type ClientAnswer = 'yes' | 'partly' | 'no' | 'unknown';

export interface ClientAbility extends Loss {
  readonly answer: ClientAnswer;
}

/** Says whether clients can read, write and change tables at this moment. */
export interface ClientEffects {
  readonly reads: ClientAbility;
  /** Writes into partitions that exist. */
  readonly writes: ClientAbility;
  /** INSERT OVERWRITE, refreshes of materialized views, and loads that need a new partition. */
  readonly new_partitions: ClientAbility & { readonly due?: DuePartition };
  /** `partly`: too few BEs are left to create a table with the default number of replicas. */
  readonly table_changes: { readonly answer: ClientAnswer };
}

const NO_LOSS: Loss = { failing: [], at_risk: [] };
const ALL_AT_RISK: Loss = { failing: [], at_risk: 'all' };
const ALL_FAILING: Loss = { failing: 'all', at_risk: [] };

export const isEmptyTableSet = (tables: TableSet): boolean =>
  tables !== 'all' && tables.length === 0;

/** Whether anything points at a failure. An answer is also `unknown` if the tablets were just not read. */
export const isEndangered = ({ failing, at_risk }: Loss): boolean =>
  !isEmptyTableSet(failing) || !isEmptyTableSet(at_risk);

/** Whether the FEs can write their journal, which each write and each change of a table needs. */
export function journalState({
  leader,
  quorum,
  frontends,
}: AssessmentFacts): 'works' | 'stopped' | 'unknown' {
  const lacksQuorum = quorum.voters.length > 0 && !quorum.holdsWith('possible');
  if (leader === 'none' || lacksQuorum) return 'stopped';

  const leaderAddress = frontends.find(({ role }) => role === 'LEADER')?.address;
  const hasLeaderFailed = quorum.voters.some(
    ({ address, vote }) => address === leaderAddress && vote === 'none',
  );
  return leader === 'shown' && !hasLeaderFailed && quorum.holdsWith('serving')
    ? 'works'
    : 'unknown';
}

export function clientEffectsOf(facts: AssessmentFacts): ClientEffects {
  return {
    reads: abilityOf(facts, 'reads'),
    writes: abilityOf(facts, 'writes'),
    new_partitions: abilityToAddPartitions(facts),
    table_changes: { answer: answerForTableChanges(facts) },
  };
}

function abilityOf(facts: AssessmentFacts, access: Access): ClientAbility {
  const losses = [
    lossByFrontends(facts, access),
    lossByBackends(facts, access),
    lossByOtherTroubles(facts, access),
  ];
  return abilityAfter(losses, hasSeenEnough(facts, access) ? 'yes' : 'unknown');
}

function abilityToAddPartitions(facts: AssessmentFacts): ClientEffects['new_partitions'] {
  const losses = [
    lossByFrontends(facts, 'writes'),
    facts.leader === 'shown' ? lossOfNewPartitions(facts) : NO_LOSS,
  ];
  const ability = abilityAfter(losses, facts.table_replication.known ? 'yes' : 'unknown');
  const due = firstDuePartition(facts, ability);
  return due === null ? ability : { ...ability, due };
}

function abilityAfter(losses: readonly Loss[], answerWithoutLoss: ClientAnswer): ClientAbility {
  const failing = unionOf(losses.map(loss => loss.failing));
  const atRisk = unionOf(losses.map(loss => loss.at_risk));
  if (failing === 'all') return { answer: 'no', ...ALL_FAILING };

  const certain = new Set(failing);
  const loss = {
    failing,
    at_risk: atRisk === 'all' ? atRisk : atRisk.filter(table => !certain.has(table)),
  };
  if (failing.length > 0) return { answer: 'partly', ...loss };
  return { answer: isEndangered(loss) ? 'unknown' : answerWithoutLoss, ...loss };
}

const unionOf = (sets: readonly TableSet[]): TableSet =>
  sets.includes('all') ? 'all' : [...new Set(sets.flat())].sort();

/** Whether all was read that could hide a failure. */
const hasSeenEnough = (facts: AssessmentFacts, access: Access): boolean => {
  const { isOnObjectStorage, replicas, tabletTotals, table_replication, hasUnreadBlacklist } =
    facts;
  const hasSeenTablets = (replicas.known || tabletTotals.known) && table_replication.known;
  const lacksQuorums =
    access === 'writes' &&
    facts.write_rules.are_quorums_unread === true &&
    mayMissWriteQuorumAll(facts);
  return !hasUnreadBlacklist && !lacksQuorums && (isOnObjectStorage || hasSeenTablets);
};

export function lossByFrontends(facts: AssessmentFacts, access: Access): Loss {
  const { frontends } = facts;
  if (frontends.length > 0 && frontends.every(({ condition }) => condition === 'down'))
    return ALL_FAILING;

  const journal = journalState(facts);
  if (journal === 'stopped' && access === 'writes') return ALL_FAILING;

  // An FE without a leader answers queries for `meta_delay_toleration_second`, and nothing shows how much of that is left.
  const takesLogins = frontends.some(({ condition }) => condition === 'up');
  return journal === 'works' && takesLogins ? NO_LOSS : ALL_AT_RISK;
}

function lossByBackends(facts: AssessmentFacts, access: Access): Loss {
  const { backends, isOnObjectStorage, leader } = facts;
  const workers = backends.filter(({ kind }) => isOnObjectStorage || kind === 'BE');
  if (leader !== 'shown')
    return workers.length > 0 && workers.every(({ condition }) => condition === 'down')
      ? ALL_FAILING
      : NO_LOSS;
  if (workers.every(backend => usabilityOf(backend, access) === 'out')) return ALL_FAILING;

  const loss = isOnObjectStorage ? NO_LOSS : lossByReplicas(facts, access);
  const hasUsableWorker = workers.some(backend => usabilityOf(backend, access) === 'usable');
  const endangersAllTables =
    backends.some(backend => isUsedInVain(backend, access)) || !hasUsableWorker;
  return endangersAllTables ? { ...loss, at_risk: 'all' } : loss;
}

function lossByOtherTroubles(facts: AssessmentFacts, access: Access): Loss {
  const failsCheck = facts.health.some(
    ({ level, check: { endangers } }) =>
      level === 'fail' && (endangers === 'reads and writes' || endangers === access),
  );
  // A BE in maintenance is no trouble, so an unread blacklist beside it gets only the usual caveat.
  const lacksBackend = tabletHolders(facts).some(
    backend => usabilityOf(backend) !== 'usable' && !backend.isInMaintenance,
  );
  const mayHideSecondLoss = access === 'writes' && lacksBackend && facts.hasUnreadBlacklist;
  const mayLackReplicas = access === 'writes' && countUnexplainedTablets(facts) > 0;

  return failsCheck || mayHideSecondLoss || mayLackReplicas || facts.proxies === 'all down'
    ? ALL_AT_RISK
    : NO_LOSS;
}

/** Counts the users' tablets that StarRocks calls unhealthy. */
export const countUnhealthyUserTablets = ({ tabletTotals }: AssessmentFacts): number =>
  tabletTotals.known ? tabletTotals.value.unhealthy - tabletTotals.value.unhealthy_internal : 0;

/** Counts the unhealthy tablets whose replicas are unread, beyond those that a dead or draining BE accounts for. */
export function countUnexplainedTablets(facts: AssessmentFacts): number {
  if (facts.replicas.known || facts.isOnObjectStorage) return 0;

  const leaving = tabletHolders(facts).filter(
    ({ row }) => row?.alive === false || row?.system_decommissioned === true,
  );
  const explained = leaving.reduce((sum, { row }) => sum + (row?.tablet_num ?? 0), 0);
  return Math.max(0, countUnhealthyUserTablets(facts) - explained);
}

function answerForTableChanges(facts: AssessmentFacts): ClientAnswer {
  const journal = lossByFrontends(facts, 'writes');
  if (journal.failing === 'all') return 'no';
  if (isEndangered(journal)) return 'unknown';

  const fate = newTabletJudge(facts)(facts.defaultReplicas);
  return ({ works: 'yes', 'may fail': 'unknown', fails: 'partly' } as const)[fate];
}
