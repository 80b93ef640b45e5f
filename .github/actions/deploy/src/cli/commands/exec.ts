import { PassThrough, type Readable } from 'node:stream';
import { plural } from '#compiler/base/message-text.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import { escapeOutputLine } from '../../base/safe-text/visible.ts';
import { allServicesOf } from '../../planner/world/nodes/placement.ts';
import {
  runStreamedCommand,
  type StoppableCommand,
} from '../../remote/machine/session/attached.ts';
import type { ConnectionPool } from '../../remote/ssh/connection-pool.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { unwrittenRecordWarnings } from '../../report/audit-record.ts';
import { mergeNotes, problemNote } from '../../report/note.ts';
import { problemText, renderNoteForLog } from '../../report/note-renderers.ts';
import {
  type ClusterAccessOptions,
  findTargetMachines,
  openSshPoolWithUserKeys,
  type TargetMachine,
} from '../cluster-access.ts';
import type { CommandDefinition } from '../command.ts';
import { createExecRecorder, type ExecRecorder } from '../exec-record.ts';
import { ADDRESS_OPTION_HELP, addLoginOptionsForAddressFlag, SHARED_OPTIONS } from '../options.ts';
import { LineSplitter, printNotice, writeWithBackpressure } from '../output.ts';

export const EXEC_COMMAND: CommandDefinition = {
  name: 'exec',
  summary: 'run a command on machines at once, and prefix each line with the host',
  group: 'byHand',
  npmScriptDocs: [
    {
      args: 'COMMAND',
      description:
        'runs a command on all machines at once, and gives each what you pipe in; `--hosts A,B COMMAND` runs it on some, and `--service starrocks-fe` in their containers',
    },
  ],
  declareOptions: command =>
    addLoginOptionsForAddressFlag(
      command
        .argument('<command...>', 'a quoted shell command, or a program and its arguments')
        .passThroughOptions()
        .option(...SHARED_OPTIONS.hosts)
        .option(
          '--service <name>',
          'in the container of this service: starrocks-fe, starrocks-be …',
        )
        .option(...SHARED_OPTIONS.generated)
        .option(...SHARED_OPTIONS.knownHosts)
        .option(...SHARED_OPTIONS.identity)
        .option('--address <address>', ADDRESS_OPTION_HELP),
    ),
  run: exec,
};

interface ExecOptions extends ClusterAccessOptions {
  /** Run the command inside the container of this service, instead of on the machine. */
  readonly service?: string;
}

/** Exit code of the command, null if a signal ended it, or why it did not run. */
type Outcome = number | null | Problem;

/**
 * Runs a command on all chosen machines in parallel, and prefixes each output line with the machine's address.
 * @param words a single word is passed to the remote shell as it is; several are quoted as a program and its arguments
 * @returns the exit code: 0 if the command succeeded everywhere, else 1
 */
async function exec(words: readonly string[], options: ExecOptions): Promise<number> {
  const command = words.length === 1 ? (words[0] ?? '') : words.map(shellQuote).join(' ');
  const { service } = options;
  const { machines: chosenMachines, desired } = await findTargetMachines(options);
  const machines = chosenMachines.filter(
    machine => service === undefined || mayHaveService(machine, service),
  );
  if (machines.length === 0) throw noMachineError(service);

  const record = desired && (await createExecRecorder(command, desired, options));
  const unrecorded: string[] = [];
  const cancel = new AbortController();
  const connections = await openSshPoolWithUserKeys(options, desired?.cluster);
  const runningCommands = new Set<StoppableCommand>();

  const stop = () => {
    // A second Ctrl-C ends this program.
    process.stderr.write('Stopping the command. Press Ctrl-C again to leave it alone.\n');
    cancel.abort();
    for (const running of runningCommands)
      running.stop().catch(({ problem }: DeployError) => printNotice(problemText(problem)));
  };
  process.once('SIGINT', stop);
  process.stdin.once('error', ({ code }: NodeJS.ErrnoException) => {
    // `nohup` gives a program an input that is not open for reading, and means none.
    if (code !== 'EBADF') printNotice(`warning: The input cannot be read to its end: ${code}.`);
  });

  const remoteCommand =
    service === undefined
      ? command
      : `docker exec -i ${shellQuote(service)} sh -c ${shellQuote(command)}`;
  const task = {
    connections,
    runningCommands,
    command: remoteCommand,
    record,
    unrecorded,
    signal: cancel.signal,
  };
  const prefixWidth = Math.max(...machines.map(({ sshTarget }) => sshTarget.address.length));
  try {
    const outcomes = await Promise.all(
      machines.map(async (machine): Promise<[string, Outcome]> => {
        const { address } = machine.sshTarget;
        return [
          address,
          await runOnMachine(machine, { ...task, linePrefix: address.padEnd(prefixWidth) }),
        ];
      }),
    );

    for (const text of unwrittenRecordWarnings(unrecorded)) printNotice(`warning: ${text}`);
    process.stderr.write(summariseOutcomes(new Map(outcomes)));
    return outcomes.every(([, outcome]) => outcome === 0) ? 0 : 1;
  } finally {
    process.removeListener('SIGINT', stop);
    connections.close();
    // A pipe that stays open would keep this program alive.
    process.stdin.destroy();
  }
}

/**
 * Returns standard input for one machine. Make all copies at once: the input then waits for the slowest machine, until
 * that machine's copy is destroyed. A terminal gives no input, because one keyboard cannot answer many machines.
 */
function copyOfStandardInput(): Readable {
  const copy = new PassThrough();
  const { stdin } = process;
  if (stdin.isTTY) return copy.end();

  stdin.setMaxListeners(0).once('error', () => copy.end());
  return stdin.pipe(copy);
}

const mayHaveService = ({ host }: TargetMachine, service: string): boolean =>
  host === null || allServicesOf(host).some(({ name }) => name === service);

interface ExecTask {
  readonly connections: ConnectionPool;
  readonly runningCommands: Set<StoppableCommand>;
  readonly linePrefix: string;
  readonly command: string;
  /** Null for a cluster without cluster.yaml, whose machines have no folder of ours. */
  readonly record: ExecRecorder | null;
  /** Collects the machines that could not write the record. */
  readonly unrecorded: string[];
  readonly signal: AbortSignal;
}

async function runOnMachine(
  { sshTarget, host }: TargetMachine,
  { connections, runningCommands, linePrefix, command, record, unrecorded, signal }: ExecTask,
): Promise<Outcome> {
  const input = copyOfStandardInput();
  const prefixedLinesTo = (stream: NodeJS.WriteStream) =>
    new LineSplitter(line =>
      writeWithBackpressure(stream, `${linePrefix}  ${escapeOutputLine(line)}\n`),
    );
  const stdout = prefixedLinesTo(process.stdout);
  const stderr = prefixedLinesTo(process.stderr);

  try {
    const connection = await connections.connect(sshTarget);
    const writeRecord = async (outcome: Parameters<ExecRecorder>[2]) =>
      (host && record?.(connection, host, outcome)) ?? [];
    // The record comes first, because a command such as `reboot` ends the connection.
    const unwritten = await writeRecord('started');
    unrecorded.push(...unwritten);
    if (signal.aborted) return null;

    const running = await runStreamedCommand(
      connection,
      { command, sudo: sshTarget.sudo, lifetime: 'free' },
      { stdout, stderr },
    );

    runningCommands.add(running);
    input.pipe(running.input);
    const exitCode = await running.exitCode.finally(() => runningCommands.delete(running));
    if (unwritten.length === 0) await writeRecord(exitCode === 0 ? 'done' : 'failed');
    return exitCode;
  } catch (error) {
    if (error instanceof DeployError) return error.problem;
    throw error;
  } finally {
    input.destroy();
    await Promise.all([stdout, stderr].map(lines => new Promise<void>(done => lines.end(done))));
  }
}

/** Returns the closing summary of `exec`: on which machines the command failed and why, grouped by cause. */
export function summariseOutcomes(outcomes: ReadonlyMap<string, Outcome>): string {
  const failed = [...outcomes].filter(([, outcome]) => outcome !== 0);
  if (failed.length === 0)
    return `The command succeeded on ${outcomes.size === 1 ? 'the machine' : `all ${outcomes.size} machines`}.\n`;

  const problems: Problem[] = [];
  const hostsByExitCode = new Map<number | null, string[]>();
  for (const [address, outcome] of failed) {
    if (typeof outcome === 'object' && outcome !== null) problems.push(outcome);
    else hostsByExitCode.set(outcome, [...(hostsByExitCode.get(outcome) ?? []), address]);
  }

  return [
    `The command failed on ${failed.length} of ${plural(outcomes.size, 'machine')}:`,
    ...[...hostsByExitCode].map(
      ([code, hosts]) =>
        `${addressRangeText(hosts)}: ${code === null ? 'killed by a signal' : `exit code ${code}`}`,
    ),
    ...mergeNotes(problems.map(problemNote)).map(note => renderNoteForLog(note, 'never')),
    '',
  ].join('\n');
}

const noMachineError = (service: string | undefined): DeployError =>
  new DeployError({
    code: 'E_NO_MACHINE',
    message:
      service === undefined
        ? 'No machine is left.'
        : `None of these machines has a service named ${service}.`,
    hint: 'The services are starrocks-fe, starrocks-be, starrocks-cn … Machines in maintenance take part only if --hosts names them.',
  });
