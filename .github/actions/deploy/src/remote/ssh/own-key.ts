import { connect } from 'node:net';
import ssh2, {
  type AnyAuthMethod,
  type BaseAgent,
  type ParsedKey,
  type SignCallback,
  type SigningRequestOptions,
} from 'ssh2';
import { needsPassphrase, publicKeyOf, readPrivateKey } from './private-key.ts';
import { readSshString, readSshStrings } from './ssh-string.ts';

/** An SSH key with which this program can log in. */
export interface LoginKey {
  /** The file that holds it; null for a key in ssh-agent. */
  readonly file: string | null;
  /** The public key in the binary format of the SSH protocol; null if it cannot be read without the passphrase. */
  readonly publicKey: Buffer | null;
  /**
   * `open`: the key is usable. `locked`: its passphrase was not asked for yet. `closed`: the right one was not given.
   */
  readonly state: 'open' | 'locked' | 'closed';
  /** The private key's text and its passphrase, which must be masked in all output. */
  readonly secrets: readonly string[];
  /** Offers the key to a machine. Calls `accepted` if the machine knows the key but its passphrase is still missing. */
  login(username: string, accepted: () => void): AnyAuthMethod;
  /** Gets the passphrase, once for all machines. */
  unlock(): Promise<void>;
}

type Sign = (data: Buffer, options: SigningRequestOptions, done: SignCallback) => void;

/**
 * Returns an ssh2 agent with only one key. ssh2 offers all keys of an agent without saying which one the machine
 * accepted, so each key gets its own agent.
 */
function singleKeyAgent(publicKey: Buffer, sign: Sign): BaseAgent {
  // Declared here, because at the top level the class would load ssh2 for every command.
  class SingleKeyAgent extends ssh2.BaseAgent {
    override getIdentities(done: (error: undefined, keys: Buffer[]) => void): void {
      done(undefined, [publicKey]);
    }

    override sign(
      _key: unknown,
      data: Buffer,
      options: SigningRequestOptions | SignCallback,
      done?: SignCallback,
    ): void {
      if (typeof options === 'function') sign(data, {}, options);
      else if (done !== undefined) sign(data, options, done);
    }
  }
  return new SingleKeyAgent();
}

/** Whether ssh2 can log in with a key of this kind: it cannot with certificates and security keys. */
export const isSupportedKey = (publicKey: Buffer): boolean => !(ssh2.utils.parseKey(publicKey) instanceof Error);

/** Returns a login key that is held by ssh-agent. The agent signs, so this program never sees the private key. */
export function loginKeyFromSshAgent(socket: string, publicKey: Buffer): LoginKey {
  const agent = ssh2.createAgent(socket);
  const sign: Sign = (data, options, done) => agent.sign(publicKey, data, options, done);
  return {
    file: null,
    publicKey,
    state: 'open',
    secrets: [],
    login: username => ({ type: 'agent', username, agent: singleKeyAgent(publicKey, sign) }),
    unlock: async () => undefined,
  };
}

export class PrivateKeyFile implements LoginKey {
  readonly file: string;
  readonly #text: string;
  readonly #ask: () => Promise<string | null>;
  #publicKey: Buffer | null;
  #passphrase: string | null = null;
  #key: ParsedKey | null = null;
  #asked: Promise<void> | null = null;
  #closed = false;

  /**
   * @param pub the file's public half, from the file beside it, or null
   * @param ask returns the passphrase, or null if the right one is not given
   * @throws DeployError E_KEY_FORMAT if it is no private key that ssh2 can use
   */
  constructor(file: string, text: string, pub: Buffer | null, ask: () => Promise<string | null>) {
    this.file = file;
    this.#text = text;
    this.#ask = ask;
    this.#publicKey = publicKeyOf(text) ?? pub;
    if (!needsPassphrase(text, null)) this.#open(null);
  }

  get publicKey(): Buffer | null {
    return this.#publicKey;
  }

  get secrets(): readonly string[] {
    return [this.#text, ...(this.#passphrase ? [this.#passphrase] : [])];
  }

  get state(): LoginKey['state'] {
    if (this.#key !== null) return 'open';
    return this.#closed ? 'closed' : 'locked';
  }

  login(username: string, accepted: () => void): AnyAuthMethod {
    if (this.#key !== null) return { type: 'publickey', username, key: this.#key };
    const sign: Sign = (data, { hash }, done) => {
      // Another machine may have needed the passphrase in the meantime.
      if (this.#key !== null) return done(undefined, this.#key.sign(data, hash));
      accepted();
      done(new Error(`the passphrase of ${this.file} is missing`));
    };
    return { type: 'agent', username, agent: singleKeyAgent(this.#publicKey ?? Buffer.alloc(0), sign) };
  }

  unlock(): Promise<void> {
    this.#asked ??= this.#ask().then(passphrase => {
      if (passphrase === null) this.#closed = true;
      else this.#open(passphrase);
    });
    return this.#asked;
  }

  #open(passphrase: string | null): void {
    this.#key = readPrivateKey(this.#text, passphrase);
    this.#passphrase = passphrase;
    this.#publicKey = this.#key.getPublicSSH();
  }
}

/**
 * How long to wait for ssh-agent. A forwarded agent whose connection has died may accept a request and never answer.
 */
const AGENT_TIMEOUT_MS = 3000;

/**
 * The ssh-agent message types that ask for the list of keys and return it: SSH_AGENTC_REQUEST_IDENTITIES and
 * SSH_AGENT_IDENTITIES_ANSWER in draft-ietf-sshm-ssh-agent.
 */
const [ASK, ANSWER] = [11, 12];

/**
 * Lists the public keys of an ssh-agent, in the binary format of the SSH protocol. ssh2's own function would silently
 * leave out certificates and security keys.
 * @returns [] if no agent answers at that socket
 */
export function listAgentKeys(socketPath: string): Promise<readonly Buffer[]> {
  const socket = connect(socketPath);
  let answer = Buffer.alloc(0);
  return new Promise<readonly Buffer[]>(resolve => {
    const none = () => resolve([]);
    socket.setTimeout(AGENT_TIMEOUT_MS, none).on('error', none).on('close', none);
    socket.on('data', chunk => {
      answer = Buffer.concat([answer, chunk]);
      const whole = readSshString(answer);
      if (whole !== null) resolve(parseIdentities(whole));
    });
    socket.write(Buffer.from([0, 0, 0, 1, ASK]));
  }).finally(() => socket.destroy());
}

/** Extracts the public keys from ssh-agent's list: a type byte, the number of keys, then each key and its comment. */
function parseIdentities(answer: Buffer): readonly Buffer[] {
  const strings = answer[0] === ANSWER ? readSshStrings(answer, 5) : null;
  return (strings ?? []).filter((_, index) => index % 2 === 0);
}
