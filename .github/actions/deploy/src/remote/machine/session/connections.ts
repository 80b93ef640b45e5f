import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  type KnownOrUnknown,
  knownValue,
  unknownWithCause,
} from '#compiler/base/known-or-unknown.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { isIpv6 } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { Semaphore, withDeadline } from '../../../base/async-limits.ts';
import { DeployError, nullOnDeployError } from '../../../base/error.ts';
import { sshForwardingDisabledError } from '../../../planner/conditions/network.ts';
import type {
  ObservedMachine,
  UnobservedCause,
} from '../../../planner/world/machines/observed-machine.ts';
import { IN_MAINTENANCE, type World } from '../../../planner/world/world.ts';
import { type ChangeGuard, withChangeGuard } from '../../ssh/change-guard.ts';
import {
  type ExecResult,
  isForwardingForbidden,
  type StreamingConnection,
} from '../../ssh/connection.ts';
import { ConnectionPool } from '../../ssh/connection-pool.ts';
import type { SshLoginOptions } from '../../ssh/login.ts';
import { BastionError, StalledLoginError } from '../../ssh/route-failure.ts';
import type { MachineRoute } from '../../starrocks/cluster-state.ts';
import {
  type CachedMachineFacts,
  NO_CACHED_FACTS,
  parseObservedMachine,
  readMachineStateCommand,
} from '../observation/observation.ts';
import { unseenNodesError } from '../observation/unseen-nodes.ts';

interface Options {
  readonly cluster: ClusterJson;
  readonly sshLogin: Omit<SshLoginOptions, 'limitSeconds'>;
  /** Number of machines to connect to, and to upload to, at the same time. */
  readonly parallelism: number;
  /** Guards the changes that are sent through forwarded ports. */
  readonly beforeChange?: ChangeGuard;
  /** May replace lost connections. It is called before a port is forwarded through one. */
  readonly reconnect?: () => Promise<void>;
}

const OUTPUT_BYTES = 16 * 2 ** 20;

/**
 * The SSH connections of one run to its machines. A lost connection is reopened only by `replaceIfLost`, or after
 * `disconnect`, because the run's lock on that machine ended with the connection.
 */
export class MachineConnections {
  readonly #options: Options;
  readonly #pool: ConnectionPool;
  readonly #lastObservedByAddress = new Map<string, ObservedMachine>();
  readonly #retriedConnections = new WeakSet<StreamingConnection>();
  /** Machines whose SSH servers do not forward ports. */
  readonly #hostsWithoutForwarding = new Set<string>();
  /** Why machines could not be reached or asked, by address. */
  readonly errorsByAddress = new Map<string, DeployError>();
  readonly parallelismLimit: Semaphore;

  constructor(options: Options) {
    this.#options = options;
    this.#pool = new ConnectionPool(
      { ...options.sshLogin, limitSeconds: options.cluster.timeouts.ssh },
      options.parallelism,
    );
    this.parallelismLimit = new Semaphore(options.parallelism);
  }

  get addresses(): string[] {
    return this.#pool.addresses;
  }

  get #limits() {
    return { timeoutMs: this.#options.cluster.timeouts.query * 1000, maxBytes: OUTPUT_BYTES };
  }

  /** Observes the machine with one command, and connects to it first if necessary. */
  async observe(host: CompiledHost): Promise<KnownOrUnknown<ObservedMachine>> {
    if (host.maintenance) return IN_MAINTENANCE;

    return this.parallelismLimit.run(async () => {
      try {
        const { address, ssh } = host;
        const connection =
          this.#pool.get(address) ?? (await this.#pool.connect({ ...ssh, address }));

        const askedAtMs = Date.now();
        const answer = await connection.exec(
          readMachineStateCommand(host, this.#options.cluster.timeouts),
          this.#limits,
        );
        const machine = parseObservedMachine(host, this.#options.cluster, answer, askedAtMs);
        this.#lastObservedByAddress.set(address, machine);
        return knownValue(machine);
      } catch (error) {
        return this.failed(host.address, error);
      }
    });
  }

  /**
   * Records why a machine did not answer, and returns an `unknown` value with that reason. Rethrows unexpected errors.
   */
  failed(address: string, error: unknown): KnownOrUnknown<never> {
    if (!(error instanceof DeployError)) throw error;

    this.errorsByAddress.set(address, error);
    return unknownWithCause(
      this.#causeOf(address, error),
      error.problem.message.replace(/\.$/, ''),
    );
  }

  #causeOf(address: string, error: DeployError): UnobservedCause {
    if (error instanceof BastionError) return 'bastion';
    const hasAnswered = error instanceof StalledLoginError || this.#pool.get(address) !== undefined;
    if (hasAnswered && error.problem.code === 'E_SSH_TIMEOUT') return 'stalled';
    return this.#hostsWithoutForwarding.has(address) ? 'no-forwarding' : error.problem.code;
  }

  /** Returns the facts about a machine that do not change within a run. */
  cachedFacts(address: string): CachedMachineFacts {
    return this.#lastObservedByAddress.get(address) ?? NO_CACHED_FACTS;
  }

  /** Returns the SSH connection to a machine. @throws DeployError with the reason if the machine was not reached */
  reached(address: string): StreamingConnection {
    const connection = this.#pool.get(address);
    if (connection !== undefined) return connection;

    throw this.errorsByAddress.get(address) ?? unreachableError(address);
  }

  /** Returns the route to StarRocks through this machine's SSH connection; undefined if the machine was not reached. */
  findRoute(address: string): MachineRoute | undefined {
    return this.#pool.get(address) === undefined ? undefined : this.routeThrough(address);
  }

  /**
   * Returns a route for TCP streams through a machine's SSH connection, even if the machine was not reached. In that
   * case the route throws when it is used.
   */
  routeThrough(address: string): MachineRoute {
    const forward: MachineRoute['forward'] = async (host, port) => {
      try {
        if (this.#pool.get(address)?.closedSignal.aborted) await this.#options.reconnect?.();
        return withChangeGuard(await this.reached(address).forward(host, port), () =>
          this.confirmChange(),
        );
      } catch (error) {
        if (isForwardingForbidden(error)) this.#hostsWithoutForwarding.add(address);
        throw error;
      }
    };

    return {
      address,
      clock_skew_ms: this.#lastObservedByAddress.get(address)?.clock_skew_ms ?? 0,
      forward,
    };
  }

  /** @throws DeployError if the run must change nothing more */
  async confirmChange(): Promise<void> {
    await this.#options.beforeChange?.();
  }

  /** Returns whether the machine's SSH server forwards to the ports of its nodes; null if that cannot be tested. */
  async forwards(host: CompiledHost): Promise<boolean | null> {
    const port =
      host.fe?.ports.query_port ?? host.be[0]?.ports.be_http_port ?? host.tools?.[0]?.port;
    const route = this.findRoute(host.address);
    if (port === undefined || route === undefined) return null;

    const timeoutError = () => new Error('no answer');
    try {
      const stream = await withDeadline(route.forward(host.address, port), {
        limitMs: this.#limits.timeoutMs,
        timeoutError,
      });
      stream.on('error', () => undefined).destroy();
      return true;
    } catch (error) {
      // Any other error, such as a closed port, means that the SSH server did try to forward.
      return !isForwardingForbidden(error);
    }
  }

  /**
   * Counts a machine as unknown if its SSH server forwards no ports. A run reaches StarRocks through these servers, and
   * would wait in vain for the nodes that it starts there.
   */
  withNonForwardingAsUnknown(hosts: World['hosts']): World['hosts'] {
    // Keep an earlier reason: sshd also forwards nothing for a user whose password has expired.
    const unknownHosts = [...this.#hostsWithoutForwarding]
      .filter(address => hosts[address]?.known !== false)
      .map(
        address => [address, this.failed(address, sshForwardingDisabledError(address))] as const,
      );

    return { ...hosts, ...Object.fromEntries(unknownHosts) };
  }

  /**
   * Counts a machine as unknown if nodes may run there that Docker has not listed. Every decision and report about nodes
   * reads machines that have passed here, so none takes an unread list of containers for an empty one.
   */
  withUnseenNodesAsUnknown(hosts: World['hosts']): World['hosts'] {
    const judged = Object.entries(hosts).map(([address, answer]) => {
      if (!answer.known) return [address, answer] as const;

      const error = unseenNodesError(address, answer.value, this.#options.cluster);
      if (error !== null) {
        const { open_runs, lock, last_deploy } = answer.value;
        const run_notes = { lock, last_deploy, ...(open_runs !== undefined && { open_runs }) };
        return [address, { ...this.failed(address, error), run_notes }] as const;
      }

      if (this.errorsByAddress.get(address)?.problem.code === 'E_DOCKER')
        this.errorsByAddress.delete(address);
      return [address, answer] as const;
    });
    return Object.fromEntries(judged);
  }

  /** Returns the addresses of those names that this machine can resolve; undefined if it was not reached. */
  async lookUp(
    names: readonly string[],
    address: string,
  ): Promise<ReadonlyMap<string, string> | undefined> {
    const connection = this.#pool.get(address);
    if (connection === undefined) return undefined;

    const answer = await connection
      .exec(resolveNamesCommand(names, address), this.#limits)
      .catch(() => null);
    return parseResolvedNames(answer?.stdout ?? '', address);
  }

  /** Runs a command that does not change the cluster, under sudo if the machine needs that. */
  async exec(
    host: CompiledHost,
    command: string,
    timeoutMs = this.#limits.timeoutMs,
  ): Promise<ExecResult> {
    const sudo = host.ssh.sudo && !command.startsWith('sudo ') ? 'sudo -n ' : '';
    return this.reached(host.address).exec(`${sudo}${command}`, { ...this.#limits, timeoutMs });
  }

  /**
   * Whether the connections to all machines have ended, and there were several. After a sign of that, it asks the
   * others: a dead connection counts as open until its keepalives run out.
   */
  async haveAllEnded(): Promise<boolean> {
    const connections = this.addresses.map(address => this.reached(address));
    const hasEnded = ({ closedSignal }: StreamingConnection) => closedSignal.aborted;
    const hasTimedOut = ({ address }: StreamingConnection) =>
      this.errorsByAddress.get(address)?.problem.code === 'E_SSH_TIMEOUT';

    if (
      connections.length < 2 ||
      !connections.some(connection => hasEnded(connection) || hasTimedOut(connection))
    )
      return false;

    const limits = { ...this.#limits, timeoutMs: 3 * this.#options.cluster.timeouts.ssh * 1000 };
    await Promise.any(connections.map(connection => connection.exec('true', limits))).catch(
      () => undefined,
    );

    // A connection signals its end one turn after its commands fail.
    await nextTurn();
    return connections.every(hasEnded);
  }

  /** Tries one new login for each lost connection. More would delay every observation while a machine is down. */
  async replaceIfLost({ address, ssh }: CompiledHost): Promise<void> {
    const last = this.#pool.get(address);
    if (last?.closedSignal.aborted !== true || this.#retriedConnections.has(last)) return;

    this.#retriedConnections.add(last);
    const connection = await nullOnDeployError(this.#pool.connect({ ...ssh, address }));
    if (connection !== null) this.errorsByAddress.delete(address);
  }

  /** Ends a connection, so that the next observation opens a new one. */
  disconnect(address: string): void {
    this.#pool.disconnect(address);
  }

  /** Closes all connections without waiting for anything. */
  close(): void {
    this.#pool.close();
  }
}

const unreachableError = (address: string): DeployError =>
  new DeployError({
    code: 'E_UNREACHABLE',
    host: address,
    message: `${address} could not be reached.`,
    hint: 'Start that machine, or check its SSH server.',
  });

/**
 * Returns a shell command that resolves host names on a machine. It looks them up in parallel, because an unknown name
 * may take as long as the name server's timeout.
 * @param machineAddress decides between IPv4 and IPv6 answers
 */
export const resolveNamesCommand = (names: readonly string[], machineAddress: string): string =>
  `sh -c ${shellQuote(RESOLVE_SCRIPT)} ${isIpv6(machineAddress) ? 'ahostsv6' : 'ahostsv4'} ${names.map(shellQuote).join(' ')}`;

const RESOLVE_SCRIPT =
  'for name; do echo "$name $(timeout 4 getent "$0" -- "$name" | head -n 1)" & done; wait';

/**
 * Returns the address of each name that was resolved.
 * @param machineAddress replaces a loopback answer: some machines map their own name to 127.0.1.1
 */
export const parseResolvedNames = (
  text: string,
  machineAddress: string,
): ReadonlyMap<string, string> =>
  new Map(
    text.split('\n').flatMap(line => {
      const [, name, address] = /^(\S+) (\d+\.\d+\.\d+\.\d+|[\da-f]+:[\da-f:]+)\s/.exec(line) ?? [];
      if (name === undefined || address === undefined) return [];
      return [
        [
          name,
          address === '127.0.1.1' || address === '127.0.0.1' ? machineAddress : address,
        ] as const,
      ];
    }),
  );
