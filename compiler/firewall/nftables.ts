import { isIpv6 } from '../contract/address.ts';
import type { ClusterJson } from '../contract/cluster-json.ts';
import { ADMISSION_KEYS, admissionsOf } from './admissions.ts';
import {
  declaredMemberAddresses,
  type FilterRules,
  type PortWithoutLogin,
  portsOfClients,
  portsOpenedBy,
  portsWithoutLogin,
  sortedIpAddresses,
} from './filter-rules.ts';

export const FIREWALL_FILE = 'firewall.nft';

/**
 * The sets that remember callers, each with its time. Eight days also show a weekly job. A full set takes no new caller,
 * so `latest` has all callers once more, and empties itself soon.
 */
const TIMEOUTS_BY_SET = { refused: '8d', seen: '8d', latest: '1h' };

const FAMILIES = [
  { keyword: 'ip', type: 'ipv4_addr', suffix: 4, has: (address: string) => !isIpv6(address) },
  { keyword: 'ip6', type: 'ipv6_addr', suffix: 6, has: isIpv6 },
] as const;

const setOf = (values: readonly (string | number)[]): string => `{ ${values.join(', ')} }`;

/**
 * Returns the table for `nft -f`. An `accept` in it ends only this chain, so the machine's own firewall still judges the
 * packet. The refusal is a reset, which a caller notices at once.
 */
export function renderNftables(rules: FilterRules): string {
  const { closed, watched, members } = rules;
  const sets = Object.entries(TIMEOUTS_BY_SET).flatMap(([name, timeout]) =>
    FAMILIES.map(
      ({ type, suffix }) =>
        `set ${name}${suffix} { type ${type} . inet_service; size 1024; flags dynamic, timeout; timeout ${timeout}; }`,
    ),
  );

  // Each range has a rule of its own, because nftables refuses a set whose ranges overlap.
  const admissions = FAMILIES.flatMap(({ keyword, has }) => [
    ...(members.some(has)
      ? [`${keyword} saddr ${setOf(members.filter(has))} accept comment "the cluster"`]
      : []),
    ...ADMISSION_KEYS.flatMap(key => {
      const ports = portsOpenedBy(key, rules);
      return (ports.length === 0 ? [] : rules[key].filter(has)).map(
        range =>
          `${keyword} saddr ${range} tcp dport ${setOf(ports)} accept comment "firewall.${key}"`,
      );
    }),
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
    ...remember('latest', portsOpenedBy('trusted', rules)),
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
    { readonly ports: PortWithoutLogin[]; readonly addresses: string[] }
  >();
  for (const host of cluster.hosts) {
    const ports = portsWithoutLogin(cluster, host);
    const group = machinesByPorts.get(JSON.stringify(ports)) ?? { ports, addresses: [] };
    group.addresses.push(host.address);
    if (ports.length > 0) machinesByPorts.set(JSON.stringify(ports), group);
  }

  const members = sortedIpAddresses(declaredMemberAddresses(cluster));
  const tables = [...machinesByPorts.values()].map(({ ports, addresses }) => {
    const table = renderNftables({
      closed: ports.map(({ port }) => port),
      watched: [],
      members,
      ...admissionsOf(cluster.firewall),
      ...portsOfClients(ports),
    });
    return `# On ${addresses.join(', ')}\n${table}`;
  });
  return [HEADER, ...tables].join('\n');
}
