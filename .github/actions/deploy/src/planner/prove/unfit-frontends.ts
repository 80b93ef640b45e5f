/** Tells the proof which FEs fail a health check. It shares the checks with the planner, and picks their facts itself. */

import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson, FeService } from '#compiler/contract/cluster-json.ts';
import { MAX_CLOCK_DELTA_MS } from '#compiler/health/cluster-checks.ts';
import type { HealthCheck } from '#compiler/health/health-check.ts';
import { judgeHealth, unreadNodeFacts } from '#compiler/health/health-checks.ts';
import type { ObservedMachine } from '../world/machines/observed-machine.ts';
import { isVoter } from '../world/nodes/member-rows.ts';
import { servicePlacementsOf } from '../world/nodes/placement.ts';
import { findReachedMachine, type World } from '../world/world.ts';

/** `mounted`: the folder that the FE's container has. `declared`: the one that a new container gets. */
type MetadataFolder = 'mounted' | 'declared';

/** Returns the health checks that the FE on `address` fails, and that cost it its vote or its next start. */
export function failedChecksOfFrontend(
  desired: ClusterJson,
  world: World,
  address: string,
  folder: MetadataFolder,
): HealthCheck[] {
  const declared = servicePlacementsOf(desired.hosts);
  const [place] =
    declared.frontendsByHost.get(address) ??
    servicePlacementsOf(world.leaving_hosts).frontendsByHost.get(address) ??
    [];
  const machine = findReachedMachine(world.hosts, address);
  if (place === undefined || machine === undefined) return [];

  const rows = world.cluster.known ? world.cluster.value.frontends : [];
  const ownRow = rows.find(row => row.host === address && row.join);
  const leader = rows.find(row => row.role === 'LEADER');
  const journal = ownRow &&
    leader && {
      isAlive: ownRow.alive,
      entriesBehindLeader: leader.replayed_journal_id - ownRow.replayed_journal_id,
    };
  const disks = knownValue(metadataDisksOf(place.service, machine, folder));
  const clockOffset = wrongClockOffset(desired, world, address, machine);

  return [
    ...judgeHealth('fe', {
      ...unreadNodeFacts(address),
      disks,
      ...(journal && { journal: knownValue(journal) }),
    }),
    ...judgeHealth('machine', {
      address,
      hasFrontend: true,
      clockOffset: knownValue(clockOffset ?? null),
      olderCopyMessages: NOT_READ,
      mounts: NOT_READ,
    }),
  ].flatMap(({ check, level }) =>
    level === 'fail' && check.frontendLoses !== undefined ? check : [],
  );
}

/** A clock is surely wrong if even that of the nearest other follower is too far away. Returns the offset from that. */
function wrongClockOffset(
  desired: ClusterJson,
  world: World,
  address: string,
  machine: ObservedMachine,
) {
  const followers = world.cluster.known
    ? world.cluster.value.frontends.filter(isVoter).map(({ host }) => host)
    : servicePlacementsOf(desired.hosts).frontends.flatMap(({ host, service }) =>
        service.role === 'observer' ? [] : host.address,
      );

  const offsets = followers.flatMap(follower => {
    const isInMaintenance = desired.hosts.some(
      host => host.address === follower && host.maintenance,
    );
    const peer =
      follower === address || isInMaintenance
        ? undefined
        : findReachedMachine(world.hosts, follower);
    return peer === undefined
      ? []
      : { comparedWith: follower, ms: machine.clock_skew_ms - peer.clock_skew_ms };
  });

  const [nearest] = offsets.toSorted((a, b) => Math.abs(a.ms) - Math.abs(b.ms));
  return Math.abs(nearest?.ms ?? 0) > MAX_CLOCK_DELTA_MS ? nearest : undefined;
}

function metadataDisksOf(service: FeService, machine: ObservedMachine, folder: MetadataFolder) {
  const meta = service.folders.find(({ use }) => use === 'meta');
  const container = machine.containers.find(candidate => candidate.service === service.name);
  const mountedPath = container?.mount_sources_by_target[meta?.container ?? ''];

  const disks = [...machine.disks, ...(machine.disks_of_old_folders ?? [])];
  const diskAt = (path: string | undefined) => disks.find(disk => disk.path === path);
  const disk = (folder === 'mounted' ? diskAt(mountedPath) : undefined) ?? diskAt(meta?.host);
  return disk === undefined || disk.total_bytes === 0 ? [] : [disk];
}
