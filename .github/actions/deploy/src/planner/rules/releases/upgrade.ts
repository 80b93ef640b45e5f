import { type Advice, anyOf, DEPLOY, way } from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { seriesOf } from '#compiler/releases/release-table.ts';
import { downgradeWarning } from '#compiler/releases/upgrade-path.ts';
import {
  declaredReleaseOf,
  nodeNeedsDowngrade,
  nodeNeedsVersionChange,
} from '../../world/canary/canary.ts';
import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
  isFrontend,
  isSelectedAndReachable,
  type MetadataCheckpointPhase,
  newestMetadataImages,
  peerFrontendsFor,
  readOnlyView,
  unhealthyTabletBaseline,
  unhealthyTabletsAtRunStart,
} from '../../world/cluster-view.ts';
import { tabletsThatNeedBackend } from '../../world/gates/needed-replicas.ts';
import { maxBackendsUnavailable } from '../../world/gates/stopping-backends.ts';
import type { ReleaseChangeRecord } from '../../world/machines/node-records.ts';
import {
  isContainerRunning,
  isCrashLooping,
  isDown,
  isRunningOrRestarting,
  isServing,
} from '../../world/nodes/node-state.ts';
import { quorumOf } from '../../world/nodes/quorum.ts';
import type { Operation } from '../../world/operation.ts';
import { votesByMetadata } from '../../world/recovery/surviving-metadata.ts';
import { startProblem, stopProblem } from '../../world/refusal.ts';
import { findStrandedFrontend, setRelease } from '../../world/releases/metadata-writer.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import {
  areUpgradeSettingsEqual,
  type SettingsOverriddenForUpgrade,
} from '../../world/releases/upgrade-overrides.ts';
import { countTabletsIn } from '../../world/replicas/replica-map.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import type { World } from '../../world/world.ts';
import { nodesWhoseRestartCausesOutage } from '../restarts/outage.ts';
import {
  type RestartStrategy,
  restartStep,
  restartWithNewContainerDefinition,
} from '../restarts/restart-strategies.ts';
import { postponeChanges, type Rule, runStepsDecisionOrNull } from '../rule.ts';
import {
  asideMetadataOperation,
  machineStep,
  nodeStep,
  observedContainerRef,
  stopOperation,
} from '../step-builders.ts';
import { waitUntil } from '../wait-limit.ts';
import { adviceToGoOnWithoutImage, askForImage, awaitImageOn } from './metadata-image.ts';
import { mustStillReadNewerJournal, ownSettingsOfLeader } from './newer-journal.ts';
import {
  goesBackASeries,
  isReleaseChangePostponed,
  nodesOfOtherRelease,
  otherReleasesOf,
  outageOfReleaseChange,
  pendingVersionChange,
  readsNewerJournal,
  turnOf,
} from './release-turns.ts';

/*
 * The steps around a release change. Rows and containers show what is left to do. The FEs' machines keep the old
 * balancing settings, so that a later run can restore them.
 */

const isReleaseChanging = (view: ClusterView): boolean =>
  pendingVersionChange(view) !== null && !isReleaseChangePostponed(view);

/**
 * Whether the node keeps its old container, because its restart or the release change would cause a forbidden outage.
 */
export const keepsOldContainerDefinition = (view: ClusterView, node: ClusterNode): boolean =>
  isReleaseChangePostponed(view)
    ? nodeNeedsVersionChange(view, node)
    : nodesWhoseRestartCausesOutage(view).has(node);

/** Postpones the release change on every node if it would cause an outage that cluster.yaml does not allow. */
export const postponeReleaseChangeForOutageRule: Rule = view => {
  const outage = outageOfReleaseChange(view);
  if (outage === null) return null;

  const nodes = [...view.frontends, ...view.backends];
  const keepingRelease = nodesOfOtherRelease(view, nodes);
  const waitingToJoin = nodes.filter(
    node => turnOf(view, node) === 'wait' && !nodeNeedsVersionChange(view, node),
  );
  const waitingToLeave = waitingToJoin.some(isFrontend)
    ? view.leavingFrontends.filter(node => node.row !== null)
    : [];

  const { advice } = outage;
  const cause = `because the change to ${pendingVersionChange(view)?.toRelease} causes an outage of ${outage.of}`;
  const messageFor = (node: ClusterNode, effect: string) =>
    `${node.service.name} on ${node.host.address} ${effect}, ${cause}.`;

  return postponeChanges([
    ...keepingRelease.map(node =>
      stopProblem(node, 'E_OUTAGE', messageFor(node, `keeps release ${releaseAt(node)}`), advice),
    ),
    ...waitingToJoin.map(node =>
      startProblem(node, 'E_OUTAGE', messageFor(node, 'does not join yet'), advice),
    ),
    ...waitingToLeave.map(node =>
      stopProblem(node, 'E_OUTAGE', messageFor(node, 'is not replaced yet'), advice),
    ),
  ]);
};

/** Returns warnings for people who approve a release change: there may be no way back. [] if there is one. */
export function upgradeWarnings(
  desired: ClusterJson,
  world: World,
  progress?: 'planned' | 'begun',
): string[] {
  const view = readOnlyView(desired, world);
  const [oldestRelease] = otherReleasesOf(view, view.frontends);
  if (oldestRelease === undefined) return [];

  const warning = downgradeWarning(oldestRelease, view.desired.version, progress);
  return warning === null ? [] : [warning];
}

/** Brings a node to its declared definition, including a new release. */
export const restartWithDeclaredVersion =
  (view: ClusterView): RestartStrategy =>
  node => {
    const plainRestart = restartWithNewContainerDefinition(view)(node);
    const change = pendingVersionChange(view);
    if (change === null || !nodeNeedsVersionChange(view, node)) return plainRestart;

    const fromRelease = releaseAt(node) ?? change.fromRelease;
    const { host, expected_digest } = observedContainerRef(node);

    if (turnOf(view, node) === 'rejoin')
      return {
        action: 'downgrade',
        reason: `${fromRelease} becomes ${view.desired.version}: its metadata moves aside, and it copies that of the leader`,
        operations: [
          { kind: 'writeState', host, peers: peerFrontendsFor(view, host) },
          stopOperation(node),
          asideMetadataOperation(node, 'rollback'),
          ...plainRestart.operations,
        ],
      };

    // The older release may be unable to read metadata that the newer one has written. This copy is the way back.
    const copyMetadata: Operation = {
      kind: 'copyMetadata',
      host,
      expected_digest,
      release: fromRelease,
    };
    const safeguards = node.service.kind === 'fe' ? [copyMetadata] : [];
    return {
      action: nodeNeedsDowngrade(view, node) ? 'downgrade' : 'upgrade',
      reason: `${fromRelease} becomes ${declaredReleaseOf(view, node)}`,
      operations: [...safeguards, ...plainRestart.operations],
    };
  };

/**
 * Gives the declared release to a follower that crashes with another one, if no FE can lead without it. The usual steps
 * of a release change need a leader.
 */
export const changeReleaseOfCrashingFollowerRule: Rule = view => {
  if (view.rows !== null) return null;

  const follower = view.frontends.find(
    node =>
      votesByMetadata(node) &&
      isCrashLooping(node) &&
      turnOf(view, node) === 'change' &&
      node.isSelectedForRun,
  );
  if (follower === undefined) return null;

  const mustLearnToReadNewerJournal = goesBackASeries(view) && !readsNewerJournal(follower);
  if (mustLearnToReadNewerJournal) {
    const record = {
      switches: savedBalancingSettings(view),
      unhealthy_tablets_before: null,
      reads_newer_journal: true,
    };
    return runStepsDecisionOrNull('save the tablet balancing settings', [
      saveSettingsStep(follower, 'it rolls back', record),
    ]);
  }

  const step = restartStep(follower, restartWithDeclaredVersion(view), [], null);
  return runStepsDecisionOrNull('change the release of an FE that crashes', [step]);
};

/**
 * Gives the declared release to the followers that are down and cannot load the metadata with their own, while no
 * quorum serves. An FE may still show rows then: it runs on for a while after it has lost its quorum.
 */
export const upgradeStrandedFollowersRule: Rule = view => {
  if (pendingVersionChange(view) === null || quorumOf(view).holdsWith('serving')) return null;

  const steps = view.frontends
    .filter(
      node =>
        node.isSelectedForRun &&
        isDown(node) &&
        node.state.data === 'current' &&
        votesByMetadata(node),
    )
    .filter(node => turnOf(view, node) === 'change' && findStrandedFrontend(view, node) !== null)
    .map(node => restartStep(node, restartWithDeclaredVersion(view), [], null));
  return runStepsDecisionOrNull('upgrade the FEs that cannot load the metadata', steps);
};

/** Waits for a quorum after `upgradeStrandedFollowersRule`, because the rules after it would refuse without one. */
export const awaitUpgradedFollowersRule: Rule = view => {
  if (view.rows === null || quorumOf(view).holdsWith('serving')) return null;

  const starting = view.frontends.filter(
    node =>
      view.progress.redefined_nodes?.includes(node.key) &&
      isRunningOrRestarting(node) &&
      !isServing(node),
  );
  return starting.length === 0
    ? null
    : waitUntil(view, 'fe_ready', 'a quorum of followers serves', starting);
};

/** Whether BEs are to get a release that no BE runs yet. Then one BE tries it alone. */
export function needsTrialBackend(view: ClusterView): boolean {
  if (pendingVersionChange(view) === null) return false;

  const storing = view.backends.filter(node => !isComputeNode(node));
  const byRelease = Map.groupBy(storing, node => declaredReleaseOf(view, node));
  return (
    storing.length === 0 ||
    [...byRelease.values()].some(nodes => nodes.every(node => nodeNeedsVersionChange(view, node)))
  );
}

const BALANCING_OFF = {
  tablet_sched_max_scheduling_tablets: '0',
  tablet_sched_max_balancing_tablets: '0',
  tablet_sched_disable_balance: 'true',
  tablet_sched_disable_colocate_balance: 'true',
} satisfies Partial<SettingsOverriddenForUpgrade>;

/** Returns the tablet balancing settings from before the release change; null if none are saved. */
function savedBalancingSettings(view: ClusterView): SettingsOverriddenForUpgrade | null {
  const settingsOnMachines = view.frontends.map(
    node => node.machine?.fe.state.settings_before_upgrade ?? null,
  );
  return settingsOnMachines.find(settings => settings !== null) ?? null;
}

/** Whether tablet balancing may still be off on an FE. */
export const isBalancingSuspended = (view: ClusterView): boolean =>
  savedBalancingSettings(view) !== null;

/** Saves the tablet balancing settings on all FE machines, so that a later run can restore them after a killed one. */
export const saveBalancingSettingsRule: Rule = view => {
  if (!isReleaseChanging(view)) return null;

  const frontends = view.frontends.filter(isSelectedAndReachable);
  const savedSettings = savedBalancingSettings(view);
  const isSeriesRolledBack = goesBackASeries(view);

  const lacksSavedSettings = savedSettings === null && view.backends.length > 0;
  const lacksJournalSetting = isSeriesRolledBack && !frontends.every(readsNewerJournal);
  if (!lacksSavedSettings && !lacksJournalSetting) return null;

  const settings = savedSettings ?? ownSettingsOfLeader(view);
  if (settings === undefined)
    return waitUntil(view, 'query', 'the leader reports its tablet balancing settings');

  const record = {
    switches: settings,
    unhealthy_tablets_before:
      savedSettings === null ? unhealthyTabletsAtRunStart(view) : unhealthyTabletBaseline(view),
    reads_newer_journal: isSeriesRolledBack || mustStillReadNewerJournal(view),
  };
  const steps = frontends.map(node =>
    saveSettingsStep(node, 'they change during the release change', record),
  );
  return runStepsDecisionOrNull('save the tablet balancing settings', steps);
};

const saveSettingsStep = (node: FeNode, reason: string, record: ReleaseChangeRecord): Step =>
  nodeStep(node, 'note', reason, [
    { kind: 'writeRecord', name: 'switches', host: node.host.address, value: record },
  ]);

/**
 * Switches tablet balancing off during a release change, so that StarRocks does not copy the tablets of a restarting
 * BE. Repeats this after an FE restarts and forgets it. Tablet repair stays on while a restart may wait for it.
 */
export const suspendBalancingRule: Rule = view => {
  const savedSettings = savedBalancingSettings(view);
  if (!isReleaseChanging(view) || savedSettings === null) return null;

  const silentFrontends = view.frontends.filter(
    node =>
      isServing(node) &&
      view.world.upgrade_overrides_by_fe[node.host.address] === undefined &&
      isSelectedAndReachable(node),
  );
  if (silentFrontends.length > 0) {
    const hosts = silentFrontends.map(node => node.host.address);
    const reason = `${hosts.join(', ')} report their tablet balancing settings`;
    return waitUntil(view, 'query', reason, silentFrontends);
  }

  const withoutBalancing = {
    ...settingsWhileReleasesDiffer(view, savedSettings),
    ...BALANCING_OFF,
  };
  if (mayNeedTabletRepair(view)) {
    const { tablet_sched_max_scheduling_tablets } = savedSettings;
    const withRepair = { ...withoutBalancing, tablet_sched_max_scheduling_tablets };
    return applySettings(view, 'hold', withRepair, {
      title: 'allow tablet repair',
      reason: 'allow tablet repair',
    });
  }

  return applySettings(view, 'hold', withoutBalancing, {
    title: 'switch tablet balancing and cloning off',
    reason: 'no tablet may move while releases differ',
  });
};

function mayNeedTabletRepair(view: ClusterView): boolean {
  const { replicas } = view.world;
  if (!replicas.known) return true;

  const { unhealthy } = replicas.value;
  const hasNewDamage = countTabletsIn(unhealthy) > unhealthyTabletBaseline(view);
  const isNeededByUnhealthyTablet = (node: BeNode) =>
    tabletsThatNeedBackend(view, unhealthy, node, [node]).length > 0;
  return hasNewDamage || view.backends.some(isNeededByUnhealthyTablet);
}

/**
 * Returns the settings for the time of a release change. In a downgrade, a newer FE may lead until the last FE has gone
 * back, so older FEs must skip unknown journal entries.
 */
function settingsWhileReleasesDiffer(
  view: ClusterView,
  savedSettings: SettingsOverriddenForUpgrade,
): SettingsOverriddenForUpgrade {
  const mustSkipUnknownEntries = goesBackASeries(view) || view.frontends.some(readsNewerJournal);
  return mustSkipUnknownEntries
    ? { ...savedSettings, metadata_ignore_unknown_operation_type: 'true' }
    : savedSettings;
}

/** Sets these settings on all FEs; null if every FE that reports its settings has them already. */
function applySettings(
  view: ClusterView,
  action: 'hold' | 'resume',
  wantedSettings: SettingsOverriddenForUpgrade,
  { title, reason }: { readonly title: string; readonly reason: string },
): PlannerDecision | null {
  const reportedSettings = Object.values(view.world.upgrade_overrides_by_fe);
  if (reportedSettings.every(settings => areUpgradeSettingsEqual(settings, wantedSettings)))
    return null;

  const operations: Operation[] = [
    { kind: 'sql', statement: { kind: 'setSwitches', switches: wantedSettings } },
  ];
  return runStepsDecisionOrNull(title, [machineStep(null, action, reason, operations)]);
}

/**
 * Whether the FE has its earlier balancing settings back. A running FE that does not report them may still have
 * balancing off; a stopped FE has forgotten the override.
 */
function hasSettingsBack(
  view: ClusterView,
  node: FeNode,
  earlierSettings: SettingsOverriddenForUpgrade,
): boolean {
  const reportedSettings = view.world.upgrade_overrides_by_fe[node.host.address];
  if (reportedSettings === undefined) return !isContainerRunning(node);

  return areUpgradeSettingsEqual(reportedSettings, earlierSettings);
}

/** Restores balancing before it deletes the saved settings, so that the next run can finish if this one is killed. */
export const restoreBalancingRule: Rule = view => {
  const savedSettings = savedBalancingSettings(view);
  if (savedSettings === null) return null;

  const reads_newer_journal = mustStillReadNewerJournal(view);
  const wantedSettings = reads_newer_journal
    ? settingsWhileReleasesDiffer(view, savedSettings)
    : savedSettings;
  const restoring = applySettings(view, 'resume', wantedSettings, {
    title: 'restore tablet balancing and cloning',
    reason: 'a run has switched it off',
  });
  if (restoring !== null) return restoring;

  const restoredFrontends = view.frontends.filter(
    node =>
      isSelectedAndReachable(node) &&
      node.machine?.fe.state.settings_before_upgrade != null &&
      hasSettingsBack(view, node, wantedSettings),
  );
  const emptyRecord = { switches: null, unhealthy_tablets_before: null, reads_newer_journal };
  const steps = restoredFrontends.map(node =>
    saveSettingsStep(node, 'they are restored', emptyRecord),
  );
  return runStepsDecisionOrNull('forget the saved balancing settings', steps);
};

export const restoreBalancingAfterReleaseChangeRule: Rule = view =>
  isReleaseChanging(view) ? null : restoreBalancingRule(view);

/**
 * Has the leader write a metadata image, from which a newer release starts if it cannot replay the journal. This
 * happens before any node changes its release, so that unwritable metadata stops the deploy while nothing has changed.
 * Only the first BEs of a patch upgrade go on meanwhile.
 * An FE loads the last image to write the next. So in the rollback of an unfinished upgrade, the new image also proves
 * that the old leader's release can still load the metadata.
 */
export const checkpointMetadataBeforeReleaseChangeRule: Rule = view => {
  const changingFrontends = nodesOfOtherRelease(view, view.frontends);
  if (
    changingFrontends.length === 0 ||
    isReleaseChangePostponed(view) ||
    isImageUselessOrImpossible(view)
  )
    return null;

  const awaitedFrontends = mayWriteImageBesideBackends(view) ? [] : changingFrontends;
  const firstToWait = isPatchUpgrade(view) ? 'FE' : 'node';
  return writeAndAwaitImage(
    view,
    awaitedFrontends,
    'before',
    `before the first ${firstToWait} changes its release`,
  );
};

const isPatchUpgrade = (view: ClusterView): boolean =>
  pendingVersionChange(view)?.direction === 'upgrade' &&
  otherReleasesOf(view, [...view.frontends, ...view.backends]).every(
    release => seriesOf(release) === seriesOf(view.desired.version),
  );

/**
 * Whether the next BEs may change their release before the image is there. They can go back by a patch at any time. The
 * last wave must wait: once every BE has the release, an FE that is down or new gets it too, also in a later run.
 */
function mayWriteImageBesideBackends(view: ClusterView): boolean {
  const widestWave = Math.max(1, maxBackendsUnavailable(view.desired));
  return (
    isPatchUpgrade(view) &&
    nodesOfOtherRelease(view, view.backends).filter(isServing).length > widestWave
  );
}

/** An upgrade has had its image if an FE already runs the new release. A stranded FE fails to write one. */
function isImageUselessOrImpossible(view: ClusterView): boolean {
  const isUpgrade = pendingVersionChange(view)?.direction === 'upgrade';
  const hasUpgradedFrontend =
    isUpgrade && view.frontends.some(node => releaseAt(node) === view.desired.version);
  return (
    hasUpgradedFrontend || view.frontends.some(node => findStrandedFrontend(view, node) !== null)
  );
}

/**
 * Has the leader write a metadata image after a downgrade. The image replaces the journal entries of the newer release,
 * so that older FEs no longer have to skip them.
 */
export const checkpointMetadataAfterDowngradeRule: Rule = view => {
  const hasDowngradeEnded =
    pendingVersionChange(view) === null && view.frontends.some(readsNewerJournal);
  if (!hasDowngradeEnded) return null;

  return writeAndAwaitImage(
    view,
    view.frontends,
    'after',
    'it replaces the journal entries that FEs were allowed to skip',
  );
};

/** Positions in the result of `newestMetadataImages`. */
const METADATA_IMAGE = 0;
const STORAGE_IMAGE = 1;

/** Asks the leader once for new images, and then waits until these FEs have them; null when they do, or need not. */
function writeAndAwaitImage(
  view: ClusterView,
  frontends: readonly FeNode[],
  phase: MetadataCheckpointPhase,
  reason: string,
): PlannerDecision | null {
  if (view.desired.skip_metadata_image) return null;

  const imagesAtRequest = view.progress.images_before_checkpoint?.[phase];
  if (imagesAtRequest === undefined) return askForImage(view, phase, reason);

  const frontendsWithoutNew = (image: number): FeNode[] =>
    frontends.filter(node => {
      const idAtRequest = imagesAtRequest[node.host.address]?.[image];
      const idNow =
        node.machine === null ? -1 : (newestMetadataImages(node.machine.fe)[image] ?? -1);
      return idAtRequest !== undefined && isServing(node) && idNow <= idAtRequest;
    });

  const lackingMetadataImage = frontendsWithoutNew(METADATA_IMAGE);
  if (lackingMetadataImage.length > 0)
    return {
      ...awaitImageOn(view, lackingMetadataImage, 'the metadata'),
      advice: adviceForMissingImage(view),
    };

  const lackingStorageImage = frontendsWithoutNew(STORAGE_IMAGE);
  if (lackingStorageImage.length === 0) return null;

  const wait = awaitImageOn(view, lackingStorageImage, 'the object storage');
  const wasGivenUp = view.progress.abandoned_waits_and_tools?.includes(wait.reason);
  return wasGivenUp
    ? null
    : { ...wait, limit_seconds: STORAGE_IMAGE_SECONDS, limit_key: null, optional: true };
}

/** An old leader also fails to write an image if it cannot load the last one. No FE may go back to its release then. */
function adviceForMissingImage(view: ClusterView): Advice {
  const [newerRelease] = view.frontends.flatMap(node =>
    turnOf(view, node) === 'rejoin' ? (releaseAt(node) ?? []) : [],
  );
  const goOn =
    newerRelease === undefined
      ? null
      : way`If the leader logs "load meta block … failed", a newer FE has written the last image, and there is no way back. Then restart no FE, ${setRelease(newerRelease)}, and ${DEPLOY}.`;
  return anyOf(goOn, adviceToGoOnWithoutImage(view));
}

/**
 * Seconds to wait for the metadata image about object storage. FEs write it within a minute, but only if something has
 * changed since the previous one.
 */
const STORAGE_IMAGE_SECONDS = 90;
