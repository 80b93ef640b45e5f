import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { HAS_ROOT_RIGHTS, NOT_IN_OTHER_CLUSTER } from '../conditions/access.ts';
import { type Condition, evaluateCondition, type MachineEvidence } from '../conditions/condition.ts';
import { DOCKER_WORKS } from '../conditions/docker.ts';
import { fixText } from '../conditions/fix.ts';
import { SSH_FORWARDING_FIX, SSH_FORWARDS_PORTS } from '../conditions/network.ts';
import type { Known, ObservedMachine } from '../world/world.ts';
import type { Diagnosis } from './diagnosis.ts';

interface UnreachedCause {
  readonly sign: RegExp;
  readonly code: Diagnosis['code'];
  readonly cause: string;
  readonly todo: string;
}

/**
 * Matches the text of our own problems, because nothing else is known of a machine that was not reached. The first
 * match wins.
 */
const UNREACHED: readonly UnreachedCause[] = [
  {
    sign: /through the bastion/,
    code: 'D_BASTION',
    cause: 'The bastion in front of the machine cannot be used, so nobody asked the machine itself.',
    todo: 'Fix the way to the bastion, or correct `ssh.bastion` in cluster.yaml.',
  },
  {
    sign: /another machine answers/,
    code: 'D_HOST_KEY',
    cause: 'The machine shows another host key than before: it was reinstalled, or another machine answers.',
    todo: 'Compare the fingerprint at the machine’s own console. If it was reinstalled, delete its old key (its lines in known_hosts, or `host_key` in cluster.yaml), then run `npm run trust`.',
  },
  {
    sign: /known_hosts revokes/,
    code: 'D_HOST_KEY',
    cause: 'Somebody has revoked the host key that the machine shows.',
    todo: 'Give the machine a new host key, then run `npm run trust`.',
  },
  {
    sign: /shows the \S+ key/,
    code: 'D_HOST_KEY',
    cause: 'Nobody has confirmed the host key of the machine yet.',
    todo: 'Compare the fingerprint at the machine’s own console, then run `npm run trust`.',
  },
  {
    sign: /does not let \S+ in with the /,
    code: 'D_LOGIN',
    cause: 'The SSH server of the machine refuses the key of this run.',
    todo: 'Put the public key into ~/.ssh/authorized_keys of that user there, or correct `ssh.user`.',
  },
  {
    sign: /ECONNREFUSED|connection refused/i,
    code: 'D_SSH_REFUSED',
    cause: 'The machine is up, but nothing listens on its SSH port.',
    todo: 'Start the SSH server at the machine’s console (`systemctl start ssh` or `sshd`), or correct `ssh.port`.',
  },
  {
    sign: /forwards no ports/,
    code: 'D_NO_FORWARDING',
    cause: SSH_FORWARDS_PORTS.why,
    todo: fixText(SSH_FORWARDING_FIX),
  },
  {
    sign: /^sudo on /,
    code: 'D_SUDO',
    cause: 'The SSH user may not run commands as root without a password.',
    todo: 'Add a file with NOPASSWD to /etc/sudoers.d there, or remove `sudo: true` from cluster.yaml.',
  },
  {
    sign: /may not look into/,
    code: 'D_PERMISSION',
    cause: 'The SSH user may not read the data folders, so their content is unknown.',
    todo: 'Set `ssh: { sudo: true }` in cluster.yaml, or let that user read them.',
  },
];

const SILENT: Omit<UnreachedCause, 'sign'> = {
  code: 'D_UNREACHABLE',
  cause: 'The machine does not answer over SSH: it is down, or its network is.',
  todo: 'Look at the machine’s console; set `maintenance: true` for it while it is away.',
};

/** Conditions that hide all nodes of a machine that answered; the first match wins. */
const HIDING: readonly (readonly [Diagnosis['code'], Condition])[] = [
  ['D_OTHER_CLUSTER', NOT_IN_OTHER_CLUSTER],
  ['D_PERMISSION', HAS_ROOT_RIGHTS],
  ['D_DOCKER', DOCKER_WORKS],
];

/** Returns the reason why nobody can check the nodes of a machine; null if nothing prevents it. */
export function diagnoseMachine(
  host: CompiledHost,
  fleet: MachineEvidence['fleet'],
  answer: Known<ObservedMachine> | undefined,
): Diagnosis | null {
  const { address: node } = host;
  if (answer?.known !== true) {
    const seen = answer?.reason ?? 'it was not asked';
    const { code, cause, todo } = UNREACHED.find(({ sign }) => sign.test(seen)) ?? SILENT;
    return { node, code, seen: seen.slice(0, 300), cause, todo };
  }
  const examined = { host, machine: answer.value, fleet };
  for (const [code, condition] of HIDING) {
    const found = evaluateCondition(condition, examined);
    // Without root, much can still be seen as long as Docker answers.
    if (found === null || found.code === null || (condition === HAS_ROOT_RIGHTS && answer.value.docker.known)) continue;
    return {
      node,
      code,
      seen: (condition.wrong(examined) || '').slice(0, 300),
      cause: condition.why,
      todo: fixText(found),
    };
  }
  return null;
}
