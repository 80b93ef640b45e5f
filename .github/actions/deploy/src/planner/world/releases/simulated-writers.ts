/** Simulates which release writes the metadata, for the proof. The planner must work that out from its observations. */
import {
  compareReleases,
  FIRST_RELEASE_BY_FEATURE,
  isAtLeast,
  releaseWithoutBuild,
} from '#compiler/releases/release-table.ts';
import { leaderRow } from '../nodes/member-rows.ts';
import type { FrontendRow } from '../nodes/status-rows.ts';
import type { World } from '../world.ts';

/** Each is absent as long as all FEs have had one release, which has then written everything. */
export interface MetadataWriters {
  /** The release of the FE that has written the newest image. */
  readonly image?: string;
  /** The newest release that has led since that image, and so has written journal entries. */
  readonly journal?: string;
}

const releaseOfRow = (row: FrontendRow | undefined): string | null =>
  row?.version == null ? null : releaseWithoutBuild(row.version);

/** Whether the release has `checkpoint_only_on_leader`. The leader of an older release writes every image itself. */
export const letsFollowersWriteImages = (release: string): boolean =>
  isAtLeast(release, FIRST_RELEASE_BY_FEATURE.followerWritesImage);

/** Returns the writers after the leader in these rows has written to the journal. */
export function writersUnderLeader(
  writers: MetadataWriters | undefined,
  rows: readonly FrontendRow[],
): MetadataWriters | undefined {
  const leaderRelease = releaseOfRow(leaderRow(rows));
  if (leaderRelease === null || rows.every(row => [null, leaderRelease].includes(releaseOfRow(row)))) return writers;

  const isKnown = writers?.journal !== undefined && isAtLeast(writers.journal, leaderRelease);
  return isKnown ? writers : { ...writers, journal: leaderRelease };
}

/**
 * Returns the world in which a new image has replaced the journal. StarRocks picks the living follower or observer
 * with the least heap in use to write it, which may be any of them. We assume the one with the newest release.
 */
export function withWriterOfNewImage(world: World): World {
  const rows = world.cluster.known ? world.cluster.value.frontends : [];
  const leader = leaderRow(rows);
  const leaderRelease = releaseOfRow(leader);
  if (leader === undefined || leaderRelease === null) return world;

  const writesItself =
    !letsFollowersWriteImages(leaderRelease) || world.leader_writes_images_by_fe?.[leader.host] === true;
  const candidates = writesItself ? [] : rows.flatMap(row => (row.alive ? (releaseOfRow(row) ?? []) : []));
  const image = [leaderRelease, ...candidates].sort(compareReleases).at(-1) ?? leaderRelease;

  return { ...world, simulated_writers: { image } };
}
