import { setTimeout as sleep } from 'node:timers/promises';
import type { AnyAuthMethod } from 'ssh2';
import { keyFingerprint } from './known-hosts.ts';
import { type LoginKey, loginWithPrivateKey, readPrivateKey } from './login-key.ts';
import type { SshRoutes } from './routes.ts';
import type { SshDestination } from './ssh-config.ts';

/**
 * How many keys can be offered without risk. Hardened SSH servers end a login after three or four wrong keys, others
 * after six (MaxAuthTries).
 */
const MAX_SAFE_KEYS = 3;

/** How long parallel SSH logins wait for the first login, which finds out which of the user's keys is accepted. */
const FIRST_LOGIN_WAIT_MS = 3000;

/** The routes and keys that a person's ~/.ssh/config adds. */
export interface UserSshConfig {
  readonly routes: SshRoutes;
  /** Returns all keys to offer to this server. @throws DeployError E_NO_KEY, E_KEY_FORMAT */
  keysFor(server: SshDestination): Promise<Keyring>;
}

/** The SSH keys to log in with. It remembers which keys machines have accepted, and offers those first. */
export class Keyring {
  /** In the order in which OpenSSH offers them. */
  readonly keys: readonly LoginKey[];
  /** Keys that were found but cannot be used, as phrases such as `a certificate in ssh-agent`. */
  readonly unusableKeyDescriptions: readonly string[];
  /** null if no ~/.ssh/config counts, as in a workflow. */
  readonly sshConfig: UserSshConfig | null;
  /** The keys that some machine has accepted, most recent first. */
  #acceptedKeys: readonly LoginKey[] = [];
  #firstLogin: Promise<unknown> | null = null;

  constructor(
    keys: readonly LoginKey[],
    unusable: readonly string[] = [],
    sshConfig: UserSshConfig | null = null,
  ) {
    this.sshConfig = sshConfig;
    this.keys = keys;
    this.unusableKeyDescriptions = unusable;
  }

  /** Returns the keys for one login, beginning with those that another machine has accepted. */
  keysInOrder(): readonly LoginKey[] {
    return [...this.#acceptedKeys, ...this.keys.filter(key => !this.#acceptedKeys.includes(key))];
  }

  accept(key: LoginKey): void {
    this.#acceptedKeys = [key, ...this.#acceptedKeys.filter(accepted => accepted !== key)];
  }

  /**
   * Runs a login. With many keys, the first login runs alone, so that only one machine sees wrong keys: after a few of
   * them, a server refuses the client's address for a while.
   */
  async runLogin<T>(login: () => Promise<T>): Promise<T> {
    if (this.keys.length <= MAX_SAFE_KEYS || this.#acceptedKeys.length > 0) return login();

    if (this.#firstLogin !== null) {
      await Promise.race([this.#firstLogin, sleep(FIRST_LOGIN_WAIT_MS, undefined, { ref: false })]);
      return login();
    }

    const first = login();
    this.#firstLogin = first.catch(() => undefined);
    return first;
  }
}

/** Offers keys to a machine one by one during a login. */
export class SshKeyNegotiator {
  readonly #username: string;
  readonly #untriedKeys: LoginKey[];
  readonly #offeredKeys: LoginKey[] = [];
  #lockedKey: LoginKey | null = null;
  #hasProvenKey = false;
  #methodsInsteadOfKeys: readonly string[] | null = null;
  #lastRequest: 'offer' | 'signature' | 'question' | null = null;

  constructor(username: string, keys: readonly LoginKey[]) {
    this.#username = username;
    this.#untriedKeys = [...keys];
  }

  /** The keys offered so far. After a successful login, the last of them is the key that the machine accepted. */
  get offered(): readonly LoginKey[] {
    return this.#offeredKeys;
  }

  /** The keys that have not been offered yet. */
  get left(): readonly LoginKey[] {
    return this.#untriedKeys;
  }

  /**
   * The key whose passphrase must be asked for; null if there is none. The login attempt ends at that key, because a
   * server would not wait while a person types.
   */
  get locked(): LoginKey | null {
    return this.#lockedKey;
  }

  /** Whether the machine has recognized a key, and has received its signature. */
  get hasProvenKey(): boolean {
    return this.#hasProvenKey;
  }

  /** The methods that the server wants, such as `password`; null while it takes keys. */
  get methodsInsteadOfKeys(): readonly string[] | null {
    return this.#methodsInsteadOfKeys;
  }

  /**
   * Returns ssh2's next authentication method; false ends the login.
   * @param methodsLeft ssh2 does not update them after an agent's key. So the method `none` asks for them, after a
   * signature that was not enough and after the last key.
   */
  next(methodsLeft: readonly string[] | null): AnyAuthMethod | false {
    const last = this.#lastRequest;
    if (last === 'question' && methodsLeft?.includes('publickey') === false) {
      this.#methodsInsteadOfKeys = methodsLeft;
      return false;
    }

    const offer = last !== 'signature' && this.#nextOffer();
    if (offer !== false || last === 'question' || this.#lockedKey !== null) return offer;

    this.#lastRequest = 'question';
    return { type: 'none', username: this.#username };
  }

  #nextOffer(): AnyAuthMethod | false {
    const key = this.#lockedKey === null ? this.#untriedKeys.shift() : undefined;
    if (key === undefined) return false;

    if (key.publicKey === null) {
      // Without its public half, a key cannot be offered.
      if (key.state === 'locked') this.#lockedKey = key;
      return this.#nextOffer();
    }

    this.#offeredKeys.push(key);
    this.#lastRequest = 'offer';
    return key.login(this.#username, outcome => {
      if (outcome === 'signed') {
        this.#hasProvenKey = true;
        this.#lastRequest = 'signature';
      }
      if (key.state === 'locked') this.#lockedKey = key;
    });
  }
}

/** The SSH keys that a run uses on every machine and every bastion: the key of a workflow, or those of a person. */
export type SshCredentials = PrivateKey | Keyring;

interface PrivateKey {
  readonly privateKey: string;
  readonly passphrase: string | null;
}

/**
 * Returns the credentials as a `Keyring`, wrapping a single private key if necessary.
 * @throws DeployError E_KEY_FORMAT
 */
export function keyringOf(credentials: SshCredentials): Keyring {
  if (credentials instanceof Keyring) return credentials;

  const { privateKey, passphrase } = credentials;
  const key = readPrivateKey(privateKey, passphrase);
  const loginKey: LoginKey = {
    file: null,
    publicKey: key.getPublicSSH(),
    state: 'open',
    secrets: [privateKey, ...(passphrase ? [passphrase] : [])],
    login: loginWithPrivateKey(key),
    unlock: async () => undefined,
  };
  return new Keyring([loginKey]);
}

/** Returns a phrase such as `the 2 keys in ssh-agent`, with no secret in it. @throws DeployError E_KEY_FORMAT */
export function describeKeys(credentials: SshCredentials): string {
  const { keys } = keyringOf(credentials);
  if (!(credentials instanceof Keyring))
    return `the key of this run${keys.map(fingerprintSuffix).join('')}`;

  const files = keys
    .filter(({ file }) => file !== null)
    .map(key => `the key in ${key.file}${fingerprintSuffix(key)}`);
  const agentKeyCount = keys.length - files.length;
  const agent =
    agentKeyCount === 0
      ? []
      : [agentKeyCount === 1 ? 'the key in ssh-agent' : `the ${agentKeyCount} keys in ssh-agent`];
  return [...agent, ...files].join(' and ');
}

const fingerprintSuffix = ({ publicKey }: LoginKey): string =>
  publicKey === null ? '' : ` (${keyFingerprint(publicKey)})`;

/** Returns a sentence, with a leading space, about keys that were found but cannot be used; '' if there are none. */
export const unsupportedSshKeysSentence = (unusable: readonly string[]): string =>
  unusable.length === 0
    ? ''
    : ` \`ssh\` may log in with ${unusable.join(' and ')}, but this program cannot.`;

/** Tells the user what to do when a machine rejects all these keys. */
export function rejectedKeysHint(credentials: SshCredentials): string {
  const { keys, unusableKeyDescriptions } = keyringOf(credentials);
  const publicKey = keys.length > 1 ? 'the public key of one of them' : 'its public key';
  const hint = `Put ${publicKey} into ~/.ssh/authorized_keys of that user on that machine, or correct \`ssh.user\`.`;

  if (!(credentials instanceof Keyring)) return hint;
  return `${hint}${unsupportedSshKeysSentence(unusableKeyDescriptions)} \`--identity FILE\` chooses another key.`;
}
