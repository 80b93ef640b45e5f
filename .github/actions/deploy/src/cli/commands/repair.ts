/** The commands that do one operation by hand: `npm run repair -- VERB`. */

import { nonEmptyValue } from '../options.ts';
import {
  exitCodeOfReport,
  printReport,
  runInTerminal,
  runWithProgress,
  type TerminalOptions,
} from '../run-in-terminal.ts';
import { verbCommand, withChangeOptions } from '../verb-command.ts';

export const RESTART_COMMAND = verbCommand('restart', { group: 'byHand' });
export const REGISTER_COMMAND = verbCommand('register', { group: 'byHand' });
export const DROP_COMMAND = verbCommand('drop', { group: 'byHand' });
export const STOP_COMMAND = verbCommand('stop', { group: 'byHand' });
export const START_COMMAND = verbCommand('start', { group: 'byHand' });
export const ADOPT_COMMAND = verbCommand('adopt', { group: 'byHand' });

export const REBOOT_COMMAND = verbCommand('reboot', {
  group: 'byHand',
  options: command =>
    withChangeOptions(command).option(
      '--before <command>',
      'a shell command that runs on each machine before it reboots; if it fails, the run stops there',
      nonEmptyValue,
    ),
});

export const UNLOCK_COMMAND = verbCommand('unlock', {
  group: 'byHand',
  // Without `--reason`, the command only shows the locks and frees none.
  run: (options: TerminalOptions) => (options.reason?.trim() ? runInTerminal('unlock', options) : showLocks(options)),
});

async function showLocks(options: TerminalOptions): Promise<number> {
  const report = await runWithProgress('unlock', { ...options, dryRun: true });
  printReport(report, options);
  if (report.outcome === 'differs')
    process.stderr.write('To free the locks of a run that is gone: npm run repair -- unlock --reason TEXT\n');
  return exitCodeOfReport(report);
}
