/** Conditions of the folders that a deploy is about to use for the first time. */
import { joinWithAnd, plural } from '#compiler/base/message-text.ts';
import { pendingDataMoves } from '../world/disks/data-moves.ts';
import {
  examinedFoldersOf,
  isInDeployDir,
  isOnRootDiskUnasked,
  newFoldersOf,
  type WrittenFolder,
} from '../world/disks/written-folders.ts';
import { nodeServicesOf } from '../world/nodes/placement.ts';
import {
  conditionFromShellProbes,
  type MachineCheckInput,
  type MachineCondition,
} from './condition.ts';

/** Leaves out the targets of moves: rules/disks/move-data.ts refuses those that hold other files. */
function addedFolders({ host, machine }: MachineCheckInput): WrittenFolder[] {
  const moves = nodeServicesOf(host).flatMap(service => pendingDataMoves(service, machine));
  return newFoldersOf(host, machine).filter(folder =>
    moves.every(({ newFolder }) => newFolder !== folder.host),
  );
}

/** Counts the other machines with a disk for this folder; 0 unless they are most of those that have the folder. */
function countMachinesWithDisk({ host, fleet }: MachineCheckInput, path: string): number {
  const mounts = [...fleet.machines].flatMap(([address, { disks }]) =>
    address === host.address ? [] : (disks.find(disk => disk.path === path)?.mount_point ?? []),
  );
  const mounted = mounts.filter(mount => mount !== '/').length;
  return mounted > mounts.length / 2 ? mounted : 0;
}

/**
 * Returns the new folders that may be on the root disk by mistake. Logs and `deploy_dir` are usually there, so they
 * count only if other machines have a disk for them.
 */
function foldersOnRootDisk(
  examined: MachineCheckInput,
): { readonly path: string; readonly machinesWithDisk: number }[] {
  const { host, machine } = examined;
  if (machine.disks.every(({ mount_point }) => mount_point !== '/')) return [];

  return newFoldersOf(host, machine).flatMap(({ use, host: path }) => {
    if (!isOnRootDiskUnasked(host, machine, path)) return [];

    const machinesWithDisk = countMachinesWithDisk(examined, path);
    const isUsuallyOnRootDisk = use === 'log' || isInDeployDir(host, path);
    return machinesWithDisk === 0 && isUsuallyOnRootDisk ? [] : { path, machinesWithDisk };
  });
}

const NOT_ON_ROOT_DISK: MachineCondition = {
  name: 'new folders are not on the root disk',
  appliesTo: 'nodes',
  checkedBefore: 'start',
  refusalCode: examined =>
    foldersOnRootDisk(examined).some(({ machinesWithDisk }) => machinesWithDisk > 0)
      ? 'E_NOT_MOUNTED'
      : null,
  factCommands: null,
  findFault: examined => {
    const folders = foldersOnRootDisk(examined);
    const lackingDisk = folders.filter(({ machinesWithDisk }) => machinesWithDisk > 0);
    const paths = (lackingDisk.length > 0 ? lackingDisk : folders).map(({ path }) => path);

    const unlike =
      lackingDisk[0] === undefined
        ? ''
        : `, unlike on ${plural(lackingDisk[0].machinesWithDisk, 'other machine')}`;
    const are = paths.length === 1 ? 'is' : 'are';
    return (
      paths.length > 0 &&
      `${joinWithAnd(paths)} on ${examined.host.address} ${are} on the root disk${unlike}.`
    );
  },
  whyItMatters:
    'A full root disk stops the whole machine, and a disk that is mounted later hides the data.',
  fix: {
    todo: 'If a disk belongs there, mount it before the node starts. Otherwise, write `root_disk: true` for this host',
    command: '',
  },
};

const MAX_NAMED = 3;

/** Whether the machine has nothing of this cluster yet, so that all in `deploy_dir` is somebody else's. */
const isNewMachine = ({ machine }: MachineCheckInput): boolean =>
  machine.last_deploy === null &&
  machine.hand_made_containers.length === 0 &&
  machine.fe.metadata === 'empty';

const HOLD_NO_OTHER_FILES = conditionFromShellProbes({
  name: 'new folders hold no other files',
  appliesTo: 'all',
  checkedBefore: 'start',
  refusalCode: null,
  factCommands: { folder_entries: `entries_of ${MAX_NAMED + 1} "$deploy_dir" $node_folders` },
  findFault: ({ folder_entries: printed }, examined) => {
    const { host } = examined;
    const added = addedFolders(examined).flatMap(({ host: path }) =>
      isInDeployDir(host, path) ? [] : path,
    );
    const listings = `/${printed}`.split(/\/\.(?=\/)/).slice(1);

    const faults = examinedFoldersOf(host).flatMap((path, index) => {
      const names = listings[index]?.split('/').filter(Boolean).toSorted() ?? [];
      const isNew = path === host.deploy_dir ? isNewMachine(examined) : added.includes(path);
      const shown = [...names.slice(0, MAX_NAMED), ...(names.length > MAX_NAMED ? ['more'] : [])];
      return isNew && names.length > 0
        ? `${path} on ${host.address} already holds ${joinWithAnd(shown)}.`
        : [];
    });
    return faults.length > 0 && faults.join(' ');
  },
  whyItMatters:
    'Nodes delete files in subfolders whose names they use too, such as `tmp`, and `rejoin` moves all aside.',
  fix: {
    todo: 'Give the cluster a folder of its own in cluster.yaml, such as a subfolder',
    command: '',
  },
});

export const NEW_FOLDER_CONDITIONS: readonly MachineCondition[] = [
  NOT_ON_ROOT_DISK,
  HOLD_NO_OTHER_FILES,
];
