import type { FirewallSettings } from '../contract/cluster-json.ts';
import { parseNetwork } from '../contract/network.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { booleanValue, childNode, type Located } from '../source/node.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Returns the settings of the packet filter; null for `firewall: false`. */
export function firewallOf({ root, firewall }: UnvalidatedCluster): FirewallSettings | null {
  const written = childNode(root, 'firewall');
  if (booleanValue(written)?.value === false) return null;

  const ranges = firewall.allow.flatMap(entry => parseNetwork(entry?.value ?? '')?.range ?? []);
  return { allow: [...new Set(ranges)], ...(written === undefined && { by_default: true }) };
}

export const checkFirewall = ({ firewall }: UnvalidatedCluster): ClusterYamlFinding[] =>
  firewall.allow.flatMap(entry => (entry === undefined ? [] : checkAllowedRange(entry)));

function checkAllowedRange({ value, at }: Located<string>): ClusterYamlFinding[] {
  const refuse = (why: string, hint: string): ClusterYamlFinding[] => [
    { code: 'E_FIREWALL_ALLOW', at, message: `\`firewall.allow\` has ${value}, ${why}.`, hint },
  ];

  const network = parseNetwork(value);
  if (network === undefined)
    return refuse(
      'which is neither an IP address nor a range',
      'Write an address such as 10.0.5.7, or a range such as 10.0.5.0/24. A packet filter knows no host names.',
    );

  if (network.isExact) return [];
  return refuse(
    'which may mean one machine or its whole network',
    `Write ${network.address} for the machine, or ${network.range} for the network.`,
  );
}
