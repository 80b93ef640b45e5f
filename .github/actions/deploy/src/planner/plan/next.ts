import type { PlannerIntent } from '../../base/verbs.ts';
import { postponeAccountChangesRule } from '../rules/accounts.ts';
import { asSkipped, mayChangeTheRest, withoutBlockedParts } from '../rules/blocked-parts.ts';
import { recordCanaryRule } from '../rules/canary/canary-record.ts';
import { closeFoldersRule } from '../rules/disks/close-folders.ts';
import {
  acceptLossOfBackendDisksRule,
  awaitReportsOfEmptiedBackendsRule,
  stopBackendThatLostDataRule,
} from '../rules/disks/lost-disks.ts';
import { copyBackendDataRule, renameOldDataFoldersRule } from '../rules/disks/move-data.ts';
import { keepRoomForMetadataRule } from '../rules/disks/room-for-metadata.ts';
import { claimFoldersRule } from '../rules/disks/wrong-data.ts';
import {
  closePortsRule,
  narrowFiltersRule,
  postponeOpenPortsRule,
} from '../rules/firewall/firewall.ts';
import {
  createMetricsLoginRule,
  noteReadersWithoutLoginRule,
} from '../rules/firewall/http-login.ts';
import { loadsRule } from '../rules/loads/loads.ts';
import { updateBackendAddressesRule } from '../rules/machines/new-address.ts';
import { uploadFilesAndPullImagesRule } from '../rules/machines/prepare.ts';
import {
  markMachinesForRebootRule,
  markRebootsDoneRule,
  rebootNextMachineRule,
  refuseRebootRule,
  startRebootedBackendsRule,
  startRebootedFrontendsRule,
} from '../rules/machines/reboot.ts';
import {
  adoptContainersRule,
  refuseAdoptingMismatchedContainersRule,
  restoreOverwrittenFilesRule,
} from '../rules/nodes/adopt.ts';
import { restartOneFullFrontendRule } from '../rules/nodes/full-frontends.ts';
import {
  addBackendsRule,
  addNodesRule,
  moveAsideDroppedFeMetadataRule,
  moveAsideUnusableMetadataRule,
  registerFrontendsRule,
} from '../rules/nodes/join.ts';
import {
  awaitLeaderIfBalancingOffRule,
  awaitLeaderIfFrontendRunsRule,
  awaitLeaderRule,
  bootstrapNewClusterRule,
  coldStartFollowersRule,
  moveAsideFailedBootstrapMetadataRule,
  refuseIfMetadataMajorityLostRule,
} from '../rules/nodes/leader.ts';
import {
  awaitDrainsRule,
  cancelDrainsRule,
  changeFrontendRolesRule,
  drainBackendsRule,
  drainBeforeReleaseChangeRule,
  removeBackendsRule,
  removeDeadBackendsRule,
  removeDeadFrontendsRule,
  removeFrontendsRule,
  removeLeftoverContainersRule,
  replaceLostBackendsRule,
} from '../rules/nodes/leave.ts';
import {
  refuseMissingContainersRule,
  refuseQuorumWithoutContainersRule,
} from '../rules/nodes/missing-containers.ts';
import {
  dropUndeclaredMembersRule,
  refuseNodesRegisteredByHostNameRule,
  registerBackendsRule,
  startExistingBeContainersRule,
  startExistingFeContainersRule,
  stopSelectedNodesRule,
} from '../rules/nodes/repair.ts';
import {
  awaitBackendsRule,
  awaitFirstHeartbeatsRule,
  awaitFrontendsRule,
  awaitRebootedNodesRule,
  awaitStartedNodesRule,
  startBackendsThatAreDownRule,
  startFrontendsThatAreDownRule,
  startNodesOfOtherReleaseRule,
} from '../rules/nodes/start-nodes.ts';
import {
  awaitProxiesAndMonitoringRule,
  awaitProxiesRule,
  removeUndeclaredProxiesAndMonitoringRule,
  startProxiesAndMonitoringRule,
  updateFilesOnNodelessMachinesRule,
} from '../rules/proxies-and-monitoring.ts';
import { recoverRule } from '../rules/recovery/recover.ts';
import {
  awaitCopiedTabletsRule,
  refuseRejoinRule,
  rejoinNodeRule,
} from '../rules/recovery/rejoin.ts';
import {
  clearUncomparedBackendsRule,
  refuseUncomparedBackendsRule,
  updateRecordOfUncomparedBackendsRule,
} from '../rules/recovery/uncompared-backends.ts';
import { refusalsOfRun } from '../rules/refusals.ts';
import { endImageGuardRule, guardImagesRule } from '../rules/releases/image-guard.ts';
import { withCheckedImages } from '../rules/releases/image-refusals.ts';
import {
  postponeNewContainersRule,
  recreateLostContainersRule,
  recreateLostFollowersRule,
  refuseLeaderlessReleaseRule,
} from '../rules/releases/lost-containers.ts';
import { stopReadingNewerJournalRule } from '../rules/releases/newer-journal.ts';
import { saveNewestReleaseRule } from '../rules/releases/newest-release.ts';
import { patchStuckFollowersRule } from '../rules/releases/patch-without-leader.ts';
import { postponeUncoveredReleaseChangeRule } from '../rules/releases/release-refusals.ts';
import {
  awaitUpgradedFollowersRule,
  changeReleaseOfCrashingFollowerRule,
  checkpointMetadataAfterDowngradeRule,
  checkpointMetadataBeforeReleaseChangeRule,
  restoreBalancingAfterReleaseChangeRule,
  restoreBalancingRule,
  saveBalancingSettingsRule,
  suspendBalancingRule,
  upgradeStrandedFollowersRule,
} from '../rules/releases/upgrade.ts';
import {
  awaitRaisedReplicasRule,
  postponeUnraisedTablesRule,
} from '../rules/replicas/raised-replicas.ts';
import {
  unblacklistAfterFailureRule,
  unblacklistHealthyBackendsRule,
} from '../rules/restarts/blacklist.ts';
import { postponeUntilWindowRule } from '../rules/restarts/restart-window.ts';
import {
  drainBackendsBlockingRestartsRule,
  restartFrontendsBeforeRemovingOneRule,
  restartSelectedNodesRule,
  rollingRestartRule,
} from '../rules/restarts/rolling-restart.ts';
import {
  firstDecisionOfRules,
  postponeChanges,
  type Rule,
  refuseIfAnyProblems,
} from '../rules/rule.ts';
import {
  replaceSkippedEntriesBeforeJoinRule,
  replaceSkippedEntriesRule,
} from '../rules/settings/skipped-entries.ts';
import {
  applyMemoryLimitsRule,
  postponeUnfixableSettingDriftRule,
  postponeVolumeWithOutdatedKeysRule,
  replaceFilesWithoutRestartRule,
  saveFrontendPeerListsRule,
  setAheadOfRestartRule,
  skipDuringReleaseChange,
  sqlReconcileRule,
} from '../rules/settings/without-restart.ts';
import { withGuardedStops } from '../rules/stop-gates.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { movedNodes } from '../world/machines/moved-machines.ts';
import type { Refusal } from '../world/refusal.ts';
import type { PlannerDecision } from '../world/step.ts';

/**
 * Decides the next action from one observation of the cluster: the first rule with an answer wins. The function is
 * pure, so a plan can be shown in advance, and a new run continues a killed one. A deploy postpones what it cannot do
 * now and goes on, while a repair command refuses.
 */
export function decideNext(view: ClusterView): PlannerDecision {
  const decision = decideForNodes(view);
  return loadsRule(view, decision) ?? decision;
}

function decideForNodes(view: ClusterView): PlannerDecision {
  const { intent } = view.request;
  const { view: unblockedView, skipped } = withoutBlockedParts(view);

  const proposed =
    skipped.length === 0
      ? firstDecisionOfRules(RULES_BY_INTENT[intent], view)
      : decideForUnblockedParts(skipped, unblockedView);
  if (proposed === null) return { kind: 'done' };

  const decision = withCheckedImages(view, withGuardedStops(view, proposed));

  // A deploy is done when only postponed changes are left. A repair command refuses instead.
  const isDeployDone =
    intent === 'converge' && decision.kind === 'blocked' && decision.optional === true;
  return isDeployDone ? { kind: 'done', postponed: decision.problems } : decision;
}

/**
 * Decides for a cluster of which some parts are refused. `view` lacks these parts, and `skipped` says why. If the rest may
 * not change either, a deploy only starts the members that are down.
 */
function decideForUnblockedParts(
  skipped: readonly Refusal[],
  view: ClusterView,
): PlannerDecision | null {
  const { intent } = view.request;
  const mayOnlyStartNodes = intent === 'converge' && !mayChangeTheRest(view);
  const rules = mayOnlyStartNodes
    ? [restoreOverwrittenFilesRule, startSoundNodesRule]
    : RULES_BY_INTENT[intent].filter(rule => rule !== refuseUnsafeRunRule);

  const postponeSkippedRule: Rule = () => postponeChanges(skipped.map(asSkipped));
  const decision = firstDecisionOfRules([postponeSkippedRule, ...rules], view);
  if (decision?.kind !== 'blocked') return decision;

  const isRefusal = decision.optional !== true;
  if (isRefusal) return refuseIfAnyProblems([...skipped, ...decision.problems]);

  return mayOnlyStartNodes || intent === 'start' ? refuseIfAnyProblems(skipped) : decision;
}

/** Starts the members that are down, and changes nothing else. */
function startSoundNodesRule(view: ClusterView): PlannerDecision | null {
  if (movedNodes(view).length > 0) return null;

  const hasStartedNodes = Object.keys(view.progress.started_nodes).length > 0;
  const rulesWithoutLeader = [
    refuseIfMetadataMajorityLostRule,
    recreateLostFollowersRule,
    patchStuckFollowersRule,
    coldStartFollowersRule,
    changeReleaseOfCrashingFollowerRule,
    ...(hasStartedNodes ? [awaitLeaderRule] : []),
  ];
  const rulesWithLeader = [
    moveAsideUnusableMetadataRule,
    moveAsideDroppedFeMetadataRule,
    recreateLostContainersRule,
    startFrontendsThatAreDownRule,
    startBackendsThatAreDownRule,
    startNodesOfOtherReleaseRule,
    awaitStartedNodesRule,
  ];
  const decision = firstDecisionOfRules(
    view.rows === null ? rulesWithoutLeader : rulesWithLeader,
    view,
  );

  const urgentStop = stopBackendThatLostDataRule(view);
  if (urgentStop !== null) return urgentStop;

  // Files, images and filters go to the machines only if a step follows.
  const preparation =
    decision?.kind === 'wave' ? (uploadFilesAndPullImagesRule(view) ?? closePortsRule(view)) : null;
  return preparation ?? decision;
}

/** Refuses an unsafe run, and brings the files, images and packet filters to the machines. */
const PREPARE: readonly Rule[] = [
  refuseUnsafeRunRule,
  restoreOverwrittenFilesRule,
  stopBackendThatLostDataRule,
  uploadFilesAndPullImagesRule,
  closePortsRule,
  postponeOpenPortsRule,
];

/** Bootstraps a new cluster, or starts the followers of an existing one. All later phases need a leader. */
const GET_A_LEADER: readonly Rule[] = [
  moveAsideFailedBootstrapMetadataRule,
  bootstrapNewClusterRule,
  refuseIfMetadataMajorityLostRule,
  upgradeStrandedFollowersRule,
  recreateLostFollowersRule,
  refuseLeaderlessReleaseRule,
  patchStuckFollowersRule,
  coldStartFollowersRule,
  changeReleaseOfCrashingFollowerRule,
  restartOneFullFrontendRule,
  awaitLeaderRule,
  awaitUpgradedFollowersRule,
];

/** Tells the leader what the nodes need before they start or join. */
const UPDATE_THE_LEADER: readonly Rule[] = [
  unblacklistHealthyBackendsRule,
  sqlReconcileRule('password'),
  sqlReconcileRule('volume'),
  // Until the deploy user exists, the run is root, who may create users.
  createMetricsLoginRule,
  noteReadersWithoutLoginRule,
  // The deploy user is created after the storage volume, because it gets a database for `--check-writes`.
  sqlReconcileRule('user'),
  updateBackendAddressesRule,
  cancelDrainsRule,
  guardImagesRule,
];

/** Starts the nodes that are down, and adds the new ones, so that the cluster is whole before a healthy node stops. */
const START_AND_ADD_NODES: readonly Rule[] = [
  moveAsideUnusableMetadataRule,
  moveAsideDroppedFeMetadataRule,
  recreateLostContainersRule,
  startFrontendsThatAreDownRule,
  registerFrontendsRule,
  awaitFrontendsRule,
  replaceSkippedEntriesBeforeJoinRule,
  // Change memory limits before adding nodes: a new node needs the memory that the others on its machine give up.
  applyMemoryLimitsRule,
  clearUncomparedBackendsRule,
  addNodesRule,
  awaitReportsOfEmptiedBackendsRule,
  replaceLostBackendsRule,
  acceptLossOfBackendDisksRule,
  startBackendsThatAreDownRule,
  addBackendsRule,
  awaitBackendsRule,
  renameOldDataFoldersRule,
];

/** Comes before all that may take long or wait for a window. A resource group needs the BEs, whose cores limit it. */
const UPDATE_ACCOUNTS: readonly Rule[] = [
  sqlReconcileRule('revoke'),
  sqlReconcileRule('grant'),
  postponeAccountChangesRule,
];

/** Removes FEs and dead BEs, and applies the roles, settings and labels that need no rolling restart. */
const CHANGE_MEMBERS: readonly Rule[] = [
  removeDeadFrontendsRule,
  replaceSkippedEntriesRule,
  // The FEs get the new default afterwards, so that the next run still sees the old one if this run is killed here.
  skipDuringReleaseChange(sqlReconcileRule('replicate')),
  skipDuringReleaseChange(sqlReconcileRule('set')),
  restartFrontendsBeforeRemovingOneRule,
  changeFrontendRolesRule,
  removeLeftoverContainersRule,
  removeFrontendsRule,
  sqlReconcileRule('label'),
  removeDeadBackendsRule,
];

/** Restarts the nodes whose files or release have changed. Tablet balancing is off while the release changes. */
const ROLL_OUT: readonly Rule[] = [
  drainBeforeReleaseChangeRule,
  recordCanaryRule,
  checkpointMetadataBeforeReleaseChangeRule,
  saveBalancingSettingsRule,
  suspendBalancingRule,
  // Restore tablet balancing before further restarts, which wait for tablets that are repaired only while it is on.
  checkpointMetadataAfterDowngradeRule,
  saveNewestReleaseRule,
  restoreBalancingAfterReleaseChangeRule,
  stopReadingNewerJournalRule,
  endImageGuardRule,
  drainBackendsBlockingRestartsRule,
  copyBackendDataRule,
  rollingRestartRule,
  postponeUntilWindowRule,
  postponeUncoveredReleaseChangeRule,
  postponeNewContainersRule,
  skipDuringReleaseChange(setAheadOfRestartRule),
  replaceFilesWithoutRestartRule,
  saveFrontendPeerListsRule,
  claimFoldersRule,
  closeFoldersRule,
  keepRoomForMetadataRule,
  updateRecordOfUncomparedBackendsRule,
  postponeUnfixableSettingDriftRule,
  postponeVolumeWithOutdatedKeysRule,
  // Set global variables after the restarts, because a variable may exist only in the new release.
  skipDuringReleaseChange(sqlReconcileRule('variables')),
];

/** Drains the BEs that leave, and updates proxies and monitoring meanwhile. The cluster works without this phase. */
const FINISH: readonly Rule[] = [
  removeBackendsRule,
  drainBackendsRule,
  startProxiesAndMonitoringRule,
  updateFilesOnNodelessMachinesRule,
  awaitProxiesAndMonitoringRule,
  removeUndeclaredProxiesAndMonitoringRule,
  narrowFiltersRule,
  awaitRaisedReplicasRule,
  skipDuringReleaseChange(postponeUnraisedTablesRule),
  awaitDrainsRule,
];

/** The phases of a deploy. After each wave the planner begins at the top again, so new trouble comes first. */
const DEPLOY_PHASES = [
  PREPARE,
  GET_A_LEADER,
  UPDATE_THE_LEADER,
  START_AND_ADD_NODES,
  UPDATE_ACCOUNTS,
  CHANGE_MEMBERS,
  ROLL_OUT,
  FINISH,
];

/** Each repair command does only its own task, and nothing else that a deploy would do. */
const RULES_BY_INTENT: Readonly<Record<PlannerIntent, readonly Rule[]>> = {
  converge: DEPLOY_PHASES.flat(),
  restart: [
    refuseUnsafeRunRule,
    closePortsRule,
    restartOneFullFrontendRule,
    awaitLeaderRule,
    unblacklistHealthyBackendsRule,
    awaitStartedNodesRule,
    noteReadersWithoutLoginRule,
    replaceSkippedEntriesRule,
    restartSelectedNodesRule,
  ],
  rejoin: [
    refuseRejoinRule,
    closePortsRule,
    rejoinNodeRule,
    unblacklistHealthyBackendsRule,
    awaitCopiedTabletsRule,
  ],
  recover: [recoverRule],
  register: [
    refuseUnsafeRunRule,
    awaitLeaderRule,
    refuseNodesRegisteredByHostNameRule,
    refuseUncomparedBackendsRule,
    closePortsRule,
    awaitFirstHeartbeatsRule,
    registerFrontendsRule,
    updateBackendAddressesRule,
    registerBackendsRule,
  ],
  drop: [
    refuseUnsafeRunRule,
    awaitLeaderRule,
    refuseNodesRegisteredByHostNameRule,
    dropUndeclaredMembersRule,
  ],
  stop: [refuseUnsafeRunRule, stopSelectedNodesRule],
  start: [
    refuseUnsafeRunRule,
    closePortsRule,
    restoreOverwrittenFilesRule,
    startExistingFeContainersRule,
    refuseQuorumWithoutContainersRule,
    awaitLeaderIfFrontendRunsRule,
    startExistingBeContainersRule,
    unblacklistHealthyBackendsRule,
    awaitStartedNodesRule,
    refuseMissingContainersRule,
  ],
  adopt: [
    refuseUnsafeRunRule,
    refuseAdoptingMismatchedContainersRule,
    uploadFilesAndPullImagesRule,
    adoptContainersRule,
  ],
  rebalance: [awaitLeaderIfBalancingOffRule, restoreBalancingRule, unblacklistAfterFailureRule],
  loads: [],
  reboot: [
    refuseUnsafeRunRule,
    refuseRebootRule,
    closePortsRule,
    markMachinesForRebootRule,
    startRebootedFrontendsRule,
    awaitLeaderRule,
    startRebootedBackendsRule,
    unblacklistHealthyBackendsRule,
    awaitStartedNodesRule,
    awaitRebootedNodesRule,
    awaitProxiesRule,
    markRebootsDoneRule,
    noteReadersWithoutLoginRule,
    rebootNextMachineRule,
  ],
};

function refuseUnsafeRunRule(view: ClusterView): PlannerDecision | null {
  return refuseIfAnyProblems(refusalsOfRun(view));
}
