/** Picks from the observed world the facts that the health checks read. */
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { knownValue, mapKnown, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { MAX_CLOCK_DELTA_MS } from '#compiler/health/cluster-checks.ts';
import type { ClusterFacts, FrontendFacts, MachineFacts, NodeFacts } from '#compiler/health/health-check.ts';
import { healthSettingValue } from '#compiler/health/health-checks.ts';
import type { ClusterNode, ClusterView, FeNode } from '../cluster-view.ts';
import { leaderRow } from '../member-rows.ts';
import type { ObservedMachine } from '../observed-machine.ts';
import { findOlderCopy } from '../older-copies.ts';
import { servicePlacementsOf } from '../placement.ts';
import type { FrontendRow } from '../status-rows.ts';
import { errorAnswerOf, isAtConnectionLimit, type MachinesByAddress, type World } from '../world.ts';

type NodeOnMachine = Pick<ClusterNode, 'service' | 'machine' | 'container'>;

/**
 * Returns the disks of an FE's metadata or of a BE's data: those that its container uses now, or else the declared ones.
 * The two differ until a deploy has moved the data.
 */
export function dataDisksOf({ service, machine, container }: NodeOnMachine): NodeFacts['disks'] {
  if (machine === null) return undefined;
  const diskAt = (path: string | undefined) =>
    machine.disks.find(disk => disk.path === path) ?? machine.disks_of_old_folders?.find(disk => disk.path === path);
  const disks = service.folders.flatMap(folder =>
    folder.use === 'meta' || folder.use === 'storage'
      ? (diskAt(container?.mount_sources_by_target[folder.container]) ?? diskAt(folder.host) ?? [])
      : [],
  );
  const unread = disks.find(({ total_bytes }) => total_bytes === 0);
  return unread === undefined ? knownValue(disks) : unknownWithReason(`df shows no size for ${unread.path}`);
}

export function nodeFactsOf({ world }: ClusterView, node: ClusterNode): NodeFacts {
  const vitals = world.vitals_by_node?.[node.key];
  return {
    address: node.host.address,
    runningSettingValue: name => healthSettingValue(name, vitals?.settings?.[name]),
    disks: dataDisksOf(node),
    metrics: vitals?.metrics,
    unknownConfKeys: vitals?.unknown_conf_keys,
  };
}

/** Returns an FE's place in the journal; undefined without a leader, and before the FE has joined. */
export const journalOf = (row: FrontendRow, leader: FrontendRow | undefined): FrontendFacts['journal'] =>
  leader === undefined || !row.join
    ? undefined
    : { isAlive: row.alive, entriesBehindLeader: leader.replayed_journal_id - row.replayed_journal_id };

export function frontendFactsOf(v: ClusterView, node: FeNode): FrontendFacts {
  const { row, machine } = node;
  const leader = leaderRow(v.rows?.frontends ?? []);
  return {
    ...nodeFactsOf(v, node),
    journal: row === null ? undefined : journalOf(row, leader),
    entriesSinceImage:
      row === leader && machine !== null ? leader.replayed_journal_id - (machine.fe.image_journal_id ?? 0) : undefined,
    certificateDaysLeft: v.world.vitals_by_node?.[node.key]?.certificate_days_left,
    loginRefusal: isAtConnectionLimit(v.world, node.key) ? errorAnswerOf(v.world, node.key)?.text : undefined,
  };
}

export const clusterFactsOf = ({ totals, troubles }: NonNullable<World['tablet_health']>): ClusterFacts => ({
  tabletTroubles: troubles,
  inconsistentTablets: mapKnown(totals, ({ inconsistent }) => inconsistent),
});

interface DeclaredAndObservedMachines {
  readonly desired: ClusterJson;
  readonly machines: MachinesByAddress;
}

export const machineFactsOf = (fleet: DeclaredAndObservedMachines, { address, fe }: CompiledHost): MachineFacts => ({
  address,
  hasFrontend: fe !== null,
  clockOffset: clockOffsetFromFrontends(address, fleet) ?? undefined,
});

/** Leaves out nodes that are down: they are reported as down, and their diagnosis names the older copy. */
export const olderCopiesOn = (v: ClusterView, host: CompiledHost): string[] =>
  [...v.frontends, ...v.backends].flatMap(node =>
    node.host === host && node.answersRequests === true ? (findOlderCopy(node)?.message ?? []) : [],
  );

type ClockOffset = NonNullable<MachineFacts['clockOffset']>;

/**
 * Compares a machine's clock with the clocks of the FEs. The runner's clock does not matter to StarRocks.
 * @returns null if the clock agrees with all FEs, or if some FE disagrees with more FEs than it does: then that FE's
 * clock is the wrong one
 */
export function clockOffsetFromFrontends(
  address: string,
  { desired, machines }: DeclaredAndObservedMachines,
): ClockOffset | null {
  const fes = servicePlacementsOf(desired.hosts).frontends.flatMap(({ host: { address: from } }) => {
    const machine = machines.get(from);
    return machine === undefined ? [] : [{ from, machine }];
  });
  const off = (one: ObservedMachine): ClockOffset[] =>
    fes
      .map(({ from, machine }) => ({ ms: one.clock_skew_ms - machine.clock_skew_ms, comparedWith: from }))
      .filter(({ ms }) => Math.abs(ms) > MAX_CLOCK_DELTA_MS);
  const own = machines.get(address);
  const found = own === undefined ? [] : off(own);
  const isRight = found.length === 0 || fes.some(({ machine }) => off(machine).length > found.length);
  return isRight ? null : (found[0] ?? null);
}
