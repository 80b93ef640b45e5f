import { mapKnown, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { Quorum } from '../../planner/world/nodes/quorum.ts';
import { countTabletsIn, qualifiedTableName } from '../../planner/world/replicas/replica-map.ts';
import {
  type ClientEffects,
  clientEffectsOf,
  countUnexplainedTablets,
  countUnhealthyUserTablets,
  isEmptyTableSet,
  isEndangered,
  journalState,
  lossByFrontends,
} from './client-effects.ts';
import {
  type AssessmentFacts,
  allMembers,
  type BackendMember,
  isUsedInVain,
  type Member,
  tabletHolders,
  usabilityOf,
} from './members.ts';
import type { Loss } from './table-effects.ts';

/**
 * The cost of a machine's failure. `outage`: queries fail or may fail, at least for some tables. `loads`: queries go
 * on, and loads into some tables fail. `unknown`: the cost is not known. `pause`: the cluster elects a leader first.
 * `partitions`: only writes that need a new partition fail.
 */
export type MachineFailureSeverity =
  'outage' | 'loads' | 'unknown' | 'pause' | 'partitions' | 'none';

export interface MachineFailureImpact {
  readonly severity: MachineFailureSeverity;
  /** The text of the column IF IT FAILS, in about 35 characters unless it names a table. */
  readonly why: string;
}

const WORST_FIRST: readonly MachineFailureSeverity[] = [
  'outage',
  'loads',
  'unknown',
  'pause',
  'partitions',
  'none',
];

export const worstImpact = (impacts: readonly MachineFailureImpact[]): MachineFailureImpact =>
  impacts.toSorted(
    (a, b) => WORST_FIRST.indexOf(a.severity) - WORST_FIRST.indexOf(b.severity),
  )[0] ?? {
    severity: 'none',
    why: 'nothing stops',
  };

const notKnown = (why: string): MachineFailureImpact => ({
  severity: 'unknown',
  why: `not known: ${why}`,
});

/**
 * Returns `impactIfMachineFails` for the machines of one assessment. Judging one machine reads all the others, so
 * machines that nothing tells apart share their answer.
 */
export function failureJudge(
  facts: AssessmentFacts,
  now: ClientEffects,
): (address: string) => MachineFailureImpact {
  const membersByAddress = Map.groupBy(allMembers(facts), ({ address }) => address);
  const groups = Object.values(facts.write_rules.backend_ids_by_group).map(ids => new Set(ids));
  const unhealthy = facts.replicas.known ? facts.replicas.value.unhealthy : [];
  const holdersOfUnhealthy = new Set(unhealthy.flatMap(group => group.complete_backend_ids));
  const areCountsWeighed = countUnexplainedTablets(facts) > 0;

  const traitsOf = (member: Member): unknown => {
    if (member.kind === 'FE' || member.row === null) return member;
    const { id, alive, system_decommissioned, tablet_num } = member.row;
    const row = [
      [alive, system_decommissioned, areCountsWeighed ? tablet_num : tablet_num > 0],
      [holdersOfUnhealthy.has(id) && id, groups.map(ids => ids.has(id))],
    ];
    return { ...member, address: null, row };
  };

  const impactsByTraits = new Map<string, MachineFailureImpact>();
  return address => {
    const isVoter = facts.quorum.voters.some(voter => voter.address === address);
    const traits = JSON.stringify([
      isVoter && address,
      membersByAddress.get(address)?.map(traitsOf),
    ]);
    const impact = impactsByTraits.get(traits) ?? impactIfMachineFails(address, facts, now);
    impactsByTraits.set(traits, impact);
    return impact;
  };
}

/** Returns the worst effect on the cluster if the machine at this address failed now. */
export function impactIfMachineFails(
  address: string,
  facts: AssessmentFacts,
  now: ClientEffects,
): MachineFailureImpact {
  const conditions = allMembers(facts).flatMap(member =>
    member.address === address ? member.condition : [],
  );
  if (conditions.every(condition => condition === 'down'))
    return { severity: 'none', why: 'it is down already' };
  if (conditions.every(condition => condition === 'down' || condition === 'unknown'))
    return notKnown('no answer');

  if (journalState(facts) === 'stopped')
    return {
      severity: 'outage',
      why: facts.leader === 'shown' ? 'no quorum even now' : 'no FE leads even now',
    };
  if (facts.leader !== 'shown') {
    const frontends = facts.frontends.map(({ condition }) => condition);
    if (frontends.includes('full')) return notKnown('no login at an FE');
    return notKnown(frontends.includes('up') ? 'no FE shows a leader' : 'no FE answers');
  }

  const rest = withMachineDown(facts, address);
  const ofFrontends = effectOnFrontends(address, facts, rest);
  const ofBackends = effectOnBackends(address, facts, rest);
  const impacts = [...ofFrontends, ...effectOfOtherBlacklists(address, facts), ...ofBackends];
  const worst = worstImpact(impacts);
  if (worst.severity === 'outage') return worst;
  if (!isEmptyTableSet(now.writes.failing))
    return { severity: 'loads', why: 'writes fail even now' };

  // Each milder effect says that queries go on, which takes a quorum and a replica.
  const doubt = impacts.find(({ severity }) => severity === 'unknown');
  const ofPartitions = impacts.find(({ severity }) => severity === 'partitions');
  if (worst.severity === 'pause' && ofPartitions !== undefined)
    return { ...worst, why: `${worst.why}, and ${ofPartitions.why}` };
  return doubt ?? worst;
}

/**
 * Returns the facts once the cluster has noticed the death of this machine, and has elected a leader if it can. They
 * leave out the troubles on which that death has no effect, and the places of healthy replicas: StarRocks moves those
 * for balance at any time.
 */
function withMachineDown(facts: AssessmentFacts, address: string): AssessmentFacts {
  const { frontends, backends, quorum, replicas } = facts;
  const backendAfter = (backend: BackendMember): BackendMember =>
    backend.address === address
      ? { ...backend, condition: 'down', row: backend.row && { ...backend.row, alive: false } }
      : { ...backend, fullDisks: 'none' };

  return {
    ...facts,
    frontends: frontends.map(fe =>
      fe.address === address ? { ...fe, condition: 'down', role: 'FOLLOWER' } : fe,
    ),
    backends: backends.map(backendAfter),
    quorum: new Quorum(
      quorum.source,
      quorum.voters.map(voter => (voter.address === address ? { ...voter, vote: 'none' } : voter)),
    ),
    replicas: mapKnown(replicas, map => ({ ...map, healthy: NOT_READ })),
    health: [],
    proxies: 'up',
  };
}

function effectOnFrontends(
  address: string,
  facts: AssessmentFacts,
  rest: AssessmentFacts,
): MachineFailureImpact[] {
  const { quorum } = rest;
  const journal = journalState(rest);
  if (journal === 'stopped') {
    const left = `${quorum.votersWith('possible').length} of ${quorum.voters.length} voting FEs left`;
    return [
      {
        severity: 'outage',
        why: `outage: ${quorum.voters.length === 1 ? 'no other FE can lead' : left}`,
      },
    ];
  }
  if (journal === 'unknown') return [notKnown('an FE may be down')];
  if (rest.frontends.every(({ condition }) => condition !== 'up'))
    return [notKnown('no login at an FE')];

  // A machine that fails closes no connection, so the followers first wait for `bdbje_heartbeat_timeout_second`.
  const isLeader = facts.frontends.some(
    frontend => frontend.address === address && frontend.role === 'LEADER',
  );
  return isLeader ? [{ severity: 'pause', why: 'about 60 s without a leader' }] : [];
}

/** The FEs that are left, and a new leader among them, go by their own blacklists. No FE uses a dead BE anyway. */
function effectOfOtherBlacklists(address: string, facts: AssessmentFacts): MachineFailureImpact[] {
  if (facts.frontends.every(frontend => frontend.address !== address)) return [];
  if (facts.hasUnreadBlacklist) return [notKnown('blacklists not seen')];

  const differ = facts.backends.some(
    ({ row, blacklistedFor }) => row?.alive === true && blacklistedFor.reads === 'maybe',
  );
  return differ ? [notKnown('blacklists differ')] : [];
}

function effectOnBackends(
  address: string,
  facts: AssessmentFacts,
  rest: AssessmentFacts,
): MachineFailureImpact[] {
  const inUse = facts.backends.filter(backend => usabilityOf(backend, 'reads') !== 'out');
  const ownBackends = inUse.filter(backend => backend.address === address);
  if (ownBackends.length === 0) {
    // A blacklisted BE still gets new tablets.
    const isBlacklisted = facts.backends.some(
      be => be.address === address && be.condition !== 'down' && be.row?.alive === true,
    );
    if (!isBlacklisted) return [];
    return facts.table_replication.known
      ? effectOnPartitions(clientEffectsOf(rest).new_partitions)
      : [notKnown('tables not seen')];
  }

  // A compute node cannot stand in for a BE, which holds the data.
  const kind = ownBackends.some(backend => backend.kind === 'BE') ? 'BE' : 'CN';
  const others = inUse.filter(
    backend => backend.address !== address && (kind === 'CN' || backend.kind === 'BE'),
  );
  if (others.length === 0) return [{ severity: 'outage', why: `outage: no other ${kind}s run` }];

  const mayLackAnother =
    others.every(backend => usabilityOf(backend) !== 'usable') ||
    others.some(backend => isUsedInVain(backend, 'reads'));
  if (mayLackAnother) return [notKnown(`a ${kind} may be down`)];

  const holdsTablets = tabletHolders(facts).some(backend => ownBackends.includes(backend));
  if (holdsTablets && !facts.table_replication.known) return [notKnown('tables not seen')];

  // A doubt about the FEs puts every table at risk, which says nothing about the BEs.
  if (isEndangered(lossByFrontends(rest, 'writes'))) return [];

  const { reads, writes, new_partitions } = clientEffectsOf(rest);
  const ofPartitions = facts.table_replication.known ? effectOnPartitions(new_partitions) : [];
  if (!holdsTablets) return ofPartitions;

  const lost = lostBackends(facts, address);
  const effect = (
    severity: MachineFailureSeverity,
    words: string,
    loss: Loss,
  ): MachineFailureImpact[] => {
    const detail = isEndangered(loss) ? describeLoss(facts, lost, loss) : '';
    return detail === '' ? [] : [{ severity, why: `${words}: ${detail}` }];
  };
  return [
    ...effect('outage', 'outage possible', reads),
    ...effect('loads', 'loads may fail', writes),
    ...ofPartitions,
    ...doubtsAboutReplicas(facts, lost),
  ];
}

function effectOnPartitions({ failing, at_risk }: Loss): MachineFailureImpact[] {
  if (failing === 'all') return [{ severity: 'partitions', why: 'new partitions fail' }];
  return isEndangered({ failing, at_risk })
    ? [{ severity: 'partitions', why: 'some new partitions may fail' }]
    : [];
}

/** Such a BE counts until it has no tablet left, because StarRocks calls its tablets healthy for 15 minutes. */
const lostBackends = (facts: AssessmentFacts, exceptAt: string): BackendMember[] =>
  tabletHolders(facts).filter(
    backend => backend.address !== exceptAt && usabilityOf(backend, 'reads') !== 'usable',
  );

/** Names the tables that suffer. If all do because other BEs are lost already, it names these. '' if there is no table. */
function describeLoss(
  { table_replication }: AssessmentFacts,
  lost: readonly BackendMember[],
  loss: Loss,
): string {
  const { failing, at_risk } = loss;
  if (failing !== 'all' && at_risk !== 'all')
    return abbreviateList([...failing, ...at_risk].sort(), 1);
  if (lost.length === 0)
    return abbreviateList(
      table_replication.known ? table_replication.value.map(qualifiedTableName) : [],
      1,
    );

  const state = lost.every(({ condition }) => condition === 'down') ? 'down' : 'not in use';
  return lost.length === 1 ? `a BE is ${state}` : `${lost.length} BEs are ${state}`;
}

function doubtsAboutReplicas(
  facts: AssessmentFacts,
  lost: readonly BackendMember[],
): MachineFailureImpact[] {
  const { tabletTotals, replicas, backends } = facts;
  if (facts.hasUnreadBlacklist) return [notKnown('blacklists not seen')];
  if (facts.write_rules.are_quorums_unread) return [notKnown('write_quorum not seen')];
  // The tablets of a lost BE are unhealthy, and the effect has counted them.
  if (lost.length > 0) return [];
  if (!tabletTotals.known) return [notKnown('replicas not seen')];

  const flawed = replicas.known
    ? replicas.value.unhealthy.filter(({ is_internal }) => !is_internal)
    : [];
  const unhealthy = Math.max(countUnhealthyUserTablets(facts), countTabletsIn(flawed));
  if (unhealthy === 0) return [];
  if (backends.some(({ row }) => row?.system_decommissioned === true))
    return [{ severity: 'unknown', why: 'not known while a BE drains' }];
  return [notKnown(plural(unhealthy, 'unhealthy tablet'))];
}
