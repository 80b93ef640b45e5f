import { hostPort, isIpv6 } from '#compiler/contract/address.ts';
import type { AuxiliaryService, ClusterJson } from '#compiler/contract/cluster-json.ts';
import { isProxy, KEEPALIVED, openedPorts, type ServicePlacement, servicePlacementsOf } from '../world/placement.ts';
import { runsKeepalived, virtualIpHolders, virtualIpOf } from '../world/virtual-ip.ts';
import { findReachedMachine, isNodeResponding, nodeKey, reachedMachines, type World } from '../world/world.ts';
import type { Deviation } from './deviation.ts';

/** Reports each proxy or monitoring service that does not work, and machines that wrongly have the virtual IP. */
export const proxyAndMonitoringDeviations = (desired: ClusterJson, after: World): Deviation[] => [
  ...silentTools(desired, after),
  ...strayAddresses(desired, after),
];

function silentTools(desired: ClusterJson, after: World): Deviation[] {
  return servicePlacementsOf(desired.hosts).tools.flatMap((tool): Deviation[] => {
    const found = troubleOf(tool, after);
    if (found === null) return [];
    const { host, service, key } = tool;
    const logs = `npm run repair -- logs --hosts ${host.address} --service ${service.name}`;
    const hint = `Deploy: it starts what does not run. If that does not help, read the log: \`${logs}\`.`;
    // A change that is not deployed yet is no reason for an alarm.
    const severity = found === OUTDATED ? 'warning' : 'error';
    return [{ kind: 'silent', severity, node: key, expected: `an answer at ${urlOf(tool)}`, found, hint }];
  });
}

/**
 * Finds machines that have the virtual IP and should not. Clients then alternate between machines, and lose their
 * connections.
 */
function strayAddresses(desired: ClusterJson, { hosts }: World): Deviation[] {
  const stray = { kind: 'stray-address', severity: 'error' } as const;
  const left = [...reachedMachines(hosts)].flatMap(([host, machine]): Deviation[] => {
    const { keepalived } = machine;
    if (keepalived?.holds !== true || runsKeepalived(machine)) return [];
    const { address } = keepalived;
    const hint = `If cluster.yaml still has keepalived there, deploy. If not, run \`ip address flush to ${address}/${isIpv6(address) ? 128 : 32}\` there.`;
    const found = `keepalived was killed, and has left ${address} on the machine`;
    return [{ ...stray, node: nodeKey(host, KEEPALIVED), expected: `no ${address} without keepalived`, found, hint }];
  });
  const address = virtualIpOf(desired.hosts)?.address;
  const holders = address === undefined ? [] : virtualIpHolders(address, hosts);
  if (left.length > 0 || holders.length < 2) return left;
  const hint =
    'Let IP protocol 112 (VRRP) pass between these machines, in their firewalls and in those of the network.';
  return [
    { ...stray, node: null, expected: `${address} on one machine`, found: `it is on ${holders.join(' and ')}`, hint },
  ];
}

type Row = Readonly<Record<string, string>>;

/** Returns one row of the status table for each monitoring service. */
export const monitoringTableRows = (desired: ClusterJson, after: World): Row[] =>
  servicePlacementsOf(desired.hosts).tools.flatMap(tool =>
    isProxy(tool.service.name) ? [] : { Monitoring: tool.service.kind, ...stateOf(tool, after) },
  );

/** Returns one row for each proxy through which clients connect. */
export const proxyTableRows = (desired: ClusterJson, after: World): Row[] =>
  servicePlacementsOf(desired.hosts).tools.flatMap(tool =>
    isProxy(tool.service.name) ? { 'For clients': nameOf(tool, after), ...stateOf(tool, after) } : [],
  );

/**
 * Returns a proxy's name for the status table. For keepalived it adds the host, because all instances share one URL.
 */
function nameOf(
  { host, service: { kind, moving_address } }: ServicePlacement<AuxiliaryService>,
  { hosts }: World,
): string {
  if (moving_address === undefined) return kind;
  return `${kind} on ${host.address}${virtualIpHolders(moving_address, hosts).includes(host.address) ? ' (has the address)' : ''}`;
}

const stateOf = (tool: ServicePlacement<AuxiliaryService>, after: World): Row => ({
  URL: urlOf(tool),
  State: after.hosts[tool.host.address]?.known === true ? (troubleOf(tool, after) ?? 'answers') : 'unknown',
});

const urlOf = ({ host, service }: ServicePlacement<AuxiliaryService>): string =>
  `${isProxy(service.name) ? 'mysql' : 'http'}://${hostPort(service.moving_address ?? host.address, service.port)}`;

const OUTDATED = 'its container has another definition';

/** Says why a proxy or monitoring service does not work; null if it works, or if its machine did not answer. */
function troubleOf(
  { host, service, key }: ServicePlacement<AuxiliaryService>,
  { hosts, answers }: World,
): string | null {
  const machine = findReachedMachine(hosts, host.address);
  if (machine === undefined) return null;
  const { containers, listeners } = machine;
  const container = containers.find(one => one.service === service.name);
  const ports = Object.values(openedPorts(service));
  const taken = listeners.find(({ port, service: by }) => ports.includes(port) && by !== service.name);
  if (taken !== undefined) return `port ${taken.port} is in use by ${taken.service ?? taken.owner}`;
  if (container === undefined) return 'no container';
  if (container.state !== 'running') {
    const code = container.exit === undefined ? '' : `, and its last exit code was ${container.exit.code}`;
    return `its container is ${container.state}${code}`;
  }
  if (container.digest !== service.digest) return OUTDATED;
  return isNodeResponding(answers, key) ? null : 'no answer';
}
