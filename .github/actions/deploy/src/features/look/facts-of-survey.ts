import { mapKnown, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { hostPort } from '#compiler/contract/address.ts';
import { DISK_FULL } from '#compiler/health/backend-checks.ts';
import {
  type AssessmentFacts,
  type BackendMember,
  type BlacklistReading,
  type Member,
  memberOfBackendRow,
  memberOfFrontendRow,
  withBlacklistReadings,
} from '../../diagnose/assessment/members.ts';
import {
  isVoter,
  leaderRow,
  missesHeartbeats,
  newestHeartbeat,
} from '../../planner/world/nodes/member-rows.ts';
import { Quorum, type Vote } from '../../planner/world/nodes/quorum.ts';
import type { BackendRow } from '../../planner/world/nodes/status-rows.ts';
import { UNSEEN_WRITE_RULES } from '../../planner/world/replicas/write-rules.ts';
import type { InventoryByAddress } from '../../remote/machine/observation/inventory-types.ts';
import type { ClusterSurvey, PortState } from '../../remote/starrocks/survey-types.ts';
import { healthOfBackend, healthOfFrontends, healthOfMetadata } from './survey-health.ts';

/** StarRocks' default of `default_replication_num`. */
const DEFAULT_REPLICAS = 3;

const VOTES: Partial<Record<Member['condition'], Vote>> = { up: 'serving', unknown: 'possible' };

/** Returns the facts for the assessment of a cluster that has no cluster.yaml. */
export function assessmentFactsOfSurvey(
  survey: ClusterSurvey,
  machines: InventoryByAddress = {},
): AssessmentFacts {
  const { fe_settings, tablets, table_replication } = survey;
  const withCheckedCondition = conditionChecker(survey, machines);

  const frontends = survey.frontends.map(memberOfFrontendRow).map(withCheckedCondition);
  const voters = frontends.filter(({ row }) => row !== null && isVoter(row));
  const backendsAndComputeNodes = [
    ...survey.backends.map(row => backendMember(survey, row)),
    ...survey.compute_nodes.map(
      (row): BackendMember => ({ ...memberOfBackendRow(row), kind: 'CN' }),
    ),
  ];
  const backends = backendsAndComputeNodes
    .map(withCheckedCondition)
    .map(backend => withBlacklistReadings(backend, blacklistReadingsOf(survey, backend)));
  const [settings] = Object.values(fe_settings).flatMap(answer =>
    answer.known ? [answer.value] : [],
  );

  return {
    leader: leaderOf(survey),
    frontends,
    backends,
    quorum: new Quorum(
      'leader',
      voters.map(({ address, condition }) => ({
        address,
        node: null,
        vote: VOTES[condition] ?? 'none',
      })),
    ),
    isOnObjectStorage: survey.volume !== undefined,
    defaultReplicas: Number(settings?.['default_replication_num'] ?? DEFAULT_REPLICAS),
    replicas: survey.replicas ?? NOT_READ,
    table_replication,
    write_rules: survey.write_rules ?? UNSEEN_WRITE_RULES,
    tabletTotals: mapKnown(tablets, totals => ({
      unhealthy_internal: 0,
      inconsistent: 0,
      ...totals,
    })),
    unreadableTables: [],
    hasUnreadBlacklist: Object.values(survey.blacklists_by_fe ?? {}).some(({ known }) => !known),
    health: [
      ...healthOfMetadata(survey),
      ...healthOfFrontends(survey).flat(),
      ...survey.backends.flatMap(row => healthOfBackend(survey, row)),
    ],
    proxies: 'up',
  };
}

/** A leader that the FE names, and that has not answered in time, may be only slow. */
function leaderOf({ has_leader, frontends }: ClusterSurvey): AssessmentFacts['leader'] {
  if (has_leader) return 'shown';
  return leaderRow(frontends) === undefined ? 'none' : 'unseen';
}

/** Returns a function that corrects the condition in a member's row by what the survey itself has seen of the node. */
function conditionChecker(
  survey: ClusterSurvey,
  machines: InventoryByAddress,
): <M extends Member>(member: M) => M {
  const { has_leader, fe_settings } = survey;

  // Without a leader, the rows still show dead nodes alive. An FE then counts only if it answers itself, and a BE or CN
  // unless both its machine's FE and SSH are silent.
  const areRowsStale = !has_leader && Object.values(fe_settings).some(({ known }) => known);
  const isSilent = ({ kind, address }: Member): boolean =>
    areRowsStale &&
    fe_settings[address]?.known === false &&
    (kind === 'FE' || machines[address]?.known === false);

  const newestOfFes = newestHeartbeat(survey.frontends);
  const newestOfBes = newestHeartbeat([...survey.backends, ...survey.compute_nodes]);
  const isUnheard = ({ kind, row }: Member): boolean =>
    has_leader && row !== null && missesHeartbeats(row, kind === 'FE' ? newestOfFes : newestOfBes);

  return <M extends Member>(member: M): M => {
    if (member.condition === 'down')
      return portOf(survey, member) === 'open' ? { ...member, condition: 'unused' } : member;

    const isDoubtful = isSilent(member) || isUnheard(member) || hasLostItsPort(survey, member);
    return isDoubtful ? { ...member, condition: 'unknown' } : member;
  };
}

function portOf(
  { doubtful_ports = {} }: ClusterSurvey,
  { row }: Pick<Member, 'row'>,
): PortState | undefined {
  if (row === null) return undefined;

  const port = 'query_port' in row ? row.query_port : row.http_port;
  return doubtful_ports[hostPort(row.host, port)];
}

/** If all other FEs are alive and out of reach, this computer is behind a firewall or a tunnel, and the leader's word counts. */
function hasLostItsPort(survey: ClusterSurvey, member: Member): boolean {
  const port = portOf(survey, member);
  if (member.kind !== 'FE' || port !== 'unreachable')
    return port === 'closed' || port === 'unreachable';

  const others = survey.frontends.filter(
    ({ host, query_port }) => survey.answering_fe !== hostPort(host, query_port),
  );
  return !others.every(row => portOf(survey, { row }) === 'unreachable');
}

function backendMember(survey: ClusterSurvey, row: BackendRow): BackendMember {
  const disks = survey.disks[row.id];
  const isFull = healthOfBackend(survey, row).some(
    ({ check, level }) => check === DISK_FULL && level === 'fail',
  );
  const affectedDisks = disks?.known === true && disks.value.length === 1 ? 'all' : 'some';
  return { ...memberOfBackendRow(row), fullDisks: isFull ? affectedDisks : 'none' };
}

const blacklistReadingsOf = (
  { blacklists_by_fe = {}, frontends }: ClusterSurvey,
  { row }: BackendMember,
): BlacklistReading[] =>
  Object.entries(blacklists_by_fe).map(([address, list]) => ({
    isLeader: frontends.some(({ host, role }) => host === address && role === 'LEADER'),
    listsBackend: list.known && list.value.includes(row?.id ?? '') ? 'yes' : 'no',
  }));
