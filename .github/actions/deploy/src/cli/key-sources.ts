import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { DeployError } from '../base/error.ts';
import { readSecret } from '../base/secret-sources.ts';
import { keyTypeOf } from '../remote/ssh/known-hosts.ts';
import {
  isSupportedKey,
  type LoginKey,
  listAgentKeys,
  loginKeyFromSshAgent,
  needsPassphrase,
  PrivateKeyFile,
  readPrivateKey,
} from '../remote/ssh/login-key.ts';
import { canPromptUser, promptForSecret } from './ask.ts';

/** The default file names of ssh-keygen. */
export const DEFAULT_KEY_FILES = ['id_ed25519', 'id_ecdsa', 'id_rsa'];

export const PASSPHRASE_VARIABLE = 'SSH_PASSPHRASE';

export interface ListedAgent {
  readonly socketPath: string;
  /** The public keys that ssh-agent offers, including those of types that this program does not support. */
  readonly publicKeys: readonly Buffer[];
}

export const listAgentAt = async (socket: string | undefined): Promise<ListedAgent> => ({
  socketPath: socket ?? '',
  publicKeys: socket ? await listAgentKeys(socket) : [],
});

export const keysOfAgent = ({ socketPath, publicKeys }: ListedAgent): LoginKey[] =>
  publicKeys.filter(isSupportedKey).map(key => loginKeyFromSshAgent(socketPath, key));

/** Reads a private key file; null if it does not exist. @throws DeployError E_KEY_FORMAT, E_NO_KEY */
export async function readKeyFile(path: string): Promise<PrivateKeyFile | null> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw noKeyError(`The private key ${path} cannot be read: ${error.code ?? error}.`);
  });
  if (text === null) return null;

  return new PrivateKeyFile(path, text, await readPublicKeyBeside(path), () =>
    passphraseOf(text, path),
  );
}

export const readPublicKeyBeside = (path: string): Promise<Buffer | null> =>
  readFile(`${path}.pub`, 'utf8').then(parsePublicKeyLine, () => null);

/** Parses a public key in the format of a .pub file; null if the text is not one. */
export function parsePublicKeyLine(text: string): Buffer | null {
  const [type, base64 = ''] = text.trim().split(/\s+/);
  const blob = Buffer.from(base64, 'base64');
  return keyTypeOf(blob) === type && type !== '' ? blob : null;
}

/**
 * Lists the SSH certificates and hardware security keys next to these key files. `ssh` can use them, but this program
 * cannot.
 */
export function unsupportedKeysBeside(paths: readonly string[]): string[] {
  const candidates = paths.flatMap(path => [
    { path: `${path}-cert.pub`, kind: 'certificate' },
    { path: `${path}_sk`, kind: 'security key' },
  ]);
  return candidates
    .filter(({ path }) => existsSync(path))
    .map(({ path, kind }) => `the ${kind} ${path}`);
}

export const describeAgentKey = (key: Buffer): string => {
  const type = keyTypeOf(key);
  return `${/-cert-v\d+@/.test(type) ? 'the certificate' : `the ${type} key`} in ssh-agent`;
};

export const noKeyError = (message: string): DeployError =>
  new DeployError({
    code: 'E_NO_KEY',
    message,
    hint: 'Load a key with `ssh-add FILE`, or choose one with `--identity FILE`.',
  });

/**
 * Loads a private key that the user chose explicitly, and asks for its passphrase at once, because no other key will be
 * tried.
 * @throws DeployError E_KEY_FORMAT
 */
export async function loadChosenKey(
  text: string,
  source: string,
  variable = PASSPHRASE_VARIABLE,
): Promise<PrivateKeyFile> {
  const key = new PrivateKeyFile(source, text, null, () => passphraseOf(text, source, variable));
  if (key.state === 'locked') await key.unlock();
  if (key.state === 'closed') readPrivateKey(text, readSecret(variable, process.env) || null);
  return key;
}

const TRIES = 3;

/** Returns the passphrase in the variable, or asks for another one if that is wrong; null if nobody gives the right one. */
async function passphraseOf(
  key: string,
  source: string,
  variable = PASSPHRASE_VARIABLE,
): Promise<string | null> {
  let passphrase = readSecret(variable, process.env) || null;
  for (let promptCount = 0; needsPassphrase(key, passphrase); promptCount += 1) {
    if (promptCount === TRIES || !canPromptUser()) return null;
    passphrase = await promptForSecret(`Passphrase of ${source}: `, variable);
    if (!passphrase) return null;
  }
  return passphrase;
}
