/** Simulates which release writes the metadata, for the proof. The planner must work that out from its observations. */
import { compareReleases, isAtLeast } from '#compiler/releases/release-table.ts';
import { leaderRow } from '../nodes/member-rows.ts';
import type { FrontendRow } from '../nodes/status-rows.ts';
import type { MetadataWriters, World } from '../world.ts';
import { releaseInVersion } from './image-releases.ts';
import { letsFollowersWriteImages } from './upgrade-overrides.ts';

const releaseOfRow = (row: FrontendRow | undefined): string | null =>
  row?.version == null ? null : releaseInVersion(row.version);

/** Returns the writers after the leader in these rows has written to the journal. */
export function writersUnderLeader(
  writers: MetadataWriters | undefined,
  rows: readonly FrontendRow[],
): MetadataWriters | undefined {
  const leaderRelease = releaseOfRow(leaderRow(rows));
  if (
    leaderRelease === null ||
    rows.every(row => [null, leaderRelease].includes(releaseOfRow(row)))
  )
    return writers;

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
    !letsFollowersWriteImages(leaderRelease) ||
    world.leader_writes_images_by_fe?.[leader.host] === true;
  const candidates = writesItself
    ? []
    : rows.flatMap(row => (row.alive ? (releaseOfRow(row) ?? []) : []));
  const image = [leaderRelease, ...candidates].sort(compareReleases).at(-1) ?? leaderRelease;

  return { ...world, simulated_writers: { image } };
}
