import { isNameAddress } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { backendPlacementOf, isComputeService, placementsOf } from './place.ts';
import { rowEndpoint } from './row.ts';
import { type BackendRow, type ClusterRows, IPV4_MAPPED_PREFIX, isBackendAt } from './world.ts';

/** Returns the IP of an address or host name, as a machine of the cluster resolves it; undefined if unknown. */
export const resolvedIpOf = ({ names = {} }: Pick<ClusterRows, 'names'>, address: string): string | undefined =>
  isNameAddress(address) ? names[address] : address.replace(IPV4_MAPPED_PREFIX, '');

/**
 * Rewrites the rows of BEs to the addresses that cluster.yaml has for their machines. StarRocks lets people register a
 * running BE under another name of its machine, and it stays the same BE with the same data. That is not true of an FE,
 * which starts only in the mode (IP or FQDN) in which it is registered.
 */
export function withDeclaredAddresses(rows: ClusterRows, hosts: readonly CompiledHost[]): ClusterRows {
  const places = placementsOf(hosts);
  const isTaken = (host: string, port: number) => rows.backends.some(row => isBackendAt(row, { host, port }));
  const backends = rows.backends.map((row): BackendRow => {
    const { host: registered, heartbeat_port: port } = row;
    if (row.computes === true || backendPlacementOf(places, row) !== undefined) return row;
    const found = places.backends.filter(
      ({ host, service }) =>
        !isComputeService(service) &&
        service.ports.heartbeat_service_port === port &&
        !isTaken(host.address, port) &&
        resolvedIpOf(rows, host.address) !== undefined &&
        resolvedIpOf(rows, host.address) === resolvedIpOf(rows, registered),
    );
    const [one, ...more] = found;
    return one === undefined || more.length > 0 ? row : { ...row, host: one.host.address, registered };
  });
  // Two rows that lead to one machine are a mistake that a person has to see.
  const owners = backends.map(rowEndpoint);
  return new Set(owners).size === owners.length ? { ...rows, backends } : rows;
}

type Address = Parameters<typeof isBackendAt>[1];

/** Returns the statement with the name by which StarRocks knows the BE. */
export function withRegisteredAddress<S extends { readonly kind: string; readonly node?: Address } & Partial<Address>>(
  statement: S,
  { backends }: Pick<ClusterRows, 'backends'>,
): S {
  const nameOf = (one: Address): string => backends.find(row => isBackendAt(row, one))?.registered ?? one.host;
  const { node, host, port } = statement;
  if (node !== undefined) return { ...statement, node: { ...node, host: nameOf(node) } };
  return host === undefined || port === undefined ? statement : { ...statement, host: nameOf({ host, port }) };
}
