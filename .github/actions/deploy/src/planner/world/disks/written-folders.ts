/** The folders to which the nodes of a machine write. Observations, the checks of disks and `destroy` all read this list. */

import type {
  BeService,
  CompiledHost,
  FeService,
  MountedFolder,
} from '#compiler/contract/cluster-json.ts';
import type { ObservedMachine } from '../machines/observed-machine.ts';
import { hasWholeFolders } from '../nodes/node-state.ts';
import { nodeServicesOf } from '../nodes/placement.ts';

const WRITTEN_USES = ['meta', 'storage', 'spill', 'log'] as const;
export type WrittenUse = (typeof WRITTEN_USES)[number];

export interface WrittenFolder extends MountedFolder {
  readonly use: WrittenUse;
  readonly service: FeService | BeService;
}

export const writtenFoldersOf = (host: CompiledHost): WrittenFolder[] =>
  nodeServicesOf(host).flatMap(service =>
    WRITTEN_USES.flatMap(use =>
      service.folders.flatMap(folder => (folder.use === use ? { ...folder, use, service } : [])),
    ),
  );

export const isInDeployDir = ({ deploy_dir }: CompiledHost, path: string): boolean =>
  path.startsWith(`${deploy_dir}/`);

/** Returns the small folders beside data on other disks, in which nodes keep a second copy of their state. */
export const outerStateCopiesOf = (host: CompiledHost): string[] =>
  nodeServicesOf(host).flatMap(({ folders }) =>
    folders.flatMap(({ use, host: path }) =>
      use === 'state-copy' && !isInDeployDir(host, path) ? path : [],
    ),
  );

/** Returns the folders whose disks are examined, `deploy_dir` first. It stands for the logs in it. */
export const examinedFoldersOf = (host: CompiledHost): string[] => [
  host.deploy_dir,
  ...writtenFoldersOf(host).flatMap(({ use, host: path }) =>
    use === 'log' && isInDeployDir(host, path) ? [] : path,
  ),
];

/** Returns the folders that a deploy is about to give to a node: added or moved ones, and all those of a new node. */
export const newFoldersOf = (host: CompiledHost, machine: ObservedMachine): WrittenFolder[] =>
  writtenFoldersOf(host).filter(({ service, host: path }) => {
    const containers = [...machine.containers, ...machine.hand_made_containers];
    const container = containers.find(candidate => candidate.service === service.name);
    if (container === undefined) return !hasRunBefore(service, machine);

    const isMounted = Object.values(container.mount_sources_by_target).includes(path);
    return !isMounted && machine.folders_moved_by_hand?.includes(path) !== true;
  });

/** A node's env file moves into place with its first container, and stays when that container is removed. */
const hasRunBefore = (service: FeService | BeService, machine: ObservedMachine): boolean =>
  machine.file_hashes[`${service.name}.env`] !== undefined || hasWholeFolders({ machine, service });

/**
 * Whether the folder is on the root disk without `root_disk: true`, so that its disk may just be unmounted. False if
 * /etc/fstab shows that for certain, which has its own refusal.
 */
export const isOnRootDiskUnasked = (
  { root_disk }: CompiledHost,
  { disks, unmounted_folders = [] }: ObservedMachine,
  folder: string,
): boolean =>
  root_disk !== true &&
  !unmounted_folders.includes(folder) &&
  disks.some(({ path, mount_point }) => path === folder && mount_point === '/');
