import { Argument, type Command } from 'commander';
import type { CommandDefinition } from '../command.ts';
import { COMPLETION_SCRIPTS, type CompletedShell } from '../completion-scripts.ts';
import { describeForCompletion } from '../completion-words.ts';

export const COMPLETION_COMMAND: CommandDefinition = {
  name: 'completion',
  summary: 'print the script that completes commands and options in bash, zsh or fish',
  group: 'program',
  takesAnyVersion: true,
  declareOptions: command =>
    command.addArgument(new Argument('<shell>').choices(Object.keys(COMPLETION_SCRIPTS))),
  run(shell: CompletedShell, _options: unknown, command: Command) {
    const commands = describeForCompletion(command.parent ?? command);
    process.stdout.write(COMPLETION_SCRIPTS[shell](commands));
    return 0;
  },
};
