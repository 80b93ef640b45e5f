import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { anyOf, byHand, DEPLOY, manualWay, singleWay, way } from '#compiler/health/way-out.ts';
import {
  allBackends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  frontendRoleDiffers,
  holdsNoTablets,
  isComputeNode,
  isFrontend,
  isSelectedAndReachable,
  needsNewContainerDefinition,
} from '../world/cluster-view.ts';
import { type SafetyGate, whyAnyGateFails, whyGateFails } from '../world/gates/gates.ts';
import { maxComputeNodesDown } from '../world/gates/stopping-backends.ts';
import { adviceForAbsentMachine } from '../world/node-advice.ts';
import { isCrashLooping, isDown, isDownOrDead, isRunningOrRestarting } from '../world/node-state.ts';
import {
  leaderReplacementOperations,
  type Operation,
  sqlOperationForNode,
  withGracefulExit,
} from '../world/operation.ts';
import { dataPathsOf } from '../world/placement.ts';
import { quorumOf } from '../world/quorum.ts';
import { type Refusal, stopProblem } from '../world/refusal.ts';
import { statementsToLowerReplicas } from '../world/replica-counts.ts';
import { qualifiedTableName } from '../world/replica-map.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { whileBlacklisted } from './blacklist.ts';
import { runningLeader } from './leader-first.ts';
import { backendsStoppedWithoutStorage } from './lost-disks.ts';
import { whyMoveKeepsFromRejoining } from './move-data.ts';
import { OUTAGE_ADVICE, OUTAGE_WITHOUT_MAJORITY } from './outage.ts';
import { pendingVersionChange, turnOf } from './release-turns.ts';
import { frontendStopOrder } from './restart-strategies.ts';
import { postponeChanges, runStepsDecisionOrNull } from './rule.ts';
import { postponeIfClockIsUncompared } from './start-again.ts';
import { startNodesOfOtherReleaseRule } from './start-nodes.ts';
import {
  asideMetadataOperation,
  nodeStep,
  removeContainerOperation,
  retireOperation,
  stopIfPresent,
  stopOperation,
} from './step-builders.ts';
import { restoreBalancingRule } from './upgrade.ts';
import { waitUntil } from './wait-limit.ts';
import { waitOrPostpone, waitOrPostponeNodes } from './wait-or-postpone.ts';

/*
 * These rules remove nodes that cluster.yaml no longer names. The row of a node is dropped last: as long as it exists,
 * the next run sees that something is left to do, and finishes what a killed run began.
 */

const registered = (node: ClusterNode): boolean => node.isSelectedForRun && node.row !== null;

/** In a release change, a dead FE keeps its row until the new one has joined, so that the cluster keeps its size. */
const awaitsSuccessor = (v: ClusterView): boolean =>
  v.frontends.some(node => node.row === null && turnOf(v, node) === 'wait');

/** Removes one FE at a time, the leader last: stops it, checks the quorum, and drops it. */
export function removeFrontendsRule(v: ClusterView): PlannerDecision | null {
  if (awaitsSuccessor(v)) return null;
  const [first] = v.leavingFrontends
    .filter(registered)
    .toSorted(
      (a, b) => Number(isDownOrDead(b)) - Number(isDownOrDead(a)) || frontendStopOrder(v, a) - frontendStopOrder(v, b),
    );
  if (first === undefined) return null;
  const decision = isDownOrDead(first) ? dropFrontend(v, first) : stopFrontend(v, first);
  const [unreached] = v.leavingFrontends.filter(
    node => registered(node) && node.machine === null && !isDownOrDead(node),
  );
  // If an unreachable FE is the cause, report that, not the quorum error it leads to.
  return decision?.kind === 'blocked' && unreached !== undefined ? stopFrontend(v, unreached) : decision;
}

/** Removes leaving FEs that are down. They still count for the majority, so they go before any other FE stops. */
export function removeDeadFrontendsRule(v: ClusterView): PlannerDecision | null {
  const [first] = v.leavingFrontends.filter(node => registered(node) && isDownOrDead(node));
  return first === undefined || awaitsSuccessor(v) ? null : onlyIfWave(dropFrontend(v, first));
}

/** Returns the decision if it runs steps, and otherwise null. A later rule then decides whether to wait or refuse. */
const onlyIfWave = (decision: PlannerDecision | null): PlannerDecision | null =>
  decision?.kind === 'wave' ? decision : null;

function stopFrontend(v: ClusterView, node: FeNode): PlannerDecision | null {
  if (node.machine === null) {
    return postponeChanges([
      stopProblem(
        node,
        'E_UNREACHABLE',
        `${node.key} must stop before it leaves the cluster, but its machine cannot be reached.`,
        anyOf(
          node.host.maintenance
            ? adviceForAbsentMachine(node.host, v)
            : manualWay('Make the machine reachable.', 'reconnect'),
          manualWay(
            'Or stop that FE by hand: a dropped FE that still runs answers from old metadata.',
            'stop-container',
          ),
        ),
      ),
    ]);
  }
  return (
    handOverToLastFollower(v) ??
    dropSecondOfTwo(v, node, {
      action: 'remove',
      reason: NO_LONGER_DECLARED,
      operations: clearFrontend(node),
    }) ??
    stopFrontendIfQuorumHolds(v, node, {
      waveTitle: 'stop an FE that leaves',
      reason: NO_LONGER_DECLARED,
      actionParticiple: 'removed',
    })
  );
}

/**
 * Drops one of two followers while it still runs, which StarRocks allows (seen on a real FE): the other one alone is no
 * majority, so the drop needs both votes. StarRocks cannot drop its leader, so the other FE takes that role first.
 * Returns null for any other FE.
 * @param then the rest of the step, whose operations begin with the stop of the FE
 */
function dropSecondOfTwo(
  v: ClusterView,
  node: FeNode,
  then: Pick<Step, 'action' | 'reason' | 'operations'>,
): PlannerDecision | null {
  const quorum = quorumOf(v);
  if (quorum.voters.length !== 2 || !quorum.includes(node)) return null;
  const both: SafetyGate = { kind: 'both-vote', node: node.key };
  const transfer = leaderReplacementOperations(v, node);
  const gates: SafetyGate[] =
    transfer.length > 0 ? [both] : [both, { kind: 'leader-elsewhere', address: node.host.address }];
  const why = whyAnyGateFails(gates, v);
  if (why !== null) return waitOrPostpone(v, node, why, 'fe_ready', 'taken out');
  if (restartsLeader(transfer) && !v.desired.allow_outage) return postponeChanges([handoverOutageProblem(node)]);
  const operations = [...transfer, dropStatement(node), ...then.operations];
  return runStepsDecisionOrNull('take one of two followers out', [
    nodeStep(node, then.action, then.reason, operations, gates),
  ]);
}

const restartsLeader = (operations: readonly Operation[]): boolean =>
  operations.some(one => one.kind === 'sql' && one.statement.kind === 'replaceLeader');

const handoverOutageProblem = (leader: FeNode): Refusal =>
  stopProblem(
    leader,
    'E_OUTAGE',
    `The FE on ${leader.host.address} restarts when it hands the leader role over, which causes an outage of ${OUTAGE_WITHOUT_MAJORITY}.`,
    OUTAGE_ADVICE,
  );

/**
 * Moves the leader role early if only one follower is to stay, and the old leader has to restart for that. With three
 * voters, writes go on during that restart. With the last two, they would not.
 */
function handOverToLastFollower(v: ClusterView): PlannerDecision | null {
  const [stays, ...more] = v.frontends.filter(({ service }) => service.role === 'follower');
  const leader = runningLeader(v);
  if (stays === undefined || more.length > 0 || leader === null || leader === stays) return null;
  const gate: SafetyGate = { kind: 'quorum-without', node: leader.key };
  const operations = leaderReplacementOperations(v, leader);
  if (!restartsLeader(operations) || !isSelectedAndReachable(leader) || whyGateFails(gate, v) !== null) return null;
  const reason = `${stays.host.address} takes the leader role over`;
  return runStepsDecisionOrNull('hand the leader role over', [nodeStep(leader, 'restart', reason, operations, [gate])]);
}

const NO_LONGER_DECLARED = 'it is no longer in cluster.yaml';

/**
 * Stops an FE for good, or until somebody starts it, if the other followers are a majority without it.
 * @param words.actionParticiple completes `it cannot be … now`
 */
export function stopFrontendIfQuorumHolds(
  v: ClusterView,
  node: FeNode,
  words: { readonly waveTitle: string; readonly reason: string; readonly actionParticiple: string },
): PlannerDecision | null {
  const gate: SafetyGate = { kind: 'quorum-without', node: node.key };
  const why = whyGateFails(gate, v);
  if (why !== null) return waitOrPostpone(v, node, why, 'fe_ready', words.actionParticiple);
  return runStepsDecisionOrNull(words.waveTitle, [
    nodeStep(node, 'stop', words.reason, withGracefulExit(v, node, [stopOperation(node)]), [gate]),
  ]);
}

function dropFrontend(v: ClusterView, node: FeNode): PlannerDecision | null {
  const gate: SafetyGate = { kind: 'frontend-gone', node: node.key };
  const reason = whyGateFails(gate, v);
  if (reason !== null) return waitOrPostpone(v, node, reason, 'fe_ready', 'removed');
  const operations = [...clearFrontend(node), dropStatement(node)];
  return runStepsDecisionOrNull('remove an FE', [nodeStep(node, 'remove', NO_LONGER_DECLARED, operations, [gate])]);
}

function clearFrontend(node: FeNode): Operation[] {
  if (node.machine === null) return [];
  // Move the metadata aside, so that nobody starts this FE again by accident.
  return [stopOperation(node), asideMetadataOperation(node, 'removed'), removeContainerOperation(node)];
}

const dropStatement = (node: FeNode): Operation =>
  sqlOperationForNode(node, node.row?.role === 'OBSERVER' ? 'dropObserver' : 'dropFollower');

/**
 * Drains and drops dead BEs that cluster.yaml no longer names. This comes early, because they block every restart until
 * other BEs have their replicas.
 */
export function removeDeadBackendsRule(v: ClusterView): PlannerDecision | null {
  const dead = v.leavingBackends.filter(isDownOrDead);
  const alone = onlyIfWave(drain(v, dead));
  // The living BEs that leave go with them if they can, because they would otherwise get the new replicas.
  return removeDrained(v, dead) ?? (alone && (onlyIfWave(drainBackendsRule(v)) ?? alone));
}

/**
 * Drains the BEs that leave, which may take days. They all begin together, because StarRocks moves tablets to any BE
 * that is not decommissioned yet. A draining BE serves its replicas until they are copied.
 */
export const drainBackendsRule = (v: ClusterView): PlannerDecision | null => drain(v, v.leavingBackends);

function drain(v: ClusterView, nodes: readonly BeNode[]): PlannerDecision | null {
  const due = nodes.filter(node => registered(node) && node.row?.system_decommissioned === false);
  if (due.length === 0) return null;
  const kept = due.flatMap(node => tableReplicasProblem(v, node) ?? []);
  if (kept.length > 0) return postponeChanges(kept);
  const gate: SafetyGate = { kind: 'backends-without', nodes: due.map(node => node.key) };
  const reason = whyGateFails(gate, v);
  if (reason !== null) return waitOrPostponeNodes(v, due, () => reason, 'removed');
  return runStepsDecisionOrNull(
    'drain BEs that leave',
    due.map(node =>
      nodeStep(
        node,
        'drain',
        NO_LONGER_DECLARED,
        [...noteDrain(node, node.row?.tablet_num ?? null), sqlOperationForNode(node, 'decommissionBackend')],
        [gate],
      ),
    ),
  );
}

const noteDrain = (node: BeNode, tablets: number | null): Operation[] =>
  node.machine === null
    ? []
    : [{ kind: 'writeDrain', host: node.host.address, service: node.service.name, tablet_count: tablets }];

/**
 * Cancels the drain of BEs that are in cluster.yaml. Skips a BE whose machine is unreachable, because its tablets are
 * safer elsewhere. Also skips an empty BE that must restart, because the restart is harmless while it is empty.
 */
export function cancelDrainsRule(v: ClusterView): PlannerDecision | null {
  const back = v.backends.filter(
    node =>
      isSelectedAndReachable(node) &&
      node.row?.system_decommissioned === true &&
      !(holdsNoTablets(node) && needsNewContainerDefinition(node)),
  );
  return runStepsDecisionOrNull(
    'cancel drains',
    back.map(node =>
      nodeStep(node, 'undrain', 'it is in cluster.yaml', [
        ...noteDrain(node, null),
        sqlOperationForNode(node, 'cancelDecommission'),
      ]),
    ),
  );
}

/** Removes leaving BEs that hold no tablets. Their data folders stay, with a note of when the BE left. */
export const removeBackendsRule = (v: ClusterView): PlannerDecision | null => removeDrained(v, v.leavingBackends);

function removeDrained(v: ClusterView, nodes: readonly BeNode[]): PlannerDecision | null {
  const gateOf = (node: BeNode): SafetyGate => ({ kind: 'drained', node: node.key });
  const removal = (node: BeNode, reason: string, stop: readonly Operation[]) =>
    nodeStep(node, 'remove', reason, [...stop, dropBackend(node)], [gateOf(node)]);

  const drained = nodes.filter(node => registered(node) && whyGateFails(gateOf(node), v) === null);
  if (drained.length === 0) return null;
  const backends = drained.filter(node => !isComputeNode(node));
  if (backends.length > 0)
    return runStepsDecisionOrNull(
      'remove BEs that hold no tablets',
      backends.map(node => removal(node, 'once it holds no tablets', clearBackend(node))),
    );

  // A compute node has work until it stops, unlike a drained BE.
  const members = allBackends(v).filter(node => isComputeNode(node) && node.row !== null);
  const together = drained.slice(0, maxComputeNodesDown(members.length));
  return runStepsDecisionOrNull(
    'remove compute nodes',
    together.map(node => removal(node, NO_LONGER_DECLARED, whileBlacklisted(v, node, clearBackend(node)))),
  );
}

const clearBackend = (node: BeNode): Operation[] =>
  node.machine === null
    ? []
    : [stopOperation(node), removeContainerOperation(node), retireOperation(node, dataPathsOf(node))];

/**
 * Drops a BE that has lost its storage if the other BEs have every replica, so that it can join as a new BE. The
 * machine forgets its membership first: if the run is killed then, the next run starts the BE under its old row.
 */
export function replaceLostBackendsRule(v: ClusterView): PlannerDecision | null {
  const steps = backendsStoppedWithoutStorage(v).flatMap(node => {
    const gate: SafetyGate = { kind: 'replaced-elsewhere', node: node.key };
    if (whyGateFails(gate, v) !== null) return [];
    const operations = [...stopIfPresent(node), retireOperation(node), dropBackend(node)];
    return nodeStep(node, 'remove', 'its storage is lost, and the other BEs have every replica', operations, [gate]);
  });
  return runStepsDecisionOrNull('drop BEs whose storage is gone', steps);
}

const dropBackend = (node: BeNode): Operation =>
  sqlOperationForNode(node, isComputeNode(node) ? 'dropComputeNode' : 'dropBackend');

/** Removes the containers of nodes that somebody dropped from the cluster by hand. */
export function removeLeftoverContainersRule(v: ClusterView): PlannerDecision | null {
  const left = [...v.leavingFrontends, ...v.leavingBackends].filter(
    node => isSelectedAndReachable(node) && node.row === null && node.container !== null,
  );
  return runStepsDecisionOrNull(
    'remove containers of nodes that left the cluster',
    left.map((node): Step => {
      const gate: SafetyGate = { kind: 'not-a-member', node: node.key };
      const operations = isFrontend(node) ? clearFrontend(node) : clearBackend(node);
      return nodeStep(node, 'remove', 'it is no longer registered', operations, [gate]);
    }),
  );
}

/** Waits until the leaving BEs are empty. This rule comes last, so that no other step waits days for a drain. */
export const awaitDrainsRule = (v: ClusterView): PlannerDecision | null =>
  awaitBackendsDrained(
    v,
    v.leavingBackends.filter(node => registered(node) && node.row?.system_decommissioned === true),
  );

/**
 * Holds a release change while a dead BE drains, with the settings restored that StarRocks needs for that. The drain may
 * end before all replicas are copied: the gate of the next restart waits for those.
 */
export function drainBeforeReleaseChangeRule(v: ClusterView): PlannerDecision | null {
  if (pendingVersionChange(v) === null) return null;
  // The drain may need a BE that works only with the declared release.
  const isCureDue = v.backends.some(node => isCrashLooping(node) && turnOf(v, node) === 'change');
  // In a downgrade, its successor joins only after the FEs.
  const awaitsFrontends = v.backends.some(node => turnOf(v, node) === 'wait');
  const wait = isCureDue || awaitsFrontends ? null : awaitDrainsRule(v);
  return wait && (startNodesOfOtherReleaseRule(v) ?? restoreBalancingRule(v) ?? wait);
}

export function awaitBackendsDrained(v: ClusterView, draining: readonly BeNode[]): PlannerDecision | null {
  if (draining.length === 0) return null;
  const reason = `no tablet is left on ${draining.map(node => node.key).join(', ')}`;
  return { ...waitUntil(v, 'drain', reason), may_take_days: true };
}

/**
 * Takes an FE out of the cluster so that it can join again in its new role: an FE exits if it starts with another role
 * than its metadata has (seen on a real FE). One FE changes at a time, future followers first and the leader last.
 */
export function changeFrontendRolesRule(v: ClusterView): PlannerDecision | null {
  const leader = v.rows?.leader;
  const rank = (node: FeNode) => (node.service.role === 'follower' ? 0 : node.host.address === leader ? 2 : 1);
  const [first] = v.frontends
    .filter(node => isSelectedAndReachable(node) && frontendRoleDiffers(node))
    .toSorted((a, b) => Number(isDown(b)) - Number(isDown(a)) || rank(a) - rank(b));
  if (first === undefined) return null;
  const moving = whyMoveKeepsFromRejoining(first, 'change its role');
  if (moving !== null) return postponeChanges([moving]);
  const reason = `it becomes ${first.service.role === 'observer' ? 'an observer' : 'a follower'}`;
  const aside = asideMetadataOperation(first, 'role');
  if (!isDown(first)) {
    return (
      (first.service.role === 'observer' ? handOverToLastFollower(v) : postponeIfClockIsUncompared(v, first)) ??
      dropSecondOfTwo(v, first, { action: 'convert', reason, operations: [stopOperation(first), aside] }) ??
      stopFrontendIfQuorumHolds(v, first, {
        waveTitle: 'stop an FE to change its role',
        reason,
        actionParticiple: 'stopped to change its role',
      })
    );
  }
  const gate: SafetyGate = { kind: 'frontend-gone', node: first.key };
  const why = whyGateFails(gate, v);
  if (why !== null) return waitOrPostpone(v, first, why, 'fe_ready', 'taken out to change its role');
  const out: Operation[] = [aside, dropStatement(first)];
  const operations = isRunningOrRestarting(first) ? [stopOperation(first), ...out] : out;
  return runStepsDecisionOrNull('take an FE out', [nodeStep(first, 'convert', reason, operations, [gate])]);
}

/** The message names at most this many tables. The statements cover all of them. */
const NAMED = 5;

/** Returns why a BE cannot leave: StarRocks refuses that while a table has more replicas than there would be BEs. */
function tableReplicasProblem(v: ClusterView, node: BeNode): Refusal | null {
  const { table_replication } = v.world;
  // Without the list, StarRocks' own refusal of the statement names the first such table.
  if (!table_replication.known) return null;
  const stay = v.backends.filter(one => !isComputeNode(one)).length;
  const tables = table_replication.value.filter(({ most_replicas }) => most_replicas > stay);
  if (tables.length === 0) return null;
  const named = tables.map(table => `${qualifiedTableName(table)} (${table.most_replicas})`);
  return {
    ...stopProblem(
      node,
      'E_TABLE_REPLICAS',
      `${node.service.name} on ${node.host.address} cannot leave: ${plural(stay, 'BE')} would stay, and these tables need more replicas: ${abbreviateList(named, NAMED)}.`,
      anyOf(
        way`Run ${byHand('other', 'these statements')}, then ${DEPLOY} again;`,
        isDownOrDead(node)
          ? singleWay({ edit: 'add-host' }, 'or add a machine.')
          : singleWay({ edit: 'revert' }, 'or keep the BE in cluster.yaml.'),
      ),
    ),
    detail: statementsToLowerReplicas(tables, stay),
  };
}
