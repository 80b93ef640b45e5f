import { unknownWithCause } from '#compiler/base/known-or-unknown.ts';
import { compareAddresses } from '#compiler/contract/address.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { ObservedMachine } from '../machines/observed-machine.ts';
import { findReachedMachine, reachedMachines, type World } from '../world.ts';
import { isProxyOrMonitoringService } from './placement.ts';

/*
 * Finds the members of a cluster before any FE has listed them. An FE that cluster.yaml no longer has is a member until a
 * deploy drops it. But it may also have been given up while its machine was off, and then answers for an outdated
 * cluster. So it is asked only if a declared FE knows it, or if no declared FE exists yet.
 */

/** Returns the addresses of the declared FEs, and then those of the leaving FEs on these machines. */
export function frontendsToAsk(desired: ClusterJson, hosts: World['hosts']): string[] {
  const declared = declaredFrontends(desired);
  const leaving = [...reachedMachines(hosts)].flatMap(([address, machine]) =>
    !declared.includes(address) && hasFrontend(machine) && mayStillBeMember(desired, hosts, address)
      ? address
      : [],
  );
  return [...declared, ...leaving.sort(compareAddresses)];
}

/**
 * Whether an FE that cluster.yaml no longer has may be a member, by what the declared machines show. A file that keeps no
 * machine with a node may just as well describe another cluster, so the old machines are then left alone.
 */
export function mayStillBeMember(
  desired: ClusterJson,
  hosts: World['hosts'],
  address: string,
): boolean {
  const frontends = declaredFrontends(desired).map(frontend => findReachedMachine(hosts, frontend));
  // A machine keeps its records when its FE is removed, and may get a new FE later.
  const inUse = frontends.filter(
    machine => hasFrontend(machine) || machine?.fe.metadata === 'whole',
  );
  if (inUse.some(machine => machine?.fe.state.peers.includes(address))) return true;

  const areAllNew = inUse.length === 0 && !frontends.includes(undefined);
  return areAllNew && desired.hosts.some(host => hasNodes(findReachedMachine(hosts, host.address)));
}

const declaredFrontends = ({ hosts }: ClusterJson): string[] =>
  hosts.flatMap(({ address, fe }) => (fe === null ? [] : address)).sort(compareAddresses);

export const hasFrontend = (machine: ObservedMachine | undefined): boolean =>
  machine?.containers.some(({ service }) => service === 'starrocks-fe') === true;

export const hasNodes = (machine: ObservedMachine | undefined): boolean =>
  machine?.containers.some(({ service }) => !isProxyOrMonitoringService(service)) === true;

/** Stands for the members if none of the machines that were reached has an FE to ask. */
export const NO_FE_TO_ASK = unknownWithCause('not-asked', 'no FE could be asked');

export const wasNoFrontendAsked = ({ cluster }: Pick<World, 'cluster'>): boolean =>
  !cluster.known && cluster.cause === 'not-asked';

/** Begins a sentence about a cluster whose members are unknown. */
export const describeMissingLeader = (world: World): string =>
  wasNoFrontendAsked(world) ? 'No FE could be asked' : 'No leader answers';
