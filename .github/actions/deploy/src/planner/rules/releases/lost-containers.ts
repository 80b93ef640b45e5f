import { anyOf, DEPLOY, way } from '#compiler/base/way-out.ts';
import { releaseClaimedByTag } from '#compiler/releases/image-names.ts';
import { declaredReleaseOf, runsAsCanary } from '../../world/canary/canary.ts';
import {
  type BeNode,
  type ClusterView,
  type FeNode,
  frontendRoleDiffers,
  isComputeNode,
  isFrontend,
  isSelectedAndReachable,
} from '../../world/cluster-view.ts';
import {
  earlierDefinitionOf,
  type InstalledDefinition,
} from '../../world/machines/installed-definition.ts';
import { formerAddress } from '../../world/machines/moved-machines.ts';
import { DIAGNOSE } from '../../world/nodes/node-advice.ts';
import { isCrashLooping, isDown } from '../../world/nodes/node-state.ts';
import { dataFoldersOf } from '../../world/nodes/placement.ts';
import { canElectLeaderWithout } from '../../world/nodes/quorum.ts';
import { votesByMetadata } from '../../world/recovery/surviving-metadata.ts';
import { startProblem } from '../../world/refusal.ts';
import { findStrandedFrontend } from '../../world/releases/metadata-writer.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import {
  asFailingPostponedChange,
  type PlannerDecision,
  type PostponedChange,
  type Step,
} from '../../world/step.ts';
import { IGNORE_WINDOW } from '../restarts/restart-window.ts';
import {
  postponeChanges,
  type Rule,
  refuseIfAnyProblems,
  refuseWithNodeProblem,
  runStepsDecisionOrNull,
} from '../rule.ts';
import { nodeStep, pullImageOperation } from '../step-builders.ts';
import {
  hasNoPartInReleaseChange,
  versionBeingReplaced,
  waitingVersionChange,
} from './release-turns.ts';
import { undoReleaseChange } from './undo-release-change.ts';

/*
 * A container of the declared definition has the declared release, so it would begin a release change that waits for the
 * restart window. But the machine of a member still has the files from which its lost container was made.
 */

type Node = FeNode | BeNode;

/** Returns the release that the node runs until the window opens; null unless its release change waits for that. */
function releaseUntilWindow(view: ClusterView, node: Node): string | null {
  if (waitingVersionChange(view) === null || hasNoPartInReleaseChange(view, node)) return null;

  return runsAsCanary(view, node)
    ? releaseAt(node)
    : (versionBeingReplaced(view) ?? view.desired.version);
}

const nodesWithoutContainer = (view: ClusterView): Node[] =>
  [...view.frontends, ...view.backends].filter(
    node => isSelectedAndReachable(node) && node.container === null && isDown(node),
  );

/** Creates and starts the lost containers of members as they were, while a release change waits for the window. */
export const recreateLostContainersRule: Rule = view => recreateContainers(view, () => true);

/**
 * Does the same for the followers while no leader answers. The later rules would give them the declared release, and the
 * release change would then go on to restart the nodes that work.
 */
export const recreateLostFollowersRule: Rule = view => {
  if (view.rows !== null) return null;

  return recreateContainers(
    view,
    node => isFrontend(node) && votesByMetadata(node) && formerAddress(node) === null,
  );
};

function recreateContainers(
  view: ClusterView,
  isDue: (node: Node) => boolean,
): PlannerDecision | null {
  const steps = nodesWithoutContainer(view)
    .filter(isDue)
    .flatMap(node => {
      const release = releaseUntilWindow(view, node);
      if (release === null) return [];

      const definition = canStartAsBefore(view, node) ? earlierDefinitionOf(node) : null;
      if (definition === null || !mountsOnlyDeclaredData(node, definition)) return [];

      const hasRunningRelease = releaseClaimedByTag(definition.image) === release;
      return hasRunningRelease ? recreateStep(node, definition, release) : [];
    });
  return runStepsDecisionOrNull('create lost containers again', steps);
}

/**
 * Without a container, a run looks for data only in the folders of cluster.yaml. Any other folder may be empty or outdated
 * by now, because a person has moved the data.
 */
const mountsOnlyDeclaredData = (node: Node, { dataMounts }: InstalledDefinition): boolean =>
  dataMounts.every(({ source, target }) =>
    dataFoldersOf(node.service).some(
      folder => folder.container === target && folder.host === source,
    ),
  );

/** Whether the node is a member that lacks nothing but its container. */
function canStartAsBefore(view: ClusterView, node: Node): boolean {
  if (view.rows !== null && node.row === null) return false;
  if (!isFrontend(node)) return isComputeNode(node) || node.state.data === 'current';

  return (
    node.state.data === 'current' &&
    !frontendRoleDiffers(node) &&
    findStrandedFrontend(view, node) === null
  );
}

/** The step has the action of the same repair in an open window, so that one approval covers both. */
function recreateStep(node: Node, { image, digest }: InstalledDefinition, release: string): Step {
  const place = { host: node.host.address, service: node.service.name };
  return nodeStep(
    node,
    isFrontend(node) ? 'start' : 'add',
    `its container is missing; it keeps release ${release}`,
    [
      pullImageOperation(node.host, image),
      { kind: 'recreate', ...place, image, digest },
      { kind: 'restart', ...place, expected_digest: digest },
    ],
  );
}

/**
 * Names the repairs that are impossible without the declared release. A new node is such a repair too, because a release
 * change allows one only in the place of a dead member.
 */
export const postponeNewContainersRule: Rule = view => {
  const failures = nodesWithoutContainer(view).flatMap(node => {
    const release = releaseUntilWindow(view, node);
    return release === null ? [] : impossibleRepair(view, node, release);
  });
  return failures.length === 0 ? null : postponeChanges(failures);
};

/** Refuses the run if no FE can lead with the release that the cluster has. Only a person may change it for that. */
export const refuseLeaderlessReleaseRule: Rule = view => {
  const release = waitingVersionChange(view) === null ? null : versionBeingReplaced(view);
  if (release === null || view.rows !== null) return null;

  const stuck = view.frontends.filter(
    node =>
      votesByMetadata(node) &&
      isSelectedAndReachable(node) &&
      (node.container === null || isCrashLooping(node)),
  );
  const [node] = stuck;
  if (node === undefined || canElectLeaderWithout(view, stuck)) return null;
  if (node.container === null) return refuseIfAnyProblems([impossibleRepair(view, node, release)]);

  const message = `No FE leads, and ${node.key} keeps crashing with ${release}. The change to ${view.desired.version} has to wait.`;
  const advice = anyOf(way`If that release is the cure, run ${IGNORE_WINDOW}.`, DIAGNOSE);
  return refuseWithNodeProblem(node, 'E_NO_LEADER', message, advice);
};

function impossibleRepair(view: ClusterView, node: Node, release: string): PostponedChange {
  const message = `${node.service.name} on ${node.host.address} stays down: it has no container, and a new one would begin the change to ${declaredReleaseOf(view, node)} outside the restart window.`;
  const advice = anyOf(
    way`To repair it now, ${undoReleaseChange(view)}, and ${DEPLOY}.`,
    way`To change the release now, run ${IGNORE_WINDOW}.`,
  );
  const detail = [
    `A repair with ${release} needs the node's data, and its earlier Compose file with the same data folders and an image tag of ${release}.`,
  ];
  return asFailingPostponedChange({
    ...startProblem(node, 'E_NO_CONTAINER', message, advice),
    detail,
  });
}
