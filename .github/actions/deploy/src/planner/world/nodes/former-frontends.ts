import { mapKnown, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { ObservedMachine } from '../machines/observed-machine.ts';
import { type FormerMetadata, findReachedMachine, type World } from '../world.ts';
import { hasNodes } from './frontends-to-ask.ts';
import { deployMarkerOfOtherCluster } from './unmatched-members.ts';

/*
 * The FE machines that only git's history has. If all addresses in cluster.yaml change at once, they alone show that the
 * cluster exists.
 */

/** A removed FE keeps its record of membership, so its metadata counts as `missing`, like that on a lost disk. */
export function formerMetadataOf(machine: ObservedMachine, desired: ClusterJson): FormerMetadata {
  if (deployMarkerOfOtherCluster(machine, desired) !== null) return 'none';
  if (machine.fe.metadata === 'whole') return 'whole';
  return machine.fe.state.joined_cluster_id === null ? 'none' : 'missing';
}

/** Returns what a bootstrap must know of these hosts of earlier commits. */
export function factsOfFormerMachines(
  formerHosts: readonly CompiledHost[],
  machines: World['hosts'],
  desired: ClusterJson,
): Pick<World, 'metadata_by_former_frontend' | 'former_members'> {
  const metadataOn = (address: string) =>
    mapKnown(machines[address] ?? NOT_READ, machine => formerMetadataOf(machine, desired));

  return {
    metadata_by_former_frontend: Object.fromEntries(
      formerHosts.flatMap(({ address, fe }) =>
        fe === null ? [] : [[address, metadataOn(address)]],
      ),
    ),
    former_members: formerHosts.flatMap(({ address }) =>
      hasNodes(findReachedMachine(machines, address)) ? address : [],
    ),
  };
}

export const formerFrontendsWithMetadata = ({
  metadata_by_former_frontend = {},
}: World): string[] =>
  Object.entries(metadata_by_former_frontend).flatMap(([address, metadata]) =>
    metadata.known && metadata.value === 'whole' ? address : [],
  );

/** Returns the former FEs that may have metadata, each with the reason as one clause. A total loss looks the same. */
export const doubtfulFormerFrontends = ({
  metadata_by_former_frontend = {},
}: World): { readonly address: string; readonly why: string }[] =>
  Object.entries(metadata_by_former_frontend).flatMap(([address, metadata]) => {
    if (!metadata.known) return { address, why: 'does not answer' };
    return metadata.value === 'missing' ? { address, why: 'has an empty metadata folder' } : [];
  });

/** Returns the warning before a bootstrap; [] if no former FE is in doubt. */
export function secondClusterDangers(world: World): string[] {
  const doubts = doubtfulFormerFrontends(world).map(({ address, why }) => `${address} ${why}`);
  if (doubts.length === 0) return [];

  return [
    `Earlier commits have other FEs: ${doubts.join(', ')}. If their metadata still exists, this bootstraps a second, empty cluster. To keep the first one, put its machines back into cluster.yaml.`,
  ];
}
