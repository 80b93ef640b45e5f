/* keepalived announces the virtual IP with ARP or its IPv6 equivalent, and no router passes these on. */

import { abbreviateList } from '#compiler/base/message-text.ts';
import { isInRange, parseNetwork } from '#compiler/contract/network.ts';
import { KEEPALIVED } from '../world/nodes/placement.ts';
import type { MachineCheckInput, MachineCondition } from './condition.ts';
import { parseKernelRoutes } from './docker-bridges.ts';

const NETWORKS_FACT = 'own_networks';

/** Prints the routes without a gateway that cover more than one address and less than all, of IPv4 and then of IPv6. */
const NETWORKS_COMMAND = `cat "$machine_root/proc/net/route" "$machine_root/proc/net/ipv6_route" 2>/dev/null | awk '$3 == "00000000" && $8 !~ /^(0+|F+)$/ { printf "%s %s %s;", $1, $2, $8 } length($1) == 32 && $5 ~ /^0+$/ && $2 !~ /^[08]0$/ && $1 !~ /^(fe80|ff)/ { printf "%s/%s;", $1, $2 } END { if (NR == 0) printf "?" }'`;

function parseNetworks(fact: string): string[] {
  const ofIpv6 = [...fact.matchAll(/([\da-f]{32})\/([\da-f]{2});/g)].flatMap(
    ([, digits = '', prefix = '']) =>
      parseNetwork(`${digits.replace(/(.{4})(?=.)/g, '$1:')}/${Number.parseInt(prefix, 16)}`)
        ?.range ?? [],
  );
  return [...new Set([...parseKernelRoutes(fact).map(({ range }) => range), ...ofIpv6])];
}

/** Returns the virtual IP if it is new on this machine. One that is in use stays, because a router may bring it there. */
function newVirtualIp({ host, machine }: MachineCheckInput): string | undefined {
  const keepalived = host.tools?.find(({ name }) => name === KEEPALIVED);
  if (keepalived === undefined) return undefined;

  const isInUse =
    machine.keepalived?.virtual_ip === keepalived.moving_address ||
    machine.containers.some(({ digest }) => digest === keepalived.digest);
  return isInUse ? undefined : keepalived.moving_address;
}

export const VIRTUAL_IP_HAS_NETWORK: MachineCondition = {
  name: 'address of clients is in a network of the machine',
  appliesTo: 'all',
  checkedBefore: 'change',
  refusalCode: 'E_CLIENTS_ADDRESS',
  factCommands: { [NETWORKS_FACT]: NETWORKS_COMMAND },
  findFault: examined => {
    const address = newVirtualIp(examined);
    if (address === undefined) return false;

    const fact = examined.probeAnswer?.machineFacts[NETWORKS_FACT] ?? '?';
    if (fact === '?') return null;

    const networks = parseNetworks(fact);
    const own = networks.length === 0 ? '' : ` It has ${abbreviateList(networks, 4)}.`;
    return (
      !networks.some(range => isInRange(address, range)) &&
      `${address} is in no network of ${examined.host.address}.${own}`
    );
  },
  whyItMatters: 'Clients would not find the virtual IP on that machine.',
  fix: {
    todo: 'Write an address of a network that all of `clients.hosts` share into `clients.address`, or give the machine an address in that network',
    command: '',
  },
};
