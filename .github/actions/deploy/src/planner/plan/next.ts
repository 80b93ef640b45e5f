import type { PlannerIntent } from '../../base/verbs.ts';
import { adoptContainersRule, refuseAdoptingMismatchedContainersRule } from '../rules/adopt.ts';
import { unblacklistAfterFailureRule, unblacklistHealthyBackendsRule } from '../rules/blacklist.ts';
import { restartOneFullFrontendRule } from '../rules/full-frontends.ts';
import {
  addBackendsRule,
  addNodesRule,
  moveAsideDroppedFeMetadataRule,
  moveAsideUnusableMetadataRule,
  registerFrontendsRule,
} from '../rules/join.ts';
import {
  awaitLeaderIfBalancingOffRule,
  awaitLeaderIfFrontendRunsRule,
  awaitLeaderRule,
  bootstrapNewClusterRule,
  coldStartFollowersRule,
  moveAsideFailedBootstrapMetadataRule,
  refuseIfMetadataMajorityLostRule,
} from '../rules/leader.ts';
import {
  awaitDrainsRule,
  cancelDrainsRule,
  changeFrontendRolesRule,
  drainBackendsRule,
  removeBackendsRule,
  removeDeadBackendsRule,
  removeDeadFrontendsRule,
  removeFrontendsRule,
  removeLeftoverContainersRule,
  replaceLostBackendsRule,
} from '../rules/leave.ts';
import {
  acceptLossOfBackendDisksRule,
  awaitReportsOfEmptiedBackendsRule,
  stopBackendThatLostDataRule,
} from '../rules/lost-disks.ts';
import { copyBackendDataRule, renameOldDataFoldersRule } from '../rules/move-data.ts';
import { updateBackendAddressesRule } from '../rules/new-address.ts';
import { uploadFilesAndPullImagesRule } from '../rules/prepare.ts';
import {
  awaitProxiesAndMonitoringRule,
  awaitProxiesRule,
  removeUndeclaredProxiesAndMonitoringRule,
  startProxiesAndMonitoringRule,
  updateFilesOnNodelessMachinesRule,
} from '../rules/proxies-and-monitoring.ts';
import {
  markMachinesForRebootRule,
  markRebootsDoneRule,
  rebootNextMachineRule,
  refuseRebootRule,
  startRebootedBackendsRule,
  startRebootedFrontendsRule,
} from '../rules/reboot.ts';
import { recoverRule } from '../rules/recover.ts';
import { deselectMachinesWithProblems, problemsOfSkippedMachines, refusalsOfRun } from '../rules/refusals.ts';
import { awaitCopiedTabletsRule, refuseRejoinRule, rejoinNodeRule } from '../rules/rejoin.ts';
import {
  dropUndeclaredMembersRule,
  refuseNodesRegisteredByHostNameRule,
  registerBackendsRule,
  startExistingBeContainersRule,
  startExistingFeContainersRule,
  stopSelectedNodesRule,
} from '../rules/repair.ts';
import {
  drainBackendsBlockingRestartsRule,
  restartFrontendsBeforeRemovingOneRule,
  restartSelectedNodesRule,
  rollingRestartRule,
} from '../rules/rolling-restart.ts';
import { firstDecisionOfRules, postponeChanges, type Rule, refuseIfAnyProblems } from '../rules/rule.ts';
import {
  awaitBackendsRule,
  awaitFirstHeartbeatsRule,
  awaitFrontendsRule,
  awaitRebootedNodesRule,
  awaitStartedNodesRule,
  startBackendsThatAreDownRule,
  startFrontendsThatAreDownRule,
} from '../rules/start-nodes.ts';
import {
  checkpointMetadataAfterDowngradeRule,
  checkpointMetadataBeforeReleaseChangeRule,
  restoreBalancingAfterReleaseChangeRule,
  restoreBalancingRule,
  saveBalancingSettingsRule,
  suspendBalancingRule,
} from '../rules/upgrade.ts';
import {
  applyMemoryLimitsRule,
  postponeUnfixableSettingDriftRule,
  replaceFilesWithoutRestartRule,
  saveFrontendPeerListsRule,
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
  return ends ? { kind: 'done', postponed: decision.problems } : decision;
}

const CONVERGE: readonly Rule[] = [
  refuse,
  stopBackendThatLostDataRule,
  uploadFilesAndPullImagesRule,
  // Rules for a cluster without a leader.
  moveAsideFailedBootstrapMetadataRule,
  bootstrapNewClusterRule,
  refuseIfMetadataMajorityLostRule,
  coldStartFollowersRule,
  restartOneFullFrontendRule,
  awaitLeaderRule,
  // Rules that need a leader.
  unblacklistHealthyBackendsRule,
  sqlReconcileRule('password'),
  sqlReconcileRule('volume'),
  // The deploy user is created after the storage volume, because it gets a database for `--check-writes`.
  sqlReconcileRule('user'),
  updateBackendAddressesRule,
  cancelDrainsRule,
  moveAsideUnusableMetadataRule,
  moveAsideDroppedFeMetadataRule,
  startFrontendsThatAreDownRule,
  registerFrontendsRule,
  awaitFrontendsRule,
  // Change memory limits before adding nodes: a new node needs the memory that the others on its machine give up.
  applyMemoryLimitsRule,
  addNodesRule,
  awaitReportsOfEmptiedBackendsRule,
  replaceLostBackendsRule,
  acceptLossOfBackendDisksRule,
  startBackendsThatAreDownRule,
  addBackendsRule,
  awaitBackendsRule,
  renameOldDataFoldersRule,
  removeDeadFrontendsRule,
  skipDuringReleaseChange(sqlReconcileRule('set')),
  restartFrontendsBeforeRemovingOneRule,
  changeFrontendRolesRule,
  removeLeftoverContainersRule,
  removeFrontendsRule,
  sqlReconcileRule('label'),
  removeDeadBackendsRule,
  checkpointMetadataBeforeReleaseChangeRule,
  saveBalancingSettingsRule,
  suspendBalancingRule,
  // Restore tablet balancing before further restarts, which wait for tablets that are repaired only while it is on.
  checkpointMetadataAfterDowngradeRule,
  restoreBalancingAfterReleaseChangeRule,
  drainBackendsBlockingRestartsRule,
  copyBackendDataRule,
  rollingRestartRule,
  replaceFilesWithoutRestartRule,
  saveFrontendPeerListsRule,
  postponeUnfixableSettingDriftRule,
  // Set global variables after the restarts, because a variable may exist only in the new release.
  skipDuringReleaseChange(sqlReconcileRule('variables')),
  removeBackendsRule,
  drainBackendsRule,
  // Proxies and monitoring come after the nodes, because the cluster works without them.
  startProxiesAndMonitoringRule,
  updateFilesOnNodelessMachinesRule,
  awaitProxiesAndMonitoringRule,
  removeUndeclaredProxiesAndMonitoringRule,
  awaitDrainsRule,
];

/** Each repair command does only its own task, and nothing else that a deploy would do. */
const RULES_BY_INTENT: Readonly<Record<PlannerIntent, readonly Rule[]>> = {
  converge: CONVERGE,
  restart: [
    refuse,
    restartOneFullFrontendRule,
    awaitLeaderRule,
    unblacklistHealthyBackendsRule,
    awaitStartedNodesRule,
    restartSelectedNodesRule,
  ],
  rejoin: [refuseRejoinRule, rejoinNodeRule, unblacklistHealthyBackendsRule, awaitCopiedTabletsRule],
  recover: [recoverRule],
  register: [
    refuse,
    awaitLeaderRule,
    refuseNodesRegisteredByHostNameRule,
    awaitFirstHeartbeatsRule,
    registerFrontendsRule,
    updateBackendAddressesRule,
    registerBackendsRule,
  ],
  drop: [refuse, awaitLeaderRule, refuseNodesRegisteredByHostNameRule, dropUndeclaredMembersRule],
  stop: [refuse, stopSelectedNodesRule],
  start: [
    refuse,
    startExistingFeContainersRule,
    awaitLeaderIfFrontendRunsRule,
    startExistingBeContainersRule,
    unblacklistHealthyBackendsRule,
    awaitStartedNodesRule,
  ],
  adopt: [refuse, refuseAdoptingMismatchedContainersRule, uploadFilesAndPullImagesRule, adoptContainersRule],
  rebalance: [awaitLeaderIfBalancingOffRule, restoreBalancingRule, unblacklistAfterFailureRule],
  reboot: [
    refuse,
    refuseRebootRule,
    markMachinesForRebootRule,
    startRebootedFrontendsRule,
    awaitLeaderRule,
    startRebootedBackendsRule,
    unblacklistHealthyBackendsRule,
    awaitStartedNodesRule,
    awaitRebootedNodesRule,
    awaitProxiesRule,
    markRebootsDoneRule,
    rebootNextMachineRule,
  ],
};

function refuse(v: ClusterView): PlannerDecision | null {
  return refuseIfAnyProblems(refusalsOfRun(v));
}
