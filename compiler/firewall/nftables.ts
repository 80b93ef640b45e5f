import { isIpv6 } from '../contract/address.ts';
import type { ClusterJson } from '../contract/cluster-json.ts';
import {
  declaredMemberAddresses,
  type FilterRules,
  portsWithoutLogin,
  sortedIpAddresses,
} from './filter-rules.ts';

export const FIREWALL_FILE = 'firewall.nft';

/** The filter remembers a caller for this long, so that it also shows a weekly job. */
export const REMEMBERED_DAYS = 8;

const FAMILIES = [
  { keyword: 'ip', type: 'ipv4_addr', suffix: 4, has: (address: string) => !isIpv6(address) },
  { keyword: 'ip6', type: 'ipv6_addr', suffix: 6, has: isIpv6 },
] as const;

const setOf = (values: readonly (string | number)[]): string => `{ ${values.join(', ')} }`;

/**
 * Returns the table for `nft -f`. An `accept` in it ends only this chain, so the machine's own firewall still judges the
 * packet. The refusal is a reset, which a caller notices at once.
 */
export function renderNftables({ closed, watched, members, allow }: FilterRules): string {
  const sets = ['refused', 'seen'].flatMap(name =>
    FAMILIES.map(
      ({ type, suffix }) =>
        `set ${name}${suffix} { type ${type} . inet_service; size 1024; flags dynamic, timeout; timeout ${REMEMBERED_DAYS}d; }`,
    ),
  );

  // Each range has a rule of its own, because nftables refuses a set whose ranges overlap.
  const admissions = FAMILIES.flatMap(({ keyword, has }) => [
    ...(members.some(has)
      ? [`${keyword} saddr ${setOf(members.filter(has))} accept comment "the cluster"`]
      : []),
    ...allow.filter(has).map(range => `${keyword} saddr ${range} accept comment "firewall.allow"`),
  ]);

  // A rule that cannot add to a full set ends there, so the refusal must be another rule.
  const remember = (name: string, ports: readonly number[]): string[] =>
    ports.length === 0
      ? []
      : FAMILIES.map(
          ({ keyword, suffix }) =>
            `tcp dport ${setOf(ports)} update @${name}${suffix} { ${keyword} saddr . tcp dport }`,
        );

  const chain = [
    'type filter hook input priority -1; policy accept;',
    'iifname "lo" accept',
    ...admissions,
    ...remember('seen', watched),
    ...remember('refused', closed),
    ...(closed.length === 0 ? [] : [`tcp dport ${setOf(closed)} reject with tcp reset`]),
  ];
  const table = [...sets, 'chain input {', ...chain.map(line => `  ${line}`), '}'];
  return ['table inet starrocks_ha {', ...table.map(line => `  ${line}`), '}', ''].join('\n');
}

const HEADER = `# The packet filter of each machine, compiled from cluster.yaml. A deploy adds the further addresses of the machines,
# those of machines with host names, and those of removed machines that are still members.
`;

/** Returns generated/firewall.nft, which has one table for all machines with the same ports; null without a filter. */
export function renderFirewallFile(cluster: ClusterJson): string | null {
  if (cluster.firewall === undefined) return null;

  const machinesByPorts = new Map<
    string,
    { readonly closed: number[]; readonly addresses: string[] }
  >();
  for (const host of cluster.hosts) {
    const closed = portsWithoutLogin(cluster, host).map(({ port }) => port);
    const group = machinesByPorts.get(String(closed)) ?? { closed, addresses: [] };
    group.addresses.push(host.address);
    if (closed.length > 0) machinesByPorts.set(String(closed), group);
  }

  const { allow } = cluster.firewall;
  const members = sortedIpAddresses(declaredMemberAddresses(cluster));
  const tables = [...machinesByPorts.values()].map(
    ({ closed, addresses }) =>
      `# On ${addresses.join(', ')}\n${renderNftables({ closed, watched: [], members, allow })}`,
  );
  return [HEADER, ...tables].join('\n');
}
