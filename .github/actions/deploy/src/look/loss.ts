import { plural } from '#compiler/diagnostics/counted.ts';
import { type FailureEffect, type FailureSeverity, isLeaderUnknown } from '../report/machine-table.ts';
import { majority } from '../world/gates.ts';
import { type ClusterMembers, type MachineMembers, memberState } from './machine.ts';

const WORST_FIRST: readonly FailureSeverity[] = ['outage', 'loads', 'unknown', 'pause', 'none'];

/** Returns the worst that happens if this machine fails now. */
export function failureEffect(machine: MachineMembers, seen: ClusterMembers): FailureEffect {
  const nodes = [
    ...(machine.frontend === null ? [] : [machine.frontend]),
    ...machine.backends,
    ...machine.compute_nodes,
  ];
  if (nodes.every(row => memberState(row, seen) === 'down')) return { severity: 'none', why: 'it is down already' };
  if (nodes.every(({ alive }) => !alive)) return { severity: 'unknown', why: 'not known: no answer' };
  if (isLeaderUnknown(seen.frontends.map(row => memberState(row, seen))))
    return { severity: 'unknown', why: 'not known: no FE answers' };
  if (!seen.led) return { severity: 'outage', why: 'no FE leads even now' };
  const all = [...effectOnFrontends(machine, seen), ...effectOnBackends(machine, seen)];
  const [worst] = all.sort((a, b) => WORST_FIRST.indexOf(a.severity) - WORST_FIRST.indexOf(b.severity));
  return worst ?? { severity: 'none', why: 'nothing stops' };
}

function effectOnFrontends({ frontend }: MachineMembers, { frontends }: ClusterMembers): FailureEffect[] {
  // Observers do not vote, and an FE that has never joined does not count (seen on a real FE).
  const voters = frontends.filter(({ role, join }) => role !== 'OBSERVER' && join);
  const isVoter = frontend !== null && voters.includes(frontend);
  if (!isVoter || !frontend.alive) return [];
  const left = voters.filter(({ alive }) => alive).length - 1;
  if (voters.length === 1) return [{ severity: 'outage', why: 'outage: no other FE can lead' }];
  if (left < majority(voters.length))
    return [{ severity: 'outage', why: `outage: ${left} of ${voters.length} voting FEs left` }];
  return frontend.role === 'LEADER' ? [{ severity: 'pause', why: '2 to 3 s without a leader' }] : [];
}

function effectOnBackends(machine: MachineMembers, seen: ClusterMembers): FailureEffect[] {
  const { backends, compute_nodes } = seen;
  const here = [...machine.backends, ...machine.compute_nodes].filter(({ alive }) => alive);
  if (here.length === 0) return [];
  // A compute node cannot stand in for a BE, which holds the data.
  const [name, alike] = machine.backends.length > 0 ? ['BEs', backends] : ['CNs', [...backends, ...compute_nodes]];
  const others = alike.filter(({ host, alive }) => alive && host !== machine.address);
  if (others.length === 0) return [{ severity: 'outage', why: `outage: no other ${name} run` }];
  return machine.backends.some(({ tablet_num }) => tablet_num > 0)
    ? [...effectOnLowReplicaTables(seen), ...effectOnUnhealthyTablets(machine, seen)]
    : [];
}

function effectOnLowReplicaTables({ thin_tables }: ClusterMembers): FailureEffect[] {
  if (!thin_tables.known) return [{ severity: 'unknown', why: 'not known: tables not seen' }];
  const { one_replica, two_replicas, cut } = thin_tables.value;
  const count = (tables: readonly string[]): string => `${plural(tables.length, 'table')}${cut ? ' or more' : ''}`;
  if (one_replica.length > 0) return [{ severity: 'outage', why: `outage of up to ${count(one_replica)}` }];
  // A load needs more than half of the replicas (write_quorum MAJORITY).
  return two_replicas.length > 0 ? [{ severity: 'loads', why: `no loads into ${count(two_replicas)}` }] : [];
}

/** The replicas of unhealthy tablets were not read, so only a dead BE shows that some are missing. */
function effectOnUnhealthyTablets(
  { address }: MachineMembers,
  { tablets, thin_tables, backends }: ClusterMembers,
): FailureEffect[] {
  if (!tablets.known) return [{ severity: 'unknown', why: 'not known: replicas not seen' }];
  const unhealthy = tablets.value.unhealthy - (tablets.value.own_unhealthy ?? 0);
  if (unhealthy === 0) return [];
  const dead = backends.filter(({ host, alive, tablet_num }) => !alive && tablet_num > 0 && host !== address);
  // No machine has two replicas of a tablet.
  const missing = new Set(dead.map(({ host }) => host)).size;
  const fewest = thin_tables.known && thin_tables.value.two_replicas.length > 0 ? 2 : 3;
  const down = dead.length === 1 ? 'a BE is down' : `${dead.length} BEs are down`;
  if (missing + 1 >= fewest) return [{ severity: 'outage', why: `outage possible: ${down}` }];
  if (missing > 0) return [{ severity: 'loads', why: `loads may fail: ${down}` }];
  if (backends.some(({ system_decommissioned }) => system_decommissioned))
    return [{ severity: 'unknown', why: 'not known while a BE drains' }];
  return [{ severity: 'unknown', why: `not known: ${plural(unhealthy, 'unhealthy tablet')}` }];
}
