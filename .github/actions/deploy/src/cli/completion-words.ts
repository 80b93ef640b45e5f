/** Reads from the parser of the command line what a shell can complete. */
import type { Command, Option } from 'commander';
import { takesLocalPath, takesLocalPaths } from './command.ts';

export interface CompletedOption {
  /** Such as `--hosts`. */
  readonly flag: string;
  readonly summary: string;
  /** The kind of value after the flag. A `path` is on the person's own computer, and a `text` cannot be completed. */
  readonly value: 'none' | 'text' | 'path';
}

export interface CompletedCommand {
  readonly name: string;
  readonly summary: string;
  readonly options: readonly CompletedOption[];
  /** The words that may be an argument. */
  readonly choices: readonly string[];
  readonly takesPaths: boolean;
}

export function describeForCompletion(program: Command): CompletedCommand[] {
  const commands = program.createHelp().visibleCommands(program);
  const names = commands.map(command => command.name());

  return commands.map(command => ({
    name: command.name(),
    summary: command.description(),
    options: [...command.options.filter(({ hidden }) => !hidden).map(describeOption), HELP_OPTION],
    choices:
      command.name() === 'help'
        ? names
        : command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices),
    takesPaths: command.registeredArguments.some(takesLocalPaths),
  }));
}

const HELP_OPTION: CompletedOption = { flag: '--help', summary: 'list the options', value: 'none' };

function describeOption(option: Option): CompletedOption {
  const described = { flag: option.long ?? option.flags, summary: option.description };
  if (!option.required) return { ...described, value: 'none' };
  return { ...described, value: takesLocalPath(option) ? 'path' : 'text' };
}
