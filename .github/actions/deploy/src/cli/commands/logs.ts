import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Option } from 'commander';
import { DeployError } from '../../error.ts';
import { reportJson } from '../../report/json.ts';
import { problemText } from '../../report/problem-text.ts';
import { runVerdict } from '../../report/verdict.ts';
import { visibleLine, visibleText } from '../../safe-text/visible.ts';
import { type FollowOptions, followLogs } from '../follow-logs.ts';
import { ADDRESS_HELP, nonEmptyValue, withAddressLoginOptions, withReportOptions } from '../options.ts';
import { exitCodeOfReport, runWithProgress, type TerminalOptions } from '../terminal-options.ts';
import { verbCommand } from '../verb-command.ts';

export const LOGS_COMMAND = verbCommand('logs', {
  group: 'look',
  npmScript: [
    {
      does: 'shows the last lines of all logs; `-- --follow` prints new ones until Ctrl-C, and `--grep TEXT` filters them',
    },
  ],
  options: command =>
    withAddressLoginOptions(
      withReportOptions(command)
        .option('--service <name>', 'only this service', nonEmptyValue)
        .option('--out <folder>', 'write them there instead of printing them')
        .option('--grep <text>', 'only lines with this text, in upper or lower case', nonEmptyValue)
        .addOption(new Option('--follow', 'print new lines until Ctrl-C').conflicts(['out', 'json']))
        .addOption(new Option('--address <address>', `follow those of ${ADDRESS_HELP}`).conflicts(['out', 'json'])),
    ),
  run: logs,
});

interface LogsOptions extends TerminalOptions, FollowOptions {
  readonly generated: string;
  readonly out?: string;
  readonly follow?: boolean;
}

/** Prints the last lines of the logs of the chosen hosts, or follows them. Secrets are redacted. */
async function logs(options: LogsOptions): Promise<number> {
  // Without cluster.yaml, only the running nodes say where their logs are.
  if (options.follow === true || options.address !== undefined) return followLogs(options);
  const wanted = options.grep?.toLowerCase() ?? '';
  const report = await runWithProgress('logs', options);
  if (options.json === true) process.stdout.write(reportJson(report));
  for (const { name, text: whole } of report.logs) {
    const text = whole
      .split('\n')
      .filter(line => line.toLowerCase().includes(wanted))
      .join('\n');
    if (text === '') continue;
    if (options.out !== undefined) await write(options.out, name, text);
    const shown =
      options.out === undefined
        ? `==> ${name} <==\n${text.split('\n').map(visibleLine).join('\n')}`
        : join(options.out, name);
    if (options.json !== true) process.stdout.write(`${shown}\n`);
  }
  // Problems go to standard error, because a program may read the logs.
  for (const problem of report.problems) process.stderr.write(`${problemText(problem)}\n`);
  process.stderr.write(`${visibleText(runVerdict(report))}\n`);
  return exitCodeOfReport(report);
}

async function write(folder: string, name: string, text: string): Promise<void> {
  const file = join(folder, name);
  try {
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, text);
  } catch (error) {
    throw new DeployError({
      code: 'E_OUT',
      message: `${file} cannot be written: ${(error as NodeJS.ErrnoException).code ?? error}.`,
      hint: 'Give another folder with --out.',
    });
  }
}
