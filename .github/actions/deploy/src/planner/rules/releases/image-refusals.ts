import {
  type Advice,
  anyOf,
  byHand,
  DEPLOY,
  phrase,
  type RemedyPhrase,
  way,
  worded,
  yamlKey,
} from '#compiler/base/way-out.ts';
import { isTaggedByStarRocks, releaseClaimedByTag } from '#compiler/releases/image-names.ts';
import { compareReleases, RELEASE_SERIES } from '#compiler/releases/release-table.ts';
import { directVersionChangeObstacle } from '#compiler/releases/upgrade-path.ts';
import { declaredReleaseOf } from '../../world/canary/canary.ts';
import {
  type ClusterNode,
  type ClusterView,
  observedReleases,
  runsDeclaredContainer,
} from '../../world/cluster-view.ts';
import { isServing } from '../../world/nodes/node-state.ts';
import { isMajorityLost } from '../../world/recovery/lost-majority.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import { releaseAnsweredBy, releaseInImage } from '../../world/releases/image-releases.ts';
import { setRelease } from '../../world/releases/metadata-writer.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from '../rule.ts';
import { machineStep, pullImageOperation } from '../step-builders.ts';
import {
  declaredImageOf,
  isUnasked,
  questionToDeclaredImage,
  wouldGetOtherImage,
} from './ask-images.ts';

/*
 * All other rules take the declared image for the declared release. This file refuses a run for which that is not true.
 */

/** A node whose image in cluster.yaml is not of its declared release. */
interface Disagreement {
  readonly node: ClusterNode;
  /** The release that the image brings; null if neither the image nor its tag tells. */
  readonly release: string | null;
  /** The node has a container of that name and release already. */
  readonly isDeployed: boolean;
}

/** Returns one problem for each image that does not bring the declared release, as far as that is known yet. */
export function imageProblems(view: ClusterView): Refusal[] {
  const disagreements = [...view.frontends, ...view.backends].flatMap(node => {
    const deployed = disagreementOfContainer(view, node);
    if (deployed !== null) return mayStayAhead(view, deployed) ? [] : deployed;

    return runsDeclaredContainer(node) || !node.isSelectedForRun
      ? []
      : (disagreementOfNewImage(view, node) ?? []);
  });

  const problems =
    disagreements.length > 0 ? problemsOf(view, disagreements) : unknownReleaseProblems(view);
  // A lost majority must be recovered first, whatever the release.
  return problems.length === 0 || isMajorityLost(view) ? [] : problems;
}

/** Refuses another image for a node whose release nothing tells: nobody could say whether that is an upgrade. */
function unknownReleaseProblems(view: ClusterView): Refusal[] {
  const node = [...view.frontends, ...view.backends].find(leavesUnknownRelease);
  if (node?.container == null) return [];

  const message = `${node.key} is to get another image, but neither its image ${node.container.image} nor that tag tells its release.`;
  const retag = byHand(
    'other',
    'push the image that it has under a tag that begins with its release',
  );
  const advice = way`${retag}, ${setImage(node.service.kind, 'that tag')}, write that release as ${yamlKey('starrocks.version')}, and ${DEPLOY} that first.`;
  return [planProblem('E_VERSION_IMAGE', node.host.address, message, advice)];
}

function leavesUnknownRelease(node: ClusterNode): boolean {
  const { container } = node;
  if (container === null || isUnasked(node, container) || releaseAt(node) !== null) return false;

  const newImageId = declaredImageOf(node).image_id;
  return (
    node.isSelectedForRun &&
    !runsDeclaredContainer(node) &&
    newImageId !== null &&
    newImageId !== container.image_id
  );
}

function disagreementOfContainer(view: ClusterView, node: ClusterNode): Disagreement | null {
  const { container, machine } = node;
  if (container?.image !== node.service.image) return null;

  // After a restart, the row may still show the release from before. Only this run can tell, by the earlier start time,
  // which it lacks after a start without a leader. After another run's restart, a name by StarRocks says more than the row.
  const start = view.progress.started_nodes[node.key];
  const isRowFresh =
    isServing(node) &&
    (start === undefined ? !isTaggedByStarRocks(container.image) : start.start_time !== null);
  const release =
    releaseAnsweredBy(machine, container) ??
    (isRowFresh ? observedReleases(node).reported : null) ??
    (isUnasked(node, container) ? null : releaseInImage(machine, container));

  return release === null || release === declaredReleaseOf(view, node)
    ? null
    : { node, release, isDeployed: true };
}

function disagreementOfNewImage(view: ClusterView, node: ClusterNode): Disagreement | null {
  const image = declaredImageOf(node);
  if (!wouldGetOtherImage(node) || isUnasked(node, image)) return null;

  const release = releaseInImage(node.machine, image);
  return release === declaredReleaseOf(view, node) ? null : { node, release, isDeployed: false };
}

/**
 * FEs that are ahead of the BEs keep their container while the BEs catch up. BEs that are two series behind need a release
 * in between, to which the FEs may be unable to go back.
 */
function mayStayAhead(view: ClusterView, { node, release }: Disagreement): boolean {
  const comparedToDeclared = (owner: ClusterNode, other: string | null) =>
    other === null ? 0 : compareReleases(other, declaredReleaseOf(view, owner));
  if (
    node.service.kind !== 'fe' ||
    comparedToDeclared(node, release) <= 0 ||
    wouldGetOtherImage(node)
  )
    return false;

  const backendOrders = view.backends.map(backend =>
    comparedToDeclared(backend, releaseAt(backend)),
  );
  const hasCaughtUpInThisRun = view.backends.some(({ key }) =>
    view.progress.redefined_nodes?.includes(key),
  );
  return !backendOrders.includes(1) && (backendOrders.includes(-1) || hasCaughtUpInThisRun);
}

function problemsOf(view: ClusterView, disagreements: readonly Disagreement[]): Refusal[] {
  const byImage = Map.groupBy(
    disagreements,
    ({ node, release }) => `${node.service.image} ${release}`,
  );

  return [...byImage.values()].map(sameImage => {
    const [first] = sameImage;
    const { node, release, isDeployed } = first;
    const { image } = node.service;

    const hosts = new Set(sameImage.map(disagreement => disagreement.node.host.address));
    const place = `on ${node.host.address}${hosts.size === 1 ? '' : ` and ${hosts.size - 1} more`}`;
    const fact =
      release === null
        ? `The image ${image} ${place} does not tell its release, and neither does its tag`
        : `The image ${image} ${place} ${isDeployed ? 'runs' : 'brings'} StarRocks ${release}`;
    const message = `${fact}, but ${declarationOf(view, node)}.`;
    return planProblem(
      'E_VERSION_IMAGE',
      hosts.size === 1 ? node.host.address : null,
      message,
      adviceFor(view, first),
    );
  });
}

const isDeclaredCanary = (view: ClusterView, node: ClusterNode): boolean =>
  declaredReleaseOf(view, node) !== view.desired.version;

/** Names the key that declares the node's release, and its value, as a clause. */
function declarationOf(view: ClusterView, node: ClusterNode): string {
  const key = isDeclaredCanary(view, node) ? 'starrocks.canary.version' : 'starrocks.version';
  return `\`${key}\` is ${declaredReleaseOf(view, node)}`;
}

function setImage(kind: 'fe' | 'be' | 'canary', what: string, value?: string): RemedyPhrase {
  const key = kind === 'canary' ? 'starrocks.canary.image' : `images.${kind}`;
  return worded(
    { edit: 'set', key, ...(value !== undefined && { value }) },
    `set \`${key}\` to ${what}`,
  );
}

function adviceFor(view: ClusterView, { node, release }: Disagreement): Advice {
  const version = declaredReleaseOf(view, node);
  const { image } = node.service;
  const kind = isDeclaredCanary(view, node) ? 'canary' : node.service.kind;
  if (release === null) {
    const renamed = setImage(kind, `a tag that begins with ${version}`);
    return way`If the image has that release, ${renamed}, and ${DEPLOY}. A digest may follow the tag.`;
  }

  // A machine never pulls a tag again that it has.
  const newName = isTaggedByStarRocks(image) ? '' : ' with a new tag or digest';
  const otherImage = way`${setImage(kind, `an image of ${version}${newName}`)}, and ${DEPLOY}.`;
  if (kind === 'canary') return otherImage;

  return (
    adviceToCatchUp(view, node, release) ??
    anyOf(otherImage, way`Or ${setRelease(release)}, and ${DEPLOY}.`)
  );
}

/** Returns the next step for a BE that cannot reach the release of the FEs at once; null for any other node. */
function adviceToCatchUp(view: ClusterView, node: ClusterNode, release: string): Advice | null {
  const frontend = view.frontends.find(({ container }) => container !== null);
  const frontendRelease = frontend === undefined ? null : releaseAt(frontend);
  const isBehind =
    node.service.kind === 'be' &&
    frontendRelease !== null &&
    compareReleases(release, frontendRelease) < 0;
  if (!isBehind || releaseAt(node) !== release || frontend?.container == null) return null;
  if (directVersionChangeObstacle('be', release, frontendRelease) === null) return null;

  const between = RELEASE_SERIES.findLast(
    ({ newestPatch }) => directVersionChangeObstacle('be', release, newestPatch) === null,
  )?.newestPatch;
  if (between === undefined) return null;

  const { image } = frontend.container;
  const edits = phrase`${setRelease(between)}, ${setImage('be', `an image of ${between}`)}, ${setImage('fe', image, image)}`;
  return way`The FEs run ${frontendRelease}, and the BEs must catch up one series at a time. ${edits}, and ${DEPLOY}. That deploy still reports the FEs as too new. Continue from there to ${frontendRelease}.`;
}

/**
 * Lets no wave give a node another image whose release is unasked or not the declared one. A deploy has checked that
 * before its first stop, but repair commands pull an image only when they need it.
 */
export function withCheckedImages(view: ClusterView, decision: PlannerDecision): PlannerDecision {
  if (decision.kind !== 'wave' || view.request.intent === 'converge') return decision;

  const operations = decision.steps.flatMap(step => step.operations);
  const changing = [...view.frontends, ...view.backends].filter(
    node =>
      wouldGetOtherImage(node) &&
      operations.some(
        operation =>
          operation.kind === 'activate' &&
          operation.host === node.host.address &&
          operation.service === node.service.name,
      ),
  );

  const disagreements = changing.flatMap(node => disagreementOfNewImage(view, node) ?? []);
  const [firstQuestion] = changing.flatMap(node => askingStep(view, node) ?? []);
  return (
    refuseIfAnyProblems(problemsOf(view, disagreements)) ??
    runStepsDecisionOrNull(
      'ask an image for its release',
      firstQuestion === undefined ? [] : [firstQuestion],
    ) ??
    decision
  );
}

function askingStep(view: ClusterView, node: ClusterNode): Step | null {
  const { host, service } = node;
  const questions = questionToDeclaredImage(view, node);
  if (questions.length === 0) return null;

  const reason = `the release of ${service.image} is unknown`;
  return machineStep(host.address, 'prepare', reason, [
    pullImageOperation(host, service.image),
    ...questions,
  ]);
}

/** Warns of each tag that names another release than the declared one, while nobody has asked the image itself. */
export function doubtfulTagWarnings(view: ClusterView): string[] {
  const warnings = [...view.frontends, ...view.backends].flatMap(node => {
    const version = declaredReleaseOf(view, node);
    const image = declaredImageOf(node);
    const claimed = releaseClaimedByTag(image.image);
    const isDoubtful =
      claimed !== null && claimed !== version && wouldGetOtherImage(node) && isUnasked(node, image);
    return isDoubtful
      ? `${image.image} is tagged ${claimed}, but ${declarationOf(view, node)}. The deploy asks the image before any node stops, and is refused unless it brings ${version}.`
      : [];
  });
  return [...new Set(warnings)];
}
