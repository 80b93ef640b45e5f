/* Tells from an image's name whether it is official, and which release its tag claims. */

import { isAtLeast, RECOMMENDED_RELEASE, RELEASE_SERIES, releaseOfImage } from './release-table.ts';

const OFFICIAL_NAME =
  /(?:^|\/)starrocks\/(?:fe|be|cn)-ubuntu:\d+\.\d+\.\d+(?:-rc\d+)?(?:@sha256:[0-9a-f]+)?$/;

/** Whether the image has the name and the tag of one that StarRocks publishes, also in a mirror or with a digest. */
export const isNamedLikeOfficialImage = (image: string): boolean => OFFICIAL_NAME.test(image);

/**
 * Whether StarRocks itself has given the image its tag, so that the tag is its release. Anybody may push to a mirror, and
 * Docker ignores the tag in front of a digest.
 */
export const isTaggedByStarRocks = (image: string): boolean =>
  image.startsWith('starrocks/') && !image.includes('@') && isNamedLikeOfficialImage(image);

/** Returns the release that the tag seems to name; null without one, and for an own numbering such as `1.4.0` or `2027.1.4`. */
export function releaseClaimedByTag(image: string): string | null {
  const release = releaseOfImage(image);
  if (release === null || isTaggedByStarRocks(image)) return release;

  const isInReach = Number.parseInt(release, 10) <= Number.parseInt(RECOMMENDED_RELEASE, 10) + 1;
  return isInReach && isAtLeast(release, `${RELEASE_SERIES[0]?.name}.0`) ? release : null;
}
