import { hostNameDerivedFromIp, hostPort, isHostNameRatherThanIp, isIpv6 } from '#compiler/contract/address.ts';
import type { AuxiliaryServiceKind, ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import { memoize } from '../world/memoize.ts';
import { hasNoNodes, portsOfHost, type ServicePlacements, servicePlacementsOf } from '../world/placement.ts';
import { virtualIpOf } from '../world/virtual-ip.ts';
import {
  automaticFix,
  type ConditionFix,
  type ConnectResult,
  conditionFromShellProbes,
  formatFixAdvice,
  type MachineChange,
  type MachineCheckInput,
  type MachineCondition,
  manualFix,
  runCommandChange,
} from './condition.ts';
import { resolvedPeerIps } from './host-names.ts';
import { addToEtcHosts, CLOUD_INIT_HOSTS_TEMPLATE_PROBE } from './next-boot.ts';

/** Advice for an SSH server that forwards no ports: a sentence without its full stop. */
export const ALLOW_FORWARDING_HINT =
  'Set `AllowTcpForwarding local` in its sshd_config, or in a `Match` block there, remove any PermitOpen that forbids it, and reload sshd';

/** A connection that a node needs. */
export interface Route {
  readonly fromAddress: string;
  readonly toAddress: string;
  readonly port: number;
  /** StarRocks' name of the port. */
  readonly portName: string;
}

export const routesToPorts = <Name extends string>(
  ports: Readonly<Record<Name, number>>,
  from: string,
  to: string,
  names: readonly Name[],
): Route[] => names.map(portName => ({ fromAddress: from, toAddress: to, port: ports[portName], portName }));

/** Number of other machines that each machine tries to reach: a wrong firewall rule seldom affects only one pair. */
const PEERS = 5;
const TO_NODES = 60;

/**
 * Returns the few machines that follow this one in the list, wrapping around, so that every machine is some probe's
 * target.
 */
const nextPeers = (all: readonly CompiledHost[], address: string): CompiledHost[] => {
  const at = all.findIndex(host => host.address === address);
  return [...all.slice(at + 1), ...all.slice(0, Math.max(0, at))].slice(0, PEERS);
};

/**
 * Returns the connections that FEs and BEs need. A blocked brpc_port leaves every row healthy, but makes queries fail.
 * @param reached only machines that answered, because a connection to one that is off fails for another reason
 */
function nodeRoutes({ fe_ports }: ClusterJson, reached: readonly CompiledHost[]): Route[] {
  const hosts = reached.filter(host => !hasNoNodes(host));
  const frontends = hosts.filter(host => host.fe !== null);
  const backends = hosts.filter(host => host.be.length > 0);
  const toFrontends = hosts.flatMap(({ address, fe }) => {
    const names = [
      'query_port',
      'rpc_port',
      ...(fe === null ? [] : (['edit_log_port', 'http_port'] as const)),
    ] as const;
    return nextPeers(frontends, address).flatMap(to => routesToPorts(fe_ports, address, to.address, names));
  });
  const toBackends = frontends.slice(0, 1).flatMap(({ address: from }) => {
    const instances = backends.flatMap(({ address, be }) => be.map(({ ports }) => ({ address, ports })));
    return (['heartbeat_service_port', 'brpc_port', 'be_port'] as const)
      .flatMap(name => instances.flatMap(({ address, ports }) => routesToPorts(ports, from, address, [name])))
      .filter(({ toAddress }) => toAddress !== from)
      .slice(0, TO_NODES);
  });
  const amongBackends = backends.flatMap(({ address: from }) =>
    nextPeers(backends, from).flatMap(({ address, be }) =>
      be.slice(0, 1).flatMap(({ ports }) => routesToPorts(ports, from, address, ['brpc_port'])),
    ),
  );
  const all = [...toFrontends, ...toBackends, ...amongBackends];
  return [...new Map(all.map(one => [`${one.fromAddress}>${hostPort(one.toAddress, one.port)}`, one])).values()];
}

type RouteFinder = typeof nodeRoutes;

/**
 * Builds a function that lists the connections which a proxy or monitoring service of this kind needs to other
 * machines.
 */
const fromTool =
  (
    kind: AuxiliaryServiceKind,
    find: (cluster: ClusterJson, places: ServicePlacements, from: string) => readonly Route[],
  ): RouteFinder =>
  (cluster, reached) => {
    const places = servicePlacementsOf(reached);
    const machines = places.tools.filter(({ service }) => service.kind === kind).map(({ host }) => host.address);
    return machines.flatMap(from =>
      find(cluster, places, from)
        .filter(({ toAddress }) => toAddress !== from)
        .slice(0, TO_NODES),
    );
  };

/** Lists the connections that Prometheus needs to scrape all FEs and BEs. */
const scrapes = fromTool('prometheus', ({ fe_ports }, { frontends, backends }, from) => [
  ...frontends.flatMap(({ host }) => routesToPorts(fe_ports, from, host.address, ['http_port'])),
  ...backends.flatMap(({ host, service: { ports } }) => routesToPorts(ports, from, host.address, ['be_http_port'])),
]);

/** Lists the connections that HAProxy needs to forward clients to all FEs. */
const sends = fromTool('haproxy', ({ fe_ports }, { frontends }, from) =>
  frontends.flatMap(({ host }) => routesToPorts(fe_ports, from, host.address, ['query_port', 'http_port'])),
);

type Fleet = MachineCheckInput['fleet'];

/** Limits the routes to machines that answered and are not in maintenance: a machine that is off is silent anyway. */
const between = (find: RouteFinder): ((fleet: Fleet) => readonly Route[]) =>
  memoize(({ desired, machines }) =>
    find(
      desired,
      desired.hosts.filter(host => !host.maintenance && machines.has(host.address)),
    ),
  );

export const routesBetweenNodes = between(nodeRoutes);
const scrapesBetween = between(scrapes);
const sendsBetween = between(sends);

/**
 * Returns the connections that test whether the virtual IP is free; [] once a keepalived of this cluster uses it. They
 * include the SSH port, on which even a machine with a firewall answers.
 */
const toFreeAddress = memoize((fleet: Fleet): readonly Route[] => {
  const moving = virtualIpOf(fleet.desired.hosts);
  if (moving === null) return [];
  if ([...fleet.machines.values()].some(({ keepalived }) => keepalived?.virtual_ip === moving.address)) return [];
  const ports = { port: moving.port, ssh: 22 };
  return between(fromTool('keepalived', (_, __, from) => routesToPorts(ports, from, moving.address, ['port', 'ssh'])))(
    fleet,
  );
});

export const routesFromProxiesAndMonitoring = (fleet: Fleet): readonly Route[] => [
  ...scrapesBetween(fleet),
  ...sendsBetween(fleet),
  ...toFreeAddress(fleet),
];

/**
 * Whether a firewall or a missing route blocked the connection. A refused port is reachable: nothing listens there yet.
 */
export const isBlockedConnection = (found: ConnectResult | undefined): boolean =>
  found === 'timeout' || found === 'unreachable';

export const describeBlockedRoute = ({ fromAddress, toAddress, port, portName }: Route): string =>
  `${fromAddress} cannot reach ${hostPort(toAddress, port)} (${portName})`;

/** One sentence for all connections from this machine that are blocked. */
const blockedRoutesFrom =
  (find: typeof routesBetweenNodes): MachineCondition['findFault'] =>
  ({ host, fleet, probeAnswer }) => {
    if (probeAnswer === undefined) return null;
    const shut = find(fleet).filter(
      way =>
        way.fromAddress === host.address &&
        isBlockedConnection(probeAnswer.connectResultsByTarget[hostPort(way.toAddress, way.port)]),
    );
    const targets = shut
      .map(({ toAddress, port, portName }) => `${hostPort(toAddress, port)} (${portName})`)
      .join(', ');
    return targets !== '' && `${host.address} cannot reach ${targets}.`;
  };

export const OPEN_PORTS_FIX: ConditionFix = {
  todo: 'Open these ports between the machines, in their firewalls and in those of the network',
  command: '',
};

export const REACHES_OTHER_MACHINES: MachineCondition = {
  name: 'reaches the other machines',
  appliesTo: 'nodes',
  checkedBefore: 'start',
  refusalCode: 'E_BLOCKED',
  factCommands: {},
  findFault: blockedRoutesFrom(routesBetweenNodes),
  whyItMatters: 'A firewall or a missing route blocks connections that the nodes need.',
  fix: OPEN_PORTS_FIX,
};

const PROMETHEUS_REACHES_NODES: MachineCondition = {
  name: 'Prometheus reaches the nodes',
  appliesTo: 'all',
  checkedBefore: 'change',
  refusalCode: null,
  factCommands: {},
  findFault: blockedRoutesFrom(scrapesBetween),
  whyItMatters: 'Prometheus there will report these nodes as down.',
  fix: OPEN_PORTS_FIX,
};

const HAPROXY_REACHES_FRONTENDS: MachineCondition = {
  name: 'HAProxy reaches the FEs',
  appliesTo: 'all',
  checkedBefore: 'change',
  refusalCode: null,
  factCommands: {},
  findFault: blockedRoutesFrom(sendsBetween),
  whyItMatters: 'HAProxy there sends no client to them.',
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
    const answered = toFreeAddress(fleet).find(
      ({ fromAddress, toAddress, port }) =>
        fromAddress === host.address &&
        ['open', 'refused'].includes(probeAnswer.connectResultsByTarget[hostPort(toAddress, port)] ?? ''),
    );
    return (
      answered !== undefined &&
      `${host.address} gets an answer from ${answered.toAddress}, so a machine has that address.`
    );
  },
  whyItMatters: 'keepalived would take it away from that machine.',
  fix: { todo: 'Write an address that no machine has into `clients.address`', command: '' },
};

/** Opens the ports of this machine to the other machines of the cluster, and to nobody else. */
function openPorts(examined: MachineCheckInput): MachineChange[] {
  const { host, fleet, probeAnswer } = examined;
  const ports = portsOfHost(host);
  const names = fleet.desired.hosts.map(({ address }) => address).filter(address => address !== host.address);
  const others = resolvedPeerIps(names, examined) ?? [];
  if (probeAnswer?.machineFacts['firewall']?.includes('ufw'))
    return others.map(from =>
      runCommandChange('ufw', 'allow', 'proto', 'tcp', 'from', from, 'to', 'any', 'port', ports.join(',')),
    );
  return others.flatMap(from => {
    const family = isIpv6(from) ? 'ipv6' : 'ipv4';
    const rules = ports.map(
      port => `--add-rich-rule=rule family=${family} source address=${from} port port=${port} protocol=tcp accept`,
    );
    // A reload would drop the runtime-only rules of other programs.
    return [runCommandChange('firewall-cmd', ...rules), runCommandChange('firewall-cmd', '--permanent', ...rules)];
  });
}

const forwardsNothing = (address: string): string => `The SSH server of ${address} forwards no ports.`;

export const SSH_FORWARDING_FIX = {
  todo: ALLOW_FORWARDING_HINT,
  command:
    "echo 'AllowTcpForwarding local' | sudo tee /etc/ssh/sshd_config.d/00-starrocks-ha.conf && sudo systemctl reload ssh || sudo systemctl reload sshd",
};

export const SSH_FORWARDS_PORTS: MachineCondition = {
  name: 'SSH server forwards ports',
  appliesTo: 'all',
  checkedBefore: 'anything',
  refusalCode: 'E_SSH_CHANNEL',
  // No shell command is needed: this program tests the forwarding itself, and stores the result as `forwards`.
  factCommands: {},
  findFault: ({ host, probeAnswer }) => {
    const seen = probeAnswer?.machineFacts['forwards'] ?? '?';
    return seen === '?' ? null : seen === 'no' && forwardsNothing(host.address);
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
  factCommands: { reverse_lookup: 'found "reverse $1 -"; echo "$answer"' },
  findFault: ({ reverse_lookup: seen }, { host }) =>
    // A machine that is declared by host name passes, because its start script writes that name into /etc/hosts.
    seen === 'hangs' &&
    !isHostNameRatherThanIp(host.address) &&
    `A look-up of the name of ${host.address} there does not answer within 4 s.`,
  whyItMatters: 'An FE looks up the name of its own address when it starts, and waits minutes for the answer.',
  factCommandsOfFix: CLOUD_INIT_HOSTS_TEMPLATE_PROBE,
  fix: examined =>
    automaticFix(
      'Add the address with a name to /etc/hosts on that machine, or fix its resolver',
      addToEtcHosts(examined, [`${examined.host.address} ${hostNameDerivedFromIp(examined.host.address)}`]),
    ),
});

/** Name of a fact that the other machines supply: `yes` if one of them cannot reach this one, `no` if all can. */
export const UNREACHABLE_FROM_PEERS_PROBE_NAME = 'shut_out';

export const NETWORK_CONDITIONS: readonly MachineCondition[] = [
  SSH_FORWARDS_PORTS,
  REVERSE_DNS_RESPONDS,
  REACHES_OTHER_MACHINES,
  PROMETHEUS_REACHES_NODES,
  HAPROXY_REACHES_FRONTENDS,
  VIRTUAL_IP_IS_FREE,
  conditionFromShellProbes({
    name: 'firewall',
    appliesTo: 'all',
    checkedBefore: null,
    refusalCode: null,
    factCommands: {
      firewall:
        'for one in firewalld ufw; do timeout 3 systemctl is-active --quiet "$one" 2>/dev/null && printf "%s " "$one"; done',
    },
    findFault: ({ firewall: seen }, { host, probeAnswer }) =>
      seen !== '' &&
      probeAnswer?.machineFacts[UNREACHABLE_FROM_PEERS_PROBE_NAME] !== 'no' &&
      `${seen.trim()} runs on ${host.address}.`,
    whyItMatters: 'It may block connections that nodes need.',
    fix: examined => {
      const fix = automaticFix('Open the ports of the cluster to its machines, in the firewall', openPorts(examined));
      return examined.probeAnswer?.machineFacts[UNREACHABLE_FROM_PEERS_PROBE_NAME] === 'yes' ? fix : manualFix(fix);
    },
  }),
];
