import { shortIpv6, splitPort } from '#compiler/contract/address.ts';
import { DeployError } from '../error.ts';

const QUERY_PORT = 9030;

/**
 * Reads `ADDRESS` or `ADDRESS:QUERY_PORT`. An IPv6 address needs brackets if a port follows.
 * @throws DeployError E_ADDRESS
 */
export function parseFeAddress(given: string): { readonly host: string; readonly query_port: number } {
  const { host: written, port = QUERY_PORT } = splitPort(given.trim());
  const host = /^[A-Za-z0-9][\w.-]*$/.test(written) ? written : shortIpv6(written.replace(/^\[(.*)\]$/, '$1'));
  const query_port = Number(port);
  if (host !== undefined && query_port > 0 && query_port < 65_536) return { host, query_port };
  throw new DeployError({
    code: 'E_ADDRESS',
    message: `${JSON.stringify(given)} is not the address of an FE.`,
    hint: `Write an address or a name, and the query_port where it is not ${QUERY_PORT}: 10.0.0.11 or 10.0.0.11:9030.`,
  });
}
