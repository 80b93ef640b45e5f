import { quoteCommand } from '#compiler/base/command-text.ts';
import type {
  AuxiliaryService,
  BeService,
  ClusterJson,
  FeService,
} from '#compiler/contract/cluster-json.ts';
import { listensInOneNetwork } from '#compiler/stored/earlier-proxies.ts';
import type { ObservedMachine, PortListener } from '../world/machines/observed-machine.ts';
import { allServicesOf, openedPorts, portsOfHost } from '../world/nodes/placement.ts';
import {
  conditionFromShellProbes,
  type MachineCheckInput,
  type MachineCondition,
} from './condition.ts';
import { readSysctlCommand, sysctlFix } from './hardware-and-kernel.ts';

/** Whether nothing of this cluster was ever started on the machine, so that `npm run ports` may give it other ports. */
export const isUndeployedMachine = (
  { last_deploy, containers, hand_made_containers }: ObservedMachine,
  { cluster }: ClusterJson,
): boolean =>
  last_deploy?.cluster !== cluster && containers.length + hand_made_containers.length === 0;

interface TakenPort {
  readonly service: FeService | BeService | AuxiliaryService;
  /** StarRocks' name of the port. */
  readonly portName: string;
  readonly listener: PortListener;
}

/** Ports of the machine's services that another program uses. */
const takenPorts = ({ host, machine }: MachineCheckInput): TakenPort[] =>
  allServicesOf(host).flatMap(service =>
    Object.entries(openedPorts(service)).flatMap(([name, port]) => {
      const listener = machine.listeners.find(
        candidate => candidate.port === port && candidate.service === null,
      );
      return listener === undefined ? [] : [{ service, portName: name, listener }];
    }),
  );

/** Returns the words that follow "Stop that program" in the advice: how to use another port instead, if possible. */
function otherPortAdvice(
  { service, portName }: TakenPort,
  { machine, fleet: { desired, machines } }: MachineCheckInput,
): string {
  if ('port' in service) return '';
  if (!(portName in service.ports)) return `, or write another port into \`${service.kind}_conf\``;

  // All FEs share their ports, so these can change only while no FE is deployed.
  const mayChangeFePorts = desired.hosts.every(({ address, fe }) => {
    const feMachine = machines.get(address);
    return fe === null || (feMachine !== undefined && isUndeployedMachine(feMachine, desired));
  });
  if (isUndeployedMachine(machine, desired) && (service.kind === 'be' || mayChangeFePorts))
    return `, or run ${quoteCommand('ports')}, which finds a free port and writes it into cluster.yaml`;

  const containers = [...machine.containers, ...machine.hand_made_containers];
  const isDeployed = containers.some(container => container.service === service.name);
  if (isDeployed) return ': this node was deployed with that port';
  if (service.kind === 'be') return ', or write another port into `ports` of this host';
  return ', or write `fe: none` at this host: all FEs use the same ports, and those that are deployed keep theirs';
}

export const PORTS_ARE_FREE: MachineCondition = {
  name: 'ports are free',
  appliesTo: 'all',
  checkedBefore: 'anything',
  factCommands: null,
  // A taken port of a proxy or of monitoring is only a warning, because the cluster works without them. But a proxy that
  // listens in one network may serve clients beside that program, and would never start again with today's files.
  refusalCode: examined => {
    const hasEarlierProxy = listensInOneNetwork(examined.machine.file_hashes);
    const isHarmless = ({ service }: TakenPort): boolean =>
      'port' in service && !(service.kind === 'haproxy' && hasEarlierProxy);
    return takenPorts(examined).every(isHarmless) ? null : 'E_PORT_TAKEN';
  },
  findFault: examined => {
    const [first, ...more] = takenPorts(examined).map(
      ({ service, portName, listener: { port, owner_process } }) => ({
        port: `${portName} ${port} of ${service.name}`,
        owner: owner_process,
      }),
    );
    const others = more.map(({ port, owner }) => `, ${port} by ${owner}`).join('');
    return (
      first !== undefined &&
      `${first.port} on ${examined.host.address} is in use by ${first.owner}${others}.`
    );
  },
  whyItMatters: 'A service does not start without its ports.',
  fix: examined => {
    const [first] = takenPorts(examined);
    const todo =
      first?.listener.owner_process === '?'
        ? 'The SSH user cannot see which program uses the port, and it may belong to this cluster. Log in as root, or set `ssh: { sudo: true }`'
        : `Stop that program${first === undefined ? '' : otherPortAdvice(first, examined)}`;
    return { todo, command: '' };
  },
};

/** Ports of this machine's services that Linux may give to outgoing connections. */
function portsInEphemeralRange(
  { host }: MachineCheckInput,
  range: string,
  reserved: string,
): number[] {
  const [first = 0, last = 0] = range.split(/\s+/).map(Number);
  const reservedRanges = reserved
    .split(',')
    .map(part => part.split('-').map(Number))
    .map(([from = 0, to = from]) => ({ from, to }));
  const isReserved = (port: number): boolean =>
    reservedRanges.some(({ from, to }) => port >= from && port <= to);

  return portsOfHost(host).filter(port => port >= first && port <= last && !isReserved(port));
}

export const PORT_CONDITIONS: readonly MachineCondition[] = [
  PORTS_ARE_FREE,
  conditionFromShellProbes({
    name: 'ports are not given to clients',
    appliesTo: 'all',
    checkedBefore: 'add',
    refusalCode: null,
    factCommands: {
      client_ports: readSysctlCommand('net.ipv4.ip_local_port_range'),
      reserved_ports: readSysctlCommand('net.ipv4.ip_local_reserved_ports'),
    },
    findFault: ({ client_ports: range, reserved_ports: reserved }, examined) => {
      const ports = portsInEphemeralRange(examined, range, reserved).join(', ');
      return (
        ports !== '' &&
        `Linux on ${examined.host.address} gives ${ports} to any program that connects somewhere.`
      );
    },
    whyItMatters: 'The node then cannot start.',
    fix: examined => {
      const { client_ports: range = '', reserved_ports: before = '' } =
        examined.probeAnswer?.machineFacts ?? {};
      const reserved = [
        ...(/^\d/.test(before) ? [before] : []),
        ...portsInEphemeralRange(examined, range, before),
      ];
      return sysctlFix('net.ipv4.ip_local_reserved_ports', reserved.join(','));
    },
  }),
];
