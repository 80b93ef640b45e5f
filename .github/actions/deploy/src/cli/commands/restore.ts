import { Option } from 'commander';
import { spellCommand } from '#compiler/base/command-text.ts';
import { DeployError } from '../../base/error.ts';
import { backupContentsText, listBackups } from '../../features/backup/list-backups.ts';
import { canPromptUser } from '../ask.ts';
import { SHARED_OPTIONS, timeoutsOption, withClusterOptions } from '../options.ts';
import { printLine } from '../output.ts';
import {
  confirmAndRun,
  defineClusterCommand,
  exitCodeOfReport,
  runClusterCommandInTerminal,
  runInputFromCliOptions,
  type TerminalOptions,
} from '../run-in-terminal.ts';

export const RESTORE_COMMAND = defineClusterCommand('restore', {
  group: 'data',
  onlyReads: ({ metadata }, args) => args.length === 0 && metadata !== true,
  npmScriptDocs: [
    {
      args: 'WHAT',
      description:
        '[restores a table, a database or everything](restore.md), and never overwrites data',
    },
  ],
  declareOptions: command =>
    withClusterOptions(command)
      .argument(
        '[what]',
        'a database, a table as sales.orders, or all; without it, the backups are shown',
      )
      .option(
        '--from <backup>',
        'name, day or time of the backup; default: the newest. For another cluster: s3://BUCKET/FOLDER/CLUSTER[/NAME], with keys in RESTORE_ACCESS_KEY and RESTORE_SECRET_KEY',
      )
      .addOption(
        new Option(
          '--databases <databases>',
          'with all: only these, separated by commas',
        ).conflicts(['swap', 'metadata']),
      )
      .addOption(
        new Option('--swap', 'swap the restored table in, and keep the old one').conflicts('from'),
      )
      .addOption(
        new Option(
          '--metadata',
          'copy the FE metadata of a backup to a machine, next to the current one',
        ).conflicts('swap'),
      )
      .option('--dry-run', 'show what would be restored and change nothing')
      .option(...SHARED_OPTIONS.yes)
      .option(...timeoutsOption('lock=3600'))
      .option(...SHARED_OPTIONS.details)
      .option(...SHARED_OPTIONS.jsonReport),
  run: restoreWhat,
});

interface RestoreOptions extends TerminalOptions {
  readonly swap?: boolean;
  readonly metadata?: boolean;
}

/** Restores the table or database that `what` names. If `what` is not given, lists the contents of the backups. */
async function restoreWhat(what: string | undefined, options: RestoreOptions): Promise<number> {
  if (options.metadata === true && what !== undefined)
    throw usageError('The metadata is of the whole cluster.', `Leave out ${what}.`);
  if (options.metadata === true)
    return runClusterCommandInTerminal('restore', { ...options, task: 'metadata' });

  if (options.swap === true && what === undefined)
    throw usageError(
      'A swap needs the name of the table that it replaces.',
      spellCommand('restore sales.orders --swap'),
    );
  if (what !== undefined)
    return options.swap === true ? swap(what, options) : restoreData(what, options);

  const backups = await listBackups(await runInputFromCliOptions('restore', options), process.env);
  printLine(
    options.json === true
      ? JSON.stringify(backups, null, 2)
      : backupContentsText(backups, options.from ?? ''),
  );
  return 0;
}

async function restoreData(what: string, options: RestoreOptions): Promise<number> {
  const report = await confirmAndRun('restore', { ...options, what });

  // Offer to swap the restored copy with the existing table only interactively. `--yes` covers just the restore, which
  // replaces nothing; a swap needs its own confirmation that names the table.
  const mayOfferSwap = canPromptUser() && options.yes !== true && options.json !== true;
  if (report.beside === undefined || !mayOfferSwap) return exitCodeOfReport(report);

  // Declining the swap does not fail the command, because the restore itself has succeeded.
  return (await swap(report.beside, options)) === 1 ? 1 : exitCodeOfReport(report);
}

const swap = (what: string, options: RestoreOptions): Promise<number> =>
  runClusterCommandInTerminal('restore', { ...options, what, task: 'swap' });

const usageError = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_INPUT', message, hint });
