import type { BeIndex, MountedFolder, ServiceName } from '../contract/cluster-json.ts';
import type { Be, Host } from '../model/cluster.ts';

/** The folder of StarRocks in its images. */
export const STARROCKS_ROOT = '/opt/starrocks';

/** STARROCKS_HOME of a service, in its container. */
export const starRocksHome = (kind: 'fe' | 'be'): string => `${STARROCKS_ROOT}/${kind}`;

/** Path in the container of a BE's own folder for spilled data. */
export const BE_SPILL_MOUNT = `${STARROCKS_ROOT}/be/spill`;

/** Returns the Compose service name of a BE instance: `starrocks-be`, `starrocks-be-1` and so on, or `starrocks-cn`. */
export function beServiceName(index: BeIndex): ServiceName {
  if (index === 'cn') return 'starrocks-cn';
  return index === 0 ? 'starrocks-be' : `starrocks-be-${index}`;
}

/** `be`, `be-1` …, `cn`: the name of a BE's folders under conf/, log/ and data/. */
export const beFolderName = (index: BeIndex): string =>
  beServiceName(index).replace('starrocks-', '');

/** The folder in state/ in which the start script of a BE or a compute node keeps its records. */
export const beStateFolderName = (index: BeIndex): string =>
  index === 'cn' ? 'be-cn' : beFolderName(index);

/**
 * The place of state/ in a container. A node gets only its own folders of it, because the others hold the secrets of
 * other nodes, and the records that runs trust. Containers from 0.11.0 and earlier mount all of it.
 */
export const STATE_MOUNT = `${STARROCKS_ROOT}/run/state`;

/** Tells whether a path in the folder of a host is the conf file of an FE, a BE or a compute node. */
export const isConfFile = (path: string): boolean => /^conf\/[^/]+\/(fe|be|cn)\.conf$/.test(path);

/** `BE`, `BE_1` …, `CN`: the prefix of a BE's variables in .env. */
export const beEnvPrefix = (index: BeIndex): string =>
  beFolderName(index).toUpperCase().replace('-', '_');

/** Path in the container of a BE's n-th storage folder, from 0. */
export const storageContainerPath = (position: number): string =>
  `${STARROCKS_ROOT}/be/storage${position === 0 ? '' : `-${position}`}`;

/** Path on the machine of a storage folder, as Compose needs it: relative to the host's folder, or absolute. */
export const storageHostPath = (be: Be, position: number): string =>
  be.storage[position]?.path ?? `./data/${beFolderName(be.index)}/storage`;

/**
 * Returns the folder for a second copy of the node's state/ folder, which records the cluster that the node belongs to.
 * The copy is beside the data folder, so that it survives the loss of the system disk.
 */
export const nodeStateBackupFolder = (data: string): string => `${data}.state`;

export const beStateBackupHostPath = (be: Be): string =>
  be.storage[0]?.path == null
    ? `./data/${beFolderName(be.index)}/state`
    : nodeStateBackupFolder(be.storage[0].path);

/** Returns the paths on the machine from which an FE's metadata, state copy and log folders are mounted. */
export const feMountSources = ({
  folders: { fe_meta, fe_log },
}: Host): Readonly<Record<'meta' | 'state' | 'log', string>> => ({
  meta: fe_meta ?? './data/fe/meta',
  state: fe_meta === null ? './data/fe/state' : nodeStateBackupFolder(fe_meta),
  log: fe_log ?? './log/fe',
});

export const beLogHostPath = ({ folders, index }: Be): string =>
  folders.log ?? `./log/${beFolderName(index)}`;

const onMachine = (host: Host, source: string): string =>
  source.startsWith('./') ? `${host.deploy_dir}/${source.slice(2)}` : source;

export function feMountedFolders(host: Host): MountedFolder[] {
  const sources = feMountSources(host);
  return [
    { use: 'meta', host: onMachine(host, sources.meta), container: `${STARROCKS_ROOT}/fe/meta` },
    { use: 'log', host: onMachine(host, sources.log), container: `${STARROCKS_ROOT}/fe/log` },
    { use: 'conf', host: onMachine(host, './conf/fe'), container: `${STARROCKS_ROOT}/run/conf/fe` },
    { use: 'scripts', host: onMachine(host, './run/bin'), container: `${STARROCKS_ROOT}/run/bin` },
    { use: 'state', host: onMachine(host, './state/fe'), container: `${STATE_MOUNT}/fe` },
    {
      use: 'state-copy',
      host: onMachine(host, sources.state),
      container: `${STARROCKS_ROOT}/run/state-copy`,
    },
  ];
}

export function beMountedFolders(host: Host, be: Be): MountedFolder[] {
  const folder = beFolderName(be.index);
  const state = beStateFolderName(be.index);
  const storage = be.storage.map(
    (_, position): MountedFolder => ({
      use: 'storage',
      host: onMachine(host, storageHostPath(be, position)),
      container: storageContainerPath(position),
    }),
  );
  const spill: MountedFolder[] =
    be.folders.spill === null
      ? []
      : [{ use: 'spill', host: be.folders.spill, container: BE_SPILL_MOUNT }];

  return [
    ...storage,
    ...spill,
    { use: 'log', host: onMachine(host, beLogHostPath(be)), container: `${STARROCKS_ROOT}/be/log` },
    {
      use: 'conf',
      host: onMachine(host, `./conf/${folder}`),
      container: `${STARROCKS_ROOT}/run/conf/be`,
    },
    { use: 'scripts', host: onMachine(host, './run/bin'), container: `${STARROCKS_ROOT}/run/bin` },
    {
      use: 'state',
      host: onMachine(host, `./state/${state}`),
      container: `${STATE_MOUNT}/${state}`,
    },
    {
      use: 'state-copy',
      host: onMachine(host, beStateBackupHostPath(be)),
      container: `${STARROCKS_ROOT}/run/state-copy`,
    },
  ];
}
