import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { DeployError } from '../base/error.ts';
import { readSecret } from '../base/secret-sources.ts';
import { variableInUse } from '../remote/repository/secrets.ts';
import { Keyring, unsupportedSshKeysSentence } from '../remote/ssh/credentials.ts';
import {
  isSupportedKey,
  loginKeyFromSshAgent,
  needsPassphrase,
  PrivateKeyFile,
  publicKeyOf,
} from '../remote/ssh/login-key.ts';
import { type SshDestination, sshConfigPath } from '../remote/ssh/ssh-config.ts';
import { defaultAgentSocket } from './agent-socket.ts';
import { ConfiguredKeys } from './configured-keys.ts';
import {
  DEFAULT_KEY_FILES,
  describeAgentKey,
  type ListedAgent,
  listAgentAt,
  loadChosenKey,
  noKeyError,
  PASSPHRASE_VARIABLE,
  parsePublicKeyLine,
  readKeyFile,
  readPublicKeyBeside,
  unsupportedKeysBeside,
} from './key-sources.ts';
import { USER_ROUTES } from './user-routes.ts';

let lastLookup: { readonly source: string; readonly keys: Promise<Keyring> } | null = null;

/**
 * Finds the SSH keys of the person at the terminal: the file `identity`, else SSH_PRIVATE_KEY, else those that
 * ~/.ssh/config names for a machine, and those in ssh-agent and in ~/.ssh.
 * Later calls return the same keys, so the person types a passphrase once.
 * @param cluster the name of the cluster, which may have variables of its own
 * @throws DeployError E_NO_KEY, E_KEY_FORMAT
 */
export function loadUserSshKeys(identity: string | undefined, cluster?: string): Promise<Keyring> {
  const nameInUse = (name: string): string =>
    cluster === undefined ? name : variableInUse(name, { cluster }, process.env);
  const variables = {
    key: nameInUse('SSH_PRIVATE_KEY'),
    passphrase: nameInUse(PASSPHRASE_VARIABLE),
  };

  const source = JSON.stringify([identity, variables]);
  if (lastLookup?.source !== source) lastLookup = { source, keys: findKeys(identity, variables) };
  return lastLookup.keys;
}

async function findKeys(
  identity: string | undefined,
  variables: { key: string; passphrase: string },
): Promise<Keyring> {
  const keyText = identity === undefined ? readSecret(variables.key, process.env) : '';
  if (keyText !== '')
    return forEveryServer(
      new Keyring([await loadChosenKey(keyText, variables.key, variables.passphrase)]),
    );

  const agent = await listAgentAt(defaultAgentSocket());
  if (identity !== undefined) return forEveryServer(await loadIdentity(identity, agent));

  const usual = await loadDefaultKeys(agent).catch((error: unknown) => {
    // The file may name keys for each machine.
    if (error instanceof DeployError && existsSync(sshConfigPath())) return error;
    throw error;
  });
  const configured = new ConfiguredKeys(usual, agent);
  return withSshConfig(usual instanceof Keyring ? usual : new Keyring([]), server =>
    configured.keysFor(server),
  );
}

const withSshConfig = (
  { keys, unusableKeyDescriptions }: Keyring,
  keysFor: (server: SshDestination) => Promise<Keyring>,
): Keyring => new Keyring(keys, unusableKeyDescriptions, { routes: USER_ROUTES, keysFor });

const forEveryServer = (chosen: Keyring): Keyring => withSshConfig(chosen, async () => chosen);

/**
 * Loads the key that `--identity` names. If that file is a public key or is encrypted, and ssh-agent has the same key,
 * the agent signs, so no passphrase is needed.
 */
async function loadIdentity(
  file: string,
  { socketPath, publicKeys }: ListedAgent,
): Promise<Keyring> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    throw noKeyError(`The private key ${file} cannot be read: ${error.code ?? error}.`);
  });

  const publicKey =
    publicKeyOf(text) ?? (await readPublicKeyBeside(file)) ?? parsePublicKeyLine(text);
  const agentKey = publicKeys.find(key => publicKey?.equals(key) === true && isSupportedKey(key));
  const isPublicOrEncrypted = parsePublicKeyLine(text) !== null || needsPassphrase(text, null);
  const key =
    agentKey !== undefined && isPublicOrEncrypted
      ? loginKeyFromSshAgent(socketPath, agentKey)
      : await loadChosenKey(text, file);
  return new Keyring([key], unsupportedKeysBeside([file]));
}

/**
 * Loads the user's keys in OpenSSH's order: those in both ssh-agent and ~/.ssh, then the agent's other keys, then those
 * that only ~/.ssh has.
 */
async function loadDefaultKeys({
  socketPath,
  publicKeys: agentKeys,
}: ListedAgent): Promise<Keyring> {
  const paths = DEFAULT_KEY_FILES.map(name => join(homedir(), '.ssh', name));
  const readings = await Promise.all(
    paths.map(path => readKeyFile(path).catch((error: unknown) => error)),
  );
  const files = readings.filter(reading => reading instanceof PrivateKeyFile);
  // Read the .pub files too: an agent that stores private keys itself leaves only the public key in ~/.ssh.
  const publicKeysBeside = await Promise.all(paths.map(readPublicKeyBeside));
  const publicKeysOnDisk = [...publicKeysBeside, ...files.map(file => file.publicKey)];

  const usableAgentKeys = agentKeys.filter(isSupportedKey);
  const inBoth = usableAgentKeys.filter(key =>
    publicKeysOnDisk.some(onDisk => onDisk?.equals(key)),
  );
  const onlyInAgent = usableAgentKeys.filter(key => !inBoth.includes(key));
  const onlyOnDisk = files.filter(
    file => !usableAgentKeys.some(key => file.publicKey?.equals(key) === true),
  );
  const ordered = [
    ...[...inBoth, ...onlyInAgent].map(key => loginKeyFromSshAgent(socketPath, key)),
    // Try key files with an unknown public key last, because offering one means asking for its passphrase first.
    ...onlyOnDisk.toSorted((a, b) => Number(a.publicKey === null) - Number(b.publicKey === null)),
  ];

  const unusable = [
    ...new Set(agentKeys.filter(key => !isSupportedKey(key)).map(describeAgentKey)),

    ...unsupportedKeysBeside(paths),
  ];
  if (ordered.length > 0) return new Keyring(ordered, unusable);

  const keyFileError = readings.find(reading => reading instanceof DeployError);
  throw (
    keyFileError ??
    noKeyError(
      `No SSH key was found: SSH_PRIVATE_KEY is empty, ssh-agent offers no key, and ~/.ssh has no id_ed25519, id_ecdsa or id_rsa.${unsupportedSshKeysSentence(unusable)}`,
    )
  );
}
