import type { PlannerIntent } from '../../base/verbs.ts';
import { adoptContainers, refuseAdoptingMismatchedContainers } from '../rules/adopt.ts';
import { unblacklistAfterFailure, unblacklistHealthyBackends } from '../rules/blacklist.ts';
import { restartOneFullFrontend } from '../rules/full-frontends.ts';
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
  coldStartFollowers,
  moveAsideFailedBootstrapMetadata,
  refuseIfMetadataMajorityLost,
} from '../rules/leader.ts';
import {
  awaitDrains,
  cancelDrains,
  changeFrontendRoles,
  drainBackends,
  removeBackends,
  removeDeadBackends,
  removeDeadFrontends,
  removeFrontends,
  removeLeftoverContainers,
  replaceLostBackends,
} from '../rules/leave.ts';
import {
  acceptLossOfBackendDisks,
  awaitReportsOfEmptiedBackends,
  stopBackendThatLostData,
} from '../rules/lost-disks.ts';
import { copyBackendData, renameOldDataFolders } from '../rules/move-data.ts';
import { updateBackendAddresses } from '../rules/new-address.ts';
import { uploadFilesAndPullImages } from '../rules/prepare.ts';
import {
  awaitProxies,
  awaitProxiesAndMonitoring,
  removeUndeclaredProxiesAndMonitoring,
  startProxiesAndMonitoring,
  updateFilesOnNodelessMachines,
} from '../rules/proxies-and-monitoring.ts';
import {
  markMachinesForReboot,
  markRebootsDone,
  rebootNextMachine,
  refuseReboot,
  startRebootedBackends,
  startRebootedFrontends,
} from '../rules/reboot.ts';
import { deselectMachinesWithProblems, problemsOfSkippedMachines, refusalsOfRun } from '../rules/refusals.ts';
import { awaitCopiedTablets, refuseRejoin, rejoinNode } from '../rules/rejoin.ts';
import {
  dropUndeclaredMembers,
  refuseNodesRegisteredByHostName,
  registerBackends,
  startExistingBeContainers,
  startExistingFeContainers,
  stopSelectedNodes,
} from '../rules/repair.ts';
import {
  drainBackendsBlockingRestarts,
  restartFrontendsBeforeRemovingOne,
  restartSelectedNodes,
  rollingRestart,
} from '../rules/rolling-restart.ts';
import { firstDecisionOfRules, postponeChanges, type Rule, refuseIfAnyProblems } from '../rules/rule.ts';
import {
  awaitBackends,
  awaitFirstHeartbeats,
  awaitFrontends,
  awaitRebootedNodes,
  awaitStartedNodes,
  startBackendsThatAreDown,
  startFrontendsThatAreDown,
} from '../rules/start-nodes.ts';
import {
  checkpointMetadataAfterDowngrade,
  checkpointMetadataBeforeReleaseChange,
  restoreBalancing,
  restoreBalancingAfterReleaseChange,
  saveBalancingSettings,
  suspendBalancing,
} from '../rules/upgrade.ts';
import {
  applyMemoryLimits,
  postponeUnfixableSettingDrift,
  replaceFilesWithoutRestart,
  saveFrontendPeerLists,
  skipDuringReleaseChange,
  sqlReconcileRule,
} from '../rules/without-restart.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import type { PlannerDecision } from '../world/step.ts';

/**
 * Decides the next action from one observation of the cluster: the first rule with an answer wins. The function is
 * pure, so a plan can be shown in advance, and a new run continues a killed one. A deploy postpones what it cannot do
 * now and goes on, while a repair command refuses.
 */
export function decideNext(v: ClusterView): PlannerDecision {
  const { intent } = v.request;
  const held = problemsOfSkippedMachines(v);
  const after: readonly Rule[] =
    held.length === 0 ? RULES_BY_INTENT[intent] : [() => postponeChanges(held), ...RULES_BY_INTENT[intent]];
  const decision = firstDecisionOfRules(after, deselectMachinesWithProblems(v));
  if (decision === null) return { kind: 'done' };
  const ends = intent === 'converge' && decision.kind === 'blocked' && decision.optional === true;
  return ends ? { kind: 'done', waiting: decision.problems } : decision;
}

const CONVERGE: readonly Rule[] = [
  refuse,
  stopBackendThatLostData,
  uploadFilesAndPullImages,
  // Rules for a cluster without a leader.
  moveAsideFailedBootstrapMetadata,
  bootstrapNewCluster,
  refuseIfMetadataMajorityLost,
  coldStartFollowers,
  restartOneFullFrontend,
  awaitLeader,
  // Rules that need a leader.
  unblacklistHealthyBackends,
  sqlReconcileRule('password'),
  sqlReconcileRule('volume'),
  // The deploy user is created after the storage volume, because it gets a database for `--check-writes`.
  sqlReconcileRule('user'),
  updateBackendAddresses,
  cancelDrains,
  moveAsideUnusableMetadata,
  moveAsideDroppedFeMetadata,
  startFrontendsThatAreDown,
  registerFrontends,
  awaitFrontends,
  // Change memory limits before adding nodes: a new node needs the memory that the others on its machine give up.
  applyMemoryLimits,
  addNodes,
  awaitReportsOfEmptiedBackends,
  replaceLostBackends,
  acceptLossOfBackendDisks,
  startBackendsThatAreDown,
  addBackends,
  awaitBackends,
  renameOldDataFolders,
  removeDeadFrontends,
  skipDuringReleaseChange(sqlReconcileRule('set')),
  restartFrontendsBeforeRemovingOne,
  changeFrontendRoles,
  removeLeftoverContainers,
  removeFrontends,
  sqlReconcileRule('label'),
  removeDeadBackends,
  checkpointMetadataBeforeReleaseChange,
  saveBalancingSettings,
  suspendBalancing,
  // Restore tablet balancing before further restarts, which wait for tablets that are repaired only while it is on.
  checkpointMetadataAfterDowngrade,
  restoreBalancingAfterReleaseChange,
  drainBackendsBlockingRestarts,
  copyBackendData,
  rollingRestart,
  replaceFilesWithoutRestart,
  saveFrontendPeerLists,
  postponeUnfixableSettingDrift,
  // Set global variables after the restarts, because a variable may exist only in the new release.
  skipDuringReleaseChange(sqlReconcileRule('variables')),
  removeBackends,
  drainBackends,
  // Proxies and monitoring come after the nodes, because the cluster works without them.
  startProxiesAndMonitoring,
  updateFilesOnNodelessMachines,
  awaitProxiesAndMonitoring,
  removeUndeclaredProxiesAndMonitoring,
  awaitDrains,
];

/** Each repair command does only its own task, and nothing else that a deploy would do. */
const RULES_BY_INTENT: Readonly<Record<PlannerIntent, readonly Rule[]>> = {
  converge: CONVERGE,
  restart: [
    refuse,
    restartOneFullFrontend,
    awaitLeader,
    unblacklistHealthyBackends,
    awaitStartedNodes,
    restartSelectedNodes,
  ],
  rejoin: [refuseRejoin, rejoinNode, unblacklistHealthyBackends, awaitCopiedTablets],
  register: [
    refuse,
    awaitLeader,
    refuseNodesRegisteredByHostName,
    awaitFirstHeartbeats,
    registerFrontends,
    updateBackendAddresses,
    registerBackends,
  ],
  drop: [refuse, awaitLeader, refuseNodesRegisteredByHostName, dropUndeclaredMembers],
  stop: [refuse, stopSelectedNodes],
  start: [
    refuse,
    startExistingFeContainers,
    awaitLeaderIfFrontendRuns,
    startExistingBeContainers,
    unblacklistHealthyBackends,
    awaitStartedNodes,
  ],
  adopt: [refuse, refuseAdoptingMismatchedContainers, uploadFilesAndPullImages, adoptContainers],
  rebalance: [awaitLeaderIfBalancingOff, restoreBalancing, unblacklistAfterFailure],
  reboot: [
    refuse,
    refuseReboot,
    markMachinesForReboot,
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
  return refuseIfAnyProblems(refusalsOfRun(v));
}
