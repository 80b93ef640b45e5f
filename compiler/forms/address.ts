import { isIpv4, shortIpv6, splitPort } from '../contract/address.ts';
import { withoutZeros } from '../rules/address-slip.ts';
import { isAddress } from '../rules/addresses.ts';
import { definitions, keys } from '../schema/cluster-yaml.ts';

/** Ports that a machine of the cluster has anyway, and that `SHOW BACKENDS` and others print behind its address. */
const usual: ReadonlySet<number> = new Set([
  ...Object.values(definitions).flatMap(one =>
    'default' in one && typeof one.default === 'number' ? [one.default] : [],
  ),
  ...Object.values(keys.monitoring.properties.ports.properties).map(port => port.default),
]);

/**
 * Finds the IP address in a text that holds nothing else of importance: zeros in front of its numbers, the prefix of its
 * network, brackets, the usual port of a service, quotes, or what separates the entries of a list.
 * @returns undefined if it is not clear which machine the text names
 */
export function addressIn(text: string): string | undefined {
  const bare = text
    .trim()
    .replace(/^["']+|["',;]+$/g, '')
    .replace(/:[\da-f]*:/i.test(text) ? /\/(\d{1,2}|1[0-2]\d)$/ : /\/\d{1,2}$/, '');
  const { host, port } = splitPort(bare.replaceAll(/^http:\/\/|\/$/g, ''));
  if (port !== undefined && !usual.has(Number(port))) return undefined;
  const ipv6 = shortIpv6(/^\[.*\]$/.test(host) ? host.slice(1, -1) : bare);
  if (ipv6 !== undefined) return isAddress(ipv6) ? ipv6 : undefined;
  const address = withoutZeros(host);
  return isIpv4(address) ? address : undefined;
}
