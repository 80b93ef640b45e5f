import { setTimeout as sleep } from 'node:timers/promises';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { type KnownOrUnknown, knownValue } from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { DeployError, nullOnDeployError } from '../../../base/error.ts';
import type { ObservedMachine } from '../../../planner/world/machines/observed-machine.ts';
import { ImageSender } from '../releases/send-image.ts';
import type { MachineConnections } from './connections.ts';
import type { SessionOperation } from './requests.ts';
import { type MachineSession, type MachineSessionContext, openMachineSession } from './session.ts';

/** How long to wait for a reboot. Large servers check their memory for minutes before they boot. */
const REBOOT_MS = 1_200_000;
const REBOOT_POLL_MS = 2000;

/**
 * For how many milliseconds a machine's state, as read at the end of an operation, may be reused. Older state is read
 * again, because steps on other machines may have taken minutes.
 */
const FRESH_MS = 1000;

/** The state of a machine right after the operation that was started last on it. */
interface AfterOperation {
  readonly operation: SessionOperation;
  /** null if the operation still runs, or if the machine was not observed after it. */
  readonly machine: ObservedMachine | null;
  readonly observedAtMs: number;
}

type Context = Omit<MachineSessionContext, 'filesByPath' | 'cachedFacts'> & {
  readonly filesByHost: ReadonlyMap<string, ReadonlyMap<string, Buffer>>;
  /** Ends the wait for a machine that reboots. */
  readonly signal: AbortSignal;
};

/** A run holds the cluster for as long as it holds the locks of `needed` of these machines. */
export interface ClusterLock {
  readonly feAddresses: readonly string[];
  readonly needed: number;
}

/** The open shells (`MachineSession`) on all machines that a run changes. Each shell holds the lock of its machine. */
export class MachineSessions {
  readonly #connections: MachineConnections;
  readonly #context: Context;
  readonly #openSessions = new Map<
    string,
    { readonly host: CompiledHost; readonly session: MachineSession }
  >();
  readonly #lastOperationByAddress = new Map<string, AfterOperation>();
  readonly #imageSender = new ImageSender();
  /** The machines that the run reboots now. Their locks end on purpose, and `#reboot` takes them again. */
  readonly #rebooting = new Set<string>();
  /** null while the run does not hold the cluster. */
  #clusterLock: ClusterLock | null = null;

  constructor(connections: MachineConnections, context: Context) {
    this.#connections = connections;
    this.#context = context;
  }

  get addresses(): ReadonlySet<string> {
    return new Set(this.#openSessions.keys());
  }

  /** From now on, every change needs these locks. Pass null when the run gives them up on purpose. */
  holdCluster(lock: ClusterLock | null): void {
    this.#clusterLock = lock;
  }

  /** Returns the error of a run that has locked the cluster and lost it since; null for every other run. */
  async lostLocksError(): Promise<DeployError | null> {
    if (this.#clusterLock === null) return null;

    const { feAddresses, needed } = this.#clusterLock;
    const taken = feAddresses.filter(
      address => this.#openSessions.has(address) || this.#rebooting.has(address),
    );
    const held = await Promise.all(taken.map(address => this.#holdsLock(address)));
    const lost = taken.filter((_, index) => !held[index]);

    return taken.length - lost.length >= needed ? null : locksLostError(lost);
  }

  async #holdsLock(address: string): Promise<boolean> {
    return (
      this.#rebooting.has(address) ||
      (await this.#openSessions.get(address)?.session.isAlive()) === true
    );
  }

  /**
   * Runs right before each change of a machine, of StarRocks or of the bucket.
   * @throws DeployError E_LOCK_LOST if another run may have changed the cluster since this one locked it
   */
  async confirmLocks(): Promise<void> {
    const error = await this.lostLocksError();
    if (error !== null) throw error;
  }

  /**
   * Replaces broken connections while the run holds the cluster. Their locks stay lost, but the run still needs their
   * nodes: it probes each through its own machine, and asks each FE to take a BE off the blacklist.
   */
  async reconnect(hosts: readonly CompiledHost[]): Promise<void> {
    if (this.#clusterLock === null || (await this.lostLocksError()) !== null) return;
    await Promise.all(hosts.map(host => this.#connections.replaceIfLost(host)));
  }

  /** Opens a session on a machine that was reached, or returns the one that is open. */
  async open(host: CompiledHost): Promise<MachineSession> {
    const open = this.#openSessions.get(host.address);
    if (open !== undefined) return open.session;

    const session = await this.#newSession(host);
    this.#openSessions.set(host.address, { host, session });
    return session;
  }

  #newSession(host: CompiledHost): Promise<MachineSession> {
    const connection = this.#connections.reached(host.address);
    const filesByPath = this.#context.filesByHost.get(host.address) ?? new Map();
    const context = {
      ...this.#context,
      filesByPath,
      cachedFacts: this.#connections.cachedFacts(host.address),
    };
    return this.#connections.parallelismLimit.run(() =>
      openMachineSession(connection, host, context),
    );
  }

  /** Releases the lock of a machine and ends its session. */
  async release(address: string): Promise<void> {
    const open = this.#openSessions.get(address);
    this.#openSessions.delete(address);
    await open?.session.close();
  }

  /** Observes a machine again; null if it has no session. */
  async observe(address: string): Promise<KnownOrUnknown<ObservedMachine> | null> {
    const open = this.#openSessions.get(address);
    if (open === undefined) return null;

    const lastOperation = this.#lastOperationByAddress.get(address);
    this.#lastOperationByAddress.delete(address);
    const isFresh =
      lastOperation !== undefined && performance.now() - lastOperation.observedAtMs < FRESH_MS;
    if (isFresh && lastOperation.machine !== null) return knownValue(lastOperation.machine);

    try {
      return knownValue(await open.session.observe());
    } catch (error) {
      // If only the shell has ended, the machine can still be read without its lock.
      const hasEnded = error instanceof DeployError && error.problem.code === 'E_CONNECTION_LOST';
      return hasEnded
        ? this.#connections.observe(open.host)
        : this.#connections.failed(address, error);
    }
  }

  /**
   * Runs one operation. If `then` is `observe`, also observes the machine in the same round trip.
   * @throws DeployError
   */
  async run(
    operation: SessionOperation,
    then: 'more' | 'observe',
    onProgress?: (progress: string) => void,
  ): Promise<void> {
    const { host: address } = operation;
    const open = this.#openSessions.get(address);
    if (open === undefined) throw notLockedError(address);
    const { host, session } = open;

    await this.confirmLocks();
    if (operation.kind === 'pull' && this.#context.cluster.images_over_ssh) {
      await this.#sendImage(operation.image, host);
    }
    if (operation.kind === 'reboot') {
      this.#rebooting.add(address);
      return this.#reboot(operation, host, session).finally(() => this.#rebooting.delete(address));
    }

    this.#lastOperationByAddress.set(address, { operation, machine: null, observedAtMs: 0 });
    const send = async () =>
      then === 'observe'
        ? session.runAndObserve(operation, onProgress)
        : session.run(operation, onProgress);
    const isUpload = operation.kind === 'stage';
    const machine =
      (await (isUpload ? this.#connections.parallelismLimit.run(send) : send())) ?? null;

    // If another operation has begun meanwhile, this observation is out of date.
    if (this.#lastOperationByAddress.get(address)?.operation === operation) {
      this.#lastOperationByAddress.set(address, {
        operation,
        machine,
        observedAtMs: performance.now(),
      });
    }
  }

  /** Sends the image over SSH, so that the pull that follows finds it on the machine. */
  async #sendImage(image: string, host: CompiledHost): Promise<void> {
    const connection = this.#connections.reached(host.address);
    const limitSeconds = this.#context.cluster.timeouts.pull;
    await this.#imageSender.send(image, { connection, useSudo: host.ssh.sudo, limitSeconds });
  }

  /** Reboots the machine, waits until it and its Docker are back, and takes its lock again. */
  async #reboot(
    operation: SessionOperation,
    host: CompiledHost,
    session: MachineSession,
  ): Promise<void> {
    const { address } = host;
    try {
      await session.run(operation);
    } catch (error) {
      const isLost = error instanceof DeployError && error.problem.code === 'E_CONNECTION_LOST';
      if (!isLost) throw error;
    }

    await this.release(address);
    const deadline = performance.now() + REBOOT_MS;
    for (;;) {
      // Drop the connection from before the reboot, so that `observe` logs in again.
      this.#connections.disconnect(address);
      const machine = await this.#connections.observe(host);
      if (machine.known && machine.value.reboot_phase !== 'due' && machine.value.docker.known)
        break;
      if (performance.now() > deadline || this.#context.signal.aborted)
        throw notBackError(address, machine);
      await sleep(REBOOT_POLL_MS);
    }

    this.#connections.errorsByAddress.delete(address);
    const { locked } = await (await this.open(host)).lock();
    if (locked) return;

    await this.release(address);
    throw lockTakenError(address);
  }

  /** Returns the last log lines of a container; '' if there are none. */
  async logs(address: string, service: ServiceName, lineCount: number): Promise<string> {
    return (await this.#openSessions.get(address)?.session.logs(service, lineCount)) ?? '';
  }

  /**
   * Stores a run's audit record on those of these machines that have an open shell.
   * @returns the addresses where that failed
   */
  async record(addresses: ReadonlySet<string>, text: string): Promise<string[]> {
    const written = [...this.#openSessions].map(async ([address, { host }]) => {
      if (!addresses.has(address)) return [];
      return (await nullOnDeployError(this.#recordOn(host, text))) === true ? [] : [address];
    });

    return (await Promise.all(written)).flat();
  }

  /** If the shell has ended, takes the lock again for the record alone. @returns false if another run has the lock */
  async #recordOn(host: CompiledHost, text: string): Promise<boolean> {
    const openSession = await this.open(host);
    if (await openSession.isAlive()) return openSession.record(text).then(() => true);

    const session = await this.#newSession(host);
    try {
      const { locked } = await session.lock();
      if (locked) await session.record(text);
      return locked;
    } finally {
      await session.close();
    }
  }

  /** Releases all locks. */
  async close(): Promise<void> {
    await Promise.allSettled([...this.#openSessions.keys()].map(address => this.release(address)));
  }
}

const notLockedError = (address: string): DeployError =>
  new DeployError({
    code: 'E_NOT_LOCKED',
    host: address,
    message: `This run does not hold the lock of ${address}.`,
    hint: 'Deploy again.',
  });

const locksLostError = (addresses: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_LOCK_LOST',
    message: `This run has lost its ${addresses.length === 0 ? 'locks' : `lock on ${addresses.join(', ')}`}, so it changes nothing more: another run may have changed the cluster meanwhile.`,
    hint: `A lock ends with its SSH connection, and when this computer sleeps. See in ${quoteCommand('history')} who has deployed since, pull their commits, and run this again.`,
  });

const notBackError = (address: string, machine: KnownOrUnknown<ObservedMachine>): DeployError =>
  new DeployError({
    code: 'E_NOT_BACK',
    host: address,
    message: `${address} has not come back from its reboot: ${machine.known ? 'it has not rebooted yet, or Docker has not started' : machine.reason}.`,
    hint: 'Look at its console. When it is up, run this again: it continues with the remaining machines.',
  });

const lockTakenError = (address: string): DeployError =>
  new DeployError({
    code: 'E_LOCKED',
    host: address,
    message: `Another run locked ${address} while it rebooted.`,
    hint: 'Wait until that run ends, and run this again: it continues with the remaining machines.',
  });
