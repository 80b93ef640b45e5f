/** Says whether a node's machine has all that its container mounts. Health checks, diagnoses, `doctor` and plans ask here. */
import { joinWithAnd } from '#compiler/base/message-text.ts';
import { manualWay } from '#compiler/base/way-out.ts';
import type { MissingMount } from '#compiler/health/health-check.ts';
import type { ClusterNode } from '../cluster-view.ts';
import { isComputeService } from '../nodes/placement.ts';
import { isInDeployDir } from './written-folders.ts';

type NodeOnMachine = Pick<ClusterNode, 'host' | 'service' | 'machine' | 'container'>;

export const PUT_FILE_THERE =
  'Put the file there, or correct `fe_files` and `be_files` in cluster.yaml';

export const describeUnmountedFolders = (address: string, folders: readonly string[]): string =>
  `/etc/fstab on ${address} has a disk for ${folders.join(' and ')} that is not mounted.`;

/**
 * Goes through the mounts of the compiled service, and returns the missing ones, the worst first. If the node has a
 * container, only its mounts count; pass `container: null` to ask for a new one.
 */
export function missingMountsOf({
  host,
  service,
  machine,
  container,
}: NodeOnMachine): MissingMount[] {
  if (machine === null) return [];
  const { unmounted_folders = [], unmounted_scratch_folders = [], missing_files = [] } = machine;
  const unmounted = [...unmounted_folders, ...unmounted_scratch_folders];
  if (unmounted.length + missing_files.length === 0) return [];

  const isUsed = (path: string): boolean =>
    container === null || Object.values(container.mount_sources_by_target).includes(path);
  const lacksDeployDir = unmounted.includes(host.deploy_dir);
  const folders = service.folders.filter(
    ({ host: path }) =>
      unmounted.includes(path) && isUsed(path) && !(lacksDeployDir && isInDeployDir(host, path)),
  );

  const dataFolders = folders.filter(
    ({ use }) => use === 'meta' || (use === 'storage' && !isComputeService(service)),
  );
  const dataPaths = [
    ...(lacksDeployDir ? [host.deploy_dir] : []),
    ...dataFolders.map(folder => folder.host),
  ];
  const scratchPaths = folders.flatMap(folder => (dataFolders.includes(folder) ? [] : folder.host));
  const files = (service.machine_files ?? [])
    .map(file => file.host)
    .filter(path => missing_files.includes(path) && isUsed(path));

  const missing: MissingMount[] = [];
  if (dataPaths.length > 0)
    missing.push({
      kind: 'data',
      message: describeUnmountedFolders(host.address, dataPaths),
      advice: manualWay('Mount the disk, or correct /etc/fstab.', 'mount'),
    });
  if (files.length > 0)
    missing.push({
      kind: 'file',
      message: `${host.address} lacks ${joinWithAnd(files)}, which ${service.name} mounts.`,
      advice: manualWay(`${PUT_FILE_THERE}.`),
    });
  if (scratchPaths.length > 0)
    missing.push({
      kind: 'scratch',
      message: describeUnmountedFolders(host.address, scratchPaths),
      advice: manualWay(
        'Mount the disk, or correct /etc/fstab. A running node uses the disk only after a restart.',
        'mount',
      ),
    });
  return missing;
}

/** Names the files of a node that did not answer, as a clause; null if all did. A start would hang at such a file. */
export function describeHungMount({
  service,
  machine,
}: Pick<NodeOnMachine, 'service' | 'machine'>): string | null {
  const paths =
    machine?.unanswered_files?.filter(path =>
      service.machine_files?.some(file => file.host === path),
    ) ?? [];
  return paths.length === 0
    ? null
    : `${joinWithAnd(paths)} did not answer in time, so a mount may hang`;
}

/** The unmounted disk of a node's data or of `deploy_dir`. It hides the traces of earlier deploys too. */
export const missingDataDiskOf = (node: NodeOnMachine): MissingMount | undefined =>
  missingMountsOf(node).find(({ kind }) => kind === 'data');

/** Whether a node is down for another reason than somebody's stop. */
export const isKeptFromStarting = (node: NodeOnMachine): boolean =>
  node.container?.has_failed_to_start === true || missingMountsOf(node).length > 0;
