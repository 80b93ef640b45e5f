import { dataOf } from '../world/data-moves.ts';
import type { Gate } from '../world/gates.ts';
import { allHold, electing, holds } from '../world/gates.ts';
import { gracefully, handOver } from '../world/graceful-exit.ts';
import { type Operation, statementOn } from '../world/operation.ts';
import type { BeNode, FeNode, Node, View } from '../world/situation.ts';
import {
  ailingBackends,
  computing,
  down,
  drainedEmpty,
  isFrontend,
  members,
  reachable,
  roleDiffers,
  running,
  stale,
  storageIsLost,
} from '../world/situation.ts';
import type { Next, Step } from '../world/step.ts';
import { later, notYet, notYetAny, problemAt, removeContainer, step, stop, stopRank, wave } from './rule.ts';
import { keptByTables } from './wide-tables.ts';

/*
 * These rules remove nodes that cluster.yaml no longer names. The row of a node is dropped last: as long as it exists,
 * the next run sees that something is left to do, and finishes what a killed run began.
 */

/** StarRocks' documentation allows no more BEs to drain at once. */
const DRAINS_AT_ONCE = 2;

const registered = (node: Node): boolean => node.selected && node.row !== null;

/** Removes one FE at a time, the leader last: stops it, checks the quorum, and drops it. */
export function removeFrontends(v: View): Next | null {
  const [first] = v.leavingFrontends
    .filter(registered)
    .toSorted((a, b) => Number(stands(b)) - Number(stands(a)) || stopRank(v, a) - stopRank(v, b));
  if (first === undefined) return null;
  const decision = stands(first) ? dropFrontend(v, first) : stopFrontend(v, first);
  const [unreached] = v.leavingFrontends.filter(node => registered(node) && node.machine === null && !stands(node));
  // If an unreachable FE is the cause, report that, not the quorum error it leads to.
  return decision?.kind === 'blocked' && unreached !== undefined ? stopFrontend(v, unreached) : decision;
}

/** A stopped FE still counts for the majority, so it is dropped before any other FE stops. */
export function removeDeadFrontends(v: View): Next | null {
  const [first] = v.leavingFrontends.filter(node => registered(node) && stands(node));
  return first === undefined ? null : ifItMay(dropFrontend(v, first));
}

/** Keeps only a wave. The later rule for all leaving nodes returns any refusal or wait. */
const ifItMay = (decision: Next | null): Next | null => (decision?.kind === 'wave' ? decision : null);

/** The node is down, or its machine is unreachable and the leader sees it dead. */
const stands = (node: Node): boolean => (node.machine === null ? node.row?.alive === false : down(node));

function stopFrontend(v: View, node: FeNode): Next | null {
  if (node.machine === null) {
    return later([
      problemAt(
        node,
        'E_UNREACHABLE',
        `${node.key} must stop before it leaves the cluster, but its machine cannot be reached.`,
        'Make the machine reachable, or stop that FE by hand: a dropped FE that still runs answers from old metadata.',
      ),
    ]);
  }
  return (
    (node.row?.role === 'OBSERVER' ? null : ledByAnother(v)) ??
    dropSecondOfTwo(v, node, { action: 'remove', reason: UNNAMED, operations: clearFrontend(node, 'removed') }) ??
    stopIfSpared(v, node, { title: 'stop an FE that leaves', reason: UNNAMED, what: 'removed' })
  );
}

/**
 * Drops one of two followers while it still runs, which StarRocks allows (seen on a real FE): the other one alone is no
 * majority, so the drop needs both votes. Returns null for any other FE.
 * @param then the rest of the step, whose operations begin with the stop of the FE
 */
function dropSecondOfTwo(v: View, node: FeNode, then: Pick<Step, 'action' | 'reason' | 'operations'>): Next | null {
  const voters = electing(v);
  if (voters.length !== 2 || voters.every(row => row !== node.row)) return null;
  const both: Gate = { kind: 'both-vote' };
  const transfer = handOver(v, node);
  const gates: Gate[] = transfer.length > 0 ? [both] : [both, { kind: 'leader-elsewhere', address: node.host.address }];
  const why = allHold(gates, v);
  if (why !== null) return notYet(v, node, why, v.desired.timeouts.fe_ready, 'taken out');
  const operations = [...transfer, dropStatement(node), ...then.operations];
  return wave('take one of two followers out', [step(node, then.action, then.reason, operations, gates)]);
}

/**
 * Postpones the removal if only one follower is to stay, and another one leads and cannot hand over. StarRocks does not
 * drop its leader, so two would be left. That is the worst number, because the majority needs both.
 */
function ledByAnother(v: View): Next | null {
  const [stays, ...more] = v.frontends.filter(({ service }) => service.role === 'follower');
  const leader = members(v).find(({ row }) => row?.role === 'LEADER');
  if (stays === undefined || more.length > 0 || leader === undefined || leader === stays) return null;
  if (handOver(v, leader).length > 0) return null;
  const { address } = stays.host;
  const pause = electing(v).length > 2 ? '' : ' The cluster does not answer meanwhile.';
  return later([
    problemAt(
      leader,
      'E_LEADER',
      `Only ${address} is to stay a follower, but ${leader.host.address} leads, and StarRocks cannot drop its leader.`,
      `Keep ${leader.host.address} as the follower instead. Or run \`docker restart starrocks-fe\` on the machine of the leader until ${address} leads, and deploy again.${pause}`,
    ),
  ]);
}

const UNNAMED = 'it is no longer in cluster.yaml';

/**
 * Stops an FE for good, or until somebody starts it, if the other followers are a majority without it.
 * @param words.what completes `it cannot be … now`
 */
export function stopIfSpared(
  v: View,
  node: FeNode,
  words: { readonly title: string; readonly reason: string; readonly what: string },
): Next | null {
  const gate: Gate = { kind: 'quorum-without', node: node.key };
  const why = holds(gate, v);
  if (why !== null) return notYet(v, node, why, v.desired.timeouts.fe_ready, words.what);
  return wave(words.title, [step(node, 'stop', words.reason, gracefully(v, node, [stop(node)]), [gate])]);
}

function dropFrontend(v: View, node: FeNode): Next | null {
  const gate: Gate = { kind: 'frontend-gone', node: node.key };
  const reason = holds(gate, v);
  if (reason !== null) return notYet(v, node, reason, v.desired.timeouts.fe_ready, 'removed');
  const operations = [...clearFrontend(node, 'removed'), dropStatement(node)];
  return wave('remove an FE', [step(node, 'remove', UNNAMED, operations, [gate])]);
}

function clearFrontend(node: FeNode, reason: string): Operation[] {
  if (node.machine === null) return [];
  // Move the metadata aside, so that nobody starts this FE again by accident.
  return [stop(node), { kind: 'asideMetadata', host: node.host.address, reason }, removeContainer(node)];
}

const dropStatement = (node: FeNode): Operation =>
  statementOn(node, node.row?.role === 'OBSERVER' ? 'dropObserver' : 'dropFollower');

/** A dead BE blocks every restart until other BEs have its replicas, so it leaves first. */
export function leaveDeadBackends(v: View): Next | null {
  const dead = v.leavingBackends.filter(stands);
  return removeDrained(v, dead) ?? ifItMay(drain(v, dead));
}

/** Drains the BEs that leave. Their tablets move to the other BEs, which may take days. */
export const drainBackends = (v: View): Next | null => drain(v, v.leavingBackends);

function drain(v: View, nodes: readonly BeNode[]): Next | null {
  const leaving = nodes.filter(registered);
  const draining = v.leavingBackends.filter(node => node.row?.system_decommissioned === true);
  const due = leaving.filter(node => !draining.includes(node));
  const together = due.slice(0, DRAINS_AT_ONCE - draining.length);
  const [first] = together;
  if (first === undefined) return null;
  const kept = due.flatMap(node => keptByTables(v, node) ?? []);
  if (kept.length > 0) return later(kept);
  const gate: Gate = { kind: 'backends-without', nodes: together.map(node => node.key) };
  const reason = holds(gate, v);
  if (reason !== null) return notYetAny(v, due, () => reason, { limit: v.desired.timeouts.be_ready, what: 'removed' });
  return wave(
    'drain BEs that leave',
    together.map(node =>
      step(
        node,
        'drain',
        UNNAMED,
        [...noteDrain(node, node.row?.tablet_num ?? null), statementOn(node, 'decommissionBackend')],
        [gate],
      ),
    ),
  );
}

const noteDrain = (node: BeNode, tablets: number | null): Operation[] =>
  node.machine === null ? [] : [{ kind: 'writeDrain', host: node.host.address, service: node.service.name, tablets }];

/**
 * Cancels the drain of BEs that cluster.yaml names (again). The drain goes on if the machine is unreachable, because
 * the tablets are safer elsewhere. It also goes on if an empty BE must restart, which is harmless while it is empty.
 */
export function cancelDrains(v: View): Next | null {
  const back = v.backends.filter(
    node => reachable(node) && node.row?.system_decommissioned === true && !(drainedEmpty(node) && stale(node)),
  );
  return wave(
    'cancel drains',
    back.map(node =>
      step(node, 'undrain', 'it is in cluster.yaml', [
        ...noteDrain(node, null),
        statementOn(node, 'cancelDecommission'),
      ]),
    ),
  );
}

/** Removes leaving BEs that hold no tablets. Their data folders stay, with a note of when the BE left. */
export const removeBackends = (v: View): Next | null => removeDrained(v, v.leavingBackends);

function removeDrained(v: View, nodes: readonly BeNode[]): Next | null {
  const empty = nodes.filter(node => registered(node) && holds({ kind: 'drained', node: node.key }, v) === null);
  return wave(
    'remove BEs that hold no tablets',
    empty.map(node => {
      const gate: Gate = { kind: 'drained', node: node.key };
      return step(node, 'remove', 'once it holds no tablets', [...clearBackend(node), dropBackend(node)], [gate]);
    }),
  );
}

function clearBackend(node: BeNode): Operation[] {
  if (node.machine === null) return [];
  const { address: host } = node.host;
  const service = node.service.name;
  const folders = dataOf(node.service).map(folder => folder.host);
  return [stop(node), removeContainer(node), { kind: 'retire', host, service, folders }];
}

/**
 * Drops a BE that has lost its storage if the other BEs have every replica, so that it can join as a new BE. The
 * machine forgets its membership first: if the run is killed then, the next run starts the BE under its old row.
 */
export function replaceLostBackends(v: View): Next | null {
  const lost = ailingBackends(v).filter(
    node => storageIsLost(node) && holds({ kind: 'replaced-elsewhere', node: node.key }, v) === null,
  );
  return wave(
    'drop BEs whose storage is gone',
    lost.map(node => {
      const { address: host } = node.host;
      const service = node.service.name;
      const forget: Operation[] = [{ kind: 'retire', host, service, folders: [] }, dropBackend(node)];
      const operations = node.container === null ? forget : [stop(node), ...forget];
      const gate: Gate = { kind: 'replaced-elsewhere', node: node.key };
      return step(node, 'remove', 'its storage is lost, and the other BEs have every replica', operations, [gate]);
    }),
  );
}

const dropBackend = (node: BeNode): Operation => statementOn(node, computing(node) ? 'dropComputeNode' : 'dropBackend');

/** Removes containers whose rows somebody dropped by hand. */
export function removeLeftovers(v: View): Next | null {
  const left = [...v.leavingFrontends, ...v.leavingBackends].filter(
    node => reachable(node) && node.row === null && node.container !== null,
  );
  return wave(
    'remove containers of nodes that left the cluster',
    left.map((node): Step => {
      const gate: Gate = { kind: 'not-a-member', node: node.key };
      const operations = isFrontend(node) ? clearFrontend(node, 'removed') : clearBackend(node);
      return step(node, 'remove', 'it is no longer registered', operations, [gate]);
    }),
  );
}

/** This is the last rule, because a drain may take days and nothing else may wait for it. */
export const awaitDrains = (v: View): Next | null =>
  untilEmpty(
    v,
    v.leavingBackends.filter(node => registered(node) && node.row?.system_decommissioned === true),
  );

export function untilEmpty(v: View, draining: readonly BeNode[]): Next | null {
  if (draining.length === 0) return null;
  return {
    kind: 'wait',
    reason: `no tablet is left on ${draining.map(node => node.key).join(', ')}`,
    hosts: [],
    service: null,
    limit_seconds: v.desired.timeouts.drain,
    days: true,
  };
}

/**
 * An FE exits if it starts with another role than its metadata has (seen on a real FE), so it must leave the cluster
 * and join again. New followers go first, one at a time, and the leader goes last.
 */
export function changeRoles(v: View): Next | null {
  const leader = v.rows?.leader;
  const rank = (node: FeNode) => (node.service.role === 'follower' ? 0 : node.host.address === leader ? 2 : 1);
  const [first] = v.frontends
    .filter(node => reachable(node) && roleDiffers(node))
    .toSorted((a, b) => Number(down(b)) - Number(down(a)) || rank(a) - rank(b));
  if (first === undefined) return null;
  const { address: host } = first.host;
  const reason = `it becomes ${first.service.role === 'observer' ? 'an observer' : 'a follower'}`;
  const aside: Operation = { kind: 'asideMetadata', host, reason: 'role' };
  if (!down(first)) {
    return (
      (first.service.role === 'observer' ? ledByAnother(v) : null) ??
      dropSecondOfTwo(v, first, { action: 'convert', reason, operations: [stop(first), aside] }) ??
      stopIfSpared(v, first, { title: 'stop an FE to change its role', reason, what: 'stopped to change its role' })
    );
  }
  const gate: Gate = { kind: 'frontend-gone', node: first.key };
  const why = holds(gate, v);
  if (why !== null) return notYet(v, first, why, v.desired.timeouts.fe_ready, 'taken out to change its role');
  const out: Operation[] = [aside, dropStatement(first)];
  const operations = running(first) ? [stop(first), ...out] : out;
  return wave('take an FE out', [step(first, 'convert', reason, operations, [gate])]);
}
