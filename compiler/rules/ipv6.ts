import { isIpv6, shortIpv6 } from '../contract/address.ts';
import type { Finding } from '../diagnostics/finding.ts';
import { isAtLeast, isRelease } from '../releases/order.ts';
import { child, items, text } from '../source/node.ts';
import { isAddress } from './addresses.ts';
import type { Draft } from './draft.ts';

/** The first release with IPv6 (StarRocks' manual, deployment/deploy_manually.md). */
const SINCE = '3.3.0';

/** Explains `- [fd00::1]`, which people write as in a URL, and YAML reads as a list. */
export function checkBrackets({ root }: Draft): Finding[] {
  const places = items(child(root, 'hosts')).map(entry => child(entry, 'address') ?? entry);
  return [child(root, 'master_host'), ...places].flatMap((node): Finding[] => {
    const [only, ...more] = items(node);
    const address = shortIpv6(text(only)?.value ?? '');
    if (node === undefined || address === undefined || more.length > 0) return [];
    return [{ code: 'E_ADDRESS', at: node.at, message: 'In YAML, brackets make a list.', hint: `Write ${address}.` }];
  });
}

/** Refuses what StarRocks cannot do on machines with IPv6 addresses. */
export function checkIpv6({ hosts, starrocks: { version } }: Draft): Finding[] {
  const isOfIpv6 = (address = ''): boolean => isAddress(address) && isIpv6(address);
  if (hosts.length === 0 || !hosts.every(({ address }) => isOfIpv6(address?.value))) return [];
  const found: Finding[] = [];
  if (version !== undefined && isRelease(version.value) && !isAtLeast(version.value, SINCE))
    found.push({
      code: 'E_ADDRESS_IPV6',
      at: version.at,
      message: `StarRocks ${version.value} takes no IPv6 addresses: that came with ${SINCE}.`,
      hint: 'Choose a newer release, or write IPv4 addresses under `hosts`.',
    });
  // SystemInfoService.modifyBackendProperty cuts `[fd00::1]:9050` at its first colon.
  for (const { labels } of hosts)
    if (labels.location !== undefined)
      found.push({
        code: 'E_ADDRESS_IPV6',
        at: labels.location.at,
        message: 'StarRocks cannot set the location of a BE that has an IPv6 address.',
        hint: 'Delete `labels`, or write IPv4 addresses under `hosts`.',
      });
  return found;
}
