import { type RemedyPhrase, revertKey } from '#compiler/base/way-out.ts';
import type { BeService, FeService } from '#compiler/contract/cluster-json.ts';
import type { ClusterNode } from '../cluster-view.ts';
import type { ObservedMachine } from '../machines/observed-machine.ts';
import { dataFoldersOf, undeclaredStorageFolders } from '../nodes/placement.ts';
import type { DataFolderCopy } from './node-data.ts';

/** A data folder that is to move. Only the mount's source changes: the container sees no difference. */
export interface DataMove {
  /** Absolute paths on the machine. */
  readonly oldFolder: string;
  readonly newFolder: string;
}

const mountsOf = (service: FeService | BeService, machine: ObservedMachine) =>
  machine.containers.find(container => container.service === service.name)?.mount_sources_by_target;

/**
 * Returns a move for each data folder that the container mounts from another path than cluster.yaml names. If the
 * container is gone, the started copies show where the data came from.
 */
export function pendingDataMoves(
  service: FeService | BeService,
  machine: ObservedMachine | null,
): readonly DataMove[] {
  if (machine === null) return [];

  const mounts = mountsOf(service, machine);
  return dataFoldersOf(service).flatMap(({ container, host: newFolder }) => {
    const oldFolder =
      mounts === undefined ? findDataCopyByPath(machine, newFolder)?.old_folder : mounts[container];
    if (oldFolder === undefined || oldFolder === newFolder) return [];

    const isMovedByHand = machine.folders_moved_by_hand?.includes(newFolder) === true;
    return isMovedByHand ? [] : [{ oldFolder, newFolder }];
  });
}

export const putOldFolderBack = ({ oldFolder }: DataMove): RemedyPhrase =>
  revertKey('folders', `put the old folder back: ${oldFolder}`);

/**
 * A step that renames or resets a node's data works on the folders of cluster.yaml, so the data must be there already.
 * Returns the edit that makes that true; null if no move is pending.
 */
export function revertOfPendingMove({
  service,
  machine,
}: Pick<ClusterNode, 'service' | 'machine'>): RemedyPhrase | null {
  const [move] = pendingDataMoves(service, machine);
  return move === undefined ? null : putOldFolderBack(move);
}

/**
 * Like `revertOfPendingMove`, for a step that keeps the container. Its mounts must also match in added, removed and
 * hand-moved folders.
 */
export function revertOfChangedFolders(node: ClusterNode): RemedyPhrase | null {
  const { service, container } = node;
  const differs =
    container !== null &&
    (dataFoldersOf(service).some(
      folder => container.mount_sources_by_target[folder.container] !== folder.host,
    ) ||
      undeclaredStorageFolders(service, container).length > 0);
  return (
    revertOfPendingMove(node) ?? (differs ? revertKey('folders', 'put the old folders back') : null)
  );
}

/**
 * Returns the new folders into which a person has moved the data of the node, and which its container does not mount
 * yet.
 */
export function foldersMovedByHand({
  service,
  machine,
}: Pick<ClusterNode, 'service' | 'machine'>): readonly string[] {
  if (machine?.folders_moved_by_hand === undefined) return [];

  const mounts = mountsOf(service, machine);
  return dataFoldersOf(service).flatMap(({ container, host: newFolder }) =>
    machine.folders_moved_by_hand?.includes(newFolder) === true && mounts?.[container] !== newFolder
      ? [newFolder]
      : [],
  );
}

/** Returns the copies that the container already mounts, and whose old folders have not been renamed yet. */
export function mountedDataCopies(
  service: FeService | BeService,
  machine: ObservedMachine | null,
): readonly DataFolderCopy[] {
  const mounts = machine === null ? undefined : mountsOf(service, machine);
  if (machine?.data_copies === undefined || mounts === undefined) return [];

  return dataFoldersOf(service).flatMap(({ container, host: newFolder }) =>
    mounts[container] === newFolder ? (findDataCopyByPath(machine, newFolder) ?? []) : [],
  );
}

/**
 * Whether most of the BE's data has yet to be copied to a new folder, which is done while the BE still runs. False for
 * an FE, whose metadata is always small.
 */
export const needsDataCopyBeforeRestart = ({
  service,
  machine,
}: Pick<ClusterNode, 'service' | 'machine'>): boolean =>
  service.kind === 'be' &&
  machine !== null &&
  pendingDataMoves(service, machine).some(
    ({ newFolder }) => (findDataCopyByPath(machine, newFolder)?.state ?? 'begun') === 'begun',
  );

export const findDataCopyByPath = (
  { data_copies = [] }: ObservedMachine,
  path: string,
): DataFolderCopy | undefined => data_copies.find(copy => copy.path === path);
