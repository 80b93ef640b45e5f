import type { BeService, FeService } from '#compiler/contract/cluster-json.ts';
import { computes } from './place.ts';
import type { Node } from './situation.ts';
import type { DataCopy, HostWorld } from './world.ts';

/** A data folder that is to move. Only the mount's source changes: the container sees no difference. */
export interface DataMove {
  /** Absolute paths on the machine. */
  readonly from: string;
  readonly to: string;
}

/** Returns the metadata and storage folders of a service; [] for a compute node, which has only a cache. */
export const dataOf = (service: FeService | BeService) =>
  computes(service) ? [] : service.folders.filter(({ use }) => use === 'meta' || use === 'storage');

const mountsOf = (service: FeService | BeService, machine: HostWorld) =>
  machine.containers.find(one => one.service === service.name)?.mounts;

/**
 * Returns a move for each data folder that the container mounts from another path than cluster.yaml names. If the
 * container is gone, the started copies show where the data came from.
 */
export function movesOf(service: FeService | BeService, machine: HostWorld | null): readonly DataMove[] {
  if (machine === null) return [];
  const mounts = mountsOf(service, machine);
  return dataOf(service).flatMap(({ container, host: to }) => {
    const from = mounts === undefined ? copyAt(machine, to)?.from : mounts[container];
    return from === undefined || from === to || machine.brought?.includes(to) === true ? [] : [{ from, to }];
  });
}

/** Returns the new folders into which a person has moved the data of the node, and which its container does not mount yet. */
export function broughtFolders({ service, machine }: Pick<Node, 'service' | 'machine'>): readonly string[] {
  if (machine?.brought === undefined) return [];
  const mounts = mountsOf(service, machine);
  return dataOf(service).flatMap(({ container, host: to }) =>
    machine.brought?.includes(to) === true && mounts?.[container] !== to ? [to] : [],
  );
}

/** Returns the copies that the container already mounts, and whose old folders have not been renamed yet. */
export function arrivedCopies(service: FeService | BeService, machine: HostWorld | null): readonly DataCopy[] {
  const mounts = machine === null ? undefined : mountsOf(service, machine);
  if (machine?.copies === undefined || mounts === undefined) return [];
  return dataOf(service).flatMap(({ container, host: to }) =>
    mounts[container] === to ? (copyAt(machine, to) ?? []) : [],
  );
}

/** Whether the BE has so much left to copy that it must keep running meanwhile. An FE's metadata is always small. */
export const awaitsCopy = ({ service, machine }: Pick<Node, 'service' | 'machine'>): boolean =>
  service.kind === 'be' &&
  machine !== null &&
  movesOf(service, machine).some(({ to }) => (copyAt(machine, to)?.state ?? 'begun') === 'begun');

export const copyAt = ({ copies = [] }: HostWorld, path: string): DataCopy | undefined =>
  copies.find(one => one.path === path);
