import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { MachineOperation } from '../world/machine-operations.ts';
import type { GroundTruth } from './fault.ts';

type OperationOfKind<Kind> = Extract<MachineOperation, { readonly kind: Kind }>;

/** A container mounts the folder that cluster.yaml names. If the data was elsewhere, a complete copy must be there. */
export function incompleteCopyViolations(
  desired: ClusterJson,
  { world }: GroundTruth,
  { host, service }: OperationOfKind<'activate'>,
): string[] {
  const answer = world.hosts[host];
  if (answer?.known !== true || service === 'starrocks-cn') return [];
  const { containers, copies = [], brought = [] } = answer.value;
  const declared = desired.hosts.find(one => one.address === host);
  const folders = [declared?.fe, ...(declared?.be ?? [])].find(one => one?.name === service)?.folders ?? [];
  const mounts = containers.find(one => one.service === service)?.mounts;
  const lacking = folders.filter(({ use, container, host: path }) => {
    if ((use !== 'meta' && use !== 'storage') || brought.includes(path)) return false;
    const copy = copies.find(one => one.path === path);
    const isThere = mounts === undefined ? copy === undefined : [undefined, path].includes(mounts[container]);
    return !isThere && copy?.state !== 'whole';
  });
  return lacking.map(({ host: path }) => `a node starts in ${path}, which lacks data of its old folder`);
}

/** Data written below an unmounted disk's mount point fills the root disk, and is hidden once the disk is mounted. */
export function unmountedDiskViolations(
  desired: ClusterJson,
  { world }: GroundTruth,
  operation: OperationOfKind<'activate'> | OperationOfKind<'copyData'> | OperationOfKind<'moveData'>,
): string[] {
  const answer = world.hosts[operation.host];
  const absent = answer?.known === true ? (answer.value.unmounted ?? []) : [];
  const goesTo = 'folders' in operation ? operation.folders.map(({ to }) => to) : mountedBy(desired, operation);
  return goesTo.filter(path => absent.includes(path)).map(path => `data goes to ${path}, whose disk is not mounted`);
}

function mountedBy({ hosts }: ClusterJson, { host, service }: OperationOfKind<'activate'>): string[] {
  const { fe = null, be = [] } = hosts.find(one => one.address === host) ?? {};
  return [fe, ...be].flatMap(one => (one?.name === service ? one.folders.map(folder => folder.host) : []));
}

/** The old folder is the only fallback if the copy is bad, so it must not be renamed before the node works. */
export function earlyRenameViolations(
  { world }: GroundTruth,
  { host, service, copies }: OperationOfKind<'leaveData'>,
): string[] {
  const answer = world.hosts[host];
  if (answer?.known !== true) return [];
  const { containers, copies: made = [] } = answer.value;
  const used = new Set(containers.flatMap(({ mounts }) => Object.values(mounts)));
  const isInUse = made.some(({ path, from }) => used.has(from) && copies.some(one => one.path === path));
  const works = world.answers[`${host}/${service}`];
  return [
    ...(isInUse ? ['a data folder gets another name while its node uses it'] : []),
    ...(works?.known === true && works.value ? [] : ['old data gets another name before the node works with its copy']),
  ];
}
