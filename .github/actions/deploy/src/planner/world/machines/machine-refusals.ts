/**
 * Tells which operations a machine refuses, as the scripts in `remote/machine/` do. It covers the refusals that follow
 * from an observation. It leaves out those that only an attempt shows, such as a disk that fills during a copy.
 */

import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import { findDataCopyByPath, pendingDataMoves } from '../disks/data-moves.ts';
import {
  declaredHostAt,
  type MachineOperation,
  machineOperationDefinition,
} from '../machine-operations.ts';
import { mayHaveProcess } from '../nodes/node-state.ts';
import { allServicesOf, nodeServicesOf } from '../nodes/placement.ts';
import { type Operation, operationText } from '../operation.ts';
import { findReachedMachine, type World } from '../world.ts';
import { type Container, handMadeContainerOf, type ObservedMachine } from './observed-machine.ts';

/** Plays the operations in order, and describes the first one that its machine refuses; null if there is none. */
export function firstRefusedOperation(
  operations: readonly Operation[],
  desired: ClusterJson,
  world: World,
): string | null {
  const changed = new Map<string, ObservedMachine>();

  for (const operation of operations) {
    if (operation.kind === 'sql') continue;
    const refused = (reason: string): string =>
      `${operation.host} would refuse ${operationText(operation)}: ${reason}`;

    const machine = changed.get(operation.host) ?? findReachedMachine(world.hosts, operation.host);
    if (machine === undefined) return refused('it cannot be reached');
    const reason = whyRefused(machine, operation, desired);
    if (reason !== null) return refused(reason);

    changed.set(
      operation.host,
      machineOperationDefinition(operation).machineAfter(machine, operation, desired),
    );
  }

  return null;
}

type OperationOf<Kind> = Extract<MachineOperation, { readonly kind: Kind }>;

function whyRefused(
  machine: ObservedMachine,
  operation: MachineOperation,
  desired: ClusterJson,
): string | null {
  const container = containerOf(
    machine,
    'service' in operation ? operation.service : 'starrocks-fe',
  );

  switch (operation.kind) {
    case 'activate':
      return whyNotActivated(machine, operation, desired);
    case 'recreate':
      return machine.image_ids_by_reference[operation.image] ? null : 'its image was not pulled';
    case 'refresh':
      return whyUploadIsMissing(machine, operation, desired);
    case 'adopt':
      return (
        whyHandMadeContainerDiffers(machine, operation) ??
        whyUploadIsMissing(machine, operation, desired)
      );
    case 'announce':
      return whyProcessDiffers(container, operation);
    case 'settle':
      return (
        whyProcessDiffers(container, operation) ??
        (operation.expected_digest === operation.digest
          ? null
          : whyUploadIsMissing(machine, operation, desired))
      );
    case 'decline':
    case 'limitMemory':
    case 'restart':
    case 'restoreFile':
      return whyContainerDiffers(container, operation);
    case 'stop':
    case 'copyMetadata':
      return whyRunningContainerDiffers(container, operation);
    case 'moveData':
      return (
        whyRunningContainerDiffers(container, operation) ??
        whyFirstCopyIsMissing(machine, operation)
      );
    case 'leaveData':
      return whyOldFolderIsNeeded(machine, operation);
    case 'removeContainer':
      return container === undefined
        ? null
        : (whyContainerMustStop(container) ?? whyContainerDiffers(container, operation));
    case 'asideMetadata':
    case 'asideStorage':
    case 'forgetDisks':
      return whyContainerMustStop(container);
    case 'claimFolders':
      return runs(container) ? null : 'its container does not run';
    case 'writeRecovery':
      return machine.fe.metadata === 'empty' ? 'it has no metadata' : null;
    case 'reboot':
      return machine.reboot_phase === 'due' ? null : 'no reboot is planned';
    case 'fallBack':
    case 'stage':
    case 'pull':
    case 'askRelease':
    case 'writeFilter':
    case 'writeState':
    case 'writeRecord':
    case 'writeMetricsLogin':
    case 'writeLoads':
    case 'closeFolders':
    case 'retire':
    case 'copyData':
    case 'tryVolume':
    case 'planReboot':
    case 'awaitInhibitors':
    case 'runCommand':
    case 'endReboot':
      return null;
  }
}

function whyNotActivated(
  machine: ObservedMachine,
  operation: OperationOf<'activate'>,
  desired: ClusterJson,
): string | null {
  const { service, digest } = operation;
  const host = declaredHostAt(desired, operation.host);
  const container = containerOf(machine, service);
  const isActiveAlready =
    container?.digest === digest && runs(container) && container.is_adopted !== true;
  if (isActiveAlready) return null;
  if (handMadeContainerOf(machine, service) !== null) return 'a person has made its container';

  const node = nodeServicesOf(host).find(({ name }) => name === service);
  const uncopied = (node === undefined ? [] : pendingDataMoves(node, machine)).find(
    ({ newFolder }) => findDataCopyByPath(machine, newFolder)?.state !== 'whole',
  );
  if (uncopied !== undefined) return `${uncopied.newFolder} holds no whole copy of its data`;

  const image = allServicesOf(host).find(({ name }) => name === service)?.image ?? '';
  return (
    (container?.digest === digest ? null : whyContainerDiffers(container, operation)) ??
    whyUploadIsMissing(machine, operation, desired) ??
    (machine.image_ids_by_reference[image] ? null : 'its image was not pulled')
  );
}

const containerOf = (
  { containers }: ObservedMachine,
  service: ServiceName,
): Container | undefined => containers.find(container => container.service === service);

const runs = (container: Container | undefined): boolean =>
  mayHaveProcess({ container: container ?? null });

const whyContainerMustStop = (container: Container | undefined): string | null =>
  runs(container) ? 'its container runs' : null;

const whyUploadIsMissing = (
  machine: ObservedMachine,
  { host }: MachineOperation,
  desired: ClusterJson,
): string | null =>
  machine.staged_digests.includes(declaredHostAt(desired, host).digest)
    ? null
    : 'the files were not uploaded';

const OTHER_CONTAINER = 'its container is not the expected one';

interface ExpectedContainer {
  readonly expected_digest: string | null;
}

const whyContainerDiffers = (
  container: Container | undefined,
  { expected_digest }: ExpectedContainer,
): string | null => ((container?.digest ?? null) === expected_digest ? null : OTHER_CONTAINER);

const whyRunningContainerDiffers = (
  container: Container | undefined,
  expected: ExpectedContainer,
): string | null => (runs(container) ? whyContainerDiffers(container, expected) : null);

const whyHandMadeContainerDiffers = (
  machine: ObservedMachine,
  { container_id }: OperationOf<'adopt'>,
): string | null =>
  machine.hand_made_containers.some(({ id }) => id === container_id) ? null : OTHER_CONTAINER;

const whyProcessDiffers = (
  container: Container | undefined,
  operation: OperationOf<'announce' | 'settle'>,
): string | null =>
  whyContainerDiffers(container, operation) ??
  (container?.started_at === operation.started_at ? null : 'its process has started again');

const whyFirstCopyIsMissing = (
  machine: ObservedMachine,
  { service, folders }: OperationOf<'moveData'>,
): string | null =>
  service !== 'starrocks-fe' &&
  folders.some(({ newFolder }) => findDataCopyByPath(machine, newFolder) === undefined)
    ? 'its data was not copied first'
    : null;

function whyOldFolderIsNeeded(
  machine: ObservedMachine,
  { service, copies }: OperationOf<'leaveData'>,
): string | null {
  const container = containerOf(machine, service);
  if (container === undefined) return OTHER_CONTAINER;

  const oldFolders = copies.map(({ path }) => findDataCopyByPath(machine, path)?.old_folder);
  const usedFolder = Object.values(container.mount_sources_by_target).find(folder =>
    oldFolders.includes(folder),
  );
  return usedFolder === undefined ? null : `${usedFolder} is still in use`;
}
