import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { type BeNode, type ClusterNode, isComputeNode } from '../world/cluster-view.ts';
import { pendingDataMoves } from '../world/disks/data-moves.ts';
import type { SafetyGate } from '../world/gates/gates.ts';
import type { Container } from '../world/machines/observed-machine.ts';
import { gatesOfOperations, type Operation, sqlOperationForNode } from '../world/operation.ts';
import type { Step } from '../world/step.ts';

/** A declared service, and the container with its name on the machine. */
interface ServiceOnHost {
  readonly host: CompiledHost;
  readonly service: { readonly name: ServiceName; readonly digest: string };
  readonly container: Container | null;
}

export const nodeStep = (
  node: Pick<ServiceOnHost, 'host' | 'service'>,
  action: Step['action'],
  reason: string,
  operations: readonly Operation[],
  gates: readonly SafetyGate[] = [],
): Step => ({
  action,
  host: node.host.address,
  service: node.service.name,
  reason,
  operations,
  gates: [...gates, ...gatesOfOperations(operations)],
  outage: null,
});

/** A step about a machine as a whole, or about the cluster if `host` is null. */
export const machineStep = (
  host: string | null,
  action: Step['action'],
  reason: string,
  operations: readonly Operation[],
  gates: readonly SafetyGate[] = [],
  outage: string | null = null,
): Step => ({ action, host, service: null, reason, operations, gates, outage });

export const composeUpOperation = (
  node: ServiceOnHost,
): Extract<Operation, { readonly kind: 'activate' }> => ({
  kind: 'activate',
  host: node.host.address,
  service: node.service.name,
  expected_digest: node.container?.digest ?? null,
  digest: node.service.digest,
});

/**
 * Returns the operations that give the node its declared definition. Data that belongs in other folders moves first.
 */
export function moveDataAndComposeUpOperations(node: ClusterNode): readonly Operation[] {
  const folders = pendingDataMoves(node.service, node.machine);
  if (folders.length === 0) return [composeUpOperation(node)];

  const { host, service } = observedContainerRef(node);
  const expected_digest = node.container?.digest ?? null;
  return [{ kind: 'moveData', host, service, expected_digest, folders }, composeUpOperation(node)];
}

export const addBackendOperation = (node: BeNode): Operation =>
  sqlOperationForNode(node, isComputeNode(node) ? 'addComputeNode' : 'addBackend');

/** Identifies the observed container by its digest, so that the host can refuse any other one. */
export const observedContainerRef = (node: ServiceOnHost) => ({
  host: node.host.address,
  service: node.service.name,
  expected_digest: node.container?.digest ?? '',
});

/** Restarts the existing container, without applying any change from cluster.yaml. */
export const restartOperation = (node: ClusterNode): Operation => ({
  kind: 'restart',
  ...observedContainerRef(node),
});

export const stopOperation = (node: ServiceOnHost): Operation => ({
  kind: 'stop',
  ...observedContainerRef(node),
});

export const stopIfPresent = (node: ServiceOnHost): Operation[] =>
  node.container === null ? [] : [stopOperation(node)];

export const asideMetadataOperation = ({ host }: ServiceOnHost, reason: string): Operation => ({
  kind: 'asideMetadata',
  host: host.address,
  reason,
});

export const retireOperation = (
  node: ServiceOnHost,
  folders: readonly string[] = [],
): Operation => ({
  kind: 'retire',
  host: node.host.address,
  service: node.service.name,
  folders,
});

export const removeContainerOperation = (node: ServiceOnHost): Operation => ({
  kind: 'removeContainer',
  ...observedContainerRef(node),
});

/** Uploads the compiled folder of the host. */
export const uploadFilesOperation = ({ address, digest }: CompiledHost): Operation => ({
  kind: 'stage',
  host: address,
  digest,
});

export const pullImageOperation = ({ address }: CompiledHost, image: string): Operation => ({
  kind: 'pull',
  host: address,
  image,
});
