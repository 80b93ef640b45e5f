import { abbreviateList, joinWithAnd, plural } from '#compiler/base/message-text.ts';
import { DISK_FULL } from '#compiler/health/backend-checks.ts';
import { countUnexplainedTablets, journalState } from './client-effects.ts';
import { type AssessmentFacts, allMembers, type Member, type NodeCondition } from './members.ts';

/** The words for one node and for several, the worst condition first. */
const CONDITION_WORDS: Readonly<Record<Exclude<NodeCondition, 'up'>, readonly [string, string]>> = {
  down: ['is down', 'are down'],
  unknown: ['does not answer', 'do not answer'],
  emptied: ['has lost data', 'have lost data'],
  failing: ['answers with an error', 'answer with an error'],
  unused: ['is not in service', 'are not in service'],
  blacklisted: ['is blacklisted', 'are blacklisted'],
  slow: ['is slow to answer', 'are slow to answer'],
  full: ['has no free connection', 'have no free connection'],
};

const PROXY_CLAUSES = {
  up: [],
  'some down': ['a proxy is down'],
  'all down': ['no proxy works'],
} as const;

/** Returns what is wrong with the cluster, as clauses such as `2 of 3 BEs are down`; [] if nothing is. */
export function causesOfTrouble(facts: AssessmentFacts): string[] {
  const ofNodes = nodeClauses(facts);
  const failedChecks = facts.health
    .filter(({ level }) => level === 'fail')
    .map(({ check }) => check);
  // A check that fails beside nodes that are down is named only if it adds to the clients' trouble.
  const checks = failedChecks.filter(
    check => ofNodes.length === 0 || check.endangers || check.stopsJournal || check === DISK_FULL,
  );
  const names = [...new Set(checks.map(({ name }) => name))];
  const unexplained = countUnexplainedTablets(facts);
  const hasNoBackend = facts.leader === 'shown' && facts.backends.length === 0;

  return [
    ...leaderClauses(facts),
    ...ofNodes,
    ...(hasNoBackend ? [`no ${facts.isOnObjectStorage ? 'CN' : 'BE'} has joined`] : []),
    ...(names.length === 1 ? [`the health check ${names[0]} fails`] : []),
    ...(names.length > 1 ? [`the health checks ${abbreviateList(names, 3)} fail`] : []),
    ...(unexplained > 0 ? [`${plural(unexplained, 'tablet is', 'tablets are')} unhealthy`] : []),
    ...PROXY_CLAUSES[facts.proxies],
  ];
}

/** Returns why clients are in danger although no node and no health check shows a fault. */
export function causeWithoutFault({
  hasUnreadBlacklist,
  table_replication,
}: AssessmentFacts): string {
  if (hasUnreadBlacklist) return 'the blacklists could not be read';
  return table_replication.known ? 'replicas are missing' : 'the tablets could not be read';
}

function leaderClauses(facts: AssessmentFacts): string[] {
  const { leader, frontends } = facts;
  const isStopped = journalState(facts) === 'stopped';
  if (leader === 'shown') return isStopped ? ['the FEs have no quorum'] : [];

  // If no FE takes a login, the clauses about the FEs say all.
  if (frontends.length > 0 && frontends.every(({ condition }) => condition !== 'up')) return [];
  return [isStopped ? 'no FE leads' : 'no FE shows a leader'];
}

function nodeClauses(facts: AssessmentFacts): string[] {
  const members = allMembers(facts);
  const byCondition = Map.groupBy(members, ({ condition }): string => condition);

  return Object.entries(CONDITION_WORDS).flatMap(([condition, [singular, several]]) => {
    const troubled = byCondition.get(condition);
    return troubled === undefined
      ? []
      : `${subjectFor(troubled, members)} ${troubled.length === 1 ? singular : several}`;
  });
}

/** Names the machine if there is only one, as in `the FE and the BE on 10.0.0.13`, and counts the nodes otherwise. */
function subjectFor(troubled: readonly [Member, ...Member[]], members: readonly Member[]): string {
  const [{ address }] = troubled;
  const kinds = [...Map.groupBy(troubled, ({ kind }) => kind)];
  if (troubled.every(member => member.address === address)) {
    const nodes = kinds.map(([kind, { length }]) =>
      length === 1 ? `the ${kind}` : plural(length, kind),
    );
    return `${joinWithAnd(nodes)} on ${address}`;
  }

  return joinWithAnd(
    kinds.map(
      ([kind, { length }]) =>
        `${length} of ${plural(members.filter(member => member.kind === kind).length, kind)}`,
    ),
  );
}
