import { connect } from 'node:net';
import ssh2, {
  type AnyAuthMethod,
  type BaseAgent,
  type ParsedKey,
  type SignCallback,
  type SigningRequestOptions,
} from 'ssh2';
import { adviceForGitHub } from '#compiler/base/command-text.ts';
import { normalizeToAscii } from '#compiler/source/file-characters.ts';
import { DeployError } from '../../base/error.ts';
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
  /** Offers the key to a machine. Calls `accepted` if the machine knows the key. */
  login(username: string, accepted: KeyAccepted): AnyAuthMethod;
  /** Gets the passphrase, once for all machines. */
  unlock(): Promise<void>;
}

/** A key cannot sign while its passphrase is missing, or if ssh-agent refuses. */
type KeyAccepted = (outcome: 'signed' | 'not signed') => void;

type Sign = (data: Buffer, options: SigningRequestOptions, done: SignCallback) => void;

/**
 * Returns an ssh2 agent with only one key. ssh2 offers all keys of an agent without saying which one the machine
 * accepted, so each key gets its own agent.
 */
function singleKeyAgent(
  publicKey: Buffer | ParsedKey,
  sign: Sign,
  accepted: KeyAccepted,
): BaseAgent {
  // Declared here, because at the top level the class would load ssh2 for every command.
  class SingleKeyAgent extends ssh2.BaseAgent {
    override getIdentities(done: (error: undefined, keys: (Buffer | ParsedKey)[]) => void): void {
      done(undefined, [publicKey]);
    }

    override sign(
      _key: unknown,
      data: Buffer,
      options: SigningRequestOptions | SignCallback,
      done?: SignCallback,
    ): void {
      const [request, answer] = typeof options === 'function' ? [{}, options] : [options, done];
      sign(data, request, (error, signature) => {
        accepted(error ? 'not signed' : 'signed');
        answer?.(error, signature);
      });
    }
  }

  return new SingleKeyAgent();
}

const signWith =
  (key: ParsedKey): Sign =>
  (data, { hash }, done) => {
    // ssh2 returns its error, although its types do not say so.
    const signature: Buffer | Error = key.sign(data, hash);
    if (signature instanceof Error) done(signature);
    else done(undefined, signature);
  };

/** Offers a private key through an agent, because only the request to sign shows that a machine knows the key. */
export const loginWithPrivateKey =
  (key: ParsedKey): LoginKey['login'] =>
  (username, accepted) => ({
    type: 'agent',
    username,
    agent: singleKeyAgent(key, signWith(key), accepted),
  });

/** Whether ssh2 can log in with a key of this kind: it cannot with certificates and security keys. */
export const isSupportedKey = (publicKey: Buffer): boolean =>
  !(ssh2.utils.parseKey(publicKey) instanceof Error);

/** Returns a login key that is held by ssh-agent. The agent signs, so this program never sees the private key. */
export function loginKeyFromSshAgent(socket: string, publicKey: Buffer): LoginKey {
  const agent = ssh2.createAgent(socket);
  const sign: Sign = (data, options, done) => agent.sign(publicKey, data, options, done);

  return {
    file: null,
    publicKey,
    state: 'open',
    secrets: [],
    login: (username, accepted) => ({
      type: 'agent',
      username,
      agent: singleKeyAgent(publicKey, sign, accepted),
    }),
    unlock: async () => undefined,
  };
}

export class PrivateKeyFile implements LoginKey {
  readonly file: string;
  readonly #text: string;
  readonly #askPassphrase: () => Promise<string | null>;
  #publicKey: Buffer | null;
  #passphrase: string | null = null;
  #key: ParsedKey | null = null;
  #passphrasePrompt: Promise<void> | null = null;
  #isPassphraseRefused = false;

  /**
   * @param publicKey the file's public half, from the file beside it, or null
   * @param askPassphrase returns the passphrase, or null if the right one is not given
   * @throws DeployError E_KEY_FORMAT if it is no private key that ssh2 can use
   */
  constructor(
    file: string,
    text: string,
    publicKey: Buffer | null,
    askPassphrase: () => Promise<string | null>,
  ) {
    this.file = file;
    this.#text = text;
    this.#askPassphrase = askPassphrase;
    this.#publicKey = publicKeyOf(text) ?? publicKey;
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
    return this.#isPassphraseRefused ? 'closed' : 'locked';
  }

  login(username: string, accepted: KeyAccepted): AnyAuthMethod {
    if (this.#key !== null) return loginWithPrivateKey(this.#key)(username, accepted);

    const sign: Sign = (data, options, done) => {
      // Another machine may have needed the passphrase in the meantime.
      if (this.#key !== null) return signWith(this.#key)(data, options, done);
      done(new Error(`the passphrase of ${this.file} is missing`));
    };
    return {
      type: 'agent',
      username,
      agent: singleKeyAgent(this.#publicKey ?? Buffer.alloc(0), sign, accepted),
    };
  }

  unlock(): Promise<void> {
    this.#passphrasePrompt ??= this.#askPassphrase().then(passphrase => {
      if (passphrase === null) this.#isPassphraseRefused = true;
      else this.#open(passphrase);
    });
    return this.#passphrasePrompt;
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

/** The message type that asks ssh-agent for its keys. Both types are from draft-ietf-sshm-ssh-agent. */
const SSH_AGENTC_REQUEST_IDENTITIES = 11;
const SSH_AGENT_IDENTITIES_ANSWER = 12;

/**
 * Lists the public keys of an ssh-agent, in the binary format of the SSH protocol. ssh2's own function would silently
 * leave out certificates and security keys.
 * @returns [] if no agent answers at that socket
 */
export function listAgentKeys(socketPath: string): Promise<readonly Buffer[]> {
  const socket = connect(socketPath);
  let answer = Buffer.alloc(0);

  return new Promise<readonly Buffer[]>(resolve => {
    const resolveWithoutKeys = () => resolve([]);
    socket
      .setTimeout(AGENT_TIMEOUT_MS, resolveWithoutKeys)
      .on('error', resolveWithoutKeys)
      .on('close', resolveWithoutKeys);
    socket.on('data', (chunk: Buffer) => {
      answer = Buffer.concat([answer, chunk]);
      const message = readSshString(answer);
      if (message !== null) resolve(parseIdentities(message));
    });
    socket.write(Buffer.from([0, 0, 0, 1, SSH_AGENTC_REQUEST_IDENTITIES]));
  }).finally(() => socket.destroy());
}

/** Extracts the public keys from ssh-agent's list: a type byte, the number of keys, then each key and its comment. */
function parseIdentities(answer: Buffer): readonly Buffer[] {
  const strings = answer[0] === SSH_AGENT_IDENTITIES_ANSWER ? readSshStrings(answer, 5) : null;
  return (strings ?? []).filter((_, index) => index % 2 === 0);
}

const keyFormatError = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_KEY_FORMAT', message, hint });

const PASTE_HINT = `Paste the whole file, from -----BEGIN to -----END${adviceForGitHub(', for example with `gh secret set SSH_PRIVATE_KEY < FILE`')}.`;

interface CachedKey {
  readonly keyText: string;
  readonly passphrase: string | null;
  readonly key: ParsedKey;
}

let lastKey: CachedKey | null = null;

/**
 * Reads a private key, and repairs the damage that pasting does to it.
 * @throws DeployError E_KEY_FORMAT, never with a part of the key
 */
export function readPrivateKey(keyText: string, passphrase: string | null): ParsedKey {
  // ssh2 needs most of a second to decrypt a key, so do it once for the run and not once for each machine.
  if (lastKey?.keyText !== keyText || lastKey.passphrase !== passphrase) {
    // An empty secret means no passphrase. ssh-keygen reads only the first line of a passphrase.
    lastKey = {
      keyText,
      passphrase,
      key: parsePrivateKey(keyText, passphrase?.replace(/[\r\n]+$/, '') || null),
    };
  }

  return lastKey.key;
}

class PassphraseError extends DeployError {
  constructor(message: string, hint: string) {
    super(keyFormatError(message, hint).problem);
  }
}

/** Returns true if the key is encrypted, and this passphrase is missing or wrong. */
export function needsPassphrase(keyText: string, passphrase: string | null): boolean {
  try {
    readPrivateKey(keyText, passphrase);
    return false;
  } catch (error) {
    return error instanceof PassphraseError;
  }
}

const MAGIC = 'openssh-key-v1\0';

/**
 * The public half of a private key, in the binary format of the SSH protocol. OpenSSH's own format shows it without the
 * passphrase.
 * @returns null for older formats
 */
export function publicKeyOf(keyText: string): Buffer | null {
  const [, , body = ''] = WHOLE_KEY.exec(repairPastedKey(keyText)) ?? [];
  const bytes = Buffer.from(body, 'base64');
  if (!bytes.toString('latin1').startsWith(MAGIC)) return null;

  // Skip the four fields before the public key: cipher, key derivation, its options, and the number of keys.
  let offset = MAGIC.length;
  for (let skipped = 0; skipped < 3; skipped += 1)
    offset += 4 + (readSshString(bytes, offset)?.length ?? 0);
  return readSshString(bytes, offset + 4);
}

/** @throws DeployError E_KEY_FORMAT if the text is no whole private key, or has a format that ssh2 cannot read */
function assertPrivateKeyFormat(text: string): void {
  if (text === '') {
    throw keyFormatError(
      'The SSH key is empty.',
      'Check that the secret is set, and that this job names the environment that has it.',
    );
  }

  if (
    /^(ssh-|ecdsa-)/.test(text) ||
    text.includes('BEGIN PUBLIC KEY') ||
    text.includes('BEGIN SSH2 PUBLIC KEY')
  ) {
    throw keyFormatError(
      'The SSH key is a public key.',
      `Give the private one, the file without .pub. ${PASTE_HINT}`,
    );
  }

  if (text.includes('BEGIN PRIVATE KEY') || text.includes('BEGIN ENCRYPTED PRIVATE KEY')) {
    throw keyFormatError(
      'The SSH key is in PKCS#8 format.',
      'Convert a copy to OpenSSH format: `ssh-keygen -p -N "" -f COPY`, and give that.',
    );
  }

  if (text.includes('PuTTY-User-Key-File')) {
    throw keyFormatError(
      'The SSH key is in PuTTY format.',
      'Convert it: `puttygen KEY.ppk -O private-openssh -o KEY`.',
    );
  }

  if (!text.includes('-----BEGIN')) {
    throw keyFormatError('The SSH key is not a private key: it has no BEGIN line.', PASTE_HINT);
  }
  if (!text.includes('-----END'))
    throw keyFormatError('The SSH key is cut off: it has no END line.', PASTE_HINT);
}

function parsePrivateKey(keyText: string, passphrase: string | null): ParsedKey {
  const text = repairPastedKey(keyText);
  assertPrivateKeyFormat(text);

  const key = ssh2.utils.parseKey(text, passphrase ?? undefined);
  if (!(key instanceof Error) && key.isPrivateKey()) return key;

  const parserMessage = key instanceof Error ? key.message : '';
  if (/no passphrase given/i.test(parserMessage)) {
    throw new PassphraseError(
      'The SSH key is protected by a passphrase, and none was given.',
      `Give ${adviceForGitHub('the input ssh-passphrase (in a terminal SSH_PASSPHRASE)', 'the passphrase in SSH_PASSPHRASE')}, or a key without one.`,
    );
  }
  if (/bad passphrase|integrity check|bad decrypt/i.test(parserMessage)) {
    throw new PassphraseError('The passphrase of the SSH key is wrong.', 'Correct ssh-passphrase.');
  }

  throw keyFormatError(
    'The SSH key cannot be read: it is damaged, or of a kind that is not supported.',
    `Use an Ed25519 or RSA key in OpenSSH format. ${PASTE_HINT}`,
  );
}

const WHOLE_KEY = /(-----BEGIN [A-Z ]+-----)(.*?)(-----END [A-Z ]+-----)/s;

/**
 * Repairs the text of a private key that was damaged by pasting or saving. It handles other line ends, a literal `\n`,
 * surrounding quotes or a variable name, indentation, base64 or UTF-16 encoding, spaces in place of line breaks, and
 * dashes that a word processor has joined.
 */
function repairPastedKey(keyText: string): string {
  const text = decodeIfBase64(plainText(keyText));
  const [, begin, body = '', end] = WHOLE_KEY.exec(text) ?? [];
  if (begin === undefined) return text;

  const lines = body.trim().split(body.trim().includes('\n') ? '\n' : /\s+/);
  return `${[begin, ...lines.map(line => line.trim()), end].join('\n')}\n`;
}

/**
 * Cleans up the text of a pasted key: removes the NULs of UTF-16 that was read as UTF-8, and resolves escapes such as
 * `\n`. That is safe because a real key contains no backslash.
 */
const plainText = (keyText: string): string =>
  normalizeToAscii(keyText)
    .replaceAll('\0', '')
    .replaceAll(/\\r|\r(?=\n)/g, '')
    .replaceAll(/\\n|\r/g, '\n')
    .replaceAll('\\/', '/')
    .replaceAll(/[-\u2010-\u2015]+(BEGIN|END) ([A-Z ]+)[-\u2010-\u2015]+/g, '-----$1 $2-----')
    .replaceAll(/^[\s"']+|[\s"',;]+$/g, '');

function decodeIfBase64(text: string): string {
  if (text.includes('-----BEGIN') || !/^[A-Za-z0-9+/=\s]+$/.test(text)) return text;

  const decoded = Buffer.from(text, 'base64').toString('utf8');
  return decoded.includes('-----BEGIN') ? plainText(decoded) : text;
}
