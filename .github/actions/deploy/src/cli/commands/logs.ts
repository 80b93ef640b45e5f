import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Option } from 'commander';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { DeployError } from '../../base/error.ts';
import { createLogStreamMasker } from '../../base/safe-text/mask-logs.ts';
import { escapeControlCharacters, escapeOutputLine } from '../../base/safe-text/visible.ts';
import { minifyScript } from '../../base/shell-text.ts';
import followScript from '../../features/logs/follow.sh';
import { allServicesOf } from '../../planner/world/nodes/placement.ts';
import { inventoryMachines } from '../../remote/machine/observation/inventory.ts';
import { runStreamedCommand } from '../../remote/machine/session/attached.ts';
import type { DesiredState } from '../../remote/repository/desired-state.ts';
import {
  readClusterSecret,
  readServiceSecrets,
  secretValuesToMask,
} from '../../remote/repository/secrets.ts';
import type { ConnectionPool } from '../../remote/ssh/connection-pool.ts';
import { problemText } from '../../report/note-renderers.ts';
import { reportJson } from '../../report/run-report.ts';
import { runResultSentence } from '../../report/run-result.ts';
import {
  type ClusterAccessOptions,
  findTargetMachines,
  openSshPoolWithUserKeys,
  type TargetMachine,
  trustedHostKeys,
} from '../cluster-access.ts';
import { type PeriodOptions, readLogsOfPeriod } from '../logs-of-period.ts';
import { ADDRESS_OPTION_HELP, addLoginOptionsForAddressFlag, withRunOptions } from '../options.ts';
import { LineSplitter, printNotice, writeWithBackpressure } from '../output.ts';
import { defineClusterCommand, exitCodeOfReport, runWithProgress } from '../run-in-terminal.ts';
import { loadUserSshKeys } from '../user-keys.ts';

interface FollowOptions extends ClusterAccessOptions {
  readonly service?: string;
  /** Only lines with this text, in upper or lower case. */
  readonly grep?: string;
}

/** Earlier lines to print first, so that the screen is not empty. */
const INITIAL_LINES = 10;
const PAUSE_MS = 2000;

/** Errors that are worth a retry. A refused login is not among them. */
const TRANSIENT_CODES =
  /^E_(UNREACHABLE|CONNECTION_LOST|CONNECTION_REFUSED_EARLY|SSH_TIMEOUT|SSH_CHANNEL)$/;

/** A log on a machine. */
interface LogSource {
  readonly machine: TargetMachine;
  /** The service name, such as `starrocks-fe`. For a cluster without a cluster.yaml, the kind of node, such as `fe`. */
  readonly serviceName: string;
  /** Returns the shell command that follows the log. Its arguments set the start: `--tail LINES` or `--since TIME`. */
  readonly followCommand: (from: string, value: string) => string;
}

/**
 * Prints new lines of all chosen logs until Ctrl-C, each prefixed with its machine and service. Continues after a node
 * restarts, and reconnects after a lost connection.
 * @returns the exit code: 1 if no log could be read
 */
async function followLogs(options: FollowOptions): Promise<number> {
  const { machines, desired } = await findTargetMachines(options);
  const allSources =
    desired === null ? await discoverLogs(machines, options) : declaredLogs(machines);
  const { service } = options;
  const sources = allSources.filter(
    ({ serviceName }) => service === undefined || serviceName === service,
  );
  if (sources.length === 0) throw unknownServiceError(allSources);

  const secrets = desired === null ? [] : secretsInLogs(desired);
  const connections = await openSshPoolWithUserKeys(options, desired?.cluster);
  const ended = new AbortController();
  // Lift the listener limit: every followed log listens to this signal, and Node warns of a leak above ten.
  setMaxListeners(0, ended.signal);
  const stop = () => ended.abort();
  process.once('SIGINT', stop).once('SIGTERM', stop);
  // Also stop when standard output is closed, as by `| head`.
  process.stdout.once('close', stop);

  const labels = sources.map(
    ({ machine, serviceName }) =>
      `${machine.sshTarget.address} ${serviceName.replace(/^starrocks-/, '')}`,
  );
  const prefixWidth = Math.max(...labels.map(({ length }) => length));
  try {
    const wasReadBySource = await Promise.all(
      sources.map((source, index) =>
        followLog(source, {
          connections,
          signal: ended.signal,
          linePrefix: (labels[index] ?? '').padEnd(prefixWidth),
          filterAndMaskLine: createLineFilter(options.grep ?? '', secrets),
        }),
      ),
    );
    return wasReadBySource.includes(true) ? 0 : 1;
  } finally {
    process.removeListener('SIGINT', stop).removeListener('SIGTERM', stop);
    process.stdout.removeListener('close', stop);
    connections.close();
  }
}

/** The masker also gets the lines that `--grep` leaves out, because a secret may begin in one of them. */
function createLineFilter(
  searchText: string,
  secrets: readonly string[],
): LogFollowContext['filterAndMaskLine'] {
  const mask = createLogStreamMasker(secrets);
  return line => {
    const masked = mask(`${line}\n`).slice(0, -1);
    return line.toLowerCase().includes(searchText.toLowerCase()) ? masked : null;
  };
}

const declaredLogs = (machines: readonly TargetMachine[]): LogSource[] =>
  machines.flatMap(machine =>
    (machine.host === null ? [] : allServicesOf(machine.host)).map(({ name }) => ({
      machine,
      serviceName: name,
      followCommand: followCommandOfContainer(name),
    })),
  );

const followCommandOfContainer = (container: string) => (from: string, value: string) =>
  [
    'sh -c',
    shellQuote(minifyScript(followScript)),
    'sh',
    ...[container, from, value].map(shellQuote),
  ].join(' ');

/** Finds the logs of a cluster that has no cluster.yaml, by asking each machine which nodes run on it. */
async function discoverLogs(
  machines: readonly TargetMachine[],
  options: FollowOptions,
): Promise<LogSource[]> {
  const addresses = machines.map(({ sshTarget }) => sshTarget.address);
  const { sshUser: user, sshPort: port } = options;
  const ssh = {
    user,
    port,
    credentials: await loadUserSshKeys(options.identity),
    knownHosts: await trustedHostKeys(options),
  };

  const inventory = await inventoryMachines(addresses, ssh);
  return machines.flatMap(machine => {
    const answer = inventory[machine.sshTarget.address];
    if (answer?.known !== true) {
      process.stderr.write(
        `${machine.sshTarget.address}: ${escapeControlCharacters(answer?.reason ?? 'not asked')}\n`,
      );
      return [];
    }

    return answer.value.nodes.map(({ kind, container, starRocksHome }) => {
      const file = shellQuote(`${starRocksHome}/log/${kind === 'fe' ? 'fe.log' : `${kind}.INFO`}`);
      const followCommand =
        container === null
          ? () => `tail -n ${INITIAL_LINES} -F ${file}`
          : followCommandOfContainer(container.name);
      return { machine, serviceName: kind, followCommand };
    });
  });
}

interface LogFollowContext {
  readonly connections: ConnectionPool;
  readonly signal: AbortSignal;
  readonly linePrefix: string;
  /** Returns a log line with its secrets masked; null if `--grep` filters the line out. */
  readonly filterAndMaskLine: (line: string) => string | null;
}

/** A line of `docker logs --timestamps`: the time, then the text. */
const TIMESTAMPED_LINE = /^(\d{4}-\d\d-\d\dT[\d:.]+Z) ?(.*)$/s;

/** How many timestamps are kept, to drop the lines that Docker repeats after a reconnect. */
const REMEMBERED_LINES = 20_000;

/** Recognizes the lines that come again after a reconnect, and knows where to resume the log. */
class LogPosition {
  /** The latest timestamp so far; '' before the first. */
  latestTimestamp = '';
  readonly #timestamps = new Set<string>();
  #lastUntimedLine = '';

  /** Notes a line, and returns its text without the timestamp; null if the line is a repeat. */
  takeNewText(line: string): string | null {
    const [, timestamp, text = line] = TIMESTAMPED_LINE.exec(line) ?? [];
    if (timestamp === undefined) {
      if (line === this.#lastUntimedLine) return null;
      this.#lastUntimedLine = line;
      return text;
    }
    if (this.#timestamps.has(timestamp)) return null;

    this.#timestamps.add(timestamp);
    if (timestamp > this.latestTimestamp) this.latestTimestamp = timestamp;
    if (this.#timestamps.size > REMEMBERED_LINES) {
      for (const old of [...this.#timestamps].slice(0, REMEMBERED_LINES / 2))
        this.#timestamps.delete(old);
    }
    return text;
  }
}

/**
 * Prints one log's new lines until `signal` aborts, and reconnects when needed. Returns whether the log could be read.
 */
async function followLog(
  source: LogSource,
  { connections, signal, linePrefix, filterAndMaskLine }: LogFollowContext,
): Promise<boolean> {
  const position = new LogPosition();
  const printStatus = (text: string) => void process.stderr.write(`${linePrefix}  ${text}\n`);
  const printLogLine = (line: string) => {
    const text = position.takeNewText(line);
    const shown = text === null ? null : filterAndMaskLine(text);
    if (shown === null) return;
    return writeWithBackpressure(process.stdout, `${linePrefix}  ${escapeOutputLine(shown)}\n`);
  };

  let isLost = false;
  let hasRead = false;
  for (;;) {
    const lines = new LineSplitter(printLogLine);
    try {
      const { sshTarget } = source.machine;
      const command =
        position.latestTimestamp === ''
          ? source.followCommand('--tail', String(INITIAL_LINES))
          : source.followCommand('--since', position.latestTimestamp);
      const connection = await connections.connect(sshTarget);
      const running = await runStreamedCommand(
        connection,
        { command, sudo: sshTarget.sudo, lifetime: 'tied' },
        { stdout: lines, stderr: lines },
      );

      if (isLost) printStatus('connected again');
      isLost = false;
      hasRead = true;

      const stop = () => void running.stop();
      signal.addEventListener('abort', stop);
      await Promise.race([running.exitCode, shortlyAfterAbort(signal)]).finally(() =>
        signal.removeEventListener('abort', stop),
      );
    } catch (error) {
      if (!(error instanceof DeployError)) throw error;
      if (!TRANSIENT_CODES.test(error.problem.code)) {
        printNotice(problemText(error.problem));
        return hasRead;
      }
      if (!isLost && !signal.aborted)
        printStatus(`${escapeControlCharacters(error.problem.message)} Trying again until Ctrl-C.`);
      isLost = true;
    }

    if (signal.aborted) return hasRead;
    await sleep(PAUSE_MS, undefined, { signal }).catch(() => undefined);
    if (signal.aborted) return hasRead;
  }
}

/** Resolves 500 ms after `signal` aborts. Waiting on it keeps a hanging machine from blocking the program's exit. */
const shortlyAfterAbort = (signal: AbortSignal): Promise<void> =>
  new Promise(done => {
    if (signal.aborted) done();
    else signal.addEventListener('abort', () => setTimeout(done, 500), { once: true });
  });

const unknownServiceError = (allSources: readonly LogSource[]): DeployError =>
  new DeployError({
    code: 'E_UNKNOWN_SERVICE',
    message: 'None of these machines has such a service.',
    hint:
      allSources.length === 0
        ? 'Choose other machines.'
        : `Choose among ${[...new Set(allSources.map(({ serviceName }) => serviceName))].join(', ')}.`,
  });

export const LOGS_COMMAND = defineClusterCommand('logs', {
  group: 'look',
  npmScriptDocs: [
    {
      description:
        '[shows, follows and searches](troubleshooting.md#where-the-logs-are) the logs of all nodes, or [collects them for support](troubleshooting.md#collect-files-for-support)',
    },
  ],
  declareOptions: command =>
    addLoginOptionsForAddressFlag(
      withRunOptions(command)
        .option('--service <name>', 'only this service')
        .option('--out <folder>', 'collect logs, conf files, status and history there, for support')
        .addOption(
          new Option(
            '--since <age>',
            'all lines of this time, such as 30m or 1d, or since a date, also from rotated and audit logs',
          ).conflicts(['follow', 'address', 'json']),
        )
        .option('--grep <pattern>', 'only lines with this text, ignoring case')
        .addOption(
          new Option('--follow', 'print new lines until Ctrl-C').conflicts(['out', 'json']),
        )
        .addOption(
          new Option('--address <address>', `follow those of ${ADDRESS_OPTION_HELP}`).conflicts([
            'out',
            'json',
          ]),
        ),
    ),
  run: logs,
});

interface LogsOptions extends PeriodOptions, FollowOptions {
  readonly generated: string;
  readonly follow?: boolean;
}

/** Prints the last lines of the logs of the chosen hosts, or searches, collects or follows them. Secrets are redacted. */
async function logs(options: LogsOptions): Promise<number> {
  // `--address` implies `--follow`, because only `followLogs` can find the logs of a cluster without a cluster.yaml.
  if (options.follow === true || options.address !== undefined) return followLogs(options);

  const { json, out, since, grep } = options;
  const asksForPeriod = (out ?? since ?? grep) !== undefined;
  if (json !== true) return asksForPeriod ? readLogsOfPeriod(options) : printLastLines(options);

  // A report is one value in memory, so it has only the last lines, even beside a folder.
  const folderExitCode = out === undefined ? 0 : await readLogsOfPeriod(options);
  return Math.max(folderExitCode, await printLastLines(options));
}

async function printLastLines(options: LogsOptions): Promise<number> {
  const report = await runWithProgress('logs', options);
  if (options.json === true) process.stdout.write(reportJson(report));
  else
    for (const { name, text } of report.logs.filter(log => log.text !== ''))
      process.stdout.write(
        `==> ${name} <==\n${text.split('\n').map(escapeOutputLine).join('\n')}\n`,
      );

  // Problems go to standard error, because a program may read the logs.
  for (const problem of report.problems) printNotice(problemText(problem));
  process.stderr.write(`${escapeControlCharacters(runResultSentence(report))}\n`);
  if (report.logs.length > 0)
    printNotice('These are only their last lines. `--since 1d` reads a whole day.');
  return exitCodeOfReport(report);
}

/** Only a secret that has been read can be masked, so this reads those that a node may print. */
function secretsInLogs(desired: DesiredState): string[] {
  const { cluster } = desired;
  if (cluster.password_env !== null) readClusterSecret(cluster.password_env, cluster, process.env);
  readServiceSecrets(cluster, { mode: 'logs', dryRun: false }, process.env);
  return secretValuesToMask(desired, process.env);
}
