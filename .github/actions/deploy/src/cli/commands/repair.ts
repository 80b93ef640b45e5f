/** The commands that do one operation by hand: `npm run repair -- VERB`. */

import { spellCommand } from '#compiler/base/command-text.ts';
import {
  addMutatingCommandOptions,
  defineClusterCommand,
  exitCodeOfReport,
  printReport,
  runClusterCommandInTerminal,
  runWithProgress,
  type TerminalOptions,
} from '../run-in-terminal.ts';

export const RESTART_COMMAND = defineClusterCommand('restart', { group: 'byHand' });
export const REJOIN_COMMAND = defineClusterCommand('rejoin', { group: 'byHand' });
export const REGISTER_COMMAND = defineClusterCommand('register', { group: 'byHand' });
export const DROP_COMMAND = defineClusterCommand('drop', { group: 'byHand' });
export const STOP_COMMAND = defineClusterCommand('stop', { group: 'byHand' });
export const START_COMMAND = defineClusterCommand('start', { group: 'byHand' });
export const ADOPT_COMMAND = defineClusterCommand('adopt', { group: 'byHand' });

export const REBOOT_COMMAND = defineClusterCommand('reboot', {
  group: 'byHand',
  declareOptions: command =>
    addMutatingCommandOptions(command).option(
      '--before <command>',
      'a shell command that runs on each machine before it reboots; if it fails, the run stops there',
    ),
});

export const RECOVER_COMMAND = defineClusterCommand('recover', {
  group: 'byHand',
  declareOptions: command =>
    addMutatingCommandOptions(command)
      .option(
        '--lost <addresses>',
        'the machines that are gone for good, or whose FE metadata is, separated by commas',
      )
      .option('--accept-loss', 'give up what an earlier run has shown as missing in the metadata'),
});

export const UNLOCK_COMMAND = defineClusterCommand('unlock', {
  group: 'byHand',
  // Without `--reason`, the command only shows the locks and frees none.
  run: (options: TerminalOptions) =>
    options.reason?.trim() ? runClusterCommandInTerminal('unlock', options) : showLocks(options),
});

async function showLocks(options: TerminalOptions): Promise<number> {
  const report = await runWithProgress('unlock', { ...options, dryRun: true });
  printReport(report, options);
  if (report.outcome === 'differs')
    process.stderr.write(
      `To free the locks of a run that is gone: ${spellCommand('unlock --reason TEXT')}\n`,
    );
  return exitCodeOfReport(report);
}
