import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import {
  hostNameDerivedFromIp,
  hostPort,
  isHostNameRatherThanIp,
  shortIpv6,
} from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import type { Fleet } from '../world/cluster-view.ts';
import { virtualIpOf } from '../world/machines/virtual-ip.ts';
import { hasNoNodes, KEEPALIVED } from '../world/nodes/placement.ts';
import {
  automaticFix,
  type ConditionFix,
  type ConnectResult,
  conditionFromShellProbes,
  formatFixAdvice,
  type MachineCheckInput,
  type MachineCondition,
} from './condition.ts';
import { BRIDGES_HIDE_NOBODY, cutOffByBridges, refusalForLostRoutes } from './docker-bridges.ts';
import { FIREWALL_LETS_MACHINES_IN } from './firewall.ts';
import { selfResolvedIp } from './host-names.ts';
import { addToEtcHosts, CLOUD_INIT_HOSTS_TEMPLATE_PROBE } from './next-boot.ts';
import { type Route, type RouteSource, routesFrom } from './routes.ts';
import { VIRTUAL_IP_HAS_NETWORK } from './virtual-ip-network.ts';

/** Advice for an SSH server that forwards no ports: text without its last full stop. */
export const ALLOW_FORWARDING_HINT =
  'If the key has `restrict` or `no-port-forwarding` in authorized_keys, add `port-forwarding` after that. In sshd_config and its `Match` blocks, remove any PermitOpen that forbids it, set `AllowTcpForwarding local` and `DisableForwarding no`, and reload sshd';

/** The far end of a connection. */
export type RouteTarget = Pick<Route, 'toAddress' | 'port'>;

/**
 * Returns the connections with which a machine tests whether the virtual IP is free; [] once a keepalived of this cluster
 * uses it. They include the SSH port, on which even a machine with a firewall answers.
 */
function virtualIpTargets(
  { desired, machines }: Fleet,
  { tools = [], maintenance }: CompiledHost,
): RouteTarget[] {
  const runsKeepalived = !maintenance && tools.some(({ name }) => name === KEEPALIVED);
  const virtualIp = runsKeepalived ? virtualIpOf(desired.hosts) : null;
  if (virtualIp === null) return [];

  const isAlreadyOurs = [...machines.values()].some(
    ({ keepalived }) => keepalived?.virtual_ip === virtualIp.address,
  );
  return isAlreadyOurs
    ? []
    : [virtualIp.port, 22].map(port => ({ toAddress: virtualIp.address, port }));
}

export const targetsOfProxiesAndMonitoring = (fleet: Fleet, host: CompiledHost): RouteTarget[] => [
  ...routesFrom(fleet, host, 'prometheus'),
  ...routesFrom(fleet, host, 'haproxy'),
  ...virtualIpTargets(fleet, host),
];

/**
 * Whether a firewall or a missing route blocked the connection. A refused port is reachable: nothing listens there yet.
 */
export const isBlockedConnection = (result: ConnectResult | undefined): boolean =>
  result === 'timeout' || result === 'unreachable';

export const describeBlockedRoute = ({ fromAddress, toAddress, port, portName }: Route): string =>
  `${fromAddress} cannot reach ${hostPort(toAddress, port)} (${portName})`;

/** Returns the connections that these services of the machine need, and that its probe has found blocked. */
export const blockedRoutes = (
  { host, fleet, probeAnswer }: MachineCheckInput,
  source: RouteSource,
): Route[] => {
  const results = probeAnswer?.connectResultsByTarget ?? {};
  if (!Object.values(results).some(isBlockedConnection)) return [];

  return routesFrom(fleet, host, source).filter(({ toAddress, port }) =>
    isBlockedConnection(results[hostPort(toAddress, port)]),
  );
};

/** Like `blockedRoutes`, without the connections that a bridge of Docker explains. */
export function firewalledRoutes(examined: MachineCheckInput, source: RouteSource): Route[] {
  const blocked = blockedRoutes(examined, source);
  if (blocked.length === 0) return [];

  const cutOff = cutOffByBridges(examined);
  return blocked.filter(({ toAddress }) => !cutOff.has(toAddress));
}

/** A sentence names this many blocked connections, and sums up the ports and machines of the others. */
const NAMED_ROUTES = 8;

function listRoutes(routes: readonly Route[]): string {
  const named = routes
    .slice(0, NAMED_ROUTES)
    .map(({ toAddress, port, portName }) => `${hostPort(toAddress, port)} (${portName})`);
  const rest = routes.slice(NAMED_ROUTES);
  if (rest.length === 0) return named.join(', ');

  const ports = [...new Set(rest.map(({ port }) => port))].sort((a, b) => a - b);
  const targets = [...new Set(rest.map(({ toAddress }) => toAddress))];
  const machines =
    targets.length > NAMED_ROUTES ? plural(targets.length, 'machine') : targets.join(', ');
  return `${named.join(', ')}, and ${rest.length} more: ${ports.join(', ')} on ${machines}`;
}

/** One sentence for all connections from this machine that are blocked. */
const blockedRoutesFrom =
  (source: RouteSource): MachineCondition['findFault'] =>
  examined => {
    if (examined.probeAnswer === undefined) return null;

    // The condition of the nodes names a port that both a node and a tool need.
    const alreadyNamed = new Set(
      source === 'nodes' ? [] : blockedRoutes(examined, 'nodes').map(describeBlockedRoute),
    );
    const blocked = firewalledRoutes(examined, source).filter(
      route => !alreadyNamed.has(describeBlockedRoute(route)),
    );
    return blocked.length > 0 && `${examined.host.address} cannot reach ${listRoutes(blocked)}.`;
  };

export const OPEN_PORTS_FIX: ConditionFix = {
  todo: 'Open these ports between the machines, in their firewalls and in those of the network',
  command: '',
};

export const REACHES_OTHER_MACHINES: MachineCondition = {
  name: 'reaches the other machines',
  appliesTo: 'nodes',
  checkedBefore: 'start',
  refusalCode: examined => refusalForLostRoutes(examined, firewalledRoutes(examined, 'nodes')),
  factCommands: {},
  findFault: blockedRoutesFrom('nodes'),
  whyItMatters: 'A firewall or a missing route blocks connections that the nodes need.',
  fix: OPEN_PORTS_FIX,
};

const PROMETHEUS_REACHES_NODES: MachineCondition = {
  name: 'Prometheus reaches the nodes',
  appliesTo: 'all',
  checkedBefore: 'change',
  refusalCode: null,
  factCommands: {},
  findFault: blockedRoutesFrom('prometheus'),
  whyItMatters: 'Prometheus there will report these nodes as down.',
  fix: OPEN_PORTS_FIX,
};

const HAPROXY_REACHES_FRONTENDS: MachineCondition = {
  name: 'HAProxy reaches the FEs',
  appliesTo: 'all',
  checkedBefore: 'change',
  refusalCode: null,
  factCommands: {},
  findFault: blockedRoutesFrom('haproxy'),
  whyItMatters: 'HAProxy there sends no client to such an FE, and no load to such a BE.',
  fix: OPEN_PORTS_FIX,
};

const VIRTUAL_IP_IS_FREE: MachineCondition = {
  name: 'address of clients is free',
  appliesTo: 'all',
  checkedBefore: 'change',
  refusalCode: 'E_ADDRESS_TAKEN',
  factCommands: {},
  findFault: ({ host, fleet, probeAnswer }) => {
    if (probeAnswer === undefined) return null;

    const answered = virtualIpTargets(fleet, host).find(({ toAddress, port }) =>
      ['open', 'refused'].includes(
        probeAnswer.connectResultsByTarget[hostPort(toAddress, port)] ?? '',
      ),
    );
    return (
      answered !== undefined &&
      `${host.address} gets an answer from ${answered.toAddress}, so a machine has that address.`
    );
  },
  whyItMatters: 'keepalived would take it away from that machine.',
  fix: { todo: 'Write an address that no machine has into `clients.address`', command: '' },
};

const forwardsNothing = (address: string): string =>
  `The SSH server of ${address} forwards no ports.`;

export const SSH_FORWARDING_FIX = {
  todo: ALLOW_FORWARDING_HINT,
  command:
    "printf '%s\\n' 'AllowTcpForwarding local' 'DisableForwarding no' | sudo tee /etc/ssh/sshd_config.d/00-starrocks-ha.conf && sudo systemctl reload ssh || sudo systemctl reload sshd",
};

export const SSH_FORWARDS_PORTS: MachineCondition = {
  name: 'SSH server forwards ports',
  appliesTo: 'all',
  checkedBefore: 'anything',
  refusalCode: 'E_SSH_CHANNEL',
  // No shell command is needed: this program tests the forwarding itself, and stores the result as `forwards`.
  factCommands: {},
  findFault: ({ host, probeAnswer }) => {
    const forwards = probeAnswer?.machineFacts['forwards'] ?? '?';
    return forwards === '?' ? null : forwards === 'no' && forwardsNothing(host.address);
  },
  whyItMatters: 'This tool reaches StarRocks through such ports.',
  fix: SSH_FORWARDING_FIX,
};

/** Returns the error for a run that notices the missing forwarding only when it needs a port. */
export const sshForwardingDisabledError = (address: string): DeployError =>
  new DeployError({
    code: 'E_SSH_CHANNEL',
    host: address,
    step: 'connect',
    message: `${forwardsNothing(address)} ${SSH_FORWARDS_PORTS.whyItMatters}`,
    hint: formatFixAdvice(SSH_FORWARDING_FIX),
  });

export const REVERSE_DNS_RESPONDS = conditionFromShellProbes({
  name: 'reverse look-up of its own address',
  appliesTo: 'fe',
  checkedBefore: 'start',
  refusalCode: null,
  factCommands: { reverse_lookup: 'answer_about "reverse $address" "$network_answers"' },
  findFault: ({ reverse_lookup }, { host }) =>
    // A machine that is declared by host name passes, because its start script writes that name into /etc/hosts.
    reverse_lookup === 'hangs' &&
    !isHostNameRatherThanIp(host.address) &&
    `A look-up of the name of ${host.address} there does not answer within 4 s.`,
  whyItMatters:
    'An FE looks up the name of its own address when it starts, and waits minutes for the answer.',
  factCommandsOfFix: CLOUD_INIT_HOSTS_TEMPLATE_PROBE,
  fix: examined =>
    automaticFix(
      'Add the address with a name to /etc/hosts on that machine, or fix its resolver',
      addToEtcHosts(examined, [
        `${examined.host.address} ${hostNameDerivedFromIp(examined.host.address)}`,
      ]),
    ),
});

/** Reads an address as the kernel lists it. */
const parseKernelAddress = (listed: string): string =>
  listed.includes('.') ? listed : (shortIpv6(listed.replace(/(.{4})(?=.)/g, '$1:')) ?? listed);

export const HAS_ITS_ADDRESS = conditionFromShellProbes({
  name: 'has its address',
  appliesTo: 'all',
  checkedBefore: 'start',
  // A proxy, or a node that registers by name, may work behind NAT.
  refusalCode: ({ host }) =>
    hasNoNodes(host) || isHostNameRatherThanIp(host.address) ? null : 'E_ADDRESS_ABSENT',
  factCommands: { own_addresses: 'own_addresses' },
  findFault: ({ own_addresses }, examined) => {
    const declared = examined.host.address;
    const address = isHostNameRatherThanIp(declared) ? selfResolvedIp(examined) : declared;
    // host-names.ts reports a name without an address. Every machine has all of 127.0.0.0/8.
    if (address === null || address.startsWith('127.')) return false;

    const own = (own_addresses.match(/\S+/g) ?? []).map(parseKernelAddress);
    if (own.length === 0) return null;

    const usable = own.filter(ip => !/^(127\.|::1$|fe80:)/.test(ip));
    const others = usable.length === 0 ? '' : ` It has ${abbreviateList(usable, 4)}.`;
    return (
      !own.includes(address) &&
      `No network interface of the machine ${declared} has that address.${others}`
    );
  },
  whyItMatters:
    'SSH may lead to another machine, so `doctor --fix` changes nothing there. A node cannot use an address that NAT forwards.',
  fix: {
    todo: 'Check the route in ~/.ssh/config. Or write an address of the machine as its `address` in cluster.yaml, and the one for SSH as `ssh_host` under `ssh`',
    command: '',
  },
});

export const NETWORK_CONDITIONS: readonly MachineCondition[] = [
  SSH_FORWARDS_PORTS,
  HAS_ITS_ADDRESS,
  REVERSE_DNS_RESPONDS,
  BRIDGES_HIDE_NOBODY,
  REACHES_OTHER_MACHINES,
  PROMETHEUS_REACHES_NODES,
  HAPROXY_REACHES_FRONTENDS,
  VIRTUAL_IP_IS_FREE,
  VIRTUAL_IP_HAS_NETWORK,
  FIREWALL_LETS_MACHINES_IN,
];
