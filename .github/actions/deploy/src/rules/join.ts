import { awaitsCopy } from '../world/data-moves.ts';
import type { Gate } from '../world/gates.ts';
import { holds } from '../world/gates.ts';
import { type Operation, statementOn } from '../world/operation.ts';
import type { BeNode, FeNode, View } from '../world/situation.ts';
import {
  arriving,
  current,
  diskIsLost,
  down,
  keptRunning,
  members,
  peersFor,
  reachable,
  roleDiffers,
  running,
  storageIsLost,
  unfinished,
} from '../world/situation.ts';
import type { Next, Step } from '../world/step.ts';
import { namedOtherwise } from '../world/world.ts';
import { awaitNodes } from './await.ts';
import { peersDiffer } from './live.ts';
import { activate, activations, addBackend, asBefore, blocked, step, stop, wave } from './rule.ts';
import { awaitsRelease, needsJoin, tooEarly } from './start-nodes.ts';
import { versionDiffers } from './upgrade.ts';

export function asideStep(node: FeNode, reason: string, gates: readonly Gate[]): Step {
  const aside: Operation = { kind: 'asideMetadata', host: node.host.address, reason };
  const operations = node.container === null ? [aside] : [stop(node), aside];
  return step(node, 'aside', reason, operations, gates);
}

/** An FE crashes forever with the metadata of an interrupted join (seen), so it must join again without it. */
export function setUnusableMetadataAside(v: View): Next | null {
  const [first] = v.frontends.filter(
    node => reachable(node) && unfinished(node) && !arriving(node) && v.memory.started[node.key] === undefined,
  );
  if (first === undefined) return null;
  const joins: Gate = { kind: 'intact-majority', node: first.key };
  const why = holds(joins, v);
  if (why !== null) return lostMajority(first, why);
  const gates: Gate[] = [{ kind: 'already-down', node: first.key }, joins];
  return wave('move aside the metadata of an interrupted join', [asideStep(first, 'join was cut off', gates)]);
}

/** An FE that somebody dropped by hand never becomes ready with the metadata of its old name (seen on a real FE). */
export function setMetadataOfDroppedAside(v: View): Next | null {
  const [first] = v.frontends.filter(node => {
    const fe = node.machine?.fe;
    if (!reachable(node) || fe?.meta !== 'whole' || fe.state.joining) return false;
    return node.row === null || namedOtherwise(fe, node.row);
  });
  if (first === undefined) return null;
  const gates: Gate[] = [{ kind: 'not-a-member', node: first.key }];
  return wave('move aside the metadata of a dropped FE', [asideStep(first, 'dropped', gates)]);
}

/**
 * An FE runs without a row if an earlier run died in between, or if its machine does not know root's password.
 */
export function registerFrontends(v: View): Next | null {
  const lost = v.frontends.filter(node => reachable(node) && node.row === null && running(node) && current(node));
  const now = inTurn(v, lost);
  if (lost.length > 0 && now.length === 0) return awaitJoining(v);
  return wave(
    now.length === 1 ? 'register an FE' : 'register FEs',
    now.map(node => step(node, 'register', 'it runs and is not registered', [addFrontend(node)])),
  );
}

const addFrontend = (node: FeNode): Operation =>
  statementOn(node, node.service.role === 'observer' ? 'addObserver' : 'addFollower');

/** Whether tables may exist. In a cluster that holds data, nothing starts earlier than necessary. */
const holdsData = ({ rows }: View): boolean =>
  rows === null || rows.tablets !== 0 || rows.backends.some(row => row.tablet_num > 0);

/** While there is no data, BEs start beside an FE that joins, because they need only a leader. */
export function addNodes(v: View): Next | null {
  const join = joinFrontends(v);
  if (join?.kind !== 'wave' || holdsData(v)) return join;
  const add = addBackends(v);
  return add?.kind === 'wave' ? wave(`${join.title} and ${add.title}`, [...join.steps, ...add.steps]) : join;
}

/** Registered followers that start for the first time. Each counts for the majority as soon as it has joined. */
const joining = (v: View): readonly FeNode[] =>
  members(v).filter(
    node =>
      keptRunning(node) &&
      node.row?.role === 'FOLLOWER' &&
      node.row.last_heartbeat === null &&
      !namedOtherwise(node.machine?.fe, node.row),
  );

const awaitJoining = (v: View): Next | null => awaitNodes(joining(v), 'starrocks-fe', v.desired.timeouts.fe_ready);

/**
 * Returns the FEs that may join now: one at a time if the cluster holds data, otherwise all together. StarRocks counts
 * a follower for the majority only once it has joined (BDBHA.addUnstableNode).
 */
const inTurn = (v: View, nodes: readonly FeNode[]): readonly FeNode[] => {
  if (!holdsData(v)) return nodes;
  return joining(v).length === 0 ? nodes.slice(0, 1) : [];
};

function joinFrontends(v: View): Next | null {
  const waiting = v.frontends.filter(
    node => reachable(node) && !roleDiffers(node) && needsJoin(node) && (node.container === null || down(node)),
  );
  const order = [
    ...waiting.filter(node => node.service.role === 'follower'),
    ...waiting.filter(node => node.service.role === 'observer'),
  ];
  const [first] = order;
  if (first === undefined) return null;
  if (tooEarly(v, first) && first.container === null) return awaitsRelease(v, first);
  if (first.row !== null) return joinAgain(v, first);
  const fresh = order.filter(node => node.row === null && (node === first || !tooEarly(v, node)));
  const now = inTurn(v, fresh);
  if (now.length === 0) return awaitJoining(v);
  return wave(
    now.length === 1 ? 'join an FE' : 'join FEs',
    now.map(node => step(node, 'join', 'it is new', [...startToJoin(v, node), addFrontend(node)])),
  );
}

const startToJoin = (v: View, node: FeNode): Operation[] => [
  { kind: 'writeState', host: node.host.address, peers: peersFor(v, node.host.address) },
  tooEarly(v, node) ? asBefore(node) : activate(node),
];

function joinAgain(v: View, node: FeNode): Next | null {
  const gate: Gate = { kind: 'intact-majority', node: node.key };
  const why = holds(gate, v);
  if (why !== null) return lostMajority(node, why);
  const reason = 'its metadata is empty: it joins again under its name';
  return wave('join an FE', [step(node, 'join', reason, [...startToJoin(v, node), addFrontend(node)], [gate])]);
}

const lostMajority = (node: FeNode, why: string): Next =>
  blocked(
    node,
    'E_MAJORITY_LOST',
    `${node.key} has ${needsJoin(node) ? 'lost its metadata' : 'metadata of an interrupted join'} and cannot join again: ${why}.`,
    'Start the followers that still have their metadata, then deploy again. If none has it, follow StarRocks’ metadata recovery by hand.',
  );

export function addBackends(v: View): Next | null {
  const missing = v.backends.filter(
    node =>
      reachable(node) && !storageIsLost(node) && !diskIsLost(node) && (node.row === null || node.container === null),
  );
  const early = missing.filter(node => tooEarly(v, node));
  const [lost] = early.filter(node => node.container === null);
  if (lost !== undefined) return awaitsRelease(v, lost);
  return wave(
    'add BEs',
    missing.map(node => {
      const start = startOf(v, node);
      const action = start.length === 0 ? 'register' : 'add';
      const reason = node.row === null ? 'it is not registered' : 'its container is missing';
      return step(node, action, reason, [...start, ...(node.row === null ? [addBackend(node)] : [])]);
    }),
  );
}

/** A machine without an FE knows only the founding FE, which may be down when the first BE looks for the cluster. */
function introduce(v: View, node: BeNode): Operation[] {
  const { host } = node;
  if (host.fe !== null) return [];
  const peers = peersFor(v, host.address);
  const { missing, gone } = peersDiffer(v, node, peers);
  return missing.length + gone.length === 0 ? [] : [{ kind: 'writeState', host: host.address, peers }];
}

/** An existing BE keeps its release until its turn in the rolling upgrade, when tablet balancing is off. */
function startOf(v: View, node: BeNode): Operation[] {
  if (versionDiffers(v, node) && node.container !== null) return keptRunning(node) ? [] : [asBefore(node)];
  const goesOn = keptRunning(node) && (current(node) || awaitsCopy(node));
  return goesOn ? [] : [...introduce(v, node), ...activations(node)];
}
