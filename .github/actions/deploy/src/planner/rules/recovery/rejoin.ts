import { formatBytes } from '#compiler/base/byte-size.ts';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  byHand,
  command,
  RUN_AGAIN,
  singleWay,
  waiting,
  way,
} from '#compiler/base/way-out.ts';
import { RESTORE_TABLES } from '#compiler/health/cluster-checks.ts';
import { defaultHealthSetting } from '#compiler/health/health-checks.ts';
import type { Problem } from '../../../base/error.ts';
import { backendDataBytes } from '../../world/byte-sizes.ts';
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
} from '../../world/cluster-view.ts';
import { revertOfChangedFolders } from '../../world/disks/data-moves.ts';
import { type SafetyGate, whyGateFails } from '../../world/gates/gates.ts';
import { whyNodeCouldNotStart } from '../../world/health/frontend-failures.ts';
import {
  adviceForAbsentMachine,
  adviceForOtherFrontends,
  adviceForUnhealthyMember,
  DIAGNOSE,
  MOUNT_IT,
  RUN_DEPLOY,
} from '../../world/nodes/node-advice.ts';
import {
  hasEmptyFolders,
  isAnswering,
  isCrashLooping,
  isDown,
  isFillingUp,
  isRunningWithLostData,
  isServing,
} from '../../world/nodes/node-state.ts';
import { dataPathsOf } from '../../world/nodes/placement.ts';
import { canElectLeaderWithout } from '../../world/nodes/quorum.ts';
import type { Operation } from '../../world/operation.ts';
import { placeOfNode, planProblem, type Refusal, startProblem } from '../../world/refusal.ts';
import { findStrandedFrontend } from '../../world/releases/metadata-writer.ts';
import { awaitsTabletReport } from '../../world/replicas/other-replicas.ts';
import { allTabletGroups, countUnhealthyTablets } from '../../world/replicas/replica-map.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { awaitSecondTabletReport } from '../disks/lost-disks.ts';
import { hasWrongData } from '../disks/wrong-data.ts';
import { limitAdvice } from '../least-repair.ts';
import { awaitNodes } from '../nodes/start-nodes.ts';
import { refusalsOfRun } from '../refusals.ts';
import { restoreBalancingRule } from '../releases/upgrade.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from '../rule.ts';
import {
  asideMetadataOperation,
  nodeStep,
  restartOperation,
  retireOperation,
  stopOperation,
} from '../step-builders.ts';
import { awaitReplicas } from '../wait-or-postpone.ts';

/*
 * `rejoin` lets one broken node start empty, under its old name or id, and copy everything from the others. Its data
 * moves aside, and its container stays as it is. A node that works is left alone, so the run may be repeated.
 */

const chosenNodes = (view: ClusterView): (FeNode | BeNode)[] =>
  [...view.frontends, ...view.backends].filter(node => node.isSelectedForRun);

/** Returns the chosen BE while it is down: the rules then need to know which other BEs have its tablets. */
export function backendToRejoin(view: ClusterView): BeNode | null {
  const chosen = chosenNodes(view);
  const [node] = chosen;
  if (node === undefined || chosen.length > 1) return null;

  return !isFrontend(node) && isDown(node) ? node : null;
}

export function refuseRejoinRule(view: ClusterView): PlannerDecision | null {
  const chosen = chosenNodes(view);
  const [node] = chosen;
  if (node === undefined || chosen.length > 1 || view.request.hosts === null) {
    const message = `rejoin takes one node, and ${describeChoice(view, chosen)}.`;
    const advice = singleWay(
      { run: 'rejoin' },
      'Name one host that is not in maintenance (--hosts), and its service (--service).',
    );
    return refuseIfAnyProblems([planProblem('E_INPUT', null, message, advice)]);
  }

  // A fault in the node's data is no obstacle here: that data moves aside, and the other nodes are checked anyway.
  const refusals = refusalsOfRun(view).filter(({ blocks }) => blocks !== 'start');
  return refuseIfAnyProblems(refusals.length > 0 ? refusals : whyNodeIsUnfit(view, node));
}

function describeChoice({ request }: ClusterView, chosen: readonly ClusterNode[]): string {
  if (request.hosts === null) return 'no host is chosen';
  if (chosen.length === 0) return 'none is chosen';

  const keys = chosen.map(({ key }) => key);
  return `${abbreviateList(keys, 3)} are chosen`;
}

const cannotRejoin = (
  node: ClusterNode,
  code: Problem['code'],
  reason: string,
  advice: Advice,
): Refusal[] => [startProblem(node, code, `${node.key} cannot rejoin: ${reason}.`, advice)];

function whyNodeIsUnfit(view: ClusterView, node: FeNode | BeNode): Refusal[] {
  const refuse = (reason: string, advice: Advice) =>
    cannotRejoin(node, 'E_REJOIN', reason, limitAdvice(view, advice, [placeOfNode(node)]));

  if (!isFrontend(node) && isComputeNode(node)) {
    return refuse(
      'a compute node has only a cache',
      way`Restart it: ${command('restart', placeOfNode(node))}.`,
    );
  }

  // The leader would hand it the very metadata that it cannot load.
  const stranded = isFrontend(node) && !isServing(node) ? findStrandedFrontend(view, node) : null;
  if (stranded !== null) return refuse(stranded.why, stranded.advice);

  if (isRejoinUnderWay(view, node)) return [];

  if (node.machine === null)
    return refuse('its machine does not answer', adviceForAbsentMachine(node.host, view));
  if (view.rows === null) {
    const reason = 'no leader answers, so its data may be the newest';
    return cannotRejoin(node, 'E_NO_LEADER', reason, adviceToStartFollowers(view, node));
  }
  if (node.container === null) return refuse('it has no container', way`${RUN_DEPLOY}.`);
  if (node.row === null) return refuse('it is not registered', way`${RUN_DEPLOY}.`);

  const revert = revertOfChangedFolders(node);
  if (revert !== null) {
    return refuse(
      'cluster.yaml names other data folders than it has',
      way`Until it works again, ${revert}.`,
    );
  }

  if (isRunningWithLostData(node))
    return refuse('it still runs', way`${RUN_DEPLOY}: that stops it. Then ${RUN_AGAIN}.`);

  const seemsBroken = !isAnswering(node) || hasWrongData(view, node);
  if (seemsBroken && !isDown(node)) {
    const advice = way`If it hangs, stop it first: ${command('stop', placeOfNode(node))}.`;
    return refuse('it runs, and may only be slow', advice);
  }

  return [];
}

function adviceToStartFollowers(view: ClusterView, brokenNode: FeNode | BeNode): Advice {
  const unusable = view.frontends.filter(
    frontend => frontend === brokenNode || isCrashLooping(frontend),
  );
  const isOtherStopped = view.frontends.some(
    frontend => frontend !== brokenNode && frontend.state.process === 'stopped',
  );

  const isStartEnough = canElectLeaderWithout(view, unusable) && isOtherStopped;
  return isStartEnough
    ? anyOf(way`Start the other followers first: ${command('start')}.`, DIAGNOSE)
    : way`Start the other followers first: ${command('diagnose')} says why they are down.`;
}

/** Whether this run or a killed one has started the node without data, so that it only needs time. */
const isRejoinUnderWay = (view: ClusterView, node: ClusterNode): boolean =>
  view.progress.started_nodes[node.key] !== undefined || isFillingUp(node);

export function rejoinNodeRule(view: ClusterView): PlannerDecision | null {
  const [node] = chosenNodes(view);
  if (node === undefined || isServing(node)) return null;
  if (isRejoinUnderWay(view, node) || !isDown(node)) return awaitNodes(view, [node]);

  return isFrontend(node) ? rejoinFrontend(view, node) : rejoinBackend(view, node);
}

function refuseUnmounted(node: ClusterNode): PlannerDecision | null {
  const unmountedFolders = dataPathsOf(node).filter(path =>
    node.machine?.unmounted_folders?.includes(path),
  );
  if (unmountedFolders.length === 0) return null;

  const reason = `/etc/fstab has a disk for ${unmountedFolders.join(' and ')}, and it is not mounted`;
  return refuseIfAnyProblems(
    cannotRejoin(node, 'E_NOT_MOUNTED', reason, way`${MOUNT_IT}: its data may be intact.`),
  );
}

function rejoinWave(
  node: ClusterNode,
  reason: string,
  whileStopped: readonly Operation[],
  gates: readonly SafetyGate[],
): PlannerDecision | null {
  const operations = [stopOperation(node), ...whileStopped, restartOperation(node)];
  return runStepsDecisionOrNull('rejoin a node', [
    nodeStep(node, 'rejoin', reason, operations, gates),
  ]);
}

function rejoinFrontend(view: ClusterView, node: FeNode): PlannerDecision | null {
  const gate: SafetyGate = { kind: 'fit-majority', node: node.key };
  const obstacle = whyGateFails(gate, view);
  if (obstacle !== null) {
    return refuseIfAnyProblems(
      cannotRejoin(node, 'E_QUORUM', obstacle, adviceForOtherFrontends(view, node)),
    );
  }

  const refusal = refuseUnmounted(node) ?? refuseIfAnyProblems(frontendMachineProblems(view, node));
  if (refusal !== null) return refusal;

  const { address } = node.host;
  const isEmpty = hasEmptyFolders(node);
  // The list of FEs comes first: the founding FE must never find itself empty and alone.
  const operations: Operation[] = [
    { kind: 'writeState', host: address, peers: peerFrontendsFor(view, address) },
  ];
  if (!isEmpty) operations.push(asideMetadataOperation(node, 'rejoin'));
  if (node.state.data === 'foreign') operations.push(retireOperation(node));

  const reason = `its metadata ${isEmpty ? 'is empty' : 'moves aside'}, and it copies that of the leader`;
  return rejoinWave(node, reason, operations, [gate]);
}

function frontendMachineProblems(view: ClusterView, node: FeNode): Refusal[] {
  const { machine } = node;
  if (machine === null) return [];

  const [folder] = dataPathsOf(node);
  const isMountPoint = machine.disks.some(
    ({ path, mount_point }) => path === folder && mount_point === folder,
  );
  if (isMountPoint && !hasEmptyFolders(node)) {
    const advice = way`${byHand('move-data-aside', 'stop the FE, move everything in that folder to another disk')}, and ${RUN_AGAIN}.`;
    return cannotRejoin(
      node,
      'E_REJOIN',
      `${folder} is a mount point, which cannot be renamed`,
      advice,
    );
  }

  const obstacle = whyNodeCouldNotStart(view, node);
  return obstacle === null
    ? []
    : [startProblem(node, 'E_REJOIN', obstacle.message, obstacle.check.advice)];
}

function rejoinBackend(view: ClusterView, node: BeNode): PlannerDecision | null {
  const unmountedRefusal = refuseUnmounted(node);
  if (unmountedRefusal !== null) return unmountedRefusal;

  const obstacle = whyGateFails({ kind: 'replicas-elsewhere', node: node.key }, view);
  if (obstacle !== null) {
    return refuseIfAnyProblems(
      cannotRejoin(node, 'E_ONLY_REPLICA', obstacle, adviceForNeededData(view, node)),
    );
  }

  const diskRefusal = refuseIfAnyProblems(storageDiskProblems(view, node));
  if (diskRefusal !== null) return diskRefusal;

  const folders = dataPathsOf(node);
  const moveAside: Operation = {
    kind: 'asideStorage',
    host: node.host.address,
    service: node.service.name,
    folders,
  };
  const reason = `its data moves aside, and it copies ${plural(node.row?.tablet_num ?? 0, 'tablet')} from other BEs`;
  return rejoinWave(node, reason, [moveAside], []);
}

/** Returns the advice for a BE whose tablets the other BEs are not known to have. */
function adviceForNeededData(view: ClusterView, node: BeNode): Advice {
  if (!allTabletGroups(view.world.replicas).known) {
    return way`The leader did not show all tables. ${RUN_AGAIN}, with \`--timeouts query=300\` if it is slow.`;
  }

  const unconfirmed = allBackends(view).find(awaitsTabletReport);
  if (unconfirmed !== undefined) {
    return way`${waiting('wait a minute')}, and ${RUN_AGAIN}: ${unconfirmed.key} has yet to confirm its tablets.`;
  }

  const blacklisted = blacklistedBackends(view).find(isServing);
  if (blacklisted !== undefined) {
    return (
      adviceForUnhealthyMember(view, [blacklisted]) ??
      limitAdvice(
        view,
        way`${blacklisted.key} is on a blacklist. ${RUN_DEPLOY}, and ${RUN_AGAIN}.`,
        [placeOfNode(blacklisted)],
      )
    );
  }

  const otherBackends = view.backends.filter(backend => backend !== node);
  return anyOf(
    adviceForUnhealthyMember(view, otherBackends),
    way`If a table has no other replica, ${byHand('drop-tables', 'drop it')}, ${RUN_AGAIN}, and ${RESTORE_TABLES}.`,
  );
}

/** Returns the bytes that must stay free on a disk of this size, so that its BE takes loads. */
const reservedBytes = (totalBytes: number): number =>
  Math.min(
    totalBytes * (1 - defaultHealthSetting('storage_flood_stage_usage_percent') / 100),
    defaultHealthSetting('storage_flood_stage_left_capacity_bytes'),
  );

/** Checks that the new replicas fit beside the old data, because one full BE makes loads into the whole cluster fail. */
function storageDiskProblems(view: ClusterView, node: BeNode): Refusal[] {
  const folders = dataPathsOf(node);
  const disksOfFolders = node.machine?.disks.filter(({ path }) => folders.includes(path)) ?? [];
  // Several folders may be on one disk, which counts once.
  const disksByMountPoint = new Map(
    disksOfFolders.map(disk => [disk.mount_point ?? disk.path, disk]),
  );

  let usableBytes = 0;
  for (const { free_bytes, total_bytes } of disksByMountPoint.values()) {
    usableBytes += Math.max(0, free_bytes - reservedBytes(total_bytes));
  }

  const neededBytes = expectedBytes(view, node);
  if (neededBytes <= usableBytes) return [];

  return cannotRejoin(
    node,
    'E_DISK_FULL',
    `it needs about ${formatBytes(neededBytes)} beside its old data, and has room for ${formatBytes(usableBytes)}`,
    way`${byHand('free-space', 'free some space there')}. Other BEs have all its tablets, so you may stop it and empty ${folders.join(' and ')} yourself. Then ${RUN_AGAIN}.`,
  );
}

/** Returns the size of the BE's tablets. A new leader shows 0 for a dead BE: then the fullest other BE stands for it. */
function expectedBytes(view: ClusterView, node: BeNode): number {
  if (node.row?.tablet_num === 0) return 0;

  const shownBytes = ({ row }: BeNode): number => (row === null ? 0 : (backendDataBytes(row) ?? 0));
  return shownBytes(node) || Math.max(...allBackends(view).map(shownBytes));
}

/**
 * Waits until the leader has noticed which replicas the chosen BE lacks, and has had them copied. Does not wait for
 * the copies while another BE is down, because the tablets then stay unhealthy.
 */
export function awaitCopiedTabletsRule(view: ClusterView): PlannerDecision | null {
  const [node] = chosenNodes(view);
  if (node === undefined || isFrontend(node)) return null;
  if (node.state.hasUnconfirmedTablets) return awaitSecondTabletReport(view, node);

  const isAnyBackendDown = allBackends(view).some(
    backend => backend.row !== null && !holdsNoTablets(backend) && !isServing(backend),
  );
  if (isAnyBackendDown) return null;

  const unhealthy = countUnhealthyTablets(view.world.replicas);
  if (unhealthy.known && unhealthy.value === 0) return null;

  const obstacle = unhealthy.known
    ? `${unhealthy.value} tablets are unhealthy`
    : `their state is unknown (${unhealthy.reason})`;
  // An interrupted release change has switched the copying off. The next deploy does so again.
  return (
    restoreBalancingRule(view) ??
    awaitReplicas(view, 'StarRocks has copied the missing replicas', obstacle)
  );
}
