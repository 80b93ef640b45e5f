import { isHostNameRatherThanIp, isIpv6, splitPort } from '../contract/address.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import type { ClientProxy } from '../model/cluster.ts';
import { topLevelSchemas } from '../schema/cluster-yaml.ts';
import { applyDefaults } from '../schema/settings.ts';
import type { Located } from '../source/node.ts';
import {
  checkAddressIsListedInHosts,
  checkMachineAddress,
  isLoopback,
  isMachineAddress,
} from './addresses.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

const proxyHostEntry = (
  address: string,
  { clients }: UnvalidatedCluster,
): Located<string> | undefined => clients?.hosts.find(host => host?.value === address);

/** Returns the proxy that the host with this address runs for clients; null for every other host. */
export function proxyOnHost(address: string, draft: UnvalidatedCluster): ClientProxy | null {
  const { clients } = draft;
  if (clients === undefined || proxyHostEntry(address, draft) === undefined) return null;

  const { hosts, ...settings } = applyDefaults(topLevelSchemas.clients, clients);
  return { ...settings, hosts: [...new Set(hosts.flatMap(host => host ?? []))] };
}

/** Returns the ports of HAProxy on this host by name, for the check for port collisions. */
export function proxyPorts(
  address: string,
  draft: UnvalidatedCluster,
): Readonly<Record<string, Located<number>>> {
  const at = proxyHostEntry(address, draft)?.at;
  const proxy = proxyOnHost(address, draft);
  if (at === undefined || proxy === null) return {};

  return {
    port: draft.clients?.port ?? { value: proxy.port, at },
    http_port: draft.clients?.http_port ?? { value: proxy.http_port, at },
  };
}

export const checkProxy = (draft: UnvalidatedCluster): ClusterYamlFinding[] => [
  ...(draft.clients?.hosts ?? []).flatMap(host =>
    host === undefined ? [] : checkProxyHost(host, draft),
  ),
  ...checkVirtualIp(draft),
];

function checkProxyHost(entry: Located<string>, draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const { host, port } = splitPort(entry.value);
  if (port === undefined)
    return checkAddressIsListedInHosts(entry, draft, {
      code: 'E_CLIENTS_HOST',
      yamlKeyPath: 'clients.hosts',
    });

  const message = `\`clients.hosts\` has ${entry.value}, but the port is \`clients.port\`.`;
  const hint = `Write ${host} here, and \`port: ${port}\` beside \`hosts\` if no node has that port.`;
  return [{ code: 'E_CLIENTS_HOST', at: entry.at, message, hint }];
}

/** The most hosts that may share a virtual IP. Each keepalived lists all the others and sends heartbeats to each. */
const MAX_KEEPALIVED_HOSTS = 100;

function checkVirtualIp({ clients, hosts }: UnvalidatedCluster): ClusterYamlFinding[] {
  if (clients?.address === undefined) return [];

  const { value, at } = clients.address;
  // The virtual IP must have the same IP version as the hosts, because keepalived uses that version to reach its peers.
  const hasIpv6 = hosts.some(({ address }) => isIpv6(address?.value ?? ''));
  const version = hasIpv6 ? 'IPv6' : 'IPv4';
  const freeAddressHint = `Write an ${version} address of the same network that no machine has, and that DHCP gives to none.`;
  const refuse = (why: string, hint: string): ClusterYamlFinding[] => [
    { code: 'E_CLIENTS_ADDRESS', at, message: `\`clients.address\` is ${value}, ${why}.`, hint },
  ];

  const { host, port } = splitPort(value);
  if (port !== undefined)
    return refuse(
      'but the port is `clients.port`',
      `Write ${host} here, and \`port: ${port}\` beside it if no node has that port.`,
    );
  if (isHostNameRatherThanIp(value) && isMachineAddress(value))
    return refuse('but a virtual IP cannot be a host name', freeAddressHint);
  if (/:.*:/.test(value) !== hasIpv6)
    return refuse(`which is no ${version} address`, freeAddressHint);

  const malformed = checkMachineAddress(clients.address);
  if (malformed.length > 0)
    return malformed.map(finding =>
      finding.code === 'E_ADDRESS' ? finding : { ...finding, hint: freeAddressHint },
    );
  if (isLoopback(value)) return refuse('which no other machine can reach', freeAddressHint);

  // Refuse a virtual IP that is a machine's own address: keepalived would move it away and cut off that machine.
  const machineAddresses = hosts.flatMap(({ address, ssh }) => [
    address,
    ssh.ssh_host,
    ssh.bastion.host,
  ]);
  if (machineAddresses.some(address => address?.value === value))
    return refuse('which belongs to a machine', freeAddressHint);

  if (clients.hosts.length > MAX_KEEPALIVED_HOSTS)
    return refuse(
      `but it can move between at most ${MAX_KEEPALIVED_HOSTS} machines, and \`clients.hosts\` has ${clients.hosts.length}`,
      'Keep two or three there: only the machine with the address serves clients.',
    );

  const mayHaveSecondHost =
    clients.hosts.includes(undefined) || new Set(clients.hosts.map(host => host?.value)).size > 1;
  if (mayHaveSecondHost) return [];
  return refuse(
    'but it has no second machine to move to',
    'Add one to `clients.hosts`, or delete `address`.',
  );
}
