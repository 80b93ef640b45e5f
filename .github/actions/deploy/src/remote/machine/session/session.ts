import { randomBytes } from 'node:crypto';
import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { shellQuote } from '#compiler/diagnostics/shell-words.ts';
import { createLogMasker } from '../../../base/safe-text/mask-logs.ts';
import { minifyScript } from '../../../base/shell-text.ts';
import type { LockOwner, ObservedMachine } from '../../../planner/world/machines/observed-machine.ts';
import { operationText } from '../../../planner/world/operation.ts';
import type { SshConnection } from '../../ssh/connection.ts';
import type { SshCounters } from '../../ssh/counters.ts';
import ownPathsScript from '../disks/own-paths.sh';
import containersScript from '../nodes/containers.sh';
import definitionsScript from '../nodes/definitions.sh';
import { type CachedMachineFacts, observeScriptArguments, parseObservedMachine } from '../observation/observation.ts';
import observeScript from '../observation/observe.sh';
import filesScript from '../settings/files.sh';
import { operationError, preRebootCommandError, pullError } from './operation-errors.ts';
import { type SessionRequest, type SessionResponse, ShellRequestChannel } from './request-channel.ts';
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
  /** @param told receives the progress of a long operation, such as `41 % of 120 GB` */
  run(operation: SessionOperation, told?: (progress: string) => void): Promise<void>;
  /** Runs the operation and observes the machine without another round trip; null if the observation did not arrive. */
  runAndObserve(operation: SessionOperation, told?: (progress: string) => void): Promise<ObservedMachine | null>;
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
const silenceSeconds = ({ timeouts }: MachineSessionContext['cluster']): number => Math.max(60, 2 * timeouts.ssh + 20);
/**
 * The timeout of one operation on a machine, in seconds. It is longer than any graceful stop of a container, so that
 * the timeouts of Compose and Docker end first.
 */
const OPERATION_SECONDS = 900;

/**
 * Starts the shell on the machine, without taking the lock.
 * @throws DeployError with the address, from here and from every method: E_CONNECTION_LOST, E_SSH_TIMEOUT, or the cause
 * of a failed operation (session.ts)
 */
export async function openMachineSession(
  connection: SshConnection,
  host: CompiledHost,
  context: MachineSessionContext,
): Promise<MachineSession> {
  const nonce = randomBytes(12).toString('hex');
  const words = [
    nonce,
    host.deploy_dir,
    String(context.idleLimitSeconds ?? silenceSeconds(context.cluster)),
    ...observeScriptArguments(host, context.cachedFacts, context.cluster.timeouts),
  ];
  const command = [
    ...(host.ssh.sudo ? ['sudo', '-n'] : []),
    'sh',
    '-c',
    shellQuote(SESSION_SCRIPT),
    'sh',
    ...words.map(shellQuote),
  ].join(' ');
  const { stream, stderr } = await connection.open(command);
  const frames = new ShellRequestChannel(stream, stderr, nonce, host.address);
  frames.send({ operationName: 'load', payload: Buffer.from(minifyScript(observeScript)) });
  const { query, pull } = context.cluster.timeouts;
  const ready = await frames.answer('the session was started', query);
  if (ready.exitCode !== 0) throw operationError(host, 'starting the session', ready.output.toString());
  const ask = async (request: SessionRequest, what: string, seconds: number): Promise<SessionResponse> => {
    context.counters.exchanges += 1;
    context.counters.requestsByOperation[request.operationName] =
      (context.counters.requestsByOperation[request.operationName] ?? 0) + 1;
    return frames.ask(request, what, seconds);
  };
  const say = (output: Buffer): string => createLogMasker(context.secrets)(output.toString());
  const parse = (stdout: Buffer, asked: number, code = 0): ObservedMachine =>
    parseObservedMachine(host, context.cluster, { stdout, stderr: '', exitCode: code }, asked, context.cachedFacts);
  const observe = async (): Promise<ObservedMachine> => {
    const asked = Date.now();
    const { exitCode, output } = await ask({ operationName: 'observe' }, 'it was being checked', query);
    return parse(output, asked, exitCode);
  };
  const begin = async (
    request: SessionRequest,
    operation: SessionOperation,
    told: (progress: string) => void = () => undefined,
  ): Promise<void> => {
    const title = operationText(operation);
    const limit = operation.kind === 'pull' ? pull + 60 : OPERATION_SECONDS + gracefulExitSeconds(operation);
    const more =
      operation.kind === 'runCommand' || isDataMoveOperation(operation) ? PRE_REBOOT_COMMAND_TIMEOUT_SECONDS : 0;
    const { exitCode, output } = await ask(request, `it was busy with ${title}`, limit + more);
    const [, percent, size] = /^more (\d+) (\d+)$/m.exec(isDataMoveOperation(operation) ? output.toString() : '') ?? [];
    if (exitCode === 0 && percent !== undefined) {
      told(`${percent} % of ${size} GB`);
      return begin(request, operation, told);
    }
    if (exitCode === 0) return;
    if (operation.kind === 'runCommand') throw preRebootCommandError(host, exitCode, say(output));
    throw (operation.kind === 'pull' ? pullError : operationError)(host, title, say(output));
  };
  return {
    lock: async () => {
      const asked = Date.now();
      const owner: LockOwner = { ...context.lockOwner, since: new Date(asked).toISOString() };
      const { exitCode, output } = await ask(
        { operationName: 'lock', args: { owner: JSON.stringify(owner) } },
        'the lock was taken',
        query,
      );
      if (exitCode === 0) return { locked: true, machine: parse(output, asked) };
      if (exitCode === 75) return { locked: false, owner: ownerOf(output.toString()) };
      throw operationError(host, 'lock', say(output));
    },
    isAlive: () => frames.isAlive(query),
    observe,
    run: async (operation, told) => {
      await begin(await sessionRequestFor(operation, host, context), operation, told);
    },
    runAndObserve: async (operation, told) => {
      const done = begin(await sessionRequestFor(operation, host, context), operation, told);
      // Wait for a move of data folders to finish before observing the machine. A move takes many requests, and the
      // observation would otherwise run between two of them.
      if (isDataMoveOperation(operation)) await done;
      const seen = observe().catch(() => null);
      await done;
      return seen;
    },
    logs: async (service, lines) => {
      const { output } = await ask({ operationName: 'logs', args: { service, lines } }, 'logs were read', query);
      return say(output);
    },
    record: async text => {
      const payload = Buffer.from(text);
      const kept = ask({ operationName: 'record', args: { suffix: nonce }, payload }, 'the record was kept', query);
      frames.release();
      const { exitCode, output } = await kept;
      if (exitCode !== 0) throw operationError(host, 'record', say(output));
    },
    writeOpenRuns: text => frames.send({ operationName: 'openRuns', payload: Buffer.from(text) }),
    markDeploy: async () => {
      const request = { operationName: 'markDeploy', args: { marker: deployMarkerText(context) } };
      const { exitCode, output } = await ask(request, 'the commit was recorded', query);
      if (exitCode !== 0) throw operationError(host, 'recording the commit', say(output));
    },
    writeBackups: async text => {
      const { exitCode, output } = await ask(
        { operationName: 'writeBackups', args: { text: text.trimEnd() } },
        'the backup metrics were written',
        query,
      );
      if (exitCode !== 0) throw operationError(host, 'writeBackups', say(output));
    },
    writeRestores: async text => {
      const request = { operationName: 'writeRestores', payload: Buffer.from(text) };
      const { exitCode, output } = await ask(request, 'the restore was recorded', query);
      if (exitCode !== 0) throw operationError(host, 'recording the restore', say(output));
    },
    close: () => frames.close(),
  };
}

function ownerOf(text: string): LockOwner | null {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
