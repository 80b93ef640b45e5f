import { isIpv6, isNameAddress, syntheticHostName } from '#compiler/contract/address.ts';
import { DeployError } from '../error.ts';
import { ALLOW_FORWARDING_HINT } from '../ssh/allow-forwarding.ts';
import { portsOfHost } from '../world/place.ts';
import { type Condition, conditionFromFacts, type MachineEvidence } from './condition.ts';
import { commandChange, fixText, type MachineChange, manualFix, safeFix } from './fix.ts';
import { resolvedAddresses } from './names.ts';
import { addToEtcHosts, HOSTS_TEMPLATE_FACT } from './next-boot.ts';
import {
  HAPROXY_REACHES_FRONTENDS,
  PROMETHEUS_REACHES_NODES,
  REACHES_OTHER_MACHINES,
  VIRTUAL_IP_IS_FREE,
} from './ways.ts';

/** Opens the ports of this machine to the other machines of the cluster, and to nobody else. */
function openPorts(examined: MachineEvidence): MachineChange[] {
  const { host, fleet, answer } = examined;
  const ports = portsOfHost(host);
  const names = fleet.desired.hosts.map(({ address }) => address).filter(address => address !== host.address);
  const others = resolvedAddresses(names, examined) ?? [];
  if (answer?.machine['firewall']?.includes('ufw'))
    return others.map(from =>
      commandChange('ufw', 'allow', 'proto', 'tcp', 'from', from, 'to', 'any', 'port', ports.join(',')),
    );
  return others.flatMap(from => {
    const family = isIpv6(from) ? 'ipv6' : 'ipv4';
    const rules = ports.map(
      port => `--add-rich-rule=rule family=${family} source address=${from} port port=${port} protocol=tcp accept`,
    );
    // A reload would drop the runtime-only rules of other programs.
    return [commandChange('firewall-cmd', ...rules), commandChange('firewall-cmd', '--permanent', ...rules)];
  });
}

const forwardsNothing = (address: string): string => `The SSH server of ${address} forwards no ports.`;

export const SSH_FORWARDING_FIX = {
  todo: ALLOW_FORWARDING_HINT,
  command:
    "echo 'AllowTcpForwarding local' | sudo tee /etc/ssh/sshd_config.d/00-starrocks-ha.conf && sudo systemctl reload ssh || sudo systemctl reload sshd",
};

export const SSH_FORWARDS_PORTS: Condition = {
  name: 'SSH server forwards ports',
  on: 'all',
  before: 'anything',
  refuses: 'E_SSH_CHANNEL',
  // The runner tests the forwarding itself, and supplies the fact `forwards`.
  asks: {},
  wrong: ({ host, answer }) => {
    const seen = answer?.machine['forwards'] ?? '?';
    return seen === '?' ? null : seen === 'no' && forwardsNothing(host.address);
  },
  why: 'This tool reaches StarRocks through such ports.',
  fix: SSH_FORWARDING_FIX,
};

/** Returns the error for a run that notices the missing forwarding only when it needs a port. */
export const noForwardingError = (address: string): DeployError =>
  new DeployError({
    code: 'E_SSH_CHANNEL',
    host: address,
    step: 'connect',
    message: `${forwardsNothing(address)} ${SSH_FORWARDS_PORTS.why}`,
    hint: fixText(SSH_FORWARDING_FIX),
  });

export const REVERSE_LOOKUP_ANSWERS = conditionFromFacts({
  name: 'reverse look-up of its own address',
  on: 'fe',
  before: 'start',
  refuses: null,
  asks: { reverse_lookup: 'found "reverse $1 -"; echo "$answer"' },
  wrong: ({ reverse_lookup: seen }, { host }) =>
    // In a cluster with host names, the start script writes the name itself.
    seen === 'hangs' &&
    !isNameAddress(host.address) &&
    `A look-up of the name of ${host.address} there does not answer within 4 s.`,
  why: 'An FE looks up the name of its own address when it starts, and waits minutes for the answer.',
  fixAsks: HOSTS_TEMPLATE_FACT,
  fix: examined =>
    safeFix(
      'Add the address with a name to /etc/hosts on that machine, or fix its resolver',
      addToEtcHosts(examined, [`${examined.host.address} ${syntheticHostName(examined.host.address)}`]),
    ),
});

/** Name of a fact that the other machines supply: `yes` if one of them cannot reach this one, `no` if all can. */
export const SHUT_OUT_FACT = 'shut_out';

export const NETWORK_CONDITIONS: readonly Condition[] = [
  SSH_FORWARDS_PORTS,
  REVERSE_LOOKUP_ANSWERS,
  REACHES_OTHER_MACHINES,
  PROMETHEUS_REACHES_NODES,
  HAPROXY_REACHES_FRONTENDS,
  VIRTUAL_IP_IS_FREE,
  conditionFromFacts({
    name: 'firewall',
    on: 'all',
    before: null,
    refuses: null,
    asks: {
      firewall:
        'for one in firewalld ufw; do timeout 3 systemctl is-active --quiet "$one" 2>/dev/null && printf "%s " "$one"; done',
    },
    wrong: ({ firewall: seen }, { host, answer }) =>
      seen !== '' && answer?.machine[SHUT_OUT_FACT] !== 'no' && `${seen.trim()} runs on ${host.address}.`,
    why: 'It may block connections that nodes need.',
    fix: examined => {
      const fix = safeFix('Open the ports of the cluster to its machines, in the firewall', openPorts(examined));
      return examined.answer?.machine[SHUT_OUT_FACT] === 'yes' ? fix : manualFix(fix);
    },
  }),
];
