import type { Duplex } from 'node:stream';
import { Semaphore } from '../../base/async-limits.ts';
import {
  type ExecLimits,
  type ExecResult,
  openSshConnection,
  type SshConnectOptions,
  type StreamingConnection,
  tunnelThroughBastion,
} from './connection.ts';
import type { SshLoginOptions } from './login.ts';
import type { SshTarget } from './login-failure.ts';

const PARALLEL_LOGINS = 32;

/** The pool of SSH connections: at most one to each machine, and one to each bastion for all machines behind it. */
export class ConnectionPool {
  readonly #options: SshConnectOptions;
  readonly #loginSlots: Semaphore;
  /** The connections by machine address. A lost connection stays here until it is replaced or disconnected. */
  readonly #connections = new Map<string, StreamingConnection>();
  readonly #pendingLogins = new Map<string, Promise<StreamingConnection>>();

  /** @param parallelLogins number of machines to log in to at the same time */
  constructor(options: SshLoginOptions, parallelLogins = PARALLEL_LOGINS) {
    this.#options = { ...options, bastionConnections: new Map() };
    this.#loginSlots = new Semaphore(parallelLogins);
  }

  /** The machines for which `get` returns a connection. */
  get addresses(): string[] {
    return [...this.#connections.keys()];
  }

  /** Returns the last connection to this machine, even if it was lost. Never logs in. */
  get(address: string): StreamingConnection | undefined {
    return this.#connections.get(address);
  }

  /**
   * Returns the connection to this machine. Logs in if there is none, or if the last one was lost.
   * @throws DeployError as `openSshConnection` does
   */
  async connect(access: SshTarget): Promise<StreamingConnection> {
    const { address } = access;
    const last = this.#connections.get(address);
    if (last?.closedSignal.aborted === false) return last;

    const pending = this.#pendingLogins.get(address);
    if (pending !== undefined) return pending.catch(() => this.connect(access));

    const login = this.#logIn(access).finally(() => this.#pendingLogins.delete(address));
    this.#pendingLogins.set(address, login);
    return login;
  }

  async #logIn(access: SshTarget): Promise<StreamingConnection> {
    const connection = await this.#loginSlots.run(() => openSshConnection(access, this.#options));
    this.#connections.set(access.address, connection);
    return connection;
  }

  /**
   * Opens a stream to the SSH port of a machine behind a bastion. Logs in to the bastion only.
   * @throws DeployError as `openSshConnection` does
   */
  tunnelTo(access: SshTarget): Promise<Duplex> {
    return tunnelThroughBastion(access, this.#options);
  }

  /** Closes the connection to this machine and forgets it. */
  disconnect(address: string): void {
    this.#connections.get(address)?.close();
    this.#connections.delete(address);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Closes all connections without waiting. A login that is still running is closed when it succeeds. */
  close(): void {
    for (const connection of this.#connections.values()) connection.close();

    for (const login of [
      ...this.#pendingLogins.values(),
      ...this.#options.bastionConnections.values(),
    ]) {
      login.then(
        connection => connection.close(),
        () => undefined,
      );
    }
  }
}

/**
 * Logs in to one machine, runs one command, and disconnects.
 * @throws DeployError as `openSshConnection` and `Connection.exec` do
 */
export async function execOnce(
  access: SshTarget,
  command: string,
  options: SshLoginOptions & ExecLimits,
): Promise<ExecResult> {
  using pool = new ConnectionPool(options);
  const connection = await pool.connect(access);
  return await connection.exec(command, options);
}
