import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { RESTORE_TABLES } from '#compiler/health/cluster-checks.ts';
import { formatGigabytes } from '#compiler/health/health-check.ts';
import { defaultHealthSetting } from '#compiler/health/health-checks.ts';
import {
  type Advice,
  anyOf,
  byHand,
  command,
  DEPLOY,
  RUN_AGAIN,
  singleWay,
  waiting,
  way,
} from '#compiler/health/way-out.ts';
import type { Problem } from '../../base/error.ts';
import { backendDataBytes } from '../world/byte-sizes.ts';
import {
  allBackends,
  type BeNode,
  blacklistedBackends,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  holdsNoTablets,
  isComputeNode,
  isFrontend,
  peerFrontendsFor,
} from '../world/cluster-view.ts';
import { revertOfChangedFolders } from '../world/data-moves.ts';
import { type SafetyGate, whyGateFails } from '../world/gates/gates.ts';
import { whyNodeCouldNotStart } from '../world/health/cluster-health.ts';
import {
  adviceForAbsentMachine,
  adviceForOtherFrontends,
  adviceForUnhealthyMember,
  DIAGNOSE,
  MOUNT_IT,
} from '../world/node-advice.ts';
import {
  hasEmptyFolders,
  isAnswering,
  isCrashLooping,
  isDown,
  isFillingUp,
  isRunningWithLostData,
  isServing,
} from '../world/node-state.ts';
import type { Operation } from '../world/operation.ts';
import { awaitsTabletReport } from '../world/other-replicas.ts';
import { dataPathsOf } from '../world/placement.ts';
import { canElectLeaderWithout } from '../world/quorum.ts';
import { placeOfNode, planProblem, type Refusal, startProblem } from '../world/refusal.ts';
import { allTabletGroups, countUnhealthyTablets } from '../world/replica-map.ts';
import type { PlannerDecision } from '../world/step.ts';
import { awaitSecondTabletReport } from './lost-disks.ts';
import { refusalsOfRun } from './refusals.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from './rule.ts';
import { awaitNodes } from './start-nodes.ts';
import { asideMetadataOperation, nodeStep, restartOperation, retireOperation, stopOperation } from './step-builders.ts';
import { restoreBalancingRule } from './upgrade.ts';
import { awaitReplicas } from './wait-or-postpone.ts';
import { hasWrongData } from './wrong-data.ts';

/*
 * `rejoin` lets one broken node start empty, under its old name or id, and copy everything from the others. Its data
 * moves aside, and its container stays as it is. A node that works is left alone, so the run may be repeated.
 */

const chosenNodes = (v: ClusterView): (FeNode | BeNode)[] =>
  [...v.frontends, ...v.backends].filter(node => node.isSelectedForRun);

/** Returns the chosen BE while it is down: the rules then need to know which other BEs have its tablets. */
export function backendToRejoin(v: ClusterView): BeNode | null {
  const [node, ...more] = chosenNodes(v);
  return node !== undefined && more.length === 0 && !isFrontend(node) && isDown(node) ? node : null;
}

export function refuseRejoinRule(v: ClusterView): PlannerDecision | null {
  const chosen = chosenNodes(v);
  const [node] = chosen;
  if (node === undefined || chosen.length > 1 || v.request.hosts === null) {
    const keys = chosen.map(({ key }) => key);
    const message =
      v.request.hosts === null
        ? 'rejoin takes one node, and no host is chosen.'
        : `rejoin takes one node, and ${keys.length === 0 ? 'none is' : `${abbreviateList(keys, 3)} are`} chosen.`;
    const advice = singleWay(
      { run: 'rejoin' },
      'Name one host that is not in maintenance (--hosts), and its service (--service).',
    );
    return refuseIfAnyProblems([planProblem('E_INPUT', null, message, advice)]);
  }
  // A fault in the node's data is no obstacle here: that data moves aside, and the other nodes are checked anyway.
  const unsafe = refusalsOfRun(v).filter(({ blocks }) => blocks !== 'start');
  return refuseIfAnyProblems(unsafe.length > 0 ? unsafe : whyNodeIsUnfit(v, node));
}

const cannotRejoin = (node: ClusterNode, code: Problem['code'], why: string, advice: Advice): Refusal[] => [
  startProblem(node, code, `${node.key} cannot rejoin: ${why}.`, advice),
];

function whyNodeIsUnfit(v: ClusterView, node: FeNode | BeNode): Refusal[] {
  const unfit = (why: string, advice: Advice) => cannotRejoin(node, 'E_REJOIN', why, advice);
  if (!isFrontend(node) && isComputeNode(node))
    return unfit('a compute node has only a cache', way`Restart it: ${command('restart', placeOfNode(node))}.`);
  if (isUnderWay(v, node)) return [];
  if (node.machine === null) return unfit('its machine does not answer', adviceForAbsentMachine(node.host, v));
  if (v.rows === null) {
    const isStartEnough =
      canElectLeaderWithout(
        v,
        v.frontends.filter(one => one === node || isCrashLooping(one)),
      ) && v.frontends.some(one => one !== node && one.state.process === 'stopped');
    const advice = isStartEnough
      ? anyOf(way`Start the other followers first: ${command('start')}.`, DIAGNOSE)
      : way`Start the other followers first: ${command('diagnose')} says why they are down.`;
    return cannotRejoin(node, 'E_NO_LEADER', 'no leader answers, so its data may be the newest', advice);
  }
  if (node.container === null) return unfit('it has no container', way`${DEPLOY}.`);
  if (node.row === null) return unfit('it is not registered', way`${DEPLOY}.`);
  const revert = revertOfChangedFolders(node);
  if (revert !== null)
    return unfit('cluster.yaml names other data folders than it has', way`Until it works again, ${revert}.`);
  if (isRunningWithLostData(node)) return unfit('it still runs', way`${DEPLOY}: that stops it. Then ${RUN_AGAIN}.`);
  if ((!isAnswering(node) || hasWrongData(v, node)) && !isDown(node)) {
    return unfit(
      'it runs, and may only be slow',
      way`If it hangs, stop it first: ${command('stop', placeOfNode(node))}.`,
    );
  }
  return [];
}

/** Whether this run or a killed one has started the node without data, so that it only needs time. */
const isUnderWay = (v: ClusterView, node: ClusterNode): boolean =>
  v.progress.started_nodes[node.key] !== undefined || isFillingUp(node);

export function rejoinNodeRule(v: ClusterView): PlannerDecision | null {
  const [node] = chosenNodes(v);
  if (node === undefined || isServing(node)) return null;
  if (isUnderWay(v, node) || !isDown(node)) return awaitNodes(v, [node]);
  return isFrontend(node) ? rejoinFrontend(v, node) : rejoinBackend(v, node);
}

function refuseUnmounted(node: ClusterNode): PlannerDecision | null {
  const absent = dataPathsOf(node).filter(path => node.machine?.unmounted_folders?.includes(path));
  if (absent.length === 0) return null;
  const why = `/etc/fstab has a disk for ${absent.join(' and ')}, and it is not mounted`;
  return refuseIfAnyProblems(cannotRejoin(node, 'E_NOT_MOUNTED', why, way`${MOUNT_IT}: its data may be intact.`));
}

const rejoinWave = (node: ClusterNode, reason: string, aside: readonly Operation[], gates: readonly SafetyGate[]) =>
  runStepsDecisionOrNull('rejoin a node', [
    nodeStep(node, 'rejoin', reason, [stopOperation(node), ...aside, restartOperation(node)], gates),
  ]);

function rejoinFrontend(v: ClusterView, node: FeNode): PlannerDecision | null {
  const { address: host } = node.host;
  const gate: SafetyGate = { kind: 'fit-majority', node: node.key };
  const why = whyGateFails(gate, v);
  if (why !== null) return refuseIfAnyProblems(cannotRejoin(node, 'E_QUORUM', why, adviceForOtherFrontends(v, node)));
  const isEmpty = hasEmptyFolders(node);
  // The list of FEs comes first: the founding FE must never find itself empty and alone.
  const operations: Operation[] = [
    { kind: 'writeState', host, peers: peerFrontendsFor(v, host) },
    ...(isEmpty ? [] : [asideMetadataOperation(node, 'rejoin')]),
    ...(node.state.data !== 'foreign' ? [] : [retireOperation(node)]),
  ];
  const reason = `its metadata ${isEmpty ? 'is empty' : 'moves aside'}, and it copies that of the leader`;
  return (
    refuseUnmounted(node) ??
    refuseIfAnyProblems(frontendMachineProblems(v, node)) ??
    rejoinWave(node, reason, operations, [gate])
  );
}

function frontendMachineProblems(v: ClusterView, node: FeNode): Refusal[] {
  const { machine } = node;
  if (machine === null) return [];
  const [folder] = dataPathsOf(node);
  if (
    !hasEmptyFolders(node) &&
    machine.disks.some(({ path, mount_point }) => path === folder && mount_point === folder)
  ) {
    const advice = way`${byHand('move-data-aside', 'stop the FE, move everything in that folder to another disk')}, and ${RUN_AGAIN}.`;
    return cannotRejoin(node, 'E_REJOIN', `${folder} is a mount point, which cannot be renamed`, advice);
  }
  const trouble = whyNodeCouldNotStart(v, node);
  return trouble === null ? [] : [startProblem(node, 'E_REJOIN', trouble.message, trouble.check.advice)];
}

function rejoinBackend(v: ClusterView, node: BeNode): PlannerDecision | null {
  const why = whyGateFails({ kind: 'replicas-elsewhere', node: node.key }, v);
  const folders = dataPathsOf(node);
  const aside: Operation = { kind: 'asideStorage', host: node.host.address, service: node.service.name, folders };
  const reason = `its data moves aside, and it copies ${plural(node.row?.tablet_num ?? 0, 'tablet')} from other BEs`;
  return (
    refuseUnmounted(node) ??
    refuseIfAnyProblems(why === null ? storageDiskProblems(v, node) : dataIsNeeded(v, node, why)) ??
    rejoinWave(node, reason, [aside], [])
  );
}

function dataIsNeeded(v: ClusterView, node: BeNode, why: string): Refusal[] {
  const refuse = (advice: Advice) => cannotRejoin(node, 'E_ONLY_REPLICA', why, advice);
  if (!allTabletGroups(v.world.replicas).known)
    return refuse(way`The leader did not show all tables. ${RUN_AGAIN}, with \`--timeouts query=300\` if it is slow.`);
  const early = allBackends(v).find(awaitsTabletReport);
  if (early !== undefined)
    return refuse(way`${waiting('wait a minute')}, and ${RUN_AGAIN}: ${early.key} has yet to confirm its tablets.`);
  const listed = blacklistedBackends(v).find(isServing);
  if (listed !== undefined)
    return refuse(
      adviceForUnhealthyMember(v, [listed]) ?? way`${listed.key} is on a blacklist. ${DEPLOY}, and ${RUN_AGAIN}.`,
    );
  return refuse(
    anyOf(
      adviceForUnhealthyMember(
        v,
        v.backends.filter(one => one !== node),
      ),
      way`If a table has no other replica, ${byHand('drop-tables', 'drop it')}, ${RUN_AGAIN}, and ${RESTORE_TABLES}.`,
    ),
  );
}

/** Returns the bytes that must stay free on a disk of this size, so that its BE takes loads. */
const reserveOf = (total: number): number =>
  Math.min(
    total * (1 - defaultHealthSetting('storage_flood_stage_usage_percent') / 100),
    defaultHealthSetting('storage_flood_stage_left_capacity_bytes'),
  );

/** Checks that the new replicas fit beside the old data, because one full BE makes loads into the whole cluster fail. */
function storageDiskProblems(v: ClusterView, node: BeNode): Refusal[] {
  const folders = dataPathsOf(node);
  const own = node.machine?.disks.filter(({ path }) => folders.includes(path)) ?? [];
  const disks = [...new Map(own.map(disk => [disk.mount_point ?? disk.path, disk])).values()];
  const room = disks.reduce(
    (sum, { free_bytes, total_bytes }) => sum + Math.max(0, free_bytes - reserveOf(total_bytes)),
    0,
  );
  const needs = expectedBytes(v, node);
  if (needs <= room) return [];
  return cannotRejoin(
    node,
    'E_DISK_FULL',
    `it needs about ${formatGigabytes(needs)} beside its old data, and has room for ${formatGigabytes(room)}`,
    way`${byHand('free-space', 'free some space there')}. Other BEs have all its tablets, so you may stop it and empty ${folders.join(' and ')} yourself. Then ${RUN_AGAIN}.`,
  );
}

/** Returns the size of the BE's tablets. A new leader shows 0 for a dead BE: then the fullest other BE stands for it. */
function expectedBytes(v: ClusterView, node: BeNode): number {
  const bytesOf = ({ row }: BeNode): number => (row === null ? null : backendDataBytes(row)) ?? 0;
  return node.row?.tablet_num === 0 ? 0 : bytesOf(node) || Math.max(...allBackends(v).map(bytesOf));
}

/**
 * Waits until the leader has noticed which replicas the chosen BE lacks, and has had them copied. Does not wait for
 * the copies while another BE is down, because the tablets then stay unhealthy.
 */
export function awaitCopiedTabletsRule(v: ClusterView): PlannerDecision | null {
  const [node] = chosenNodes(v);
  if (node === undefined || isFrontend(node)) return null;
  if (node.state.hasUnconfirmedTablets) return awaitSecondTabletReport(v, node);
  const left = countUnhealthyTablets(v.world.replicas);
  const isAnyDown = allBackends(v).some(one => one.row !== null && !holdsNoTablets(one) && !isServing(one));
  if (isAnyDown || (left.known && left.value === 0)) return null;
  const obstacle = left.known ? `${left.value} tablets are unhealthy` : `their state is unknown (${left.reason})`;
  // An interrupted release change has switched the copying off. The next deploy does so again.
  return restoreBalancingRule(v) ?? awaitReplicas(v, 'StarRocks has copied the missing replicas', obstacle);
}
