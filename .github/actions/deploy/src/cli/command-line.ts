import { Command } from 'commander';
import { tolerateClosedPipe } from '#compiler/command/command-io.ts';
import { processArgsWithSwallowedNpmFlags } from '#compiler/command/npm-flags.ts';
import { VERSION } from '../base/version.ts';
import { addClusterNameOption, runForClusters } from './choose-clusters.ts';
import { addCommand, GROUP_HEADINGS, runAndSetExitCode } from './command.ts';
import { COMMANDS } from './command-list.ts';

/** Runs the command that the arguments of this process name, and sets the exit code. */
export async function runCommandLine(): Promise<void> {
  tolerateClosedPipe();
  const program = new Command('starrocks-ha')
    .description('Compiles, deploys and looks after a StarRocks cluster that one cluster.yaml describes.')
    .version(VERSION)
    // Let commands have a `--version` of their own: in `import --version 4.1.8`, it names a StarRocks release.
    .enablePositionalOptions()
    .showHelpAfterError('(see --help)')
    .addHelpCommand(
      new Command('help')
        .argument('[command]')
        .description('the options of a command')
        .helpGroup(GROUP_HEADINGS.program),
    );
  for (const definition of COMMANDS) addCommand(program, definition);
  addClusterNameOption(program);
  await runAndSetExitCode(() => runForClusters(program, COMMANDS, processArgsWithSwallowedNpmFlags(program)));
}
