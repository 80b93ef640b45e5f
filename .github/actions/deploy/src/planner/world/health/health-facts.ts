/** Picks from the observed world the facts that the health checks read. */

import {
  knownValue,
  mapKnown,
  NOT_READ,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  type ClusterFacts,
  DOES_NOT_APPLY,
  type FrontendFacts,
  type MachineFacts,
  type NodeFacts,
} from '#compiler/health/health-check.ts';
import { healthSettingReader } from '#compiler/health/health-checks.ts';
import { callsItselfLeader } from '#compiler/health/recovery-checks.ts';
import type { ClusterNode, ClusterView, FeNode, Fleet } from '../cluster-view.ts';
import { describeHungMount, missingMountsOf } from '../disks/missing-mounts.ts';
import { findOlderCopy } from '../disks/older-copies.ts';
import { clockOffsetFromFrontends } from '../machines/clocks.ts';
import { memoize } from '../memoize.ts';
import { leaderRow } from '../nodes/member-rows.ts';
import { isAnswering } from '../nodes/node-state.ts';
import { isComputeService } from '../nodes/placement.ts';
import type { BackendRow, FrontendRow } from '../nodes/status-rows.ts';
import { tablesBelowDefaultReplicas } from '../replicas/replica-counts.ts';
import { qualifiedTableName } from '../replicas/replica-map.ts';
import { errorAnswerOf, nodeKey, type World } from '../world.ts';

type NodeOnMachine = Pick<ClusterNode, 'service' | 'machine' | 'container'>;

/**
 * Returns the disks of an FE's metadata, a BE's data or a cache: those that its container uses now, or else the declared ones.
 * The two differ until a deploy has moved the data.
 */
export function dataDisksOf({ service, machine, container }: NodeOnMachine): NodeFacts['disks'] {
  if (machine === null) return NOT_READ;

  const diskAt = (path: string | undefined) =>
    machine.disks.find(disk => disk.path === path) ??
    machine.disks_of_old_folders?.find(disk => disk.path === path);
  const disks = service.folders.flatMap(folder =>
    folder.use === 'meta' || folder.use === 'storage'
      ? (diskAt(container?.mount_sources_by_target[folder.container]) ?? diskAt(folder.host) ?? [])
      : [],
  );

  const unread = disks.find(({ total_bytes }) => total_bytes === 0);
  return unread === undefined
    ? knownValue(disks)
    : unknownWithReason(`df shows no size for ${unread.path}`);
}

function crashesOf({ service, machine, container }: NodeOnMachine): NodeFacts['crashes'] {
  const exit = machine?.recent_exits?.[service.name];
  // A node that does not run is reported as down.
  if (exit === undefined || container?.state !== 'running')
    return machine === null ? NOT_READ : knownValue(null);

  const backendNoun = isComputeService(service) ? 'compute node' : 'BE';
  return knownValue({
    node: service.kind === 'fe' ? 'FE' : backendNoun,
    restarts: container.restarts,
    lastAt: container.started_at.slice(0, 16).replace('T', ' '),
    kernelLine: exit.kernel_line,
  });
}

export function nodeFactsOf({ world, rows }: ClusterView, node: ClusterNode): NodeFacts {
  const vitals = world.vitals_by_node?.[node.key];
  const leaderVitals =
    rows?.leader == null ? undefined : world.vitals_by_node?.[nodeKey(rows.leader, 'starrocks-fe')];
  const isCompute = isComputeService(node.service);

  return {
    address: node.host.address,
    runningSettingValue: healthSettingReader(vitals?.settings, leaderVitals?.settings),
    disks: isCompute ? knownValue([]) : dataDisksOf(node),
    cacheDisks: isCompute ? dataDisksOf(node) : DOES_NOT_APPLY,
    crashes: crashesOf(node),
    metrics: isCompute ? DOES_NOT_APPLY : (vitals?.metrics ?? NOT_READ),
    unknownConfKeys: vitals?.unknown_conf_keys ?? NOT_READ,
  };
}

/** Returns an FE's place in the journal, which only a leader can tell. */
export function journalOf(
  row: FrontendRow | null,
  leader: FrontendRow | undefined,
): FrontendFacts['journal'] {
  if (leader === undefined) return NOT_READ;
  if (row === null || !row.join) return DOES_NOT_APPLY;
  return knownValue({
    isAlive: row.alive,
    entriesBehindLeader: leader.replayed_journal_id - row.replayed_journal_id,
  });
}

function sinceImageOf(
  { row, machine }: FeNode,
  leader: FrontendRow | undefined,
): FrontendFacts['sinceImage'] {
  if (leader === undefined || machine === null) return NOT_READ;
  if (row !== leader) return DOES_NOT_APPLY;

  const { image_journal_id, image_file } = machine.fe;
  if (image_journal_id === null)
    return knownValue({ entries: leader.replayed_journal_id, seconds: DOES_NOT_APPLY });
  return knownValue({
    entries: leader.replayed_journal_id - image_journal_id,
    seconds:
      image_file === undefined
        ? unknownWithReason('its file shows no time')
        : knownValue(image_file.age_seconds),
  });
}

function loginRefusalOf({ world }: ClusterView, { key }: FeNode): FrontendFacts['loginRefusal'] {
  if (world.node_answers[key]?.known !== true) return NOT_READ;
  const error = errorAnswerOf(world, key);
  return knownValue(error?.kind === 'connection-limit' ? error.text : null);
}

const leadersByMetrics = ({ frontends, world }: ClusterView): string[] =>
  frontends.flatMap(({ key, host }) => {
    const metrics = world.vitals_by_node?.[key]?.metrics;
    return metrics?.known === true && callsItselfLeader(metrics.value) ? host.address : [];
  });

export function frontendFactsOf(view: ClusterView, node: FeNode): FrontendFacts {
  const vitals = view.world.vitals_by_node?.[node.key];
  const leader = leaderRow(view.rows?.frontends ?? []);

  return {
    ...nodeFactsOf(view, node),
    journal: journalOf(node.row, leader),
    sinceImage: sinceImageOf(node, leader),
    certificateDaysLeft: vitals?.certificate_days_left ?? NOT_READ,
    userConnections: vitals?.user_connections ?? NOT_READ,
    loginRefusal: loginRefusalOf(view, node),
    settingTexts: vitals?.settings === undefined ? NOT_READ : knownValue(vitals.settings),
    leaderAddresses:
      vitals?.metrics?.known === true ? knownValue(leadersByMetrics(view)) : NOT_READ,
  };
}

function backendsDown(
  rows: readonly BackendRow[],
  nodes: ClusterView['backends'],
): ClusterFacts['backendsDown'] {
  const down = rows.filter(({ alive, tablet_num }) => !alive && tablet_num > 0);
  if (down.length === 0) return 'none';

  const isInMaintenance = (row: BackendRow): boolean =>
    nodes.some(node => node.row === row && node.host.maintenance);
  return down.every(isInMaintenance) ? 'only-in-maintenance' : 'others';
}

export const clusterFactsOf = (
  { desired, world, rows, backends }: ClusterView,
  { totals, troubles }: NonNullable<World['tablet_health']>,
): ClusterFacts => ({
  tabletTroubles: troubles,
  inconsistentTablets: mapKnown(totals, ({ inconsistent }) => inconsistent),
  backendsDown: backendsDown(rows?.backends ?? [], backends),
  defaultReplicas: desired.default_replication_num,
  tablesBelowDefault: mapKnown(world.table_replication, tables =>
    tablesBelowDefaultReplicas(desired, tables).map(qualifiedTableName),
  ),
});

export const machineFactsOf = (fleet: Fleet, { address, fe }: CompiledHost): MachineFacts => ({
  address,
  hasFrontend: fe !== null,
  clockOffset: fleet.machines.has(address)
    ? knownValue(clockOffsetFromFrontends(address, fleet))
    : NOT_READ,
  olderCopyMessages: NOT_READ,
  mounts: NOT_READ,
});

const answeringNodesByHost = memoize((view: ClusterView) =>
  Map.groupBy([...view.frontends, ...view.backends].filter(isAnswering), ({ host }) => host),
);

/** Leaves out nodes that are down: they are reported as down, and their diagnosis names the older copy. */
export function olderCopiesOn(
  view: ClusterView,
  host: CompiledHost,
): MachineFacts['olderCopyMessages'] {
  if (!view.machines.has(host.address)) return NOT_READ;

  const nodes = answeringNodesByHost(view).get(host) ?? [];
  return knownValue(nodes.flatMap(node => findOlderCopy(node)?.message ?? []));
}

/** Leaves out nodes that are down, as `olderCopiesOn` does. */
export function mountsOn(view: ClusterView, host: CompiledHost): MachineFacts['mounts'] {
  if (!view.machines.has(host.address)) return NOT_READ;

  const nodes = answeringNodesByHost(view).get(host) ?? [];
  const missing = nodes.flatMap(missingMountsOf);
  const [hungMount = null] = nodes.flatMap(node => describeHungMount(node) ?? []);
  if (hungMount !== null && missing.length === 0) return unknownWithReason(hungMount);

  return knownValue({
    missing,
    changed: nodes.flatMap(({ service, container }) =>
      (container?.changed_files ?? []).map(path => ({ service: service.name, path })),
    ),
  });
}
