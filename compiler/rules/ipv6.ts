import { isIpv6, shortIpv6 } from '../contract/address.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { isAtLeast, isRelease } from '../releases/release-table.ts';
import { childNode, listItems, textValue } from '../source/node.ts';
import { isMachineAddress } from './addresses.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** The first release with IPv6 (StarRocks' manual, deployment/deploy_manually.md). */
const IPV6_SINCE = '3.3.0';

/** Refuses an IPv6 address in brackets, such as `- [fd00::1]`. People write it as in a URL, but YAML reads a list. */
export function checkBracketedIpv6({ root }: UnvalidatedCluster): ClusterYamlFinding[] {
  const places = listItems(childNode(root, 'hosts')).map(
    entry => childNode(entry, 'address') ?? entry,
  );

  return [childNode(root, 'master_host'), ...places].flatMap((node): ClusterYamlFinding[] => {
    const [firstItem, ...otherItems] = listItems(node);
    const address = shortIpv6(textValue(firstItem)?.value ?? '');
    if (node === undefined || address === undefined || otherItems.length > 0) return [];

    return [
      {
        code: 'E_ADDRESS',
        at: node.at,
        message: 'In YAML, brackets make a list.',
        hint: `Write ${address}.`,
      },
    ];
  });
}

/** Refuses what StarRocks cannot do on machines with IPv6 addresses. */
export function checkIpv6({
  hosts,
  starrocks: { version },
}: UnvalidatedCluster): ClusterYamlFinding[] {
  const isIpv6Machine = (address = ''): boolean => isMachineAddress(address) && isIpv6(address);
  if (hosts.length === 0 || !hosts.every(({ address }) => isIpv6Machine(address?.value))) return [];

  const findings: ClusterYamlFinding[] = [];
  if (version !== undefined && isRelease(version.value) && !isAtLeast(version.value, IPV6_SINCE))
    findings.push({
      code: 'E_ADDRESS_IPV6',
      at: version.at,
      message: `StarRocks ${version.value} takes no IPv6 addresses: that came with ${IPV6_SINCE}.`,
      hint: 'Choose a newer release, or write IPv4 addresses under `hosts`.',
    });

  // Refuse `labels.location`: StarRocks cannot set it for an IPv6 BE, because SystemInfoService.modifyBackendProperty
  // cuts `[fd00::1]:9050` at its first colon.
  for (const { labels } of hosts)
    if (labels.location !== undefined)
      findings.push({
        code: 'E_ADDRESS_IPV6',
        at: labels.location.at,
        message: 'StarRocks cannot set the location of a BE that has an IPv6 address.',
        hint: 'Delete `labels`, or write IPv4 addresses under `hosts`.',
      });

  return findings;
}
