import type { Duplex } from 'node:stream';
import type { SshAccess } from '#compiler/contract/cluster-json.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import {
  describeKeys,
  keyringOf,
  rejectedKeysHint,
  type SshCredentials,
  type SshKeyNegotiator,
} from './credentials.ts';
import { sshHostName } from './known-hosts.ts';
import type { LoginKey } from './login-key.ts';

/** A machine's address with its SSH settings. */
export type SshTarget = SshAccess & { readonly address: string };

/** A failed SSH login that may succeed on a retry. `remedy` says what to do first, such as wait or unlock a key. */
export class RetryableLoginError extends DeployError {
  readonly remedy: Remedy;
  constructor(problem: Problem, remedy: Remedy) {
    super(problem);
    this.remedy = remedy;
  }
}

type Remedy =
  /** The server says that it accepts no logins now. */
  | { readonly action: 'wait' }
  /** The machine knows this key, whose passphrase is missing. */
  | { readonly action: 'unlock'; readonly key: LoginKey }
  /** The server ended the login after these wrong keys, and other keys are left. */
  | { readonly action: 'go on'; readonly refusedKeys: readonly LoginKey[] };

export interface SshError extends Error {
  readonly level?: string;
  readonly code?: unknown;
}

interface KeyRefusal {
  readonly credentials: SshCredentials;
  readonly negotiator: SshKeyNegotiator;
  /** The error of ssh-agent or of a locked key if the machine accepted a key that then could not sign; otherwise ''. */
  readonly signingError: string;
}

/**
 * Returns the error for an SSH login in which the server accepted no key; null if the login failed for another reason.
 */
export function keysRefusedError(
  { level, message }: SshError,
  { address, host, port, user }: SshTarget,
  { credentials, negotiator, signingError }: KeyRefusal,
): DeployError | null {
  // sshd hangs up with these words when it was offered more keys than MaxAuthTries.
  const tooMany = /^too many auth/i.test(message);
  if (level !== 'client-authentication' && !tooMany) return null;
  const stopped = tooMany && negotiator.left.length > 0;
  const tried = keyringOf(credentials).keys.length - negotiator.left.length;
  const why = stopped ? `its server stopped after ${tried} of them` : signingError;
  const problem: Problem = {
    code: 'E_AUTH',
    host: address,
    step: null,
    message: `${sshHostName(host, port)} does not let ${user} in with ${describeKeys(credentials)}${why && `: ${why}`}.`,
    hint: stopped ? CHOOSE_KEY_HINT : signingError === '' ? rejectedKeysHint(credentials) : UNLOCK_KEY_HINT,
  };
  if (negotiator.locked !== null) return new RetryableLoginError(problem, { action: 'unlock', key: negotiator.locked });
  return stopped
    ? new RetryableLoginError(problem, { action: 'go on', refusedKeys: negotiator.offered })
    : new DeployError(problem);
}

const CHOOSE_KEY_HINT =
  'Choose the right key with `--identity FILE`. For a key in ssh-agent, FILE may be its public half, such as ~/.ssh/id_ed25519.pub.';

const UNLOCK_KEY_HINT =
  'The machine knows this key. Load it with `ssh-add FILE`, or give its passphrase in SSH_PASSPHRASE where nobody can type it.';

export function loginError(error: SshError, { address, host, port }: SshTarget, words: string): DeployError {
  const { level, code, message } = error;
  const name = sshHostName(host, port);
  if (level === 'handshake' && /no matching/i.test(message)) {
    return new DeployError({
      code: 'E_SSH_ALGORITHMS',
      host: address,
      message: `${name} and this program have no algorithm in common: ${message}.`,
      hint: 'Allow curve25519-sha256 and a host key type that is pinned in its sshd_config.',
    });
  }
  if (words !== '' || /before handshake|before .*complete/i.test(message) || code === 'ECONNRESET')
    return closedBeforeLoginError(address, name, message, words);
  return sshUnreachableError(address, name, typeof code === 'string' ? code : message);
}

/**
 * Returns the error for an SSH server that closed the connection before the login was complete.
 * @param words the line that the server sent instead of its SSH greeting, or ''
 */
export function closedBeforeLoginError(address: string, name: string, why: string, words: string): DeployError {
  const problem: Problem = {
    code: 'E_CONNECTION_REFUSED_EARLY',
    host: address,
    step: null,
    message: `${name} closed the connection before the login was done: ${words === '' ? why : `it says "${words}"`}.`,
    hint: TEMPORARY_REFUSAL_HINT,
  };
  return words === '' ? new DeployError(problem) : new RetryableLoginError(problem, { action: 'wait' });
}

export const handshakeTimeoutError = (address: string, name: string, limitSeconds: number): DeployError =>
  new DeployError({
    code: 'E_SSH_TIMEOUT',
    host: address,
    message: `${name} did not finish the SSH handshake within ${limitSeconds} s.`,
    hint: 'Check whether the machine is overloaded, and whether an SSH server listens on that port. `timeouts.ssh` sets the limit.',
  });

export const sshCancelledError = (address: string): DeployError =>
  new DeployError({
    code: 'E_CANCELLED',
    host: address,
    message: `The run was cancelled while it talked to ${address}.`,
    hint: 'Nothing was changed by that. Run it again.',
  });

export const sshUnreachableError = (address: string, name: string, why: string): DeployError =>
  new DeployError({
    code: 'E_UNREACHABLE',
    host: address,
    message: `${name} cannot be reached over SSH: ${why}.`,
    hint: why.includes('ECONNREFUSED')
      ? 'The machine is up, but nothing listens there: start its SSH server at its console, or correct `ssh.port`.'
      : 'Check that the machine is up, that its SSH server runs, and that this runner can reach it. `ssh.ssh_host` and `ssh.port` set the address.',
  });

/** How many bytes of a server's first message are kept. No refusal line that a server sends is longer. */
const MAX_REFUSAL_BYTES = 200;

/** Advice for a server that hangs up before the login, with or without a reason. */
export const TEMPORARY_REFUSAL_HINT =
  'sshd refuses an address for a while after wrong logins (PerSourcePenalties in sshd_config), and whenever too many logins begin at once (MaxStartups). Try again in a minute. If that does not help, check for a firewall in between.';

/**
 * Listens for a line that a server sends instead of SSH's greeting. OpenSSH refuses logins with `Exceeded MaxStartups`
 * or `Not allowed at this time`, which ssh2 does not pass on.
 * @returns a function that returns that line; '' if the server has greeted or sent nothing
 */
export function captureSshdRefusalMessage(stream: Duplex): () => string {
  let words = '';
  stream.once('data', (chunk: Buffer) => {
    const [line = ''] = chunk
      .subarray(0, MAX_REFUSAL_BYTES)
      .toString('latin1')
      .split(/[\r\n]/);
    if (!line.startsWith('SSH-')) words = line;
  });
  return () => words;
}
