import { isName } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { backendAt, computes, placesOf } from './place.ts';
import { placeOf } from './row.ts';
import { type BackendRow, type ClusterRows, isAt, MAPPED } from './world.ts';

/** Returns the IP of an address or host name, as a machine of the cluster resolves it; undefined if unknown. */
export const numberOf = ({ names = {} }: Pick<ClusterRows, 'names'>, address: string): string | undefined =>
  isName(address) ? names[address] : address.replace(MAPPED, '');

/**
 * Rewrites the rows of BEs to the addresses that cluster.yaml has for their machines. StarRocks lets people register a
 * running BE under another name of its machine, and it stays the same BE with the same data. That is not true of an FE,
 * which starts only in the mode (IP or FQDN) in which it is registered.
 */
export function asDeclared(rows: ClusterRows, hosts: readonly CompiledHost[]): ClusterRows {
  const places = placesOf(hosts);
  const isTaken = (host: string, port: number) => rows.backends.some(row => isAt(row, { host, port }));
  const backends = rows.backends.map((row): BackendRow => {
    const { host: registered, heartbeat_port: port } = row;
    if (row.computes === true || backendAt(places, row) !== undefined) return row;
    const found = places.backends.filter(
      ({ host, service }) =>
        !computes(service) &&
        service.ports.heartbeat_service_port === port &&
        !isTaken(host.address, port) &&
        numberOf(rows, host.address) !== undefined &&
        numberOf(rows, host.address) === numberOf(rows, registered),
    );
    const [one, ...more] = found;
    return one === undefined || more.length > 0 ? row : { ...row, host: one.host.address, registered };
  });
  // Two rows that lead to one machine are a mistake that a person has to see.
  const owners = backends.map(placeOf);
  return new Set(owners).size === owners.length ? { ...rows, backends } : rows;
}

type Address = Parameters<typeof isAt>[1];

/** Returns the statement with the name by which StarRocks knows the BE. */
export function asRegistered<S extends { readonly kind: string; readonly node?: Address } & Partial<Address>>(
  statement: S,
  { backends }: Pick<ClusterRows, 'backends'>,
): S {
  const nameOf = (one: Address): string => backends.find(row => isAt(row, one))?.registered ?? one.host;
  const { node, host, port } = statement;
  if (node !== undefined) return { ...statement, node: { ...node, host: nameOf(node) } };
  return host === undefined || port === undefined ? statement : { ...statement, host: nameOf({ host, port }) };
}
