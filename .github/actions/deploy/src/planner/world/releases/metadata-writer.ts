/**
 * Which release has written the cluster's metadata, and which releases cannot load it?
 *
 * The leader writes the journal, and any FE may write an image. StarRocks records neither release, so we work it out
 * from the leader's release, from the records of earlier runs, and from the metadata copies of earlier release changes.
 */
import {
  type Advice,
  anyOf,
  DEPLOY,
  type RemedyPhrase,
  way,
  worded,
} from '#compiler/base/way-out.ts';
import { compareReleases, isAtLeast } from '#compiler/releases/release-table.ts';
import {
  isOverruled,
  metadataObstacle,
  type VersionChangeObstacle,
} from '#compiler/releases/upgrade-path.ts';
import type { ClusterNode, ClusterView, FeNode } from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { isServing } from '../nodes/node-state.ts';
import { releaseAt } from './running-release.ts';
import { letsFollowersWriteImages } from './upgrade-overrides.ts';

export const setRelease = (release: string): RemedyPhrase =>
  worded(
    { edit: 'set', key: 'starrocks.version', value: release },
    `set \`starrocks.version\` to ${release}`,
  );

export const adviceToFinishUpgrade = (writer: string): Advice =>
  way`To go on with the upgrade, ${setRelease(writer)}, and ${DEPLOY}.`;

const releasesOf = (nodes: readonly ClusterNode[]): string[] =>
  nodes.flatMap(node => releaseAt(node) ?? []);

const newestOf = (releases: readonly string[]): string | null =>
  releases.toSorted(compareReleases).at(-1) ?? null;

/** Returns why `reader` cannot load what `writer` has written; null if it can, or if a person has accepted the risk. */
export function obstacleToLoading(
  view: ClusterView,
  writer: string,
  reader: string,
): VersionChangeObstacle | null {
  const obstacle = metadataObstacle(writer, reader);
  return obstacle === null || isOverruled(obstacle, view.desired.accept_warnings) ? null : obstacle;
}

const leaderReleaseOf = (view: ClusterView): string | null =>
  newestOf(releasesOf(view.frontends.filter(({ host }) => host.address === view.rows?.leader)));

/** Returns the newest release that has written the present metadata, or may have; null if nothing shows any. */
const newestWriter = memoize((view: ClusterView): string | null => {
  const guards = view.frontends.flatMap(node => node.machine?.fe.state.image_guard ?? []);
  const isGuardInForce =
    guards.length > 0 && view.world.leader_writes_images_by_fe?.[view.rows?.leader ?? ''] !== false;
  const earlierWriters = [
    ...guards.flatMap(({ newer_writer }) => newer_writer ?? []),
    ...releasesOf(view.frontends.filter(node => node.machine?.fe.state.has_written_under_guard)),
    ...(isGuardInForce ? [] : unguardedImageWriters(view)),
  ];

  const leaderRelease = leaderReleaseOf(view);
  return newestOf(leaderRelease === null ? earlierWriters : [...earlierWriters, leaderRelease]);
});

/**
 * Returns the releases that may have written an image while nothing kept followers from that: in a release change by
 * version 0.10.0 of this program or an earlier one, or by hand.
 */
function unguardedImageWriters({ frontends, backends }: ClusterView): string[] {
  const frontendReleases = releasesOf(frontends);
  if (!frontendReleases.every(letsFollowersWriteImages)) return [];

  // Those versions began a rollback with an image. The only newer FE may since have gone back, and failed at that image.
  // Only the BEs, which go back last, then show its release.
  const isRollingBack = frontends.some(node => node.machine?.fe.state.reads_newer_journal === true);
  const hasRollbackFailed = isRollingBack && frontends.some(failsToStart);

  return releasesOf([
    ...frontends.filter(hasImageSinceItsReleaseChange),
    ...(hasRollbackFailed ? backends : []),
  ]).filter(
    release => !frontendReleases.every(frontendRelease => isAtLeast(frontendRelease, release)),
  );
}

const failsToStart = (node: FeNode): boolean =>
  !isServing(node) &&
  (node.state.keepsExiting || ['joining', 'half-joined', 'empty'].includes(node.state.data));

/** The copy from before an FE's release change has the image of that moment. Without a copy, any image may be newer. */
function hasImageSinceItsReleaseChange(node: FeNode): boolean {
  const { image_journal_id = null, metadata_copies = [] } = node.machine?.fe ?? {};
  return image_journal_id !== null && image_journal_id !== metadata_copies.at(-1)?.image_journal_id;
}

/** The metadata as some release cannot load it. */
export interface UnloadableMetadata {
  /** The newer release that has written it, or may have. */
  readonly writer: string;
  /** Says who has written it and who can load it, as a clause without a full stop. */
  readonly why: string;
  readonly obstacle: VersionChangeObstacle;
}

/** Returns why an FE of this release could not start with the cluster's metadata; null if nothing speaks against it. */
export function whyReleaseCannotLoadMetadata(
  view: ClusterView,
  reader: string,
): UnloadableMetadata | null {
  const writer = newestWriter(view);
  const obstacle = writer === null ? null : obstacleToLoading(view, writer, reader);
  if (writer === null || obstacle === null) return null;

  const hasWritten = writer === leaderReleaseOf(view) ? 'has written' : 'may have written';
  return {
    writer,
    obstacle,
    why: `an FE of ${writer} ${hasWritten} the metadata, and ${obstacle.why}`,
  };
}

/** An FE whose own release cannot load the metadata. It may run on for a while, with the metadata in its memory. */
export interface StrandedFrontend extends Pick<UnloadableMetadata, 'writer' | 'why'> {
  /** A whole sentence. */
  readonly message: string;
  readonly advice: Advice;
}

export function findStrandedFrontend(view: ClusterView, node: FeNode): StrandedFrontend | null {
  const release = releaseAt(node);
  const unloadable = release === null ? null : whyReleaseCannotLoadMetadata(view, release);
  if (unloadable === null) return null;

  const { writer, why } = unloadable;
  const isDeclaredReleaseFit = whyReleaseCannotLoadMetadata(view, view.desired.version) === null;
  const goOn = isDeclaredReleaseFit
    ? way`${DEPLOY}: that gives it ${view.desired.version}.`
    : adviceToFinishUpgrade(writer);

  return {
    writer,
    why,
    message: `The FE on ${node.host.address} cannot start with ${release}: ${why}.`,
    advice: anyOf(goOn, 'Until then, restart no FE.'),
  };
}

/**
 * Returns the newest release that the cluster's FEs have run before their present ones; null if nothing shows any.
 * A release that an FE is already too old for does not count: the cluster has left its limits behind.
 */
export const newestReleaseEverRun = memoize((view: ClusterView): string | null => {
  const earlierReleases = view.frontends.flatMap(({ machine }) => {
    const { newest_release_run, metadata_copies = [] } = machine?.fe ?? {};
    return [
      ...metadata_copies.map(({ release }) => release),
      ...(newest_release_run ? [newest_release_run] : []),
    ];
  });

  const presentReleases = releasesOf(view.frontends);
  return newestOf(
    earlierReleases.filter(earlier =>
      presentReleases.every(present => metadataObstacle(earlier, present) === null),
    ),
  );
});
