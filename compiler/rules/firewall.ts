import ipaddr from 'ipaddr.js';
import { isIpv4 } from '../contract/address.ts';
import type { FirewallSettings } from '../contract/cluster-json.ts';
import { type Network, parseNetwork, plainAddress, prefixOf } from '../contract/network.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import {
  ADMISSION_KEYS,
  type AdmissionKey,
  POWERS_BY_KEY,
  UNLESS_LOGIN,
} from '../firewall/admissions.ts';
import { booleanValue, childNode, type Located } from '../source/node.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** `ss` prints an IPv4 caller as `::ffff:10.0.5.7`, but its packets match only a rule for IPv4. */
function parseEntry(text: string): Network | undefined {
  const network = parseNetwork(text);
  if (network === undefined || isIpv4(network.address)) return network;

  const address = plainAddress(network.address);
  if (!isIpv4(address)) return network;
  return parseNetwork(text.includes('/') ? `${address}/${prefixOf(text) - 96}` : address);
}

/** Returns the settings of the packet filter; null for `firewall: false`. */
export function firewallOf({ root, firewall }: UnvalidatedCluster): FirewallSettings | null {
  const written = childNode(root, 'firewall');
  if (booleanValue(written)?.value === false) return null;

  const rangesOf = (key: AdmissionKey): string[] => [
    ...new Set(firewall[key].flatMap(entry => parseEntry(entry?.value ?? '')?.range ?? [])),
  ];
  return {
    ...(firewall.loaders.length > 0 && { loaders: rangesOf('loaders') }),
    allow: rangesOf('allow'),
    ...(childNode(written, 'trusted') !== undefined && { trusted: rangesOf('trusted') }),
    ...(written === undefined && { by_default: true }),
  };
}

export const checkFirewall = ({ firewall }: UnvalidatedCluster): ClusterYamlFinding[] =>
  ADMISSION_KEYS.flatMap(key =>
    firewall[key].flatMap(entry => (entry === undefined ? [] : checkEntry(key, entry))),
  );

/** No private network is wider than 10.0.0.0/8 or fc00::/7. */
const isWiderThanPrivate = ({ address, range }: Network): boolean =>
  prefixOf(range) < (isIpv4(address) ? 8 : 7);

/** No packet of a connection comes from addresses of these kinds. */
const KINDS_WITHOUT_CALLERS: readonly string[] = ['unspecified', 'broadcast', 'multicast'];

const EXAMPLES_HINT = 'Write an address such as 10.0.5.7, or a range such as 10.0.5.0/24.';

function checkEntry(key: AdmissionKey, { value, at }: Located<string>): ClusterYamlFinding[] {
  const findingOf =
    (code: ClusterYamlFinding['code']) =>
    (why: string, hint: string): ClusterYamlFinding[] => [
      { code, at, message: `\`firewall.${key}\` has ${value}, ${why}.`, hint },
    ];
  const refuse = findingOf('E_FIREWALL_ALLOW');
  const warn = findingOf('W_FIREWALL_ALLOW');

  const network = parseEntry(value);
  if (network === undefined)
    return refuse(
      'which is neither an IP address nor a range',
      `${EXAMPLES_HINT} A packet filter knows no host names.`,
    );

  const { address, range } = network;
  if (!network.isExact)
    return refuse(
      'which may mean one machine or its whole network',
      isWiderThanPrivate(network)
        ? `Write ${address} for the machine.`
        : `Write ${address} for the machine, or ${range} for the network.`,
    );

  if (isWiderThanPrivate(network))
    return warn(
      `so ${prefixOf(range) === 0 ? 'everybody' : 'much of the internet'} can ${POWERS_BY_KEY[key]}, without a login${key === 'loaders' ? ` ${UNLESS_LOGIN}` : ''}`,
      'List only the networks of your own computers.',
    );

  if (KINDS_WITHOUT_CALLERS.includes(ipaddr.parse(address).range()))
    return warn('which is the address of no computer, and admits nobody', EXAMPLES_HINT);

  // In a wide network, a machine may have such an address.
  const looksLikeNetwork = range === address && /(\.0|::)$/.test(address);
  if (!looksLikeNetwork) return [];

  const [ofNetwork, ofMachine] = isIpv4(address) ? [24, 32] : [64, 128];
  return warn(
    'which looks like a network, but admits only that one address',
    `Write the network with its prefix, such as ${address}/${ofNetwork}, or ${address}/${ofMachine} for one machine.`,
  );
}
