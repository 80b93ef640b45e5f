import type { PlannerIntent } from '../../base/verbs.ts';
import { adoptContainers, refuseMismatchedContainers } from '../rules/adopt.ts';
import { unblacklistAfterFailure, unblacklistHealthyBackends } from '../rules/blacklist.ts';
import {
  addBackends,
  addNodes,
  moveAsideDroppedFeMetadata,
  moveAsideUnusableMetadata,
  registerFrontends,
} from '../rules/join.ts';
import {
  awaitLeader,
  awaitLeaderIfBalancingOff,
  awaitLeaderIfFrontendRuns,
  bootstrapNewCluster,
  coldStart,
  moveAsidePartialFounderMetadata,
  refuseLostMajority,
} from '../rules/leader.ts';
import {
  awaitDrains,
  cancelDrains,
  changeRoles,
  drainBackends,
  removeBackends,
  removeDeadBackends,
  removeDeadFrontends,
  removeFrontends,
  removeLeftoverContainers,
  replaceLostBackends,
} from '../rules/leave.ts';
import { giveUpLostDisks, stopBackendWithoutData } from '../rules/lost-disks.ts';
import { copyBackendData, renameOldDataFolders } from '../rules/move-data.ts';
import { updateBackendAddresses } from '../rules/new-address.ts';
import { uploadFilesAndPullImages } from '../rules/prepare.ts';
import {
  markRebootsDone,
  planReboots,
  rebootNextMachine,
  refuseReboot,
  startRebootedBackends,
  startRebootedFrontends,
} from '../rules/reboot.ts';
import { deployRefusals, repairRefusals, singleMachineProblems, withoutBlockedMachines } from '../rules/refusals.ts';
import {
  dropUndeclaredMembers,
  refuseRenamedNodes,
  registerBackends,
  startExistingBeContainers,
  startExistingFeContainers,
  stopSelectedNodes,
} from '../rules/repair.ts';
import {
  drainBackendsBlockingRestarts,
  restartFrontendsBeforeShrinking,
  restartSelectedNodes,
  rollingRestart,
} from '../rules/rolling-restart.ts';
import { firstDecision, postpone, type Rule, refuseIfAny } from '../rules/rule.ts';
import {
  awaitBackends,
  awaitFirstHeartbeats,
  awaitFrontends,
  awaitRebootedNodes,
  awaitStartedNodes,
  startBackendsThatAreDown,
  startFrontendsThatAreDown,
} from '../rules/start-nodes.ts';
import { awaitProxies, awaitTools, refreshToolMachines, removeTools, startTools } from '../rules/tools.ts';
import {
  checkpointMetadataAfterDowngrade,
  checkpointMetadataBeforeReleaseChange,
  restoreBalancing,
  restoreBalancingAfterReleaseChange,
  saveBalancingSettings,
  suspendBalancing,
} from '../rules/upgrade.ts';
import {
  applyBySql,
  applyMemoryLimits,
  postponeUnfixableDrift,
  refreshFiles,
  savePeerLists,
  skipDuringReleaseChange,
} from '../rules/without-restart.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import type { PlannerDecision } from '../world/step.ts';

/**
 * Decides the next thing to do from one observation. It is pure, so a plan can be shown before a run starts, and a
 * killed run is repaired by asking again. The first rule with an answer decides. A deploy postpones what it cannot do
 * now, and goes on. A repair command refuses instead, because it has no other task.
 */
export function decideNext(v: ClusterView): PlannerDecision {
  const { intent } = v.request;
  const held = singleMachineProblems(v);
  const after: readonly Rule[] =
    held.length === 0 ? RULES_BY_INTENT[intent] : [() => postpone(held), ...RULES_BY_INTENT[intent]];
  const decision = firstDecision(after, withoutBlockedMachines(v));
  if (decision === null) return { kind: 'done' };
  const ends = intent === 'converge' && decision.kind === 'blocked' && decision.optional === true;
  return ends ? { kind: 'done', waiting: decision.problems } : decision;
}

const CONVERGE: readonly Rule[] = [
  refuse,
  stopBackendWithoutData,
  uploadFilesAndPullImages,
  // Rules for a cluster without a leader.
  moveAsidePartialFounderMetadata,
  bootstrapNewCluster,
  refuseLostMajority,
  coldStart,
  awaitLeader,
  // Rules that need a leader.
  unblacklistHealthyBackends,
  applyBySql('password'),
  applyBySql('volume'),
  // After the storage volume, because the user gets a database for `--check-writes`.
  applyBySql('user'),
  updateBackendAddresses,
  cancelDrains,
  moveAsideUnusableMetadata,
  moveAsideDroppedFeMetadata,
  startFrontendsThatAreDown,
  registerFrontends,
  awaitFrontends,
  // A new node needs the memory that others of its machine give up.
  applyMemoryLimits,
  addNodes,
  replaceLostBackends,
  giveUpLostDisks,
  startBackendsThatAreDown,
  addBackends,
  awaitBackends,
  renameOldDataFolders,
  removeDeadFrontends,
  skipDuringReleaseChange(applyBySql('set')),
  restartFrontendsBeforeShrinking,
  changeRoles,
  removeLeftoverContainers,
  removeFrontends,
  applyBySql('label'),
  removeDeadBackends,
  checkpointMetadataBeforeReleaseChange,
  saveBalancingSettings,
  suspendBalancing,
  // Restarts wait for tablets that the cluster repairs only with these settings.
  checkpointMetadataAfterDowngrade,
  restoreBalancingAfterReleaseChange,
  drainBackendsBlockingRestarts,
  copyBackendData,
  rollingRestart,
  refreshFiles,
  savePeerLists,
  postponeUnfixableDrift,
  // A variable may be new in the release that has just been rolled out.
  skipDuringReleaseChange(applyBySql('variables')),
  removeBackends,
  drainBackends,
  // Proxies and monitoring come after the nodes, because the cluster works without them.
  startTools,
  refreshToolMachines,
  awaitTools,
  removeTools,
  awaitDrains,
];

/** Each repair command does only its own task, and nothing else that a deploy would do. */
const RULES_BY_INTENT: Readonly<Record<PlannerIntent, readonly Rule[]>> = {
  converge: CONVERGE,
  restart: [refuseUnsafe, awaitLeader, unblacklistHealthyBackends, awaitStartedNodes, restartSelectedNodes],
  register: [
    refuseUnsafe,
    awaitLeader,
    refuseRenamedNodes,
    awaitFirstHeartbeats,
    registerFrontends,
    updateBackendAddresses,
    registerBackends,
  ],
  drop: [refuseUnsafe, awaitLeader, refuseRenamedNodes, dropUndeclaredMembers],
  stop: [refuseUnsafe, stopSelectedNodes],
  start: [
    refuseUnsafe,
    startExistingFeContainers,
    awaitLeaderIfFrontendRuns,
    startExistingBeContainers,
    unblacklistHealthyBackends,
    awaitStartedNodes,
  ],
  adopt: [refuseUnsafe, refuseMismatchedContainers, uploadFilesAndPullImages, adoptContainers],
  rebalance: [awaitLeaderIfBalancingOff, restoreBalancing, unblacklistAfterFailure],
  reboot: [
    refuseUnsafe,
    refuseReboot,
    planReboots,
    startRebootedFrontends,
    awaitLeader,
    startRebootedBackends,
    unblacklistHealthyBackends,
    awaitStartedNodes,
    awaitRebootedNodes,
    awaitProxies,
    markRebootsDone,
    rebootNextMachine,
  ],
};

function refuse(v: ClusterView): PlannerDecision | null {
  return refuseIfAny(deployRefusals(v));
}

function refuseUnsafe(v: ClusterView): PlannerDecision | null {
  return refuseIfAny(repairRefusals(v));
}
