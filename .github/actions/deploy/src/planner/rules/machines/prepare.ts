import { plural } from '#compiler/base/message-text.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { takesNewConfLive } from '../../world/by-sql/settings.ts';
import {
  type BeNode,
  type ClusterView,
  type FeNode,
  frontendRoleDiffers,
  isFrontend,
  isSelectedAndReachable,
  runsDeclaredContainer,
  staleFiles,
} from '../../world/cluster-view.ts';
import { handMadeContainerOf } from '../../world/machines/observed-machine.ts';
import type { Operation } from '../../world/operation.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { type AskRelease, questionsBeforeImageChange } from '../releases/ask-images.ts';
import { keepsOldContainerDefinition } from '../releases/upgrade.ts';
import { runStepsDecisionOrNull } from '../rule.ts';
import { filesReplaceableWithoutRestart } from '../settings/without-restart.ts';
import { machineStep, pullImageOperation, uploadFilesOperation } from '../step-builders.ts';

/**
 * Uploads files, pulls images and asks them for their release everywhere before the first node stops, so that a failure
 * takes no service down.
 */
export function uploadFilesAndPullImagesRule(view: ClusterView): PlannerDecision | null {
  const chosenNodes = [...view.frontends, ...view.backends].filter(isSelectedAndReachable);
  const startingNodes = chosenNodes.filter(node => mayStartWithNewDefinition(view, node));
  const questionsByAddress = Map.groupBy(
    questionsBeforeImageChange(view, chosenNodes, startingNodes),
    ({ host }) => host,
  );

  const unpreparedNodes = chosenNodes.filter(
    node =>
      needsImage(view, node) ||
      needsUpload(view, node) ||
      questionsByAddress.has(node.host.address),
  );
  const nodesByAddress = Map.groupBy(unpreparedNodes, node => node.host.address);

  const steps = view.desired.hosts.flatMap(
    host =>
      prepareStep(
        view,
        host,
        nodesByAddress.get(host.address) ?? [],
        questionsByAddress.get(host.address) ?? [],
      ) ?? [],
  );
  return runStepsDecisionOrNull('upload the files and pull the images', steps);
}

/** Returns the step that brings to the machine what these of its nodes lack; null if there are no such nodes. */
function prepareStep(
  view: ClusterView,
  host: CompiledHost,
  nodes: readonly (FeNode | BeNode)[],
  questions: readonly AskRelease[],
): Step | null {
  const machine = nodes[0]?.machine;
  if (machine == null) return null;

  const reasons: string[] = [];
  const operations: Operation[] = [];

  if (nodes.some(node => needsUpload(view, node))) {
    const staleCount = staleFiles(host, machine).length;
    reasons.push(
      staleCount === 0
        ? 'the upload is missing'
        : plural(staleCount, 'file differs', 'files differ'),
    );
    operations.push(uploadFilesOperation(host));
  }

  const missingImages = new Set(
    nodes.filter(node => needsImage(view, node)).map(node => node.service.image),
  );
  for (const image of missingImages) {
    reasons.push(`${image} is missing`);
    operations.push(pullImageOperation(host, image));
  }

  const reason = reasons.join(', ') || 'the release of an image is unknown';
  return machineStep(host.address, 'prepare', reason, [...operations, ...questions]);
}

/** Whether this run may start or restart the node with its declared container definition. */
function mayStartWithNewDefinition(view: ClusterView, node: FeNode | BeNode): boolean {
  if (isFrontend(node) && frontendRoleDiffers(node)) return true;
  if (runsDeclaredContainer(node)) return false;

  // A node that is no member serves no client, so no outage holds it back.
  return node.row === null || !keepsOldContainerDefinition(view, node);
}

const needsImage = (view: ClusterView, node: FeNode | BeNode): boolean =>
  mayStartWithNewDefinition(view, node) &&
  !node.machine?.image_ids_by_reference[node.service.image];

/**
 * Whether the host's files must be uploaded: to start or adopt this node, or to replace files that need no restart. A
 * start takes its files from the upload even if none differs.
 */
function needsUpload(view: ClusterView, node: FeNode | BeNode): boolean {
  const { host, service, machine } = node;
  if (machine === null || machine.staged_digests.includes(host.digest)) return false;

  return (
    mayStartWithNewDefinition(view, node) ||
    handMadeContainerOf(machine, service.name) !== null ||
    takesNewConfLive(view, node) ||
    filesReplaceableWithoutRestart(view, host, machine).length > 0
  );
}
