import { isTaggedByStarRocks } from '#compiler/releases/image-names.ts';
import { declaredReleaseOf } from '../../world/canary/canary.ts';
import type { ClusterNode, ClusterView } from '../../world/cluster-view.ts';
import { isAnswering } from '../../world/nodes/node-state.ts';
import type { Operation } from '../../world/operation.ts';
import { type ImageOnMachine, versionAnsweredBy } from '../../world/releases/image-releases.ts';
import { releaseAt } from '../../world/releases/running-release.ts';

/* Decides which images a run asks for their release. A run that gives no node another image asks none. */

export type AskRelease = Extract<Operation, { kind: 'askRelease' }>;

/** Returns the image that a new container of the node would have. */
export const declaredImageOf = ({ service, machine }: ClusterNode): ImageOnMachine => ({
  image: service.image,
  image_id: machine?.image_ids_by_reference[service.image] ?? null,
});

/** Whether a new container would have another image than the node has now. That includes a tag that has moved. */
export function wouldGetOtherImage(node: ClusterNode): boolean {
  const { container } = node;
  return (
    container?.image !== node.service.image || container.image_id !== declaredImageOf(node).image_id
  );
}

export const isUnasked = ({ machine }: ClusterNode, image: ImageOnMachine): boolean =>
  !isTaggedByStarRocks(image.image) && versionAnsweredBy(machine, image) === null;

const askRelease = (node: ClusterNode, image: string, expected_release: string): AskRelease => ({
  kind: 'askRelease',
  host: node.host.address,
  image,
  node_kind: node.service.kind,
  expected_release,
});

/** Returns the question to the declared image; [] if its release is known. */
export const questionToDeclaredImage = (view: ClusterView, node: ClusterNode): AskRelease[] =>
  isUnasked(node, declaredImageOf(node))
    ? [askRelease(node, node.service.image, declaredReleaseOf(view, node))]
    : [];

function questionToContainerImage(view: ClusterView, node: ClusterNode): AskRelease[] {
  const { container } = node;
  if (container === null || !isUnasked(node, container)) return [];

  return [askRelease(node, container.image_id, releaseAt(node) ?? declaredReleaseOf(view, node))];
}

/**
 * Returns the questions that must be answered before the first node gets another image: what do these nodes have and
 * get, and what has each node that is down? Its row may show an older release, and there is none without a leader.
 * @param starting those of `nodes` that may get a new container
 */
export function questionsBeforeImageChange(
  view: ClusterView,
  nodes: readonly ClusterNode[],
  starting: readonly ClusterNode[],
): AskRelease[] {
  const changing = starting.filter(wouldGetOtherImage);
  if (changing.length === 0) return [];

  const questions = [
    ...changing.flatMap(node => questionToDeclaredImage(view, node)),
    ...[...changing, ...nodes.filter(node => !isAnswering(node))].flatMap(node =>
      questionToContainerImage(view, node),
    ),
  ];
  return [
    ...new Map(
      questions.map(question => [`${question.host} ${question.image}`, question]),
    ).values(),
  ];
}
