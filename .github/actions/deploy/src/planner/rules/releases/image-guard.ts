/*
 * An FE may be unable to load an image of the metadata that a newer release has written. StarRocks lets any FE write
 * the next image, hands it to all FEs, and deletes the one before. So `checkpoint_only_on_leader` is on from the moment
 * at which the FEs' releases may differ, until the release change has ended. It stays on after an interrupted run.
 * Every FE has it, live and for its next start, because any of them may become the leader.
 */
import {
  allFrontends,
  type ClusterView,
  type FeNode,
  isSelectedAndReachable,
  staleFiles,
} from '../../world/cluster-view.ts';
import type { ImageGuard } from '../../world/disks/node-data.ts';
import { isContainerRunning, isServing } from '../../world/nodes/node-state.ts';
import type { Operation } from '../../world/operation.ts';
import { findStrandedFrontend } from '../../world/releases/metadata-writer.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import { letsFollowersWriteImages } from '../../world/releases/upgrade-overrides.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { type Rule, runStepsDecisionOrNull } from '../rule.ts';
import { machineStep, nodeStep, uploadFilesOperation } from '../step-builders.ts';
import { waitUntil } from '../wait-limit.ts';
import { pendingVersionChange, readsNewerJournal, turnOf } from './release-turns.ts';

const START_SCRIPT = 'run/bin/fe-entrypoint.sh';

const guardOf = (node: FeNode): ImageGuard | undefined => node.machine?.fe.state.image_guard;

const savedGuard = (view: ClusterView): ImageGuard | undefined =>
  view.frontends.flatMap(node => guardOf(node) ?? [])[0];

const liveSettingOf = (view: ClusterView, node: FeNode): boolean | undefined =>
  view.world.leader_writes_images_by_fe?.[node.host.address];

function needsGuard(view: ClusterView): boolean {
  if (pendingVersionChange(view) === null || view.frontends.length < 2) return false;

  const releases = new Set(view.frontends.flatMap(node => releaseAt(node) ?? []));
  if (![...releases, view.desired.version].every(letsFollowersWriteImages)) return false;

  const isFrontendDue = view.frontends.some(node => turnOf(view, node) === 'change');
  return releases.size > 1 || isFrontendDue || savedGuard(view) !== undefined;
}

/** Lets only the leader write images, before any FE gets another release than the others have. */
export const guardImagesRule: Rule = view => {
  if (!needsGuard(view)) return null;

  const frontends = view.frontends.filter(isSelectedAndReachable);
  const silentFrontends = frontends.filter(
    node => isServing(node) && liveSettingOf(view, node) === undefined,
  );
  const ownSetting =
    savedGuard(view)?.own_setting ??
    view.world.leader_writes_images_by_fe?.[view.rows?.leader ?? ''];
  if (silentFrontends.length > 0 || ownSetting === undefined)
    return waitUntil(
      view,
      'query',
      'the FEs report which of them may write metadata images',
      silentFrontends,
    );

  // Save what is known of a newer writer now. The guard hides its traces, and a newer leader may not lead for long.
  const [stranded] = view.frontends.flatMap(node => findStrandedFrontend(view, node) ?? []);
  const newer_writer = stranded?.writer ?? savedGuard(view)?.newer_writer;
  const guard = { own_setting: ownSetting, ...(newer_writer !== undefined && { newer_writer }) };

  const unguarded = frontends.filter(
    node => guardOf(node) === undefined || guardOf(node)?.newer_writer !== newer_writer,
  );
  const steps = unguarded.map(node => saveGuardStep(node, guard));
  return (
    runStepsDecisionOrNull('save the setting for metadata images', steps) ??
    setImageWriter(
      view,
      'confine',
      true,
      'an older FE may be unable to load the image of a newer one',
    )
  );
};

function saveGuardStep(node: FeNode, guard: ImageGuard): Step {
  const operations: Operation[] = [
    ...refreshStartScript(node),
    { kind: 'writeRecord', name: 'image-guard', host: node.host.address, value: guard },
  ];
  return nodeStep(node, 'guard', 'the FEs will run different releases', operations);
}

/** The start script of an earlier version of this program would ignore the guard if the FE restarted. */
function refreshStartScript({ host, machine, container }: FeNode): Operation[] {
  if (machine === null || container === null || !staleFiles(host, machine).includes(START_SCRIPT))
    return [];

  return [
    ...(machine.staged_digests.includes(host.digest) ? [] : [uploadFilesOperation(host)]),
    { kind: 'refresh', host: host.address, digest: host.digest, only_paths: [START_SCRIPT] },
  ];
}

/** Sets the value on all FEs; null if every FE that reports its value has it already. */
function setImageWriter(
  view: ClusterView,
  action: 'confine' | 'unconfine',
  only_leader: boolean,
  reason: string,
): PlannerDecision | null {
  if (view.frontends.every(node => liveSettingOf(view, node) !== !only_leader)) return null;

  const step = machineStep(null, action, reason, [
    { kind: 'sql', statement: { kind: 'setImageWriter', only_leader } },
  ]);
  return runStepsDecisionOrNull('choose the FE that writes metadata images', [step]);
}

/** Restores the cluster's own setting before it deletes the records, so that the next run can finish a killed one. */
export const endImageGuardRule: Rule = view => {
  const guard = savedGuard(view);
  if (guard === undefined) return null;

  // An unseen FE may have got another release in the moment at which its machine was cut off.
  const hasUnseenMember = allFrontends(view).some(
    node => node.row !== null && node.machine === null,
  );
  if (
    pendingVersionChange(view) !== null ||
    view.frontends.some(readsNewerJournal) ||
    hasUnseenMember
  )
    return null;

  const restoring = setImageWriter(
    view,
    'unconfine',
    guard.own_setting,
    'all FEs run the same release',
  );
  if (restoring !== null) return restoring;

  const hasSettingBack = (node: FeNode) =>
    liveSettingOf(view, node) !== undefined || !isContainerRunning(node);
  const steps = view.frontends
    .filter(
      node => isSelectedAndReachable(node) && guardOf(node) !== undefined && hasSettingBack(node),
    )
    .map(node =>
      nodeStep(node, 'guard', 'it is restored', [
        { kind: 'writeRecord', name: 'image-guard', host: node.host.address, value: null },
      ]),
    );
  return runStepsDecisionOrNull('forget the saved setting for metadata images', steps);
};
