import { type Command, Option } from 'commander';
import { VERBS, type Verb } from '../base/verbs.ts';
import type { CommandDefinition } from './command.ts';
import { parseNonEmptyOption, SHARED_OPTIONS, timeoutsOption, withReportOptions } from './options.ts';
import { runClusterCommandInTerminal, type TerminalOptions } from './run-in-terminal.ts';

type OwnParts = Pick<CommandDefinition, 'group'> & Partial<Pick<CommandDefinition, 'npmScript' | 'options' | 'run'>>;

/**
 * Defines the CLI command for one of the cluster operations in `VERBS`, such as `deploy` or `status`. The command gets
 * the standard options and action, unless `own` overrides them.
 */
export function defineClusterCommand(verb: Verb, own: OwnParts): CommandDefinition {
  const { does: summary, kind } = VERBS[verb];
  if (kind === 'change')
    return {
      name: verb,
      summary,
      options: addMutatingCommandOptions,
      run: (options: TerminalOptions) => runClusterCommandInTerminal(verb, options),
      ...own,
    };
  return {
    name: verb,
    summary,
    clusters: 'each',
    options: command =>
      withReportOptions(command).addOption(new Option('--dry-run', 'changes nothing as it is').hideHelp()),
    run: (options: TerminalOptions) => runClusterCommandInTerminal(verb, { ...options, dryRun: false }),
    ...own,
  };
}

/** Adds the standard options of a command that changes machines, such as `--dry-run` and `--yes`. */
export const addMutatingCommandOptions = (command: Command): Command =>
  withReportOptions(command)
    .option(...SHARED_OPTIONS.dryRun)
    .option(...SHARED_OPTIONS.yes)
    .option('--check-writes', 'insert and load rows while nodes restart; count failures, and check that none is lost')
    .option(...timeoutsOption('lock=60,fe_ready=900'))
    .option(
      '--service <name>',
      'only this service: starrocks-fe, starrocks-be, starrocks-be-1, starrocks-cn …',
      parseNonEmptyOption,
    )
    .option(...SHARED_OPTIONS.reason);
