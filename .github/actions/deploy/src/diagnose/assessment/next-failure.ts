import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { Quorum } from '../../planner/world/nodes/quorum.ts';
import { countTabletsIn, tablesWithAtMostReplicas } from '../../planner/world/replicas/replica-map.ts';
import { type ClientEffects, countUnhealthyUserTablets, isEmptyTableSet, journalState } from './client-effects.ts';
import { type AssessmentFacts, allMembers, countMachines, tabletHolders, usabilityOf } from './members.ts';

/**
 * The cost of a machine's failure. `outage`: queries fail or may fail, at least for some tables. `loads`: queries go
 * on, and loads into some tables fail. `pause`: the cluster elects a leader first. `unknown`: the cost is not known.
 */
export type MachineFailureSeverity = 'outage' | 'loads' | 'unknown' | 'pause' | 'none';

export interface MachineFailureImpact {
  readonly severity: MachineFailureSeverity;
  /** The text of the column IF IT FAILS, in about 35 characters unless it names a table. */
  readonly why: string;
}

const WORST_FIRST: readonly MachineFailureSeverity[] = ['outage', 'loads', 'unknown', 'pause', 'none'];

export const worstImpact = (impacts: readonly MachineFailureImpact[]): MachineFailureImpact =>
  impacts.toSorted((a, b) => WORST_FIRST.indexOf(a.severity) - WORST_FIRST.indexOf(b.severity))[0] ?? {
    severity: 'none',
    why: 'nothing stops',
  };

const notKnown = (why: string): MachineFailureImpact => ({ severity: 'unknown', why: `not known: ${why}` });

/** Returns the worst effect on the cluster if the machine at this address failed now. */
export function impactIfMachineFails(
  address: string,
  facts: AssessmentFacts,
  now: ClientEffects,
): MachineFailureImpact {
  const conditions = allMembers(facts).flatMap(member => (member.address === address ? member.condition : []));
  if (conditions.every(condition => condition === 'down')) return { severity: 'none', why: 'it is down already' };
  if (conditions.every(condition => condition === 'down' || condition === 'unknown')) return notKnown('no answer');

  if (journalState(facts) === 'stopped')
    return { severity: 'outage', why: facts.leader === 'shown' ? 'no quorum even now' : 'no FE leads even now' };
  if (facts.leader !== 'shown') {
    const frontends = facts.frontends.map(({ condition }) => condition);
    if (frontends.includes('full')) return notKnown('no login at an FE');
    return notKnown(frontends.includes('up') ? 'no FE shows a leader' : 'no FE answers');
  }

  const ofFrontends = [...effectOnFrontends(address, facts), ...effectOfOtherBlacklists(address, facts)];
  const ofBackends = effectOnBackends(address, facts);
  const worst = worstImpact([
    ...ofFrontends,
    ...(isEmptyTableSet(now.writes.failing) ? [] : [{ severity: 'loads', why: 'writes fail even now' } as const]),
    ...ofBackends,
  ]);

  // "Loads may fail" says that queries go on, which takes a quorum and a replica.
  const doubt = [...ofFrontends, ...ofBackends].find(({ severity }) => severity === 'unknown');
  return worst.severity === 'loads' && isEmptyTableSet(now.writes.failing) ? (doubt ?? worst) : worst;
}

function effectOnFrontends(address: string, { quorum, frontends }: AssessmentFacts): MachineFailureImpact[] {
  const isLeader = frontends.some(frontend => frontend.address === address && frontend.role === 'LEADER');
  if (!isLeader && quorum.votersWith('possible').every(voter => voter.address !== address)) return [];
  if (quorum.voters.length === 1) return [{ severity: 'outage', why: 'outage: no other FE can lead' }];

  const rest = new Quorum(
    quorum.source,
    quorum.voters.map(voter => (voter.address === address ? { ...voter, vote: 'none' } : voter)),
  );
  if (!rest.holdsWith('possible')) {
    const left = rest.votersWith('possible').length;
    return [{ severity: 'outage', why: `outage: ${left} of ${rest.voters.length} voting FEs left` }];
  }
  if (!rest.holdsWith('serving')) return [notKnown('an FE may be down')];
  // A machine that fails closes no connection, so the followers first wait for `bdbje_heartbeat_timeout_second`.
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

function effectOnBackends(address: string, facts: AssessmentFacts): MachineFailureImpact[] {
  const inUse = facts.backends.filter(backend => usabilityOf(backend, 'reads') !== 'out');
  const ownBackends = inUse.filter(backend => backend.address === address);
  if (ownBackends.length === 0) return [];

  // A compute node cannot stand in for a BE, which holds the data.
  const kind = ownBackends.some(backend => backend.kind === 'BE') ? 'BE' : 'CN';
  const others = inUse.filter(backend => backend.address !== address && (kind === 'CN' || backend.kind === 'BE'));
  if (others.length === 0) return [{ severity: 'outage', why: `outage: no other ${kind}s run` }];
  if (others.every(backend => usabilityOf(backend) !== 'usable')) return [notKnown(`a ${kind} may be down`)];

  const holdsTablets = tabletHolders(facts).some(backend => ownBackends.includes(backend));
  if (holdsTablets && !facts.table_replication.known) return [notKnown('tables not seen')];
  return holdsTablets ? [...effectOnLowReplicaTables(facts), ...effectOnWeakenedTablets(address, facts)] : [];
}

/** Any BE may hold the only replica of a tablet, because StarRocks moves replicas for balance at any time. */
function effectOnLowReplicaTables({ table_replication }: AssessmentFacts): MachineFailureImpact[] {
  const tables = table_replication.known ? table_replication.value : [];

  const withOneReplica = abbreviateList(tablesWithAtMostReplicas(tables, 1), 1);
  if (withOneReplica) return [{ severity: 'outage', why: `outage possible: ${withOneReplica}` }];

  const withTwoReplicas = abbreviateList(tablesWithAtMostReplicas(tables, 2), 1);
  return withTwoReplicas ? [{ severity: 'loads', why: `loads may fail: ${withTwoReplicas}` }] : [];
}

/**
 * Estimates the cost while some tablets lack a replica, from the other machines with a BE that is out. Such a BE counts
 * until it has no tablet left, because StarRocks calls its tablets healthy for 15 minutes.
 */
function effectOnWeakenedTablets(address: string, facts: AssessmentFacts): MachineFailureImpact[] {
  const { table_replication, tabletTotals, replicas, backends } = facts;
  const others = tabletHolders(facts).filter(backend => backend.address !== address);
  const out = others.filter(backend => usabilityOf(backend) === 'out' || backend.condition === 'blacklisted');
  const doubtful = others.filter(backend => usabilityOf(backend) === 'doubtful' && !out.includes(backend));
  if (doubtful.length > 0) return [notKnown('a BE may be down')];

  const unreadBlacklists = facts.hasUnreadBlacklist ? [notKnown('blacklists not seen')] : [];
  if (out.length > 0) {
    const fewestReplicas =
      table_replication.known && tablesWithAtMostReplicas(table_replication.value, 2).length > 0 ? 2 : 3;
    const state = out.every(({ condition }) => condition === 'down') ? 'down' : 'not in use';
    const reason = out.length === 1 ? `a BE is ${state}` : `${out.length} BEs are ${state}`;
    return countMachines(out) + 1 >= fewestReplicas
      ? [{ severity: 'outage', why: `outage possible: ${reason}` }]
      : [{ severity: 'loads', why: `loads may fail: ${reason}` }, ...unreadBlacklists];
  }

  if (facts.hasUnreadBlacklist) return unreadBlacklists;
  if (!tabletTotals.known) return [notKnown('replicas not seen')];

  const flawed = replicas.known ? replicas.value.unhealthy.filter(({ is_internal }) => !is_internal) : [];
  const unhealthy = Math.max(countUnhealthyUserTablets(facts), countTabletsIn(flawed));
  if (unhealthy === 0) return [];
  if (backends.some(({ row }) => row?.system_decommissioned === true))
    return [{ severity: 'unknown', why: 'not known while a BE drains' }];
  return [notKnown(plural(unhealthy, 'unhealthy tablet'))];
}
