import type { Duplex, Readable, Writable } from 'node:stream';
import type { Client, ClientChannel } from 'ssh2';
import { hostPort } from '#compiler/contract/address.ts';
import { withDeadline } from '../../base/async-limits.ts';
import { DeployError } from '../../base/error.ts';
import { ALLOW_FORWARDING_HINT } from '../../planner/conditions/network.ts';
import { sshHostName } from './known-hosts.ts';
import { logInOverSsh, type SshLoginOptions } from './login.ts';
import type { SshTarget } from './login-failure.ts';
import { BastionError, sshCancelledError, sshUnreachableError } from './route-failure.ts';

export interface SshConnectOptions extends SshLoginOptions {
  /** Connections to bastions, shared by the hosts behind them. */
  readonly bastionConnections: Map<string, Promise<SshConnection>>;
}

export interface ExecLimits {
  readonly timeoutMs: number;
  /** Limit for standard output and standard error together. */
  readonly maxBytes: number;
}

export interface ExecResult {
  /** null if a signal ended the command. */
  readonly exitCode: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** A running command whose standard input and output are open. */
export interface RemoteProcess {
  readonly stream: Duplex;
  readonly stderr: Readable;
}

/** One SSH connection. Every failure is a DeployError that names the machine. */
export interface SshConnection {
  readonly address: string;
  /** Runs a command to its end. @throws DeployError E_CONNECTION_LOST, E_SSH_TIMEOUT, E_SSH_OUTPUT, E_CANCELLED */
  exec(command: string, limits: ExecLimits): Promise<ExecResult>;
  /** Starts a command and returns its streams. @throws DeployError E_CONNECTION_LOST, E_SSH_TIMEOUT, E_SSH_CHANNEL */
  open(command: string): Promise<RemoteProcess>;
  /** Opens a channel from the machine to a port. @throws ssh2's own error, with `reason` 2 for a closed port */
  forward(host: string, port: number): Promise<Duplex>;
  close(): void;
}

/** A running command whose output is streamed to the caller. */
export interface StreamedCommand {
  /** Its standard input. */
  readonly input: Writable;
  /**
   * The exit code, available once all output was passed on; null if a signal ended the command.
   * @throws E_CONNECTION_LOST
   */
  readonly exitCode: Promise<number | null>;
}

/** A connection that can also stream the output of a command for hours, and that signals its own end. */
export interface StreamingConnection extends SshConnection {
  /** Aborted when the connection is gone. */
  readonly closedSignal: AbortSignal;
  /** Starts a command and streams its output. @throws DeployError as `open` does */
  attach(
    command: string,
    to: { readonly stdout: Writable; readonly stderr: Writable },
  ): Promise<StreamedCommand>;
}

/** Opens one connection. @throws DeployError as `logInOverSsh` does */
export async function openSshConnection(
  access: SshTarget,
  options: SshConnectOptions,
): Promise<StreamingConnection> {
  const bastion = access.bastion === null ? null : await connectToBastion(access, options);
  const client = await logInOverSsh(
    access,
    options,
    bastion && ((host, port) => forwardToSshPort(bastion, { ...access, host, port })),
  );
  return wrapClient(client, access, options, () => undefined);
}

/** All hosts behind a bastion share one connection to it. After a failure or an end, the next host opens a new one. */
async function connectToBastion(
  access: SshTarget,
  options: SshConnectOptions,
): Promise<SshConnection> {
  const { bastion, address } = access;
  if (bastion === null) throw new Error('no bastion');

  const name = sshHostName(bastion.host, bastion.port);
  const key = `${bastion.user}@${name}`;
  const forget = (): void => {
    if (options.bastionConnections.get(key) === opened) options.bastionConnections.delete(key);
  };

  const target: SshTarget = { ...bastion, sudo: false, bastion: null, address: bastion.host };
  const opened: Promise<SshConnection> =
    options.bastionConnections.get(key) ??
    logInOverSsh(target, options, null).then(client => wrapClient(client, target, options, forget));
  options.bastionConnections.set(key, opened);

  try {
    return await opened;
  } catch (error) {
    forget();
    if (!(error instanceof DeployError)) throw error;

    const { problem } = error;
    throw new BastionError({
      ...problem,
      host: address,
      message: `Cannot reach ${address} through the bastion ${name}: ${problem.message}`,
    });
  }
}

/**
 * Opens a stream to the SSH port of a machine behind its bastion.
 * @throws DeployError as `openSshConnection` does
 */
export async function tunnelThroughBastion(
  access: SshTarget,
  options: SshConnectOptions,
): Promise<Duplex> {
  return forwardToSshPort(await connectToBastion(access, options), access);
}

/** Whether the SSH server refused to forward to a port. sshd then gives reason 1, whether or not the port is open. */
export const isForwardingForbidden = (error: unknown): boolean =>
  typeof error === 'object' && error !== null && 'reason' in error && error.reason === 1;

async function forwardToSshPort(
  bastion: SshConnection,
  { address, host, port }: SshTarget,
): Promise<Duplex> {
  try {
    return await bastion.forward(host, port);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    const { problem } = sshUnreachableError(
      address,
      sshHostName(host, port),
      `the bastion ${bastion.address} says: ${reason}`,
    );
    const hint = `Let the bastion forward ports. ${ALLOW_FORWARDING_HINT}.`;
    throw isForwardingForbidden(error)
      ? new BastionError({ ...problem, hint })
      : new DeployError(problem);
  }
}

export const connectionLostError = (address: string, activity: string): DeployError =>
  new DeployError({
    code: 'E_CONNECTION_LOST',
    host: address,
    message: `The SSH connection to ${address} was lost while ${activity}.`,
    hint: 'The machine finishes the step that it started. Deploy again: the next run checks the machine and continues.',
  });

/** The state of a logged-in ssh2 client, which all its commands and forwarded channels share. */
interface OpenClient {
  readonly client: Client;
  readonly address: string;
  readonly options: SshConnectOptions;
  /** Set as soon as the connection fails or ends, and so a moment before `closedSignal` is aborted. */
  isEnding: boolean;
  readonly closedSignal: AbortSignal;
}

function wrapClient(
  client: Client,
  { address }: SshTarget,
  options: SshConnectOptions,
  onClosed: () => void,
): StreamingConnection {
  const closed = new AbortController();
  const connection: OpenClient = {
    client,
    address,
    options,
    isEnding: false,
    closedSignal: closed.signal,
  };

  const handleEnd = () => {
    connection.isEnding = true;
    client.destroy();
    onClosed();
    // Signal the loss only in the next turn of the event loop: a channel may still hold the output of a finished
    // command.
    setImmediate(() => closed.abort());
  };
  client.on('error', handleEnd).once('end', handleEnd).once('close', handleEnd);

  return {
    address,
    closedSignal: closed.signal,
    open: async command => {
      const { stream } = await openChannelInTime(connection, command, () => undefined);
      return { stream, stderr: stream.stderr };
    },
    attach: (command, to) => attachCommand(connection, command, to),
    exec: (command, limits) => execCommand(connection, command, limits),
    forward: (host, port) => forwardToPort(connection, host, port),
    // Destroy the client instead of calling `client.end`, which waits for the server: a dead machine would hold up the
    // run until TCP gives up.
    close: () => void client.destroy(),
  };
}

const abortOnLoss = ({ address, closedSignal }: OpenClient, activity: string) =>
  [closedSignal, () => connectionLostError(address, activity)] as const;

interface CommandChannel<T> {
  readonly stream: ClientChannel;
  readonly listenerResult: T;
}

/** @param listen runs at the moment the channel opens, because a short command's exit may come in the same packet */
function openChannel<T>(
  connection: OpenClient,
  command: string,
  listen: (stream: ClientChannel) => T,
): Promise<CommandChannel<T>> {
  const { client, address } = connection;
  const refusalError = ({ message }: Error): DeployError =>
    connection.isEnding
      ? connectionLostError(address, 'a command was started')
      : noChannelError(address, message);

  return new Promise((resolve, reject) => {
    try {
      client.exec(command, (error, stream) => {
        if (error !== undefined) return reject(refusalError(error));

        // Without this handler, a channel that breaks while it is not read would end the process.
        stream.on('error', () => undefined);
        resolve({ stream, listenerResult: listen(stream) });
      });
    } catch {
      // ssh2 throws once its socket has ended.
      reject(connectionLostError(address, 'a command was to be started'));
    }
  });
}

/** Opens a channel within `timeouts.ssh`, and destroys a channel that opens too late. */
async function openChannelInTime<T>(
  connection: OpenClient,
  command: string,
  listen: (stream: ClientChannel) => T,
): Promise<CommandChannel<T>> {
  const limitMs = connection.options.limitSeconds * 1000;
  const opening = openChannel(connection, command, listen);

  return withDeadline(opening, {
    limitMs,
    timeoutError: () => commandTimeoutError(connection.address, limitMs, 'ssh'),
    abortSignals: [abortOnLoss(connection, 'a command was started')],
  }).catch(error => {
    opening.then(late => late.stream.destroy()).catch(() => undefined);
    throw error;
  });
}

async function attachCommand(
  connection: OpenClient,
  command: string,
  to: { readonly stdout: Writable; readonly stderr: Writable },
): Promise<StreamedCommand> {
  const { address, closedSignal } = connection;

  const { stream, listenerResult } = await openChannelInTime(connection, command, channel => {
    const exitCode = waitForExit(channel, address);
    exitCode.catch(() => undefined);
    channel.pipe(to.stdout, { end: false });
    channel.stderr.pipe(to.stderr, { end: false });
    return { exitCode };
  });

  const lost = new Promise<never>((_, reject) => {
    closedSignal.addEventListener(
      'abort',
      () => reject(connectionLostError(address, 'a command ran')),
      { once: true },
    );
  });
  return { input: stream, exitCode: Promise.race([listenerResult.exitCode, lost]) };
}

async function execCommand(
  connection: OpenClient,
  command: string,
  { timeoutMs, maxBytes }: ExecLimits,
): Promise<ExecResult> {
  const { address, options } = connection;

  const opening = openChannel(connection, command, stream => {
    options.counters.exchanges += 1;
    const result = collectOutput(stream, address, maxBytes);
    result.catch(() => undefined);
    return { result };
  });
  const finished = opening.then(({ listenerResult }) => listenerResult.result);

  return withDeadline(finished, {
    limitMs: timeoutMs,
    timeoutError: () => commandTimeoutError(address, timeoutMs, 'query'),
    abortSignals: [
      abortOnLoss(connection, 'a command ran'),
      [options.signal, () => sshCancelledError(address)],
    ],
  }).finally(() => {
    opening.then(({ stream }) => stream.destroy()).catch(() => undefined);
  });
}

function forwardToPort(connection: OpenClient, host: string, port: number): Promise<Duplex> {
  const { client, address, options } = connection;

  return new Promise((resolve, reject) => {
    const rejectAsLost = () =>
      reject(connectionLostError(address, `${hostPort(host, port)} was to be reached`));
    if (connection.isEnding) return rejectAsLost();

    options.counters.forwards += 1;
    try {
      client.forwardOut('127.0.0.1', 0, host, port, (error, stream) => {
        if (error === undefined) resolve(stream);
        else if (connection.isEnding) rejectAsLost();
        else reject(error);
      });
    } catch {
      // ssh2 throws once its socket has ended.
      rejectAsLost();
    }
  });
}

function waitForExit(stream: ClientChannel, address: string): Promise<number | null> {
  return new Promise((resolve, reject) => {
    let code: number | null | undefined;
    stream.on('exit', (exit: number | null) => {
      code = exit;
    });

    // Wait for 'close', because output may still arrive after 'exit'.
    stream.on('close', () =>
      code === undefined ? reject(connectionLostError(address, 'a command ran')) : resolve(code),
    );
  });
}

function collectOutput(
  stream: ClientChannel,
  address: string,
  maxBytes: number,
): Promise<ExecResult> {
  return new Promise((resolve, reject) => {
    const stdout: Buffer[] = [];
    const stderr: Buffer[] = [];
    let bytes = 0;
    const collectInto = (chunks: Buffer[]) => (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > maxBytes) reject(tooMuchOutputError(address));
      else chunks.push(chunk);
    };
    stream.on('data', collectInto(stdout));
    stream.stderr.on('data', collectInto(stderr));

    const text = (chunks: Buffer[]) => Buffer.concat(chunks).toString('utf8');
    waitForExit(stream, address).then(
      code => resolve({ exitCode: code, stdout: text(stdout), stderr: text(stderr) }),
      reject,
    );
    stream.end();
  });
}

const noChannelError = (address: string, reason: string): DeployError =>
  new DeployError({
    code: 'E_SSH_CHANNEL',
    host: address,
    message: `${address} accepts the login but runs no command: ${reason}.`,
    hint: 'Check MaxSessions and ForceCommand in its sshd_config, and the login shell of that user.',
  });

const commandTimeoutError = (
  address: string,
  timeoutMs: number,
  key: 'ssh' | 'query',
): DeployError =>
  new DeployError({
    code: 'E_SSH_TIMEOUT',
    host: address,
    message: `${address} did not answer a command within ${timeoutMs / 1000} s.`,
    hint: `Check whether the machine is overloaded or its disk hangs. \`timeouts.${key}\` sets the limit.`,
  });

const tooMuchOutputError = (address: string): DeployError =>
  new DeployError({
    code: 'E_SSH_OUTPUT',
    host: address,
    message: `${address} sent more output than this run accepts.`,
    hint: 'Check what the login shell of that user prints.',
  });
