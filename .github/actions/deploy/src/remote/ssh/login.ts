import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import ssh2, { type Client, type ConnectConfig } from 'ssh2';
import { withDeadline } from '../../base/async-limits.ts';
import { DeployError } from '../../base/error.ts';
import type { SshCounters } from './counters.ts';
import { type Keyring, keyringOf, type SshCredentials, SshKeyNegotiator } from './credentials.ts';
import { hostKeyCheckFor } from './host-key.ts';
import { type KnownHosts, sshHostName } from './known-hosts.ts';
import {
  captureSshdRefusalMessage,
  closedBeforeLoginError,
  handshakeTimeoutError,
  keysRefusedError,
  type LoginEvidence,
  linkInBanner,
  loginError,
  RetryableLoginError,
  type SshError,
  type SshTarget,
  stalledLoginError,
} from './login-failure.ts';
import type { LoginKey } from './login-key.ts';
import { sshCancelledError, withProblem } from './route-failure.ts';
import { declaredDialer, type SshDialer, type SshRouteRequest } from './routes.ts';

export interface SshLoginOptions {
  readonly credentials: SshCredentials;
  readonly knownHosts: KnownHosts;
  readonly counters: SshCounters;
  /** Cancels logins and commands. A deploy operation that has already started on a machine still runs to its end. */
  readonly signal: AbortSignal;
  /** Limit in seconds for TCP, handshake and authentication together. */
  readonly limitSeconds: number;
}

const KEY_EXCHANGES = [
  // Post-quantum. ssh2 lacks it if Node's OpenSSL does: it then skips a pattern, but would throw on a name.
  /^mlkem768x25519-sha256$/,
  'curve25519-sha256',
  'curve25519-sha256@libssh.org',
  'ecdh-sha2-nistp256',
  'ecdh-sha2-nistp384',
  'ecdh-sha2-nistp521',
  'diffie-hellman-group16-sha512',
  'diffie-hellman-group14-sha256',
];

const ALGORITHMS = {
  kex: { remove: [/./], append: KEY_EXCHANGES, prepend: [] },
  cipher: ['aes128-gcm@openssh.com', 'aes256-gcm@openssh.com', 'aes128-ctr', 'aes256-ctr'],
  hmac: [
    'hmac-sha2-256-etm@openssh.com',
    'hmac-sha2-512-etm@openssh.com',
    'hmac-sha2-256',
    'hmac-sha2-512',
  ],
};

/**
 * How many times an SSH login is attempted after transient failures. Only logins are retried: a command may have run.
 */
const MAX_ATTEMPTS = 4;

/** How long to keep retrying a server that refuses logins. OpenSSH does so for 10 to 20 s after a few wrong ones. */
const REFUSAL_WAIT_MS = 30_000;
const LONGEST_PAUSE_MS = 3000;

/** A legal notice may have a link too. So a link is shown only if the login still waits this long after it. */
const LINK_DELAY_MS = 2000;

/**
 * How many logins may end with the server rejecting every key offered. After the third, OpenSSH blocks the client's
 * address for a while.
 */
const MAX_KEY_ROUNDS = 3;

/**
 * Logs in, and tries again where that can help.
 * @throws DeployError with the address: E_UNREACHABLE, E_CONNECTION_REFUSED_EARLY, E_SSH_TIMEOUT, E_SSH_ALGORITHMS,
 * E_AUTH, E_CANCELLED, those of host keys, and E_KEY_FORMAT
 */
export async function logInOverSsh(
  access: SshTarget,
  options: SshLoginOptions,
  tunnel: SshRouteRequest['tunnel'],
): Promise<Client> {
  const request = {
    server: access,
    tunnel,
    limitSeconds: options.limitSeconds,
    signal: options.signal,
  };

  try {
    const defaultKeyring = keyringOf(options.credentials);
    const { sshConfig } = defaultKeyring;
    if (sshConfig === null) {
      return await logInWithRetries({
        target: access,
        options,
        keyring: defaultKeyring,
        dial: declaredDialer(request),
      });
    }

    const keyring = await sshConfig.keysFor(access);
    const login = { target: access, options: { ...options, credentials: keyring }, keyring };
    const showLink = (link: string) =>
      sshConfig.routes.warnOnce(
        'login-link',
        `The login to ${access.host} is waiting. Its server sent this link: ${link}`,
      );
    return await sshConfig.routes.reach(request, dial =>
      logInWithRetries({ ...login, dial, showLink }),
    );
  } catch (error) {
    throw error instanceof DeployError
      ? withProblem(error, { host: access.address, step: 'connect' })
      : error;
  }
}

function logInWithRetries(context: Omit<LoginContext, 'refusedKeys'>): Promise<Client> {
  return context.keyring.runLogin(async () => {
    const login = { ...context, refusedKeys: new Set<LoginKey>() };
    const tries = { attempts: 0, roundsWithWrongKeys: 0, refusingLoginsSinceMs: null };

    for (;;) {
      try {
        return await raceTwoLogins(login);
      } catch (error) {
        await applyRemedy(error, login, tries);
      }
    }
  });
}

interface RetryState {
  attempts: number;
  /** Logins that ended with wrong keys only. */
  roundsWithWrongKeys: number;
  /** `performance.now()` at which the server first said that it accepts no logins; null if it has not. */
  refusingLoginsSinceMs: number | null;
}

/**
 * Prepares the next attempt after a failed login: asks for a passphrase, skips rejected keys, or waits.
 * @throws the same error if another attempt would not help
 */
async function applyRemedy(error: unknown, login: LoginContext, tries: RetryState): Promise<void> {
  const remedy = error instanceof RetryableLoginError ? error.remedy : null;
  tries.attempts += 1;

  if (remedy?.action === 'unlock') return unlock(remedy.key, login);

  if (remedy?.action === 'go on') {
    tries.roundsWithWrongKeys += 1;
    if (tries.roundsWithWrongKeys === MAX_KEY_ROUNDS) throw error;
    for (const key of remedy.refusedKeys) login.refusedKeys.add(key);
    return;
  }

  if (remedy?.action === 'wait') {
    tries.refusingLoginsSinceMs ??= performance.now();
    if (performance.now() - tries.refusingLoginsSinceMs > REFUSAL_WAIT_MS) throw error;
  } else if (!isTransientLoginError(error) || tries.attempts >= MAX_ATTEMPTS) {
    throw error;
  }

  const pauseMs = Math.min(LONGEST_PAUSE_MS, 100 * 2 ** tries.attempts * (0.5 + Math.random()));
  await sleep(pauseMs, undefined, { signal: login.options.signal }).catch(() => {
    throw sshCancelledError(login.target.address);
  });
}

const isTransientLoginError = (error: unknown): boolean =>
  error instanceof DeployError &&
  /^E_(CONNECTION_REFUSED_EARLY|UNREACHABLE)$/.test(error.problem.code);

interface LoginContext {
  readonly target: SshTarget;
  readonly options: SshLoginOptions;
  readonly dial: SshDialer;
  readonly keyring: Keyring;
  /** Absent in a workflow, where nobody could open a link in time. */
  readonly showLink?: (link: string) => void;
  /** Keys that the machine has refused. */
  readonly refusedKeys: Set<LoginKey>;
}

/** Asks the user for a key's passphrase. If none is given, the next login attempt uses the other keys. */
async function unlock(key: LoginKey, { target, options, keyring }: LoginContext): Promise<void> {
  if (key.publicKey !== null) keyring.accept(key);

  await withDeadline(key.unlock(), {
    // Set no real time limit here, because the passphrase prompt has its own.
    limitMs: 2 ** 31 - 1,
    timeoutError: () => sshCancelledError(target.address),
    abortSignals: [[options.signal, () => sshCancelledError(target.address)]],
  });
}

/**
 * Logs in, and starts a second login in parallel if the first has not finished after half of the time limit. This helps
 * on a lossy network, where TCP doubles its wait each time that it loses the same packet.
 */
async function raceTwoLogins(login: LoginContext): Promise<Client> {
  const { options } = login;
  options.counters.connections += 1;
  const raceEnded = new AbortController();
  const stoppable = {
    ...login,
    options: { ...options, signal: AbortSignal.any([options.signal, raceEnded.signal]) },
  };

  const first = attemptLogin(stoppable);
  const second = sleep(options.limitSeconds * 500, undefined, { signal: stoppable.options.signal })
    .then(() => attemptLogin(stoppable))
    .catch(() => first);

  try {
    return await Promise.race([first, second]);
  } finally {
    raceEnded.abort();
  }
}

async function attemptLogin(login: LoginContext): Promise<Client> {
  const { target, options, dial } = login;
  const { address, host, port } = target;
  const { limitSeconds, signal } = options;
  const client = new ssh2.Client();

  let stream: Duplex | null = null;
  let hasGivenUp = false;
  let hasAnswered = false;

  let banners = '';
  let linkTimer: NodeJS.Timeout | undefined;
  client.on('banner', text => {
    banners += `${text}\n`;
    const link = linkInBanner(banners);
    clearTimeout(linkTimer);
    if (link !== null) linkTimer = setTimeout(() => login.showLink?.(link), LINK_DELAY_MS);
  });

  const connectAndLogIn = async () => {
    stream = await dial();
    stream.on('error', () => undefined);
    if (hasGivenUp) return void stream.destroy();

    const done = handshake(client, stream, login);
    stream.once('data', () => {
      hasAnswered = true;
    });
    await done;
  };

  try {
    await withDeadline(connectAndLogIn(), {
      limitMs: limitSeconds * 1000,
      timeoutError: () =>
        hasAnswered
          ? stalledLoginError(address, sshHostName(host, port), limitSeconds, banners)
          : handshakeTimeoutError(address, sshHostName(host, port), limitSeconds),
      abortSignals: [[signal, () => sshCancelledError(address)]],
    });
    return client;
  } catch (error) {
    hasGivenUp = true;
    client.destroy();
    (stream as Duplex | null)?.destroy();
    throw error;
  } finally {
    clearTimeout(linkTimer);
  }
}

async function handshake(client: Client, stream: Duplex, login: LoginContext): Promise<void> {
  const { target, options, keyring, refusedKeys } = login;
  const { host, port, user } = target;
  const hostKeyCheck = hostKeyCheckFor(host, port, target.host_key, options.knownHosts);
  // Offer keys from the start. The usual first attempt with the method `none` would cost a round trip, and one of
  // sshd's MaxAuthTries.
  const negotiator = new SshKeyNegotiator(
    user,
    keyring.keysInOrder().filter(key => !refusedKeys.has(key)),
  );

  let hostKeyError: DeployError | null = null;
  let signingError = '';
  let banner = '';
  let refusalLine = () => '';
  const evidence = (): LoginEvidence => ({
    credentials: options.credentials,
    negotiator,
    signingError,
    banner,
    refusalLine: refusalLine(),
  });

  const config: ConnectConfig = {
    host,
    port,
    username: user,
    authHandler: methodsLeft => negotiator.next(methodsLeft),
    readyTimeout: 0,
    // Send keepalives, so that the connection counts as lost once the machine has been silent for twice `limitSeconds`.
    keepaliveInterval: options.limitSeconds * 500,
    keepaliveCountMax: 3,
    algorithms: {
      ...ALGORITHMS,
      serverHostKey: [...hostKeyCheck.algorithms],
    } as ConnectConfig['algorithms'] & object,
    hostVerifier: (shown: Buffer) => {
      try {
        hostKeyCheck.check(shown);
        return true;
      } catch (error) {
        if (!(error instanceof DeployError)) throw error;
        hostKeyError = error;
        return false;
      }
    },
    sock: stream as NonNullable<ConnectConfig['sock']>,
  };

  await new Promise<void>((resolve, reject) => {
    client.once('ready', () => {
      const acceptedKey = negotiator.offered.at(-1);
      if (acceptedKey !== undefined) keyring.accept(acceptedKey);
      // A bastion's channel stays half open when the machine hangs up, and ssh2 ends its commands only on 'close'.
      stream.once('end', () => stream.destroy());
      resolve();
    });

    client.on('banner', text => {
      banner = text;
    });
    client.on('error', (error: SshError) => {
      // After an agent's error, ssh2 tries the next key, and in the end reports only that no key was left.
      if (error.level === 'agent') signingError = error.message;
      else
        reject(
          hostKeyError ??
            keysRefusedError(error, target, evidence()) ??
            loginError(error, target, evidence()),
        );
    });

    // Listen for 'end' too: a channel of a bastion may end without ever closing.
    const hungUp = () =>
      reject(hostKeyError ?? closedBeforeLoginError(target, 'it hung up', evidence()));
    client.once('end', hungUp).once('close', hungUp);

    // Turn off Nagle's algorithm, or each request would wait up to 40 ms for the acknowledgement of the last packet.
    client.once('connect', () => client.setNoDelay());
    client.connect(config);
    // Listen only after `client.connect`: ssh2 has paused the stream until it listens itself.
    refusalLine = captureSshdRefusalMessage(stream);
  });
}
