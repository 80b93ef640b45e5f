import { formatBytes } from '#compiler/base/byte-size.ts';
import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { plural } from '#compiler/base/message-text.ts';
import { parseStarRocksByteSize } from '../byte-sizes.ts';
import {
  allBackends,
  type BeNode,
  type ClusterView,
  holdsNoTablets,
  isComputeNode,
  isSelectedAndReachable,
} from '../cluster-view.ts';
import { isShownAlive } from '../nodes/member-state.ts';
import { describeUnmountedDisks } from '../nodes/node-advice.ts';
import { isCrashLooping, isDownOrDead, isServing, lacksData } from '../nodes/node-state.ts';
import { countReplicasLeft, standInBackends } from '../replicas/other-replicas.ts';
import {
  countTabletsIn,
  countUnhealthyTablets,
  type TabletGroup,
  tabletsOnBackend,
} from '../replicas/replica-map.ts';
import type { GateNode, GateNodes } from './gate-subjects.ts';

/** Returns the BEs that are up and not draining, except those with one of these `address/service` keys. */
export const backendsAcceptingTablets = (view: ClusterView, keys: readonly string[]): BeNode[] =>
  view.backends.filter(
    node =>
      !keys.includes(node.key) &&
      !isComputeNode(node) &&
      isServing(node) &&
      node.row?.system_decommissioned === false,
  );

const whyBackendsAreTooFew = (left: readonly BeNode[], needed: number): string | null =>
  left.length < needed
    ? `only ${plural(left.length, 'BE')} would remain, but each tablet needs ${needed} replicas`
    : null;

export function whyTabletsCannotMoveAway(
  view: ClusterView,
  { nodes: keys }: GateNodes,
): string | null {
  const left = backendsAcceptingTablets(view, keys);
  const shortage = whyBackendsAreTooFew(left, view.desired.default_replication_num);
  if (shortage !== null) return shortage;

  const leaving = allBackends(view).filter(
    node => keys.includes(node.key) || node.row?.system_decommissioned === true,
  );
  const existingLeavers = leaving.filter(node => !isOnlyPlanned(node));
  const data = sumOfSizes(existingLeavers, 'DataUsedCapacity');
  const room = sumOfSizes(left, 'AvailCapacity');

  if (!data.known) return data.reason;
  // A BE that this plan adds has no size yet. The run asks this gate again when it has joined.
  if (left.some(isOnlyPlanned)) return null;
  if (!room.known) return room.reason;
  if (data.value <= room.value) return null;
  return `${formatBytes(data.value)} of data must move, but the other BEs have only ${formatBytes(room.value)} free`;
}

/** Whether the BE has no row that StarRocks has sent. */
const isOnlyPlanned = ({ row }: BeNode): boolean =>
  row === null || Object.keys(row.raw_columns).length === 0;

/** Adds up a size column of SHOW BACKENDS for these BEs, in bytes. */
function sumOfSizes(nodes: readonly BeNode[], column: string): KnownOrUnknown<number> {
  let bytes = 0;

  for (const { key, row } of nodes) {
    const size = parseStarRocksByteSize(row?.raw_columns[column] ?? '');
    if (size === null)
      return unknownWithReason(`SHOW BACKENDS has no readable ${column} for ${key}`);
    bytes += size;
  }

  return knownValue(bytes);
}

/** On object storage, a compute node that works may leave only while one that stays can read the data. */
function whyLeavingComputeNodeIsNeeded(view: ClusterView, key: string): string | null {
  const mayWork = allBackends(view).some(node => node.key === key && !isDownOrDead(node));
  const hasSuccessor = view.backends.some(node => standInBackends(view).has(node));
  return view.desired.shared_data !== undefined && mayWork && !hasSuccessor
    ? 'no compute node that stays is up, so no query could read data'
    : null;
}

export function whyBackendIsNotDrained(view: ClusterView, { node: key }: GateNode): string | null {
  const row = allBackends(view).find(node => node.key === key)?.row;
  if (row == null) return `${key} is not registered`;
  if (row.is_compute_node === true) return whyLeavingComputeNodeIsNeeded(view, key);
  if (!row.system_decommissioned) return `${key} still takes tablets`;
  return row.tablet_num === 0 ? null : `${key} still holds ${row.tablet_num} tablets`;
}

export function whyDeadBackendIsNotReplaced(
  view: ClusterView,
  { node: key }: GateNode,
): string | null {
  const row = view.backends.find(node => node.key === key)?.row;
  const unhealthy = countUnhealthyTablets(view.world.replicas);

  if (row == null) return `${key} is not registered`;
  if (isShownAlive(row)) return `${key} is alive`;
  if (row.tablet_num > 0) return `the leader still counts ${row.tablet_num} tablets on ${key}`;
  if (!unhealthy.known) return `the number of unhealthy tablets is unknown (${unhealthy.reason})`;
  if (unhealthy.value > 0) return `${unhealthy.value} tablets are unhealthy`;
  return whyBackendsAreTooFew(
    backendsAcceptingTablets(view, [key]),
    view.desired.default_replication_num,
  );
}

const canStartWithData = (node: BeNode): boolean =>
  isSelectedAndReachable(node) &&
  node.container !== null &&
  !lacksData(node) &&
  node.state.data !== 'empty' &&
  !isCrashLooping(node);

export function whyLostDisksCannotBeGivenUp(
  view: ClusterView,
  { node: key }: GateNode,
): string | null {
  const node = view.backends.find(backend => backend.key === key);
  if (node === undefined || view.rows === null)
    return `${key} is not a BE of this cluster, or no leader answers`;
  if (node.state.data === 'unmounted') return describeUnmountedDisks(node);

  const away = allBackends(view).filter(
    backend =>
      backend !== node && backend.row !== null && !holdsNoTablets(backend) && !isServing(backend),
  );
  if (node.host.disks_lost === true) {
    const startable = away.find(canStartWithData);
    return startable === undefined ? null : `${startable.key} must start first`;
  }

  const [firstAway] = away;
  if (firstAway !== undefined) return `${firstAway.key} is not healthy`;
  // The cluster keeps nothing on a BE that is not registered.
  if (node.row === null) return null;

  const tablets = tabletsOnBackend(view.world.replicas, node.row.id);
  if (!tablets.known)
    return `it is unknown whether the other BEs have healthy replicas of its tablets (${tablets.reason})`;

  // Two healthy replicas must remain, so that one more may fail. One is enough for a table with fewer than three.
  const isScarce = (group: TabletGroup) =>
    countReplicasLeft(view, group, [node]) < (group.wanted_replicas < 3 ? 1 : 2);
  const scarce = countTabletsIn(tablets.value.filter(isScarce));
  return scarce === 0
    ? null
    : `${scarce} of its tablets have too few healthy replicas on other BEs`;
}
