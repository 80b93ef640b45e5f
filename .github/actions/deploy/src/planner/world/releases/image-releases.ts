import { releaseClaimedByTag } from '#compiler/releases/image-names.ts';
import type { Container, ObservedMachine } from '../machines/observed-machine.ts';

/*
 * A node's release is the one that its image brings. A tag may say nothing or something else, and may move to another
 * image. So a deploy asks the StarRocks inside, and the machine keeps the answer by the image's id.
 */

/** An image as cluster.yaml or a container names it. */
export interface ImageOnMachine {
  readonly image: string;
  /** null if the machine does not have the image. */
  readonly image_id: Container['image_id'] | null;
}

/**
 * Returns the release in a version that StarRocks reports: `3.3.18` for `3.3.18-0fee310` and `3.3.18-fix-0fee310`. Returns
 * null for a build that carries the name of a branch or a commit instead (STARROCKS_VERSION in build.sh).
 */
export const releaseInVersion = (version: string): string | null =>
  /^v?(\d+\.\d+\.\d+(?:-rc\d+)?)(?!\w)/.exec(version)?.[1] ?? null;

/** Returns the version that the image has printed, '' if it has printed none, and null if nobody has asked it. */
export const versionAnsweredBy = (
  machine: ObservedMachine | null | undefined,
  { image_id }: ImageOnMachine,
) => (image_id === null ? undefined : machine?.versions_by_image_id?.[image_id]) ?? null;

/** Returns the release that the image itself has named; null if nobody has asked it, or it has named none. */
export const releaseAnsweredBy = (
  machine: ObservedMachine | null | undefined,
  image: ImageOnMachine,
): string | null => releaseInVersion(versionAnsweredBy(machine, image) ?? '');

/** Returns the release that the image has named, or else the one in its tag; null if neither tells. */
export const releaseInImage = (
  machine: ObservedMachine | null | undefined,
  image: ImageOnMachine,
): string | null => releaseAnsweredBy(machine, image) ?? releaseClaimedByTag(image.image);
