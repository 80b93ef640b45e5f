import { randomBytes } from 'node:crypto';
import { formatBytes, gibibyte } from '#compiler/base/byte-size.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { createLogMasker } from '../../../base/safe-text/mask-logs.ts';
import { minifyScript } from '../../../base/shell-text.ts';
import type {
  LockOwner,
  ObservedMachine,
} from '../../../planner/world/machines/observed-machine.ts';
import { operationText } from '../../../planner/world/operation.ts';
import type { SshConnection } from '../../ssh/connection.ts';
import type { SshCounters } from '../../ssh/counters.ts';
import ownPathsScript from '../disks/own-paths.sh';
import containersScript from '../nodes/containers.sh';
import definitionsScript from '../nodes/definitions.sh';
import {
  type CachedMachineFacts,
  OBSERVE_SCRIPT,
  observeScriptArguments,
  parseObservedMachine,
} from '../observation/observation.ts';
import filesScript from '../settings/files.sh';
import { parseJsonOrNull } from './command-output.ts';
import { operationError, preRebootCommandError, pullError } from './operation-errors.ts';
import {
  type SessionRequest,
  type SessionResponse,
  ShellRequestChannel,
} from './request-channel.ts';
import {
  deployMarkerText,
  gracefulExitSeconds,
  isDataMoveOperation,
  ON_DEMAND_SCRIPTS,
  PRE_REBOOT_COMMAND_TIMEOUT_SECONDS,
  type SessionOperation,
  type SessionRequestContext,
  sessionRequestFor,
} from './requests.ts';
import sessionScript from './session.sh';

export interface MachineSessionContext extends SessionRequestContext {
  /** Values to redact from all output of the machine. */
  readonly secrets: readonly string[];
  readonly counters: SshCounters;
  /** The Docker status and images that this run found when it first inspected the machine. */
  readonly cachedFacts: CachedMachineFacts;
  /** The shell on the machine ends after this many seconds without a request or ping. */
  readonly idleLimitSeconds?: number;
}

/** Receives the progress of a long operation, such as `41 % of 120 GiB`. */
type ProgressListener = (progress: string) => void;

/** A shell that stays open on one machine and runs operations there: see session.sh. */
export interface MachineSession {
  /** Takes the machine's lock and observes the machine under it, or returns the owner of the lock. */
  lock(): Promise<
    | { readonly locked: true; readonly machine: ObservedMachine }
    | { readonly locked: false; readonly owner: LockOwner | null }
  >;
  /** Whether the shell still runs, and so still holds the lock that it has taken. */
  isAlive(): Promise<boolean>;
  observe(): Promise<ObservedMachine>;
  run(operation: SessionOperation, onProgress?: ProgressListener): Promise<void>;
  /** Runs the operation and observes the machine without another round trip; null if the caller must observe it anew. */
  runAndObserve(
    operation: SessionOperation,
    onProgress?: ProgressListener,
  ): Promise<ObservedMachine | null>;
  logs(service: ServiceName, lines: number): Promise<string>;
  /** Stores a run's audit record on the machine, which keeps the newest fifty, and ends the session. */
  record(text: string): Promise<void>;
  /** Replaces the machine's list of open runs, without waiting for it. A failure shows in the run's audit record. */
  writeOpenRuns(text: string): void;
  /** Records this run's commit as the machine's last deploy. */
  markDeploy(): Promise<void>;
  /** Writes the times of the last backups for the Prometheus on this machine. */
  writeBackups(text: string): Promise<void>;
  /** Replaces this machine's copy of the record of restores. */
  writeRestores(text: string): Promise<void>;
  /** Ends the session and releases the lock. */
  close(): Promise<void>;
}

const PARTS = [filesScript, ownPathsScript, definitionsScript, containersScript, sessionScript];
/**
 * The full source of the shell that runs operations on a machine, including the scripts that are normally sent only on
 * demand.
 */
export const SESSION_SCRIPT_WITH_ALL_OPERATIONS = [...ON_DEMAND_SCRIPTS, ...PARTS].join('');
/**
 * The script that starts the shell for operations on a machine. Its first line must stay, because unlock.sh finds the
 * process by it.
 */
export const SESSION_SCRIPT = `# session.sh NONCE\n${minifyScript(PARTS.join(''))}`;

/**
 * How long the shell keeps its lock without a ping. The run must notice a dead connection before that, which takes
 * twice `timeouts.ssh`.
 */
const silenceSeconds = ({ timeouts }: MachineSessionContext['cluster']): number =>
  Math.max(60, 2 * timeouts.ssh + 20);
/**
 * The timeout of one operation on a machine, in seconds. It is longer than any graceful stop of a container, so that
 * the timeouts of Compose and Docker end first.
 */
const OPERATION_SECONDS = 900;

/** Two readings of a steady clock can differ by this much, because a machine tells the time in whole seconds. */
const STEADY_SKEW_MS = 2000;

/**
 * Starts the shell on the machine, without taking the lock.
 * @throws DeployError with the address, from here and from every method: E_CONNECTION_LOST, E_SSH_TIMEOUT, or the cause
 * of a failed operation (operation-errors.ts)
 */
export async function openMachineSession(
  connection: SshConnection,
  host: CompiledHost,
  context: MachineSessionContext,
): Promise<MachineSession> {
  const nonce = randomBytes(12).toString('hex');
  const { stream, stderr } = await connection.open(sessionCommand(nonce, host, context));

  const channel = new ShellRequestChannel(stream, stderr, nonce, {
    address: host.address,
    mask: createLogMasker(context.secrets),
  });
  channel.send({ operationName: 'load', payload: Buffer.from(minifyScript(OBSERVE_SCRIPT)) });
  const ready = await channel.answer('the session was started', context.cluster.timeouts.query);
  if (ready.exitCode !== 0)
    throw operationError(host, 'starting the session', ready.output.toString());

  return new ShellSession(channel, nonce, host, context);
}

function sessionCommand(nonce: string, host: CompiledHost, context: MachineSessionContext): string {
  const scriptArguments = [
    nonce,
    host.deploy_dir,
    String(context.idleLimitSeconds ?? silenceSeconds(context.cluster)),
    ...observeScriptArguments(host, context.cachedFacts, context.cluster.timeouts),
  ];

  const sudo = host.ssh.sudo ? ['sudo', '-n'] : [];
  return [
    ...sudo,
    'sh',
    '-c',
    shellQuote(SESSION_SCRIPT),
    'sh',
    ...scriptArguments.map(shellQuote),
  ].join(' ');
}

/** The exit code with which session.sh says that another run holds the lock. */
const LOCK_IS_TAKEN = 75;

class ShellSession implements MachineSession {
  readonly #channel: ShellRequestChannel;
  readonly #nonce: string;
  readonly #host: CompiledHost;
  readonly #context: MachineSessionContext;

  constructor(
    channel: ShellRequestChannel,
    nonce: string,
    host: CompiledHost,
    context: MachineSessionContext,
  ) {
    this.#channel = channel;
    this.#nonce = nonce;
    this.#host = host;
    this.#context = context;
  }

  async lock(): ReturnType<MachineSession['lock']> {
    const askedAtMs = Date.now();
    const owner: LockOwner = {
      ...this.#context.lockOwner,
      since: new Date(askedAtMs).toISOString(),
    };
    const request = { operationName: 'lock', args: { owner: JSON.stringify(owner) } };
    const response = await this.#ask(request, 'the lock was taken');

    const { exitCode, output } = response;
    if (exitCode === 0) return { locked: true, machine: this.#parseMachine(response, askedAtMs) };
    if (exitCode === LOCK_IS_TAKEN)
      return { locked: false, owner: parseJsonOrNull<LockOwner>(output.toString()) };
    throw operationError(this.#host, 'lock', this.#maskedText(output));
  }

  isAlive(): Promise<boolean> {
    return this.#channel.isAlive(this.#context.cluster.timeouts.query);
  }

  async observe(): Promise<ObservedMachine> {
    const askedAtMs = Date.now();
    const response = await this.#askForObservation();
    return this.#parseMachine(response, askedAtMs);
  }

  async run(operation: SessionOperation, onProgress?: ProgressListener): Promise<void> {
    const request = await sessionRequestFor(operation, this.#host, this.#context);
    await this.#runToEnd(request, operation, onProgress);
  }

  async runAndObserve(
    operation: SessionOperation,
    onProgress?: ProgressListener,
  ): Promise<ObservedMachine | null> {
    const request = await sessionRequestFor(operation, this.#host, this.#context);
    const done = this.#runToEnd(request, operation, onProgress);

    // Wait for a move of data folders to finish before observing the machine. A move takes many requests, and the
    // observation would otherwise run between two of them.
    if (isDataMoveOperation(operation)) await done;
    const machine = this.#observeBehind(done).catch(() => null);

    await done;
    return machine;
  }

  /**
   * The observation begins when the operation ends, so the operation's time is no clock skew. But a late reply to the
   * operation would look like one. So this returns null if the skew seems to have changed.
   */
  async #observeBehind(operation: Promise<void>): Promise<ObservedMachine | null> {
    const [begunAtMs, response] = await Promise.all([
      operation.then(() => Date.now()),
      this.#askForObservation(),
    ]);
    const machine = this.#parseMachine(response, begunAtMs);
    const changeMs = machine.clock_skew_ms - this.#context.cachedFacts.clock_skew_ms;
    return Math.abs(changeMs) > STEADY_SKEW_MS ? null : machine;
  }

  #askForObservation(): Promise<SessionResponse> {
    return this.#ask({ operationName: 'observe' }, 'it was being checked');
  }

  async logs(service: ServiceName, lines: number): Promise<string> {
    const { output } = await this.#ask(
      { operationName: 'logs', args: { service, lines } },
      'logs were read',
    );
    return this.#maskedText(output);
  }

  async record(text: string): Promise<void> {
    const request = {
      operationName: 'record',
      args: { suffix: this.#nonce },
      payload: Buffer.from(text),
    };
    const response = this.#ask(request, 'the record was kept');
    this.#channel.release();
    this.#assertSuccess(await response, 'record');
  }

  writeOpenRuns(text: string): void {
    this.#channel.send({ operationName: 'openRuns', payload: Buffer.from(text) });
  }

  async markDeploy(): Promise<void> {
    const request = {
      operationName: 'markDeploy',
      args: { marker: deployMarkerText(this.#context) },
    };
    this.#assertSuccess(
      await this.#ask(request, 'the commit was recorded'),
      'recording the commit',
    );
  }

  async writeBackups(text: string): Promise<void> {
    const request = { operationName: 'writeBackups', args: { text: text.trimEnd() } };
    this.#assertSuccess(
      await this.#ask(request, 'the backup metrics were written'),
      'writeBackups',
    );
  }

  async writeRestores(text: string): Promise<void> {
    const request = { operationName: 'writeRestores', payload: Buffer.from(text) };
    this.#assertSuccess(
      await this.#ask(request, 'the restore was recorded'),
      'recording the restore',
    );
  }

  close(): Promise<void> {
    return this.#channel.close();
  }

  /** Sends the request of an operation, and sends it again for as long as a data move answers `more`. */
  async #runToEnd(
    request: SessionRequest,
    operation: SessionOperation,
    onProgress?: ProgressListener,
  ): Promise<void> {
    const title = operationText(operation);
    const limitSeconds = operationLimitSeconds(operation, this.#context.cluster);

    for (;;) {
      const { exitCode, output } = await this.#ask(
        request,
        `it was busy with ${title}`,
        limitSeconds,
      );
      if (exitCode !== 0) {
        const text = this.#maskedText(output);
        if (operation.kind === 'runCommand')
          throw preRebootCommandError(this.#host, exitCode, text);
        if (operation.kind === 'pull') throw pullError(this.#host, title, text);
        throw operationError(this.#host, title, text);
      }

      const progress = isDataMoveOperation(operation)
        ? /^more (\d+) (\d+)$/m.exec(output.toString())
        : null;
      if (progress === null) return;

      const [, percent, gibibytes] = progress;
      onProgress?.(`${percent} % of ${formatBytes(Number(gibibytes) * gibibyte)}`);
    }
  }

  /** @param description completes an error such as "The connection was lost while …" */
  async #ask(
    request: SessionRequest,
    description: string,
    limitSeconds = this.#context.cluster.timeouts.query,
  ): Promise<SessionResponse> {
    const { counters } = this.#context;
    const { operationName } = request;
    counters.exchanges += 1;
    counters.requestsByOperation[operationName] =
      (counters.requestsByOperation[operationName] ?? 0) + 1;

    return this.#channel.ask(request, description, limitSeconds);
  }

  #assertSuccess({ exitCode, output }: SessionResponse, step: string): void {
    if (exitCode !== 0) throw operationError(this.#host, step, this.#maskedText(output));
  }

  #parseMachine({ exitCode, output }: SessionResponse, askedAtMs: number): ObservedMachine {
    const { cluster, cachedFacts } = this.#context;
    return parseObservedMachine(
      this.#host,
      cluster,
      { stdout: output, stderr: '', exitCode },
      askedAtMs,
      cachedFacts,
    );
  }

  #maskedText(output: Buffer): string {
    return createLogMasker(this.#context.secrets)(output.toString());
  }
}

function operationLimitSeconds(
  operation: SessionOperation,
  { timeouts }: MachineSessionContext['cluster'],
): number {
  if (operation.kind === 'pull') return timeouts.pull + 60;

  const mayTakeLong = operation.kind === 'runCommand' || isDataMoveOperation(operation);
  return (
    OPERATION_SECONDS +
    gracefulExitSeconds(operation) +
    (mayTakeLong ? PRE_REBOOT_COMMAND_TIMEOUT_SECONDS : 0)
  );
}
