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
import { lastWordsOf } from './last-words.ts';
import type { LoginKey } from './login-key.ts';
import { StalledLoginError, sshUnreachableError } from './route-failure.ts';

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

/** The observations of one login attempt, from which its error is chosen. */
export interface LoginEvidence {
  readonly credentials: SshCredentials;
  readonly negotiator: SshKeyNegotiator;
  /** The error of ssh-agent or of a locked key if the machine accepted a key that then could not sign; otherwise ''. */
  readonly signingError: string;
  /** The server's last message for the person, such as PAM's reason for a refusal; or ''. */
  readonly banner: string;
  /** The line that the server sent instead of its SSH greeting, or ''. */
  readonly refusalLine: string;
}

/**
 * Returns the error for an SSH login in which the server accepted no key; null if the login failed for another reason.
 */
export function keysRefusedError(
  { level, message }: SshError,
  { address, host, port, user }: SshTarget,
  evidence: LoginEvidence,
): DeployError | null {
  const { credentials, negotiator, banner } = evidence;
  // sshd hangs up with these words when it was offered more keys than MaxAuthTries.
  const hadTooManyKeys = /^too many auth/i.test(message);
  if (level !== 'client-authentication' && !hadTooManyKeys) return null;

  const wasCutShort = hadTooManyKeys && negotiator.left.length > 0;
  const triedKeyCount = keyringOf(credentials).keys.length - negotiator.left.length;
  const { reason, hint } =
    wasCutShort && !negotiator.hasProvenKey
      ? { reason: `its server stopped after ${triedKeyCount} of them`, hint: CHOOSE_KEY_HINT }
      : refusalReason(evidence);
  const problem: Problem = {
    code: 'E_AUTH',
    host: address,
    step: null,
    message: `${sshHostName(host, port)} does not let ${user} in with ${describeKeys(credentials)}${reason && `: ${reason}`}.${quoteBanner(banner)}`,
    hint,
  };

  if (negotiator.locked !== null)
    return new RetryableLoginError(problem, { action: 'unlock', key: negotiator.locked });
  return wasCutShort
    ? new RetryableLoginError(problem, { action: 'go on', refusedKeys: negotiator.offered })
    : new DeployError(problem);
}

function refusalReason({ credentials, negotiator, signingError }: LoginEvidence): {
  reason: string;
  hint: string;
} {
  const { hasProvenKey, methodsInsteadOfKeys } = negotiator;
  const methods = methodsInsteadOfKeys?.join(' or ') || 'another method';

  if (hasProvenKey && methodsInsteadOfKeys === null) {
    return { reason: 'it knows the key, and still refuses the login', hint: REFUSED_ACCOUNT_HINT };
  }
  if (hasProvenKey) {
    return {
      reason: `it accepts the key, and then wants a second factor (${methods})`,
      hint: KEY_ALONE_HINT,
    };
  }
  if (methodsInsteadOfKeys !== null)
    return { reason: `it asks for ${methods}, not for a key`, hint: KEY_ALONE_HINT };
  return {
    reason: signingError,
    hint: signingError === '' ? rejectedKeysHint(credentials) : UNLOCK_KEY_HINT,
  };
}

const quoteBanner = (banner: string): string =>
  lastWordsOf(banner) && ` It says "${lastWordsOf(banner)}".`;

const KEY_ALONE_HINT =
  'This program logs in to machines with a key alone. Set `AuthenticationMethods publickey` and `PubkeyAuthentication yes` for that user, in a `Match User` block of sshd_config. A jump host of ~/.ssh/config may ask for more.';

const REFUSED_ACCOUNT_HINT =
  'The log of its SSH server has the reason. Check that the account has not expired, and PermitRootLogin and AuthenticationMethods in sshd_config. Or set another `ssh.user`.';

const CHOOSE_KEY_HINT =
  'Choose the right key with `--identity FILE`. For a key in ssh-agent, FILE may be its public half, such as ~/.ssh/id_ed25519.pub.';

const UNLOCK_KEY_HINT =
  'The machine knows this key. Load it with `ssh-add FILE`, or give its passphrase in SSH_PASSPHRASE where nobody can type it.';

export function loginError(
  error: SshError,
  target: SshTarget,
  evidence: LoginEvidence,
): DeployError {
  const { address, host, port } = target;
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

  // Only an error of the socket can mean that nothing has answered. All others are about what a server has sent.
  const hasServerAnswered =
    level !== 'client-socket' ||
    evidence.refusalLine !== '' ||
    code === 'ECONNRESET' ||
    code === 'EPIPE';
  if (hasServerAnswered) return closedBeforeLoginError(target, message, evidence);

  return sshUnreachableError(address, name, typeof code === 'string' ? code : message);
}

/** Returns the error for an SSH server that closed the connection before the login was complete. */
export function closedBeforeLoginError(
  { address, host, port }: SshTarget,
  reason: string,
  { refusalLine, banner, negotiator }: LoginEvidence,
): DeployError {
  const problem: Problem = {
    code: 'E_CONNECTION_REFUSED_EARLY',
    host: address,
    step: null,
    message: `${sshHostName(host, port)} closed the connection before the login was done: ${refusalLine === '' ? reason : `it says "${refusalLine}"`}.${quoteBanner(banner)}`,
    hint: negotiator.hasProvenKey ? REFUSED_ACCOUNT_HINT : TEMPORARY_REFUSAL_HINT,
  };

  return refusalLine === ''
    ? new DeployError(problem)
    : new RetryableLoginError(problem, { action: 'wait' });
}

export const handshakeTimeoutError = (
  address: string,
  name: string,
  limitSeconds: number,
): DeployError =>
  new DeployError({
    code: 'E_SSH_TIMEOUT',
    host: address,
    message: `${name} did not finish the SSH handshake within ${limitSeconds} s.`,
    hint: 'Check whether the machine is overloaded, and whether an SSH server listens on that port. `timeouts.ssh` sets the limit.',
  });

/** Returns the last link of a server's banners. Tailscale SSH holds a login until the person has opened its link. */
export const linkInBanner = (banner: string): string | null =>
  banner.match(/https?:\/\/[!#-;=?-~]{1,2000}/g)?.at(-1) ?? null;

export function stalledLoginError(
  address: string,
  name: string,
  limitSeconds: number,
  banner: string,
): DeployError {
  const link = linkInBanner(banner);
  const check =
    link === null
      ? 'Check'
      : 'If that is a login page, open it, and run this again. Otherwise check';

  return new StalledLoginError({
    code: 'E_SSH_TIMEOUT',
    host: address,
    message: `${name} answered, but did not finish the SSH handshake within ${limitSeconds} s.${link === null ? quoteBanner(banner) : ` It sent the link ${link} first.`}`,
    hint: `${check} whether the machine is overloaded or waits for DNS or LDAP, and whether your ssh-agent waits for a confirmation. \`timeouts.ssh\` sets the limit.`,
  });
}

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
  let refusalLine = '';
  stream.once('data', (chunk: Buffer) => {
    const [line = ''] = chunk
      .subarray(0, MAX_REFUSAL_BYTES)
      .toString('latin1')
      .split(/[\r\n]/);
    if (!line.startsWith('SSH-')) refusalLine = line;
  });

  return () => refusalLine;
}
