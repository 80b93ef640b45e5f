import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import ssh2, { type ConnectConfig } from 'ssh2';
import { quoteCommand } from '#compiler/base/command-text.ts';
import type { SshAccess } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import {
  type HostKey,
  type KnownHosts,
  keyFingerprint,
  keyTypeOf,
  knownHostsLine,
  knownKeysOf,
  sshHostName,
} from './known-hosts.ts';
import { captureSshdRefusalMessage, TEMPORARY_REFUSAL_HINT } from './login-failure.ts';
import { readSshStrings } from './ssh-string.ts';

/** The verification of one machine's SSH host key against cluster.yaml or known_hosts. */
export interface HostKeyCheck {
  /** Algorithms to offer, so that the server shows the pinned key and not another one that it also has. */
  readonly algorithms: readonly string[];
  /**
   * Verifies the host key that the server presented.
   * @throws DeployError E_HOST_KEY_UNKNOWN, E_HOST_KEY_CHANGED, E_HOST_KEY_REVOKED
   */
  check(shown: Buffer): void;
}

const SIGNATURES: Readonly<Record<string, readonly string[]>> = {
  'ssh-rsa': ['rsa-sha2-512', 'rsa-sha2-256'],
};

/** All secure algorithms: SHA-1 and DSA are left out. */
const SECURE_ALGORITHMS = [
  'ssh-ed25519',
  'ecdsa-sha2-nistp256',
  'ecdsa-sha2-nistp384',
  'ecdsa-sha2-nistp521',
  'rsa-sha2-512',
  'rsa-sha2-256',
];

/**
 * Returns the check of a machine's host key.
 * @param pinned `host_key` of cluster.yaml: a public key or a SHA256 fingerprint; null if known_hosts decides
 * @throws DeployError E_HOST_KEY_FORMAT
 */
export function hostKeyCheckFor(
  host: string,
  port: number,
  pinned: string | null,
  known: KnownHosts,
): HostKeyCheck {
  const name = sshHostName(host, port);
  if (pinned?.startsWith('SHA256:') === true) {
    return {
      algorithms: SECURE_ALGORITHMS,
      check: shown => {
        if (keyFingerprint(shown) !== pinned)
          throw changedKeyError(name, shown, [pinned], 'cluster.yaml');
      },
    };
  }

  const { keys, revokedKeys } =
    pinned === null
      ? knownKeysOf(known, host, port)
      : { keys: [parsePinnedKey(pinned, name)], revokedKeys: [] };
  return {
    algorithms: algorithmsOf(keys),
    check: shown => {
      if (revokedKeys.some(key => key.blob.equals(shown))) throw revokedKeyError(name, shown);
      if (keys.length === 0) throw unknownKeyError(host, port, shown);
      if (keys.some(key => key.blob.equals(shown))) return;
      throw changedKeyError(
        name,
        shown,
        keys.map(key => keyFingerprint(key.blob)),
        pinned === null ? 'known_hosts' : 'cluster.yaml',
      );
    },
  };
}

/**
 * Returns the host key algorithms that fit these known keys. Leaves out those that the ssh2 library does not know (for
 * security keys, DSA), because it throws on them.
 */
function algorithmsOf(keys: readonly HostKey[]): readonly string[] {
  const types = new Set(keys.flatMap(({ type }) => SIGNATURES[type] ?? [type]));
  const usable = SECURE_ALGORITHMS.filter(algorithm => types.has(algorithm));
  return usable.length === 0 ? SECURE_ALGORITHMS : usable;
}

function parsePinnedKey(text: string, name: string): HostKey {
  const [type = '', base64 = ''] = text.trim().split(/\s+/);
  const blob = Buffer.from(base64, 'base64');
  if (keyTypeOf(blob) === type && type !== '' && readSshStrings(blob) !== null)
    return { type, blob };

  throw new DeployError({
    code: 'E_HOST_KEY_FORMAT',
    message: `The host_key of ${name} is neither a whole public key nor a SHA256 fingerprint.`,
    hint: 'Write it as in the file /etc/ssh/ssh_host_ed25519_key.pub of that machine, or as `ssh-keygen -l` shows it.',
  });
}

type PinnedIn = keyof typeof REPLACE_KEY_HINTS;

/** The end of the hint about a changed host key, by the file in which the old key is recorded. */
const REPLACE_KEY_HINTS = {
  known_hosts: `: delete its lines in the known_hosts file, then run ${quoteCommand('trust')}.`,
  'cluster.yaml': '. A pinned fingerprint must be of the key type shown here.',
} as const;

const unknownKeyError = (host: string, port: number, shown: Buffer): DeployError =>
  new DeployError({
    code: 'E_HOST_KEY_UNKNOWN',
    message: `Unknown host key: ${sshHostName(host, port)} shows the ${keyTypeOf(shown)} key ${keyFingerprint(shown)}, which is not in known_hosts.`,
    hint: `Run ${quoteCommand('trust')}. Or compare the fingerprint on the machine itself, then add this line to the known_hosts file: \`${knownHostsLine(host, port, { type: keyTypeOf(shown), blob: shown })}\``,
  });

const changedKeyError = (
  name: string,
  shown: Buffer,
  fingerprints: readonly string[],
  pinnedIn: PinnedIn,
): DeployError =>
  new DeployError({
    code: 'E_HOST_KEY_CHANGED',
    message: `${name} shows the ${keyTypeOf(shown)} host key ${keyFingerprint(shown)}, but ${pinnedIn} has ${fingerprints.join(' or ')}: another machine answers, or this one was reinstalled.`,
    hint: `First find out which is true. Replace the pinned key only if the machine was reinstalled${REPLACE_KEY_HINTS[pinnedIn]}`,
  });

const revokedKeyError = (name: string, shown: Buffer): DeployError =>
  new DeployError({
    code: 'E_HOST_KEY_REVOKED',
    message: `${name} shows the host key ${keyFingerprint(shown)}, which known_hosts revokes.`,
    hint: 'Give the machine a new host key.',
  });

/**
 * Asks a machine for its host key and disconnects before any login.
 * @param sock a stream to the machine; null to connect directly
 * @throws DeployError E_UNREACHABLE
 */
export function fetchHostKey(
  { host, port }: Pick<SshAccess, 'host' | 'port'>,
  limitSeconds: number,
  sock: Duplex | null = null,
): Promise<HostKey> {
  const client = new ssh2.Client();
  const stream = sock ?? connect({ host, port });
  let refusalLine = () => '';
  let timer: NodeJS.Timeout | undefined;

  return new Promise<HostKey>((resolve, reject) => {
    const fail = (reason: string) => reject(noHostKeyError(host, port, reason, refusalLine()));

    timer = setTimeout(
      () => fail(`it did not answer within ${limitSeconds} s`),
      limitSeconds * 1000,
    );
    client.on('error', error => fail(error.message));
    // ssh2 reports no error if a server hangs up after its greeting.
    const hungUp = () => fail('it closed the connection');
    client.once('end', hungUp).once('close', hungUp);

    client.connect({
      host,
      port,
      username: 'nobody',
      readyTimeout: 0,
      algorithms: {
        serverHostKey: [
          'ssh-ed25519',
          'ecdsa-sha2-nistp256',
          'ecdsa-sha2-nistp384',
          'ecdsa-sha2-nistp521',
          'rsa-sha2-512',
        ],
      },
      hostVerifier: (blob: Buffer) => {
        resolve({ type: keyTypeOf(blob), blob });
        return false;
      },
      sock: stream as NonNullable<ConnectConfig['sock']>,
    });
    refusalLine = captureSshdRefusalMessage(stream);
  }).finally(() => {
    clearTimeout(timer);
    client.destroy();
    stream.destroy();
  });
}

function noHostKeyError(
  host: string,
  port: number,
  reason: string,
  refusalLine: string,
): DeployError {
  const hasRefused = refusalLine !== '';

  return new DeployError({
    code: 'E_UNREACHABLE',
    host,
    step: 'trust',
    message: `${sshHostName(host, port)} shows no host key: ${hasRefused ? `it says "${refusalLine}"` : reason}.`,
    hint: hasRefused
      ? TEMPORARY_REFUSAL_HINT
      : 'Check that the machine is up, and that its SSH server can be reached from here. A jump host needs a ProxyJump in ~/.ssh/config, or `ssh.bastion`.',
  });
}

/** Returns the fingerprints that cluster.yaml, or else known_hosts, has for this server. */
export function trustedFingerprints(
  host: string,
  port: number,
  pinned: string | null,
  known: KnownHosts,
): string[] {
  if (pinned?.startsWith('SHA256:') === true) return [pinned];

  const keys =
    pinned === null
      ? knownKeysOf(known, host, port).keys
      : [parsePinnedKey(pinned, sshHostName(host, port))];
  return keys.map(({ blob }) => keyFingerprint(blob));
}
