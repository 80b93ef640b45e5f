import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { KEEPALIVED, servicePlacementsOf } from '../nodes/placement.ts';
import { reachedMachines, type World } from '../world.ts';
import type { ObservedMachine } from './observed-machine.ts';

/** Returns the address, managed by keepalived, to which all clients connect; null if the cluster has none. */
export function virtualIpOf(
  hosts: readonly CompiledHost[],
): { readonly address: string; readonly port: number } | null {
  const [first] = servicePlacementsOf(hosts).tools.flatMap(
    ({ service: { moving_address: address, port } }) =>
      address === undefined ? [] : { address, port },
  );
  return first ?? null;
}

/** Returns the virtual IP, or else the first HAProxy that is not in maintenance; null if there is neither. */
export function proxyEndpointOf(hosts: readonly CompiledHost[]): ReturnType<typeof virtualIpOf> {
  const proxy = servicePlacementsOf(hosts).tools.find(
    ({ host, service }) => service.kind === 'haproxy' && !host.maintenance,
  );
  return (
    virtualIpOf(hosts) ??
    (proxy === undefined ? null : { address: proxy.host.address, port: proxy.service.port })
  );
}

/** Returns the machines that answered and have this address from keepalived. More than one is a fault. */
export const virtualIpHolders = (address: string, hosts: World['hosts']): string[] =>
  [...reachedMachines(hosts)].flatMap(([host, { keepalived }]) =>
    keepalived?.virtual_ip === address && keepalived.holds_virtual_ip ? host : [],
  );

export const runsKeepalived = ({ containers }: ObservedMachine): boolean =>
  containers.some(({ service, state }) => service === KEEPALIVED && state === 'running');

/**
 * Whether keepalived on this machine has the virtual IP, or hears from a peer that has it. If not, a run must not
 * connect to the virtual IP, because an unknown machine could get the password.
 */
export const isVirtualIpHeldByCluster = (address: string, machine: ObservedMachine): boolean =>
  runsKeepalived(machine) && machine.keepalived?.virtual_ip === address && machine.keepalived.ready;
