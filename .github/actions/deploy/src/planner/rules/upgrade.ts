import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { downgradeWarning } from '#compiler/releases/upgrade-path.ts';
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
} from '../world/cluster-view.ts';
import { tabletsThatNeedBackend } from '../world/gates/needed-replicas.ts';
import { isContainerRunning, isCrashLooping, isServing } from '../world/node-state.ts';
import type { Operation } from '../world/operation.ts';
import { startProblem, stopProblem } from '../world/refusal.ts';
import { countTabletsIn } from '../world/replica-map.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { votesByMetadata } from '../world/surviving-metadata.ts';
import { areUpgradeSettingsEqual, type SettingsOverriddenForUpgrade } from '../world/upgrade-overrides.ts';
import type { World } from '../world/world.ts';
import { nodesWhoseRestartCausesOutage } from './outage.ts';
import {
  goesBackASeries,
  isNewerThanDeclared,
  isReleaseChangePostponed,
  nodeNeedsVersionChange,
  nodesOfOtherRelease,
  otherReleasesOf,
  outageOfReleaseChange,
  pendingVersionChange,
  readsNewerJournal,
  releaseAt,
  turnOf,
} from './release-turns.ts';
import { type RestartStrategy, restartStep, restartWithNewContainerDefinition } from './restart-strategies.ts';
import { postponeChanges, type Rule, runStepsDecisionOrNull } from './rule.ts';
import { asideMetadataOperation, machineStep, nodeStep, observedContainerRef, stopOperation } from './step-builders.ts';
import { waitUntil } from './wait-limit.ts';

/*
 * The steps around a release change. Rows and containers show what is left to do. The FEs' machines keep the old
 * balancing settings, so that a later run can restore them.
 */

const changesNow = (v: ClusterView): boolean => pendingVersionChange(v) !== null && !isReleaseChangePostponed(v);

/**
 * Whether the node keeps its old container, because its restart or the release change would cause a forbidden outage.
 */
export const keepsOldContainerDefinition = (v: ClusterView, node: ClusterNode): boolean =>
  isReleaseChangePostponed(v) ? nodeNeedsVersionChange(v, node) : nodesWhoseRestartCausesOutage(v).has(node);

/** Postpones the release change on every node if it would cause an outage that cluster.yaml does not allow. */
export const postponeReleaseChangeForOutageRule: Rule = v => {
  const outage = outageOfReleaseChange(v);
  if (outage === null) return null;
  const { of, advice } = outage;
  const why = `because the change to ${v.desired.version} causes an outage of ${of}`;
  const sentence = (node: ClusterNode, does: string) => `${node.service.name} on ${node.host.address} ${does}, ${why}.`;
  const nodes = [...v.frontends, ...v.backends];
  const joining = nodes.filter(node => turnOf(v, node) === 'wait' && !nodeNeedsVersionChange(v, node));
  const replaced = joining.some(isFrontend) ? v.leavingFrontends.filter(node => node.row !== null) : [];
  return postponeChanges([
    ...nodesOfOtherRelease(v, nodes).map(node =>
      stopProblem(node, 'E_OUTAGE', sentence(node, `keeps release ${releaseAt(node)}`), advice),
    ),
    ...joining.map(node => startProblem(node, 'E_OUTAGE', sentence(node, 'does not join yet'), advice)),
    ...replaced.map(node => stopProblem(node, 'E_OUTAGE', sentence(node, 'is not replaced yet'), advice)),
  ]);
};

/** Returns warnings for people who approve a release change: there may be no way back. [] if there is one. */
export function upgradeWarnings(desired: ClusterJson, world: World, progress?: 'planned' | 'begun'): string[] {
  const v = readOnlyView(desired, world);
  const [from] = otherReleasesOf(v, v.frontends);
  const advice = from === undefined ? null : downgradeWarning(from, v.desired.version, progress);
  return advice === null ? [] : [advice];
}

/** Brings a node to its declared definition, including a new release. */
export const restartWithDeclaredVersion =
  (v: ClusterView): RestartStrategy =>
  node => {
    const change = pendingVersionChange(v);
    if (change === null || !nodeNeedsVersionChange(v, node)) return restartWithNewContainerDefinition(v)(node);
    const { operations } = restartWithNewContainerDefinition(v)(node);
    const from = releaseAt(node) ?? change.fromRelease;
    const { host, expected_digest } = observedContainerRef(node);
    // The older release may be unable to read metadata that the newer one has written. This copy is the way back.
    const copy: Operation = { kind: 'copyMetadata', host, expected_digest, release: from };
    const before = node.service.kind === 'fe' ? [copy] : [];
    if (turnOf(v, node) === 'rejoin')
      return {
        action: 'downgrade',
        reason: `${from} becomes ${v.desired.version}: its metadata moves aside, and it copies that of the leader`,
        operations: [
          { kind: 'writeState', host, peers: peerFrontendsFor(v, host) },
          stopOperation(node),
          asideMetadataOperation(node, 'rollback'),
          ...operations,
        ],
      };
    return {
      action: isNewerThanDeclared(v, from) ? 'downgrade' : 'upgrade',
      reason: `${from} becomes ${v.desired.version}`,
      operations: [...before, ...operations],
    };
  };

/**
 * Gives the declared release to a follower that crashes with another one, if no FE can lead without it. The usual steps
 * of a release change need a leader.
 */
export const changeReleaseOfCrashingFollowerRule: Rule = v => {
  const node = v.frontends.find(
    one => votesByMetadata(one) && isCrashLooping(one) && turnOf(v, one) === 'change' && one.isSelectedForRun,
  );
  if (v.rows !== null || node === undefined) return null;
  const step = restartStep(node, restartWithDeclaredVersion(v), [], null);
  const written = { switches: savedSwitches(v), unhealthy_tablets_before: null, reads_newer_journal: true };
  return goesBackASeries(v) && !readsNewerJournal(node)
    ? runStepsDecisionOrNull('save the tablet balancing settings', [saveSettingsStep(node, 'it rolls back', written)])
    : runStepsDecisionOrNull('change the release of an FE that crashes', [step]);
};

/** Whether no BE runs the new release yet. Then one BE tries it alone. */
export function needsCanaryBackend(v: ClusterView): boolean {
  return (
    pendingVersionChange(v) !== null && v.backends.every(node => isComputeNode(node) || nodeNeedsVersionChange(v, node))
  );
}

const BALANCING_OFF = {
  tablet_sched_max_scheduling_tablets: '0',
  tablet_sched_max_balancing_tablets: '0',
  tablet_sched_disable_balance: 'true',
  tablet_sched_disable_colocate_balance: 'true',
} satisfies Partial<SettingsOverriddenForUpgrade>;

/** Returns the tablet balancing settings from before the release change; null if none are saved. */
const savedSwitches = (v: ClusterView): SettingsOverriddenForUpgrade | null =>
  v.frontends.map(node => node.machine?.fe.state.settings_before_upgrade ?? null).find(one => one !== null) ?? null;

/** Whether tablet balancing may still be off on an FE. */
export const isBalancingSuspended = (v: ClusterView): boolean => savedSwitches(v) !== null;

/** Saves the tablet balancing settings on all FE machines, so that a later run can restore them after a killed one. */
export const saveBalancingSettingsRule: Rule = v => {
  if (!changesNow(v)) return null;
  const back = goesBackASeries(v);
  const before = savedSwitches(v);
  const lacking = v.frontends.filter(node => isSelectedAndReachable(node) && back && !readsNewerJournal(node));
  if (lacking.length === 0 && (before !== null || v.backends.length === 0)) return null;
  const now = before ?? v.world.upgrade_overrides_by_fe[v.rows?.leader ?? ''];
  if (now === undefined) return waitUntil(v, 'query', 'the leader reports its tablet balancing settings');
  const unhealthy = before === null ? unhealthyTabletsAtRunStart(v) : unhealthyTabletBaseline(v);
  return runStepsDecisionOrNull(
    'save the tablet balancing settings',
    v.frontends.filter(isSelectedAndReachable).map(node =>
      saveSettingsStep(node, 'they change during the release change', {
        switches: now,
        unhealthy_tablets_before: unhealthy,
        reads_newer_journal: back,
      }),
    ),
  );
};

const saveSettingsStep = (
  node: FeNode,
  reason: string,
  written: Pick<
    Extract<Operation, { kind: 'writeSwitches' }>,
    'switches' | 'unhealthy_tablets_before' | 'reads_newer_journal'
  >,
): Step => nodeStep(node, 'note', reason, [{ kind: 'writeSwitches', host: node.host.address, ...written }]);

/**
 * Switches tablet balancing off during a release change, so that StarRocks does not copy the tablets of a restarting
 * BE. Repeats this after an FE restarts and forgets it. Tablet repair stays on while a restart may wait for it.
 */
export const suspendBalancingRule: Rule = v => {
  const before = savedSwitches(v);
  if (!changesNow(v) || before === null) return null;
  const silent = v.frontends.filter(
    node =>
      isServing(node) &&
      v.world.upgrade_overrides_by_fe[node.host.address] === undefined &&
      isSelectedAndReachable(node),
  );
  if (silent.length > 0) {
    const hosts = silent.map(node => node.host.address);
    const reason = `${hosts.join(', ')} report their tablet balancing settings`;
    return waitUntil(v, 'query', reason, silent);
  }
  const name = 'tablet_sched_max_scheduling_tablets';
  const allowsRepair = mayNeedTabletRepair(v);
  const wanted = { ...whileReleasesDiffer(v, before), ...BALANCING_OFF, ...(allowsRepair && { [name]: before[name] }) };
  const title = allowsRepair ? 'allow tablet repair' : 'switch tablet balancing and cloning off';
  return switchTo(v, 'hold', wanted, {
    title,
    reason: allowsRepair ? title : 'no tablet may move while releases differ',
  });
};

function mayNeedTabletRepair(v: ClusterView): boolean {
  const { replicas } = v.world;
  if (!replicas.known) return true;
  const { unhealthy } = replicas.value;
  const isNeeded = (node: BeNode) => tabletsThatNeedBackend(v, unhealthy, node, [node]).length > 0;
  return countTabletsIn(unhealthy) > unhealthyTabletBaseline(v) || v.backends.some(isNeeded);
}

/**
 * Returns the settings for the time of a release change. In a downgrade, a newer FE may lead until the last FE has gone
 * back, so older FEs must skip unknown journal entries.
 */
const whileReleasesDiffer = (v: ClusterView, before: SettingsOverriddenForUpgrade): SettingsOverriddenForUpgrade =>
  goesBackASeries(v) || v.frontends.some(readsNewerJournal)
    ? { ...before, metadata_ignore_unknown_operation_type: 'true' }
    : before;

function switchTo(
  v: ClusterView,
  action: 'hold' | 'resume',
  wanted: SettingsOverriddenForUpgrade,
  { title, reason }: { readonly title: string; readonly reason: string },
): PlannerDecision | null {
  if (Object.values(v.world.upgrade_overrides_by_fe).every(one => areUpgradeSettingsEqual(one, wanted))) return null;
  const operations: Operation[] = [{ kind: 'sql', statement: { kind: 'setSwitches', switches: wanted } }];
  return runStepsDecisionOrNull(title, [machineStep(null, action, reason, operations)]);
}

/**
 * Whether the FE has its earlier balancing settings back. A running FE that does not report them may still have
 * balancing off; a stopped FE has forgotten the override.
 */
const isAsBefore = (v: ClusterView, node: FeNode, before: SettingsOverriddenForUpgrade): boolean => {
  const now = v.world.upgrade_overrides_by_fe[node.host.address];
  return now === undefined ? !isContainerRunning(node) : areUpgradeSettingsEqual(now, before);
};

/** Restores balancing before it deletes the saved settings, so that the next run can finish if this one is killed. */
export const restoreBalancingRule: Rule = v => {
  const before = savedSwitches(v);
  if (before === null) return null;
  // In an unfinished downgrade, a newer FE may become the leader, so the older FEs must still skip its unknown entries.
  const reads_newer_journal = pendingVersionChange(v) !== null && v.frontends.some(readsNewerJournal);
  const wanted = reads_newer_journal ? whileReleasesDiffer(v, before) : before;
  const restoring = switchTo(v, 'resume', wanted, {
    title: 'restore tablet balancing and cloning',
    reason: 'a run has switched it off',
  });
  if (restoring !== null) return restoring;
  const written = v.frontends.filter(
    node =>
      isSelectedAndReachable(node) &&
      node.machine?.fe.state.settings_before_upgrade != null &&
      isAsBefore(v, node, wanted),
  );
  return runStepsDecisionOrNull(
    'forget the saved balancing settings',
    written.map(node =>
      saveSettingsStep(node, 'they are restored', {
        switches: null,
        unhealthy_tablets_before: null,
        reads_newer_journal,
      }),
    ),
  );
};

export const restoreBalancingAfterReleaseChangeRule: Rule = v => (changesNow(v) ? null : restoreBalancingRule(v));

/**
 * Has the leader write a metadata image, from which a newer release starts if it cannot replay the journal. This
 * happens before any node changes its release, so that unwritable metadata stops the deploy while nothing has changed.
 */
export const checkpointMetadataBeforeReleaseChangeRule: Rule = v => {
  const changing = nodesOfOtherRelease(v, v.frontends);
  return changing.length === 0 || isReleaseChangePostponed(v)
    ? null
    : imageOn(v, changing, 'before', 'before the first node changes its release');
};

/**
 * Has the leader write a metadata image after a downgrade. The image replaces the journal entries of the newer release,
 * so that older FEs no longer have to skip them.
 */
export const checkpointMetadataAfterDowngradeRule: Rule = v =>
  pendingVersionChange(v) === null && v.frontends.some(readsNewerJournal)
    ? imageOn(v, v.frontends, 'after', 'every FE is back at the older release')
    : null;

function imageOn(
  v: ClusterView,
  frontends: readonly FeNode[],
  when: MetadataCheckpointPhase,
  reason: string,
): PlannerDecision | null {
  const asked = v.progress.images_before_checkpoint?.[when];
  if (asked === undefined) {
    const operations: Operation[] = [{ kind: 'sql', statement: { kind: 'createImage', phase: when } }];
    return runStepsDecisionOrNull('ask the leader for an image of the metadata', [
      machineStep(null, 'image', reason, operations),
    ]);
  }
  const behind = (which: number): FeNode[] =>
    frontends.filter(node => {
      const before = asked[node.host.address]?.[which];
      const now = node.machine === null ? -1 : (newestMetadataImages(node.machine.fe)[which] ?? -1);
      return before !== undefined && isServing(node) && now <= before;
    });
  const wait = (nodes: readonly FeNode[], what: string) =>
    waitUntil(v, 'image', `the new image of ${what} is on ${nodes.map(({ host }) => host.address).join(', ')}`, nodes);
  const [metadata, storage] = [behind(0), behind(1)];
  if (metadata.length > 0) return wait(metadata, 'the metadata');
  const second = { ...wait(storage, 'the object storage'), limit_seconds: STORAGE_IMAGE_SECONDS, limit_key: null };
  return storage.length === 0 || v.progress.abandoned_waits_and_tools?.includes(second.reason)
    ? null
    : { ...second, optional: true };
}

/**
 * Seconds to wait for the metadata image about object storage. FEs write it within a minute, but only if something has
 * changed since the previous one.
 */
const STORAGE_IMAGE_SECONDS = 90;
