import { isHostNameRatherThanIp, isIpv4, shortIpv6, splitPort } from '../contract/address.ts';
import { isMachineOfNetwork } from '../contract/network.ts';
import { isMachineAddress, stripLeadingZeros } from '../rules/addresses.ts';
import { schemaDefinitions, topLevelSchemas } from '../schema/cluster-yaml.ts';

/**
 * The default ports of all services. A pasted address may end in one, as `SHOW BACKENDS` prints it, and the compiler
 * then drops the port.
 */
const DEFAULT_SERVICE_PORTS: ReadonlySet<number> = new Set([
  ...Object.values(schemaDefinitions).flatMap(definition =>
    'default' in definition && typeof definition.default === 'number' ? [definition.default] : [],
  ),
  ...Object.values(topLevelSchemas.monitoring.properties.ports.properties).map(
    port => port.default,
  ),
]);

/** Matches an address with a network prefix (`10.0.0.5/24`), or a server with an optional `http://` and port. */
const ADDRESS_FORMS =
  /^["']*(?:(?<member>[^/]+)\/(?<prefix>\d{1,3})|(?:http:\/\/)?(?<server>[^/]+?)\/?)["',;]*$/;

/**
 * Returns the host name or IP address in a text that names one machine. It drops leading zeros, a network prefix,
 * brackets, the port of a service, quotes and list separators.
 * @param ports the ports that may be dropped
 * @returns undefined if the machine is ambiguous, or if the text holds more, such as another port
 */
export function parseMachineAddress(
  text: string,
  ports: ReadonlySet<number> = DEFAULT_SERVICE_PORTS,
): string | undefined {
  if (isIpv4(text)) return text;

  const { member, prefix, server = '' } = ADDRESS_FORMS.exec(text.trim())?.groups ?? {};
  if (member !== undefined) {
    const address = normalizeIp(member);
    return address !== undefined && isMachineOfNetwork(address, Number(prefix))
      ? address
      : undefined;
  }

  const { host, port } = splitPort(server);
  if (port !== undefined && !ports.has(Number(port))) return undefined;
  return (
    normalizeIp(host) ?? (isHostNameRatherThanIp(host) && isMachineAddress(host) ? host : undefined)
  );
}

/** Like `parseMachineAddress`, but returns undefined for a host name. */
export function parseIpAddress(text: string): string | undefined {
  const machine = parseMachineAddress(text);
  return machine === undefined || isHostNameRatherThanIp(machine) ? undefined : machine;
}

function normalizeIp(host: string): string | undefined {
  const ipv6 = shortIpv6(/^\[.*\]$/.test(host) ? host.slice(1, -1) : host);
  if (ipv6 !== undefined) return isMachineAddress(ipv6) ? ipv6 : undefined;

  const address = stripLeadingZeros(host);
  return isIpv4(address) ? address : undefined;
}
