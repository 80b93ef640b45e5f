import { isIpv6 } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { listeningNodesOf, neededPorts } from '#compiler/ports/connections.ts';
import { openedPorts } from '../world/nodes/placement.ts';
import {
  automaticFix,
  conditionFromShellProbes,
  type MachineChange,
  type MachineCheckInput,
  manualFix,
  runCommandChange,
} from './condition.ts';
import { resolvedPeerIps } from './host-names.ts';
import { routesTo } from './routes.ts';

/** Name of a fact that the other machines supply: `yes` if one of them cannot reach this one, `no` if all can. */
export const UNREACHABLE_FROM_PEERS_PROBE_NAME = 'shut_out';

/** ufw refuses a rule with more ports. */
const PORTS_PER_UFW_RULE = 15;

function ufwRules(source: string, ports: readonly number[]): MachineChange[] {
  if (ports.length === 0) return [];

  const portList = ports.slice(0, PORTS_PER_UFW_RULE).join(',');
  return [
    runCommandChange('ufw', 'allow', 'proto', 'tcp', 'from', source, 'to', 'any', 'port', portList),
    ...ufwRules(source, ports.slice(PORTS_PER_UFW_RULE)),
  ];
}

function firewalldRules(source: string, ports: readonly number[]): MachineChange[] {
  const family = isIpv6(source) ? 'ipv6' : 'ipv4';
  const rules = ports.map(
    port =>
      `--add-rich-rule=rule family=${family} source address=${source} port port=${port} protocol=tcp accept`,
  );
  // A reload would drop the runtime-only rules of other programs.
  return [
    runCommandChange('firewall-cmd', ...rules),
    runCommandChange('firewall-cmd', '--permanent', ...rules),
  ];
}

/** Opens to each other machine of the cluster the ports that it needs of this one, and nothing to anybody else. */
function openPorts(examined: MachineCheckInput): MachineChange[] {
  const { host, fleet, probeAnswer } = examined;
  const peers = fleet.desired.hosts.filter(({ address }) => address !== host.address);
  const names = peers.map(({ address }) => address);
  const sources = resolvedPeerIps(names, examined) ?? [];
  const rulesFor = probeAnswer?.machineFacts['firewall']?.includes('ufw')
    ? ufwRules
    : firewalldRules;

  return peers.flatMap((from, index) => {
    const routes = routesTo(fleet.desired, { from, source: 'all' }, [host]).flat();
    const ports = routes.map(({ port }) => port).sort((a, b) => a - b);
    const source = sources[index];
    return source === undefined || ports.length === 0 ? [] : rulesFor(source, ports);
  });
}

export const FIREWALL_LETS_MACHINES_IN = conditionFromShellProbes({
  name: 'firewall',
  appliesTo: 'all',
  checkedBefore: null,
  refusalCode: null,
  factCommands: {
    // The unit of ufw is active even while ufw is switched off.
    firewall:
      'for one in firewalld $(grep -qs ^ENABLED=no "$machine_root/etc/ufw/ufw.conf" || echo ufw); do timeout 3 systemctl is-active --quiet "$one" 2>/dev/null && printf "%s " "$one"; done',
  },
  findFault: ({ firewall }, { host, fleet, probeAnswer }) => {
    const hasPeers = fleet.desired.hosts.length > 1;
    const isReachedByPeers = probeAnswer?.machineFacts[UNREACHABLE_FROM_PEERS_PROBE_NAME] === 'no';
    return (
      firewall !== '' &&
      hasPeers &&
      !isReachedByPeers &&
      `${firewall.trim()} runs on ${host.address}.`
    );
  },
  whyItMatters: 'It may block connections that nodes need.',
  fix: examined => {
    const fix = automaticFix(
      'Open the ports of the cluster to its machines, in the firewall',
      openPorts(examined),
    );
    return examined.probeAnswer?.machineFacts[UNREACHABLE_FROM_PEERS_PROBE_NAME] === 'yes'
      ? fix
      : manualFix(fix);
  },
});

/** Returns the ports of a machine that applications and people need, the lowest first. `doctor --fix` opens none of them. */
export const portsForClients = (cluster: ClusterJson, host: CompiledHost): number[] =>
  [
    ...neededPorts(cluster, ['clients'], listeningNodesOf(cluster, host)).map(({ port }) => port),
    ...(host.tools ?? []).flatMap(tool =>
      tool.local_address === undefined ? Object.values(openedPorts(tool)) : [],
    ),
  ].sort((a, b) => a - b);
