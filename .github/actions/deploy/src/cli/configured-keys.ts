import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { DeployError, nullOnDeployError } from '../base/error.ts';
import { Keyring, unsupportedSshKeysSentence } from '../remote/ssh/credentials.ts';
import { isSupportedKey, type LoginKey } from '../remote/ssh/login-key.ts';
import {
  expandSshTokens,
  type SshDestination,
  type SshSettings,
} from '../remote/ssh/ssh-config.ts';
import { expandHome } from './home-path.ts';
import {
  DEFAULT_KEY_FILES,
  describeAgentKey,
  keysOfAgent,
  type ListedAgent,
  listAgentAt,
  parsePublicKeyLine,
  readKeyFile,
  readPublicKeyBeside,
  unsupportedKeysBeside,
} from './key-sources.ts';
import { USER_ROUTES } from './user-routes.ts';

/** Puts the keys of IdentityFile and IdentityAgent before the usual keys, which may still be the ones that work. */
export class ConfiguredKeys {
  readonly #usual: Keyring | DeployError;
  readonly #usualAgent: ListedAgent;
  /** Machines with the same settings share a keyring, which learns the right key from the first of them. */
  readonly #keyrings = new Map<string, Promise<Keyring>>();
  /** Each file is read once, so that the person types its passphrase once. */
  readonly #files = new Map<string, Promise<LoginKey | null>>();

  /** @param usual the usual keys, or why there are none */
  constructor(usual: Keyring | DeployError, usualAgent: ListedAgent) {
    this.#usual = usual;
    this.#usualAgent = usualAgent;
    if (usual instanceof Keyring)
      for (const key of usual.keys)
        if (key.file !== null) this.#files.set(key.file, Promise.resolve(key));
  }

  async keysFor(server: SshDestination): Promise<Keyring> {
    const settings = await USER_ROUTES.settingsOf(server);
    const paths = identityFilesOf(settings);
    const socket = identityAgentOf(settings);

    const id = JSON.stringify([paths, socket]);
    const keyring = this.#keyrings.get(id) ?? this.#loadKeyring(paths, socket);
    this.#keyrings.set(id, keyring);
    return keyring;
  }

  async #loadKeyring(paths: readonly string[], socket: string | undefined): Promise<Keyring> {
    const agent = await listAgentAt(socket);
    const usual = this.#usual instanceof Keyring ? this.#usual : new Keyring([]);
    const agentKeys = [agent, this.#usualAgent].flatMap(keysOfAgent);
    const namedKeys = await Promise.all(paths.map(path => this.#loadKeyAt(path, agentKeys)));

    const candidates = [
      ...namedKeys.flatMap(key => key ?? []),
      ...keysOfAgent(agent),
      ...usual.keys,
    ];
    const firstIndexOf = (key: LoginKey): number =>
      candidates.findIndex(
        candidate => candidate === key || hasPublicKey(candidate, key.publicKey),
      );
    const keys = candidates.filter((key, index) => firstIndexOf(key) === index);

    const unusablePaths = paths.filter(
      (path, index) => namedKeys[index] === null && existsSync(path),
    );
    const unusable = [
      ...unusablePaths.map(path => `the key ${path}`),
      ...unsupportedKeysBeside(paths),
      ...agent.publicKeys.filter(key => !isSupportedKey(key)).map(describeAgentKey),
    ];
    if (keys.length > 0 || this.#usual instanceof Keyring)
      return new Keyring(keys, [...new Set([...unusable, ...usual.unusableKeyDescriptions])]);

    const { problem } = this.#usual;
    throw new DeployError({
      ...problem,
      message: `${problem.message} ~/.ssh/config names no usable key for this machine.${unsupportedSshKeysSentence(unusable)}`,
    });
  }

  /** Prefers the same key in an agent, which needs no passphrase. Then the file may be only the public half. */
  async #loadKeyAt(path: string, agentKeys: readonly LoginKey[]): Promise<LoginKey | null> {
    const reading = this.#files.get(path) ?? nullOnDeployError(readKeyFile(path));
    this.#files.set(path, reading);
    const file = await reading;

    const publicKey =
      file?.publicKey ??
      (await readFile(path, 'utf8').then(parsePublicKeyLine, () => null)) ??
      (await readPublicKeyBeside(path));
    if (publicKey !== null && !isSupportedKey(publicKey)) return null;

    return agentKeys.find(key => hasPublicKey(key, publicKey)) ?? file;
  }
}

const hasPublicKey = (key: LoginKey, publicKey: Buffer | null): boolean =>
  publicKey !== null && key.publicKey?.equals(publicKey) === true;

function identityFilesOf(settings: SshSettings): string[] {
  const { identityFiles } = settings;
  // Where the file names no key, `ssh -G` lists its defaults.
  const isDefaultList = DEFAULT_KEY_FILES.every(name => identityFiles.includes(`~/.ssh/${name}`));
  return identityFiles
    .filter(
      path => !(isDefaultList && /^~\/\.ssh\/id_(rsa|dsa|xmss|(ecdsa|ed25519)(_sk)?)$/.test(path)),
    )
    .flatMap(path => expandPath(path, settings) ?? [])
    .map(path => resolve(path));
}

function identityAgentOf(settings: SshSettings): string | undefined {
  const { identityAgent } = settings;
  if (identityAgent === null || identityAgent === 'SSH_AUTH_SOCK') return undefined;
  return /^\$\w+$/.test(identityAgent)
    ? process.env[identityAgent.slice(1)]
    : expandPath(identityAgent, settings);
}

const expandPath = (path: string, settings: SshSettings): string | undefined =>
  expandSshTokens(expandHome(path), settings)?.replace(
    /\$\{(\w+)\}/g,
    (whole, name: string) => process.env[name] ?? whole,
  );
