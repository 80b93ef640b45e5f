import { formatBytes, gibibyte } from '#compiler/base/byte-size.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { META_DISK } from '#compiler/health/frontend-checks.ts';
import { unreadNodeFacts } from '#compiler/health/health-checks.ts';
import { pendingDataMoves } from '../world/disks/data-moves.ts';
import {
  describeUnmountedFolders,
  missingMountsOf,
  PUT_FILE_THERE,
} from '../world/disks/missing-mounts.ts';
import {
  examinedFoldersOf,
  outerStateCopiesOf,
  writtenFoldersOf,
} from '../world/disks/written-folders.ts';
import { dataDisksOf } from '../world/health/health-facts.ts';
import type { Disk } from '../world/machines/observed-machine.ts';
import { isComputeService, nodeServicesOf } from '../world/nodes/placement.ts';
import {
  automaticFix,
  conditionFromShellProbes,
  fixOfHealthCheck,
  type MachineCheckInput,
  type MachineCondition,
  runCommandChange,
} from './condition.ts';

/** Prints `SOURCE FREE_KIB MOUNT` for each file system, with a semicolon behind it. */
export const LIST_DISKS_COMMAND = `df -Pk 2>/dev/null | awk 'NR > 1 { printf "%s %s %s;", $1, $4, $6 }'`;

/** `NO_DISK` matches file systems that are not on a disk, and `NOT_FOR_DATA` the mount points of the system. */
const NO_DISK = /^(tmpfs|devtmpfs|udev|shm|none|efivarfs|squashfs|\/dev\/loop\d+)$/;
const NOT_FOR_DATA = /^\/(boot|dev|proc|run|sys|snap|tmp|var\/lib\/docker)(\/|$)/;

/** Returns the free bytes of the disks that could hold data, by the place where each is mounted. */
export function parseDataDisks(printed: string): ReadonlyMap<string, number> {
  const disks = [...printed.matchAll(/(\S+) (\d+) (\/[^;]*);/g)].filter(
    ([, source = '', , mount = '']) => !NO_DISK.test(source) && !NOT_FOR_DATA.test(mount),
  );
  return new Map(disks.map(([, , free, mount = '']) => [mount, Number(free) * 1024]));
}

const MIN_STORAGE_FREE_BYTES = 20 * gibibyte;

const MIN_FREE_BYTES = gibibyte;

const MIN_FREE_INODES = 100_000;

const foldersOf = (host: CompiledHost, use: 'meta' | 'storage'): string[] =>
  writtenFoldersOf(host).flatMap(folder =>
    folder.use === use && !isComputeService(folder.service) ? folder.host : [],
  );

const describeFreeSpace = ({ address }: CompiledHost, { path, free_bytes }: Disk): string =>
  `The disk of ${path} on ${address} has ${formatBytes(free_bytes)} free.`;

/** Describes a disk of these folders with less than `floor` bytes free; false if none has, null if none was observed. */
export function describeSmallDisk(
  examined: MachineCheckInput,
  folders: readonly string[],
  floor: number,
): string | false | null {
  const disks = examined.machine.disks.filter(({ path }) => folders.includes(path));
  if (disks.length === 0) return folders.length > 0 && null;

  const full = disks.find(disk => disk.free_bytes < floor && !isCache(examined, disk));
  return full !== undefined && describeFreeSpace(examined.host, full);
}

/** Pairs each examined folder with its word in the output of `stat_of`. */
const wordsByFolder = (
  host: CompiledHost,
  printed: string,
): (readonly [path: string, word: string])[] => {
  const words = printed.split(' ');
  return examinedFoldersOf(host).map((path, index) => [path, words[index] ?? '']);
};

/** Some file systems have no fixed number of inodes, and report 0 free ones. */
const folderWithFewInodes = (host: CompiledHost, printed: string) =>
  wordsByFolder(host, printed).find(
    ([, free]) => Number(free) > 0 && Number(free) < MIN_FREE_INODES,
  );

/** Leaves out the folders inside another listed one. */
export const outermostFolders = (paths: readonly string[]): string[] =>
  paths.filter(path => !paths.some(parent => path.startsWith(`${parent}/`)));

/** @param printed the mode of SELinux, then the label of each folder */
function unlabelledFolders(host: CompiledHost, printed: string): string[] {
  const labels = wordsByFolder(host, printed.replace(/^\S* ?/, ''));
  return outermostFolders(
    labels.flatMap(([path, label]) => (label.includes(':container_file_t') ? [] : path)),
  );
}

/** Lists the folders that a deploy cannot write, without those below another listed one. */
const unwritableFolders = (
  { machine: { disks } }: MachineCheckInput,
  access: Disk['access'],
): string =>
  outermostFolders(disks.flatMap(disk => (disk.access === access ? [disk.path] : []))).join(', ');

/** Returns a shell expression that gives the mount point of the file system with this folder. */
const mountOf = (folder: string): string =>
  `"$(df -P ${shellQuote(folder)} | awk 'NR == 2 { print $6 }')"`;

/**
 * Returns true if the cache explains a full disk. From 4.0 on, a BE caches external tables on its storage disks but
 * leaves a tenth of them free, so a fuller disk is full of tablets.
 */
const isCache = (
  { fleet, machine }: MachineCheckInput,
  { free_bytes, total_bytes }: Disk,
): boolean =>
  Number(fleet.desired.version.split('.')[0]) >= 4 &&
  free_bytes >= total_bytes / 10 &&
  Object.values(machine.be).some(data => data?.storage === 'whole');

export const META_DISK_HAS_SPACE: MachineCondition = {
  name: 'disk of the FE metadata',
  appliesTo: 'fe',
  checkedBefore: 'start',
  refusalCode: 'E_DISK_FULL',
  factCommands: null,
  findFault: ({ host: { address, fe }, machine }) => {
    const disks = fe === null ? undefined : dataDisksOf({ service: fe, machine, container: null });
    if (disks?.known !== true || disks.value.length === 0) return null;

    const trouble = META_DISK.judge?.({ ...unreadNodeFacts(address), disks });
    return trouble?.level === 'fail' && trouble.message;
  },
  whyItMatters: META_DISK.whyItMatters,
  fix: ({ host }) =>
    fixOfHealthCheck(
      META_DISK,
      `sudo du -xh --max-depth=2 "$(dirname ${shellQuote(foldersOf(host, 'meta')[0] ?? '')})" | sort -h | tail`,
    ),
};

export const STORAGE_DISKS_HAVE_SPACE: MachineCondition = {
  name: 'disks of the BE storage',
  appliesTo: 'be',
  checkedBefore: null,
  refusalCode: null,
  factCommands: null,
  findFault: examined => {
    const { host, machine } = examined;
    const mounted = foldersOf(host, 'storage').filter(
      path => !machine.unmounted_folders?.includes(path),
    );
    const areAllUnmounted = mounted.length === 0 && (machine.unmounted_folders ?? []).length > 0;
    return areAllUnmounted ? null : describeSmallDisk(examined, mounted, MIN_STORAGE_FREE_BYTES);
  },
  whyItMatters: 'A BE with a full disk loads no more data.',
  fix: {
    todo: 'Free some space or add a disk: `be: { storage: [...] }`. From StarRocks 4.0 on, `datacache/` there holds copies of external tables, and shrinks by itself',
    command: 'df -h',
  },
};

/** Returns the disk with the most free space, except the root disk, and its free bytes. */
const largestOtherDisk = (printed: string): readonly [mount: string, free: number] =>
  [...parseDataDisks(printed)]
    .filter(([mount]) => mount !== '/')
    .toSorted(([, a], [, b]) => b - a)[0] ?? ['/', 0];

/**
 * Whether this BE folder has lost its data. The planner reports such folders, because it knows if the data is needed.
 */
function hadData({ host, machine }: MachineCheckInput, path: string): boolean {
  return nodeServicesOf(host).some(service => {
    const { name, folders } = service;
    if (pendingDataMoves(service, machine).some(({ newFolder }) => newFolder === path))
      return false;

    const data = name === 'starrocks-fe' ? undefined : machine.be[name];
    const isOwnFolder = folders.some(folder => folder.host === path);
    if (data === undefined || data.joined_cluster_id === null || !isOwnFolder) return false;

    return (
      data.storage === 'empty' || data.lost_folders?.some(folder => folder.path === path) === true
    );
  });
}

const findUnmountedFolders = (
  examined: MachineCheckInput,
  isMeant: (path: string) => boolean,
): string | false => {
  const { host, machine } = examined;
  const folders = (machine.unmounted_folders ?? []).filter(
    path => isMeant(path) && !hadData(examined, path),
  );
  return folders.length > 0 && describeUnmountedFolders(host.address, folders);
};

const MOUNT_ADVICE = {
  whyItMatters:
    'Everything would go to the root disk, and be hidden as soon as that disk is mounted.',
  fix: { todo: 'Mount it, or correct /etc/fstab', command: 'sudo mount -a' },
};

export const MOUNTED_FILES_EXIST: MachineCondition = {
  name: 'files that containers mount',
  appliesTo: 'nodes',
  checkedBefore: 'start',
  refusalCode: 'E_FILE_MISSING',
  factCommands: null,
  findFault: ({ host, machine }) => {
    const missing = nodeServicesOf(host).flatMap(service =>
      missingMountsOf({ host, service, machine, container: null }),
    );
    return (
      missing.flatMap(({ kind, message }) => (kind === 'file' ? message : [])).join(' ') || false
    );
  },
  whyItMatters: 'Docker does not start a container without its files.',
  fix: { todo: PUT_FILE_THERE, command: '' },
};

export const DISK_CONDITIONS: readonly MachineCondition[] = [
  MOUNTED_FILES_EXIST,
  {
    name: 'disk of deploy_dir is mounted',
    appliesTo: 'all',
    checkedBefore: 'change',
    refusalCode: 'E_NOT_MOUNTED',
    factCommands: null,
    findFault: examined =>
      findUnmountedFolders(examined, path => path === examined.host.deploy_dir),
    ...MOUNT_ADVICE,
  },
  {
    name: 'disks for data are mounted',
    appliesTo: 'nodes',
    checkedBefore: 'start',
    refusalCode: 'E_NOT_MOUNTED',
    factCommands: null,
    findFault: examined =>
      findUnmountedFolders(examined, path => !path.startsWith(examined.host.deploy_dir)),
    ...MOUNT_ADVICE,
  },
  {
    name: 'deploy_dir can be written',
    appliesTo: 'all',
    checkedBefore: 'change',
    refusalCode: 'E_READ_ONLY',
    factCommands: null,
    findFault: examined => {
      const { host, machine } = examined;
      const folders = unwritableFolders(examined, 'forbidden');
      if (folders !== '') return `The SSH user cannot write ${folders} on ${host.address}.`;
      return machine.disks.some(({ path }) => path === host.deploy_dir) ? false : null;
    },
    whyItMatters: 'A deploy writes its files there.',
    fix: ({ host: { ssh, deploy_dir: folder } }) =>
      automaticFix('Log in as root, or set `ssh: { sudo: true }`', [
        runCommandChange('install', '-d', '-o', ssh.user, folder),
      ]),
  },
  conditionFromShellProbes({
    name: 'deploy_dir allows programs',
    appliesTo: 'all',
    checkedBefore: null,
    refusalCode: null,
    factCommands: { mount_options: 'mount_options_of "$deploy_dir"' },
    findFault: ({ mount_options: options }, { host }) =>
      options.split(',').includes('noexec') &&
      `The file system of ${host.deploy_dir} on ${host.address} is mounted with noexec.`,
    whyItMatters: 'Scripts there cannot be started.',
    fix: ({ host }) => ({
      todo: 'Mount it without noexec, also in /etc/fstab',
      command: `sudo mount -o remount,exec ${mountOf(host.deploy_dir)}`,
    }),
  }),
  META_DISK_HAS_SPACE,
  STORAGE_DISKS_HAVE_SPACE,
  {
    name: 'disks of logs, caches and spilled rows',
    appliesTo: 'nodes',
    checkedBefore: null,
    refusalCode: null,
    factCommands: null,
    findFault: ({ host, machine }) => {
      // The checks above report the disks of data, with higher limits.
      const dataFolders = [...foldersOf(host, 'meta'), ...foldersOf(host, 'storage')];
      const dataMounts = machine.disks.flatMap(({ path, mount_point }) =>
        dataFolders.includes(path) ? (mount_point ?? []) : [],
      );
      const otherDisks = machine.disks.filter(
        ({ path, mount_point = '' }) =>
          !dataFolders.includes(path) && !dataMounts.includes(mount_point),
      );

      const full = otherDisks.find(
        ({ free_bytes, total_bytes }) => total_bytes > 0 && free_bytes < MIN_FREE_BYTES,
      );
      return full !== undefined && describeFreeSpace(host, full);
    },
    whyItMatters: 'On a full disk, logs end and queries that spill fail.',
    fix: {
      todo: 'Free some space, or name a larger disk under `folders` or in `cn.cache`',
      command: 'df -h',
    },
  },
  conditionFromShellProbes({
    name: 'data is not on a small root disk',
    appliesTo: 'be',
    checkedBefore: null,
    refusalCode: null,
    factCommands: { data_disks: LIST_DISKS_COMMAND },
    findFault: ({ data_disks }, { host, machine }) => {
      const rootDisk = machine.disks.find(
        ({ path, mount_point }) => mount_point === '/' && foldersOf(host, 'storage').includes(path),
      );
      if (rootDisk === undefined || host.root_disk === true) return false;

      const [mount, free] = largestOtherDisk(data_disks);
      const isMuchLarger = free >= Math.max(2 * rootDisk.free_bytes, MIN_STORAGE_FREE_BYTES);
      if (!isMuchLarger) return false;

      return `Data on ${host.address} goes to the root disk, with ${formatBytes(rootDisk.free_bytes)} free, and ${mount} has ${formatBytes(free)}. To use that, write \`be: { storage: [{ path: ${mount}/be }] }\`.`;
    },
    whyItMatters: 'A full root disk stops the whole machine.',
    fix: {
      todo: 'Name that folder in cluster.yaml. A deploy also copies data that is there already',
      command: 'df -h',
    },
  }),
  conditionFromShellProbes({
    name: 'inodes',
    appliesTo: 'all',
    checkedBefore: 'start',
    refusalCode: null,
    factCommands: { inodes_free: 'stat_of -fc %d "$deploy_dir" $node_folders' },
    findFault: ({ inodes_free: printed }, { host }) => {
      if (!/^\d+( \d+)*$/.test(printed)) return null;

      const [folder, freeInodes] = folderWithFewInodes(host, printed) ?? [];
      return (
        folder !== undefined &&
        `The file system of ${folder} on ${host.address} has room for ${freeInodes} more files.`
      );
    },
    whyItMatters: 'A BE keeps each tablet in many files.',
    fix: ({ host, probeAnswer }) => {
      const [folder = host.deploy_dir] =
        folderWithFewInodes(host, probeAnswer?.machineFacts['inodes_free'] ?? '') ?? [];
      return {
        todo: 'Remove files, or use a file system with more inodes',
        command: `df -i ${shellQuote(folder)}`,
      };
    },
  }),
  {
    name: 'file system is mounted read-write',
    appliesTo: 'all',
    checkedBefore: 'change',
    refusalCode: 'E_READ_ONLY',
    factCommands: null,
    findFault: examined => {
      const folders = unwritableFolders(examined, 'read-only');
      return (
        folders !== '' &&
        `${folders} on ${examined.host.address} is on a file system that is mounted read-only.`
      );
    },
    whyItMatters: 'Linux does that after disk errors.',
    fix: ({ host, machine }) => {
      const folder =
        machine.disks.find(({ access }) => access === 'read-only')?.path ?? host.deploy_dir;
      return {
        todo: 'See `dmesg` there for disk errors, and mount it read-write',
        command: `sudo mount -o remount,rw ${mountOf(folder)}`,
      };
    },
  },
  conditionFromShellProbes({
    name: 'file system',
    appliesTo: 'nodes',
    checkedBefore: null,
    refusalCode: null,
    factCommands: { file_system: 'stat_of -fc %T "$deploy_dir" $node_folders' },
    findFault: ({ file_system: printed }, { host }) => {
      const isTested = (type: string): boolean => /^(ext2\/ext3|ext4|xfs|)$/.test(type);
      const [folder, fileSystem] =
        wordsByFolder(host, printed).find(([, type]) => !isTested(type)) ?? [];
      return folder !== undefined && `${folder} on ${host.address} is on ${fileSystem}.`;
    },
    whyItMatters: 'StarRocks is tested on ext4 and xfs.',
    fix: { todo: 'Put the data on ext4 or xfs', command: 'lsblk -f' },
  }),
  conditionFromShellProbes({
    name: 'SELinux',
    appliesTo: 'all',
    checkedBefore: null,
    refusalCode: null,
    factCommands: { selinux: 'selinux_of "$deploy_dir" $node_folders' },
    findFault: ({ selinux: printed }, { host }) =>
      /^enforcing/i.test(printed) &&
      unlabelledFolders(host, printed).length > 0 &&
      `SELinux is enforcing on ${host.address}.`,
    whyItMatters: 'Containers can only write folders with the label container_file_t.',
    fix: ({ host, probeAnswer }) => {
      const unlabelled = unlabelledFolders(host, probeAnswer?.machineFacts['selinux'] ?? '');
      const folders = [...unlabelled, ...outerStateCopiesOf(host)].map(shellQuote).join(' ');
      return {
        todo: 'Give them that label',
        command: `sudo mkdir -p ${folders} && sudo chcon -Rt container_file_t ${folders}`,
      };
    },
  }),
];
