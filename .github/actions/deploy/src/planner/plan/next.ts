import type { Intent } from '../../base/verbs.ts';
import { adoptContainers, refuseMismatchedContainers } from '../rules/adopt.ts';
import { readmitAfterFailure, readmitBackends } from '../rules/blacklist.ts';
import {
  addBackends,
  addNodes,
  registerFrontends,
  setMetadataOfDroppedAside,
  setUnusableMetadataAside,
} from '../rules/join.ts';
import {
  awaitLeader,
  awaitLeaderIfBalancingOff,
  awaitLeaderIfFrontendRuns,
  coldStart,
  foundCluster,
  refuseLostMajority,
  setPartialMetadataOfFounderAside,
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
  endReboots,
  planReboots,
  rebootNextMachine,
  refuseReboot,
  startRebootedBackends,
  startRebootedFrontends,
} from '../rules/reboot.ts';
import { deployRefusals, repairRefusals, singleMachineProblems, withoutBlockedMachines } from '../rules/refusals.ts';
import {
  dropUndeclaredRows,
  refuseRenamedNodes,
  registerBackends,
  startBackendsAsTheyAre,
  startFrontendsAsTheyAre,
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
  createImageAfterDowngrade,
  createImageBeforeReleaseChange,
  restoreBalancing,
  restoreBalancingAfterReleaseChange,
  saveUpgradeSwitches,
  suspendBalancing,
} from '../rules/upgrade.ts';
import {
  applyBySql,
  applyMemoryLimits,
  postponeUnfixableDrift,
  refreshFiles,
  savePeerLists,
  unlessReleaseChanges,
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
  setPartialMetadataOfFounderAside,
  foundCluster,
  refuseLostMajority,
  coldStart,
  awaitLeader,
  // Rules that need a leader.
  readmitBackends,
  applyBySql('password'),
  applyBySql('volume'),
  // After the storage volume, because the user gets a database for `--check-writes`.
  applyBySql('user'),
  updateBackendAddresses,
  cancelDrains,
  setUnusableMetadataAside,
  setMetadataOfDroppedAside,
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
  unlessReleaseChanges(applyBySql('set')),
  restartFrontendsBeforeShrinking,
  changeRoles,
  removeLeftoverContainers,
  removeFrontends,
  applyBySql('label'),
  removeDeadBackends,
  createImageBeforeReleaseChange,
  saveUpgradeSwitches,
  suspendBalancing,
  // Restarts wait for tablets that the cluster repairs only with these settings.
  createImageAfterDowngrade,
  restoreBalancingAfterReleaseChange,
  drainBackendsBlockingRestarts,
  copyBackendData,
  rollingRestart,
  refreshFiles,
  savePeerLists,
  postponeUnfixableDrift,
  // A variable may be new in the release that has just been rolled out.
  unlessReleaseChanges(applyBySql('variables')),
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
const RULES_BY_INTENT: Readonly<Record<Intent, readonly Rule[]>> = {
  converge: CONVERGE,
  restart: [refuseUnsafe, awaitLeader, readmitBackends, awaitStartedNodes, restartSelectedNodes],
  register: [
    refuseUnsafe,
    awaitLeader,
    refuseRenamedNodes,
    awaitFirstHeartbeats,
    registerFrontends,
    updateBackendAddresses,
    registerBackends,
  ],
  drop: [refuseUnsafe, awaitLeader, refuseRenamedNodes, dropUndeclaredRows],
  stop: [refuseUnsafe, stopSelectedNodes],
  start: [
    refuseUnsafe,
    startFrontendsAsTheyAre,
    awaitLeaderIfFrontendRuns,
    startBackendsAsTheyAre,
    readmitBackends,
    awaitStartedNodes,
  ],
  adopt: [refuseUnsafe, refuseMismatchedContainers, uploadFilesAndPullImages, adoptContainers],
  rebalance: [awaitLeaderIfBalancingOff, restoreBalancing, readmitAfterFailure],
  reboot: [
    refuseUnsafe,
    refuseReboot,
    planReboots,
    startRebootedFrontends,
    awaitLeader,
    startRebootedBackends,
    readmitBackends,
    awaitStartedNodes,
    awaitRebootedNodes,
    awaitProxies,
    endReboots,
    rebootNextMachine,
  ],
};

function refuse(v: ClusterView): PlannerDecision | null {
  return refuseIfAny(deployRefusals(v));
}

function refuseUnsafe(v: ClusterView): PlannerDecision | null {
  return refuseIfAny(repairRefusals(v));
}
