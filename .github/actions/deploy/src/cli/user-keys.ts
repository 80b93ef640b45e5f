import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { DeployError } from '../base/error.ts';
import { variableInUse } from '../remote/repository/secrets.ts';
import { Keyring, SSH_CONFIG_NOT_READ_HINT, unsupportedSshKeysSentence } from '../remote/ssh/credentials.ts';
import { keyTypeOf } from '../remote/ssh/known-hosts.ts';
import {
  isSupportedKey,
  listAgentKeys,
  loginKeyFromSshAgent,
  needsPassphrase,
  PrivateKeyFile,
  publicKeyOf,
  readPrivateKey,
} from '../remote/ssh/login-key.ts';
import { defaultAgentSocket } from './agent-socket.ts';
import { canPromptUser, promptForSecret } from './ask.ts';

/** The default file names of ssh-keygen. */
const DEFAULTS = ['id_ed25519', 'id_ecdsa', 'id_rsa'];

const PASSPHRASE = 'SSH_PASSPHRASE';

let last: { readonly source: string; readonly keys: Promise<Keyring> } | null = null;

/**
 * Finds the SSH keys of the person at the terminal: the file `identity`, else SSH_PRIVATE_KEY, else those in ssh-agent
 * and in ~/.ssh. Later calls return the same keys, so the person types a passphrase once.
 * @param cluster the name of the cluster, which may have variables of its own
 * @throws DeployError E_NO_KEY, E_KEY_FORMAT
 */
export function loadUserSshKeys(identity: string | undefined, cluster?: string): Promise<Keyring> {
  const inUse = (name: string): string =>
    cluster === undefined ? name : variableInUse(name, { cluster }, process.env);
  const variables = { key: inUse('SSH_PRIVATE_KEY'), passphrase: inUse(PASSPHRASE) };
  const source = JSON.stringify([identity, variables]);
  if (last?.source !== source) last = { source, keys: findKeys(identity, variables) };
  return last.keys;
}

async function findKeys(
  identity: string | undefined,
  variables: { key: string; passphrase: string },
): Promise<Keyring> {
  const given = process.env[variables.key];
  if (identity === undefined && given)
    return new Keyring([await unlockKey(given, variables.key, variables.passphrase)]);
  const socket = defaultAgentSocket();
  const agent: Agent = { socketPath: socket ?? '', publicKeys: socket ? await listAgentKeys(socket) : [] };
  return identity === undefined ? loadDefaultKeys(agent) : loadIdentity(identity, agent);
}

interface Agent {
  readonly socketPath: string;
  /** The public keys that ssh-agent offers, including those of types that this program does not support. */
  readonly publicKeys: readonly Buffer[];
}

/**
 * Loads the key that `--identity` names. If that file is a public key or is encrypted, and ssh-agent has the same key,
 * the agent signs, so no passphrase is needed.
 */
async function loadIdentity(file: string, { socketPath, publicKeys }: Agent): Promise<Keyring> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    throw noKey(`The private key ${file} cannot be read: ${error.code ?? error}.`);
  });
  const publicKey = publicKeyOf(text) ?? (await publicFile(file)) ?? publicLine(text);
  const held = publicKeys.find(key => publicKey?.equals(key) === true && isSupportedKey(key));
  const locked = publicLine(text) !== null || needsPassphrase(text, null);
  const key = held !== undefined && locked ? loginKeyFromSshAgent(socketPath, held) : await unlockKey(text, file);
  return new Keyring([key], unsupportedKeysBeside([file]));
}

/**
 * Loads the user's keys in OpenSSH's order: those in both ssh-agent and ~/.ssh, then the agent's other keys, then those
 * that only ~/.ssh has.
 */
async function loadDefaultKeys({ socketPath, publicKeys: keys }: Agent): Promise<Keyring> {
  const paths = DEFAULTS.map(name => join(homedir(), '.ssh', name));
  const read = await Promise.all(paths.map(path => fileKey(path).catch((error: unknown) => error)));
  const files = read.filter(one => one instanceof PrivateKeyFile);
  const holds = (own: PrivateKeyFile, key: Buffer) => own.publicKey?.equals(key) === true;
  const usable = keys.filter(isSupportedKey);
  // Read the .pub files too: an agent that stores private keys itself leaves only the public key in ~/.ssh.
  const publicKeys = await Promise.all(paths.map(publicFile));
  const inBoth = usable.filter(key =>
    [...publicKeys, ...files.map(file => file.publicKey)].some(own => own?.equals(key)),
  );
  const ordered = [
    ...[...inBoth, ...usable.filter(key => !inBoth.includes(key))].map(key => loginKeyFromSshAgent(socketPath, key)),
    ...files
      .filter(file => !usable.some(key => holds(file, key)))
      // Try key files with an unknown public key last, because offering one means asking for its passphrase first.
      .toSorted((a, b) => Number(a.publicKey === null) - Number(b.publicKey === null)),
  ];
  const unusable = [
    ...new Set(keys.filter(key => !isSupportedKey(key)).map(kindInAgent)),
    ...unsupportedKeysBeside(paths),
  ];
  if (ordered.length > 0) return new Keyring(ordered, unusable);
  const damaged = read.find(one => one instanceof DeployError);
  throw (
    damaged ??
    noKey(
      `No SSH key was found: SSH_PRIVATE_KEY is empty, ssh-agent offers no key, and ~/.ssh has no id_ed25519, id_ecdsa or id_rsa.${unsupportedSshKeysSentence(unusable)}`,
    )
  );
}

/** Reads a private key file; null if it does not exist. @throws DeployError E_KEY_FORMAT, E_NO_KEY */
async function fileKey(path: string): Promise<PrivateKeyFile | null> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw noKey(`The private key ${path} cannot be read: ${error.code ?? error}.`);
  });
  return text === null ? null : new PrivateKeyFile(path, text, await publicFile(path), () => passphraseOf(text, path));
}

const publicFile = (path: string): Promise<Buffer | null> =>
  readFile(`${path}.pub`, 'utf8').then(publicLine, () => null);

/** Parses a public key in the format of a .pub file; null if the text is not one. */
function publicLine(text: string): Buffer | null {
  const [type, base64 = ''] = text.trim().split(/\s+/);
  const blob = Buffer.from(base64, 'base64');
  return keyTypeOf(blob) === type && type !== '' ? blob : null;
}

/**
 * Lists the SSH certificates and hardware security keys next to these key files. `ssh` can use them, but this program
 * cannot.
 */
function unsupportedKeysBeside(paths: readonly string[]): string[] {
  const names = paths.flatMap(path => [
    [`${path}-cert.pub`, 'certificate'],
    [`${path}_sk`, 'security key'],
  ]);
  return names.flatMap(([path = '', kind]) => (existsSync(path) ? [`the ${kind} ${path}`] : []));
}

const kindInAgent = (key: Buffer): string => {
  const type = keyTypeOf(key);
  return `${/-cert-v\d+@/.test(type) ? 'the certificate' : `the ${type} key`} in ssh-agent`;
};

const noKey = (message: string): DeployError =>
  new DeployError({
    code: 'E_NO_KEY',
    message,
    hint: `Load a key with \`ssh-add FILE\`, or choose one with \`--identity FILE\`. ${SSH_CONFIG_NOT_READ_HINT}`,
  });

/**
 * Loads a private key that the user chose explicitly, and asks for its passphrase at once, because no other key will be
 * tried.
 * @throws DeployError E_KEY_FORMAT
 */
async function unlockKey(text: string, source: string, variable = PASSPHRASE): Promise<PrivateKeyFile> {
  const key = new PrivateKeyFile(source, text, null, () => passphraseOf(text, source, variable));
  if (key.state === 'locked') await key.unlock();
  if (key.state === 'closed') readPrivateKey(text, process.env[variable] || null);
  return key;
}

const TRIES = 3;

/** Returns the passphrase in the variable, or asks for another one if that is wrong; null if nobody gives the right one. */
async function passphraseOf(key: string, source: string, variable = PASSPHRASE): Promise<string | null> {
  let passphrase = process.env[variable] || null;
  for (let tried = 0; needsPassphrase(key, passphrase); tried += 1) {
    if (tried === TRIES || !canPromptUser()) return null;
    passphrase = await promptForSecret(`Passphrase of ${source}: `, variable);
    if (!passphrase) return null;
  }
  return passphrase;
}
