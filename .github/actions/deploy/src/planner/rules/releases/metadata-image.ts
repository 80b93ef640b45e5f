import { type Advice, DEPLOY, way, yamlLine } from '#compiler/base/way-out.ts';
import type { ClusterView, FeNode, MetadataCheckpointPhase } from '../../world/cluster-view.ts';
import type { Operation } from '../../world/operation.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { runStepsDecisionOrNull } from '../rule.ts';
import { machineStep } from '../step-builders.ts';
import { waitUntil } from '../wait-limit.ts';

/** Asks the leader for a new image of the metadata; null if this run has asked in this phase already. */
export function askForImage(
  view: ClusterView,
  phase: MetadataCheckpointPhase,
  reason: string,
): PlannerDecision | null {
  if (view.progress.images_before_checkpoint?.[phase] !== undefined) return null;

  const operations: Operation[] = [{ kind: 'sql', statement: { kind: 'createImage', phase } }];
  const step = machineStep(null, 'image', reason, operations);
  return runStepsDecisionOrNull('ask the leader for an image of the metadata', [step]);
}

export function awaitImageOn(view: ClusterView, nodes: readonly FeNode[], subject: string) {
  const hosts = nodes.map(({ host }) => host.address);
  return waitUntil(view, 'image', `the new image of ${subject} is on ${hosts.join(', ')}`, nodes);
}

/** Returns those of the FEs that are not known to have the image for which this run has asked, running or not. */
export const frontendsWithoutNewImage = (
  { progress }: ClusterView,
  frontends: readonly FeNode[],
  phase: Exclude<MetadataCheckpointPhase, 'before'>,
): FeNode[] =>
  frontends.filter(({ host, machine }) => {
    const outdatedId = progress.images_before_checkpoint?.[phase]?.[host.address]?.[0];
    return outdatedId === undefined || (machine?.fe.image_journal_id ?? -1) <= outdatedId;
  });

/** A release may be unable to write an image, and then only another release helps. */
export const adviceToGoOnWithoutImage = ({ desired }: ClusterView): Advice =>
  way`If the FEs cannot write one, go on without the image: write ${yamlLine('skip_metadata_image', desired.version)} into cluster.yaml, and ${DEPLOY} again.`;
