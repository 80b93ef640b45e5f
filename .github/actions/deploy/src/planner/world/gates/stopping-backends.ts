import { joinWithAnd } from '#compiler/diagnostics/message-text.ts';
import { blacklistEntriesForBackend, frontendsWithUnknownBlacklist } from '../blacklists.ts';
import {
  allBackends,
  type BeNode,
  blacklistedBackends,
  type ClusterView,
  holdsNoTablets,
  isComputeNode,
  isNodeDown,
  isNodeUp,
  undeclaredBackendMembers,
  unhealthyBackends,
  unhealthyTabletBaseline,
} from '../cluster-view.ts';
import type { GateNodes } from './gate-subjects.ts';

/** How many BEs may be down together so that every tablet keeps a majority of its replicas. */
export const maxBackendsDown = (replication: number): number => Math.floor((replication - 1) / 2);

const waveOf = (v: ClusterView, keys: readonly string[]): readonly BeNode[] =>
  allBackends(v).filter(node => node.row !== null && keys.includes(node.key));

export function whyReplicasNeedBackends(v: ClusterView, gate: GateNodes): string | null {
  if (v.rows !== null && waveOf(v, gate.nodes).every(node => isNodeDown(node) || holdsNoTablets(node))) return null;
  return whyOtherBackendsCannotStandIn(v, gate) ?? unreadBlacklist(v) ?? moreUnhealthy(v);
}

export function whyOtherBackendsCannotStandIn(v: ClusterView, { nodes: keys }: GateNodes): string | null {
  if (v.rows === null) return 'no leader answers, so it is unknown which BEs are alive';
  const ailing = [
    ...unhealthyBackends(v),
    ...v.leavingBackends.filter(node => !isNodeUp(node, v.progress)),
    ...blacklistedBackends(v),
  ];
  const away = new Set([
    ...ailing.filter(node => node.row !== null && !holdsNoTablets(node)).map(node => node.key),
    ...undeclaredBackendMembers(v)
      .filter(row => !row.alive && row.is_compute_node !== true)
      .map(row => row.host),
    ...keys,
  ]);
  const wave = waveOf(v, keys);
  const locations = new Set(wave.map(node => node.host.location));
  if (locations.size > 1) return `${[...locations].join(' and ')} would be down at the same time`;
  const allowed = maxBackendsDown(v.desired.default_replication_num);
  if (away.size > allowed) {
    return `${away.size} BEs would be down (${[...away].join(', ')}), but ${v.desired.default_replication_num} replicas allow only ${allowed}${blacklistClauses(v, keys)}`;
  }
  return null;
}

/** Names the other nodes that run but count as down: `; 10.0.0.1/starrocks-be is on the blacklist of 10.0.0.2`. */
const blacklistClauses = (v: ClusterView, keys: readonly string[]): string =>
  blacklistedBackends(v)
    .filter(node => !keys.includes(node.key) && isNodeUp(node, v.progress))
    .map(node => {
      const frontends = blacklistEntriesForBackend(v.world, node).map(({ frontendAddress }) => frontendAddress);
      return `; ${node.key} is on the blacklist of ${joinWithAnd(frontends)}`;
    })
    .join('');

function unreadBlacklist({ world }: ClusterView): string | null {
  const [frontend] = frontendsWithUnknownBlacklist(world);
  return frontend === undefined ? null : `it is unknown which BEs the FE ${frontend} has on its blacklist`;
}

function moreUnhealthy(v: ClusterView): string | null {
  const unhealthy = v.rows?.unhealthy_tablets ?? null;
  const before = unhealthyTabletBaseline(v);
  if (unhealthy !== null && unhealthy > before)
    return `${unhealthy} tablets are unhealthy, compared with ${before} before this run`;
  return null;
}

/** How many compute nodes may be down together: a third of them, or one. */
export const maxComputeNodesDown = (all: number): number => Math.max(1, Math.floor(all / 3));

export function whyQueriesNeedComputeNodes(v: ClusterView, { nodes: keys }: GateNodes): string | null {
  const all = v.backends.filter(node => isComputeNode(node) && node.row !== null);
  if (all.every(node => !keys.includes(node.key) || isNodeDown(node))) return null;
  const listed = new Set(blacklistedBackends(v));
  const away = all.filter(node => keys.includes(node.key) || !isNodeUp(node, v.progress) || listed.has(node));
  const allowed = maxComputeNodesDown(all.length);
  if (away.length <= allowed) return unreadBlacklist(v);
  return `${away.length} of ${all.length} compute nodes would be down (${away.map(node => node.key).join(', ')}), and ${allowed} may be${blacklistClauses(v, keys)}`;
}
