import { awaitsCopy } from '../world/data-moves.ts';
import type { Gate } from '../world/gates.ts';
import { computeAway, holds, majority, replicasAway } from '../world/gates.ts';
import { gracefully } from '../world/graceful-exit.ts';
import type { BeNode, FeNode, Node, View } from '../world/situation.ts';
import {
  blacklistedBackends,
  computing,
  down,
  drainedEmpty,
  members,
  reachable,
  roleDiffers,
  stale,
  up,
} from '../world/situation.ts';
import type { Next } from '../world/step.ts';
import { afterTakingOut } from './blacklist.ts';
import { awaitDrains, drainBackends, removeBackends, untilEmpty } from './leave.ts';
import { awaitsMemory } from './memory.ts';
import { heldByOutage, outageOf, withOutage } from './outage.ts';
import { asItIs, firstOf, notYet, notYetAny, type Roll, type Rule, restartStep, wave } from './rule.ts';
import { awaitOutageOfRelease, isTrial, releaseWaits, towardsRelease, versionChange } from './upgrade.ts';

/**
 * Restarts FEs before one leaves if they still need its vote: while another voter is down, or if so few followers
 * remain that none could stop.
 */
export function restartWhileEnoughVote(v: View): Next | null {
  const away = members(v).some(node => node.row !== null && !reachable(node) && !up(node, v.memory));
  const staying = v.frontends.filter(node => node.service.role === 'follower').length;
  const fewer = v.leavingFrontends.some(node => node.row !== null) || v.frontends.some(roleDiffers);
  if (!fewer || !(away || staying - 1 < majority(staying))) return null;
  const due = v.frontends.filter(node => stale(node) && !roleDiffers(node));
  const decision = rollFrontends(v, due, towardsRelease(v));
  return decision?.kind === 'blocked' ? null : decision;
}

/** A leaving BE that is down can block all restarts, so it may have to drain before them, not after them. */
export function drainWhatIsInTheWay(v: View): Next | null {
  if (releaseWaits(v)) return null;
  if (v.leavingBackends.every(node => up(node, v.memory))) return null;
  const roll = rollBackends(v, dueBackends(v), towardsRelease(v));
  // Draining does not help against an outage, which has other reasons.
  if (roll?.kind !== 'blocked' || roll.problems.every(({ code }) => code !== 'E_GATE')) return null;
  const decision = removeBackends(v) ?? drainBackends(v) ?? awaitDrains(v);
  return decision?.kind === 'blocked' ? null : decision;
}

/** Leaves out a BE whose data must be copied first, unless an outage holds its restart: the copy is useless then. */
const dueBackends = (v: View): BeNode[] =>
  v.backends.filter(node => stale(node) && !awaitsMemory(v, node) && (!awaitsCopy(node) || heldByOutage(v).has(node)));

/** Restarts BEs before FEs. A downgrade restarts FEs first. */
export function rollOut(v: View): Next | null {
  if (releaseWaits(v)) return awaitOutageOfRelease(v);
  const roll = towardsRelease(v);
  const backends = () => rollBackends(v, dueBackends(v), roll);
  // An FE exits if it starts in another role than that of its metadata.
  const due = v.frontends.filter(node => stale(node) && !roleDiffers(node) && !awaitsMemory(v, node));
  const frontends = () => rollFrontends(v, due, roll);
  const change = versionChange(v);
  if (change === null) return firstOf([backends, frontends], v);
  // The order of a release change is fixed, so no node may be skipped.
  const next = change.direction === 'downgrade' ? (frontends() ?? backends()) : (backends() ?? frontends());
  return next?.kind === 'blocked' ? { kind: 'blocked', problems: next.problems } : next;
}

/** Restarts every chosen node once. Only the run's memory shows which are done: their definitions stay the same. */
export function restartAgain(v: View): Next | null {
  const due = (node: Node) =>
    reachable(node) && node.container !== null && v.memory.started[node.key] === undefined && node.row !== null;
  return rollBackends(v, v.backends.filter(due), asItIs) ?? rollFrontends(v, v.frontends.filter(due), asItIs);
}

/** Down nodes first, then unhealthy or blacklisted ones; otherwise the health gate makes a node wait for itself. */
const sick = (v: View, node: Node): number =>
  down(node) ? 2 : up(node, v.memory) && blacklistedBackends(v).every(one => one !== node) ? 0 : 1;

/** Restarts BEs, then compute nodes. */
export function rollBackends(v: View, differ: readonly BeNode[], roll: Roll): Next | null {
  const free = differ.filter(node => !heldByOutage(v).has(node));
  const storing = free.filter(node => !computing(node));
  const computes = free.filter(computing);
  return firstOf([() => rollStoring(v, storing, roll), () => rollComputing(v, computes, roll), withOutage(differ)], v);
}

/** Restarts some of the compute nodes together, so that the others go on with queries: down and unhealthy ones first. */
function rollComputing(v: View, differ: readonly BeNode[], roll: Roll): Next | null {
  const width = computeAway(v.backends.filter(computing).length);
  const together = differ.toSorted((a, b) => sick(v, b) - sick(v, a)).slice(0, width);
  const gateOf = (nodes: readonly BeNode[]): Gate => ({ kind: 'compute-without', nodes: nodes.map(node => node.key) });
  const [first] = together;
  if (first === undefined) return null;
  if (outageOf(v, first) !== null) return takeOutage(v, firstly(first, differ), roll);
  const nodes = holds(gateOf(together), v) === null ? together : [first];
  const gate = gateOf(nodes);
  const reason = holds(gate, v);
  if (reason !== null) return noneYet(v, firstly(first, differ), node => holds(gateOf([node]), v) ?? reason);
  return wave(
    'restart compute nodes',
    nodes.map(node => afterTakingOut(v, node, restartStep(node, roll, [gate], null))),
  );
}

/** Returns the first of the nodes with the highest rank. */
function highest<N>(nodes: readonly N[], rank: (node: N) => number): N | undefined {
  let found: { readonly node: N; readonly rank: number } | undefined;
  for (const node of nodes) {
    const its = rank(node);
    if (found === undefined || its > found.rank) found = { node, rank: its };
  }
  return found?.node;
}

/** Restarts as many BEs of one location as the replicas allow: empty ones first, then down and unhealthy ones. */
function rollStoring(v: View, differ: readonly BeNode[], roll: Roll): Next | null {
  const rank = (node: BeNode): number => (drainedEmpty(node) ? 3 : sick(v, node));
  const first = highest(differ, rank);
  if (first === undefined) return null;
  const width = isTrial(v) ? 1 : Math.max(1, replicasAway(v.desired.default_replication_num));
  const alike = differ.filter(node => node !== first && node.host.location === first.host.location);
  const gateOf = (nodes: readonly BeNode[]): Gate => ({ kind: 'replicas-without', nodes: nodes.map(node => node.key) });
  // If other BEs are down already, fewer may restart together.
  const widths = [first, ...alike].slice(1, width).map((_, less) => [first, ...alike].slice(0, width - less));
  const together = widths.find(nodes => holds(gateOf(nodes), v) === null) ?? [first];
  const gate = gateOf(together);
  if (outageOf(v, first) !== null) return takeOutage(v, firstly(first, differ), roll);
  const reason = holds(gate, v);
  if (reason === null)
    return wave(
      'restart BEs',
      together.map(node => afterTakingOut(v, node, restartStep(node, roll, [gate], null))),
    );
  return (
    untilEmpty(v, drainsUnseen(v)) ?? noneYet(v, firstly(first, differ), node => holds(gateOf([node]), v) ?? reason)
  );
}

const firstly = (first: BeNode, all: readonly BeNode[]): BeNode[] => [first, ...all.filter(node => node !== first)];

/** If the first of these nodes may not restart, none may: the others are healthier, so stopping them costs more. */
const noneYet = <N extends Node>(v: View, nodes: readonly N[], why: (node: N) => string): Next | null =>
  notYetAny(v, nodes, why, { limit: v.desired.timeouts.be_ready });

/**
 * BEs that keep draining because this run cannot reach them to cancel it. Once they are empty, they no longer block a
 * restart. If the other BEs cannot take their tablets, they never become empty, and waiting is useless.
 */
function drainsUnseen(v: View): BeNode[] {
  const draining = v.backends.filter(
    node => !reachable(node) && node.row?.system_decommissioned === true && node.row.tablet_num > 0,
  );
  return holds({ kind: 'backends-without', nodes: draining.map(node => node.key) }, v) === null ? draining : [];
}

/** Restarts unhealthy FEs, observers, followers, then the leader, which each wave looks up again: it may move. */
function rollFrontends(v: View, differ: readonly FeNode[], roll: Roll): Next | null {
  const free = differ.filter(node => !heldByOutage(v).has(node));
  const leader = v.rows?.leader;
  const rank = (node: FeNode) => {
    if (node.host.address === leader && !down(node)) return 2;
    const ill = sick(v, node);
    return ill > 0 ? -ill : node.row?.role === 'OBSERVER' ? 0 : 1;
  };
  const inOrder = free.toSorted((a, b) => rank(a) - rank(b));
  // While the release changes, the leader must not restart before the others.
  const candidates = versionChange(v) === null ? inOrder : inOrder.slice(0, 1);
  const rules = candidates.map(
    (node): Rule =>
      () =>
        rollFrontend(v, node, roll),
  );
  return firstOf([...rules, withOutage(differ)], v);
}

function rollFrontend(v: View, node: FeNode, roll: Roll): Next | null {
  const last = node.host.address === v.rows?.leader;
  const quorum: Gate = { kind: 'quorum-without', node: node.key };
  const gates: Gate[] = last ? [quorum] : [quorum, { kind: 'leader-elsewhere', address: node.host.address }];
  if (outageOf(v, node) !== null) return takeOutage(v, [node], roll);
  const reason = holds(quorum, v);
  if (reason === null) {
    const step = restartStep(node, roll, gates, null);
    const operations = gracefully(v, node, step.operations);
    return wave(last ? 'restart the leader' : 'restart an FE', [{ ...step, operations }]);
  }
  return notYet(v, node, reason, v.desired.timeouts.fe_ready);
}

/** For restarts that cause an outage in any order. The first node is down already, or cluster.yaml allows the outage. */
function takeOutage<N extends FeNode | BeNode>(v: View, nodes: readonly N[], roll: Roll): Next | null {
  const [first] = nodes;
  if (first === undefined) return null;
  const gateOf = (node: N): Gate =>
    down(node) ? { kind: 'already-down', node: node.key } : { kind: 'others-healthy', nodes: [node.key] };
  const reason = holds(gateOf(first), v);
  if (reason !== null) return noneYet(v, nodes, node => holds(gateOf(node), v) ?? reason);
  const outage = down(first) ? null : outageOf(v, first);
  return wave('restart with an outage', [restartStep(first, roll, [gateOf(first)], outage)]);
}
