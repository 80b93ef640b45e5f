import { Keyring } from './keyring.ts';
import { keyFingerprint } from './known-hosts.ts';
import type { LoginKey } from './own-key.ts';
import { readPrivateKey } from './private-key.ts';

/** The SSH keys that a run uses on every machine and every bastion: the key of a workflow, or those of a person. */
export type SshCredentials = PrivateKey | Keyring;

interface PrivateKey {
  readonly privateKey: string;
  readonly passphrase: string | null;
}

export const SSH_CONFIG_NOT_READ_HINT =
  '~/.ssh/config is not read: write what it says about your machines into cluster.yaml (`ssh`).';

/** @throws DeployError E_KEY_FORMAT */
export function keyringOf(credentials: SshCredentials): Keyring {
  if (credentials instanceof Keyring) return credentials;
  const { privateKey, passphrase } = credentials;
  const key = readPrivateKey(privateKey, passphrase);
  const only: LoginKey = {
    file: null,
    publicKey: key.getPublicSSH(),
    state: 'open',
    secrets: [privateKey, ...(passphrase ? [passphrase] : [])],
    login: username => ({ type: 'publickey', username, key }),
    unlock: async () => undefined,
  };
  return new Keyring([only]);
}

/** Returns a phrase such as `the 2 keys in ssh-agent`, with no secret in it. @throws DeployError E_KEY_FORMAT */
export function describeKeys(credentials: SshCredentials): string {
  const { keys } = keyringOf(credentials);
  if (!(credentials instanceof Keyring)) return `the key of this run${keys.map(fingerprintSuffix).join('')}`;
  const files = keys.filter(({ file }) => file !== null).map(key => `the key in ${key.file}${fingerprintSuffix(key)}`);
  const held = keys.length - files.length;
  const agent = held === 0 ? [] : [held === 1 ? 'the key in ssh-agent' : `the ${held} keys in ssh-agent`];
  return [...agent, ...files].join(' and ');
}

const fingerprintSuffix = ({ publicKey }: LoginKey): string =>
  publicKey === null ? '' : ` (${keyFingerprint(publicKey)})`;

/** Returns a sentence, with a leading space, about keys that were found but cannot be used; '' if there are none. */
export const unusableKeysNote = (unusable: readonly string[]): string =>
  unusable.length === 0 ? '' : ` \`ssh\` may log in with ${unusable.join(' and ')}, but this program cannot.`;

/** Tells the user what to do when a machine rejects all these keys. */
export function rejectedKeysHint(credentials: SshCredentials): string {
  const { keys, unusable } = keyringOf(credentials);
  const its = keys.length > 1 ? 'the public key of one of them' : 'its public key';
  const there = `Put ${its} into ~/.ssh/authorized_keys of that user on that machine, or correct \`ssh.user\`.`;
  if (!(credentials instanceof Keyring)) return there;
  return `${there}${unusableKeysNote(unusable)} \`--identity FILE\` chooses another key. ${SSH_CONFIG_NOT_READ_HINT}`;
}
