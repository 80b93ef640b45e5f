import { isIpv6, isName, nameFor } from '#compiler/contract/address.ts';
import { DeployError } from '../error.ts';
import { ALLOW_FORWARDING } from '../ssh/allow-forwarding.ts';
import { portsOfHost } from '../world/place.ts';
import { asking, type Condition, type Examined } from './condition.ts';
import { byHand, type Change, fixText, run, safeFix } from './fix.ts';
import { addressesOf } from './names.ts';
import { addToHosts, HOSTS_TEMPLATE } from './next-boot.ts';
import { FREE_ADDRESS, REACHES, SCRAPES, SENDS } from './ways.ts';

/** Opens the ports of this machine to the other machines of the cluster, and to nobody else. */
function openPorts(examined: Examined): Change[] {
  const { host, fleet, answer } = examined;
  const ports = portsOfHost(host);
  const names = fleet.desired.hosts.map(({ address }) => address).filter(address => address !== host.address);
  const others = addressesOf(names, examined) ?? [];
  if (answer?.machine['firewall']?.includes('ufw'))
    return others.map(from => run('ufw', 'allow', 'proto', 'tcp', 'from', from, 'to', 'any', 'port', ports.join(',')));
  return others.flatMap(from => {
    const family = isIpv6(from) ? 'ipv6' : 'ipv4';
    const rules = ports.map(
      port => `--add-rich-rule=rule family=${family} source address=${from} port port=${port} protocol=tcp accept`,
    );
    // A reload would drop the runtime-only rules of other programs.
    return [run('firewall-cmd', ...rules), run('firewall-cmd', '--permanent', ...rules)];
  });
}

const forwardsNothing = (address: string): string => `The SSH server of ${address} forwards no ports.`;

export const LET_FORWARD = {
  todo: ALLOW_FORWARDING,
  command:
    "echo 'AllowTcpForwarding local' | sudo tee /etc/ssh/sshd_config.d/00-starrocks-ha.conf && sudo systemctl reload ssh || sudo systemctl reload sshd",
};

export const FORWARDING: Condition = {
  ...{ name: 'SSH server forwards ports', on: 'all', before: 'anything', refuses: 'E_SSH_CHANNEL' },
  // The runner tests the forwarding itself, and supplies the fact `forwards`.
  asks: {},
  wrong: ({ host, answer }) => {
    const seen = answer?.machine['forwards'] ?? '?';
    return seen === '?' ? null : seen === 'no' && forwardsNothing(host.address);
  },
  why: 'This tool reaches StarRocks through such ports.',
  fix: LET_FORWARD,
};

/** Returns the error for a run that notices the missing forwarding only when it needs a port. */
export const noForwarding = (address: string): DeployError =>
  new DeployError({
    ...{ code: 'E_SSH_CHANNEL', host: address, step: 'connect' },
    message: `${forwardsNothing(address)} ${FORWARDING.why}`,
    hint: fixText(LET_FORWARD),
  });

export const REVERSE_LOOKUP = asking({
  ...{ name: 'reverse look-up of its own address', on: 'fe', before: 'start', refuses: null },
  asks: { reverse_lookup: 'found "reverse $1 -"; echo "$answer"' },
  wrong: ({ reverse_lookup: seen }, { host }) =>
    // In a cluster with host names, the start script writes the name itself.
    seen === 'hangs' &&
    !isName(host.address) &&
    `A look-up of the name of ${host.address} there does not answer within 4 s.`,
  why: 'An FE looks up the name of its own address when it starts, and waits minutes for the answer.',
  fixAsks: HOSTS_TEMPLATE,
  fix: examined =>
    safeFix(
      'Add the address with a name to /etc/hosts on that machine, or fix its resolver',
      addToHosts(examined, [`${examined.host.address} ${nameFor(examined.host.address)}`]),
    ),
});

/** Name of a fact that the other machines supply: `yes` if one of them cannot reach this one, `no` if all can. */
export const SHUT_OUT = 'shut_out';

export const network: readonly Condition[] = [
  FORWARDING,
  REVERSE_LOOKUP,
  REACHES,
  SCRAPES,
  SENDS,
  FREE_ADDRESS,
  asking({
    ...{ name: 'firewall', on: 'all', before: null, refuses: null },
    asks: {
      firewall:
        'for one in firewalld ufw; do timeout 3 systemctl is-active --quiet "$one" 2>/dev/null && printf "%s " "$one"; done',
    },
    wrong: ({ firewall: seen }, { host, answer }) =>
      seen !== '' && answer?.machine[SHUT_OUT] !== 'no' && `${seen.trim()} runs on ${host.address}.`,
    why: 'It may block connections that nodes need.',
    fix: examined => {
      const fix = safeFix('Open the ports of the cluster to its machines, in the firewall', openPorts(examined));
      return examined.answer?.machine[SHUT_OUT] === 'yes' ? fix : byHand(fix);
    },
  }),
];
