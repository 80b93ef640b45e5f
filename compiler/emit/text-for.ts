import { isIpv6, isNameAddress } from '../contract/address.ts';
import names from '../scripts/by-name.sh';

type Replacements = readonly (readonly [from: string | RegExp, to: (found: string) => string])[];

const BY_NAME: Replacements = [
  ['--host_type IP', () => '--host_type FQDN'],
  ['priority_networks = ${HOST_IP}/32', () => 'priority_networks = ${HOST_ADDRESS}/32'],
  ['\nmain "$@"\n', () => `\n${names}\nmain "$@"\n`],
];

const BY_IPV6: Replacements = [
  ['priority_networks = ${HOST_IP}/32', () => 'priority_networks = ${HOST_IP}/128'],
  [/^address=.*$/m, () => "address='^[0-9a-f]{1,4}(:[0-9a-f]{0,4}){2,7}$'"],
  ['an IPv4 address', () => 'an IPv6 address'],
  // An address in front of a port, in the shell and in awk.
  [/\$(?:1|HOST_IP|FE_HOST)(?=:\$[A-Z_]+PORT)/g, address => `[${address}]`],
  ['print $1 ":" $2', () => 'print "[" $1 "]:" $2'],
  ['${HOST_IP//./-}', () => '${HOST_IP//:/-}'],
];

/**
 * Adapts a start script or conf file to a machine with a host name or an IPv6 address. The originals are written for
 * IPv4, and must stay the same for it, byte for byte.
 */
export function adaptToAddressKind(address: string, text: string): string {
  const changes = isNameAddress(address) ? BY_NAME : isIpv6(address) ? BY_IPV6 : [];
  return changes.reduce((all, [from, to]) => all.replace(from, to), text);
}
