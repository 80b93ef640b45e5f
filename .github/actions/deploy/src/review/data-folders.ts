import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { abbreviateList } from '#compiler/diagnostics/counted.ts';
import type { ObservedMachine } from '../world/world.ts';

const SHOWN_FOLDERS = 3;
const GB = 1e9;

/** Describes the data folders, their disks, and the least free space; [] if there are only compute nodes. */
export function describeDataFolders(
  hosts: readonly CompiledHost[],
  machineAt: (address: string) => ObservedMachine | undefined,
): string[] {
  const storing = hosts.flatMap(storageOf);
  if (storing.length === 0) return [];
  const disks = storing.flatMap(
    ({ address, path }) => machineAt(address)?.disks.find(disk => disk.path === path) ?? [],
  );
  const folders = [...new Set(storing.map(({ folder }) => folder))];
  const mounts = new Set(disks.flatMap(({ mount }) => mount ?? []));
  const where = [...mounts].map(mount => (mount === '/' ? 'the root disk' : `the disk of ${mount}`));
  const on = where.length === 0 ? '' : `, on ${abbreviateList(where, SHOWN_FOLDERS)}`;
  const room =
    disks.length === 0 ? '' : ` (${Math.floor(Math.min(...disks.map(({ free }) => free)) / GB)} GB free, or more)`;
  return [
    `Data goes to ${abbreviateList(folders, SHOWN_FOLDERS)}${on}${room}. Another disk later means a copy of all data.`,
  ];
}

const storageOf = ({ address, deploy_dir, be }: CompiledHost) =>
  be
    .flatMap(({ index, folders }) => (index === 'cn' ? [] : folders))
    .filter(({ use }) => use === 'storage')
    .map(({ host: path }) => ({
      address,
      path,
      folder: path.startsWith(`${deploy_dir}/`) ? `${deploy_dir}/data` : path,
    }));
